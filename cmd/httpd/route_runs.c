/* route_runs.c: runs a tool for the same tool on another host. See cmd/remote/README.md and run_protocol.h.
 *
 * The response to POST /tools/TOOL lasts as long as the tool; if the client goes away, the tool is killed. HTTP/1.1 cannot
 * send and receive at once, so whatever the client has to say meanwhile comes with requests to /tools/input. */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cmd/httpd/http_held.h"
#include "cmd/httpd/http_server.h"
#include "cmd/httpd/http_tool.h"
#include "cmd/httpd/run_access.h"
#include "cmd/remote/run_protocol.h"

#define RUNS_MAX 256
#define WORDS_MAX 4096
#define MESSAGES_MAX 16384
#define VARIABLE_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"

struct run {
    struct http_request *r;
    const char *tool;
    struct http_buffer texts; /* of the request's parameters */
    struct http_pair *pairs;  /* owned */
    struct http_child child;
    struct cmd_packets output;
    uint64_t sent_ms;

    /* Under the mutex while it is listed. */
    bool is_listed;
    LIST_ENTRY(run) link;
    char id[RUN_ID_SIZE];
    int input, control; /* pipes to the tool, which do not block; -1: closed */
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(run_list, run) runs;
static atomic_uint run_count;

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
    cmd_http_end_child(&run->child);
    close_pipe(&run->input);
    close_pipe(&run->control);
    cmd_packets_release(&run->output);
    cmd_http_release_buffer(&run->texts);
    free(run->pairs);
    free(run);
    run_count--;
    cmd_http_counts.tools--;
}

/* ---- the tool's output ---- */

/* Its standard error has what it could not send as a packet. */
static void conclude(struct http_request *r) {
    struct run *run = r->state;
    struct http_buffer record = {0};
    char text[MESSAGES_MAX];
    ssize_t len;
    int how = 0;

    unlist(run);
    waitpid(run->child.pid, &how, 0);
    run->child.pid = 0;
    if ((len = pread(run->child.messages, text, sizeof text, 0)) > 0)
        cmd_packet_add(&r->out, RUN_MESSAGE, (struct esdb_text){text, (size_t)len});
    if (WIFSIGNALED(how)) {
        cmd_http_problem(r, 503, 6, "%s was ended by signal %d", run->tool, WTERMSIG(how));
        return;
    }
    cmd_record_add_number(&record, (uint64_t)WEXITSTATUS(how));
    cmd_packet_add(&r->out, RUN_EXIT, cmd_text_of(&record));
    cmd_http_release_buffer(&record);
}

/* Somebody else may give a subscription other streams while it is consumed, or park events while the tool waits for it. The
 * tool sends a notification when that wait is over. */
static bool is_still_allowed(struct http_request *r) {
    const struct run *run = r->state;
    struct cmd_packet p;
    bool exists, notifies = false;

    if (!r->names[0] || !*cmd_http_client(r))
        return true;
    for (struct esdb_text rest = cmd_packets_rest(&run->output); cmd_packet_take(&rest, &p);)
        notifies |= p.type == RUN_NOTIFY;
    return cmd_http_allow_selector(r, &exists) && (!notifies || cmd_http_allow_parked(r));
}

/* Only whole packets are passed on, so that the server can add its own. */
static void relay(struct http_request *r) {
    struct run *run = r->state;
    ssize_t n = cmd_packets_read(&run->output, run->child.output);
    uint64_t now = cmd_now_ms();
    struct cmd_packet p;

    if (n > 0 && !is_still_allowed(r))
        return;
    while (cmd_packets_next(&run->output, &p))
        cmd_packet_add(&r->out, p.type, p.text);
    if (r->out.len == 0 && now >= run->sent_ms + HTTP_KEEP_ALIVE_MS / 2) {
        cmd_packet_add(&r->out, RUN_IDLE, cmd_text(""));
        if (cmd_packets_rest(&run->output).len == 0)
            cmd_packets_release(&run->output);
    }
    if (r->out.len > 0)
        run->sent_ms = now;
    if (n == 0)
        conclude(r);
    else if (r->stopping && (strcmp(run->tool, "esdb-tail") == 0 || cmd_http_parameter(r, "watch")))
        cmd_http_problem(r, 503, 6, "the server is shutting down");
    else
        cmd_http_await_fd(r, run->child.output, relay);
}

/* A pager or a busy command may stop reading for hours. But a subscription must not stay with a host that has vanished. */
static void begin_relaying(struct http_request *r) {
    struct run *run = r->state;

    cmd_http_set_patience(cmd_http_exchange(r), r->names[0] != NULL);
    cmd_http_set_header(r, "X-Accel-Buffering", "no");
    cmd_packet_add(&r->out, RUN_STARTED, cmd_text(run->id));
    run->sent_ms = cmd_now_ms();
    cmd_http_stream(r);
    cmd_http_await_fd(r, run->child.output, relay);
}

/* ---- starting ---- */

struct command {
    struct http_buffer words, variables;
    struct esdb_text input; /* at == NULL: it is sent later */
    size_t operands;
};

static void add_word(struct http_buffer *b, const char *prefix, struct esdb_text text) {
    cmd_http_text(b, prefix);
    cmd_http_add(b, text.at, text.len);
    cmd_http_add(b, "", 1);
}

/* Adds the options, or the operands, to the words and to the request's parameters. */
static void take_words(struct http_request *r, struct command *c, char type) {
    struct run *run = r->state;
    struct cmd_packet p;

    for (struct esdb_text rest = cmd_text_of(&r->body); cmd_packet_take(&rest, &p);) {
        char *copy = run->texts.at + run->texts.len, *equals;

        if (p.type != type)
            continue;
        add_word(&c->words, type == RUN_OPTION ? "--" : "", p.text);
        add_word(&run->texts, "", p.text);
        if (type == RUN_OPERAND) {
            run->pairs[r->target.pair_count + c->operands++] = (struct http_pair){"stream", copy};
            continue;
        }
        if ((equals = strchr(copy, '=')) != NULL)
            *equals++ = '\0';
        run->pairs[r->target.pair_count++] = (struct http_pair){copy, equals};
    }
}

static bool is_variable(struct esdb_text text) {
    size_t len = 0;

    while (len < text.len && strchr(VARIABLE_CHARACTERS, text.at[len]))
        len++;
    return len < text.len && text.at[len] == '=';
}

/* Messages name the store by its absolute path, which the tool can replace without touching other words. */
static void add_store(struct http_buffer *words, const char *path) {
    char *here = path[0] == '/' ? NULL : getcwd(NULL, 0);

    cmd_http_printf(words, "--store=%s%s", here ? here : "", here ? "/" : "");
    add_word(words, "", cmd_text(path));
    free(here);
}

static bool parse(struct http_request *r, struct command *c) {
    struct esdb_text rest = cmd_text_of(&r->body);
    struct run *run = r->state;
    struct cmd_packet p;
    size_t count = 0;

    add_word(&c->variables, RUN_VARIABLE_PREFIX, cmd_text("SERVED=1"));
    while (cmd_packet_take(&rest, &p)) {
        if (++count > WORDS_MAX)
            return cmd_http_invalid(r, "more than %d arguments", WORDS_MAX);
        if (p.type == RUN_INPUT)
            c->input = p.text;
        else if (memchr(p.text.at, '\0', p.text.len) || (p.type == RUN_VARIABLE && !is_variable(p.text)))
            return cmd_http_invalid(r, "the body is not the request of a tool");
        else if (p.type == RUN_VARIABLE)
            add_word(&c->variables, RUN_VARIABLE_PREFIX, p.text);
    }
    if (rest.len > 0)
        return cmd_http_invalid(r, "the body is not the request of a tool");
    add_word(&c->variables, RUN_VARIABLE_PREFIX,
             cmd_text("ADDRESS=" HTTP_HIDDEN_PATH));               /* unless the client has set it */
    cmd_http_reserve(&run->texts, r->body.len - c->input.len + 1); /* so that it does not move */
    r->target.pairs = run->pairs = cmd_alloc((count + 1) * sizeof *run->pairs);
    add_word(&c->words, "", cmd_text(run->tool));
    add_store(&c->words, r->store->path);
    take_words(r, c, RUN_OPTION);
    add_word(&c->words, "--", cmd_text(""));
    take_words(r, c, RUN_OPERAND);
    return true;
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
static int spawn(struct run *run, const struct command *c) {
    int input = c->input.at ? cmd_http_memory_file(c->input) : open_pipe(&run->input);
    int control = input < 0 ? -1 : open_pipe(&run->control);
    int rc = control < 0 ? errno : cmd_http_start_child(&run->child, &c->words, &c->variables, input, control);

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

static void start(struct http_request *r) {
    struct run *run = r->state;
    struct command c = {0};
    int rc;

    if (parse(r, &c) && cmd_http_allow_run(r, run->tool, c.operands) && cmd_http_check_place(r)) {
        r->target.pair_count += c.operands;
        cmd_http_hide_snapshots(r, run->tool, NULL, &c.variables);
        r->target.pair_count -= c.operands;
        cmd_http_pin(r); /* so that release(), which waits for the process, does not run on the event loop */
        if ((rc = spawn(run, &c)) == E2BIG) {
            cmd_http_invalid(r, "an argument or a program is too long for an address; the limit is 128 KiB");
        } else if (rc != 0) {
            cmd_http_problem(r, 500, 1, "cannot run %s: %s", run->tool, strerror(rc));
        } else {
            list(run);
            cmd_http_on_loop(r, begin_relaying);
        }
    }
    cmd_http_release_buffer(&c.words);
    cmd_http_release_buffer(&c.variables);
    cmd_http_release_buffer(&r->body);
}

static void take_turn(struct http_request *r) {
    struct run *run;

    if (run_count >= RUNS_MAX) {
        cmd_http_problem(r, 503, 6, "the server is already running %d tools for clients", RUNS_MAX);
        return;
    }
    run_count++;
    cmd_http_counts.tools++;
    r->state = run = cmd_alloc(sizeof *run);
    r->release = release;
    *run = (struct run){.r = r, .tool = r->names[0], .child = {0, -1, -1}, .input = -1, .control = -1};
    cmd_http_work(r, start);
}

static void begin_run(struct http_request *r) {
    cmd_http_read_body(r, take_turn);
}

/* ---- input for a tool that runs ---- */

/* Answers with the number of bytes that fitted. Those for a tool that has stopped reading count as taken. */
static void pass_on(struct http_request *r, struct run *run, const char *to) {
    int *fd = strcmp(to, "input") == 0 ? &run->input : strcmp(to, "control") == 0 ? &run->control : NULL;
    ssize_t n = 0;

    if (!fd && strcmp(to, "stop") != 0) {
        cmd_http_invalid(r, "--to: invalid value '%s'; use input, control, stop", to);
        return;
    }
    if (!fd)
        kill(run->child.pid, SIGTERM);
    else if (r->body.len > 0 && (n = write(*fd, r->body.at, r->body.len)) < 0)
        n = errno == EAGAIN ? 0 : (ssize_t)r->body.len;
    else if (r->body.len == 0 && fd == &run->input)
        close_pipe(fd);
    cmd_record_add_number(&r->out, (uint64_t)n);
}

static void take_input(struct http_request *r) {
    struct run *run;

    pthread_mutex_lock(&mutex);
    for (run = LIST_FIRST(&runs); run && strcmp(run->id, cmd_http_parameter(r, "run")) != 0;)
        run = LIST_NEXT(run, link);
    if (!run)
        cmd_http_problem(r, 404, 4, "no such run");
    else if (cmd_http_take_over_token(run->r, r))
        pass_on(r, run, cmd_http_parameter(r, "to"));
    pthread_mutex_unlock(&mutex);
}

static void begin_input(struct http_request *r) {
    cmd_http_read_body(r, take_input);
}

static const struct http_parameter addressing[] = {
    {"run", "ID", "as the tool's response began", HTTP_REQUIRED},
    {"to", "WHAT", "input, control or stop", HTTP_REQUIRED},
    {0},
};

const struct http_route cmd_http_run_routes[] = {
    {"POST", "/tools/input", NULL, "For the tools: send input to a tool that runs", ESDB_STREAM_READ, HTTP_ON_COMMAND,
     begin_input, .parameters = {addressing}, .takes = CMD_PACKETS_TYPE, .gives = CMD_PACKETS_TYPE},
    {"POST", "/tools/{tool}", NULL, "For the tools: run one; the action depends on its arguments", ESDB_STREAM_READ,
     HTTP_ON_COMMAND, begin_run, .takes = CMD_PACKETS_TYPE, .gives = CMD_PACKETS_TYPE},
    {0},
};
