/* directory.h: the stream directory, which maps streams to their places in sealed segments.
 *
 * A place records that a segment contains `count` events of a stream from `first_version` on. The index of each sealed
 * segment lists its streams. So that a look-up need not search all of them, tables (tables/<first>-<last>.tbl, kind
 * DIRECTORY) cover the frames first..last of several whole segments: eight indexes are merged into one table, eight
 * such tables into the next, and so on. Segments without a table are searched by their own indexes.
 *
 * Tables are derived files: if they are late, lost, left over or damaged, the results are the same, only slower. A
 * table is used only if its range begins and ends at borders of sealed segments, the widest first, and if its
 * last_checksum is the prev_checksum of the following segment. An invalid table is ignored, and the segments that it
 * covers are searched instead.
 *
 * A directory is a snapshot of the sealed segments that it was opened with. It belongs to one thread. */
#ifndef ES_INDEX_DIRECTORY_H
#define ES_INDEX_DIRECTORY_H

#include <sys/types.h>

#include "format/table_format.h"
#include "libcore/base/error.h"

struct es_place {
    uint64_t segment; /* its name: index of its first frame */
    uint64_t first_version;
    uint64_t count;        /* at least 1 */
    uint32_t posting1;     /* number of its first posting in the segment's index, + 1; 0: unknown */
    uint64_t rewritten_us; /* log_rewritten_us of that index: other indexes have other postings */
};

/* Functions that provide data which the directory does not have. */
struct es_block_cache;
struct es_directory_source {
    void *context;

    /* Gets the index of a sealed segment, which is built if its file is missing. `next` follows that segment in the directory.
     * again: the index before turned out to be damaged, so it is rebuilt from the log. Both are borrowed until the directory
     * is closed. Returns 0 or a negative code, which ends the look-up. */
    int (*segment_index)(void *context, uint64_t segment, uint64_t next, bool again, const struct fmt_table **out,
                         struct esdb_error *err);

    /* Gets prev_checksum from the header of a segment (sealed or active). Negative: unknown, then this link is not
     * checked. */
    int (*segment_prev_checksum)(void *context, uint64_t segment, uint64_t *out);

    /* Called when the segments' indexes obtained so far are no longer used. May be NULL. */
    void (*rest)(void *context);

    /* The cache for reading tables; closed after the directory. */
    struct es_block_cache **block_cache;
};

struct es_directory;

/* Opens the directory for `sealed`, the ascending names of adjacent sealed segments (copied); `end` is the name of the
 * segment after the last of them. tables_dir is borrowed until close; -1: there are no tables. *src is copied. Reads
 * only the names in tables_dir. The caller closes *out. Returns 0, -ENOMEM or -errno. */
int es_directory_open(int tables_dir, const uint64_t *sealed, size_t sealed_count, uint64_t end,
                      const struct es_directory_source *src, struct es_directory **out, struct esdb_error *err);
void es_directory_close(struct es_directory *d); /* NULL is allowed */

/* Returns the sealed segments and, after the last, `end`: *count + 1 names. Borrowed. */
const uint64_t *es_directory_sealed(const struct es_directory *d, size_t *count);

/* Releases the segments' indexes; the next look-up requests them from the source again. No walk may be open. */
void es_directory_rest(struct es_directory *d); /* NULL is allowed */

/* Returns whether one of its open tables was replaced or deleted. */
bool es_directory_is_outdated(const struct es_directory *d);

/* Finds the newest place of a stream. ESDB_ENOTFOUND; ESDB_ECORRUPT: an index is damaged and cannot be rebuilt;
 * -errno. */
int es_directory_last(struct es_directory *d, struct esdb_text stream, struct es_place *out, struct esdb_error *err);

/* Finds all places of a stream, ascending. The caller frees *out. Errors as above. */
int es_directory_places(struct es_directory *d, struct esdb_text stream, struct es_place **out, size_t *count,
                        struct esdb_error *err);

/* ---- all streams, in byte order of their names ---- */

struct es_directory_walk;

struct es_directory_stream {
    struct esdb_text stream_id;    /* valid until the next call on the walk */
    uint64_t count;                /* events in all places */
    const struct es_place *places; /* all places, ascending; valid until the next call */
    size_t place_count;
};

/* Starts at the first stream whose name is >= from (at == NULL: at the very first). Must be closed before d. */
int es_directory_walk_open(struct es_directory *d, struct esdb_text from, struct es_directory_walk **out,
                           struct esdb_error *err);
int es_directory_walk_next(struct es_directory_walk *w, struct es_directory_stream *out, struct esdb_error *err);
void es_directory_walk_close(struct es_directory_walk *w);

/* ---- maintenance ---- */

/* Performs the merges that are due, and removes tables that were merged, temporary files left behind, and tables that
 * no longer match. The caller holds a lock, so that no other process does this at the same time. Memory use is bounded
 * by one key in about a hundred. New files get `mode`. After a crash at any point, results are still correct. Segments
 * whose index lists damage are not merged. Arguments as for es_directory_open. */
int es_directory_merge(int tables_dir, const uint64_t *sealed, size_t sealed_count, uint64_t end,
                       const struct es_directory_source *src, mode_t mode, struct esdb_error *err);

/* Reads the tables in use from end to end. Returns ESDB_ECORRUPT for the first damaged one, which is named in err and
 * stays in use. */
int es_directory_verify(struct es_directory *d, struct esdb_error *err);

#endif
