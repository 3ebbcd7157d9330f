/* erased_hidden.h: a stream that no longer shows an event, because it was deleted or truncated, may still have its data. */
#ifndef ES_RETENTION_ERASED_HIDDEN_H
#define ES_RETENTION_ERASED_HIDDEN_H

#include "libcore/archive/archive_cluster.h"

/* Sets *out if the store has one of the events in its log or its directories of archives, or a link's copy, a parked record or a snapshot of
 * one. The set must be joined, and knows streams by es_origin_name(). Reads the whole log, and the archives that may have one. */
int es_store_has_data_of(esdb *db, const struct es_coverage *events, bool *out, struct esdb_error *err);

#endif
