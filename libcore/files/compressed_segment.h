/* compressed_segment.h: reads compressed segments (format/compressed_blocks.h) like plain ones.
 *
 * The content gets an address range of its size, without memory. Blocks are decompressed into it on demand
 * (es_decompressed_need, which walks call themselves). The latest 16 MiB stay in memory, plus the size of the largest
 * single request, for all contents of a handle together. A scan has a content of its own, of which about 4 MiB stay.
 * Damaged blocks read as zeros; the checks of frames and events then detect the damage. */
#ifndef ES_FILES_COMPRESSED_SEGMENT_H
#define ES_FILES_COMPRESSED_SEGMENT_H

#include "format/compressed_blocks.h"
#include "libcore/base/error.h"

/* A mapped compressed file. */
struct es_compressed {
    struct fmt_segment header; /* as stored in the file */
    unsigned char *map;        /* NULL: not open */
    size_t map_len;
    uint64_t id; /* unique for each file that is opened */
};

/* Maps a file of `size` bytes whose header was decoded before. Returns 0 or -errno. */
int es_compressed_open(int fd, uint64_t size, const struct fmt_segment *header, struct es_compressed *out);
void es_compressed_close(struct es_compressed *p);

/* Memory shared by several contents: a decompressor and the decompressed blocks. Owned by the caller; must outlive the
 * contents. Returns NULL if out of memory. */
struct es_block_memory *es_block_memory_new(void);
void es_block_memory_free(struct es_block_memory *m); /* NULL is allowed */

/* The decompressed content of a compressed file. */
struct es_decompressed {
    const struct es_compressed *from; /* borrowed */
    struct es_block_memory *memory;
    unsigned char *at; /* content_size bytes; NULL: not open */
    uint64_t *used;    /* per block: when it was last requested, 0: not in memory. Owned */
    bool ascending;
    size_t passed; /* if ascending: nothing before this offset is in memory */
};
/* `ascending`: requests never go far back, so little of the content stays in memory, in large pages. */
int es_decompressed_open(struct es_decompressed *u, const struct es_compressed *from, struct es_block_memory *memory,
                         bool ascending);
void es_decompressed_close(struct es_decompressed *u);

/* Makes bytes from .. to readable, until many others are requested, and returns u->at. For fmt_walk.need, whose context
 * is the struct es_decompressed. */
const unsigned char *es_decompressed_need(void *context, size_t from, size_t to);

/* Reads `len` bytes at `offset`, which must be within the content, into `out`. The few blocks that were last read this
 * way are cached separately, so reading single events touches no new memory. Returns 0 or -ENOMEM; 1 without reading
 * anything if this cache is too small, because the same blocks are requested again and again. */
int es_compressed_read(const struct es_compressed *p, struct es_block_memory *memory, uint64_t offset, size_t len,
                       unsigned char *out);

/* Writes block i to `out`; the first block includes the segment header. A damaged block becomes zeros. */
void es_compressed_block(const struct es_compressed *p, struct es_block_memory *m, uint32_t i, unsigned char *out);

/* Checks block i. Returns NULL, a description of the damage, or es_no_memory. */
const char *es_compressed_check(const struct es_compressed *p, struct es_block_memory *memory, uint32_t i);

/* A single segment file, compressed or not, without a store. */
struct es_segment_file {
    struct fmt_segment header; /* of the content */
    const unsigned char *base; /* the content; if compressed, request bytes first (es_segment_file_walk) */
    size_t size;               /* of the content */
    unsigned char *map;        /* the mapped file */
    size_t map_len;
    struct es_compressed compressed;
    struct es_decompressed decompressed;
    struct es_block_memory *memory;
};

/* Returns 0, -errno, or ESDB_ECORRUPT with *wrong (ESDB_EUSAGE if the format is newer). The caller keeps the
 * descriptor. */
int es_segment_file_open(int fd, uint64_t size, struct es_segment_file *out, const char **wrong);
void es_segment_file_walk(struct es_segment_file *f, struct fmt_walk *w);
/* Releases memory of the content before `offset`, which is not needed any more. Called with ascending offsets. */
void es_segment_file_passed(struct es_segment_file *f, size_t *forgotten, size_t offset);
void es_segment_file_close(struct es_segment_file *f);

#endif
