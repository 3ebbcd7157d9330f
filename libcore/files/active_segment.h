/* active_segment.h: the active segment, to which frames are appended: creating, opening, allocating. */
#ifndef ES_FILES_ACTIVE_SEGMENT_H
#define ES_FILES_ACTIVE_SEGMENT_H

#include "libcore/files/segment.h"

/* A segment's file grows in multiples of this, except near the segment size or when the disk is almost full. */
#define ES_ALLOCATE_MIN (64u << 10)

/* Opens the segment for writing as db->active. */
int es_active_open(esdb *db, uint64_t name, struct esdb_error *err);
void es_active_close(esdb *db);

/* Ensures that the active segment has `need` bytes allocated: in steps that double from 64 KiB to 16 MiB. */
int es_active_allocate(esdb *db, uint64_t need);

/* For a log that grows by a few blocks per sync, and has just grown from offset `from` to `end`: makes later syncs
 * faster. Append lock held. Optional. */
void es_active_prefill(esdb *db, uint64_t from, uint64_t end);

/* Closes the active segment once the next one exists: truncates the file after the last frame, which shows that there
 * is a next segment (segment_chain.h), and makes it read-only. */
void es_active_seal(esdb *db, uint64_t end);

/* Creates a segment durably: temporary name, fsync, rename, fsync of the directory. An existing file with the same
 * header is kept. Sync lock held (unless the store is being created). */
int es_segment_create(esdb *db, const struct fmt_segment *header, struct esdb_error *err);

#endif
