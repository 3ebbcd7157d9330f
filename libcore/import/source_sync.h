/* source_sync.h: syncs a file that another program writes.
 *
 * A saved position is never ahead of what is durable in its source. Few programs sync their logs, so a power cut would
 * otherwise take imported text away, and the file would no longer be recognized. */
#ifndef ES_IMPORT_SOURCE_SYNC_H
#define ES_IMPORT_SOURCE_SYNC_H

#include "libcore/esdb.h"

/* Returns false for a store that never syncs, and so promises nothing about a power cut. */
bool es_syncs_sources(const esdb *db);

/* These return 0 or -errno. A sync that is not supported or not permitted is no failure. */
int es_source_sync(int fd);

/* Syncs the directory that holds the file. `synced` (may be NULL) has room for PATH_MAX bytes, and remembers the last
 * directory, which is not synced again. */
int es_source_sync_name(const char *path, char *synced);

/* Syncs a regular file if it has been read beyond *durable_bytes, and advances that. */
int es_source_sync_read_part(int fd, uint64_t *durable_bytes);

#endif
