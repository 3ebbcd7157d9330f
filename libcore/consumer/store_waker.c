/* store_waker.c: see store_waker.h. */
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "libcore/consumer/store_waker.h"
#include "libcore/os/calls.h"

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
        while (esdb_cursor_wait(cursor, SLICE_MS, NULL) == ESDB_END && !w->closing)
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
            pthread_cond_wait(&w->work, &w->mutex);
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

struct es_waker *es_waker_start(const esdb *db) {
    struct es_waker *w = calloc(1, sizeof *w);
    sigset_t all, old;
    int rc;

    if (!w)
        return NULL;
    if (esdb_open(esdb_path(db), ESDB_READ, &w->db, NULL) != 0)
        goto err_after_alloc;
    if ((w->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) < 0)
        goto err_after_open;
    pthread_mutex_init(&w->mutex, NULL);
    pthread_cond_init(&w->work, NULL);
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &old); /* signals belong to the thread that delivers */
    rc = pthread_create(&w->thread, NULL, run, w);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    if (rc == 0) {
        pthread_detach(w->thread);
        return w;
    }
    release(w);
    errno = rc;
    return NULL;

err_after_open:
    esdb_close(w->db);
err_after_alloc:
    free(w);
    return NULL;
}

void es_waker_rest(struct es_waker *w) {
    uint64_t count;

    if (read(w->fd, &count, sizeof count) < 0)
        return; /* it was not set */
}

void es_waker_arm(struct es_waker *w, uint64_t position) {
    pthread_mutex_lock(&w->mutex);
    if (!w->armed) {
        es_waker_rest(w);
        w->armed = true;
        w->position = position;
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
