/* workers.c: the threads that use stores. See request.h.
 *
 * A pool has a queue that any of its workers may take from, and each worker has one for requests that need this very
 * worker. A writer takes all that is queued at once, appends each batch without waiting, and syncs once. */
#include <assert.h>
#include <errno.h>
#include <pthread.h>

#include "libcore/append/remote.h"
#include "libcore/append/store_clock.h"
#include "libcore/index/replaced_files.h"
#include "libcore/os/thread.h"
#include "serve/http/audit.h"
#include "serve/http/server.h"

#define READERS 8 /* more than processors, since they also wait for the disk, for jq and for a cluster's leader */
#define HOLDERS 4 /* of subscriptions */
#define TASK_MS 250
#define TEND_MS 1000
#define IMPORT_EVENTS 64 /* the library defers indexing from this size of a frame on */

struct queue {
    struct http_exchange *first, *last;
};

struct http_worker {
    struct http_pool *pool;
    pthread_t thread;
    pthread_cond_t work;
    struct queue own;
    bool is_idle;
    struct http_handle *handles[HTTP_STORES_MAX];
    bool (*task)(bool is_last);
    uint64_t task_ms;
    uint64_t tend_ms; /* when sv_tend_handles() is due again */
};

struct http_pool {
    pthread_mutex_t mutex;
    struct queue shared;
    struct http_worker *called; /* was woken for the shared queue, and has not looked at it yet */
    bool is_closing;
    unsigned jobs_at_once, count;
    struct http_worker workers[];
};

static struct http_pool *readers, *holders;
static _Thread_local struct http_worker *self;

static pthread_mutex_t returned_mutex = PTHREAD_MUTEX_INITIALIZER;
static struct queue returned;

static void push(struct queue *q, struct http_exchange *x) {
    x->queued = NULL;
    *(q->first ? &q->last->queued : &q->first) = x;
    q->last = x;
}

static struct http_exchange *pop(struct queue *q) {
    struct http_exchange *x = q->first;

    if (x)
        q->first = x->queued;
    return x;
}

/* ---- jobs ---- */

/* Whatever was read from a store leaves through here. The checks come after the reading, so they know of every revocation and
 * every new definition that precedes it. If they fail, nothing of the step remains: not its headers, nor its own problem. */
static void check_output(struct http_exchange *x, size_t headers_before, size_t members_before) {
    struct http_request *r = &x->r;
    struct es_buffer out = r->out;
    size_t headers = x->response_headers.len, members = r->members.len;

    r->out = (struct es_buffer){0};
    x->response_headers.len = headers_before;
    r->members.len = members_before < members ? members_before : members;
    if (sv_guard->is_still_admitted(r) && (!x->sources || sv_guard->check_sources(r))) {
        r->out = out;
        x->response_headers.len = headers;
        r->members.len = members;
    } else {
        es_buffer_release(&out);
    }
}

/* The status of a read tells something even without a body. That of a change must say that it was made. */
static bool has_output(const struct http_exchange *x) {
    return x->r.out.len > 0 || (x->next.kind == HTTP_DONE && strcmp(x->r.route->method, "GET") == 0);
}

static void run_admitted(struct http_exchange *x) {
    size_t headers = x->response_headers.len, members = x->r.members.len;
    struct http_handle *h = x->handle;

    h->users++; /* the step may unpin it */
    sv_guard_appends(x);
    sv_run_step(x, x->next.step);
    es_set_guard(h->db, NULL);
    if ((x->grants || x->sources) && has_output(x))
        check_output(x, headers, members);
    sv_drop_handle(h);
}

static void run_step(struct http_exchange *x) {
    assert(x->next.kind == HTTP_WORK);
    x->next.kind = HTTP_DONE;
    if (x->view == 0)
        sv_notice_replacement(sv_served(x));
    if (sv_open_handle(x, self->handles)) {
        if (x->is_releasing)
            sv_run_step(x, x->next.step);
        else if (sv_pass_node(x) && sv_guard->is_still_admitted(&x->r))
            run_admitted(x);
    }
    x->r.db = NULL;
    x->r.timed_out = false;
}

/* Appends without waiting for the disk. False: it was not attempted, and the answer is a problem. */
static bool write_batch(struct http_exchange *x) {
    struct http_request *r = &x->r;
    unsigned flags = (x->next.flags & ~(HTTP_CHECK_ALL | HTTP_ABANDON)) | ESDB_NO_WAIT;
    uint64_t now = es_monotonic_ms();

    if (!sv_open_handle(x, self->handles) || !sv_guard->is_still_admitted(&x->r))
        return false;
    esdb_set_lock_timeout(r->db, x->due_ms > now ? (int)(x->due_ms - now) : 0);
    esdb_set_checking(r->db, x->next.flags & HTTP_CHECK_ALL);
    es_set_patience(r->db, x->next.flags & HTTP_ABANDON ? ES_GIVES_UP : ES_WAITS);
    sv_guard_appends(x);
    r->appended->rc = esdb_append(r->db, x->next.batch, flags, &r->appended->receipt, &r->appended->err);
    es_set_guard(r->db, NULL);
    es_set_patience(r->db, ES_WAITS);
    esdb_set_lock_timeout(r->db, HTTP_LOCK_MS);
    if (r->appended->rc == ESDB_EDENIED && !sv_guard->is_still_admitted(r))
        return false;
    if (r->appended->rc == ESDB_ECONFLICT && !sv_check_grants_are_current(r))
        return false;
    if (r->appended->rc != ESDB_EUNAVAILABLE || x->pinned)
        return true;
    sv_notice_changes(sv_served(x)); /* the event loop may not have yet */
    if (x->handle->generation == sv_served(x)->generation)
        return true;
    *r->appended = (struct http_appended){0};
    return write_batch(x);
}

static void warn_of_time(struct http_request *r, const struct esdb_receipt *receipt) {
    char warning[ES_CLOCK_TEXT_SIZE];

    if (r->has_warned_of_time || receipt->count == 0 || !es_store_time_is_ahead(receipt->epoch_us, warning))
        return;
    r->has_warned_of_time = true;
    es_warn(ES_WARN_CLOCK, "%s", warning);
}

/* The first commit syncs for all; the others find their frames durable. */
static void commit_batch(struct http_request *r) {
    struct http_exchange *x = sv_exchange(r);

    if (r->appended->rc == 0)
        r->appended->rc = esdb_commit(r->db, &r->appended->receipt, &r->appended->err);
    if (r->appended->rc == 0) {
        sv_log_appended(r, &r->appended->receipt);
        warn_of_time(r, &r->appended->receipt);
    }
    if (r->appended->rc == 0 && r->appended->receipt.frame_index != 0) {
        sv_counts.appends++;
        sv_counts.events += r->appended->receipt.count;
        if (r->appended->receipt.count >= IMPORT_EVENTS)
            (void)esdb_catch_up(r->db, NULL); /* on failure, the next append does it */
    }
    esdb_set_checking(r->db, x->next.flags & HTTP_CHECK_ALL); /* the step may look for the invalid events */
    x->next.kind = HTTP_DONE;
    x->next.step(r);
}

static void append_all(const struct queue *jobs, unsigned count) {
    struct http_appended *results = sv_alloc(count * sizeof *results), *result = results;

    sv_notice_replacement(sv_served(jobs->first)); /* all have arrived, and are for this store */
    for (struct http_exchange *x = jobs->first; x; x = x->queued, result++) {
        x->r.appended = result;
        if (write_batch(x))
            x->handle->users++; /* the next job may replace the handle */
        else
            x->r.appended = NULL;
    }
    sv_counts.syncs++;
    for (struct http_exchange *x = jobs->first; x; x = x->queued) {
        if (x->r.appended) {
            sv_run_step(x, commit_batch);
            sv_drop_handle(x->handle);
        }
        x->r.appended = NULL;
        x->r.db = NULL;
    }
    free(results);
}

static void do_jobs(const struct queue *jobs, unsigned count) {
    if (jobs->first->next.kind == HTTP_APPEND)
        append_all(jobs, count);
    else
        for (struct http_exchange *x = jobs->first; x; x = x->queued)
            run_step(x);
}

static void give_back(const struct queue *jobs) {
    bool was_empty;

    pthread_mutex_lock(&returned_mutex);
    was_empty = !returned.first;
    *(was_empty ? &returned.first : &returned.last->queued) = jobs->first;
    returned.last = jobs->last;
    pthread_mutex_unlock(&returned_mutex);
    if (was_empty)
        sv_wake_loop();
}

void sv_collect(void) {
    struct queue jobs;

    pthread_mutex_lock(&returned_mutex);
    jobs = returned;
    returned.first = NULL;
    pthread_mutex_unlock(&returned_mutex);
    for (struct http_exchange *x; (x = pop(&jobs)) != NULL;) {
        assert(x->state == HTTP_AWAY);
        sv_proceed(x);
    }
}

/* ---- threads ---- */

struct http_worker *sv_this_worker(void) {
    return self;
}

void sv_set_periodic(bool (*task)(bool is_last)) {
    self->task = task;
}

/* Returns a worker to wake for the shared queue, or NULL. Only one at a time is on its way, and it calls the next if it leaves
 * jobs behind: while the processors are busy, those that run take the jobs, without a switch of threads for each. */
static struct http_worker *call_worker(struct http_pool *p) {
    if (p->called || !p->shared.first)
        return NULL;
    for (unsigned i = 0; i < p->count; i++) /* the first that is idle, whose caches are warm */
        if (p->workers[i].is_idle) {
            p->workers[i].is_idle = false;
            return p->called = &p->workers[i];
        }
    return NULL;
}

/* Waits for jobs, or until periodic work is due. Returns their number; -1: the pool is closing. */
static int take(struct http_worker *w, struct queue *jobs) {
    struct http_pool *p = w->pool;
    struct http_worker *next;
    struct http_exchange *x;
    int count = 0, rc = 0;

    pthread_mutex_lock(&p->mutex);
    while (!w->own.first && !p->shared.first && !p->is_closing && rc == 0) {
        w->is_idle = true;
        rc = es_thread_wait(&w->work, &p->mutex, w->task ? w->task_ms : es_monotonic_ms() + ES_RELEASE_MS);
        if (p->called == w)
            p->called = NULL;
    }
    w->is_idle = false;
    /* From both queues, so that neither starves the other. */
    while ((unsigned)count < p->jobs_at_once && (x = pop(&p->shared)) != NULL) {
        push(jobs, x);
        count++;
    }
    if ((x = pop(&w->own)) != NULL) {
        push(jobs, x);
        count++;
    }
    if (count == 0 && p->is_closing)
        count = -1;
    next = call_worker(p);
    pthread_mutex_unlock(&p->mutex);
    if (next)
        pthread_cond_signal(&next->work);
    return count;
}

static void *work(void *context) {
    self = context;
    for (;;) {
        struct queue jobs = {0};
        int count = take(self, &jobs);

        if (count < 0)
            break;
        if (count > 0) {
            do_jobs(&jobs, (unsigned)count);
            give_back(&jobs);
        }
        if (es_monotonic_ms() >= self->tend_ms) {
            self->tend_ms = es_monotonic_ms() + TEND_MS;
            sv_tend_handles(self->handles);
        }
        if (self->task && es_monotonic_ms() >= self->task_ms) {
            self->task = self->task(false) ? self->task : NULL;
            self->task_ms = es_monotonic_ms() + TASK_MS;
        }
    }
    if (self->task)
        self->task(true);
    for (size_t i = 0; i < HTTP_STORES_MAX; i++)
        sv_drop_handle(self->handles[i]);
    return NULL;
}

void sv_work_on(struct http_request *r, const char *name, http_step *then) {
    sv_work(r, then);
    sv_exchange(r)->next.worker = &holders->workers[sv_hash(HTTP_HASH_START, name, strlen(name)) % HOLDERS];
}

void sv_submit(struct http_exchange *x) {
    struct http_worker *w = x->pinned ? x->pinned->worker : x->next.worker;
    struct http_pool *p = w ? w->pool : readers;

    assert(!self && x->state == HTTP_AWAY);
    if (x->next.kind == HTTP_APPEND) {
        w = NULL;
        p = sv_writers_of(sv_served(x));
        x->due_ms = es_monotonic_ms() + (uint64_t)x->next.timeout_ms;
    }
    pthread_mutex_lock(&p->mutex);
    push(w ? &w->own : &p->shared, x);
    if (!w)
        w = call_worker(p);
    else if (w->is_idle)
        w->is_idle = false;
    else
        w = NULL;
    pthread_mutex_unlock(&p->mutex);
    if (w)
        pthread_cond_signal(&w->work);
}

struct http_pool *sv_start_pool(unsigned least, unsigned threads, unsigned jobs_at_once) {
    struct http_pool *p = sv_alloc(sizeof *p + threads * sizeof *p->workers);
    int rc = 0;

    pthread_mutex_init(&p->mutex, NULL);
    p->jobs_at_once = jobs_at_once;
    while (p->count < threads && rc == 0) {
        struct http_worker *w = &p->workers[p->count];

        w->pool = p;
        pthread_cond_init(&w->work, NULL);
        rc = pthread_create(&w->thread, NULL, work, w);
        if (rc == 0)
            p->count++;
    }
    if (rc == 0)
        return p;
    const unsigned half = p->count / 2; /* the other tasks are left for tools and helpers */
    sv_stop_pool(p);
    if (threads > least)
        return sv_start_pool(least, half > least ? half : least, jobs_at_once);
    sv_options.message("cannot start a thread: %s; check the limits on tasks (TasksMax, ulimit -u) and on memory",
                       strerror(rc));
    return NULL;
}

void sv_stop_pool(struct http_pool *p) {
    if (!p)
        return;
    pthread_mutex_lock(&p->mutex);
    p->is_closing = true;
    pthread_mutex_unlock(&p->mutex);
    for (unsigned i = 0; i < p->count; i++) {
        pthread_cond_signal(&p->workers[i].work);
        pthread_join(p->workers[i].thread, NULL);
        pthread_cond_destroy(&p->workers[i].work);
    }
    pthread_mutex_destroy(&p->mutex);
    free(p);
}

int sv_start_workers(void) {
    return (readers = sv_start_pool(READERS, READERS, 1)) && (holders = sv_start_pool(HOLDERS, HOLDERS, 1))
               ? 0
               : ES_EXIT_SYSTEM;
}

void sv_stop_workers(void) {
    sv_stop_pool(readers);
    sv_stop_pool(holders);
}
