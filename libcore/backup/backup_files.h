/* backup_files.h: links or copies files of a store to another directory, and checks the result. Shared by backup.c,
 * backup_tar.c and restore.c. */
#ifndef ES_BACKUP_FILES_H
#define ES_BACKUP_FILES_H

#include <sys/stat.h>

#include "format/segment_format.h"
#include "libcore/backup/backup_manifest.h"
#include "libcore/files/segment.h"

#define ES_REREAD_SHARE 16u        /* a backup rereads at least 1/ES_REREAD_SHARE of the earlier one, */
#define ES_REREAD_MIN (1ull << 30) /* and at least this much, which is all of a small one */

/* How a file was transferred. */
enum es_taken { ES_LINKED, ES_CLONED, ES_COPIED };

/* End of the log, which the next segment must continue. All zero: the log is empty. */
struct es_log_end {
    uint64_t index; /* of the last frame */
    uint64_t position;
    uint64_t checksum;
    uint64_t last_epoch_us;
};

/* Transfers the file `name`, which must never be written to, from `from` to `to`: as a hard link, with shared blocks,
 * or as a copy, whichever the file system supports; `copy`: always as a copy. New files are durable and get the store's
 * owner, and its mode without write permission. On failure, no file is left. */
int es_take_file(const esdb *db, int from, const char *name, int to, bool copy, enum es_taken *how);

/* Copies the first `size` bytes of a segment's uncompressed content to a new file, which never shares blocks. The
 * caller owns *out, which is open for writing. The bytes are those of the file that was opened, even if compaction has
 * replaced it. */
int es_copy_segment(esdb *db, struct es_segment *seg, uint64_t size, int to, const char *name, int *out,
                    struct esdb_error *err);

/* When a backup began. */
struct es_backup_start {
    uint64_t index; /* of its last frame */
    uint64_t clock_us;
};

/* Checks every byte of a segment, using the new walk `w`: the header must continue *end, every frame must be valid and
 * chained, and only zeros may follow. Then advances *end. ESDB_ECORRUPT, or ESDB_EUSAGE (newer format), with `path` and
 * the offset. start (may be NULL): ESDB_EUNAVAILABLE if the segment was compacted since, according to frames that the
 * backup does not include. */
int es_check_segment(const struct fmt_segment *header, struct fmt_walk *w, uint64_t name,
                     const unsigned char store_id[16], const char *path, const struct es_backup_start *start,
                     struct es_log_end *end, struct esdb_error *err);

/* Likewise for a file in the folder `log`; also returns its size and digest in *out. `path`: of the store, for
 * messages. */
int es_check_segment_file(int log, const char *path, const unsigned char store_id[16], uint64_t name,
                          const struct es_backup_start *start, struct es_log_end *end, struct es_backup_segment *out,
                          struct esdb_error *err);

/* Returns the end of the log before the segment with this header. */
struct es_log_end es_log_end_of(const struct fmt_segment *next);

/* The same by its name. Leaves no further segment open, because there may be any number of them. */
int es_log_end_before(esdb *db, uint64_t name, struct es_log_end *out, struct esdb_error *err);

/* Returns the header of a barrier frame that continues the log. */
struct fmt_frame es_next_frame(const struct es_log_end *end, uint64_t term, uint64_t incarnation, uint64_t clock_us);

/* Encodes the header of a segment that continues the log. */
void es_next_segment_header(const esdb *db, const struct es_log_end *end, uint64_t term,
                            unsigned char out[FMT_SEGMENT_HEADER_SIZE]);

/* Adds the features that the store has gained since it was opened, since its files may use them by now. */
void es_take_features(const esdb *db, struct es_settings *settings);

/* Adds a transferred segment to the totals. */
void es_count_segment(struct esdb_backup_result *r, enum es_taken how, uint64_t size);

/* Writes a complete new file durably. */
int es_write_file(const esdb *db, int dir, const char *name, const void *bytes, size_t len);

/* Returns a number that changes when a file is modified or replaced. *st must have the times. */
uint64_t es_file_identity(const char *path, const struct stat *st);

/* Passes a file's first `size` bytes to fn, and returns its first result other than 0. It does not map the file, since some FUSE
 * file systems allow no mapping. -EIO: the file is shorter. */
int es_file_each_piece(int fd, uint64_t size, int (*fn)(void *context, const void *bytes, size_t len), void *context);

/* Computes the digest of a file's first `size` bytes, as read from the disk. */
int es_file_digest(int fd, uint64_t size, uint64_t *out);

/* Transfers the index of a sealed segment, and the tables that only cover segments before `before`. Both can be
 * rebuilt, so failures are ignored. */
void es_take_index(const esdb *db, int from, uint64_t segment, int to, bool copy);
void es_take_tables(const esdb *db, int to, uint64_t before, bool copy);

#endif
