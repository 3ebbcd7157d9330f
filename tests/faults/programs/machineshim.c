/* LD_PRELOAD shim: a machine whose disk hangs, is full or has an unreadable sector, or whose wall clock is wrong. The
 * file $MACHINE_SWITCHES holds a struct switches, and may be changed at any time (tests/lib/machine.py). */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdint.h>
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
};

static const struct switches none;
static const volatile struct switches *switches = &none;

__attribute__((constructor)) static void map_switches(void) {
    const char *path = getenv("MACHINE_SWITCHES");
    if (!path)
        return;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    void *at = mmap(NULL, sizeof *switches, PROT_READ, MAP_SHARED, fd, 0);
    if (at == MAP_FAILED)
        abort();
    close(fd);
    switches = at;
}

static int fail(int code) {
    errno = code;
    return -1;
}

static void wait_for_disk(void) {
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
    return lacks_space(fd, at + len) ? fail(ENOSPC) : NEXT(fallocate)(fd, mode, at, len);
}

EXPORTED ssize_t pwrite(int fd, const void *bytes, size_t len, off_t at) {
    return lacks_space(fd, at + (off_t)len) ? fail(ENOSPC) : NEXT(pwrite)(fd, bytes, len, at);
}

EXPORTED ssize_t pread(int fd, void *bytes, size_t len, off_t at) {
    return meets_bad_sector(fd, at, at + (off_t)len) ? fail(EIO) : NEXT(pread)(fd, bytes, len, at);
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
