/* look_back.h: gives a line of text without a time, such as one of a stack trace, that of the line before it in its stream.
 * It reads the stream itself, so the result does not depend on what a query selects, or in which order.
 * It also warns of a line among dated ones whose first word was taken for a Unix time, as in "1709000000 rows". */
#ifndef ES_QUERY_LOOK_BACK_H
#define ES_QUERY_LOOK_BACK_H

#include "libcore/filter/filter.h"

#define ES_INHERITANCE_MAX UINT64_C(10000) /* lines between one with a time and the last one that inherits it */

/* Lets a filter with --log-time look back in the store as it was at `as_of`; any other one is left alone. With db == NULL, it
 * knows only what es_look_back_tell() says. The filter must not move, and releases the memory. -ENOMEM. */
int es_look_back_attach(struct es_filter *f, esdb *db, uint64_t as_of, struct esdb_error *err);

/* Returns the error, other than damage, that has kept earlier lines from being read. The filter's verdicts are void from then on. */
int es_look_back_result(const struct es_filter *f, struct esdb_error *err);

/* ---- for a reader of archives, which sees the events of each one in turn ---- */

/* The lines without a time after the latest one that has one: the versions low .. high-1. */
struct es_time_trail {
    uint64_t low, high;
    uint64_t logged_us;  /* that they inherit; 0: none */
    bool is_open;        /* they began with the first event, so earlier ones decide */
    int64_t dates_ahead; /* the lines with dates so far, less those with numbers */
    uint64_t number;     /* the position of the most doubtful line with a number, plus 1; 0: none */
    int64_t dates_ahead_of_number;
};

static inline struct es_time_trail es_time_trail_from(uint64_t version) {
    return (struct es_time_trail){.low = version, .high = version, .is_open = true};
}

/* Takes note of the next event. Any thread may call it. */
void es_time_trail_pass(struct es_time_trail *t, const struct es_filter *f, const struct esdb_event *e,
                        struct es_parsed *room);

/* Has the filter warn if the trail has a number among dates. `dates_ahead`: of the stream's earlier events. */
void es_look_back_judge_trail(const struct es_filter *f, const struct es_time_trail *t, int64_t dates_ahead);

/* Call before the filter confirms a line without a time: tells it of that line's trail. */
void es_look_back_tell(const struct es_filter *f, const struct esdb_event *e, uint64_t low, uint64_t logged_us);

/* Finds the trail of the archived lines that end just before a version. ESDB_END: it is unknown. */
typedef int es_find_archived_trail(void *archives, struct esdb_text stream, uint64_t version, struct es_time_trail *out,
                                   struct esdb_error *err);

/* Lets the first lines in the store inherit from archived ones, until it is called with NULL. */
void es_look_back_use_archives(const struct es_filter *f, es_find_archived_trail *find, void *archives);

#endif
