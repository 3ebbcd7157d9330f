/* condition_search.h: searches the newest part of the log for an event that changes the result of a query. Unlike a
 * cursor, it also sees events that are not committed yet, and hidden ones. */
#ifndef ES_APPEND_CONDITION_SEARCH_H
#define ES_APPEND_CONDITION_SEARCH_H

#include "libcore/filter/filter.h"
#include "libcore/filter/stream_filter.h"

/* The streams, types and tags of a condition. */
struct es_watched {
    bool upcasts;
    struct es_stream_filter streams;
    struct es_filter filter;
    bool has_system; /* system streams may be selected, which have copies of other streams' events */
};

/* ESDB_EUSAGE: no stream, or an invalid regular expression. */
int es_watched_init(struct es_watched *w, const struct esdb_query *q, struct esdb_error *err);
void es_watched_release(struct es_watched *w);

struct es_condition_search {
    esdb *db;
    uint64_t segment, end_position; /* where the search ends */
    uint64_t left;                  /* events that may still be examined */
    uint64_t found;                 /* with ESDB_ECONFLICT: the position of the event */
};

/* Searches from a position on. 0: nothing has changed. ESDB_ECONFLICT: err describes one such event. ESDB_EUNAVAILABLE:
 * s->left is used up. ESDB_ECORRUPT: that part of the log is damaged. */
int es_watched_search(struct es_watched *w, struct es_condition_search *s, uint64_t from, struct esdb_error *err);

#endif
