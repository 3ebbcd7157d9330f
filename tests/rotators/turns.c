/* turns.c: linked into esdb-append by link.mk, so that the simulation supplies its clocks and the status of the logs, and takes
 * turns with it. See importer.py for the other side.
 *
 * Descriptor 3 is a file with a struct shared. To give up its turn, the importer writes the byte 1 and a line to standard
 * error, and waits for a byte from descriptor 4. */
#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define SHARED_FD 3
#define RESUME_FD 4
#define LOGS "logs" /* the paths of all logs contain this */
#define FILES_MAX 2000
#define FDS_MAX 1024

struct file {
    uint64_t real_inode, inode, born_us, modified_us, changed_us;
};

static struct shared {
    uint64_t now_us;
    uint64_t calls_left; /* the call on a log that brings this to 0 gives up the turn first */
    uint64_t count;
    struct file files[FILES_MAX];
} *shared;

static _Atomic char is_log[FDS_MAX];

#define WRAPPED(type, name, ...)     \
    type __real_##name(__VA_ARGS__); \
    type __wrap_##name(__VA_ARGS__)
WRAPPED(int, clock_gettime, clockid_t, struct timespec *);
WRAPPED(int, pthread_cond_clockwait, pthread_cond_t *, pthread_mutex_t *, clockid_t, const struct timespec *);
WRAPPED(int, pthread_cond_timedwait, pthread_cond_t *, pthread_mutex_t *, const struct timespec *);
WRAPPED(int, poll, struct pollfd *, nfds_t, int);
WRAPPED(DIR *, opendir, const char *);
WRAPPED(int, statx, int, const char *, int, unsigned, struct statx *);
WRAPPED(int, open, const char *, int, ...);
WRAPPED(int, close, int);
WRAPPED(ssize_t, pread, int, void *, size_t, off_t);

__attribute__((constructor)) static void map_shared(void) {
    shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, SHARED_FD, 0);
    if (shared == MAP_FAILED) {
        fputs("only tests/rotators/run can start this program\n", stderr);
        _exit(2);
    }
}

static void give_turn(const char *call, const char *argument) {
    char go;

    dprintf(STDERR_FILENO, "\1%s %s\n", call, argument);
    if (read(RESUME_FD, &go, 1) != 1)
        _exit(2);
}

static void count_call(const char *call, const char *path) {
    if (shared->calls_left > 0 && --shared->calls_left == 0)
        give_turn(call, path);
}

static int is_log_path(const char *path) {
    return strstr(path, LOGS) != NULL;
}

static int is_log_fd(int fd) {
    return fd >= 0 && fd < FDS_MAX && is_log[fd];
}

int __wrap_clock_gettime(clockid_t clock, struct timespec *out) {
    if (!shared)
        return __real_clock_gettime(clock, out);
    *out = (struct timespec){(time_t)(shared->now_us / 1000000), (long)(shared->now_us % 1000000 * 1000)};
    return 0;
}

/* The importer's threads wait for each other in real time. */
int __wrap_pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex, const struct timespec *until) {
    struct timespec t;

    __real_clock_gettime(CLOCK_MONOTONIC, &t);
    int64_t us = (t.tv_sec + until->tv_sec) * 1000000 + (t.tv_nsec + until->tv_nsec) / 1000 - (int64_t)shared->now_us;

    t = us < 0 ? t : (struct timespec){us / 1000000, us % 1000000 * 1000};
    return __real_pthread_cond_clockwait(cond, mutex, CLOCK_MONOTONIC, &t);
}

int __wrap_pthread_cond_clockwait(pthread_cond_t *cond, pthread_mutex_t *mutex, clockid_t clock,
                                  const struct timespec *until) {
    (void)clock;
    return __wrap_pthread_cond_timedwait(cond, mutex, until);
}

int __wrap_poll(struct pollfd *fds, nfds_t count, int ms) {
    char text[16];

    if (count > 0)
        return __real_poll(fds, count, ms);
    snprintf(text, sizeof text, "%d", ms);
    give_turn("sleep", text);
    return 0;
}

DIR *__wrap_opendir(const char *path) {
    if (is_log_path(path))
        count_call("opendir", path);
    return __real_opendir(path);
}

static struct statx_timestamp timestamp(uint64_t us) {
    return (struct statx_timestamp){.tv_sec = (int64_t)(us / 1000000), .tv_nsec = (uint32_t)(us % 1000000 * 1000)};
}

int __wrap_statx(int fd, const char *path, int flags, unsigned mask, struct statx *out) {
    if (is_log_path(path) || is_log_fd(fd))
        count_call("statx", path);
    int rc = __real_statx(fd, path, flags, mask, out);

    for (uint64_t i = shared->count; rc == 0 && S_ISREG(out->stx_mode) && i-- > 0;) {
        const struct file *f = &shared->files[i];

        if (f->real_inode != out->stx_ino)
            continue;
        out->stx_ino = f->inode;
        out->stx_mask |= STATX_BTIME;
        out->stx_btime = timestamp(f->born_us);
        out->stx_mtime = timestamp(f->modified_us);
        out->stx_ctime = timestamp(f->changed_us);
        break;
    }
    return rc;
}

int __wrap_open(const char *path, int flags, ...) {
    va_list args;

    va_start(args, flags);
    mode_t mode = flags & O_CREAT || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(args, mode_t) : 0;

    va_end(args);
    if (is_log_path(path))
        count_call("open", path);
    int fd = __real_open(path, flags, mode);

    if (fd >= 0 && fd < FDS_MAX)
        is_log[fd] = (char)is_log_path(path);
    return fd;
}

int __wrap_close(int fd) {
    if (is_log_fd(fd))
        is_log[fd] = 0;
    return __real_close(fd);
}

ssize_t __wrap_pread(int fd, void *at, size_t len, off_t offset) {
    if (is_log_fd(fd))
        count_call("pread", "");
    return __real_pread(fd, at, len, offset);
}
