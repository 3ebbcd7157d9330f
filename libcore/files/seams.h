/* seams.h: hides merges from a handle until it is ready for them. FORMAT.md section 10, "Merging".
 *
 * Cursors, look-ups and backups keep lists of segments, and take no lock. A handle therefore goes on seeing the segments that
 * there were when it was opened. If one of them was merged since, the handle gets a slice: a file in memory with just those frames
 * of the merged segment. To all other code, that looks as if compaction had rewritten the segment.
 *
 * A seam is the header of a segment that was merged into the one before it. The file log/seams has the latest ones.
 * es_follow_merges() (index/replaced_files.h) moves a handle to the present, at a moment when it keeps no such list. */
#ifndef ES_FILES_SEAMS_H
#define ES_FILES_SEAMS_H

#include <sys/stat.h>

#include "libcore/base/buffer.h"
#include "libcore/files/handle.h"

#define ES_SEAMS_FILE "seams"
#define ES_MERGING_FILE "merging" /* while it exists, log/ may have files that a merged segment covers */

/* ---- the files as they are ---- */

/* Reads the header of log/NAME.log. Returns 1 if it is that of a merged segment; 0 if it is another one, missing or damaged; or -errno. */
int es_read_merged_header(const esdb *db, uint64_t name, struct fmt_segment *out);

/* Returns whether a merged segment with a lower name holds that frame. */
bool es_segment_is_covered(const esdb *db, uint64_t name);

/* Creates ES_MERGING_FILE if this handle has seen covered files without it, as a copy of a store may have them. */
int es_note_covered_files(const esdb *db, struct esdb_error *err);

/* Announces a merge of `count` segments; headers[count] is that of the next one. At least the `recent` latest seams stay in the
 * file. Compaction lock held. Returns 0 or -errno. */
int es_seams_announce(const esdb *db, const struct fmt_segment *headers, size_t count, size_t recent);

/* ---- the segments as the handle sees them ---- */

/* `is_copy`: covered files must be looked for even without ES_MERGING_FILE. */
int es_seams_open(esdb *db, bool is_copy, struct esdb_error *err);
void es_seams_close(esdb *db);

/* Fills an empty buffer with their names (uint64_t), ascending. ESDB_EUNAVAILABLE, here and below: so much was merged since the
 * handle last looked that its seams are lost. */
int es_seams_list(const esdb *db, struct es_buffer *names, struct esdb_error *err);

/* *fd is the open file of a segment, or -ENOENT. If the segment was merged since, replaces *fd and *st with those of a slice, and
 * returns 1. Otherwise returns 0, or an error after closing *fd. */
int es_seams_slice(const esdb *db, uint64_t name, int *fd, struct stat *st, struct esdb_error *err);

/* Returns the greatest name among the segments that were merged since; 0: none; UINT64_MAX: unknown. */
uint64_t es_seams_behind(const esdb *db);

/* From now on the handle sees the merges that the last call of es_seams_behind() has reported. False: it could not find out. */
bool es_seams_advance(esdb *db);

#endif
