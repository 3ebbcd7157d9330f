#include "libcore/import/sealer.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>

#include "libcore/base/memory_budget.h"

#define BESIDE_IMPORT (96u << 20) /* for indexing a segment while the import keeps its batches and versions */

struct es_sealer {
    esdb *db; /* a separate handle, because each thread needs its own */
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t work;
    bool poked, is_idle, closing;
};

/* Failures are ignored: indexes can be built later, by the next process that seals. If memory is lacking, the next attempt
 * waits until the import pauses or ends. */
static void *run(void *context) {
    struct es_sealer *s = context;
    bool closing = false, lacks_memory = !es_memory_grants(BESIDE_IMPORT);

    while (!closing) {
        pthread_mutex_lock(&s->mutex);
        while (!s->poked && !s->closing)
            pthread_cond_wait(&s->work, &s->mutex);
        s->poked = false;
        closing = s->closing;
        bool is_alone = closing || s->is_idle;
        pthread_mutex_unlock(&s->mutex);
        if (is_alone || !lacks_memory)
            lacks_memory = esdb_seal(s->db, NULL) == -ENOMEM;
    }
    return NULL;
}

struct es_sealer *es_sealer_start(const esdb *db) {
    struct es_sealer *s = calloc(1, sizeof *s);

    if (!s)
        return NULL;
    if (esdb_open(esdb_path(db), ESDB_APPEND, &s->db, NULL) != 0) {
        free(s);
        return NULL;
    }
    pthread_mutex_init(&s->mutex, NULL);
    pthread_cond_init(&s->work, NULL);
    if (pthread_create(&s->thread, NULL, run, s) != 0) {
        esdb_close(s->db);
        free(s);
        return NULL;
    }
    return s;
}

void es_sealer_poke(struct es_sealer *s, bool is_idle) {
    pthread_mutex_lock(&s->mutex);
    s->poked = true;
    s->is_idle = is_idle;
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
