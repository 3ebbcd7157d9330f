/* copies.h: system events that contain data of other events: snapshots ("$snapshot:STREAM"), states of projections
 * ("$fold:NAME") and parked events ("$parked:NAME"). Such a copy is stale if it may contain an erased event, or one of a
 * permanently deleted stream. Stale copies are never used, and compaction blanks them. */
#ifndef ES_COPIES_H
#define ES_COPIES_H

#include "format/event.h"
#include "libcore/base/buffer.h"
#include "libcore/index/tombstones.h"

/* A cache for one compaction. Set db and life, and zero the rest. */
struct es_copies {
    esdb *db;
    const struct es_tombstones *life; /* borrowed */
    struct es_buffer stale;           /* stale snapshots of `stream` */
    char stream[FMT_STREAM_NAME_MAX];
    size_t stream_len;
};
void es_copies_release(struct es_copies *c);

/* Returns whether a stream with this name can contain copies. */
bool es_copies_are_in(struct esdb_text stream);

/* Sets *out if the event is a stale copy. */
int es_copy_is_stale(struct es_copies *c, const struct fmt_event *e, bool *out, struct esdb_error *err);

/* Likewise for the data of a parked event, and for that of a projection's state. */
bool es_parked_is_stale(const struct es_tombstones *life, struct esdb_text data);
int es_projection_is_stale(esdb *db, struct esdb_text data, bool *out, struct esdb_error *err);

/* Finds the stale snapshots of a stream: those that were saved before an erasure and cover the erased version. Appends
 * their versions in "$snapshot:STREAM" to *out (uint64_t, ascending). */
int es_snapshots_stale(esdb *db, struct esdb_text stream, struct es_buffer *out, struct esdb_error *err);
bool es_version_is_in(const struct es_buffer *versions, uint64_t version);

#endif
