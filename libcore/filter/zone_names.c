/* zone_names.c: see zone_names.h. */
#include "libcore/filter/zone_names.h"

#include "format/text/compare.h"

static const struct {
    char name[5];
    short minutes; /* ahead of UTC */
} zones[] = {{"ACDT", 630}, {"ACST", 570}, {"AEDT", 660}, {"AEST", 600}, {"AKDT", -480}, {"AKST", -540},
             {"AWST", 480}, {"BST", 60},   {"CDT", -300}, {"CEST", 120}, {"CET", 60},    {"CST", -360},
             {"CST", 480},  {"EDT", -240}, {"EEST", 180}, {"EET", 120},  {"EST", -300},  {"HKT", 480},
             {"HST", -600}, {"IST", 60},   {"IST", 120},  {"IST", 330},  {"JST", 540},   {"KST", 540},
             {"MDT", -360}, {"MSK", 180},  {"MST", -420}, {"NZDT", 780}, {"NZST", 720},  {"PDT", -420},
             {"PST", -480}, {"PST", 480},  {"SAST", 120}, {"SGT", 480},  {"WEST", 60},   {"WET", 0}};

const char *es_zone_contradicting(struct esdb_text word, int64_t offset) {
    const char *name = NULL;
    if (word.len < 3 || word.len > 4 || !strchr("TK", word.at[word.len - 1])) /* the first word of most messages */
        return NULL;
    for (size_t i = 0; i < sizeof zones / sizeof *zones; i++) {
        if (!fmt_text_is(word, zones[i].name))
            continue;
        if (zones[i].minutes * 60 == offset)
            return NULL;
        name = zones[i].name;
    }
    return name;
}
