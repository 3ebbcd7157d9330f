/* The first lines of a process are written at once, so a short-lived tool needs no thread. Later ones are collected, and
 * written by a timer thread or when the buffer is full: two system calls of their own would cost an append too much. */
#include "libcore/os/telemetry_sink.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "format/text/compare.h"
#include "libcore/os/c_locale.h"
#include "libcore/os/calls.h"
#include "libcore/os/descriptors.h"
#include "libcore/os/sanitizers.h"

#define DIRECT_LINES 16u
#define TICK_MS 50u
#define IDLE_TICKS 20u  /* without a line, after which the timer sleeps until the next one */
#define REOPEN_MS 1000u /* follows a rotated file or a restarted collector */
#define TIMER_STACK (256u << 10)

enum target { TO_FILE, TO_SOCKET, TO_STDERR };
enum transport { BY_FILE, BY_PIPE, BY_STREAM, BY_DATAGRAM };

/* A descriptor of the destination. */
struct channel {
    bool is_open;
    int fd;
    enum transport transport;
    dev_t device; /* of fd: a program that closes all descriptors may get the same number for another file */
    ino_t inode;
    uint64_t opened_ms; /* of the last attempt */
};

static struct {
    enum target target;
    char path[PATH_MAX];    /* absolute for a file: the process may change its directory */
    struct channel channel; /* the timer may have another one */
    bool torn;              /* the beginning of the first buffered line was written, */
    struct channel torn_in; /* to this file */
    uint64_t lines;
    _Atomic uint64_t dropped;
    bool was_rotated; /* the timer has found another file, and `channel` still keeps the old one */
    bool has_timer, timer_sleeps, finished;
    pthread_t timer;
    size_t len;
    char buffer[64 << 10];
} out;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t wake = PTHREAD_COND_INITIALIZER;

/* ---- opening ---- */

static int connect_as(int type) {
    struct sockaddr_un a = {.sun_family = AF_UNIX};
    size_t len = strlen(out.path);
    if (len >= sizeof a.sun_path)
        return -ENAMETOOLONG;
    memcpy(a.sun_path, out.path, len);
    int fd = es_above_stdio(socket(AF_UNIX, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    if (fd >= 0 && connect(fd, (struct sockaddr *)&a, sizeof a) == 0)
        return fd;
    int rc = -errno;
    if (fd >= 0)
        close(fd);
    return rc;
}

static int open_file(const char *path, int flags) {
    int fd = es_above_stdio(open(path, flags | O_WRONLY | O_APPEND | O_NONBLOCK | O_NOCTTY | O_CLOEXEC, 0666));
    return fd < 0 ? -errno : fd;
}

/* A pipe or terminal is opened again, because O_NONBLOCK must not affect its other users. */
static int open_stderr(void) {
    struct stat st;
    if (fcntl(STDERR_FILENO, F_GETFD) != 0 || fstat(STDERR_FILENO, &st) != 0)
        return -EBADF; /* it was closed; with close-on-exec, it may be another file of the program by now */
    int fd = S_ISFIFO(st.st_mode) || S_ISCHR(st.st_mode) ? open_file("/proc/self/fd/2", 0) : -1;
    if (fd < 0 && (fd = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, ES_STDIO_COUNT)) < 0)
        return -errno;
    return fd;
}

static int open_target(void) {
    if (out.target != TO_SOCKET)
        return out.target == TO_FILE ? open_file(out.path, O_CREAT) : open_stderr();
    int fd = connect_as(SOCK_STREAM);
    return fd == -EPROTOTYPE ? connect_as(SOCK_DGRAM) : fd;
}

static enum transport transport_of(int fd, const struct stat *st) {
    int type;
    if (!S_ISSOCK(st->st_mode))
        return S_ISREG(st->st_mode) ? BY_FILE : BY_PIPE;
    return getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &(socklen_t){sizeof type}) == 0 && type == SOCK_STREAM
               ? BY_STREAM
               : BY_DATAGRAM;
}

static size_t first_line(const char *at, size_t len) {
    return (size_t)((const char *)memchr(at, '\n', len) - at) + 1;
}

static void consume(size_t len) {
    out.torn = out.buffer[len - 1] != '\n';
    memmove(out.buffer, out.buffer + len, out.len -= len);
}

/* Keeps the old descriptor if there is no new one. */
static int reopen(struct channel *c) {
    struct stat st;
    int fd = open_target();
    c->opened_ms = es_monotonic_ms();
    if (fd < 0)
        return fd;
    if (fstat(fd, &st) != 0) {
        close(fd);
        return -EIO;
    }
    if (c->is_open)
        close(c->fd);
    c->is_open = true;
    c->fd = fd;
    c->transport = transport_of(fd, &st);
    c->device = st.st_dev;
    c->inode = st.st_ino;
    return 0;
}

/* Returns whether the file ends within a line, as it does if its disk was full when an earlier process ended. */
static bool ends_torn(const struct channel *c) {
    struct stat st;
    char last;
    if (fstat(c->fd, &st) != 0 || st.st_size == 0)
        return false;
    int fd = es_above_stdio(open(out.path, O_RDONLY | O_NONBLOCK | O_CLOEXEC));
    if (fd < 0)
        return false;
    /* The size may be that of a write in progress; unlike fstat(), SEEK_HOLE waits for it. */
    bool is_torn =
        pread(fd, &last, 1, st.st_size - 1) == 1 && last != '\n' && lseek(fd, st.st_size - 1, SEEK_HOLE) == st.st_size;
    close(fd);
    return is_torn;
}

static bool is_to_file(const struct channel *c) {
    return out.target == TO_FILE && c->transport == BY_FILE;
}

static bool is_ready(struct channel *c) {
    struct stat st;
    if (c->is_open && (fstat(c->fd, &st) != 0 || st.st_dev != c->device || st.st_ino != c->inode))
        c->is_open = false;
    if ((!c->is_open || is_to_file(c)) && es_monotonic_ms() - c->opened_ms >= REOPEN_MS)
        reopen(c);
    return c->is_open;
}

/* ---- writing ---- */

/* write(2) without the signals for a closed pipe and for the file size limit. */
static ssize_t write_quietly(int fd, const char *at, size_t len) {
    sigset_t fatal, before;
    sigemptyset(&fatal);
    sigaddset(&fatal, SIGPIPE);
    sigaddset(&fatal, SIGXFSZ);
    pthread_sigmask(SIG_BLOCK, &fatal, &before);
    ssize_t n = write(fd, at, len);
    if (n < 0)
        n = -errno;
    if (n == -EPIPE || n == -EFBIG)
        sigtimedwait(&fatal, NULL, &(struct timespec){0});
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return n;
}

/* Writes the first of these lines, or several. Returns the number of bytes, or -errno. */
static ssize_t write_some(const struct channel *c, const char *at, size_t len) {
    if (c->transport == BY_FILE)
        return write_quietly(c->fd, at, len);
    if (c->transport == BY_PIPE) {
        if (len > ES_TELEMETRY_LINE_MAX)
            len = (size_t)((const char *)memrchr(at, '\n', ES_TELEMETRY_LINE_MAX) - at) + 1;
        return poll(&(struct pollfd){c->fd, POLLOUT, 0}, 1, 0) == 1 ? write_quietly(c->fd, at, len) : -EAGAIN;
    }
    ssize_t n = send(c->fd, at, c->transport == BY_DATAGRAM ? first_line(at, len) : len, MSG_DONTWAIT | MSG_NOSIGNAL);
    return n < 0 ? -errno : n;
}

static void flush(struct channel *c) {
    size_t done = 0;
    ssize_t n = 0;
    if (out.len == 0 || !is_ready(c))
        return;
    if (out.torn && (c->device != out.torn_in.device || c->inode != out.torn_in.inode)) {
        consume(first_line(out.buffer, out.len));
        out.dropped++;
    }
    while (done < out.len && (n = write_some(c, out.buffer + done, out.len - done)) > 0)
        done += (size_t)n;
    if (done > 0) {
        consume(done);
        out.torn_in = *c;
    }
    if (n < 0 && n != -EAGAIN && out.target == TO_SOCKET) {
        close(c->fd);
        c->is_open = false;
    }
}

/* The kernel counts references in every call with a descriptor once threads share the table of descriptors, which would
 * slow down the whole program. So a timer that can open the file itself takes an empty table. */
static bool leave_descriptors(void) {
#if ES_THREAD_SANITIZER /* it assumes that all threads have the same table */
    return false;
#else
    return is_to_file(&out.channel) && access(out.path, W_OK) == 0 && close_range(0, ~0u, CLOSE_RANGE_UNSHARE) == 0;
#endif
}

static void *tick(void *unused) {
    struct channel own = {0}, *c = &out.channel;
    (void)unused;
    pthread_mutex_lock(&lock);
    if (leave_descriptors())
        reopen(c = &own);
    for (unsigned idle = 0; !out.finished;) {
        uint64_t due_ms = es_monotonic_ms() + TICK_MS;
        struct timespec due = {(time_t)(due_ms / 1000), (long)(due_ms % 1000) * 1000000};
        out.timer_sleeps = idle >= IDLE_TICKS;
        if (out.timer_sleeps)
            pthread_cond_wait(&wake, &lock);
        else
            pthread_cond_clockwait(&wake, &lock, CLOCK_MONOTONIC, &due);
        idle = out.len > 0 ? 0 : idle + 1;
        flush(c);
        out.was_rotated = c->inode != out.channel.inode;
    }
    pthread_mutex_unlock(&lock);
    return NULL;
}

static bool start_timer(void) {
    pthread_attr_t attributes;
    sigset_t all, before;
    sigfillset(&all); /* the program's signals are not for this thread */
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, TIMER_STACK);
    int rc = pthread_create(&out.timer, &attributes, tick, NULL);
    pthread_attr_destroy(&attributes);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return rc == 0;
}

void es_telemetry_write(const char *line, size_t len) {
    int saved = errno;
    pthread_mutex_lock(&lock);
    if (len <= sizeof out.buffer - out.len) {
        memcpy(out.buffer + out.len, line, len);
        out.len += len;
    } else {
        out.dropped++;
    }
    if (out.was_rotated)
        is_ready(&out.channel);
    out.was_rotated = false;
    bool is_filled = out.len >= sizeof out.buffer / 2 && out.len - len < sizeof out.buffer / 2;
    if (!out.has_timer || is_filled)
        flush(&out.channel);
    if (!out.has_timer && !out.finished && (++out.lines >= DIRECT_LINES || out.len > 0))
        out.has_timer = start_timer();
    if (out.timer_sleeps)
        pthread_cond_signal(&wake);
    pthread_mutex_unlock(&lock);
    errno = saved;
}

uint64_t es_telemetry_dropped(void) {
    return atomic_load_explicit(&out.dropped, memory_order_relaxed);
}

/* ---- start and end of the process ---- */

/* A signal handler that ends the process may have interrupted the holder of the lock. */
static bool lock_briefly(void) {
    struct timespec due;
    clock_gettime(CLOCK_REALTIME, &due);
    due.tv_sec++;
    return pthread_mutex_timedlock(&lock, &due) == 0;
}

void es_telemetry_flush(void) {
    if (!lock_briefly())
        return;
    flush(&out.channel);
    pthread_mutex_unlock(&lock);
}

void es_telemetry_finish(void) {
    if (!lock_briefly())
        return;
    bool had_timer = out.has_timer;
    flush(&out.channel);
    out.finished = true;
    out.has_timer = false;
    pthread_cond_signal(&wake);
    pthread_mutex_unlock(&lock);
    if (had_timer)
        pthread_join(out.timer, NULL);
}

static void before_fork(void) {
    pthread_mutex_lock(&lock);
}

static void in_parent(void) {
    pthread_mutex_unlock(&lock);
}

/* The buffered lines and the timer remain the parent's, and so does a connection, in which lines could mix. */
static void in_child(void) {
    if (out.channel.is_open && out.target == TO_SOCKET) {
        close(out.channel.fd);
        out.channel.is_open = false;
        out.channel.opened_ms = 0;
    }
    out.len = out.lines = 0;
    out.dropped = 0;
    out.torn = out.has_timer = out.timer_sleeps = false;
    pthread_cond_init(&wake, NULL);
    pthread_mutex_unlock(&lock);
}

/* ---- the value of ESDB_TRACE ---- */

static bool is_among(const char *word, const char *const *words) {
    while (*words && es_strcasecmp(word, *words) != 0)
        words++;
    return *words != NULL;
}

bool es_telemetry_is_wanted(const char *destination) {
    static const char *const off[] = {"", "0", "false", "no", "off", NULL};
    return destination && !is_among(destination, off);
}

const char *es_telemetry_destination(void) {
    if (out.target == TO_STDERR)
        return "2";
    return out.target == TO_FILE && out.path[0] ? out.path : NULL;
}

int es_telemetry_open(const char *destination) {
    static const char *const to_stderr[] = {"1", "2", "true", "yes", "on", "/dev/stderr", NULL};
    out.target = is_among(destination, to_stderr) ? TO_STDERR : TO_FILE;
    if (fmt_begins(destination, "unix:"))
        out.target = TO_SOCKET;
    const char *path = out.target == TO_SOCKET ? destination + 5 : destination;
    bool is_relative = out.target == TO_FILE && path[0] != '/' && getcwd(out.path, sizeof out.path);
    size_t len = is_relative ? strlen(out.path) : 0;
    int n = snprintf(out.path + len, sizeof out.path - len, "%s%s", is_relative ? "/" : "", path);
    pthread_atfork(before_fork, in_parent, in_child);
    if (n < 0 || (size_t)n >= sizeof out.path - len) {
        out.path[0] = '\0';
        return -ENAMETOOLONG;
    }
    int rc = reopen(&out.channel);
    if (rc == 0 && is_to_file(&out.channel) && ends_torn(&out.channel))
        out.buffer[out.len++] = '\n';
    return rc;
}
