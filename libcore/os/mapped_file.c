#include "libcore/os/mapped_file.h"

#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/uio.h>

static _Thread_local sigjmp_buf *_Atomic way_back; /* NULL: this thread is not guarded */

/* The fences keep the compiler from moving a read of the mapping out of the guard. */
static void set_way_back(sigjmp_buf *back) {
    atomic_signal_fence(memory_order_seq_cst);
    atomic_store_explicit(&way_back, back, memory_order_relaxed);
    atomic_signal_fence(memory_order_seq_cst);
}

bool es_mapped_guard(void (*run)(void *context), void *context) {
    sigjmp_buf back;
    if (sigsetjmp(back, 0) != 0) { /* saving the signal mask would cost a system call each time */
        set_way_back(NULL);
        es_mapped_allow_faults(); /* the signal was blocked for its handler */
        return false;
    }
    set_way_back(&back);
    run(context);
    set_way_back(NULL);
    return true;
}

struct copying {
    void *to;
    const void *from;
    size_t len;
};

static void copy(void *context) {
    const struct copying *c = context;
    memcpy(c->to, c->from, c->len);
}

bool es_mapped_copy(void *to, const void *from, size_t len) {
    return es_mapped_guard(copy, &(struct copying){to, from, len});
}

void es_mapped_abandon(void) {
    sigjmp_buf *back = way_back;
    if (back)
        siglongjmp(*back, 1);
}

void es_mapped_allow_faults(void) {
    sigset_t bus;
    sigemptyset(&bus);
    sigaddset(&bus, SIGBUS);
    pthread_sigmask(SIG_UNBLOCK, &bus, NULL);
}

/* mincore() is no help: it calls all pages cached if the user may not write the file. */
bool es_is_cached(int fd, uint64_t offset) {
    char byte;
    return preadv2(fd, &(struct iovec){&byte, 1}, 1, (off_t)offset, RWF_NOWAIT) == 1;
}
