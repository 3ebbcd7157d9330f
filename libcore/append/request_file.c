/* request_file.c: see request_file.h. */
#include "libcore/append/request_file.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "format/bytes.h"
#include "format/frame.h"
#include "libcore/log/lock.h"
#include "libcore/os/calls.h"

#define CONTENTIONS 4 /* contentions before joining, doubled after each try: most processes append an event or two */

/* ---- joining ---- */

static uint64_t byte_of(const struct es_requests *q, const struct fmt_request *r) {
    return (uint64_t)(r - q->shared->request);
}

bool es_request_has_owner(const struct es_requests *q, const struct fmt_request *r) {
    return r == q->own || es_is_locked(q->fd, byte_of(q, r));
}

/* Claims a free request; append lock held, so no process is combining. Its contents were left by a writer that died.
 * Returns whether the request is ours now. */
static bool claim(const esdb *db, const struct es_requests *q, struct fmt_request *r) {
    assert(db->holds_append);
    if (es_try_lock(q->fd, byte_of(q, r)) != 0)
        return false;
    if (!fmt_all_zero(r->body, sizeof r->body)) /* most were never used, and need not be written */
        memset(r->body, 0, sizeof r->body);
    if (r->state != FMT_REQUEST_NONE)
        r->state = FMT_REQUEST_NONE;
    return true;
}

static void close_file(struct es_requests *q) {
    es_munmap(q->shared, sizeof *q->shared);
    q->shared = NULL;
    es_close(&q->fd); /* and its locks */
}

/* Opens and maps the file; append lock held. False: impossible, or the file is of another version. */
static bool open_file(const esdb *db, struct es_requests *q) {
    assert(db->holds_append);
    struct stat st;
    void *map = NULL;
    q->fd = es_openat_stat(db->dir, FMT_REQUESTS_FILE, O_RDWR | O_CREAT, es_writers_only(db->mode), &st);
    if (q->fd < 0)
        return false;
    if (st.st_size == 0) {
        es_adopt_lock_file(db, q->fd);
        es_write_in_place(q->fd);
    }
    /* Allocate everything: on a full disk, a hole would raise SIGBUS. */
    if (st.st_size <= (off_t)sizeof *q->shared && es_fallocate(q->fd, 0, sizeof *q->shared) == 0)
        (void)es_mmap(q->fd, sizeof *q->shared, true, &map);
    q->shared = map;
    if (!q->shared || es_claim_pages_if_scarce(q->fd, map, sizeof *q->shared) < 0)
        return false;
    if (fmt_all_zero(map, sizeof q->shared->magic))
        memcpy(q->shared->magic, FMT_REQUESTS_MAGIC, sizeof q->shared->magic);
    return memcmp(q->shared->magic, FMT_REQUESTS_MAGIC, sizeof q->shared->magic) == 0;
}

void es_combine_join(esdb *db) {
    assert(db->holds_append);
    db->contentions += db->head && db->head->appenders != 0;
    if (db->requests || db->contentions < (unsigned)CONTENTIONS << db->join_tries)
        return;
    db->join_tries += db->join_tries < 20;
    struct es_requests *q = db->requests = calloc(1, sizeof *q);
    if (!q)
        return;
    bool is_open = open_file(db, q);
    for (uint32_t i = 0; is_open && !q->own && i < FMT_REQUESTS; i++)
        if (claim(db, q, &q->shared->request[i]))
            q->own = &q->shared->request[i];
    if (!q->own || esdb_batch_open(&q->one) < 0 || esdb_batch_open(&q->batch) < 0)
        es_combine_leave(db);
}

void es_combine_leave(esdb *db) {
    struct es_requests *q = db->requests;
    if (!q)
        return;
    if (q->own) /* a child may have inherited the descriptor */
        es_unlock(q->fd, byte_of(q, q->own));
    close_file(q);
    esdb_batch_close(q->one);
    esdb_batch_close(q->batch);
    free(q);
    db->requests = NULL;
}

void es_combine_abandon(esdb *db) {
    if (db->requests && db->requests->shared) /* another thread of the parent may have been joining */
        close_file(db->requests);
}

int es_combine_clear(esdb *db, struct esdb_error *err) {
    struct stat st;
    int rc = es_unlink_if_present(db->dir, FMT_OLD_REQUESTS_FILE);
    if (rc == 0 && db->settings.replicated) /* not used there */
        rc = es_unlink_if_present(db->dir, FMT_REQUESTS_FILE);
    if (rc < 0)
        return es_fail(err, rc, "%s: removing the file of waiting appends", db->path);
    if (db->settings.replicated || es_fstatat(db->dir, FMT_REQUESTS_FILE, &st) < 0)
        return 0;
    es_combine_leave(db);
    rc = es_lock_append(db, err);
    if (rc < 0)
        return rc;
    struct es_requests q = {0};
    bool is_open = open_file(db, &q);
    for (uint32_t i = 0; is_open && i < FMT_REQUESTS; i++)
        if (claim(db, &q, &q.shared->request[i]))
            es_unlock(q.fd, i);
    close_file(&q);
    es_unlock_append(db);
    return 0;
}

/* ---- the body ---- */

size_t es_request_size(const esdb_batch *b) {
    return es_batch_streams(b) * sizeof(struct fmt_request_stream) + b->names.len + b->frame.len -
           FMT_FRAME_HEADER_SIZE;
}

void es_request_encode(const esdb_batch *b, unsigned char *body) {
    for (uint32_t i = 0; i < es_batch_streams(b); i++) {
        const struct es_batch_stream *s = es_batch_stream_at(b, i);
        struct fmt_request_stream head = {.expected = s->expected,
                                          .expects = s->expects,
                                          .name_len = (uint16_t)s->name_len,
                                          .more = i + 1 < es_batch_streams(b)};
        body = mempcpy(body, &head, sizeof head);
        body = mempcpy(body, es_batch_name(b, s).at, s->name_len);
    }
    memcpy(body, b->frame.at + FMT_FRAME_HEADER_SIZE, b->frame.len - FMT_FRAME_HEADER_SIZE);
}

bool es_request_decode(const unsigned char *body, size_t len, esdb_batch *b) {
    struct fmt_request_stream head = {.more = 1};
    size_t at = 0;
    esdb_batch_clear(b);
    for (uint32_t i = 0, number; head.more; i++) {
        if (!fmt_inside(at, sizeof head, len))
            return false;
        memcpy(&head, body + at, sizeof head);
        at += sizeof head;
        struct esdb_text name = {(const char *)body + at, head.name_len};
        if (name.len == 0 || name.len > FMT_STREAM_NAME_MAX || !fmt_inside(at, name.len, len) ||
            es_batch_find_stream(b, name, &number) < 0 || number != i)
            return false;
        at += name.len;
        es_batch_stream_at(b, i)->expected = head.expected;
        es_batch_stream_at(b, i)->expects = head.expects;
    }
    return es_batch_adopt(b, body + at, len - at) == 0;
}
