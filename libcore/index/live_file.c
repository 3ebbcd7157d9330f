#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "libcore/index/live_internal.h"
#include "libcore/log/live_handle.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"
#include "libcore/os/memory_budget.h"
#include "libcore/os/replace.h"
#include "libcore/os/tiny_sizes.h"

#define CALLS_OF_EVENT 16u        /* approximate number of system calls per added event */
#define CALLS_OF_PAGE 16u         /* the first store into a page costs at most as much as this number of calls */
#define TORN_MAX 100              /* attempts to read a word that another process is just writing */
#define BUCKETS_PAGED (32u << 20) /* bytes; more must fit in memory, or filling them at random would not end */

/* A reader considers a mapping after each so many calls. */
#define CALLS_OF_MAPPING ES_SIZE(256u, ES_TINY_LIVE_READS, 2u)

/* ---- bytes ---- */

static bool map(struct es_live *l) {
    void *at = NULL;
    int rc = es_mmap(l->fd, l->size, l->writable, &at);
    if (rc == 0 && l->writable)
        rc = es_claim_pages_if_scarce(l->fd, at, l->size);
    if (rc < 0) {
        es_munmap(at, l->size);
        at = NULL;
        l->calls = 0; /* try again later */
    }
    l->map = at;
    return at != NULL;
}

/* Returns whether reading through a mapping is cheaper than further system calls. That is so much earlier than for writing,
 * because one page fault maps many cached pages for reading. */
static bool is_due_for_reading(const struct es_live *l) {
    return l->calls % CALLS_OF_MAPPING == 0 && l->calls >= l->size / 4096 && es_address_space() == UINT64_MAX;
}

/* Returns whether writing through a mapping is cheaper than further system calls. */
static bool is_due(const struct es_live *l) {
    return l->calls >= l->size / 4096 * CALLS_OF_PAGE;
}

void es_live_map_early(esdb *db) {
    struct es_segment *seg;
    struct es_live *l = &db->live;
    struct stat st;
    if (l->fd < 0)
        return;
    if (es_fstat(l->fd, &st) < 0 || (size_t)st.st_size != l->size) { /* truncated: the mapping would raise SIGBUS */
        es_live_close(db);
        return;
    }
    if ((l->map && is_due(l)) || es_address_space() != UINT64_MAX)
        return;
    es_live_expect(db, l->capacity);
    if (es_segment_open(db, l->segment, &seg, NULL) == 0)
        seg->reads = UINT32_MAX;
}

void es_live_expect(esdb *db, uint64_t events) {
    struct es_live *l = &db->live;
    l->calls += events * CALLS_OF_EVENT;
    if (l->fd >= 0 && !l->map && is_due(l))
        map(l);
}

bool es_live_call(struct es_live *l, uint64_t at, void *out, size_t len) {
    l->calls++;
    if ((is_due(l) || is_due_for_reading(l)) && map(l)) {
        memcpy(out, l->map + at, len);
        return true;
    }
    return es_pread(l->fd, out, len, at) == (ssize_t)len;
}

int es_live_put(struct es_live *l, uint64_t at, const void *bytes, size_t len) {
    if (l->map && is_due(l)) {
        memcpy(l->map + at, bytes, len);
        return 0;
    }
    l->calls++;
    return es_pwrite(l->fd, bytes, len, at);
}

static bool load_word(struct es_live *l, uint64_t at, uint64_t *word) {
    if (!l->map)
        return es_live_call(l, at, word, sizeof *word);
    *word = atomic_load_explicit((_Atomic uint64_t *)(void *)(l->map + at), memory_order_acquire);
    return true;
}

bool es_live_link(struct es_live *l, uint64_t place, uint32_t *target) {
    uint64_t word;
    for (int tries = 0; tries < TORN_MAX && load_word(l, es_live_word_at(l, place), &word); tries++)
        if (fmt_link_decode(word, place, target))
            return true;
    return false;
}

/* If a process reads a mapped page before it writes to it, the kernel maps it read-only, and the write faults again, for
 * each single page. If it writes first, one fault is enough, and recent kernels map the page's whole folio with it. Every
 * writing process pays for its own faults, with the append lock held. Replacing zero by zero counts as a write, but can
 * change no word, not even a damaged one. */
void es_live_will_set_link(struct es_live *l, uint64_t place) {
    assert(l->writable);
    uint64_t zero = 0;
    if (l->map && is_due(l))
        atomic_compare_exchange_strong((_Atomic uint64_t *)(void *)(l->map + es_live_word_at(l, place)), &zero, 0);
}

int es_live_set_link(struct es_live *l, uint64_t place, uint32_t target) {
    uint64_t word = fmt_link_encode(target, place), at = es_live_word_at(l, place);
    if (!l->map || !is_due(l))
        return es_live_put(l, at, &word, sizeof word);
    atomic_store_explicit((_Atomic uint64_t *)(void *)(l->map + at), word, memory_order_release);
    return 0;
}

/* ---- the header ---- */

#define WORDS_AT offsetof(struct fmt_live_header, events)
#define WORDS_SIZE (sizeof(struct fmt_live_header) - WORDS_AT)

static bool decode_extent(const struct fmt_live_header *h, struct es_live_extent *out) {
    uint64_t retired, offset8;
    if (!es_word_get(&h->events, &out->events) || !es_word_get(&h->keys, &out->keys) ||
        !es_word_get(&h->frames, &out->frames) || !es_word_get(&h->offset8, &offset8) ||
        !es_word_get(&h->retired, &retired))
        return false;
    out->offset = offset8 * 8;
    out->retired = retired != 0;
    return true;
}

static bool holds(const struct es_live *l) {
    return !l->now.retired && l->now.events <= l->capacity && l->now.keys <= l->key_capacity;
}

/* Reads the extent of the index. Returns false if the index is retired or damaged. */
static bool look(struct es_live *l) {
    struct fmt_live_header read = {0};
    const struct fmt_live_header *h = l->map ? (const void *)l->map : &read;
    for (int tries = 0; tries < TORN_MAX; tries++) {
        if (!l->map && es_pread(l->fd, &read.events, WORDS_SIZE, WORDS_AT) != (ssize_t)WORDS_SIZE)
            return false;
        if (decode_extent(h, &l->now))
            return holds(l);
    }
    return false;
}

/* Writes the header with one call, which a killed process cannot leave half-done. */
static int write_header(const struct es_live *l, struct fmt_live_header *h, const struct es_live_extent *now,
                        size_t from) {
    es_word_set(&h->events, now->events);
    es_word_set(&h->keys, now->keys);
    es_word_set(&h->frames, now->frames);
    es_word_set(&h->offset8, now->offset / 8);
    es_word_set(&h->retired, 0);
    return es_pwrite(l->fd, (const char *)h + from, sizeof *h - from, from);
}

int es_live_pass(struct es_live *l, const struct es_live_extent *now) {
    assert(l->writable);
    struct fmt_live_header h;
    l->now = *now;
    return write_header(l, &h, now, WORDS_AT);
}

static bool capacity_valid(uint64_t capacity) {
    return capacity >= FMT_LIVE_CAPACITY_MIN && (capacity & (capacity - 1)) == 0 && capacity <= UINT32_MAX;
}

static bool header_valid(const esdb *db, const struct fmt_live_header *h, const struct stat *st, uint64_t segment) {
    return memcmp(h->magic, FMT_LIVE_MAGIC, sizeof h->magic) == 0 && h->check == fmt_live_header_check(h) &&
           memcmp(h->boot_id, db->boot_id, sizeof h->boot_id) == 0 && h->device == (uint64_t)st->st_dev &&
           h->inode == (uint64_t)st->st_ino && h->segment == segment && db->head &&
           h->generation == es_head_generation(db) && capacity_valid(h->capacity) && capacity_valid(h->key_capacity) &&
           fmt_live_size(h->capacity, h->key_capacity) == (size_t)st->st_size;
}

static struct es_live live_of(int fd, bool writable, const struct fmt_live_header *h) {
    return (struct es_live){.fd = fd,
                            .writable = writable,
                            .size = fmt_live_size(h->capacity, h->key_capacity),
                            .segment = h->segment,
                            .generation = h->generation,
                            .capacity = h->capacity,
                            .key_capacity = h->key_capacity};
}

bool es_live_take(esdb *db, uint64_t segment) {
    char name[ES_NAME_SIZE];
    struct stat st;
    struct fmt_live_header h;
    es_segment_name(segment, ES_NAME_LIVE, name);
    int fd = es_openat_stat(db->log, name, es_writable(db) ? O_RDWR : O_RDONLY, 0, &st);
    if (fd < 0)
        return false;
    if (es_pread(fd, &h, sizeof h, 0) == (ssize_t)sizeof h && header_valid(db, &h, &st, segment)) {
        struct es_live l = live_of(fd, es_writable(db), &h);
        if (decode_extent(&h, &l.now) ? holds(&l) : look(&l)) {
            bool was_mapped = db->live.map != NULL;
            es_live_close(db);
            db->live = l;
            if (was_mapped && es_address_space() == UINT64_MAX) /* the handle will read this one as often */
                map(&db->live);
            return true;
        }
    }
    es_close(&fd);
    return false;
}

bool es_live_current(esdb *db, uint64_t segment) {
    struct es_live *l = &db->live;
    return es_live_serves(db, segment) && db->head && l->generation == es_head_generation(db) && (l->ours || look(l));
}

/* An index that has grown may have been copied up (es_copies_up), and its descriptor would still map the old file. */
static void close_if_grown(esdb *db, uint64_t events) {
    struct es_live *l = &db->live;
    const uint64_t known = l->now.events;
    if (l->fd >= 0 && !l->writable && (events > known || !look(l) || l->now.events != known))
        es_live_close(db);
}

bool es_live_open(esdb *db, uint64_t segment, uint64_t events) {
    if (db->copies_up)
        close_if_grown(db, events);
    return es_head_valid(db) && (es_live_current(db, segment) || es_live_take(db, segment)) &&
           db->live.now.events >= events;
}

/* Writes every bucket as empty, because zeros count as damage. The writes end at multiples of their size, because the page
 * cache keeps only an aligned write in one folio. */
static int write_buckets(struct es_live *l, uint64_t first_place, uint64_t count) {
    uint64_t words[4096];
    for (uint64_t from = 0; from < count;) {
        uint64_t n = 0, at = es_live_word_at(l, first_place + from);
        uint64_t room = (sizeof words - at % sizeof words) / sizeof *words;
        for (; n < room && from < count; n++, from++)
            words[n] = fmt_link_encode(0, first_place + from);
        int rc = es_pwrite(l->fd, words, n * sizeof *words, at);
        if (rc < 0)
            return rc;
    }
    return 0;
}

static int write_empty(const esdb *db, int fd, uint64_t segment, uint64_t capacity, uint64_t key_capacity,
                       struct es_live *l) {
    struct stat st;
    /* Allocate everything: on a full disk, a hole would raise SIGBUS. */
    int rc = es_fallocate(fd, 0, fmt_live_size(capacity, key_capacity));
    if (rc == 0)
        rc = es_fstat(fd, &st);
    if (rc < 0)
        return rc;
    struct fmt_live_header h = {.device = (uint64_t)st.st_dev,
                                .inode = (uint64_t)st.st_ino,
                                .segment = segment,
                                .generation = es_head_generation(db),
                                .capacity = capacity,
                                .key_capacity = key_capacity};
    memcpy(h.magic, FMT_LIVE_MAGIC, sizeof h.magic);
    memcpy(h.boot_id, db->boot_id, sizeof h.boot_id);
    h.check = fmt_live_header_check(&h);
    *l = live_of(fd, true, &h);
    l->now = (struct es_live_extent){.frames = segment - 1, .offset = db->active.header.header_len};
    rc = write_buckets(l, 0, capacity);
    if (rc == 0)
        rc = write_buckets(l, ES_LIVE_KEY_PLACE, key_capacity);
    return rc == 0 ? write_header(l, &h, &l->now, 0) : rc;
}

int es_live_create(esdb *db, uint64_t segment, uint64_t capacity, uint64_t key_capacity) {
    assert(db->holds_append);
    char name[ES_NAME_SIZE], temporary[ES_NAME_SIZE + 8];
    uint64_t buckets = (capacity + key_capacity) * sizeof(uint64_t);
    if (buckets > BUCKETS_PAGED && !es_memory_grants(buckets))
        return -ENOMEM;
    es_segment_name(segment, ES_NAME_LIVE, name);
    snprintf(temporary, sizeof temporary, ".%s.tmp", name);
    (void)es_unlinkat(db->log, temporary);
    int fd = es_openat(db->log, temporary, O_RDWR | O_CREAT | O_EXCL, db->mode);
    if (fd < 0)
        return fd;
    es_adopt_file(db, fd);
    es_write_in_place(fd);
    struct es_live l;
    int rc = es_replace(db->log, fd, temporary, name, 0, write_empty(db, fd, segment, capacity, key_capacity, &l));
    if (rc < 0) {
        es_close(&fd);
        return rc;
    }
    if (es_live_serves(db, segment))
        es_live_retire(&db->live);
    es_live_close(db);
    db->live = l;
    return 0;
}
