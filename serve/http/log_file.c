/* log_file.c: see log_file.h. */
#include "serve/http/log_file.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "libcore/os/thread.h"
#include "serve/http/server.h"

#define WAITING_MAX (8u << 20) /* bytes; the thread may hold as many again */
#define LINGER_MS 50           /* lines are collected for this long, so a busy server writes them by the hundred */
#define RETRY_MS 1000          /* after an error; a reader that takes nothing for this long is one */
#define CLOSE_MS 2000
#define FILE_MODE 0640 /* names of streams and addresses of clients are not for everyone */

static pthread_t thread;
static bool is_running;

/* Shared with the thread. */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;
static struct es_buffer waiting;
static bool must_reopen;
static _Atomic uint64_t close_ms; /* when the thread gives up; 0: the server runs */
static _Atomic uint64_t dropped;
static atomic_bool is_failing;

/* The thread's own. */
static struct {
    int fd;
    bool is_regular;
    struct es_buffer lines;
    size_t written;    /* of `lines` */
    uint64_t reported; /* of `dropped` */
} out;

/* ---- opening ---- */

/* Under systemd that is a socket, which cannot be opened by its name. */
static bool is_stdout(void) {
    return strcmp(sv_options.access_log, "-") == 0 || strcmp(sv_options.access_log, "/dev/stdout") == 0;
}

static const char *log_name(void) {
    return is_stdout() ? "standard output" : sv_options.access_log;
}

/* Returns whether the file ends within a line, as it does after its disk was full. */
static bool ends_torn(off_t size) {
    int fd = size > 0 ? open(sv_options.access_log, O_RDONLY | O_NONBLOCK | O_CLOEXEC) : -1;
    char last = '\n';

    if (fd < 0)
        return false;
    bool is_torn = pread(fd, &last, 1, size - 1) == 1 && last != '\n';

    close(fd);
    return is_torn;
}

/* Makes a line that was written in part begin again, in a line of its own. */
static void restart_line(bool after_torn) {
    struct es_buffer *lines = &out.lines;

    while (out.written > 0 && lines->chars[out.written - 1] != '\n')
        out.written--;
    if (!after_torn)
        return;
    if (out.written > 0) {
        out.written--;
    } else if (es_buffer_add(lines, "\n", 1) == 0) {
        memmove(lines->chars + 1, lines->chars, lines->len - 1);
        lines->chars[0] = '\n';
    }
}

/* 0, or an errno; then the previous descriptor stays. */
static int open_file(void) {
    const int flags = O_WRONLY | O_APPEND | O_CREAT | O_NONBLOCK | O_NOCTTY | O_CLOEXEC;
    int fd = is_stdout() ? fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 3) : open(sv_options.access_log, flags, FILE_MODE);
    struct stat st;

    if (fd < 0)
        return errno;
    if (out.fd >= 0)
        close(out.fd);
    out.fd = fd;
    out.is_regular = fstat(fd, &st) == 0 && S_ISREG(st.st_mode);
    if (out.is_regular && !is_stdout())
        restart_line(ends_torn(st.st_size));
    return 0;
}

/* ---- the thread ---- */

static bool is_too_late(void) {
    return close_ms != 0 && es_monotonic_ms() >= close_ms;
}

/* A pipe or a socket gets no more than it takes without blocking: if possible whole lines, so that no message lands within
 * one. Returns the number of bytes, or -errno. */
static ssize_t write_some(const char *at, size_t len) {
    if (!out.is_regular && len > PIPE_BUF) {
        const char *end = memrchr(at, '\n', PIPE_BUF);

        len = end ? (size_t)(end - at) + 1 : PIPE_BUF;
    }
    if (!out.is_regular && poll(&(struct pollfd){out.fd, POLLOUT, 0}, 1, RETRY_MS) == 0)
        return -ETIMEDOUT;
    ssize_t n = write(out.fd, at, len);

    if (n < 0)
        return errno == EAGAIN || errno == EINTR ? 0 : -errno;
    return n;
}

/* 0 or an errno. */
static int write_lines(void) {
    while (out.written < out.lines.len) {
        ssize_t n = is_too_late() ? -ETIMEDOUT : write_some(out.lines.chars + out.written, out.lines.len - out.written);

        if (n < 0)
            return (int)-n;
        out.written += (size_t)n;
    }
    es_buffer_clear(&out.lines);
    out.written = 0;
    return 0;
}

static void report_dropped(void) {
    uint64_t count = dropped - out.reported;

    out.reported += count;
    if (count > 0)
        sv_options.message("%s: %" PRIu64 " line%s of the access log lost", log_name(), count, count == 1 ? "" : "s");
}

/* Says when trouble begins and when it ends, not each time. */
static void report(int error) {
    bool was_failing = atomic_exchange(&is_failing, error != 0);

    if (error != 0 && !was_failing)
        sv_options.message("%s: cannot write the access log: %s", log_name(),
                           error == ETIMEDOUT ? "its reader does not keep up" : strerror(error));
    if (error == 0 && was_failing)
        sv_options.message("%s: the access log is being written again", log_name());
    if (error == 0)
        report_dropped();
}

static struct timespec time_after(unsigned ms) {
    uint64_t due_ms = es_monotonic_ms() + ms;

    return (struct timespec){(time_t)(due_ms / 1000), (long)(due_ms % 1000) * 1000000};
}

/* Waits for something to do, and takes over the waiting lines if the earlier ones are written. Returns whether to reopen. */
static bool take_work(void) {
    pthread_mutex_lock(&mutex);
    while (waiting.len == 0 && out.lines.len == 0 && !must_reopen && close_ms == 0)
        pthread_cond_wait(&changed, &mutex);
    struct timespec due = time_after(is_failing ? RETRY_MS : LINGER_MS);

    for (int rc = 0; rc == 0 && !must_reopen && close_ms == 0;)
        rc = pthread_cond_clockwait(&changed, &mutex, CLOCK_MONOTONIC, &due);
    if (out.lines.len == 0) {
        struct es_buffer spare = out.lines;

        out.lines = waiting;
        waiting = spare;
    }
    bool reopens = must_reopen;

    must_reopen = false;
    pthread_mutex_unlock(&mutex);
    return reopens;
}

static uint64_t count_lines(const struct es_buffer *b, size_t from) {
    uint64_t count = 0;

    for (size_t i = from; i < b->len; i++)
        count += b->chars[i] == '\n' && i > 0;
    return count;
}

/* No line is added once close_ms is set. */
static void *run(void *unused) {
    for (;;) {
        bool is_closing = close_ms != 0;
        int error = take_work() ? open_file() : 0;

        if (error != 0)
            sv_options.message("%s: %s; the access log continues in the previous file", log_name(), strerror(error));
        error = write_lines();
        report(error);
        if (is_closing && (error != 0 || waiting.len == 0))
            break;
    }
    dropped += count_lines(&out.lines, out.written) + count_lines(&waiting, 0);
    report_dropped();
    es_buffer_release(&out.lines);
    es_buffer_release(&waiting);
    close(out.fd);
    return unused;
}

/* ---- for the event loop ---- */

int sv_open_log(void) {
    int error;

    if (!sv_options.access_log)
        return 0;
    out.fd = -1;
    if ((error = open_file()) == 0)
        error = -es_thread_start(&thread, run, NULL);
    is_running = error == 0;
    if (error != 0)
        sv_options.message("%s: cannot open the access log: %s", log_name(), strerror(error));
    return esdb_exit_status(-error);
}

void sv_reopen_log(void) {
    pthread_mutex_lock(&mutex);
    must_reopen = true;
    pthread_mutex_unlock(&mutex);
    pthread_cond_signal(&changed);
}

void sv_close_log(void) {
    struct timespec due = time_after(CLOSE_MS + 2 * RETRY_MS);

    if (!is_running)
        return;
    pthread_mutex_lock(&mutex);
    close_ms = es_monotonic_ms() + CLOSE_MS;
    pthread_mutex_unlock(&mutex);
    pthread_cond_signal(&changed);
    if (pthread_clockjoin_np(thread, NULL, CLOCK_MONOTONIC, &due) == 0)
        return;
    /* It hangs in a write, perhaps to standard error. */
    if (poll(&(struct pollfd){STDERR_FILENO, POLLOUT, 0}, 1, 0) == 1)
        sv_options.message("%s: the end of the access log could not be written", log_name());
    pthread_detach(thread);
}

void sv_write_log(const struct es_buffer *line) {
    pthread_mutex_lock(&mutex);
    bool was_empty = waiting.len == 0;

    if (line->failed || waiting.len + line->len > WAITING_MAX || es_buffer_add(&waiting, line->at, line->len) != 0)
        dropped++;
    pthread_mutex_unlock(&mutex);
    if (was_empty)
        pthread_cond_signal(&changed);
}

void sv_put_log_metrics(struct es_metrics *m) {
    if (!sv_options.access_log)
        return;
    es_metrics_put(m, "http_access_log_failing", "1 while the access log cannot be written.", is_failing);
    es_metrics_put(m, "http_access_log_dropped_total", "Lines of the access log that were lost.", dropped);
}
