/* runs.c: runs a tool for the same tool on another host. See cmd/remote/README.md and wire/run_protocol.h.
 *
 * The response to POST /tools/TOOL lasts as long as the tool; if the client goes away, the tool is killed. HTTP/1.1 cannot
 * send and receive at once, so whatever the client has to say meanwhile comes with requests to /tools/input.
 *
 * A load balancer may pass those to another server. The id of a run begins with that of this process, so each server can tell
 * whether the run has ended (410), or whether the client must send its request again (421). */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <sodium.h>
#include <sys/wait.h>
#include <unistd.h>

#include "format/text/hex.h"
#include "libcore/base/remote_wire.h"
#include "serve/auth/sources.h"
#include "serve/http/audit.h"
#include "serve/http/server.h"
#include "serve/runner/child.h"
#include "serve/tools/run_request.h"

#define SERVER_ID_SIZE 5 /* bytes */

struct run {
    struct http_child child; /* while it is listed, `input` and `control` are under the mutex */
    struct http_request *r;
    struct run_request request; /* has the request's parameters */

    /* Under the mutex. */
    bool is_listed;
    LIST_ENTRY(run) link;
    char id[RUN_ID_SIZE];
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(run_list, run) runs;
static char server_id[2 * SERVER_ID_SIZE + 1]; /* "": there was no run yet */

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
    sv_end_child(r);
    sv_run_request_release(&run->request);
}

/* ---- the tool's output ---- */

static bool runs_tool(const struct run *run, const char *tool) {
    return fmt_text_is(run->child.tool, tool);
}

/* Its standard error has what it could not send as a packet. */
static void report_exit(struct http_request *r, int how, struct esdb_text messages) {
    const struct run *run = r->state;
    struct es_buffer record = {0};

    if (messages.len > 0)
        sv_packet_add(&r->out, RUN_MESSAGE, messages);
    if (WIFSIGNALED(how)) {
        sv_unavailable(r, "%s was ended by signal %d", run->child.tool.at, WTERMSIG(how));
        return;
    }
    /* A follower whose store was replaced has only lost its connection. Its next run finds out whether the history is the same. */
    if (WEXITSTATUS(how) == ES_EXIT_UNAVAILABLE && runs_tool(run, "esdb-tail") && !sv_check_place(r))
        return;
    sv_log_exit(r, WEXITSTATUS(how));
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
    for (struct esdb_text rest = sv_packets_rest(&run->child.output); sv_packet_take(&rest, &p);)
        notifies |= p.type == RUN_NOTIFY;
    return !notifies || sv_allow_parked(r);
}

/* Only whole packets are passed on, so that the server can add its own. */
static bool pass_on(struct http_request *r, bool has_ended) {
    static const char idle[ES_PACKET_HEAD] = {RUN_IDLE};
    struct run *run = r->state;
    struct sv_packets *output = &run->child.output;
    struct sv_packet p;

    if (!allow_newly_parked(r))
        return false;
    while (sv_packets_next(output, &p))
        sv_packet_add(&r->out, p.type, p.text);
    sv_keep_alive(r, (struct esdb_text){idle, sizeof idle}, HTTP_KEEP_ALIVE_MS / 2);
    if (r->timed_out && sv_packets_rest(output).len == 0)
        sv_packets_release(output);
    if (has_ended)
        unlist(run);
    else if (r->stopping && (runs_tool(run, "esdb-tail") || sv_parameter(r, "watch")))
        return sv_unavailable(r, "the server is shutting down");
    return true;
}

/* A pager or a busy command may stop reading for hours. But a subscription must not stay with a host that has vanished. */
static void begin_relaying(struct http_request *r) {
    const struct run *run = r->state;

    sv_allow_slow_client(sv_exchange(r), r->names[0] != NULL);
    sv_set_header(r, "X-Accel-Buffering", "no");
    sv_packet_add(&r->out, RUN_STARTED, fmt_text(run->id));
    sv_exchange(r)->sent_ms = es_monotonic_ms();
    sv_stream(r);
    sv_await_child(r);
}

/* ---- starting ---- */

/* Messages name the store by its absolute path, which the tool can replace without touching other words. */
static void begin_command(struct run *run) {
    struct http_child *c = &run->child;
    const char *path = run->r->store->path;
    char *here = path[0] == '/' ? NULL : getcwd(NULL, 0);

    es_buffer_printf(&c->words, "%s%c--store=%s%s%s%c", c->tool.at, '\0', here ? here : "", here ? "/" : "", path,
                     '\0');
    free(here);
    sv_add_variable(&c->variables, "SERVED", "1");
    run->request = (struct run_request){.words = &c->words, .variables = &c->variables};
}

static void list(struct run *run) {
    unsigned char random[RUN_ID_SIZE / 2];

    randombytes_buf(random, sizeof random);
    fmt_hex_print(random, sizeof random, run->id);
    pthread_mutex_lock(&mutex);
    if (!server_id[0])
        memcpy(server_id, run->id, 2 * SERVER_ID_SIZE);
    memcpy(run->id, server_id, 2 * SERVER_ID_SIZE);
    LIST_INSERT_HEAD(&runs, run, link);
    run->is_listed = true;
    pthread_mutex_unlock(&mutex);
}

static bool admit(struct http_request *r, struct run *run) {
    struct run_request *q = &run->request;
    const char *wrong = sv_run_request_parse(es_buffer_text(&r->body), q);

    if (!sv_check_buffer(r, &q->texts))
        return false;
    if (wrong)
        return sv_invalid(r, "%s", wrong);
    /* esdb-sub lists the parked events as of the checks, so these must not be made on a node that is behind. */
    if (q->confirms && runs_tool(run, "esdb-sub") && !((!q->at_once || sv_check_node(r)) && sv_confirm(r)))
        return false;
    return sv_allow_run(r, run->child.tool.at, q) && sv_allow_demands(r) && sv_check_place(r) &&
           sv_take_turn(r, HTTP_FOR_ADDRESS, true);
}

static void start(struct http_request *r) {
    static const struct http_relay packets = {pass_on, report_exit};
    struct run *run = sv_new_child(r, sizeof *run, &packets, release);
    const char *input_size = sv_parameter(r, "input-size"); /* admit() replaces the parameters */

    run->r = r;
    run->child.tool = fmt_text(r->names[0]);
    begin_command(run);
    if (input_size)
        sv_add_variable(&run->child.variables, "INPUT_SIZE", input_size);
    if (!admit(r, run))
        return;
    sv_add_variable(&run->child.variables, "ADDRESS", HTTP_HIDDEN_PATH); /* unless the client has given one */
    if (!sv_start_child(r, run->request.input, true))
        return;
    if (input_size) /* if this fails, the pieces only take more requests */
        fcntl(run->child.input, F_SETPIPE_SZ, RUN_INPUT_PIECE);
    list(run);
    sv_on_loop(r, begin_relaying);
}

/* ---- input for a tool that runs ---- */

/* Answers with the number of bytes that fitted. Those for a tool that has stopped reading count as taken. */
static void write_input(struct http_request *r, struct http_child *c, const char *to) {
    int *fd = strcmp(to, "input") == 0 ? &c->input : &c->control;
    ssize_t n = 0;

    if (strcmp(to, "stop") == 0) {
        kill(c->pid, SIGTERM);
    } else if (fd == &c->control && strcmp(to, "control") != 0) {
        sv_invalid(r, "--to: invalid value '%s'; use input, control, stop", to);
        return;
    } else if (r->body.len > 0) {
        n = write(*fd, r->body.at, r->body.len);
        if (n < 0)
            n = errno == EAGAIN ? 0 : (ssize_t)r->body.len;
    } else if (fd == &c->input) {
        sv_close_fd(fd);
    }
    sv_record_add_number(&r->out, (uint64_t)n);
}

static void refuse_input(struct http_request *r, const char *id) {
    if (strlen(id) != RUN_ID_SIZE - 1)
        sv_problem(r, 404, ES_EXIT_NOT_FOUND, "no such run");
    else if (server_id[0] && fmt_begins(id, server_id))
        sv_problem(r, RUN_STATUS_ENDED, ES_EXIT_NOT_FOUND, "the run has ended");
    else
        sv_problem(r, RUN_STATUS_ELSEWHERE, ES_EXIT_UNAVAILABLE, RUN_ELSEWHERE);
}

static void take_input(struct http_request *r) {
    struct run *run;

    pthread_mutex_lock(&mutex);
    for (run = LIST_FIRST(&runs); run && strcmp(run->id, sv_parameter(r, "run")) != 0;)
        run = LIST_NEXT(run, link);
    if (!run)
        refuse_input(r, sv_parameter(r, "run"));
    else if (sv_take_over_token(run->r, r))
        write_input(r, &run->child, sv_parameter(r, "to"));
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

static const struct es_option addressing[] = {
    {0, "run", "ID", "as the tool's response began", .flags = ES_REST | ES_REQUIRED},
    {0, "to", "WHAT", "input, control or stop", .flags = ES_REST | ES_REQUIRED},
    {0},
};

static const struct es_option starting[] = {
    {0, "input-size", "N", "of standard input, which follows in pieces; with less, the tool fails", .flags = ES_REST},
    {0},
};

const struct http_route sv_run_routes[] = {
    {"POST", "/tools/input", NULL, "For the tools: send input to a tool that runs", "run", receive_input,
     .collects_body = true, .parameters = {HTTP_ALL(addressing)}, .never_warns = true, .takes = SV_PACKETS_TYPE,
     .gives = SV_PACKETS_TYPE},
    {"POST", "/tools/{tool}", NULL, "For the tools: run one; the action depends on its arguments", "run", start,
     HTTP_WORKER, .collects_body = true, .parameters = {HTTP_ALL(starting)}, .never_warns = true,
     .takes = SV_PACKETS_TYPE, .gives = SV_PACKETS_TYPE},
    {0},
};
