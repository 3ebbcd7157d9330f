#include "libcore/archive/cursor/archive_spool.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "libcore/base/each.h"
#include "libcore/os/archive_calls.h"
#include "libcore/os/calls.h"
#include "libcore/os/memory_budget.h"
#include "libcore/os/read_budget.h"
#include "libcore/os/tiny_sizes.h"

/* Each sequence that is being consumed has one page in memory, even beyond the limit. */
#define PAGE_BYTES ES_SIZE(16u << 10, ES_TINY_ARCHIVE_PAGES, 128u)
/* Less room is not worth waking a thread. */
#define WAKING_BYTES ES_SIZE(1u << 20, ES_TINY_ARCHIVE_PAGES, 128u)

struct page {
    unsigned char *bytes; /* owned; NULL: in the file, or given back */
    size_t size;          /* only the last page of a sequence has less than PAGE_BYTES */
    uint64_t offset;
    bool is_in_file;
};

static int fail_file(int code, struct esdb_error *err) {
    return es_fail(err, code, "a temporary file ($TMPDIR)");
}

void es_spool_init(struct es_spool *s) {
    *s = (struct es_spool){.lock = PTHREAD_MUTEX_INITIALIZER,
                           .may_continue = PTHREAD_COND_INITIALIZER,
                           .memory_max = es_read_budget(1, false).archive_bytes,
                           .fd = -1};
}

/* Removes the last element of an array. False: there is none. */
static bool pop(struct es_buffer *array, void *out, size_t size) {
    if (array->len == 0)
        return false;
    array->len -= size;
    memcpy(out, array->at + array->len, size);
    return true;
}

void es_spool_release(struct es_spool *s) {
    assert(s->memory == 0);
    for (unsigned char *bytes; pop(&s->free_pages, &bytes, sizeof bytes);)
        free(bytes);
    es_buffer_release(&s->free_pages);
    es_buffer_release(&s->free_offsets);
    es_close(&s->fd);
}

bool es_spool_is_full(struct es_spool *s) {
    pthread_mutex_lock(&s->lock);
    const bool is_full = s->memory > s->memory_max;
    pthread_mutex_unlock(&s->lock);
    return is_full;
}

void es_spool_need(struct es_spool *s, struct es_spooled *q) {
    pthread_mutex_lock(&s->lock);
    s->in_advance -= q->in_advance;
    q->in_advance = 0;
    q->is_in_advance = false;
    pthread_cond_broadcast(&s->may_continue);
    pthread_mutex_unlock(&s->lock);
}

void es_spool_cancel(struct es_spool *s) {
    pthread_mutex_lock(&s->lock);
    s->is_cancelled = true;
    pthread_cond_broadcast(&s->may_continue);
    pthread_mutex_unlock(&s->lock);
}

/* ---- pages ---- */

static int give_memory(struct es_spool *s, struct page *p, struct esdb_error *err) {
    pthread_mutex_lock(&s->lock);
    if (p->size < PAGE_BYTES || !pop(&s->free_pages, &p->bytes, sizeof p->bytes))
        p->bytes = es_malloc(p->size);
    s->memory += p->bytes ? p->size : 0;
    pthread_mutex_unlock(&s->lock);
    return p->bytes ? 0 : es_fail(err, -ENOMEM, "archives");
}

static void free_memory_locked(struct es_spool *s, struct page *p) {
    if (!p->bytes)
        return;
    if (p->size < PAGE_BYTES || es_buffer_add(&s->free_pages, &p->bytes, sizeof p->bytes) < 0)
        free(p->bytes);
    s->memory -= p->size;
    if (s->memory + WAKING_BYTES <= s->memory_max)
        pthread_cond_broadcast(&s->may_continue);
    p->bytes = NULL;
}

static void free_memory(struct es_spool *s, struct page *p) {
    pthread_mutex_lock(&s->lock);
    free_memory_locked(s, p);
    pthread_mutex_unlock(&s->lock);
}

static void free_offset(struct es_spool *s, struct page *p) {
    if (!p->is_in_file)
        return;
    pthread_mutex_lock(&s->lock);
    (void)es_buffer_add(&s->free_offsets, &p->offset, sizeof p->offset); /* otherwise the file grows */
    pthread_mutex_unlock(&s->lock);
    p->is_in_file = false;
}

static int move_to_file(struct es_spool *s, struct page *p, struct esdb_error *err) {
    pthread_mutex_lock(&s->lock);
    const int fd = s->fd >= 0 ? s->fd : es_scratch_file();
    s->fd = MAX(fd, -1);
    if (!pop(&s->free_offsets, &p->offset, sizeof p->offset)) {
        p->offset = s->file_size;
        s->file_size += PAGE_BYTES;
    }
    pthread_mutex_unlock(&s->lock);
    p->is_in_file = true;
    const int rc = fd < 0 ? fd : es_pwrite(fd, p->bytes, p->size, p->offset);
    free_memory(s, p);
    return rc < 0 ? fail_file(rc, err) : 0;
}

static int move_to_memory(struct es_spool *s, struct page *p, struct esdb_error *err) {
    const int rc = give_memory(s, p, err);
    if (rc < 0)
        return rc;
    pthread_mutex_lock(&s->lock);
    const int fd = s->fd;
    pthread_mutex_unlock(&s->lock);
    const ssize_t n = es_pread(fd, p->bytes, p->size, p->offset);
    free_offset(s, p);
    return n == (ssize_t)p->size ? 0 : fail_file(n < 0 ? (int)n : -EIO, err);
}

/* ---- sequences ---- */

static struct page *page_at(const struct es_spooled *q, uint64_t offset) {
    assert(offset / PAGE_BYTES < q->pages.len / sizeof(struct page));
    return (struct page *)(void *)q->pages.at + offset / PAGE_BYTES;
}

static int add_page(struct es_spool *s, struct es_spooled *q, struct esdb_error *err) {
    if (es_buffer_add(&q->pages, &(struct page){.size = PAGE_BYTES}, sizeof(struct page)) < 0)
        return es_fail(err, -ENOMEM, "archives");
    return give_memory(s, page_at(q, q->end), err);
}

/* Decides where a page stays that has just been completed. */
static int place_page(struct es_spool *s, struct es_spooled *q, struct page *p, struct esdb_error *err) {
    pthread_mutex_lock(&s->lock);
    if (q->is_in_advance) {
        q->in_advance += p->size;
        s->in_advance += p->size;
    }
    while (q->is_in_advance && q->may_wait && s->memory > s->memory_max && !s->is_cancelled)
        pthread_cond_wait(&s->may_continue, &s->lock);
    const bool is_needed = !q->is_in_advance;
    const bool fits = s->memory - (is_needed ? s->in_advance : 0) <= s->memory_max;
    pthread_mutex_unlock(&s->lock);
    if (fits)
        return 0;
    return is_needed ? move_to_file(s, p, err) : es_fail(err, -ENOBUFS, "archives");
}

int es_spool_add(struct es_spool *s, struct es_spooled *q, struct esdb_text bytes, struct esdb_error *err) {
    while (bytes.len > 0) {
        const size_t used = (size_t)(q->end % PAGE_BYTES), len = MIN(bytes.len, PAGE_BYTES - used);
        int rc = used == 0 ? add_page(s, q, err) : 0;
        if (rc < 0)
            return rc;
        struct page *p = page_at(q, q->end);
        memmove(p->bytes + used, bytes.at, len); /* GCC would expand a bounded memcpy() into a slow instruction */
        q->end += len;
        bytes = (struct esdb_text){bytes.at + len, bytes.len - len};
        if (used + len == PAGE_BYTES && (rc = place_page(s, q, p, err)) < 0)
            return rc;
    }
    return 0;
}

int es_spool_finish(struct es_spool *s, struct es_spooled *q, struct esdb_error *err) {
    struct page fitted = {.size = (size_t)(q->end % PAGE_BYTES)};
    if (fitted.size == 0)
        return 0;
    const int rc = give_memory(s, &fitted, err);
    if (rc < 0)
        return rc;
    struct page *last = page_at(q, q->end);
    memcpy(fitted.bytes, last->bytes, fitted.size);
    free_memory(s, last);
    *last = fitted;
    return place_page(s, q, last, err);
}

static void free_consumed(struct es_spool *s, struct es_spooled *q, bool from_end) {
    struct page *pages = page_at(q, 0);
    const size_t count = q->pages.len / sizeof *pages;
    const uint64_t consumed = from_end ? count - 1 - (q->end - 1) / PAGE_BYTES : q->begin / PAGE_BYTES;
    for (; q->passed < consumed; q->passed++)
        free_memory(s, &pages[from_end ? count - 1 - q->passed : q->passed]);
}

int es_spool_take(struct es_spool *s, struct es_spooled *q, size_t len, bool from_end, struct es_buffer *room,
                  const char **out, struct esdb_error *err) {
    assert(len > 0 && len <= q->end - q->begin);
    free_consumed(s, q, from_end);
    const uint64_t begin = from_end ? q->end - len : q->begin, end = begin + len;
    if (from_end)
        q->end = begin;
    else
        q->begin = end;
    es_buffer_clear(room);
    for (uint64_t at = begin; at < end;) {
        struct page *p = page_at(q, at);
        const size_t skipped = (size_t)(at % PAGE_BYTES), part = (size_t)MIN(end - at, PAGE_BYTES - skipped);
        const int rc = p->is_in_file ? move_to_memory(s, p, err) : 0;
        if (rc < 0)
            return rc;
        *out = (const char *)p->bytes + skipped;
        if (part == len)
            return 0;
        if (es_buffer_add(room, *out, part) < 0)
            return es_fail(err, -ENOMEM, "archives");
        at += part;
    }
    *out = room->chars;
    return 0;
}

void es_spool_drop(struct es_spool *s, struct es_spooled *q) {
    pthread_mutex_lock(&s->lock);
    s->in_advance -= q->in_advance;
    for (ES_EACH(page, p, q->pages)) /* at once, or a needed sequence would count these pages meanwhile */
        free_memory_locked(s, p);
    pthread_mutex_unlock(&s->lock);
    for (ES_EACH(page, p, q->pages))
        free_offset(s, p);
    es_buffer_release(&q->pages);
    *q = (struct es_spooled){0};
}
