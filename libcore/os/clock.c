#include "libcore/os/clock.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "libcore/os/descriptors.h"

static int64_t boottime_offset_ms;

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

/* The file has a line "boottime SECONDS NANOSECONDS", unless the kernel has no time namespaces. */
static void read_boottime_offset(void) {
    char text[128] = "";
    const int fd = es_above_stdio(open("/proc/self/timens_offsets", O_RDONLY | O_CLOEXEC));
    if (fd < 0)
        return;
    char *at = read(fd, text, sizeof text - 1) > 0 ? strstr(text, "boottime") : NULL;
    close(fd);
    if (!at)
        return;
    const int64_t seconds = strtoll(at + strlen("boottime"), &at, 10);
    boottime_offset_ms = seconds * 1000 + strtoll(at, NULL, 10) / 1000000;
}

uint64_t es_machine_ms(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, read_boottime_offset);
    return es_boottime_ms() - (uint64_t)boottime_offset_ms;
}

uint64_t es_coarse_ms(void) {
    return clock_ns(CLOCK_MONOTONIC_COARSE) / 1000000;
}

void es_sleep_ms(int ms) {
    struct timespec t = {ms / 1000, (long)(ms % 1000) * 1000000};
    nanosleep(&t, NULL);
}
