/* guard.h: appends on behalf of a token.
 *
 * While a handle has a guard, each of its batches expects the version of "$tokens" that the token was checked against. So no
 * revocation can come between the check and the frame, not even one that this node of a cluster has yet to receive, and a leader
 * of any version enforces that. If the stream has grown, the node catches up, the token is checked again, and the append repeated. */
#ifndef ES_STORE_GUARD_H
#define ES_STORE_GUARD_H

#include "libcore/esdb.h"

struct es_guard {
    int64_t version; /* the token is known to be valid after this event of "$tokens"; advanced by appends */
    /* Checks the token against at least the events after `version` that the handle shows. 0, ESDB_EDENIED, or another error. */
    int (*check)(const struct es_guard *g, esdb *db, struct esdb_error *err);
    void *context;
};

/* The guard is borrowed until it is replaced. NULL: none. */
void es_set_guard(esdb *db, struct es_guard *g);

/* Finds the version of "$tokens" that the handle shows. */
int es_tokens_version(esdb *db, int64_t *out, struct esdb_error *err);

#endif
