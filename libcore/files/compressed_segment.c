#include "libcore/files/compressed_segment.h"

#include <errno.h>
#include <lz4.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <zstd.h>

#include "libcore/base/error.h"
#include "libcore/os/calls.h"
#include "libcore/os/sparse_memory.h"
#include "libcore/os/tiny_sizes.h"

#define SLOTS 8u  /* blocks cached for reading single events */
#define GONE 512u /* evicted blocks that are remembered */

/* So many bytes of decompressed blocks stay in memory, in addition to the largest request. */
#define KEPT_BYTES ES_SIZE(16u << 20, ES_TINY_DECOMPRESSED, 0u)
/* So many bytes of adjacent blocks are evicted together, which saves system calls. */
#define EVICT_BYTES ES_SIZE(512u << 10, ES_TINY_DECOMPRESSED, 0u)
/* If so many evicted blocks were requested again, there are too few slots. */
#define AGAIN_MAX ES_SIZE(16u, ES_TINY_COMPRESSED_SLOTS, 2u)
/* Extra queue entries, so that several contents do not evict each other's blocks. */
#define SPARE ES_SIZE(1024u, ES_TINY_DECOMPRESSED, 1u)
/* So many bytes are released at a time when walking through a file. */
#define FORGET_BYTES ES_SIZE(16u << 20, ES_TINY_DECOMPRESSED, 4096u)

/* ---- the file ---- */

int es_compressed_open(int fd, uint64_t size, const struct fmt_segment *header, struct es_compressed *out) {
    void *map;
    static _Atomic uint64_t opened;
    int rc = es_mmap(fd, (size_t)size, false, &map);
    if (rc == 0)
        *out = (struct es_compressed){*header, map, (size_t)size, ++opened};
    return rc;
}

void es_compressed_close(struct es_compressed *p) {
    es_munmap(p->map, p->map_len);
    p->map = NULL;
}

/* ---- blocks in memory ---- */

/* A queue of the blocks in memory. The oldest is evicted first, unless it was requested again since: then it moves to
 * the end of the queue. */
struct here {
    struct es_decompressed *content; /* NULL: closed */
    uint32_t block;
    uint64_t since; /* when it was added to the queue */
};

struct es_block_memory {
    ZSTD_DCtx *decompressor;
    struct here *queue; /* ring buffer */
    size_t room, first, count;
    uint64_t now;              /* counts requests */
    uint64_t bytes, asked_max; /* in memory; the largest single request so far */
    struct slot {
        uint64_t id, used; /* id of the es_compressed, 0: empty; time of the last read */
        uint32_t block;
        size_t room;
        unsigned char *bytes; /* owned */
    } slot[SLOTS];
    uint64_t gone[GONE]; /* keys of evicted blocks */
    unsigned again;      /* how many of them were requested again */
};

struct es_block_memory *es_block_memory_new(void) {
    struct es_block_memory *m = calloc(1, sizeof *m);
    if (m && !(m->decompressor = ZSTD_createDCtx())) {
        free(m);
        return NULL;
    }
    return m;
}

void es_block_memory_free(struct es_block_memory *m) {
    if (!m)
        return;
    ZSTD_freeDCtx(m->decompressor);
    free(m->queue);
    for (size_t i = 0; i < SLOTS; i++)
        free(m->slot[i].bytes);
    free(m);
}

/* Makes room in the queue for all blocks of another content. */
static bool make_room(struct es_block_memory *m, size_t blocks) {
    size_t room = m->count + blocks + SPARE;
    if (room <= m->room)
        return true;
    struct here *queue = malloc(room * sizeof *queue);
    if (!queue)
        return false;
    for (size_t i = 0; i < m->count; i++)
        queue[i] = m->queue[(m->first + i) % m->room];
    free(m->queue);
    m->queue = queue;
    m->first = 0;
    m->room = room;
    return true;
}

static void enqueue(struct es_block_memory *m, struct es_decompressed *content, uint32_t block) {
    m->queue[(m->first + m->count++) % m->room] = (struct here){content, block, m->now};
}

/* Gives the memory of the evicted blocks first .. end back. Where a page holds several blocks, it goes with the last of them. */
static void release_blocks(const struct es_decompressed *u, size_t first, size_t end) {
    const size_t size = u->from->header.block_size, page = (size_t)sysconf(_SC_PAGESIZE);
    const size_t per_page = page > size ? page / size : 1, count = fmt_compressed_count(&u->from->header);
    while (first % per_page != 0 && !u->used[first - 1])
        first--;
    while (end % per_page != 0 && (end >= count || !u->used[end]))
        end++;
    first = (first + per_page - 1) / per_page * per_page;
    end -= end % per_page;
    if (first < end)
        es_sparse_release(u->at + first * size, (end - first) * size);
}

static struct here dequeue(struct es_block_memory *m) {
    struct here h = m->queue[m->first];
    m->first = (m->first + 1) % m->room;
    m->count--;
    return h;
}

/* Returns whether a block was requested again, or belongs to the current request. */
static bool is_wanted(const struct es_block_memory *m, const struct here *h) {
    const uint64_t used = h->content->used[h->block];
    return used > h->since || used == m->now;
}

static bool is_next_to_go(const struct es_block_memory *m, const struct es_decompressed *content, uint32_t block) {
    const struct here *h = &m->queue[m->first];
    return m->count > 0 && h->content == content && h->block == block && !is_wanted(m, h);
}

static void drop_oldest(struct es_block_memory *m) {
    struct here h = dequeue(m);
    if (!h.content)
        return;
    if (is_wanted(m, &h)) {
        enqueue(m, h.content, h.block);
        return;
    }
    uint32_t size = h.content->from->header.block_size, count = 1;
    for (; count < EVICT_BYTES / size && is_next_to_go(m, h.content, h.block + count); count++)
        dequeue(m);
    memset(h.content->used + h.block, 0, count * sizeof *h.content->used);
    release_blocks(h.content, h.block, h.block + count);
    m->bytes -= (uint64_t)count * size;
}

/* ---- the content ---- */

int es_decompressed_open(struct es_decompressed *u, const struct es_compressed *from, struct es_block_memory *memory,
                         bool ascending) {
    uint32_t count = fmt_compressed_count(&from->header);
    size_t len = (size_t)count * from->header.block_size;
    struct es_decompressed made = {.from = from, .memory = memory, .ascending = ascending};
    void *at;
    if (!make_room(memory, count) || !(made.used = calloc(count, sizeof *made.used)))
        return -ENOMEM;
    /* A scan has one content at a time, but a handle may have one for every segment. */
    int rc = ascending ? es_map_memory(len, true, &at) : es_sparse_map(len, &at);
    if (rc < 0) {
        free(made.used);
        return rc;
    }
    made.at = at;
    *u = made;
    return 0;
}

void es_decompressed_close(struct es_decompressed *u) {
    if (!u->at)
        return;
    struct es_block_memory *m = u->memory;
    for (size_t i = 0; i < m->count; i++) {
        struct here *h = &m->queue[(m->first + i) % m->room];
        if (h->content == u) {
            h->content = NULL;
            m->bytes -= u->from->header.block_size;
        }
    }
    es_munmap(u->at, (size_t)fmt_compressed_count(&u->from->header) * u->from->header.block_size);
    free(u->used);
    *u = (struct es_decompressed){0};
}

/* Decompresses a block. Returns NULL or a description of the error. */
static const char *decompress(const struct es_compressed *p, struct es_block_memory *m,
                              const struct fmt_compressed_block *b, unsigned char *out) {
    if (b->stored_len == b->len) {
        memcpy(out, p->map + b->offset, b->len);
        return NULL;
    }
    size_t n = fmt_is_lz4(&p->header)
                   ? (size_t)LZ4_decompress_safe((const char *)p->map + b->offset, (char *)out, (int)b->stored_len,
                                                 (int)b->len)
                   : ZSTD_decompressDCtx(m->decompressor, out, b->len, p->map + b->offset, b->stored_len);
    return n == b->len ? NULL : "it does not decompress correctly";
}

void es_compressed_block(const struct es_compressed *p, struct es_block_memory *m, uint32_t i, unsigned char *out) {
    const struct fmt_segment *s = &p->header;
    struct fmt_compressed_block b;
    size_t before = i == 0 ? s->header_len : 0;
    if (i == 0) {
        struct fmt_segment plain = fmt_compressed_plain(s);
        memset(out, 0, before);
        fmt_segment_encode(&plain, out);
    }
    if (fmt_compressed_find(s, p->map, p->map_len, i, &b) || decompress(p, m, &b, out + before)) {
        uint64_t from = (uint64_t)i * s->block_size, to = from + s->block_size;
        to = to < s->content_size ? to : s->content_size;
        memset(out + before, 0, (size_t)(to - from) - before);
    }
}

/* Releases what is more than a large page before `from`. */
static void forget_passed(struct es_decompressed *u, size_t from) {
    size_t size = u->from->header.block_size, end = from / ES_LARGE_PAGE * ES_LARGE_PAGE;
    end = end < ES_LARGE_PAGE ? 0 : end - ES_LARGE_PAGE;
    if (from < u->passed) { /* the caller went back */
        u->passed = end;
        return;
    }
    if (end <= u->passed)
        return;
    memset(u->used + u->passed / size, 0, (end - u->passed) / size * sizeof *u->used);
    u->passed = es_forget_pages(u->at, u->passed, end);
}

const unsigned char *es_decompressed_need(void *context, size_t from, size_t to) {
    struct es_decompressed *u = context;
    struct es_block_memory *m = u->memory;
    const struct fmt_segment *s = &u->from->header;
    if (to > s->content_size)
        to = (size_t)s->content_size;
    if (from >= to)
        return u->at;
    uint32_t first = (uint32_t)(from / s->block_size), last = (uint32_t)((to - 1) / s->block_size);
    uint64_t asked = (uint64_t)(last - first + 1) * s->block_size;
    if (asked > m->asked_max)
        m->asked_max = asked;
    if (u->ascending)
        forget_passed(u, from);
    m->now++;
    for (uint32_t i = first; i <= last; i++)
        if (u->used[i])
            u->used[i] = m->now;
    for (uint32_t i = first; i <= last; i++) {
        if (u->used[i])
            continue;
        while (m->count == m->room ||
               (m->count > 0 && m->bytes + s->block_size > m->asked_max + KEPT_BYTES + EVICT_BYTES))
            drop_oldest(m);
        unsigned char *block = u->at + (size_t)i * s->block_size;
        if (!u->ascending)
            (void)es_claim_pages(block, s->block_size); /* only saves a fault for each page */
        es_compressed_block(u->from, m, i, block);
        u->used[i] = m->now;
        if (u->ascending)
            continue;
        enqueue(m, u, i);
        m->bytes += s->block_size;
    }
    return u->at;
}

static uint64_t key_of(uint64_t id, uint32_t block) {
    return id << 32 | block;
}

/* Empties the least recently used slot and makes room for a block in it. Returns NULL if out of memory. */
static struct slot *free_slot(struct es_block_memory *m, size_t room) {
    struct slot *s = &m->slot[0];
    for (size_t i = 1; i < ES_SIZE(SLOTS, ES_TINY_COMPRESSED_SLOTS, 1u); i++)
        if (m->slot[i].used < s->used)
            s = &m->slot[i];
    if (s->id) {
        uint64_t key = key_of(s->id, s->block);
        m->gone[key % GONE] = key;
    }
    s->id = 0;
    if (s->room < room) {
        free(s->bytes);
        s->bytes = malloc(room);
        s->room = s->bytes ? room : 0;
    }
    return s->bytes ? s : NULL;
}

static struct slot *slot_of(const struct es_compressed *p, struct es_block_memory *m, uint32_t block) {
    for (size_t i = 0; i < SLOTS; i++)
        if (m->slot[i].id == p->id && m->slot[i].block == block)
            return &m->slot[i];
    uint64_t key = key_of(p->id, block);
    m->again += m->gone[key % GONE] == key;
    struct slot *s = free_slot(m, p->header.block_size);
    if (!s)
        return NULL;
    es_compressed_block(p, m, block, s->bytes);
    s->id = p->id;
    s->block = block;
    return s;
}

int es_compressed_read(const struct es_compressed *p, struct es_block_memory *memory, uint64_t offset, size_t len,
                       unsigned char *out) {
    size_t size = p->header.block_size, step;
    if (memory->again >= AGAIN_MAX)
        return 1;
    for (; len > 0; len -= step, offset += step, out += step) {
        size_t at = offset % size;
        struct slot *s = slot_of(p, memory, (uint32_t)(offset / size));
        if (!s)
            return -ENOMEM;
        s->used = ++memory->now;
        step = len < size - at ? len : size - at;
        memcpy(out, s->bytes + at, step);
    }
    return 0;
}

const char *es_compressed_check(const struct es_compressed *p, struct es_block_memory *memory, uint32_t i) {
    struct fmt_compressed_block b;
    const char *wrong = fmt_compressed_find(&p->header, p->map, p->map_len, i, &b);
    if (wrong)
        return wrong;
    struct slot *s = free_slot(memory, p->header.block_size);
    return s ? decompress(p, memory, &b, s->bytes) : es_no_memory;
}

/* ---- a single file ---- */

int es_segment_file_open(int fd, uint64_t size, struct es_segment_file *out, const char **wrong) {
    struct es_segment_file f = {.map_len = (size_t)size};
    struct fmt_segment header;
    bool newer = false;
    void *map = NULL;
    *wrong = size < FMT_SEGMENT_HEADER_SIZE || size > FMT_SEGMENT_FILE_MAX ? "is not a segment" : NULL;
    int rc = *wrong ? ESDB_ECORRUPT : es_mmap(fd, (size_t)size, false, &map);
    if (rc < 0)
        return rc;
    f.map = map;
    if ((*wrong = fmt_segment_decode(map, (size_t)size, &header, &newer))) {
        es_munmap(map, f.map_len);
        return newer ? ESDB_EUSAGE : ESDB_ECORRUPT;
    }
    f.header = fmt_compressed_plain(&header);
    f.base = f.map;
    f.size = f.map_len;
    *out = f;
    if (!fmt_is_compressed(&header))
        return 0;
    out->compressed = (struct es_compressed){.header = header, .map = f.map, .map_len = f.map_len};
    out->memory = es_block_memory_new();
    rc = out->memory ? es_decompressed_open(&out->decompressed, &out->compressed, out->memory, true) : -ENOMEM;
    if (rc < 0) {
        es_segment_file_close(out);
        return rc;
    }
    out->base = out->decompressed.at;
    out->size = (size_t)header.content_size;
    return 0;
}

void es_segment_file_walk(struct es_segment_file *f, struct fmt_walk *w) {
    fmt_walk_init(w, &f->header, f->base, f->size);
    if (f->memory) {
        w->need = es_decompressed_need;
        w->context = &f->decompressed;
    }
}

void es_segment_file_passed(struct es_segment_file *f, size_t *forgotten, size_t offset) {
    if (!f->memory && offset >= *forgotten + FORGET_BYTES)
        *forgotten = es_forget_pages(f->map, *forgotten, offset);
}

void es_segment_file_close(struct es_segment_file *f) {
    es_decompressed_close(&f->decompressed);
    es_block_memory_free(f->memory);
    es_munmap(f->map, f->map_len);
    *f = (struct es_segment_file){0};
}
