/* runs.c: runs a tool for the same tool on another host. See cmd/remote/README.md and run_protocol.h.
 *
 * The response to POST /tools/TOOL lasts as long as the tool; if the client goes away, the tool is killed. HTTP/1.1 cannot
 * send and receive at once, so whatever the client has to say meanwhile comes with requests to /tools/input. */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sys/wait.h>
#include <unistd.h>

#include "serve/http/server.h"
#include "serve/rest/held.h"
#include "serve/runner/limits.h"
#include "serve/tools/run_access.h"
#include "serve/tools/run_request.h"
#include "serve/runner/tool.h"

#define MESSAGES_MAX 16384

struct run {
    struct http_request *r;
    const char *tool;
    struct run_request request; /* has the request's parameters */
    struct http_turn turn;
    struct http_child child;
    struct sv_packets output;
    uint64_t sent_ms;

    /* Under the mutex while it is listed. */
    bool is_listed;
    LIST_ENTRY(run) link;
    char id[RUN_ID_SIZE];
    int input, control; /* pipes to the tool, which do not block; -1: closed */
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(run_list, run) runs;

static void close_pipe(int *fd) {
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
}

static void unlist(struct run *run) {
    pthread_mutex_lock(&mutex);
    if (run->is_listed)
        LIST_REMOVE(run, link);
    run->is_listed = false;
    pthread_mutex_unlock(&mutex);
}

static void release(struct http_request *r) {
    struct run *run = r->state;

    unlist(run);
    sv_end_child(&run->child);
    close_pipe(&run->input);
    close_pipe(&run->control);
    sv_packets_release(&run->output);
    sv_run_request_release(&run->request);
    sv_end_turn(&run->turn);
}

/* ---- the tool's output ---- */

/* Its standard error has what it could not send as a packet. */
static void conclude(struct http_request *r) {
    struct run *run = r->state;
    struct es_buffer record = {0};
    char text[MESSAGES_MAX];
    ssize_t len;
    int how = 0;

    unlist(run);
    waitpid(run->child.pid, &how, 0);
    run->child.pid = 0;
    if ((len = pread(run->child.messages, text, sizeof text, 0)) > 0)
        sv_packet_add(&r->out, RUN_MESSAGE, (struct esdb_text){text, (size_t)len});
    if (WIFSIGNALED(how)) {
        sv_problem(r, 503, 6, "%s was ended by signal %d", run->tool, WTERMSIG(how));
        return;
    }
    /* A follower whose store was replaced has only lost its connection. Its next run finds out whether the history is the same. */
    if (WEXITSTATUS(how) == esdb_exit_status(ESDB_EUNAVAILABLE) && strcmp(run->tool, "esdb-tail") == 0 &&
        !sv_check_place(r))
        return;
    sv_record_add_number(&record, (uint64_t)WEXITSTATUS(how));
    sv_packet_add_record(&r->out, RUN_EXIT, &record);
}

/* Somebody else may park events while esdb-tail waits for a subscription. It sends a notification when that wait is over. */
static bool allow_newly_parked(struct http_request *r) {
    const struct run *run = r->state;
    struct sv_packet p;
    bool notifies = false;

    if (!r->names[0] || !*sv_client(r))
        return true;
    for (struct esdb_text rest = sv_packets_rest(&run->output); sv_packet_take(&rest, &p);)
        notifies |= p.type == RUN_NOTIFY;
    return !notifies || sv_allow_parked(r);
}

/* Only whole packets are passed on, so that the server can add its own. */
static void relay(struct http_request *r) {
    struct run *run = r->state;
    ssize_t n = sv_packets_read(&run->output, run->child.output);
    uint64_t now = es_monotonic_ms();
    struct sv_packet p;

    if (!sv_check_buffer(r, &run->output.bytes))
        return;
    if (n > 0 && !allow_newly_parked(r))
        return;
    while (sv_packets_next(&run->output, &p))
        sv_packet_add(&r->out, p.type, p.text);
    if (r->out.len == 0 && now >= run->sent_ms + HTTP_KEEP_ALIVE_MS / 2) {
        sv_packet_add(&r->out, RUN_IDLE, fmt_text(""));
        if (sv_packets_rest(&run->output).len == 0)
            sv_packets_release(&run->output);
    }
    if (r->out.len > 0)
        run->sent_ms = now;
    if (n == 0)
        conclude(r);
    else if (r->stopping && (strcmp(run->tool, "esdb-tail") == 0 || sv_parameter(r, "watch")))
        sv_problem(r, 503, 6, "the server is shutting down");
    else
        sv_await_fd(r, run->child.output, relay);
}

/* A pager or a busy command may stop reading for hours. But a subscription must not stay with a host that has vanished. */
static void begin_relaying(struct http_request *r) {
    struct run *run = r->state;

    sv_set_patience(sv_exchange(r), r->names[0] != NULL);
    sv_set_header(r, "X-Accel-Buffering", "no");
    sv_packet_add(&r->out, RUN_STARTED, fmt_text(run->id));
    run->sent_ms = es_monotonic_ms();
    sv_stream(r);
    sv_await_fd(r, run->child.output, relay);
}

/* ---- starting ---- */

/* Messages name the store by its absolute path, which the tool can replace without touching other words. */
static void make_words(const struct run *run, struct es_buffer *words) {
    const char *path = run->r->store->path;
    char *here = path[0] == '/' ? NULL : getcwd(NULL, 0);

    es_buffer_printf(words, "%s%c--store=%s%s%s%c", run->tool, '\0', here ? here : "", here ? "/" : "", path, '\0');
    es_buffer_add(words, run->request.words.at, run->request.words.len);
    free(here);
}

/* Of two variables with the same name, the tool sees the first. */
static void make_variables(const struct run *run, struct es_buffer *variables) {
    struct http_request *r = run->r;

    sv_add_variable(variables, "SERVED", "1");
    r->target.pair_count += run->request.operands;
    sv_restrict_tool(r, run->tool, NULL, variables);
    r->target.pair_count -= run->request.operands;
    es_buffer_add(variables, run->request.variables.at, run->request.variables.len);
    sv_add_variable(variables, "ADDRESS", HTTP_HIDDEN_PATH);
}

/* Returns the end for the tool; -1: see errno. */
static int open_pipe(int *ours) {
    int ends[2];

    if (pipe2(ends, O_CLOEXEC) != 0)
        return -1;
    fcntl(*ours = ends[1], F_SETFL, O_NONBLOCK);
    return ends[0];
}

/* 0 or an errno. */
static int spawn(struct run *run) {
    struct es_buffer words = {0}, variables = {0};
    int input, control, rc;

    make_words(run, &words);
    make_variables(run, &variables);
    input = run->request.input.at ? sv_memory_file(run->request.input) : open_pipe(&run->input);
    control = input < 0 ? -1 : open_pipe(&run->control);
    rc = control < 0 ? errno : sv_start_child(&run->child, &words, &variables, input, control);
    es_buffer_release(&words);
    es_buffer_release(&variables);
    close_pipe(&input);
    close_pipe(&control);
    return rc;
}

static void list(struct run *run) {
    uint64_t random[2];

    arc4random_buf(random, sizeof random);
    snprintf(run->id, sizeof run->id, "%016llx%016llx", (unsigned long long)random[0], (unsigned long long)random[1]);
    pthread_mutex_lock(&mutex);
    LIST_INSERT_HEAD(&runs, run, link);
    run->is_listed = true;
    pthread_mutex_unlock(&mutex);
}

/* esdb-sub lists the parked events as of the checks, so these must not be made on a node that is behind. */
static bool catch_up(struct http_request *r, const struct run *run) {
    struct esdb_error err = {0};
    int rc = run->request.confirms && strcmp(run->tool, "esdb-sub") == 0 ? esdb_confirm(r->db, HTTP_LOCK_MS, &err) : 0;

    return rc == 0 || sv_fail(r, rc, &err);
}

static bool admit(struct http_request *r, struct run *run) {
    const char *wrong = sv_run_request_parse(es_buffer_text(&r->body), &run->request);

    if (!sv_check_buffer(r, &run->request.texts) || !sv_check_buffer(r, &run->request.words) ||
        !sv_check_buffer(r, &run->request.variables))
        return false;
    if (wrong)
        return sv_invalid(r, "%s", wrong);
    r->target.pairs = run->request.pairs;
    r->target.pair_count = run->request.options;
    return catch_up(r, run) && sv_allow_run(r, run->tool, run->request.operands) && sv_allow_demands(r) &&
           sv_check_place(r) && sv_take_turn(r, HTTP_FOR_ADDRESS, true, &run->turn);
}

static void start(struct http_request *r) {
    struct run *run = r->state;
    int rc;

    if (admit(r, run)) {
        sv_pin(r); /* so that release(), which waits for the process, does not run on the event loop */
        if ((rc = spawn(run)) == E2BIG) {
            sv_invalid(r, "an argument or a program is too long for an address; the limit is 128 KiB");
        } else if (rc != 0) {
            sv_problem(r, 500, 1, "cannot run %s: %s", run->tool, strerror(rc));
        } else {
            list(run);
            sv_on_loop(r, begin_relaying);
        }
    }
    es_buffer_release(&r->body);
}

static void receive(struct http_request *r) {
    struct run *run = sv_new_state(r, sizeof *run, release);

    *run = (struct run){.r = r, .tool = r->names[0], .child = {0, -1, -1}, .input = -1, .control = -1};
    sv_work(r, start);
}

static void begin_run(struct http_request *r) {
    sv_read_body(r, receive);
}

/* ---- input for a tool that runs ---- */

/* Answers with the number of bytes that fitted. Those for a tool that has stopped reading count as taken. */
static void pass_on(struct http_request *r, struct run *run, const char *to) {
    int *fd = strcmp(to, "input") == 0 ? &run->input : strcmp(to, "control") == 0 ? &run->control : NULL;
    ssize_t n = 0;

    if (!fd && strcmp(to, "stop") != 0) {
        sv_invalid(r, "--to: invalid value '%s'; use input, control, stop", to);
        return;
    }
    if (!fd)
        kill(run->child.pid, SIGTERM);
    else if (r->body.len > 0 && (n = write(*fd, r->body.chars, r->body.len)) < 0)
        n = errno == EAGAIN ? 0 : (ssize_t)r->body.len;
    else if (r->body.len == 0 && fd == &run->input)
        close_pipe(fd);
    sv_record_add_number(&r->out, (uint64_t)n);
}

static void take_input(struct http_request *r) {
    struct run *run;

    pthread_mutex_lock(&mutex);
    for (run = LIST_FIRST(&runs); run && strcmp(run->id, sv_parameter(r, "run")) != 0;)
        run = LIST_NEXT(run, link);
    if (!run)
        sv_problem(r, 404, 4, "no such run");
    else if (sv_take_over_token(run->r, r))
        pass_on(r, run, sv_parameter(r, "to"));
    pthread_mutex_unlock(&mutex);
}

static void return_to_loop(struct http_request *r) {
    sv_on_loop(r, take_input);
}

/* Input makes a tool write, and only a worker notices that a token was revoked. */
static void receive_input(struct http_request *r) {
    if (sv_token(r))
        sv_work(r, return_to_loop);
    else
        take_input(r);
}

static void begin_input(struct http_request *r) {
    sv_read_body(r, receive_input);
}

static const struct http_parameter addressing[] = {
    {"run", "ID", "as the tool's response began", HTTP_REQUIRED},
    {"to", "WHAT", "input, control or stop", HTTP_REQUIRED},
    {0},
};

const struct http_route sv_run_routes[] = {
    {"POST", "/tools/input", NULL, "For the tools: send input to a tool that runs", ESDB_STREAM_READ, HTTP_ON_COMMAND,
     begin_input, .parameters = {addressing}, .takes = SV_PACKETS_TYPE, .gives = SV_PACKETS_TYPE},
    {"POST", "/tools/{tool}", NULL, "For the tools: run one; the action depends on its arguments", ESDB_STREAM_READ,
     HTTP_ON_COMMAND, begin_run, .takes = SV_PACKETS_TYPE, .gives = SV_PACKETS_TYPE},
    {0},
};
