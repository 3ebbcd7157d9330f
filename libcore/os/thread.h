/* thread.h: starting a thread that takes no signals, which belong to the threads of the program, and waiting in it. */
#ifndef ES_OS_THREAD_H
#define ES_OS_THREAD_H

#include <pthread.h>
#include <signal.h>

#include "libcore/os/clock.h"

/* 0 or -errno. */
static inline int es_thread_start(pthread_t *out, void *(*run)(void *context), void *context) {
    sigset_t all, old;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &old);
    int error = pthread_create(out, NULL, run, context);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    return -error;
}

/* Like pthread_cond_wait(), but returns ETIMEDOUT when es_monotonic_ms() has reached until_ms. */
static inline int es_thread_wait(pthread_cond_t *cond, pthread_mutex_t *mutex, uint64_t until_ms) {
    struct timespec until = {(time_t)(until_ms / 1000), (long)(until_ms % 1000) * 1000000};
    return pthread_cond_clockwait(cond, mutex, CLOCK_MONOTONIC, &until);
}

#endif
