/* deleted_kinds.h: finds the snapshots that have gone with their kind (FORMAT.md, S1), so that compaction can empty them. */
#ifndef ES_SNAPSHOT_DELETED_KINDS_H
#define ES_SNAPSHOT_DELETED_KINDS_H

#include "format/event.h"
#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

/* All zero: no kind was deleted. */
struct es_deleted_kinds {
    struct es_buffer deletions;
};

/* Reads the deletions before a position, in place of the earlier ones. Those that are damaged are left out. */
int es_deleted_kinds_load(struct es_deleted_kinds *d, esdb *db, uint64_t end_position, struct esdb_error *err);
void es_deleted_kinds_release(struct es_deleted_kinds *d);

/* Returns whether an event of any stream is such a snapshot. */
bool es_deleted_kinds_include(const struct es_deleted_kinds *d, const struct fmt_event *e);

/* The same for a snapshot that has this version in the stream `records`. */
struct fmt_snapshot;
bool es_deleted_kinds_include_record(const struct es_deleted_kinds *d, struct esdb_text records, uint64_t record,
                                     const struct fmt_snapshot *s);

#endif
