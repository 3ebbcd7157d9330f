/* archive_workers.h: threads that sift archives (archive_sieve.h) in the order in which they were queued, each with a helper of its
 * own. The reader's thread is one of them: it sifts while it would otherwise wait. */
#ifndef ES_ARCHIVE_WORKERS_H
#define ES_ARCHIVE_WORKERS_H

#include "libcore/archive/cursor/archive_sieve.h"

#define ES_ARCHIVE_THREADS_MAX 8u /* more only wait for the reader, and each holds archives in memory */

struct es_archive_workers {
    struct es_archive_worker {
        struct es_archive_workers *shared;
        struct es_sifter sifter;
        pthread_t thread;
    } worker[ES_ARCHIVE_THREADS_MAX];
    unsigned threads, started; /* both include the reader's own, worker[0] */
    pthread_mutex_t lock;
    pthread_cond_t has_work, has_result;
    struct es_sifting *queue; /* under the lock, like the states of siftings */
    bool ends;
};

/* Begins with the reader's thread alone. The structure must not move. */
void es_archive_workers_init(struct es_archive_workers *w);

/* Waits for the siftings that have begun, and forgets the others. */
void es_archive_workers_release(struct es_archive_workers *w);

/* Borrows the sifting until it was waited for. */
void es_archive_workers_queue(struct es_archive_workers *w, struct es_sifting *s);

/* Returns when the sifting is done, whether or not it was queued. */
void es_archive_workers_wait(struct es_archive_workers *w, struct es_sifting *s);

#endif
