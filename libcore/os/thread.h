/* thread.h: starting a thread that takes no signals, which belong to the threads of the program. */
#ifndef ES_OS_THREAD_H
#define ES_OS_THREAD_H

#include <pthread.h>
#include <signal.h>

/* 0 or -errno. */
static inline int es_thread_start(pthread_t *out, void *(*run)(void *context), void *context) {
    sigset_t all, old;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &old);
    int error = pthread_create(out, NULL, run, context);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    return -error;
}

#endif
