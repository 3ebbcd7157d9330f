/* erased_remains.h: an erasure hides an event at once, but its data stays in a log until that log is compacted. In a cluster, each
 * node does that for itself. */
#ifndef ES_RETENTION_ERASED_REMAINS_H
#define ES_RETENTION_ERASED_REMAINS_H

#include "libcore/esdb.h"

/* Sets *out if the log still has the data of an erased event, or an event of a permanently deleted stream. It only reads, and
 * costs one look-up for each such event and stream, and what es_each_forgotten_remainder() does. */
int es_log_has_erased_data(esdb *db, bool *out, struct esdb_error *err);

/* For a backup, which gets the log as it is: returns false only if the log is known to have no such data. */
bool es_log_may_have_erased_data(esdb *db);

/* Like es_log_has_erased_data(), for one stream. */
struct es_tombstones;
int es_stream_has_erased_data(esdb *db, const struct es_tombstones *tombstones, struct esdb_text stream, bool *out,
                              struct esdb_error *err);

/* Calls fn for each permanently deleted stream that has events in the log but no tombstone under its name, as on a node that was
 * away. If any name has been replaced by its hash, this passes over the names of all streams. */
int es_each_forgotten_remainder(esdb *db, const struct es_tombstones *tombstones,
                                void (*fn)(void *context, struct esdb_text stream), void *context,
                                struct esdb_error *err);

#endif
