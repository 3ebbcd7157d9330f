/* zone_names.c: see zone_names.h. */
#include "libcore/filter/zone_names.h"

#include <limits.h>
#include <pthread.h>
#include <stdlib.h>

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

bool es_zone_is_abbreviation(struct esdb_text word) {
    for (size_t i = 0; i < sizeof zones / sizeof *zones; i++)
        if (fmt_text_is(word, zones[i].name))
            return true;
    return false;
}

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

static char system_zone[PATH_MAX]; /* the path of its file; empty: unknown */

static void find_system_zone(void) {
    if (!realpath("/etc/localtime", system_zone))
        system_zone[0] = '\0';
}

static bool is_local_zone(struct esdb_text name) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    const char *chosen = getenv("TZ");
    if (!chosen)
        pthread_once(&once, find_system_zone);
    struct esdb_text local = fmt_text(chosen ? chosen : system_zone);
    return local.len >= name.len && memcmp(local.at + local.len - name.len, name.at, name.len) == 0;
}

const char *es_zone_unconfirmed(struct esdb_text name, int64_t offset) {
    if (es_zone_is_abbreviation(name))
        return es_zone_contradicting(name, offset);
    return memchr(name.at, '/', name.len) && is_local_zone(name) ? NULL : "a named zone";
}

bool es_begins_with_other_place(struct esdb_text text) {
    static const char *const areas[] = {"Africa/",    "America/", "Asia/",   "Atlantic/",
                                        "Australia/", "Europe/",  "Indian/", "Pacific/"};
    if (text.len < 2 || text.at[1] < 'a' || !strchr("AEIP", *text.at)) /* most messages */
        return false;
    for (size_t i = 0; i < sizeof areas / sizeof *areas; i++) {
        if (!fmt_text_begins(text, areas[i]))
            continue;
        size_t len = 0;
        while (len < text.len && !strchr(" \t])\",:;|", text.at[len]))
            len++;
        return !is_local_zone((struct esdb_text){text.at, len});
    }
    return false;
}
