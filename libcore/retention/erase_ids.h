/* erase_ids.h: esdb-scavenge --erase, which erases and then compacts, and need not list the archives for both; and the
 * scavenges that finish such an erasure. */
#ifndef ES_RETENTION_ERASE_IDS_H
#define ES_RETENTION_ERASE_IDS_H

#include "libcore/esdb.h"

#define ES_MADE_ID_ROOM 37 /* for esdb_cloudevent_id() */

/* Finds the event_id that an id was stored as, which differs for long ids of CloudEvents. *out may point into `room`. */
int es_id_as_stored(struct esdb_text id, struct esdb_text source, char room[ES_MADE_ID_ROOM], struct esdb_text *out,
                    struct esdb_error *err);

/* Like esdb_event_erase_with(). *are_archives_current: it has seen that all erasures have reached the store's own folder. */
int es_ids_erase(esdb *db, const struct esdb_text *event_ids, size_t id_count, struct esdb_text source,
                 struct esdb_text reason, const struct esdb_consent *consent, uint64_t *counts,
                 bool *are_archives_current, struct esdb_error *err);

/* Call before searching for events to erase: a node that is behind would miss some. A handle that only reads does not wait. */
int es_erasure_catch_up(esdb *db, struct esdb_error *err);

/* Returns the result of an erasure that had taken effect when a step returned `rc`. ESDB_EUNAVAILABLE would promise that nothing
 * has changed, so it becomes ESDB_EUNKNOWN, also in *err. */
int es_erasure_result_once_begun(int rc, struct esdb_error *err);

/* Continues the unfinished erasures by id in the store's own archives, and in the locations that are open for writing. Sets
 * *has_erased if it has found an event. What it cannot reach is no error. */
int es_erasures_resume(esdb *db, bool *has_erased, struct esdb_error *err);

/* Like esdb_compact(), right after such an erasure. It opens no archives. */
int es_compact_after_erasure(esdb *db, struct esdb_compaction *out, struct esdb_error *err);

#endif
