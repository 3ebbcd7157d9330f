/* seams.h: hides merges from a handle until it is ready for them. FORMAT.md section 10, "Merging".
 *
 * Cursors, look-ups and backups keep lists of segments, and take no lock. A handle therefore goes on seeing the segments that
 * there were when it was opened. If one of them was merged since, the handle gets a slice: a file in memory with just those frames
 * of the merged segment. To all other code, that looks as if compaction had rewritten the segment.
 *
 * A seam is the header of a segment that was merged into the one before it. The file log/seams has the latest ones.
 * es_follow_merges() (index/replaced_files.h) moves a handle to the present, at a moment when it keeps no such list.
 *
 *   open --> current --list, slice or update finds new seams--> behind: it remembers them, and gets slices
 *             ^ ^ |                                              |  |
 *             | +-|------------------- advance ------------------+  |
 *             |   +--> lost <-- list, slice or update finds that ---+
 *             |         |       a seam has left the file unread
 *             +-advance-+
 *
 * While the seams are lost, list fails, and so does slice for a segment that is merged or missing. Only advance changes which
 * segments the handle sees. The functions that take a `const esdb *` and no `struct es_seams *` change nothing in the handle. */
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

/* Creates ES_MERGING_FILE if there are covered files without it. They are looked for only if the handle has reason to expect
 * them, as in a copy of a store. */
int es_note_covered_files(const esdb *db, struct esdb_error *err);

/* Announces a merge of `count` segments; headers[count] is that of the next one. At least the `recent` latest seams stay in the
 * file. Compaction lock held. Returns 0 or -errno. */
int es_seams_announce(const esdb *db, const struct fmt_segment *headers, size_t count, size_t recent);

/* ---- the segments as the handle sees them ---- */

/* `is_copy`: covered files must be looked for even without ES_MERGING_FILE. */
int es_seams_open(esdb *db, bool is_copy, struct esdb_error *err);
void es_seams_close(esdb *db);

/* The next two functions remember new seams in `s`, which is db->seams. ESDB_EUNAVAILABLE: the seams are lost. */

/* Fills an empty buffer with the names of the segments (uint64_t), ascending. */
int es_seams_list(struct es_seams *s, const esdb *db, struct es_buffer *names, struct esdb_error *err);

/* *fd is the open file of a segment, or -ENOENT. If the segment was merged since, replaces *fd and *st with those of a slice, and
 * returns 1. Otherwise returns 0, or an error after closing *fd. */
int es_seams_slice(struct es_seams *s, const esdb *db, uint64_t name, int *fd, struct stat *st, struct esdb_error *err);

/* ---- moving on ---- */

/* Returns the greatest name among the segments that were merged since; 0: none; UINT64_MAX: unknown. */
uint64_t es_seams_behind(const esdb *db);

/* The merges that have happened, and that the handle does not see yet. */
struct es_merges {
    uint64_t last; /* as es_seams_behind() returns it */
    bool is_known; /* the members below are set; false if there are no new seams, or log/seams cannot be read */
    uint64_t series, number; /* the seams of these merges end before that number */
    bool is_merging;         /* ES_MERGING_FILE exists */
};

/* Remembers the new seams, so that they are not lost when they leave the file, and returns their merges. */
struct es_merges es_seams_update(esdb *db);

/* From now on the handle sees those merges. They are the latest result of es_seams_update(), are known, and `last` is not 0. */
void es_seams_advance(esdb *db, const struct es_merges *done);

#endif
