/* segment_check.h: segments that a node of a replicated store lacks are fetched from another node, stored outside the
 * log, and become part of it once they are checked. FORMAT.md section 2 describes the folder.
 *
 *   fetch/0000000000000001.part   the bytes of that segment's file from some offset on; before it, zeros. Its length
 *                                 is the progress: a resumed transfer continues there, and checks all of it at the end
 *
 * The other node's manifest lists the segments, but is not trusted: the frames must be intact, and their chain of
 * checksums must lead from the last frame that is committed here to the one that the leader named (the logical digest
 * of all frames between them). The log files of two nodes differ only in what FORMAT.md section 4 calls local:
 * `synced_index`, which is correct for a segment that was completely synced before it got its name. */
#ifndef ES_REPLICA_SEGMENT_CHECK_H
#define ES_REPLICA_SEGMENT_CHECK_H

#include "libcore/replica/replica.h"

/* ---- sending ---- */

/* A segment as described by its file's header; checksums, terms and positions chain one to the next. */
struct es_outline {
    uint64_t first_index, first_position;
    uint64_t prev_checksum; /* of frame first_index - 1 */
    uint64_t last_epoch_us, last_term;
    uint64_t size; /* bytes of header and frames */
};

/* Lists the segments that contain frames first .. upto, where frame upto has that checksum; the last one ends with it.
 * One that is missing or has a damaged header is left out. db is a handle for reading, of any thread.
 * The caller frees *out. ESDB_ENOTFOUND: this log does not have them (any
 * more). */
int es_outline(esdb *db, uint64_t first, uint64_t upto, uint64_t checksum, struct es_outline **out, size_t *count,
               struct esdb_error *err);

/* Reads bytes of a segment's file. Returns how many, or a negative code. */
ssize_t es_outline_read(esdb *db, uint64_t segment, uint64_t offset, void *buf, size_t len, struct esdb_error *err);

/* ---- fetching ---- */

/* What a fetched segment must continue: the end of the frame before the fetched bytes. */
struct es_part_begin {
    uint64_t base;                                           /* offset of the first fetched byte; 0: the whole file */
    uint64_t index, position, checksum, last_epoch_us, term; /* of the frame before */
};

/* Returns where a whole segment begins that follows the frame of *m, which is of that term. */
static inline struct es_part_begin es_part_after(const struct fmt_mark *m, uint64_t term) {
    return (struct es_part_begin){.index = m->index,
                                  .position = m->end_position,
                                  .checksum = m->checksum,
                                  .last_epoch_us = m->last_epoch_us,
                                  .term = term};
}

/* Creates fetch/ and returns its descriptor, which the caller closes, or a negative code. */
int es_part_folder(const esdb *db, struct esdb_error *err);

/* Opens or creates the part. *have: the size of its file, at least base. Returns 0 or -errno. */
int es_part_open(const esdb *db, int folder, uint64_t segment, uint64_t base, int *fd, uint64_t *have,
                 struct esdb_error *err);

/* A segment that was fetched completely, as far as it is wanted. */
struct es_fetched_part {
    uint64_t segment, base;
    uint64_t size;       /* number of valid bytes in the file */
    struct fmt_mark end; /* after its last frame */
    uint64_t term;       /* of that frame */
    uint8_t kind;
    bool rolls;
    bool holes;                 /* retention has removed frames from it */
    uint64_t decision;          /* the newest frame that decided to remove them */
    uint64_t configuration_at;  /* offset of the frame with its newest membership; 0: it has none */
    uint64_t configuration_len; /* of that frame */
    uint64_t configuration_index;
};

/* Checks the first `size` bytes of the part: each frame must be intact, and continue the chain from `begin` on. Makes
 * them durable, removes all bytes after them, and fills in *out. ESDB_ECORRUPT: the bytes are invalid; the text has the
 * location. */
int es_part_check(const esdb *db, int fd, uint64_t segment, uint64_t size, const struct es_part_begin *begin,
                  struct es_fetched_part *out, struct esdb_error *err);

/* Removes the part, if it exists. */
void es_part_remove(int folder, uint64_t segment);
/* Removes everything in fetch/, and the folder. */
void es_part_remove_all(const esdb *db);

/* ---- installing ---- */

/* Determines where a part for the current segment must begin: after the newest committed frame. Later segments are
 * needed completely. *segment 0: nothing is committed. */
void es_replica_lacks(struct es_replica *r, uint64_t *segment, struct es_part_begin *out);

/* Determines where a part begins that holds the whole of that segment of the log. */
int es_part_begin_of(esdb *db, uint64_t segment, struct es_part_begin *out, struct esdb_error *err);

/* Makes the log equal to the parts, which are ascending and without gaps, up to the end of the last one; all of that is
 * committed. Identical frames stay; the first different one is removed, with all later ones. A complete segment is
 * renamed into the log; the frames of others are appended. A part with holes must be complete, and replaces what is here of
 * its segment. After an interruption at any point, the log can be
 * recovered, and another call continues. The newest membership in the parts replaces that of raft/state. Used parts are
 * removed. */
int es_replica_adopt(struct es_replica *r, const struct es_fetched_part *parts, size_t count, struct esdb_error *err);

/* Call it after es_replica_publish(). If es_replica_adopt() has hidden frames that were visible, readers wait until they are published
 * again, which may be after it has returned. */
void es_replica_release_readers(struct es_replica *r);

/* Like es_part_check for a merged segment that begins before `begin`, where a segment of this node ends. Replaces the part with
 * one that begins there. */
int es_part_cut(const esdb *db, int folder, int fd, uint64_t segment, const struct es_part_begin *begin,
                struct es_fetched_part *out, struct esdb_error *err);

#endif
