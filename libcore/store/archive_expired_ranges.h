/* archive_expired_ranges.h: what the log says about archives that have expired. ARCHIVE.md section 12.
 *
 * Adjacent ranges of expired versions are joined, and compaction keeps only the newest list of them, so the record grows with the
 * number of streams and not with time. The list is divided into pages, each of which is the newest event of a system stream. */
#ifndef ES_STORE_ARCHIVE_EXPIRED_RANGES_H
#define ES_STORE_ARCHIVE_EXPIRED_RANGES_H

#include "libcore/store/archive_deletions.h"

/* In both functions, the buffer holds struct es_archive_deletion. */

/* Appends the recorded ranges to *deletions. */
int es_expired_ranges_load(esdb *db, struct es_buffer *deletions, struct esdb_error *err);

/* Records further ranges. After a failure, some of them may be recorded. */
int es_expired_ranges_add(esdb *db, const struct es_buffer *deletions, struct esdb_error *err);

#endif
