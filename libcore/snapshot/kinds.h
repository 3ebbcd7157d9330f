/* kinds.h: which snapshots of a stream matter. Pruning, policies, scavenges and all warnings about snapshots ask here.
 *
 * A reader can continue only from its own kind of snapshot, so the one that matters is the latest of each kind that fits the schemas
 * and that the remaining events follow without a gap. Each signature of a fold is a kind, and so are the snapshots of aggregates,
 * and those of other programs. */
#ifndef ES_SNAPSHOT_KINDS_H
#define ES_SNAPSHOT_KINDS_H

#include "libcore/base/pool.h"
#include "libcore/snapshot/snapshot.h"

struct es_snapshot_place {
    uint64_t end;      /* the snapshot covers the versions before this one; 0: there is no such snapshot */
    uint64_t record;   /* its version in "$snapshot:STREAM" */
    uint64_t position; /* of that record */
};

struct es_snapshot_kind {
    struct esdb_text fold; /* the signature, as a JSON string; empty: a program has saved them */
    bool is_aggregate;
    struct es_snapshot_place latest;  /* of the highest version, and of those the last one saved */
    struct es_snapshot_place fitting; /* likewise among those that fit the schemas */
    /* A program's snapshot that has since been saved for the version of `latest`, and the one of this kind that `latest` has
     * been saved over. Either may be how a user has removed data from the state. */
    struct es_snapshot_place correction, overwritten;
    /* Its last snapshot, if an erasure has discarded that. `record` is where a compaction has noted it, or else its own. */
    struct es_snapshot_place discarded;
    bool is_discard_noted;
    uint64_t saved_us; /* when it last saved one */
    bool is_replaced;  /* since it last saved one, another fold has taken its state over with --keep-state */
};

/* Set `db` and `as_of`, and zero the rest. It serves one stream after another, and reads the schemas only once. */
struct es_snapshot_kinds {
    esdb *db;
    uint64_t as_of;
    struct es_buffer list; /* struct es_snapshot_kind */
    uint64_t begin, first; /* the stream begins with this version, and the log has it from that one on */

    struct es_pool texts;
    struct es_buffer by_programs; /* struct es_snapshot_place: of those whose saver is unnamed */
    struct es_buffer unfit;       /* uint64_t: the ends of the aggregates' snapshots that do not fit the schemas */
    uint64_t lowest_unfit;
    esdb_schemas *schemas; /* NULL: not needed yet */
};
void es_snapshot_kinds_release(struct es_snapshot_kinds *k);

int es_snapshot_kinds_load(struct es_snapshot_kinds *k, struct esdb_text stream, struct esdb_error *err);

/* The same, and also finds the discarded snapshots that no compaction has noted yet. as_of must be UINT64_MAX. */
int es_snapshot_kinds_load_all(struct es_snapshot_kinds *k, struct esdb_text stream, struct esdb_error *err);

/* As es_snapshot_kinds_load(), among the remaining snapshots of a walk for which `accept` returns 1. It may also return 0 or an error. */
typedef int es_snapshot_accept_fn(const void *context, const struct esdb_event *e, const struct fmt_snapshot *s,
                                  struct esdb_error *err);
int es_snapshot_kinds_collect(struct es_snapshot_kinds *k, struct es_snapshot_walk *w, es_snapshot_accept_fn *accept,
                              const void *context, struct esdb_error *err);

/* As es_snapshot_kind_name(). */
struct esdb_text es_snapshot_name_of(const struct es_snapshot_kind *kind);

/* Returns the kind with this name, or NULL. */
const struct es_snapshot_kind *es_snapshot_kinds_find(const struct es_snapshot_kinds *k, struct esdb_text name);

/* Returns the kind that has the highest snapshot, and of those the last one saved, or NULL. Replaced kinds do not count. */
const struct es_snapshot_kind *es_snapshot_kinds_newest(const struct es_snapshot_kinds *k);

/* Sets *out if every event of the stream from a version on is in the log, or in an archive that was not deleted. It opens no archive. */
int es_snapshot_kinds_have_events(const struct es_snapshot_kinds *k, struct esdb_text stream, uint64_t version,
                                  bool *out, struct esdb_error *err);

/* Returns whether the first events are gone, so that no state can be computed without a snapshot. */
static inline bool es_snapshot_kinds_lack_events(const struct es_snapshot_kinds *k) {
    return k->first > k->begin;
}

/* Returns whether the remaining events follow this snapshot without a gap. */
static inline bool es_snapshot_is_followed(const struct es_snapshot_kinds *k, struct es_snapshot_place s) {
    return s.end > 0 && s.end >= k->first;
}

/* Returns whether the reader of a kind, which may come from another list, can compute its state. */
bool es_snapshot_kinds_serve(const struct es_snapshot_kinds *k, const struct es_snapshot_kind *reader);

#endif
