/* snapshot.h: finding and saving snapshots, for use inside libcore. */
#ifndef ES_SNAPSHOT_H
#define ES_SNAPSHOT_H

#include "format/snapshot_record.h"
#include "libcore/base/pool.h"
#include "libcore/index/tombstones.h"
#include "libcore/snapshot/identity.h"

/* fmt_snapshot_decode() for an event from a cursor. */
bool es_snapshot_decode(const struct esdb_event *e, struct fmt_snapshot *out);

/* Iterates over the valid snapshots of a stream as of a position, most recently saved first. If two have
 * the same version, the first one returned wins. It ends at a gap in the records, since that may have held deletions. */
struct es_snapshot_walk {
    esdb *db;
    struct esdb_text stream; /* borrowed */
    esdb_cursor *cursor;     /* NULL: there are none */
    struct es_stream_tombstones tombstones;
    struct es_buffer deleted;       /* ranges, struct es_snapshot_range */
    struct es_buffer deleted_kinds; /* their names, struct esdb_text */
    struct es_pool texts;
    bool gives_discarded;   /* set by the caller: notes of kinds that an erasure has discarded are returned too */
    int64_t stream_version; /* of the newest event in "$snapshot:STREAM"; -1: none */
    uint64_t read_from;     /* of the last event that was read; at first stream_version + 1 */
    uint64_t after_gap;     /* as from es_stream_after_gap(); UINT64_MAX: not needed yet */
    bool begun;
    bool has_latest; /* the highest version that counts, as the newest event says. Known after the first step */
    uint64_t latest;
};
struct es_snapshot_range {
    uint64_t first, last;
};

int es_snapshot_walk_init(struct es_snapshot_walk *w, esdb *db, struct esdb_text stream, uint64_t as_of,
                          struct esdb_error *err);
/* Includes the snapshots that an erasure has made stale, until compaction blanks them. */
int es_snapshot_walk_init_with_stale(struct es_snapshot_walk *w, esdb *db, struct esdb_text stream,
                                     struct esdb_error *err);
void es_snapshot_walk_release(struct es_snapshot_walk *w);

/* Leaves out the remaining snapshots of the kind with this name, as a deletion does. */
int es_snapshot_walk_skip_kind(struct es_snapshot_walk *w, struct esdb_text name, struct esdb_error *err);

/* Returns the next snapshot and its event, valid until the next call. 0, ESDB_END, or an error. */
int es_snapshot_walk_next(struct es_snapshot_walk *w, struct esdb_event *e, struct fmt_snapshot *s,
                          struct esdb_error *err);

/* Like esdb_snapshot_load(), but only considers snapshots that `accept` (NULL: all) approves. */
int es_snapshot_find(esdb *db, struct esdb_text stream, const struct esdb_snapshot_query *q,
                     es_snapshot_filter_fn *accept, void *context, struct esdb_snapshot *out, struct esdb_error *err);

/* Finds the latest snapshot from which an aggregate is loaded, without its state. min_version and as_of: as in
 * struct esdb_snapshot_query. ESDB_ENOTFOUND: there is none, or that program does not load aggregates. */
int es_snapshot_find_aggregate(esdb *db, struct esdb_text stream, uint64_t min_version, uint64_t as_of,
                               struct esdb_snapshot *out, struct esdb_error *err);

/* Like esdb_snapshot_save_of(), for a state of the events that were visible when the store ended at as_of_end, read when it ended
 * at read_end or later: events that were erased in between are not in it. */
int es_snapshot_save(esdb *db, struct esdb_text stream, const struct esdb_new_snapshot *s, uint64_t as_of_end,
                     uint64_t read_end, struct esdb_receipt *out, struct esdb_error *err);

/* The same, but only adds the snapshot to a batch that has none of this stream. Appending that is a conflict if the stream's
 * snapshots, deletions or erasures have changed since. After an error, the batch may have more expectations, but no more events. */
int es_snapshot_add(esdb *db, esdb_batch *b, struct esdb_text stream, const struct esdb_new_snapshot *s,
                    uint64_t as_of_end, uint64_t read_end, struct esdb_error *err);

/* esdb_snapshot_delete() without its warnings. */
int es_snapshot_delete(esdb *db, struct esdb_text stream_id, uint64_t first, uint64_t last, size_t *count,
                       struct esdb_error *err);

/* Fills `out`, which has room for size bytes. 0, -ENOMEM, ESDB_ECORRUPT: that is not what the bytes hold. */
int es_snapshot_decompress(struct esdb_text bytes, char *out, size_t size);

/* ESDB_EUSAGE, ESDB_EINVALID: not the name of a stream that has snapshots. */
int es_snapshot_check_name(struct esdb_text stream, struct esdb_error *err);

#endif
