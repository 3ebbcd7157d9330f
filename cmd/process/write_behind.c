#include "cmd/process/write_behind.h"

#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include "libcore/os/read_budget.h"

#define STACK_SIZE (256u << 10)

static sem_t begun, ended;
static enum { NOT_STARTED, UNAVAILABLE, IDLE, WRITING } state;
static struct esdb_text rest; /* belongs to the thread from `begun` to `ended` */

static void *work(void *unused) {
    for (;; sem_post(&ended)) {
        while (sem_wait(&begun) != 0)
            ;
        ssize_t n = write(STDOUT_FILENO, rest.at, rest.len);
        if (n > 0)
            rest = (struct esdb_text){rest.at + n, rest.len - (size_t)n};
    }
    return unused;
}

static bool is_worthwhile(void) {
    struct stat output, messages;
    if (fstat(STDOUT_FILENO, &output) == 0 && fstat(STDERR_FILENO, &messages) == 0 &&
        messages.st_dev == output.st_dev && messages.st_ino == output.st_ino)
        return false; /* a message could land within a line */
    return es_read_budget(1, true).has_spare_core;
}

static bool start(void) {
    pthread_attr_t attributes;
    pthread_t thread;
    sigset_t all, before;
    sem_init(&begun, 0, 0);
    sem_init(&ended, 0, 0);
    sigfillset(&all); /* SIGPIPE comes when the caller tries again */
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, STACK_SIZE);
    int rc = pthread_create(&thread, &attributes, work, NULL);
    pthread_attr_destroy(&attributes);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return rc == 0;
}

bool cmd_write_behind(struct esdb_text bytes) {
    if (state == NOT_STARTED && !(is_worthwhile() && start()))
        state = UNAVAILABLE;
    if (state == UNAVAILABLE)
        return false;
    rest = bytes;
    state = WRITING;
    sem_post(&begun);
    return true;
}

struct esdb_text cmd_write_behind_wait(void) {
    if (state != WRITING)
        return (struct esdb_text){0};
    while (sem_wait(&ended) != 0)
        ;
    state = IDLE;
    return rest;
}
