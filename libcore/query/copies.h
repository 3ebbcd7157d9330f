/* copies.h: system events that contain data of other events (FMT_HOLDS_COPIES): snapshots, states of projections, parked
 * events, and the copies and skipped events of links. Such a copy is stale if it may contain an erased event, or one of a
 * permanently deleted stream. Cursors and lookups withhold stale copies, and compaction blanks them. */
#ifndef ES_QUERY_COPIES_H
#define ES_QUERY_COPIES_H

#include "format/event.h"
#include "libcore/base/buffer.h"
#include "libcore/index/tombstones.h"

/* A cache that holds until the next erasure. Set db and tombstones, and zero the rest. */
struct es_copies {
    esdb *db;
    const struct es_tombstones *tombstones; /* borrowed; NULL: each stream is looked up */
    struct es_buffer stale;                 /* stale snapshots of `stream` */
    bool is_closed;                         /* `stream` was permanently deleted */
    char stream[FMT_STREAM_NAME_MAX];
    size_t stream_len;
};
void es_copies_release(struct es_copies *c);

/* Returns whether a stream with this name can contain copies. */
bool es_copies_are_in(struct esdb_text stream);

/* Sets *out if the event is a stale copy. */
int es_copy_is_stale(struct es_copies *c, const struct fmt_event *e, bool *out, struct esdb_error *err);

/* Likewise for an event from a cursor. Damage is left to whoever reads that part of the log. */
int es_shown_copy_is_stale(struct es_copies *c, const struct esdb_event *e, bool *out, struct esdb_error *err);

/* For a batch of copies: its append fails if anything is erased or permanently deleted at or after the position. Else a
 * copy could arrive after the compaction that should have blanked it. The second function recognizes that failure. */
int es_copies_expect_no_erasure(esdb_batch *b, esdb *db, uint64_t position, struct esdb_error *err);
bool es_copies_met_erasure(const struct esdb_error *err);

#endif
