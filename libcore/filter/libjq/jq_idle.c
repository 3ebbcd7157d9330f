#include "libcore/filter/libjq/jq_idle.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>

#include "format/text/compare.h"
#include "libcore/os/clock.h"

#define UNUSED_MS 300000u /* such as the programs of earlier schemas; they end when another helper is offered */

struct idle {
    struct es_buffer key;
    struct es_process process;
    uint64_t since_ms;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct idle idle[ES_JQ_IDLE_MAX]; /* oldest first */
static unsigned count;
static atomic_uint stores;
static atomic_bool watches_forks; /* until then the mutex is not used, and there are no helpers */

static struct es_process remove_at(unsigned i) {
    assert(i < count);
    struct es_process process = idle[i].process;
    es_buffer_release(&idle[i].key);
    count--;
    memmove(idle + i, idle + i + 1, (count - i) * sizeof *idle);
    return process;
}

static void end_at(unsigned i) {
    struct es_process process = remove_at(i);
    es_process_release(&process);
}

static void lock(void) {
    pthread_mutex_lock(&mutex);
}

static void unlock(void) {
    pthread_mutex_unlock(&mutex);
}

/* In a forked child, this only closes descriptors. */
static void clear_and_unlock(void) {
    while (count > 0)
        end_at(count - 1);
    unlock();
}

static void watch_forks(void) {
    watches_forks = pthread_atfork(lock, unlock, clear_and_unlock) == 0;
}

/* The newest, so that those which a burst has left behind grow old. */
static bool take_newest(struct esdb_text key, struct es_process *out) {
    lock();
    unsigned end = count;
    while (end > 0 && !fmt_text_equal(es_buffer_text(&idle[end - 1].key), key))
        end--;
    if (end > 0)
        *out = remove_at(end - 1);
    unlock();
    return end > 0;
}

bool es_jq_idle_take(struct esdb_text key, struct es_process *out) {
    for (struct es_process process; watches_forks && take_newest(key, &process);) {
        char byte;
        if (es_socket_receive(process.fd, &byte, 1) == -EAGAIN) {
            *out = process;
            return true;
        }
        es_process_release(&process); /* it was killed, or speaks without being asked */
    }
    return false;
}

static void make_room(uint64_t now_ms) {
    while (count > 0 && now_ms - idle[0].since_ms > UNUSED_MS)
        end_at(0);
    if (count == ES_JQ_IDLE_MAX) /* any one: where programs take turns, the oldest is needed next */
        end_at((unsigned)(es_monotonic_us() % count));
}

void es_jq_idle_offer(struct es_buffer *key, struct es_process *process) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, watch_forks);
    if (!watches_forks || !es_process_is_ours(process))
        return;
    lock();
    if (stores > 0) {
        uint64_t now_ms = es_coarse_ms();
        make_room(now_ms);
        idle[count++] = (struct idle){*key, *process, now_ms};
        *key = (struct es_buffer){0};
        *process = (struct es_process){.fd = -1, .pidfd = -1};
    }
    unlock();
}

/* Also at exit: they would end by themselves, but the first process of a container may never collect them. */
__attribute__((destructor)) void es_jq_idle_end_all(void) {
    if (!watches_forks)
        return;
    lock();
    clear_and_unlock();
}

void es_jq_idle_store_opened(void) {
    stores++;
}

void es_jq_idle_store_closed(void) {
    assert(stores > 0);
    if (--stores == 0)
        es_jq_idle_end_all();
}
