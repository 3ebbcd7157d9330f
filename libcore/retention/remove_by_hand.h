/* remove_by_hand.h: deleting, undeleting or truncating one stream. What cannot be undone is refused if somebody needs the events.
 * Whoever loses them all the same is named afterwards. */
#ifndef ES_RETENTION_REMOVE_BY_HAND_H
#define ES_RETENTION_REMOVE_BY_HAND_H

#include "libcore/esdb.h"

/* es_stream_delete_because(), es_stream_undelete_if() and es_stream_truncate_if(), with those refusals and warnings. `consent`
 * may be NULL. */
int es_stream_delete_by_hand(esdb *db, struct esdb_text stream_id, int64_t expected, bool hard, struct esdb_text reason,
                             const struct esdb_consent *consent, struct esdb_receipt *out, struct esdb_error *err);
int es_stream_undelete_and_warn(esdb *db, struct esdb_text stream_id, int64_t expected, struct esdb_receipt *out,
                                struct esdb_error *err);
int es_stream_truncate_by_hand(esdb *db, struct esdb_text stream_id, uint64_t before, int64_t expected,
                               const struct esdb_consent *consent, struct esdb_receipt *out, struct esdb_error *err);

/* Deletes a stream permanently without asking, and keeps the states that db->keeper lists. */
int es_stream_close_and_warn(esdb *db, struct esdb_text stream_id, int64_t expected, struct esdb_text reason,
                             struct esdb_receipt *out, struct esdb_error *err);

#endif
