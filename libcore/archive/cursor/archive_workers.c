#include "libcore/archive/cursor/archive_workers.h"

#include "libcore/os/thread.h"

/* Returns the link that points to a sifting, or else the end of the queue. */
static struct es_sifting **find_link(struct es_archive_workers *w, const struct es_sifting *s) {
    struct es_sifting **link = &w->queue;
    while (*link && *link != s)
        link = &(*link)->next;
    return link;
}

/* Works without the lock meanwhile. */
static void sift(struct es_archive_workers *w, struct es_sifter *t, struct es_sifting *s) {
    struct es_sifting **link = find_link(w, s);
    assert(s->state == ES_SIFTING_QUEUED);
    if (*link)
        *link = s->next;
    s->state = ES_SIFTING_BEGUN;
    s->kept.may_wait = t != &w->worker[0].sifter; /* only the reader makes room */
    pthread_mutex_unlock(&w->lock);
    es_sift(t, s);
    pthread_mutex_lock(&w->lock);
    s->state = ES_SIFTING_DONE;
    pthread_cond_signal(&w->has_result);
}

static void *work(void *context) {
    struct es_archive_worker *me = context;
    struct es_archive_workers *w = me->shared;
    pthread_mutex_lock(&w->lock);
    while (!w->ends)
        if (w->queue)
            sift(w, &me->sifter, w->queue);
        else
            pthread_cond_wait(&w->has_work, &w->lock);
    pthread_mutex_unlock(&w->lock);
    return NULL;
}

void es_archive_workers_init(struct es_archive_workers *w) {
    *w = (struct es_archive_workers){.threads = 1,
                                     .started = 1,
                                     .lock = PTHREAD_MUTEX_INITIALIZER,
                                     .has_work = PTHREAD_COND_INITIALIZER,
                                     .has_result = PTHREAD_COND_INITIALIZER};
}

void es_archive_workers_release(struct es_archive_workers *w) {
    pthread_mutex_lock(&w->lock);
    w->ends = true;
    pthread_cond_broadcast(&w->has_work);
    pthread_mutex_unlock(&w->lock);
    for (unsigned i = 0; i < w->started; i++) {
        if (i > 0)
            pthread_join(w->worker[i].thread, NULL);
        es_sifter_release(&w->worker[i].sifter);
    }
    w->started = 0;
}

/* Works with as many threads as can be had. */
static void start_another(struct es_archive_workers *w) {
    struct es_archive_worker *another = &w->worker[w->started];
    another->shared = w;
    if (es_thread_start(&another->thread, work, another) == 0)
        w->started++;
    else
        w->threads = w->started;
}

void es_archive_workers_queue(struct es_archive_workers *w, struct es_sifting *s) {
    assert(w->threads <= ES_ARCHIVE_THREADS_MAX && !s->next);
    s->kept.is_in_advance = true;
    if (w->started < w->threads)
        start_another(w);
    pthread_mutex_lock(&w->lock);
    *find_link(w, NULL) = s;
    pthread_cond_signal(&w->has_work);
    pthread_mutex_unlock(&w->lock);
}

void es_archive_workers_wait(struct es_archive_workers *w, struct es_sifting *s) {
    es_spool_need(s->sieve->spool, &s->kept);
    pthread_mutex_lock(&w->lock);
    while (s->state != ES_SIFTING_DONE)
        if (s->state == ES_SIFTING_QUEUED || (w->queue && !es_spool_is_full(s->sieve->spool)))
            sift(w, &w->worker[0].sifter, s->state == ES_SIFTING_QUEUED ? s : w->queue);
        else
            pthread_cond_wait(&w->has_result, &w->lock);
    pthread_mutex_unlock(&w->lock);
}
