/* remove_by_hand.h: deleting, undeleting or truncating one stream. Unlike retention, this waits for nobody, but names the states
 * that it strands. */
#ifndef ES_RETENTION_REMOVE_BY_HAND_H
#define ES_RETENTION_REMOVE_BY_HAND_H

#include "libcore/esdb.h"

/* es_stream_delete_because(), es_stream_undelete_if() and es_stream_truncate_if(), with those warnings. */
int es_stream_delete_and_warn(esdb *db, struct esdb_text stream_id, int64_t expected, bool hard,
                              struct esdb_text reason, struct esdb_receipt *out, struct esdb_error *err);
int es_stream_undelete_and_warn(esdb *db, struct esdb_text stream_id, int64_t expected, struct esdb_receipt *out,
                                struct esdb_error *err);
int es_stream_truncate_and_warn(esdb *db, struct esdb_text stream_id, uint64_t before, int64_t expected,
                                struct esdb_receipt *out, struct esdb_error *err);

#endif
