/* child.c: see child.h. */
#include "serve/runner/child.h"

#include <argz.h>
#include <assert.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "libcore/os/sanitizers.h"
#include "libcore/os/spawn.h"
#include "serve/auth/sources.h"
#include "serve/http/server.h"

#define MEMORY_MAX (2ull << 30) /* of each */
#define MESSAGES_MAX 16384

void *sv_new_child(struct http_request *r, size_t size, const struct http_relay *relay, http_step *release) {
    struct http_child *c = sv_new_state(r, size, release);

    c->relay = relay;
    c->input = c->control = c->from_tool = c->messages = -1;
    return c;
}

void sv_close_fd(int *fd) {
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
}

void sv_end_child(struct http_request *r) {
    struct http_child *c = r->state;

    if (c->pid > 0) {
        assert(sv_this_worker());
        kill(c->pid, SIGKILL);
        waitpid(c->pid, NULL, 0);
        c->pid = 0;
    }
    sv_close_fd(&c->input);
    sv_close_fd(&c->control);
    sv_close_fd(&c->from_tool);
    sv_close_fd(&c->messages);
    sv_packets_release(&c->output);
    es_buffer_release(&c->words);
    es_buffer_release(&c->variables);
    sv_end_turn(c);
}

/* ---- starting ---- */

void sv_add_variable(struct es_buffer *variables, const char *name, const char *value) {
    es_buffer_printf(variables, RUN_VARIABLE_PREFIX "%s=%s%c", name, value, '\0');
}

/* stream NULL: of the streams, or the link, in the parameters. */
static bool may_read_snapshots(struct http_request *r, const char *stream) {
    const char *link = sv_parameter(r, "link");

    if (stream)
        return sv_may(r, ESDB_SNAPSHOT_READ, fmt_text(stream));
    return link ? sv_may_read_link_snapshots(r, link) : sv_may_named(r, ESDB_SNAPSHOT_READ);
}

/* Only the tool decides whether it does, so the check and the read cannot disagree. */
static bool can_open_archives(const struct http_request *r, const struct http_child *c) {
    if (fmt_text_is(c->tool, "esdb-tail")) /* a subscription has recorded whether it reads them */
        return true;
    return (fmt_text_is(c->tool, "esdb-read") || fmt_text_is(c->tool, "esdb-fold")) && !sv_parameter(r, "no-archive");
}

/* Keeps a tool from showing more than was checked: from archives and snapshots that the client may not read, and esdb-sub from
 * events that were parked since; and from appending after a revocation. These variables come first, because of two with the same
 * name the tool sees the first. False: the answer is a problem. */
static bool restrict_tool(struct http_request *r, struct http_child *c) {
    struct es_buffer all = {.failed = c->variables.failed};

    if (sv_token(r)) {
        es_buffer_add_string(&all, RUN_VARIABLE_PREFIX "TOKEN=");
        if (!sv_describe_token(r, &all)) {
            es_buffer_release(&all);
            return false;
        }
        es_buffer_add(&all, "", 1);
    }
    if (sv_may_all(r, ESDB_STREAM_READ))
        sv_add_variable(&all, "reads_all", "1");
    if (fmt_text_is(c->tool, "esdb-fold") && !may_read_snapshots(r, c->stream))
        sv_add_variable(&all, "NO_SNAPSHOTS", "1");
    if (can_open_archives(r, c) && !sv_may_read_archives(r))
        sv_add_variable(&all, "NO_ARCHIVES", "1");
    if (fmt_text_is(c->tool, "esdb-sub")) {
        es_buffer_printf(&all, RUN_VARIABLE_PREFIX "PARKED_END=%" PRIu64 "%c", r->parked_end, '\0');
        sv_unwatch_subscription(r); /* it shows no other events */
    }
    es_buffer_add_text(&all, es_buffer_text(&c->variables));
    es_buffer_release(&c->variables);
    c->variables = all;
    return true;
}

/* Returns pointers to the words, and a NULL. */
static char **list_of(const struct es_buffer *words) {
    char **list = sv_alloc((argz_count(words->chars, words->len) + 1) * sizeof *list);

    argz_extract(words->chars, words->len, list);
    return list;
}

/* 0 or an errno. */
static int spawn(struct http_child *c, const int fds[4]) {
    char path[PATH_MAX + 32] = "";

    if (readlink("/proc/self/exe", path, PATH_MAX) < 0)
        return errno;
    char **argv = list_of(&c->words), **env = list_of(&c->variables);
    const struct es_spawn tool = {
        .program = path, .argv = argv, .environment = env, .fds = fds, .fd_count = 4, .group = ES_OWN_GROUP};
    pid_t pid;

    snprintf(strrchr(path, '/') + 1, 32, "%s", argv[0]);
    int rc = -es_spawn(&tool, &pid);

    free(argv);
    free(env);
    if (rc != 0)
        return rc;
    c->pid = pid;
#if !ES_ADDRESS_SANITIZER && !ES_THREAD_SANITIZER /* they reserve terabytes */
    prlimit(pid, RLIMIT_DATA, &(struct rlimit){MEMORY_MAX, MEMORY_MAX}, NULL);
#endif
    return 0;
}

/* These set errno if they fail. our_end: 0 to read, 1 to write. */
static bool open_pipe(int our_end, int *ours, int *theirs) {
    int ends[2];

    if (pipe2(ends, O_CLOEXEC) != 0)
        return false;
    *ours = ends[our_end];
    *theirs = ends[1 - our_end];
    return fcntl(*ours, F_SETFL, O_NONBLOCK) == 0;
}

static bool open_file(struct esdb_text content, int *fd) {
    *fd = memfd_create("tool", MFD_CLOEXEC);
    if (*fd < 0 || content.len == 0 || pwrite(*fd, content.at, content.len, 0) == (ssize_t)content.len)
        return *fd >= 0;
    errno = ENOMEM;
    return false;
}

bool sv_start_child(struct http_request *r, struct esdb_text input, bool has_control) {
    struct http_child *c = r->state;
    int in = -1, out = -1, control = -1;

    assert(c->turn && c->pid == 0);
    if (!restrict_tool(r, c))
        return false;
    for (char **variable = environ; *variable; variable++)
        if (!fmt_begins(*variable, "ESDB_NO_WARN=")) /* the client decides what it accepts */
            es_buffer_add(&c->variables, *variable, strlen(*variable) + 1);
    if (!sv_check_buffer(r, &c->words) || !sv_check_buffer(r, &c->variables))
        return false;
    sv_pin(r); /* so that sv_end_child(), which waits for the process, does not run on the event loop */
    bool is_open = (input.at ? open_file(input, &in) : open_pipe(1, &c->input, &in)) &&
                   open_pipe(0, &c->from_tool, &out) && open_file(fmt_text(NULL), &c->messages) &&
                   (!has_control || open_pipe(1, &c->control, &control));
    int rc = is_open ? spawn(c, (const int[]){in, out, c->messages, control}) : errno;

    sv_close_fd(&in);
    sv_close_fd(&out);
    sv_close_fd(&control);
    es_buffer_release(&c->words);
    es_buffer_release(&c->variables);
    es_buffer_release(&r->body);
    if (rc == E2BIG)
        return sv_invalid(r, "an argument or a program is too long for an address; the limit is 128 KiB");
    return rc == 0 ||
           sv_problem(r, 500, ES_EXIT_SYSTEM, "cannot run %.*s: %s", (int)c->tool.len, c->tool.at, strerror(rc));
}

/* ---- relaying ---- */

static void conclude(struct http_request *r) {
    struct http_child *c = r->state;
    char messages[MESSAGES_MAX];
    int how = 0;

    waitpid(c->pid, &how, 0);
    c->pid = 0;
    ssize_t len = pread(c->messages, messages, sizeof messages, 0);

    sv_end_child(r);
    sv_unpin(r);
    c->relay->report_exit(r, how, (struct esdb_text){messages, len > 0 ? (size_t)len : 0});
}

static void relay(struct http_request *r) {
    struct http_child *c = r->state;
    bool has_ended = sv_packets_read(&c->output, c->from_tool) == 0;

    if (!sv_check_buffer(r, &c->output.bytes) || !c->relay->pass_on(r, has_ended))
        return;
    if (has_ended)
        conclude(r);
    else
        sv_await_child(r);
}

void sv_await_child(struct http_request *r) {
    sv_await_fd(r, ((const struct http_child *)r->state)->from_tool, relay);
}
