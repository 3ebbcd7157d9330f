/* replica_internal.h: shared by the files that implement replica.h and install fetched segments. */
#ifndef ES_REPLICA_INTERNAL_H
#define ES_REPLICA_INTERNAL_H

#include "libcore/replica/replica.h"

#define ES_REPLICA_RING 16384u /* newest frames that are kept in memory: 1.3 MiB; older ones are found in the log */

struct es_replica {
    esdb *db;
    struct es_tail tail;
    struct es_raft_state state;
    uint64_t committed;
    uint64_t compacted;    /* see es_replica_compacted */
    uint64_t saved_name;   /* see es_replica_must_save */
    uint64_t installation; /* for which readers wait (log/installation.h); 0: none */
    uint64_t ring_first;   /* older frames are not in the ring */
    esdb_batch *prepared;  /* its frame is written next; NULL: none */
    _Atomic uint64_t cuts; /* number of truncations, for syncers: their open file may be gone */
    struct {
        struct es_segment *segment;
        struct fmt_walk walk;
        struct es_replica_frame frame;
    } reading;                                     /* the last frame that was found outside the ring */
    struct es_replica_frame ring[ES_REPLICA_RING]; /* frame i at i % RING */
};

/* The ring keeps term and checksum of a frame even after compaction, but its offsets are then only a hint. */
static inline bool es_replica_in_ring(const struct es_replica *r, uint64_t index) {
    return r->ring_first != 0 && index >= r->ring_first;
}

/* Finds frame `index`, or the hole that has replaced it, by walking its segment. ESDB_ENOTFOUND: neither exists. */
int es_replica_search(struct es_replica *r, uint64_t index, struct es_segment **seg, struct es_replica_frame *out,
                      struct esdb_error *err);

/* Finds the bytes of frame `index` in the mapping of *seg. ESDB_END: see es_replica_compacted. */
int es_replica_locate(struct es_replica *r, uint64_t index, struct es_segment **seg, struct es_replica_frame *out,
                      struct esdb_error *err);

/* es_replica_walk; without fn, es_replica_check. After an error, *index is the frame at which it happened. */
int es_replica_walk_on(struct es_replica *r, uint64_t *index, es_replica_walk_fn *fn, void *context,
                       struct esdb_error *err);

/* The same, but continues after each damaged segment that is sealed, and sets *first to the frame after it. Fails if
 * one of them is not committed by the end of the walk. */
int es_replica_walk_past_damage(struct es_replica *r, uint64_t *first, es_replica_walk_fn *fn, void *context,
                                struct esdb_error *err);

/* Called when reading a frame has failed with that code. True: its segment now counts as compacted. */
bool es_replica_pass_damage(struct es_replica *r, uint64_t index, int code);

/* Describes a committed frame that ends a segment by the next one's header: its mark is that segment's beginning. */
bool es_replica_look_behind(struct es_replica *r, uint64_t index, struct es_replica_frame *out);

/* Adds the frame at the tail, which is of that kind, to the ring. */
void es_replica_remember(struct es_replica *r, uint8_t kind);

/* Prepares for the file of a segment to be replaced. `start` is its beginning; nothing in a later segment is committed. Removes
 * those, and all that refers to offsets in this one. Sync lock held. The head page is invalid afterwards. */
int es_replica_abandon(struct es_replica *r, const struct fmt_mark *start, struct esdb_error *err);

/* Makes everything that was written durable. */
int es_replica_sync_all(struct es_replica *r, struct esdb_error *err);

#endif
