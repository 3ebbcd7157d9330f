#include "cmd/helpers/jq/time_limit.h"

#include <signal.h>
#include <stdatomic.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#include "libcore/filter/libjq/jq_wire.h"

#define TICK_US 10000
#define TICKS_PER_REPORT 10u

static _Atomic uint64_t new_limit_ms; /* of work that began after the last tick; 0: none did */
static _Atomic uint64_t deadline_ms = UINT64_MAX;
static atomic_uint ticks;

static void on_tick(int signal_number) {
    struct timespec used = {0};

    (void)signal_number;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used);
    uint64_t used_ms = (uint64_t)used.tv_sec * 1000 + (uint64_t)used.tv_nsec / 1000000;
    uint64_t limit_ms = atomic_exchange(&new_limit_ms, 0);

    if (limit_ms > 0)
        deadline_ms = used_ms + limit_ms;
    if (used_ms > deadline_ms)
        _exit(ES_JQ_EXIT_TIMEOUT);
    ticks++;
}

void time_limit_init(void) {
    struct sigaction action = {.sa_handler = on_tick, .sa_flags = SA_RESTART};
    struct itimerval timer = {.it_interval.tv_usec = TICK_US, .it_value.tv_usec = TICK_US};

    sigaction(SIGPROF, &action, NULL);
    setitimer(ITIMER_PROF, &timer, NULL);
}

void time_limit_set(uint64_t ms) {
    atomic_store_explicit(&new_limit_ms, ms, memory_order_relaxed);
}

bool time_limit_is_report_due(void) {
    if (ticks < TICKS_PER_REPORT)
        return false;
    ticks = 0;
    return true;
}
