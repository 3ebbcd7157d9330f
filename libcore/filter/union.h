/* union.h: the union of several sets of types and tags. A query has it in the member "$or" of its `match`:
 *
 *     {"$or":[{"types":["A","B"],"tags":["x","y"]},{"tags":["z"]}],"data":{"n":1}}
 *
 * The sets are the query items of https://dcb.events/specification. The members "$grep" and "$exclude" (grep.h),
 * "$log_time" (log_time.h) and "$parse" (parse.h) stand for options, too. The other members are the pattern (match.c).
 * A version that does not know one of these members refuses the filter, but still finds the streams of a selector that has one. */
#ifndef ES_FILTER_UNION_H
#define ES_FILTER_UNION_H

#include "libcore/base/pool.h"
#include "libcore/esdb.h"

/* The events with any of the types and all of the tags. An empty list does not restrict them. */
struct es_event_set {
    const struct esdb_text *types, *tags;
    size_t type_count, tag_count;
};

struct es_union {
    struct es_event_set *sets;
    size_t count;                                    /* 0: there is no "$or" */
    struct esdb_text pattern;                        /* not yet checked; at == NULL: none */
    struct esdb_text grep, exclude, log_time, parse; /* the values of those members, likewise */
};

/* Takes a `match` apart, which may be absent. *out borrows from it and from the pool. ESDB_EUSAGE: "$or" is invalid. */
int es_union_parse(struct es_pool *pool, struct esdb_text match, struct es_union *out, struct esdb_error *err);

/* Sorts the sets and lists of a result of es_union_parse(), and removes repetitions. */
void es_union_sort(struct es_union *u);

/* Writes a `match` into the pool. ESDB_EUSAGE: the sets or the pattern cannot be joined with the other parts as JSON. */
int es_union_write(struct es_pool *pool, const struct es_union *u, struct esdb_text *match, struct esdb_error *err);

/* Returns the value of "$log_time" in a `match`; at == NULL: it has none. */
struct esdb_text es_union_log_time(struct esdb_text match);

#endif
