/* probe.h: questions to the log, for a verdict that rests on many of them.
 *
 * What is damaged or gone gives the answer "no". So does any other error, but it is also recorded in *failure (may be NULL), and
 * makes the verdict void. */
#ifndef ES_QUERY_PROBE_H
#define ES_QUERY_PROBE_H

#include "libcore/base/error.h"
#include "libcore/index/bookmark.h"

/* Returns whether a call has returned 0. `why`: its error. */
static inline bool es_probe(int rc, const struct esdb_error *why, struct esdb_error *failure) {
    if (rc != ESDB_ECORRUPT && rc != ESDB_EINCOMPLETE && rc != ESDB_ENOTFOUND)
        es_pass_on(failure, rc, why);
    return rc == 0;
}

static inline bool es_probe_frame(esdb *db, uint64_t position, struct es_frame_at *out, struct esdb_error *failure) {
    struct esdb_error why = {0};
    return es_probe(es_frame_at(db, position, out, &why), &why, failure);
}

static inline bool es_probe_end(esdb *db, uint64_t *out, struct esdb_error *failure) {
    struct esdb_error why = {0};
    return es_probe(esdb_end_position(db, out, &why), &why, failure);
}

#endif
