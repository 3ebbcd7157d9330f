/* logged_time.h: finds the time in a line of a log. */
#ifndef ES_FILTER_LOGGED_TIME_H
#define ES_FILTER_LOGGED_TIME_H

#include "libcore/esdb.h"
#include "libcore/filter/time_format.h"

/* Remembers offsets of the local time zone, for which libc would take a lock. Threads may share it. All zero: empty. */
#define ES_OFFSET_SLOTS 256u
struct es_offset_cache {
    _Atomic uint64_t slots[ES_OFFSET_SLOTS]; /* the number of a minute in the upper half, its offset in the lower one */
    const char *_Atomic foreign_zone;        /* the first zone that contradicted the local one; static */
    _Atomic bool has_date_alone;             /* one without a time of day was read */
    _Atomic bool has_local_time;             /* one without a zone was read */
    _Atomic bool lacks_local_zone;           /* one could not be read, because TZ names no known zone */

    /* When the clocks go back, a local time occurs twice. That matters if a range has only one of the two. */
    uint64_t since_us, until_us;
    uint64_t repeat_us; /* by how much they go back near an end of the range; 0: they do not */
    _Atomic bool has_ambiguous_time;
};

/* Lets the cache note the times that are ambiguous for this range. */
void es_offset_cache_watch_range(struct es_offset_cache *offsets, uint64_t since_us, uint64_t until_us);

/* Returns whether a wrong zone or half of the day can matter: the time is within the range, or a day from it. */
bool es_is_near_range(const struct es_offset_cache *offsets, uint64_t epoch_us);

#define ES_LOGGED_TIME_REACH 100u /* the time must begin within so many bytes; a later one is part of the message */

#define ES_LOGGED_TIME_BEGINNING (ES_LOGGED_TIME_REACH + 80u) /* has room for the longest time at the last place */

enum es_logged {
    ES_LOGGED_NONE,
    ES_LOGGED_UNREADABLE,
    ES_LOGGED_FOUND,
    ES_LOGGED_NUMBER,      /* found too, but only as a first word that may be a Unix time */
    ES_LOGGED_AM,          /* not from es_log_time_read(): found, with AM */
    ES_LOGGED_DOUBTFUL_PM, /* likewise: found, with a "PM:" that may be the beginning of the message */
    ES_LOGGED_IN_FIELD     /* only from es_log_time_read(): found, at another path than .data */
};

static inline bool es_logged_is_found(enum es_logged found) {
    return found > ES_LOGGED_UNREADABLE;
}

/* Finds the time near the beginning of a log's line, as esdb-select(7) describes under LOGGED TIMES. `order` is "DMY",
 * "MDY", "YMD" or NULL. A time without a zone is local, and one without a year gets it from `appended_us`. */
enum es_logged es_logged_time(struct esdb_text line, const char *order, uint64_t appended_us,
                              struct es_offset_cache *offsets, uint64_t *epoch_us);

/* The same for a time in the given format. ES_LOGGED_DOUBTFUL_PM: "PM" follows, which the format has not read. */
enum es_logged es_formatted_time(struct esdb_text line, const struct es_time_format *format, bool must_begin_line,
                                 uint64_t appended_us, struct es_offset_cache *offsets, uint64_t *epoch_us);

/* Reads a Unix time that begins the line, and that a tab, a colon or a comma ends. */
bool es_unix_time_in_first_field(struct esdb_text line, uint64_t *epoch_us);

/* These only decide about warnings: whether a text has something like 9:30:15, how many words precede it (0 if it has none), and
 * whether a line is indented or begins with the name of an exception. */
bool es_shows_clock(struct esdb_text text);
unsigned es_words_before_clock(struct esdb_text text);
bool es_may_be_trace(struct esdb_text line);

#endif
