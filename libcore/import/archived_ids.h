/* archived_ids.h: lets an import recognize events that retention has moved to archives.
 *
 * An append only looks for ids in the log. So before each frame, and without any lock, the import reads the archived events of
 * the frame's streams, except for those that it has read already. */
#ifndef ES_IMPORT_ARCHIVED_IDS_H
#define ES_IMPORT_ARCHIVED_IDS_H

#include "libcore/base/hash_index.h"
#include "libcore/import/framer.h"

/* Zero-initialized. It belongs to the side of the framer that appends, and keeps no handle. */
struct es_archived_ids {
    struct es_buffer names, streams, events;
    struct es_hash_index stream_index, event_index;
};

/* All of these take the flags of the frame, and do nothing without ES_WITH_ARCHIVED_IDS. ESDB_EINCOMPLETE: an archive is out of
 * reach. */

/* Sets is_known[i] if event i is archived, with any content, and leaves the other elements as they are. */
int es_archived_ids_mark(struct es_archived_ids *a, esdb *db, const esdb_batch *b, unsigned flags, bool *is_known,
                         struct esdb_error *err);

/* Judges an idempotent batch. 0: none of its events is archived, so the append decides. ES_NOTHING_NEW: all exist, and *out is
 * their original receipt. ESDB_ECONFLICT: only some do, or an archived one has another type or other data. */
int es_archived_ids_find(struct es_archived_ids *a, esdb *db, esdb_batch *b, unsigned flags, struct esdb_receipt *out,
                         struct esdb_error *err);

void es_archived_ids_release(struct es_archived_ids *a);

/* For a server that gets one frame of an import at a time, and so would have to read the archives again for each.
 * ESDB_EINCOMPLETE: one of the batch's streams has archived events. */
int es_refuse_archived_ids(esdb *db, const esdb_batch *b, struct esdb_error *err);

#endif
