/* command_child.c: child processes of the workers.
 *
 *   start            ES_END_NOT ---- timeout, wrong answer, signal ----> ES_END_TERM --KILL_AFTER_MS--> ES_END_KILL
 *                       |                                                 ^
 *                       +-- a loop: idle at close, closed its pipes --> ES_END_INPUT
 *   In every state, the exit of the process leads to ended().
 *
 * SIGCHLD is unblocked only in ppoll(). Its handler just records that some child exited; then waitpid() is called for
 * each of our children, because other children of this process must be left alone. */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "libcore/consumer/command_worker.h"
#include "libcore/os/c_locale.h"
#include "libcore/os/calls.h"
#include "libcore/os/child.h"
#include "libcore/os/spawn.h"

enum {
    STOP_STATUS = 255, /* exit status of a child that stops everything, as in xargs(1) */
    PIPE_FITS = 4096,  /* an empty pipe accepts this much without a reader, whatever the user's limits */
    ERR_ROUNDS = 16,   /* reads of one child's stderr before the others are served */
    CLOSE_WAIT_MS = 1000,
    KILL_AFTER_MS = 3000,  /* from SIGTERM to SIGKILL */
    DRAIN_MAX = 256 << 10, /* limit for reading from an exited child, whose own children may still write */
};

static volatile sig_atomic_t somebody_ended;

static void on_child(int signal) {
    (void)signal;
    somebody_ended = 1;
}

int es_children_open(struct es_commands *s) {
    struct sigaction child = {.sa_handler = on_child}, ignore = {.sa_handler = SIG_IGN};
    sigset_t set;

    s->worker = calloc(s->o->workers, sizeof *s->worker);
    s->fds = calloc(3 * (size_t)s->o->workers + 1, sizeof *s->fds);
    if (!s->worker || !s->fds) {
        free(s->worker);
        free(s->fds);
        return -ENOMEM;
    }
    for (uint32_t i = 0; i < s->o->workers; i++) {
        s->worker[i].err[0] = s->worker[i].err[1] = s->worker[i].to = s->worker[i].from = -1;
        s->worker[i].client = i + 1;
        s->worker[i].only_position = ES_NO_EVENT;
    }
    sigaction(SIGCHLD, &child, &s->old_child);
    sigaction(SIGPIPE, &ignore, &s->old_pipe);
    sigemptyset(&set);
    sigaddset(&set, SIGCHLD);
    pthread_sigmask(SIG_BLOCK, &set, &s->poll_mask);
    sigdelset(&s->poll_mask, SIGCHLD);
    return 0;
}

void es_loop_disconnect(struct es_worker *w) {
    es_close(&w->to);
    es_close(&w->from);
}

/* ---- stderr ---- */

static void keep_tail(struct es_worker *w, const char *at, size_t len) {
    assert(len <= ES_STDERR_TAIL);
    if (w->tail_len + len > ES_STDERR_TAIL) {
        size_t drop = w->tail_len + len - ES_STDERR_TAIL;

        memmove(w->tail, w->tail + drop, w->tail_len - drop);
        w->tail_len -= drop;
    }
    memcpy(w->tail + w->tail_len, at, len);
    w->tail_len += len;
}

static void write_stderr(const struct es_commands *s, const char *at, size_t len) {
    while (len > 0) {
        ssize_t n = write(STDERR_FILENO, at, len);

        if (n > 0) {
            at += n;
            len -= (size_t)n;
        } else if (errno == EAGAIN) {
            struct pollfd p = {STDERR_FILENO, POLLOUT, 0};

            poll(&p, 1, -1);
        } else if (errno != EINTR || es_consumer_stopped(&s->t->c)) {
            return; /* there is nowhere to report a failure */
        }
    }
}

static void flush_line(const struct es_commands *s, struct es_worker *w) {
    write_stderr(s, w->line, w->line_len);
    w->line_len = 0;
}

/* Passes on complete lines, so that those of several children do not mix. */
static void pass_on(const struct es_commands *s, struct es_worker *w, const char *at, size_t len) {
    const char *newline = memrchr(at, '\n', len);
    size_t whole = newline ? (size_t)(newline - at) + 1 : 0;

    if (whole == 0 && len > sizeof w->line - w->line_len)
        whole = len; /* the line is too long for the buffer */
    if (whole > 0) {
        flush_line(s, w);
        write_stderr(s, at, whole);
    }
    if (len > whole)
        memcpy(w->line + w->line_len, at + whole, len - whole);
    w->line_len += len - whole;
}

/* Returns whether anything was read. */
static bool read_stderr(const struct es_commands *s, struct es_worker *w, size_t most) {
    char block[ES_STDERR_TAIL];
    size_t sum = 0;
    ssize_t n;

    while (sum < most && (n = read(w->err[0], block, sizeof block)) > 0) {
        keep_tail(w, block, (size_t)n);
        pass_on(s, w, block, (size_t)n);
        sum += (size_t)n;
        if ((size_t)n < sizeof block)
            break;
    }
    return sum > 0;
}

/* ---- starting ---- */

static int open_stderr(struct es_worker *w) {
    if (w->err[0] >= 0)
        return 0;

    int rc = -es_pipe(w->err);

    if (rc != 0)
        return rc;
    fcntl(w->err[0], F_SETFL, O_NONBLOCK);
    return 0;
}

/* Makes a descriptor from which the event lines can be read: a pipe if they fit, otherwise a file in memory. Neither
 * needs a writer while the child runs, and it does not matter whether the child reads. Close *out after an error too. */
static int make_stdin(const struct es_buffer *lines, int *out) {
    int fds[2];

    if (lines->len > PIPE_FITS) {
        *out = es_memory_file("events");
        return *out < 0 ? -*out : -es_pwrite(*out, lines->at, lines->len, 0);
    }

    int rc = -es_pipe(fds);

    if (rc != 0)
        return rc;
    rc = write(fds[1], lines->at, lines->len) < 0 ? errno : 0;
    close(fds[1]);
    *out = fds[0];
    return rc;
}

static int start_loop(struct es_commands *s, struct es_worker *w) {
    int to[2] = {-1, -1}, from[2] = {-1, -1};
    int rc = -es_pipe(to);

    if (rc == 0)
        rc = -es_pipe(from);
    if (rc == 0)
        rc = es_command_spawn(s, w, (int[]){to[0], from[1], w->err[1]});
    es_close(&to[0]);
    es_close(&from[1]);
    w->to = to[1];
    w->from = from[0];
    if (rc != 0) {
        es_loop_disconnect(w);
        return rc;
    }
    fcntl(w->to, F_SETFL, O_NONBLOCK);
    fcntl(w->from, F_SETFL, O_NONBLOCK);
    w->reply_len = 0;
    w->answered = false;
    return 0;
}

static int start_batch(struct es_commands *s, struct es_worker *w) {
    int in = -1, rc = make_stdin(&w->input, &in);

    if (rc == 0)
        rc = es_command_spawn(s, w, (int[]){in, ES_FD_OURS, w->err[1]});
    es_close(&in);
    return rc;
}

static void attempt_failed(struct es_commands *s, struct es_worker *w, const char *reason, int exit_status) {
    if (s->o->mode == ES_COMMAND_LOOP)
        es_loop_ended(s, w, reason, exit_status);
    else
        es_worker_fail_all(s, w, reason, exit_status);
}

/* Stops all workers because of how a child ended, or did not start; its events were not handled. */
static void stop_all(struct es_commands *s, struct es_worker *w, int status) {
    es_commands_stop(s, status, 0);
    es_worker_give_back(s, w, 0);
}

void es_child_start(struct es_commands *s, struct es_worker *w) {
    char why[sizeof w->why];
    int rc = open_stderr(w);

    assert(w->pid == 0 && w->count > 0);
    w->end = ES_END_NOT;
    w->why[0] = '\0';
    w->tail_len = 0;
    if (rc == 0)
        rc = s->o->mode == ES_COMMAND_LOOP ? start_loop(s, w) : start_batch(s, w);
    if (rc == 0) {
        w->began_ms = es_monotonic_ms();
        return;
    }
    w->pid = 0;
    if (es_spawn_may_pass(-rc)) {
        snprintf(why, sizeof why, "cannot start %s: %s", s->o->argv[0], es_strerror(rc));
        attempt_failed(s, w, why, -1);
        return;
    }
    es_command_say(s, "%s: %s", s->o->argv[0], es_strerror(rc));
    stop_all(s, w, es_spawn_exit_status(-rc));
}

/* ---- ending ---- */

void es_child_end(struct es_commands *s, struct es_worker *w, enum es_command_end how, const char *why) {
    uint64_t now = es_monotonic_ms();

    assert(w->pid > 0 && how != ES_END_NOT); /* with 0, kill() would reach our own process group */
    if (why && w->why[0] == '\0')
        snprintf(w->why, sizeof w->why, "%s", why);
    if (why)
        es_loop_disconnect(w);
    w->end = how;
    if (how == ES_END_INPUT) {
        es_close(&w->to);
        w->next_ms = now + (s->stopping ? (uint64_t)s->o->stop_timeout_ms : KILL_AFTER_MS);
        return;
    }
    kill(-w->pid, how == ES_END_TERM ? SIGTERM : SIGKILL);
    kill(-w->pid, SIGCONT); /* a stopped process does not react to SIGTERM */
    w->next_ms = now + KILL_AFTER_MS;
}

/* Returns whether the reader of our stdout is gone: then other children would fail, too. */
static bool output_is_closed(const struct es_commands *s) {
    struct pollfd p = {STDOUT_FILENO, 0, 0};

    return s->o->mode != ES_COMMAND_LOOP && poll(&p, 1, 0) == 1 && p.revents & POLLERR;
}

/* Handles the exit of a child, whether it was told to end or not. */
static void ended(struct es_commands *s, struct es_worker *w, int status) {
    int code = WIFEXITED(status) ? WEXITSTATUS(status) : -1, signal = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
    bool told = w->end >= ES_END_TERM;
    char why[sizeof w->why];

    read_stderr(s, w, DRAIN_MAX);
    flush_line(s, w);
    if (s->o->mode == ES_COMMAND_LOOP && w->from >= 0)
        es_loop_read(s, w);
    es_loop_disconnect(w);
    if (code == STOP_STATUS && !told) {
        es_command_say(s, "%s: exit status 255: stopping", s->o->argv[0]);
        stop_all(s, w, ES_EXIT_COMMAND_STOPPED);
        return;
    }
    if (s->o->mode != ES_COMMAND_LOOP && code == 0 && !told) {
        while (w->count > 0)
            es_worker_succeed(s, w);
        return;
    }
    if (!told && output_is_closed(s)) {
        if (s->status == 0)
            es_command_say(s, "standard output: %s", es_strerror(EPIPE));
        stop_all(s, w, ES_EXIT_SYSTEM);
        return;
    }
    if (w->why[0] != '\0')
        snprintf(why, sizeof why, "%s", w->why);
    else if (signal != 0)
        snprintf(why, sizeof why, "killed by signal %d (%s)", signal, es_strsignal(signal));
    else if (code != 0)
        snprintf(why, sizeof why, "exit status %d", code);
    else
        snprintf(why, sizeof why, "ended without an answer");
    attempt_failed(s, w, why, code);
}

static void reap(struct es_commands *s, struct es_worker *w) {
    siginfo_t info = {0};
    int status;

    if (waitid(P_PID, (id_t)w->pid, &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_pid == 0)
        return;
    /* If the child was told to end or has crashed, kill what it has started, so that it does not continue with the event. The process
     * group cannot be reused while the child is a zombie. */
    if (w->end >= ES_END_TERM || info.si_code != CLD_EXITED)
        kill(-w->pid, SIGKILL);
    if (waitpid(w->pid, &status, WNOHANG) == w->pid) {
        es_command_exited(s, w, status);
        ended(s, w, status);
        assert(w->count == 0);
        w->pid = 0;
    }
}

/* Returns when to hint that a loop may be buffering its output. Earlier answers prove nothing: a full buffer is written. */
static uint64_t hint_at(const struct es_commands *s, const struct es_worker *w) {
    bool is_silent = s->o->mode == ES_COMMAND_LOOP && w->count > 0 && w->end == ES_END_NOT;

    return is_silent && !s->stopping && !s->has_hinted ? w->began_ms + ES_SILENCE_MS : ES_NEVER;
}

/* Returns when working children are told to end. */
static uint64_t stop_at(const struct es_commands *s) {
    uint64_t before = s->o->stop_before ? s->o->stop_before() : ES_NEVER;

    return before < s->stop_ms ? before : s->stop_ms;
}

/* Returns when a child must be pushed to its next state; ES_NEVER: not scheduled. */
static uint64_t due_ms(const struct es_commands *s, const struct es_worker *w) {
    uint64_t at = ES_NEVER;

    if (w->pid == 0)
        return ES_NEVER;
    if (w->end != ES_END_NOT)
        at = w->next_ms;
    else if (s->o->timeout_ms > 0 && w->count > 0)
        at = w->began_ms + (uint64_t)s->o->timeout_ms;
    if (hint_at(s, w) < at)
        at = hint_at(s, w);
    if (s->stopping && w->count > 0 && w->end < ES_END_TERM && stop_at(s) < at)
        at = stop_at(s);
    return at;
}

static void push_on(struct es_commands *s, struct es_worker *w) {
    char why[64];

    if (es_monotonic_ms() >= hint_at(s, w)) {
        es_command_say(s, "%s has not answered yet; it must flush its output after each 'ok'", s->o->argv[0]);
        s->has_hinted = true;
    } else if (w->end >= ES_END_TERM)
        es_child_end(s, w, ES_END_KILL, NULL);
    else if (s->stopping && w->count > 0 && es_monotonic_ms() >= stop_at(s))
        es_child_end(s, w, ES_END_TERM, NULL);
    else if (w->end == ES_END_INPUT)
        es_child_end(s, w, ES_END_TERM, w->count > 0 ? "closed its input or output" : NULL);
    else {
        snprintf(why, sizeof why, "timed out after %d ms", s->o->timeout_ms);
        es_child_end(s, w, ES_END_TERM, why);
    }
}

static struct timespec *wait_time(struct timespec *t, uint64_t until) {
    uint64_t now = es_monotonic_ms(), ms = until > now ? until - now : 0;

    *t = (struct timespec){(time_t)(ms / 1000), (long)(ms % 1000) * 1000000};
    return until == ES_NEVER ? NULL : t;
}

/* Adds a descriptor to the poll, unless it is -1. Returns its entry, or NULL. */
static struct pollfd *add_fd(struct es_commands *s, nfds_t *count, int fd, short events) {
    if (fd < 0)
        return NULL;
    s->fds[*count] = (struct pollfd){fd, events, 0};
    return &s->fds[(*count)++];
}

/* Collects the descriptors of the children in s->fds. Each worker remembers its entries, because serving one worker may
 * change another. */
static nfds_t gather_fds(struct es_commands *s, uint64_t *until) {
    nfds_t n = 0;

    for (uint32_t i = 0; i < s->o->workers; i++) {
        struct es_worker *w = &s->worker[i];
        uint64_t due = due_ms(s, w);

        if (due < *until)
            *until = due;
        w->in_poll = add_fd(s, &n, w->pid != 0 ? w->err[0] : -1, POLLIN);
        w->from_in_poll = add_fd(s, &n, w->from, POLLIN);
        w->to_in_poll = add_fd(s, &n, w->input.len > w->sent ? w->to : -1, POLLOUT);
    }
    return n;
}

static void serve(struct es_commands *s, struct es_worker *w) {
    bool look = somebody_ended;

    if (w->in_poll && w->in_poll->revents)
        look |= read_stderr(s, w, (size_t)ERR_ROUNDS * ES_STDERR_TAIL);
    if (w->from_in_poll && w->from_in_poll->revents && w->from >= 0) {
        es_loop_read(s, w);
        look |= w->from < 0;
    }
    if (w->to_in_poll && w->to_in_poll->revents && w->to >= 0 && w->input.len > w->sent)
        es_loop_send(s, w);
    if (look)
        reap(s, w);
}

/* While this process waits for the store, children get no input and their answers are not read. That time does not count against
 * their attempts. */
static void discount_absence(struct es_commands *s) {
    enum { ABSENCE_MIN_MS = 50 /* more than the ordinary work between two polls */ };
    uint64_t now = es_monotonic_ms(), absent_ms = now - s->attended_ms;

    for (uint32_t i = 0; i < s->o->workers && absent_ms >= ABSENCE_MIN_MS; i++) {
        struct es_worker *w = &s->worker[i];

        w->began_ms = w->began_ms < s->attended_ms ? w->began_ms + absent_ms : now;
    }
    s->attended_ms = now;
}

void es_children_poll(struct es_commands *s, uint64_t until_ms, int extra) {
    discount_absence(s);

    uint64_t until = s->wake_ms < until_ms ? s->wake_ms : until_ms;
    nfds_t count = gather_fds(s, &until);
    struct timespec t;
    int n;

    add_fd(s, &count, extra, POLLIN);
    n = ppoll(s->fds, count, wait_time(&t, until), &s->poll_mask);
    s->attended_ms = es_monotonic_ms();
    for (uint32_t i = 0; i < s->o->workers && (n > 0 || somebody_ended); i++)
        if (s->worker[i].pid != 0)
            serve(s, &s->worker[i]);
    somebody_ended = 0;
    discount_absence(s);
    for (uint32_t i = 0; i < s->o->workers; i++)
        if (due_ms(s, &s->worker[i]) != ES_NEVER && due_ms(s, &s->worker[i]) <= es_monotonic_ms())
            push_on(s, &s->worker[i]);
}

static bool any_child(const struct es_commands *s) {
    for (uint32_t i = 0; i < s->o->workers; i++)
        if (s->worker[i].pid != 0)
            return true;
    return false;
}

void es_children_close(struct es_commands *s) {
    for (uint32_t i = 0; i < s->o->workers; i++) {
        struct es_worker *w = &s->worker[i];

        if (w->pid != 0 && w->end == ES_END_NOT)
            es_child_end(s, w, w->count > 0 ? ES_END_TERM : ES_END_INPUT, NULL);
    }
    while (any_child(s))
        es_children_poll(s, es_monotonic_ms() + CLOSE_WAIT_MS, -1);
    for (uint32_t i = 0; i < s->o->workers; i++) {
        es_close(&s->worker[i].err[0]);
        es_close(&s->worker[i].err[1]);
        free(s->worker[i].given);
        es_buffer_release(&s->worker[i].input);
    }
    free(s->worker);
    free(s->fds);
    sigaction(SIGCHLD, &s->old_child, NULL);
    sigaction(SIGPIPE, &s->old_pipe, NULL);
}
