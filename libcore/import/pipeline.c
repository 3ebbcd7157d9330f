/* pipeline.c: see pipeline.h. */
#include "libcore/import/pipeline.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "format/text/compare.h"
#include "libcore/base/error.h"
#include "libcore/import/file_records.h"
#include "libcore/import/fitter.h"
#include "libcore/import/resume.h"
#include "libcore/import/sealer.h"
#include "libcore/index/replaced_files.h"
#include "libcore/os/calls.h"
#include "libcore/os/memory_budget.h"
#include "libcore/os/thread.h"

#define QUEUE_FRAMES 12
#define QUEUE_BYTES (10u << 20)    /* what is parsed during a sync */
#define KEEP_BYTES (4u << 20)      /* larger batches are not reused */
#define THREAD_BYTES (1u << 20)    /* appended bytes that are not durable yet, from which on a thread is worthwhile */
#define THREADS_MEMORY (96u << 20) /* for the queue, the versions of streams and the sealer at once */
#define THREADS_SPACE (2u << 30)   /* of addresses: each has a heap, and the sealer maps segments again */
#define COMMIT_BYTES (32u << 20)   /* maximum between two syncs */
#define RECEIPTS_BYTES (1u << 20)
#define IDLE_MS 20 /* without input for this time, update the index; an empty queue often fills again at once */

struct queued {
    struct es_frame frame;
    size_t size;
};

/* Frames that were appended and are not durable yet. */
struct pending {
    bool any;
    struct esdb_receipt last;
    uint64_t events, lines, last_position; /* of the input */
    uint64_t since_ms;
    size_t bytes;
    struct es_buffer receipts; /* JSON lines */
};

struct es_pipeline {
    /* used by the thread that appends: the second one once it runs, otherwise the caller's */
    esdb *db;
    const struct es_remote_store *remote; /* instead of db; then there is no thread, and nothing is pending */
    const struct esdb_import_options *o;
    struct es_framer *framer;
    struct es_fitter fitter;
    struct pending pending;
    bool unindexed; /* frames were appended since the index was updated */
    struct esdb_import_result result;
    struct esdb_error err;    /* of the failure */
    struct es_sealer *sealer; /* NULL: none */

    /* shared */
    atomic_int failed; /* the error code; 0: none */
    bool has_thread;
    pthread_t thread;
    struct es_audience *audience; /* of the caller, who keeps it until the pipeline is closed */
    pthread_mutex_t mutex;
    pthread_cond_t work, space;
    struct queued queue[QUEUE_FRAMES];
    unsigned first, count;
    size_t queue_bytes;
    bool hurry, closing;
    bool busy; /* some submitted frames are not durable yet */
    esdb_batch *spare[QUEUE_FRAMES + 2];
    unsigned spare_count;
};

struct es_pipeline *es_pipeline_open(esdb *db, const struct es_remote_store *remote, struct es_framer *framer) {
    struct es_pipeline *p = calloc(1, sizeof *p);
    pthread_condattr_t attr;

    if (!p)
        return NULL;
    p->db = db;
    p->remote = remote;
    p->o = framer->o;
    p->framer = framer;
    pthread_mutex_init(&p->mutex, NULL);
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(&p->work, &attr);
    pthread_cond_init(&p->space, NULL);
    pthread_condattr_destroy(&attr);
    return p;
}

/* ---- appending and committing ---- */

static void fail(struct es_pipeline *p, int code, const struct esdb_error *err) {
    if (atomic_load(&p->failed) != 0)
        return;
    p->err = *err;
    atomic_store(&p->failed, code);
}

/* Reports pending frames, which are durable now. */
static void settle(struct es_pipeline *p) {
    struct pending *d = &p->pending;

    p->result.events += d->events;
    p->result.lines = d->lines;
    if (d->events > 0)
        p->result.last_position = d->last_position;
    if (d->receipts.len > 0)
        p->o->receipts(p->o->context, es_buffer_text(&d->receipts));
    d->any = false;
    d->events = d->bytes = d->receipts.len = 0;
}

static void commit(struct es_pipeline *p) {
    struct esdb_error err = {0};
    int rc;

    if (!p->pending.any)
        return;
    rc = esdb_commit(p->db, &p->pending.last, &err);
    if (rc == 0)
        settle(p);
    else
        fail(p, rc, &err);
    p->pending.any = false;
    if (p->sealer)
        es_sealer_poke(p->sealer);
}

/* Returns the receipt without the records of the progress. */
static struct esdb_receipt without_own(const struct es_pipeline *p, const struct esdb_receipt *r) {
    struct esdb_receipt shown = *r;
    unsigned own = p->framer->ingest.file ? ES_FILE_PROGRESS_EVENTS : 1;

    if (p->o->resume && r->count > 0) {
        shown.count -= own;
        shown.last_position -= own;
        shown.stream_count -= own;
    }
    return shown;
}

static bool has_stream(const struct esdb_receipt *r, struct esdb_text name) {
    for (size_t i = 0; i < r->stream_count; i++)
        if (fmt_text_equal(r->streams[i].stream_id, name))
            return true;
    return false;
}

/* Appends what the schemas accept of a frame. */
static int append_valid(struct es_pipeline *p, struct es_frame *f, unsigned flags, struct esdb_receipt *r,
                        struct esdb_error *err) {
    for (;;) {
        int rc = p->remote ? p->remote->append(f->batch, flags, r, err)
                           : es_fitter_append(&p->fitter, p->db, &p->framer->ingest.dialect, f, flags, r, err);

        if (rc != ESDB_EINVALID)
            return rc;
        if (!es_framer_reject(p->framer, p->db, p->remote, f))
            break;
        *err = (struct esdb_error){0};
    }
    if (p->framer->rejected.line > 0)
        *err = p->framer->rejected.err;
    return ESDB_EINVALID;
}

/* Keeps the receipt until the frame is durable. */
static void keep_receipt(struct es_pipeline *p, const struct esdb_receipt *r, uint64_t lines) {
    struct es_buffer *receipts = &p->pending.receipts;
    struct esdb_error err = {0};
    size_t before = receipts->len;

    es_put_receipt(receipts, r, lines);
    if (receipts->failed) {
        receipts->len = before;
        fail(p, es_fail(&err, -ENOMEM, "a receipt"), &err);
    }
}

/* Appends one frame. `wait`: returns only when it is durable. */
static void append(struct es_pipeline *p, struct queued *q, bool wait) {
    struct es_frame *f = &q->frame;
    struct pending *d = &p->pending;
    struct esdb_error err = {0};
    struct esdb_receipt r, shown;
    int rc = es_framer_demand(p->framer, f, &err);

    if (rc == 0)
        rc = append_valid(p, f, f->flags | (wait ? 0 : ESDB_NO_WAIT) | (p->sealer ? ESDB_NO_SEAL : 0), &r, &err);
    if (rc != 0) {
        es_resume_explain_conflict(&err);
        commit(p); /* earlier frames are valid, and are reported first */
        fail(p, rc, &err);
        return;
    }
    if (r.existed && p->o->source.at && p->o->stream_id.at && !has_stream(&r, p->o->stream_id))
        es_import_warn(p->o, ES_WARN_IDEMPOTENCY,
                       "nothing was written, because this --source was already used for another stream; "
                       "each append needs its own, as in --source \"stock.$ESDB_SOURCE\"");
    if (!d->any)
        d->since_ms = es_monotonic_ms();
    d->any = true;
    d->last = r;
    shown = without_own(p, &r);
    d->events += shown.count;
    if (shown.count > 0)
        d->last_position = shown.last_position;
    d->bytes += q->size;
    d->lines = f->lines;
    es_framer_chain(p->framer, &r);
    if (p->o->receipts && shown.count > 0)
        keep_receipt(p, &shown, f->lines);
    if (p->framer->rejected.line > 0)
        fail(p, ESDB_EINVALID, &p->framer->rejected.err);
    if (wait)
        settle(p);
}

/* ---- batches ---- */

/* NULL: out of memory. */
static esdb_batch *empty_batch(struct es_pipeline *p) {
    esdb_batch *b = NULL;

    pthread_mutex_lock(&p->mutex);
    if (p->spare_count > 0)
        b = p->spare[--p->spare_count];
    pthread_mutex_unlock(&p->mutex);
    if (b)
        esdb_batch_clear(b); /* here, so that its table of streams is in the cache of the processor that fills it */
    return b || esdb_batch_open(&b) == 0 ? b : NULL;
}

static void give_back(struct es_pipeline *p, struct queued *f) {
    bool kept;

    es_buffer_release(&f->frame.event_lines);
    pthread_mutex_lock(&p->mutex);
    kept = f->size <= KEEP_BYTES && p->spare_count < sizeof p->spare / sizeof *p->spare;
    if (kept)
        p->spare[p->spare_count++] = f->frame.batch;
    pthread_mutex_unlock(&p->mutex);
    if (!kept)
        esdb_batch_close(f->frame.batch);
}

/* ---- the second thread ---- */

/* Returns when take() stops waiting: then pending frames must become durable or, if there are none, the index is
 * updated. */
static struct timespec deadline(const struct es_pipeline *p) {
    uint64_t at = p->pending.any ? p->pending.since_ms + p->o->linger_ms : es_monotonic_ms() + IDLE_MS;

    return (struct timespec){(time_t)(at / 1000), (long)(at % 1000) * 1000000};
}

/* Waits for a frame. 1: it is in *out. 0: none for now; make pending frames durable or, if there are none, update the
 * index. -1: finished. */
static int take(struct es_pipeline *p, struct queued *out) {
    struct timespec until = deadline(p);
    int answer = 1;

    pthread_mutex_lock(&p->mutex);
    while (p->count == 0) {
        if (p->pending.any ? p->hurry || p->closing : p->closing) {
            answer = p->pending.any ? 0 : -1;
            break;
        }
        if (!p->pending.any)
            p->hurry = p->busy = false;
        if (!p->pending.any && !p->unindexed) {
            if (es_thread_wait(&p->work, &p->mutex, es_monotonic_ms() + ES_RELEASE_MS) != 0)
                es_release_replaced(p->db);
        } else if (pthread_cond_timedwait(&p->work, &p->mutex, &until) == ETIMEDOUT && p->count == 0) {
            answer = 0;
            break;
        }
    }
    if (answer == 1) {
        *out = p->queue[p->first];
        p->first = (p->first + 1) % QUEUE_FRAMES;
        p->count--;
        p->queue_bytes -= out->size;
        pthread_cond_signal(&p->space);
    }
    pthread_mutex_unlock(&p->mutex);
    return answer;
}

static void *run(void *context) {
    struct es_pipeline *p = context;
    struct pending *d = &p->pending;
    struct queued f;
    int answer;

    es_audience_swap(p->audience);
    while ((answer = take(p, &f)) >= 0) {
        if (answer == 0 && !d->any) {
            (void)esdb_catch_up(p->db, NULL); /* on failure, the next append does it */
            p->unindexed = false;
            continue;
        }
        if (answer == 1 && atomic_load(&p->failed) == 0) {
            append(p, &f, false);
            p->unindexed = true;
            esdb_write_ahead(p->db);
        }
        if (answer == 1)
            give_back(p, &f);
        if (answer == 0 || d->bytes >= COMMIT_BYTES || d->receipts.len >= RECEIPTS_BYTES ||
            (d->any && es_monotonic_ms() - d->since_ms >= p->o->linger_ms))
            commit(p);
    }
    return NULL;
}

static void start(struct es_pipeline *p) {
    sigset_t all, old;

    if (es_address_space() < THREADS_SPACE || !es_memory_grants(THREADS_MEMORY))
        return;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &old); /* signals belong to the program's threads */
    if (!p->sealer)
        p->sealer = es_sealer_start(p->db);
    p->audience = es_audience();
    p->has_thread = pthread_create(&p->thread, NULL, run, p) == 0;
    pthread_sigmask(SIG_SETMASK, &old, NULL);
}

static void enqueue(struct es_pipeline *p, const struct queued *f, bool full) {
    pthread_mutex_lock(&p->mutex);
    assert(!p->closing);
    while (p->count == QUEUE_FRAMES || (p->count > 0 && p->queue_bytes + f->size > QUEUE_BYTES))
        pthread_cond_wait(&p->space, &p->mutex);
    p->queue[(p->first + p->count) % QUEUE_FRAMES] = *f;
    p->count++;
    p->queue_bytes += f->size;
    p->hurry = !full;
    p->busy = true;
    pthread_cond_signal(&p->work);
    pthread_mutex_unlock(&p->mutex);
}

int es_pipeline_submit(struct es_pipeline *p, struct es_frame *frame, bool full) {
    struct queued f = {*frame, esdb_batch_size(frame->batch)};

    if (!p->has_thread && full && p->pending.bytes >= THREAD_BYTES)
        start(p);
    if (p->has_thread) {
        enqueue(p, &f, full);
    } else {
        if (atomic_load(&p->failed) == 0)
            append(p, &f, !full || p->remote);
        if (p->pending.bytes >= COMMIT_BYTES)
            commit(p);
        give_back(p, &f);
    }
    *frame = (struct es_frame){.batch = empty_batch(p)};
    return atomic_load(&p->failed);
}

int es_pipeline_pause(struct es_pipeline *p, bool *busy) {
    if (!p->has_thread) {
        commit(p);
        if (p->db)
            es_release_replaced(p->db);
    } else {
        pthread_mutex_lock(&p->mutex);
        p->hurry = p->busy;
        if (p->busy)
            pthread_cond_signal(&p->work);
        *busy = p->busy;
        pthread_mutex_unlock(&p->mutex);
    }
    return atomic_load(&p->failed);
}

int es_pipeline_close(struct es_pipeline *p, struct esdb_import_result *out, struct esdb_error *err) {
    int rc;

    if (p->has_thread) {
        pthread_mutex_lock(&p->mutex);
        p->closing = true;
        pthread_cond_signal(&p->work);
        pthread_mutex_unlock(&p->mutex);
        pthread_join(p->thread, NULL);
    }
    assert(p->count == 0 && p->queue_bytes == 0); /* the thread ends only when it has taken every frame */
    commit(p);
    if (p->db)
        (void)esdb_catch_up(p->db, NULL); /* on failure, the next append does it */
    es_sealer_stop(p->sealer);
    es_fitter_report(&p->fitter, p->o);
    es_fitter_release(&p->fitter);
    *out = p->result;
    rc = es_pass_on(err, atomic_load(&p->failed), &p->err);
    while (p->spare_count > 0)
        esdb_batch_close(p->spare[--p->spare_count]);
    es_buffer_release(&p->pending.receipts);
    pthread_mutex_destroy(&p->mutex);
    pthread_cond_destroy(&p->work);
    pthread_cond_destroy(&p->space);
    free(p);
    return rc;
}
