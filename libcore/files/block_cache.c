/* block_cache.c: reads tables block by block. A look-up touches only a few blocks of a table with thousands; reading
 * those costs a fraction of mapping the file and faulting in its pages. Many tables share a few blocks of memory. */
#include "libcore/files/table_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/base/error.h"
#include "libcore/os/calls.h"
#include "libcore/os/memory_budget.h"
#include "libcore/os/sanitizers.h"
#include "libcore/os/tiny_sizes.h"

#if ES_ADDRESS_SANITIZER
#include <sanitizer/asan_interface.h>
#endif

#define SLOTS 4u /* a look-up holds at most one block; every process must fault in the page of each slot */

/* After so many reads a table is mapped: a page fault at a random place costs two reads of a block. */
#define READS_MAX ES_SIZE(512u, ES_TINY_TABLE_READS, 12u)

struct es_block_cache {
    unsigned files; /* currently open */
    uint64_t last_file;
    unsigned next; /* next slot to use */
    struct {
        uint64_t file; /* 0: empty */
        uint32_t number;
    } tag[SLOTS];
    unsigned char block[SLOTS][FMT_BLOCK_SIZE];
};

/* The file of one table. */
struct es_table_blocks {
    struct fmt_block_source source;
    struct es_block_cache *cache;
    uint64_t file; /* its number in the cache */
    int fd;        /* -1: mapped */
    unsigned reads;
    uint64_t size;
    struct es_table *whole; /* set once it is mapped */
};

/* Any request may evict the previous block, but few do. So AddressSanitizer is told to report every use of an earlier one. */
static unsigned char *use_slot(struct es_block_cache *c, unsigned slot) {
#if ES_ADDRESS_SANITIZER
    ASAN_POISON_MEMORY_REGION(c->block, sizeof c->block);
    ASAN_UNPOISON_MEMORY_REGION(c->block[slot], FMT_BLOCK_SIZE);
#endif
    return c->block[slot];
}

static const unsigned char *fetch(struct es_table_blocks *b, uint32_t number) {
    struct es_block_cache *c = b->cache;
    for (unsigned i = 0; i < SLOTS; i++)
        if (c->tag[i].file == b->file && c->tag[i].number == number)
            return use_slot(c, i);
    unsigned slot = c->next;
    unsigned char *block = use_slot(c, slot);
    c->tag[slot].file = 0;
    b->reads++;
    if (es_pread(b->fd, block, FMT_BLOCK_SIZE, (uint64_t)number * FMT_BLOCK_SIZE) != (ssize_t)FMT_BLOCK_SIZE ||
        !fmt_block_intact(block))
        return NULL;
    c->tag[slot].file = b->file;
    c->tag[slot].number = number;
    c->next = (slot + 1) % ES_SIZE(SLOTS, ES_TINY_BLOCK_CACHE, 1u);
    return block;
}

static int hold(void *context) {
    struct es_table_blocks *b = context;
    if (b->fd < 0)
        return 0;
    struct es_table *whole = malloc(sizeof *whole);
    int rc = whole ? es_table_map(b->fd, b->size, whole) : -ENOMEM;
    if (rc < 0) {
        free(whole);
        return rc;
    }
    b->whole = whole;
    b->source.whole = &whole->table;
    es_close(&b->fd);
    b->cache->files--;
    return 0;
}

static const unsigned char *block(void *context, uint32_t number) {
    struct es_table_blocks *b = context;
    if (b->fd >= 0 && b->reads >= READS_MAX) {
        b->reads = 0; /* if mapping fails, try again later */
        if (hold(b) == 0 && es_memory_is_short())
            es_table_no_readahead(b->whole);
    }
    return b->fd >= 0 ? fetch(b, number) : fmt_table_verified(&b->whole->table, number);
}

const struct es_table *es_table_blocks_mapped(const struct es_table_blocks *b) {
    return b ? b->whole : NULL;
}

void es_table_blocks_close(struct es_table_blocks *b) {
    if (!b)
        return;
    if (b->fd >= 0)
        b->cache->files--;
    es_close(&b->fd);
    if (b->whole)
        es_table_close(b->whole);
    free(b->whole);
    free(b);
}

void es_block_cache_close(struct es_block_cache *c) {
    free(c);
}

/* Opens a table from *fd, an open file of `size` bytes. Takes ownership of the descriptor on success. */
static int begin(struct es_block_cache *c, int *fd, uint64_t size, struct es_table *out) {
    if (size < FMT_BLOCK_SIZE || size > SIZE_MAX)
        return ESDB_ECORRUPT;
    struct es_table_blocks *b = calloc(1, sizeof *b);
    if (!b)
        return -ENOMEM;
    *b = (struct es_table_blocks){
        .source = {block, hold, b, NULL}, .cache = c, .file = ++c->last_file, .fd = *fd, .size = size};
    struct es_table t = {.blocks = b};
    const unsigned char *first = fetch(b, 0);
    if (!first || fmt_table_open_source(&t.table, first, (size_t)size, &b->source)) {
        free(b);
        return ESDB_ECORRUPT;
    }
    c->files++;
    *fd = -1;
    *out = t;
    return 0;
}

int es_table_open_cached(struct es_block_cache **cache, int dir, const char *name, struct es_table *out) {
    struct stat st;
    if (!*cache && (*cache = malloc(sizeof **cache)))
        memset(*cache, 0, offsetof(struct es_block_cache, block));
    int fd = es_openat_stat(dir, name, O_RDONLY, 0, &st);
    if (fd < 0)
        return fd;
    int rc = *cache && es_keeps_descriptor(fd, (*cache)->files) ? begin(*cache, &fd, (uint64_t)st.st_size, out)
                                                                : es_table_map(fd, (uint64_t)st.st_size, out);
    if (rc == 0)
        out->inode = st.st_ino;
    es_close(&fd);
    return rc;
}
