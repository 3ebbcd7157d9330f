/* table_file.h: tables (format/table_format.h) as files and in memory: opening, building and replacing them
 * atomically. */
#ifndef ES_FILES_TABLE_FILE_H
#define ES_FILES_TABLE_FILE_H

#include <sys/types.h>

#include "format/table_format.h"
#include "libcore/base/buffer.h"

/* ---- reading ---- */

struct es_table_blocks; /* block_cache.c */

/* An open table, mapped from a file, built in memory, or read block by block. May be moved (copied, and the old one
 * discarded), but not duplicated. */
struct es_table {
    struct fmt_table table;
    void *map; /* owned; NULL when it is in memory */
    size_t map_len;
    struct es_buffer image;         /* owned; empty when it is mapped */
    unsigned char *verified;        /* owned; the bitmap of table */
    struct es_table_blocks *blocks; /* owned; NULL unless it is read block by block */
    ino_t inode;                    /* of the file that es_table_open_cached() opened; otherwise 0 */
};

/* Maps the file `name` in dir. The caller closes *out. Returns 0, -ENOENT, other -errno, or ESDB_ECORRUPT if the header
 * is damaged or the size is wrong. Blocks are verified when they are accessed. */
int es_table_open(int dir, const char *name, struct es_table *out);

/* The same for an open file. The caller keeps fd, and may close it. */
int es_table_map(int fd, uint64_t size, struct es_table *out);

/* Opens a table that was built in memory, and takes ownership of its image, which is empty afterwards. An invalid image
 * is a bug in esdb. */
void es_table_adopt(struct es_table *out, struct es_buffer *image);

void es_table_blocks_close(struct es_table_blocks *b); /* NULL is allowed */
void es_table_close(struct es_table *t);               /* all zero afterwards; an all-zero table is allowed */

/* Allows the system to release memory of the table that was read. */
void es_table_forget(const struct es_table *t);

/* Tells the system that the table is read at random, if it is mapped. */
void es_table_no_readahead(const struct es_table *t);

/* Returns the mapping that has replaced reading by blocks; NULL: none. b may be NULL. */
const struct es_table *es_table_blocks_mapped(const struct es_table_blocks *b);

/* ---- block_cache.c ---- */

struct es_block_cache;

/* Like es_table_open, but fetches blocks through the cache, which is created if *cache is NULL (owned by the caller,
 * who closes it after its tables). A table with many reads is eventually mapped. If too many tables are open already,
 * the table is opened as by es_table_open. */
int es_table_open_cached(struct es_block_cache **cache, int dir, const char *name, struct es_table *out);

void es_block_cache_close(struct es_block_cache *c); /* NULL is allowed */

/* ---- writing ---- */

#define ES_TABLE_NAME_MAX 64u /* size of a table file's name, including the final NUL */

/* Writes a file atomically: temporary name, sync, rename. Writers rebuild a missing table, but not a torn one. The file gets
 * `mode` and the directory's owner (as far as this user is allowed to set it). After a failure, no temporary file
 * remains. */
int es_table_save(int dir, const char *name, const unsigned char *bytes, size_t len, mode_t mode);

/* The same, block by block, for tables that are too large to build in memory. */
struct es_table_writer {
    int dir; /* borrowed */
    int fd;
    char name[ES_TABLE_NAME_MAX];
    char temporary[ES_TABLE_NAME_MAX + 32];
    struct es_buffer pending; /* consecutive blocks not written yet */
    uint64_t pending_at;      /* their offset in the file */
};

/* The suffix of temporary names; such a file is garbage unless a process is writing tables. */
#define ES_TABLE_TEMPORARY ".tmp"

int es_table_writer_open(struct es_table_writer *w, int dir, const char *name, mode_t mode);
int es_table_writer_block(void *w, uint32_t number, const unsigned char block[FMT_BLOCK_SIZE]); /* a fmt_block_sink */
/* Closes w. Renames the file if rc, the result so far, is 0; removes it after any error, which is returned. */
int es_table_writer_end(struct es_table_writer *w, int rc);

/* A fmt_block_sink whose context is a struct es_buffer: builds the table in memory. */
int es_table_image_block(void *image, uint32_t number, const unsigned char block[FMT_BLOCK_SIZE]);

/* ---- fences: state of the builder of a tree of keys ---- */

struct es_fences {
    struct es_fence_level {
        struct es_buffer pairs; /* struct fence */
        struct es_buffer keys;  /* their bytes */
    } level[FMT_TREE_LEVELS];
};

/* Returns an interface to f for fmt_table_keys_put, valid as long as f. */
struct fmt_fences es_fences_of(struct es_fences *f);
void es_fences_release(struct es_fences *f); /* empty afterwards, reusable */

#endif
