/* tail_pipe.c: tells how much of the output the reader of a pipe has taken: what was written, less what FIONREAD finds in the pipe.
 * See tail.h, and libcore/consumer/untaken.h.
 *
 * A reader that goes away stops the tool as SIGTERM does, so that it still saves its progress. Output that cannot be written then, or
 * after a signal, is cut off, and is never taken. A served tool asks its client, which has the pipe. */
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "cmd/output/transform.h"
#include "cmd/output/write.h"
#include "cmd/process/served.h"
#include "cmd/tail/tail.h"
#include "libcore/os/thread.h"

#define NAP_MIN_US 20 /* no event tells a writer that its pipe is empty, so it looks again and again */
#define NAP_PARTS 16  /* a nap lasts this fraction of the wait so far */
#define FRESH_MS 20   /* so long the client's answer serves questions that do not wait */

static uint64_t given;   /* bytes that have left the output's buffer */
static uint64_t written; /* those of them that went into the pipe */
static uint64_t taken;   /* and that are known to have left it */
static _Atomic bool is_gone, ends_by_itself;

static uint64_t count_printed(void) {
    const struct cmd_out *out = cmd_stdout();

    return out->failed || cmd_transform_is_busy() ? ES_UNKNOWN_BYTES : given + out->len;
}

/* Other writers may share the pipe. Their bytes can only make the result too low. */
static void note_unread(uint64_t unread) {
    if (unread < written - taken)
        taken = written - unread;
}

/* ---- the pipe of this process ---- */

static void stop_for_lack_of_reader(void) {
    is_gone = true;
    cmd_stopped = SIGTERM;
}

static void *watch(void *unused) {
    while (poll(&(struct pollfd){STDOUT_FILENO, 0, 0}, 1, -1) <= 0) /* POLLERR is always reported */
        ;
    if (!ends_by_itself) {
        stop_for_lack_of_reader();
        kill(getpid(), SIGTERM); /* it interrupts the thread that waits for events */
    }
    return unused;
}

/* The end of a lease (SIGALRM) cuts nothing off, because the delivery may begin again. */
static void write_to_pipe(const char *at, size_t len) {
    struct cmd_out *out = cmd_stdout();
    const bool was_cut = cmd_pipe_is_cut();

    given += len;
    if (was_cut || out->failed)
        return;
    written += cmd_write(STDOUT_FILENO, at, len);
    if (written == given)
        return;
    if (errno == EPIPE)
        stop_for_lack_of_reader();
    if (!cmd_stopped)
        cmd_message("writing to standard output: %s", strerror(errno));
    out->failed = !cmd_stopped || cmd_stopped == SIGALRM;
}

/* Returns whether the reader has yet to take something, and still may. */
static bool look(void) {
    const bool has_left = poll(&(struct pollfd){STDOUT_FILENO, 0, 0}, 1, 0) > 0;
    int unread;

    if (ioctl(STDOUT_FILENO, FIONREAD, &unread) == 0)
        note_unread((uint64_t)unread);
    if (has_left && taken < written)
        stop_for_lack_of_reader();
    return !has_left && taken < written;
}

static uint64_t count_taken(int wait_ms) {
    static uint64_t waited_us; /* since the pipe was last seen empty */

    for (uint64_t left_us = 1000 * (uint64_t)wait_ms; look() && left_us > 0;) {
        const uint64_t nap_us = MIN(MAX(waited_us / NAP_PARTS, NAP_MIN_US), left_us);

        nanosleep(&(struct timespec){.tv_nsec = 1000 * (long)nap_us}, NULL);
        waited_us += nap_us;
        left_us -= nap_us;
    }
    if (taken == written)
        waited_us = 0;
    return taken;
}

const struct es_pipe *cmd_pipe_begin(bool may_idle) {
    static const struct es_pipe own = {count_printed, count_taken};
    struct stat status;
    pthread_t thread;

    if (fstat(STDOUT_FILENO, &status) != 0 || !S_ISFIFO(status.st_mode))
        return NULL;
    signal(SIGPIPE, SIG_IGN);
    cmd_stdout()->sink = write_to_pipe;
    if (may_idle && es_thread_start(&thread, watch, NULL) == 0)
        pthread_detach(thread);
    return &own;
}

void cmd_pipe_expect_end(void) {
    ends_by_itself = true;
}

bool cmd_pipe_is_cut(void) {
    return written < given;
}

bool cmd_pipe_has_lost_reader(void) {
    return is_gone;
}

void cmd_pipe_answer(struct esdb_text question, struct es_buffer *answer) {
    const uint64_t wait_ms = sv_record_number(&question);
    struct es_buffer record = {0};

    sv_record_add_number(&record, given - count_taken((int)MIN(wait_ms, ES_PIPE_GRACE_MS)));
    sv_packet_add_record(answer, RUN_ASK_UNREAD, &record);
}

/* ---- the pipe of the client ---- */

static void (*send_to_client)(const char *at, size_t len);

static void count_and_send(const char *at, size_t len) {
    written = given += len;
    send_to_client(at, len);
}

static uint64_t ask_unread(int wait_ms) {
    struct es_buffer record = {0};
    struct sv_packet answer;

    sv_record_add_number(&record, (uint64_t)wait_ms);
    cmd_served_send(RUN_ASK_UNREAD, cmd_buffer_text(&record));
    es_buffer_release(&record);
    cmd_served_receive(&answer, true);
    return sv_record_number(&answer.text);
}

static uint64_t ask_taken(int wait_ms) {
    static uint64_t asked_ms;

    if (wait_ms > 0 || es_monotonic_ms() - asked_ms >= FRESH_MS) {
        note_unread(ask_unread(wait_ms));
        asked_ms = es_monotonic_ms();
    }
    return taken;
}

const struct es_pipe *cmd_pipe_begin_served(void) {
    static const struct es_pipe of_client = {count_printed, ask_taken};

    if (!cmd_client_variable("TO_PIPE"))
        return NULL;
    written = given = ask_unread(0);
    send_to_client = cmd_stdout()->sink;
    cmd_stdout()->sink = count_and_send;
    return &of_client;
}
