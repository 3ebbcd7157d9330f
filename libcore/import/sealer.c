#include "libcore/import/sealer.h"

#include <pthread.h>
#include <stdlib.h>

#include "libcore/base/warning.h"
#include "libcore/index/replaced_files.h"
#include "libcore/os/thread.h"
#include "libcore/store/store.h"

struct es_sealer {
    esdb *db; /* a separate handle, because each thread needs its own */
    pthread_t thread;
    struct es_audience *audience; /* of the thread that started it */
    pthread_mutex_t mutex;
    pthread_cond_t work;
    bool poked, closing;
};

/* Failures are ignored: indexes can be built later, by the next process that seals. */
static void *run(void *context) {
    struct es_sealer *s = context;
    bool closing = false;

    es_audience_swap(s->audience);
    while (!closing) {
        pthread_mutex_lock(&s->mutex);
        while (!s->poked && !s->closing)
            if (es_thread_wait(&s->work, &s->mutex, es_monotonic_ms() + ES_RELEASE_MS) != 0)
                es_release_replaced(s->db);
        s->poked = false;
        closing = s->closing;
        pthread_mutex_unlock(&s->mutex);
        (void)esdb_seal(s->db, NULL);
    }
    return NULL;
}

struct es_sealer *es_sealer_start(const esdb *db) {
    struct es_sealer *s = calloc(1, sizeof *s);

    if (!s)
        return NULL;
    if (es_open(esdb_path(db), ESDB_APPEND, &s->db, NULL) != 0) {
        free(s);
        return NULL;
    }
    s->audience = es_audience();
    pthread_mutex_init(&s->mutex, NULL);
    pthread_cond_init(&s->work, NULL);
    if (pthread_create(&s->thread, NULL, run, s) != 0) {
        esdb_close(s->db);
        free(s);
        return NULL;
    }
    return s;
}

void es_sealer_poke(struct es_sealer *s) {
    pthread_mutex_lock(&s->mutex);
    s->poked = true;
    pthread_cond_signal(&s->work);
    pthread_mutex_unlock(&s->mutex);
}

void es_sealer_stop(struct es_sealer *s) {
    if (!s)
        return;
    pthread_mutex_lock(&s->mutex);
    s->closing = true;
    pthread_cond_signal(&s->work);
    pthread_mutex_unlock(&s->mutex);
    pthread_join(s->thread, NULL);
    esdb_close(s->db);
    pthread_mutex_destroy(&s->mutex);
    pthread_cond_destroy(&s->work);
    free(s);
}
