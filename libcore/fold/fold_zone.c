/* fold_zone.c: the time zone on which the results of a jq program depend.
 *
 * One zone has many names, and none if it is the system's, so it is known by what its clocks showed. The days that are compared lie
 * in the past, where updates of the zones' rules change nothing. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "format/checksum.h"
#include "libcore/filter/syntax/lexer.h"
#include "libcore/fold/fold.h"

#define DAY_SECONDS 86400
#define LAST_DAY 1704067200 /* 2024-01-01T00:00:00Z */
#define DAYS 3653

enum dependence {
    ON_NOTHING,
    ON_DAYLIGHT_SAVING, /* jq 1.6 converts dates in UTC by way of local time, and is an hour off while that applies */
    ON_OFFSET,
};

static enum dependence dependence_of(struct esdb_text program) {
    struct es_jq_words w = {.rest = program};
    enum dependence found = ON_NOTHING;
    bool has_dates = false, has_local_format = false;
    while (program.len > 0 && es_jq_words_next(&w)) {
        if (w.word.kind == ES_JQ_WORD_STRING)
            has_local_format |=
                fmt_text_find(w.word.text, FMT_TEXT("%Z")) || fmt_text_find(w.word.text, FMT_TEXT("%s"));
        if (es_jq_word_is(es_jq_words_peek(&w), ":")) /* the key of an object */
            continue;
        if (es_jq_word_is_among(w.word, "localtime strflocaltime"))
            return ON_OFFSET;
        if (es_jq_word_is_among(w.word, "mktime fromdate fromdateiso8601"))
            found = ON_DAYLIGHT_SAVING;
        has_dates |= es_jq_word_is_among(w.word, "strftime strptime");
    }
    return has_dates && has_local_format ? ON_OFFSET : found;
}

/* Returns the seconds by which the clocks were ahead, as far as the program can tell. */
static long offset_at(time_t when, enum dependence dependence) {
    struct tm tm = {0};
    localtime_r(&when, &tm);
    return dependence == ON_OFFSET ? tm.tm_gmtoff : 3600 * (tm.tm_isdst > 0);
}

void es_fold_note_zone(esdb_fold *f, struct esdb_text select) {
    const bool is_jq = f->kind == ESDB_FOLD_REDUCE || f->kind == ESDB_FOLD_COUNT;
    const enum dependence of_program = is_jq ? dependence_of(f->program) : ON_NOTHING,
                          of_select = dependence_of(select);
    const enum dependence dependence = of_program > of_select ? of_program : of_select;
    uint64_t checksum = 0;
    f->zone[0] = '\0';
    if (dependence == ON_NOTHING)
        return;
    tzset();
    for (time_t day = 0; day < DAYS; day++)
        checksum = fmt_fold(checksum, (uint64_t)offset_at(LAST_DAY - day * DAY_SECONDS, dependence));
    const long offset = offset_at(LAST_DAY, dependence), minutes = labs(offset) / 60;
    snprintf(f->zone, sizeof f->zone, ES_SIGNATURE_ZONE "%c%02ld%02ld/%08" PRIx32, offset < 0 ? '-' : '+',
             minutes / 60 % 100, minutes % 60, (uint32_t)checksum);
}
