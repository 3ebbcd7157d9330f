/* time_format.h: the format of --log-time-format. Whatever strptime() would match without using it is read here, or is named in
 * a warning. */
#ifndef ES_FILTER_TIME_FORMAT_H
#define ES_FILTER_TIME_FORMAT_H

#include "libcore/esdb.h"

#define ES_TIME_FORMAT_MAX 80u
#define ES_TIME_FORMAT_GAPS 3u     /* %f, %Z and %p, once each */
#define ES_FORMATTED_TIME_MAX 180u /* bytes of a text that a format can match */

struct es_time_scan;

/* A conversion that is read and cut out of the text before strptime() sees it. */
struct es_format_gap {
    char conversion;
    char before[ES_TIME_FORMAT_MAX + 1]; /* the format up to it */
};

struct es_time_format {
    char whole[ES_TIME_FORMAT_MAX + 1]; /* with a mark for each gap; empty: there is no format */
    struct es_format_gap gaps[ES_TIME_FORMAT_GAPS];
    size_t gap_count;
    bool has_clock, may_begin_with_blank, ends_with_seconds, ends_with_utc;
    const char *flaw; /* why its times may be wrong, and the remedy; static; NULL: none */

    /* What is written out in it: */
    bool has_offset;
    int64_t offset;                    /* seconds ahead of UTC */
    char zone[ES_TIME_FORMAT_MAX + 1]; /* such as CET; empty: none */
    unsigned year;                     /* 0: none */
};

/* Returns what is wrong with the format, or NULL. */
const char *es_time_format_compile(struct esdb_text text, struct es_time_format *out);

/* Takes a time, with its date in the order MDY. The year has no digits if the format has none. */
bool es_time_format_take(const struct es_time_format *format, struct es_time_scan *s);

#endif
