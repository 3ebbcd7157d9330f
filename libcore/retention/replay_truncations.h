/* replay_truncations.h: a store that is restored to an earlier position gets segments from which later compactions have removed
 * events, but not the tombstones that account for them. These functions write such tombstones. */
#ifndef ES_RETENTION_REPLAY_TRUNCATIONS_H
#define ES_RETENTION_REPLAY_TRUNCATIONS_H

#include "libcore/base/buffer.h"
#include "libcore/files/handle.h"

/* Bounds on the number of versions that a stream had before the cut. */
struct es_stream_length {
    uint64_t hash; /* fmt_checksum() of its name; first, for es_by_number() */
    uint64_t at_least, at_most;
};

/* Versions that readers saw at the cut, and that were removed since without an archive. */
struct es_lost_versions {
    struct esdb_text stream;
    uint64_t from, to;
    bool is_certain; /* otherwise some or all of them may have been appended after the cut, or truncated before it */
};

struct es_truncation_replay {
    esdb *from, *to;
    uint64_t end;             /* `to` has the positions of `from` before this one, */
    uint64_t last_epoch_us;   /* the last of which has this time */
    uint64_t until_us;        /* a later event counts as following the cut, even at one of those positions */
    bool has_holes;           /* events were removed from those positions */
    struct es_buffer lengths; /* struct es_stream_length: what archives show; the caller releases it */
    void (*lost)(void *context, const struct es_lost_versions *lost);
    /* Called for the events that are now in archives only, with a bound on the position of the last one. */
    void (*archived)(void *context, struct esdb_text stream, uint64_t last_position);
    void *context;
    bool has_archived;          /* result: events that the log had at the cut are now in archives only */
    struct es_buffer estimates; /* result, struct es_stream_length: those that stay inexact; the caller releases it */
};

/* Truncates each stream of `to` as far as its events are gone, and records which of them `from` has archived. Afterwards every
 * stream that is known to have existed at the cut has an event in the log, so call this before es_erasures_take(). */
int es_truncations_take(struct es_truncation_replay *x, struct esdb_error *err);

/* Returns the first version of a stream that `to` accounts for although it may follow the cut. UINT64_MAX: there is none. */
uint64_t es_certain_before(const struct es_truncation_replay *x, struct esdb_text stream);

/* Finds the first version from which `to` has all events of a stream that were not erased. Only versions that `from` has
 * truncated can be gone. UINT64_MAX: nothing is left of the stream. */
int es_intact_from(esdb *from, esdb *to, struct esdb_text stream, uint64_t *out, struct esdb_error *err);

/* With proofs, every entry that stands in for an event needs its decision. Closes the streams that `from` has closed, and of
 * which `to` has entries before the position `end`. */
int es_closed_entries_cover(esdb *from, esdb *to, uint64_t end, struct esdb_error *err);

#endif
