#include "libcore/append/flat_combining.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/append/append.h"
#include "libcore/index/live.h"
#include "libcore/log/lock.h"
#include "libcore/log/moved.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"

#define CONTENTIONS 4 /* contentions before joining, doubled after each try: most processes append an event or two */
#define FRAMES 8      /* per combiner: requests that arrive during a write are synced with the rest */
#define SLICE_MS 20   /* after which the combiner may have died */
#define GRACE_MS 200  /* plus the lock time-out, for a combiner that writes: "unknown" is a poor result */

struct es_requests {
    struct fmt_requests *shared;
    struct fmt_request *own;
    uint64_t check;    /* of the own request, which an answer must match */
    esdb_batch *batch; /* the combined requests */
};

/* ---- joining ---- */

static uint64_t lock_of(const struct es_requests *q, const struct fmt_request *r) {
    return ES_LOCK_REQUESTS + (uint64_t)(r - q->shared->request);
}

/* Claims a free request; append lock held, so no process is combining. Its contents were left by a writer that died.
 * Returns whether the request is ours now. */
static bool claim(esdb *db, const struct es_requests *q, struct fmt_request *r) {
    assert(db->holds_append);
    if (es_try_lock(db->lock, lock_of(q, r)) != 0)
        return false;
    memset(r->records, 0, sizeof r->records);
    r->state = FMT_REQUEST_NONE;
    return true;
}

/* Maps the file of requests; append lock held. NULL: impossible, or the file is of another version. */
static struct fmt_requests *map_file(esdb *db) {
    assert(db->holds_append);
    static const char fresh[8];
    struct stat st;
    void *map = NULL;
    int fd = es_openat_stat(db->dir, "requests", O_RDWR | O_CREAT, db->mode, &st);
    if (fd < 0)
        return NULL;
    if (st.st_size == 0) {
        es_adopt_file(db, fd);
        es_write_in_place(fd);
    }
    /* Allocate everything: on a full disk, a hole would raise SIGBUS. */
    if (st.st_size <= (off_t)sizeof(struct fmt_requests) && es_fallocate(fd, 0, sizeof(struct fmt_requests)) == 0)
        (void)es_mmap(fd, sizeof(struct fmt_requests), true, &map);
    es_close(&fd);
    struct fmt_requests *shared = map;
    if (shared && memcmp(shared->magic, fresh, sizeof fresh) == 0)
        memcpy(shared->magic, FMT_REQUESTS_MAGIC, sizeof shared->magic);
    if (shared && memcmp(shared->magic, FMT_REQUESTS_MAGIC, sizeof shared->magic) != 0) {
        es_munmap(map, sizeof(struct fmt_requests));
        return NULL;
    }
    return shared;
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
    q->shared = map_file(db);
    for (uint32_t i = 0; q->shared && !q->own && i < FMT_REQUESTS; i++)
        if (claim(db, q, &q->shared->request[i]))
            q->own = &q->shared->request[i];
    if (!q->own || esdb_batch_open(&q->batch) < 0)
        es_combine_leave(db);
}

void es_combine_leave(esdb *db) {
    struct es_requests *q = db->requests;
    if (!q)
        return;
    if (q->own)
        es_unlock(db->lock, lock_of(q, q->own));
    esdb_batch_close(q->batch);
    es_munmap(q->shared, sizeof *q->shared);
    free(q);
    db->requests = NULL;
}

int es_combine_clear(esdb *db, struct esdb_error *err) {
    struct stat st;
    if (db->settings.replicated) { /* not used there */
        es_unlinkat(db->dir, "requests");
        return 0;
    }
    if (es_fstatat(db->dir, "requests", &st) < 0)
        return 0;
    es_combine_leave(db);
    int rc = es_lock_append(db, err);
    if (rc < 0)
        return rc;
    struct es_requests q = {.shared = map_file(db)};
    for (uint32_t i = 0; q.shared && i < FMT_REQUESTS; i++)
        if (claim(db, &q, &q.shared->request[i]))
            es_unlock(db->lock, ES_LOCK_REQUESTS + i);
    es_munmap(q.shared, sizeof *q.shared);
    es_unlock_append(db);
    return 0;
}

/* ---- the combiner ---- */

struct taken {
    struct fmt_request *request;
    uint64_t check; /* of the copied records */
    uint32_t first; /* their first event in the batch */
};

/* Asks the kernel whether the writer is alive: events of a dead writer must not appear later. */
static bool is_alive(const esdb *db, const struct fmt_request *r) {
    return r == db->requests->own || es_is_locked(db->lock, lock_of(db->requests, r));
}

/* Copies a request into the batch, and checks only the copy, which no other process can change. */
static bool copy(const esdb *db, struct taken *t) {
    const struct fmt_request *r = t->request;
    esdb_batch *b = db->requests->batch;
    size_t at = b->frame.len;
    uint32_t len = r->len;
    uint64_t generation = r->generation;
    t->first = esdb_batch_count(b);
    if (generation != es_head_generation(db) || len > FMT_REQUEST_ROOM || es_buffer_add(&b->frame, r->records, len) < 0)
        return false;
    t->check = fmt_request_check(generation, b->frame.at + at, len);
    if (t->check == r->check)
        return es_batch_adopt(b, at) == 0;
    b->frame.len = at;
    return false;
}

static void answer(struct fmt_request *r, struct fmt_answer a) {
    a.check = fmt_answer_check(&a);
    r->answer = a;
    r->state = FMT_REQUEST_ANSWERED;
}

/* Answers that nothing was written: the writer learns the reason when it appends alone. */
static void refuse(struct fmt_request *r, uint64_t check) {
    answer(r, (struct fmt_answer){.request = check});
}

/* Answers that something may have been written: the writer checks. */
static void leave_open(struct fmt_request *r) {
    answer(r, (struct fmt_answer){0});
}

/* Takes a request; append lock held. Changes its state first, so that its writer can no longer withdraw it. */
static bool take(esdb *db, struct taken *t) {
    assert(db->holds_append);
    uint32_t waits = FMT_REQUEST_WAITS;
    if (!atomic_compare_exchange_strong(&t->request->state, &waits, FMT_REQUEST_TAKEN))
        return false;
    if (is_alive(db, t->request) && copy(db, t))
        return true;
    refuse(t->request, t->request->check);
    return false;
}

/* Answers that the request was written, in the frame that ends at *m. */
static void confirm(const esdb *db, const struct taken *t, const struct fmt_mark *m) {
    assert(t->first < esdb_batch_count(db->requests->batch));
    const esdb_batch *b = db->requests->batch;
    answer(t->request, (struct fmt_answer){.request = t->check,
                                           .generation = es_head_generation(db),
                                           .index = m->index,
                                           .segment = m->segment,
                                           .first_position = m->end_position - esdb_batch_count(b) + t->first,
                                           .first_version = es_batch_decode(b, t->first).version,
                                           .last_epoch_us = m->last_epoch_us});
}

/* Writes all requests as one frame; append lock held. */
static void combine(esdb *db) {
    assert(db->holds_append && db->requests);
    struct es_requests *q = db->requests;
    struct taken taken[FMT_REQUESTS];
    uint32_t count = 0;
    struct es_tail tail = {0};
    struct esdb_receipt receipt;
    esdb_batch_clear(q->batch);
    for (uint64_t made = atomic_exchange(&q->shared->made, 0); made != 0; made &= made - 1) {
        taken[count].request = &q->shared->request[__builtin_ctzll(made)];
        count += take(db, &taken[count]);
    }
    int rc = count > 0 ? es_append_locked(db, q->batch, 0, &tail, &receipt, NULL) : 0;
    for (uint32_t i = 0; i < count; i++)
        if (rc == 0)
            confirm(db, &taken[i], &tail.mark);
        else if (rc == ESDB_EUNKNOWN)
            leave_open(taken[i].request);
        else
            refuse(taken[i].request, taken[i].check);
}

static bool is_answered(const esdb *db) {
    uint32_t state = db->requests->own->state;
    return state != FMT_REQUEST_WAITS && state != FMT_REQUEST_TAKEN;
}

/* Writes all requests; with the append lock, the own one is answered. The next combiner writes while these are synced. */
static int serve(esdb *db, struct esdb_error *err) {
    struct es_requests *q = db->requests;
    int rc = es_lock_append_unless(db, is_answered, err);
    if (rc == 0) {
        if (q->own->state == FMT_REQUEST_TAKEN) /* by a combiner that died */
            leave_open(q->own);
        es_live_map_for_reading(db); /* combiners take turns, so none uses it enough by itself */
        for (int n = 0; n < FRAMES && q->shared->made != 0; n++)
            combine(db);
        if (q->own->state == FMT_REQUEST_WAITS)
            refuse(q->own, q->check);
        es_unlock_append(db);
    }
    q->shared->combiner = 0;
    if (rc == 0 && (!db->head || q->own->answer.index == 0)) /* others were refused too, and each appends alone */
        es_head_wake(db);
    else if (rc < 0 || q->own->answer.index <= es_head_synced(db)) /* no sync need follow, which would wake the next */
        es_head_wake_round(db, 0);
    return rc;
}

/* ---- requests ---- */

bool es_combine_wanted(const esdb *db, const esdb_batch *b, unsigned flags) {
    return db->requests && db->head && (flags & ~(unsigned)ESDB_NO_SEAL) == 0 && es_batch_is_plain(b) &&
           b->frame.len - FMT_FRAME_HEADER_SIZE <= FMT_REQUEST_ROOM;
}

static void ask(esdb *db, const esdb_batch *b) {
    struct es_requests *q = db->requests;
    struct fmt_request *r = q->own;
    const unsigned char *records = b->frame.at + FMT_FRAME_HEADER_SIZE;
    uint32_t len = (uint32_t)(b->frame.len - FMT_FRAME_HEADER_SIZE);
    assert(len <= FMT_REQUEST_ROOM);
    r->len = len;
    r->generation = es_head_generation(db);
    memcpy(r->records, records, len);
    q->check = r->check = fmt_request_check(r->generation, records, len);
    r->state = FMT_REQUEST_WAITS;
    atomic_fetch_or(&q->shared->made, 1ull << (r - q->shared->request));
}

int es_combine_unknown(const esdb *db, struct esdb_error *err) {
    if (err)
        *err = (struct esdb_error){0};
    return es_fail(
        err, ESDB_EUNKNOWN,
        "%s: the process that was appending this event for others has stopped or died: whether it was stored is "
        "unknown",
        db->path);
}

/* Withdraws the own request, because the append lock was not available. Returns 0 if it was answered after all. */
static int withdraw(esdb *db, int rc, struct esdb_error *err) {
    assert(!db->holds_append);
    uint32_t state = FMT_REQUEST_WAITS;
    if (atomic_compare_exchange_strong(&db->requests->own->state, &state, FMT_REQUEST_NONE))
        return rc;
    uint64_t until = es_monotonic_ms() + GRACE_MS + (uint64_t)db->lock_timeout_ms;
    while (!is_answered(db) && es_monotonic_ms() < until)
        es_sleep_ms(1);
    if (!is_answered(db)) {
        es_combine_leave(db); /* the combiner that took it may resume some day, and answer */
        return es_combine_unknown(db, err);
    }
    if (err)
        *err = (struct esdb_error){0};
    return 0;
}

/* Waits until the own request is answered, by another process or this one. */
static int await_answer(esdb *db, struct esdb_error *err) {
    struct fmt_requests *shared = db->requests->shared;
    uint64_t begin = es_monotonic_ms();
    int rc = 0;
    for (bool late = false; rc == 0 && !is_answered(db);) {
        uint32_t wake = db->head->wake, nobody = 0;
        if (late || atomic_compare_exchange_strong(&shared->combiner, &nobody, 1)) {
            rc = serve(db, err);
            if (rc < 0)
                rc = withdraw(db, rc, err);
        } else if (!is_answered(db)) {
            es_futex_wait(&db->head->wake, wake, es_round_for(db, FMT_WORD_MAX), SLICE_MS);
            late = es_monotonic_ms() - begin >= SLICE_MS;
        }
    }
    return rc;
}

int es_combine(esdb *db, const esdb_batch *b, struct fmt_answer *out, struct esdb_error *err) {
    assert(db->requests && !db->holds_append);
    es_head_look_again(db);
    if (!db->head || es_check_place(db, NULL) < 0) /* another process may still have the old place open */
        return ES_COMBINED_NOT;
    ask(db, b);
    int rc = await_answer(db, err);
    struct es_requests *q = db->requests;
    if (!q)
        return rc;
    *out = q->own->answer;
    memset(q->own->records, 0, b->frame.len - FMT_FRAME_HEADER_SIZE); /* events stay in the log and nowhere else */
    if (rc < 0)
        return rc;
    if (out->request != q->check || out->check != fmt_answer_check(out))
        return ES_COMBINED_MAYBE;
    return out->index == 0 ? ES_COMBINED_NOT : 0;
}
