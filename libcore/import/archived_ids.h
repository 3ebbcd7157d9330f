/* archived_ids.h: lets an import recognize events that retention has moved to archives.
 *
 * An append only looks for ids in the log. So before each frame, and without any lock, the import asks the index of archives which
 * of them may have one of its ids. It reads those, and any that the index does not know, unless it has read them already. */
#ifndef ES_IMPORT_ARCHIVED_IDS_H
#define ES_IMPORT_ARCHIVED_IDS_H

#include "libcore/archive/archive_index.h"
#include "libcore/base/hash_index.h"
#include "libcore/import/framer.h"

/* Zero-initialized. It belongs to the side of the framer that appends, and keeps no handle. */
struct es_archived_ids {
    struct es_buffer names, streams, events;
    struct es_hash_index stream_index, event_index;
    struct es_archive_indexes indexes;
    bool has_indexes;
    uint64_t tombstones_end; /* of the store, when all this was learnt */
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

/* es_archived_ids_find() for a caller that has only one batch. */
int es_archived_ids_find_once(esdb *db, esdb_batch *b, unsigned flags, struct esdb_receipt *out,
                              struct esdb_error *err);

#endif
