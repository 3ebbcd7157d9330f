/* store_waker.c: see store_waker.h. */
#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "libcore/consumer/store_waker.h"
#include "libcore/index/replaced_files.h"
#include "libcore/os/calls.h"
#include "libcore/os/descriptors.h"
#include "libcore/os/thread.h"
#include "libcore/store/store.h"

enum { SLICE_MS = 1000, AGAIN_MS = 10 };

struct es_waker {
    esdb *db; /* a separate handle, because each thread needs its own */
    int fd;
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t work;
    bool armed;
    atomic_bool closing;
    uint64_t position;
    struct es_interest interest; /* constant while it is armed */
};

/* Waits for an event at or after `position`. Also returns after a failure, which the reader then meets itself. */
static void wait_for_more(struct es_waker *w, uint64_t position) {
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *cursor;

    esdb_query_init(&q);
    q.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    q.from_position = position;
    if (esdb_cursor_resume(w->db, &q, NULL, 0, &cursor, NULL) != 0) {
        es_sleep_ms(AGAIN_MS);
        return;
    }
    while (esdb_cursor_next(cursor, &e, NULL) == ESDB_END && !w->closing)
        while (es_cursor_wait_for(cursor, &w->interest, SLICE_MS, NULL) == ESDB_END && !w->closing)
            ;
    esdb_cursor_close(cursor);
}

static void release(struct es_waker *w) {
    pthread_cond_destroy(&w->work);
    pthread_mutex_destroy(&w->mutex);
    es_close(&w->fd);
    esdb_close(w->db);
    free(w);
}

static void *run(void *context) {
    struct es_waker *w = context;
    uint64_t one = 1;

    pthread_mutex_lock(&w->mutex);
    while (!w->closing) {
        uint64_t position = w->position;

        if (!w->armed) {
            if (es_thread_wait(&w->work, &w->mutex, es_monotonic_ms() + ES_RELEASE_MS) != 0)
                es_release_replaced(w->db);
            continue;
        }
        pthread_mutex_unlock(&w->mutex);
        wait_for_more(w, position);
        pthread_mutex_lock(&w->mutex);
        w->armed = false;
        if (write(w->fd, &one, sizeof one) < 0)
            continue; /* the counter cannot be full */
    }
    pthread_mutex_unlock(&w->mutex);
    release(w);
    return NULL;
}

int es_waker_start(const esdb *db, struct es_waker **out) {
    struct es_waker *w = malloc(sizeof *w);

    if (!w)
        return -ENOMEM;
    *w = (struct es_waker){.fd = -1, .mutex = PTHREAD_MUTEX_INITIALIZER, .work = PTHREAD_COND_INITIALIZER};

    int rc = es_open(esdb_path(db), ESDB_READ, &w->db, NULL);

    if (rc == 0 && (w->fd = es_above_stdio(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK))) < 0)
        rc = -errno;
    if (rc != 0 || (rc = es_thread_start(&w->thread, run, w)) != 0) {
        release(w);
        return rc;
    }
    pthread_detach(w->thread);
    *out = w;
    return 0;
}

void es_waker_rest(struct es_waker *w) {
    uint64_t count;

    if (read(w->fd, &count, sizeof count) < 0)
        return; /* it was not set */
}

void es_waker_arm(struct es_waker *w, uint64_t position, struct es_interest interest) {
    pthread_mutex_lock(&w->mutex);
    if (!w->armed) {
        es_waker_rest(w);
        w->armed = true;
        w->position = position;
        w->interest = interest;
        pthread_cond_signal(&w->work);
    }
    pthread_mutex_unlock(&w->mutex);
}

int es_waker_fd(const struct es_waker *w) {
    return w->fd;
}

/* The thread may take up to a second to notice, and then releases everything. */
void es_waker_stop(struct es_waker *w) {
    if (!w)
        return;
    pthread_mutex_lock(&w->mutex);
    w->closing = true;
    pthread_cond_signal(&w->work);
    pthread_mutex_unlock(&w->mutex);
}
