/* LD_PRELOAD shim: a machine whose disk is slow, hangs, is full or has an unreadable sector, or whose wall clock is wrong. The
 * file $MACHINE_SWITCHES holds a struct switches, and may be changed at any time (tests/lib/machine.py). */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define EXPORTED __attribute__((visibility("default")))
#define NEXT(name) ((__typeof__(name) *)(intptr_t)dlsym(RTLD_NEXT, #name))

struct switches {
    int64_t hangs;            /* syncs wait */
    int64_t full;             /* no file can grow */
    int64_t skew_s;           /* added to the wall clock */
    int64_t bad_inode;        /* reading this file fails */
    int64_t bad_from, bad_to; /* between these offsets */
    int64_t slow_syncs;       /* so many of a thousand syncs are delayed */
    int64_t slow_others;      /* and so many of a thousand other calls */
    int64_t delay_min_ms, delay_max_ms;
    _Atomic uint64_t seed;   /* advanced by all processes of the machine */
    _Atomic int64_t delayed; /* counts the calls */
};

static struct switches none;
static volatile struct switches *switches = &none;

__attribute__((constructor)) static void map_switches(void) {
    const char *path = getenv("MACHINE_SWITCHES");
    if (!path)
        return;
    int fd = open(path, O_RDWR | O_CLOEXEC);
    void *at = mmap(NULL, sizeof *switches, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (at == MAP_FAILED)
        abort();
    close(fd);
    switches = at;
}

static int fail(int code) {
    errno = code;
    return -1;
}

/* The generator is SplitMix64, whose state takes a single atomic addition. */
static int64_t random_below(int64_t limit) {
    const uint64_t step = 0x9e3779b97f4a7c15;
    uint64_t x = atomic_fetch_add(&switches->seed, step) + step;
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9;
    x = (x ^ x >> 27) * 0x94d049bb133111eb;
    return (int64_t)((x ^ x >> 31) % (uint64_t)limit);
}

/* Short delays are more frequent than long ones. As with a real disk, a caught signal does not shorten them. */
static void delay_some(int64_t per_thousand) {
    if (per_thousand == 0 || random_below(1000) >= per_thousand)
        return;
    int64_t least = switches->delay_min_ms, part = random_below(1001);
    int64_t ms = least + (switches->delay_max_ms - least) * part * part / 1000000;
    struct timespec left = {.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000 * 1000000)};
    switches->delayed++;
    while (clock_nanosleep(CLOCK_MONOTONIC, 0, &left, &left) == EINTR)
        continue;
}

static void wait_for_disk(void) {
    delay_some(switches->slow_syncs);
    while (switches->hangs)
        usleep(10000);
}

static bool lacks_space(int fd, off_t end) {
    struct stat st;
    return switches->full && fstat(fd, &st) == 0 && end > st.st_size;
}

static bool meets_bad_sector(int fd, off_t from, off_t to) {
    struct stat st;
    return from < switches->bad_to && to > switches->bad_from && fstat(fd, &st) == 0 &&
           (int64_t)st.st_ino == switches->bad_inode;
}

EXPORTED int fsync(int fd) {
    wait_for_disk();
    return NEXT(fsync)(fd);
}

EXPORTED int fdatasync(int fd) {
    wait_for_disk();
    return NEXT(fdatasync)(fd);
}

EXPORTED int fallocate(int fd, int mode, off_t at, off_t len) {
    delay_some(switches->slow_others);
    return lacks_space(fd, at + len) ? fail(ENOSPC) : NEXT(fallocate)(fd, mode, at, len);
}

EXPORTED ssize_t pwrite(int fd, const void *bytes, size_t len, off_t at) {
    delay_some(switches->slow_others);
    return lacks_space(fd, at + (off_t)len) ? fail(ENOSPC) : NEXT(pwrite)(fd, bytes, len, at);
}

EXPORTED ssize_t pread(int fd, void *bytes, size_t len, off_t at) {
    delay_some(switches->slow_others);
    return meets_bad_sector(fd, at, at + (off_t)len) ? fail(EIO) : NEXT(pread)(fd, bytes, len, at);
}

EXPORTED int renameat(int from_dir, const char *from, int to_dir, const char *to) {
    delay_some(switches->slow_others);
    return NEXT(renameat)(from_dir, from, to_dir, to);
}

EXPORTED int unlinkat(int dir, const char *name, int flags) {
    delay_some(switches->slow_others);
    return NEXT(unlinkat)(dir, name, flags);
}

EXPORTED int clock_gettime(clockid_t which, struct timespec *out) {
    static int (*_Atomic real)(clockid_t, struct timespec *); /* called too often to look it up each time */
    if (!real)
        real = NEXT(clock_gettime);
    int rc = real(which, out);
    if (rc == 0 && (which == CLOCK_REALTIME || which == CLOCK_REALTIME_COARSE))
        out->tv_sec += (time_t)switches->skew_s;
    return rc;
}
