/* archived_search.h: for whatever has searched the log, and must know whether archives have more. */
#ifndef ES_OPS_ARCHIVED_SEARCH_H
#define ES_OPS_ARCHIVED_SEARCH_H

#include "libcore/esdb.h"

/* The caller sets the first three members, and leaves the others zero. */
struct es_archived_search {
    esdb *db;
    struct esdb_query query;
    /* It is called only if the range has archived events. */
    int (*open)(esdb *db, esdb_archive **out, struct esdb_error *err);

    esdb_archive *archives;
    esdb_cursor *empty;
    esdb_archive_cursor *merged;
};

/* Returns the next archived event that a read would show. ESDB_END: there is none. ESDB_EINCOMPLETE: an archive is out of reach.
 * After an error, the search can only be released. */
int es_archived_search_next(struct es_archived_search *s, struct esdb_event *out, struct esdb_error *err);
void es_archived_search_release(struct es_archived_search *s);

#endif
