#include "libcore/os/clock.h"

#include <time.h>

static uint64_t clock_ns(clockid_t which) {
    struct timespec t;
    clock_gettime(which, &t);
    return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

uint64_t es_clock_us(void) {
    return clock_ns(CLOCK_REALTIME) / 1000;
}

uint64_t es_monotonic_ms(void) {
    return clock_ns(CLOCK_MONOTONIC) / 1000000;
}

uint64_t es_monotonic_us(void) {
    return clock_ns(CLOCK_MONOTONIC) / 1000;
}

uint64_t es_monotonic_ns(void) {
    return clock_ns(CLOCK_MONOTONIC);
}

uint64_t es_boottime_ms(void) {
    return clock_ns(CLOCK_BOOTTIME) / 1000000;
}

uint64_t es_coarse_ms(void) {
    return clock_ns(CLOCK_MONOTONIC_COARSE) / 1000000;
}

void es_sleep_ms(int ms) {
    struct timespec t = {ms / 1000, (long)(ms % 1000) * 1000000};
    nanosleep(&t, NULL);
}
