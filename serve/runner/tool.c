/* tool.c: answers a request by running a tool. See sv_run_tool() in request.h.
 *
 * The answer is then exactly what the tool prints, and neither a runaway program nor a crash affects the server. No shell is
 * involved, only listed parameters become options, each as one word --NAME=VALUE, and operands follow "--". The pipe
 * stops the tool while the client is behind; if the client goes away, the tool is killed. */
#include "serve/runner/tool.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "libcore/os/spawn.h"
#include "serve/http/server.h"
#include "serve/runner/limits.h"
#include "serve/wire/run_protocol.h"

#define TURN_MS 20
#define PATIENCE_MS 5000        /* for a turn */
#define MEMORY_MAX (2ull << 30) /* of each */
#define MESSAGES_MAX 4096
#define PREFIX "esdb-"

struct child {
    struct http_child process;
    struct http_turn turn;
};

static bool is_tool(const char *command, const char *tool) {
    return strncmp(command, tool, strlen(tool)) == 0;
}

/* ---- the command line ---- */

/* Adds a word, made of up to three texts, with a NUL. */
static void add_word(struct es_buffer *words, const char *a, const char *b, const char *c) {
    es_buffer_printf(words, "%s%s%s%s", a, b, c ? "=" : "", c ? c : "");
    es_buffer_add(words, "", 1);
}

static void add_parameters(const struct http_request *r, bool operands, struct es_buffer *words) {
    for (size_t i = 0; i < r->target.pair_count; i++) {
        const struct http_pair *p = &r->target.pairs[i];
        unsigned flags = sv_find_parameter(r->route, p->name)->flags;

        if (!(flags & HTTP_OPERAND) == operands || flags & HTTP_NOT_FOR_TOOL)
            continue;
        if (operands)
            add_word(words, "", p->value, NULL);
        else
            add_word(words, "--", p->name, p->value);
    }
}

/* A word of the route that ends in '=' takes the first name. */
static void make_words(const struct http_request *r, struct es_buffer *words) {
    size_t name = 0;

    for (const char *at = r->route->tool; *at; at += strspn(at, " ")) {
        size_t len = strcspn(at, " ");

        es_buffer_add(words, at, len);
        at += len;
        add_word(words, "", at[-1] == '=' ? r->names[name++] : "", NULL);
    }
    add_word(words, "--", "store", r->store->path);
    if (r->route->resource == HTTP_ON_STREAMS && sv_find_parameter(r->route, "literal") &&
        sv_find_parameter(r->route, "all") && !sv_parameter(r, "stream") && !sv_parameter(r, "link"))
        add_word(words, "--", "all", NULL);
    add_parameters(r, false, words);
    add_word(words, "--", "", NULL);
    for (; name < 2 && r->names[name]; name++)
        add_word(words, "", r->names[name], NULL);
    add_parameters(r, true, words);
}

/* ---- the process ---- */

/* Returns pointers to the words, followed by those of `more`, which may be NULL. */
static char **list_of(const struct es_buffer *words, char *const *more) {
    size_t count = 0, own = 0;
    char **list;

    for (size_t at = 0; at < words->len; at++)
        own += words->chars[at] == '\0';
    while (more && more[count])
        count++;
    list = sv_alloc((own + count + 1) * sizeof *list);
    for (size_t i = 0; i < own + count; i++)
        list[i] = i >= own ? more[i - own] : i == 0 ? words->chars : list[i - 1] + strlen(list[i - 1]) + 1;
    return list;
}

static int spawn(char **argv, char **env, const int fds[4], pid_t *pid) {
    char path[PATH_MAX + 32] = "";
    const struct es_spawn tool = {
        .program = path, .argv = argv, .environment = env, .fds = fds, .fd_count = 4, .group = ES_OWN_GROUP};
    int rc;

    if (readlink("/proc/self/exe", path, PATH_MAX) < 0)
        return errno;
    snprintf(strrchr(path, '/') + 1, 32, "%s", argv[0]);
    rc = -es_spawn(&tool, pid);
#ifndef __SANITIZE_ADDRESS__
    if (rc == 0)
        prlimit(*pid, RLIMIT_DATA, &(struct rlimit){MEMORY_MAX, MEMORY_MAX}, NULL);
#endif
    return rc;
}

int sv_start_child(struct http_child *c, const struct es_buffer *words, const struct es_buffer *variables, int input,
                   int control) {
    char **argv, **env;
    int ends[2], rc;

    if (words->failed || variables->failed)
        return ENOMEM;
    if ((c->messages = memfd_create("messages", MFD_CLOEXEC)) < 0 || pipe2(ends, O_CLOEXEC) != 0)
        return errno;
    c->output = ends[0];
    fcntl(c->output, F_SETFL, O_NONBLOCK);
    argv = list_of(words, NULL);
    env = list_of(variables, environ);
    if ((rc = spawn(argv, env, (const int[]){input, ends[1], c->messages, control}, &c->pid)) != 0)
        c->pid = 0;
    free(argv);
    free(env);
    close(ends[1]);
    return rc;
}

int sv_memory_file(struct esdb_text text) {
    int fd = memfd_create("body", MFD_CLOEXEC);

    if (fd < 0 || text.len == 0 || pwrite(fd, text.at, text.len, 0) == (ssize_t)text.len)
        return fd;
    close(fd);
    errno = ENOMEM;
    return -1;
}

void sv_end_child(struct http_child *c) {
    if (c->pid > 0) {
        kill(c->pid, SIGKILL);
        waitpid(c->pid, NULL, 0);
    }
    if (c->output >= 0)
        close(c->output);
    if (c->messages >= 0)
        close(c->messages);
}

void sv_add_variable(struct es_buffer *variables, const char *name, const char *value) {
    add_word(variables, RUN_VARIABLE_PREFIX, name, value);
}

void sv_restrict_tool(const struct http_request *r, const char *tool, const char *stream, struct es_buffer *variables) {
    char end[24];

    if (is_tool(tool, "esdb-fold") &&
        !(stream ? sv_may(r, ESDB_SNAPSHOT_READ, fmt_text(stream)) : sv_may_named(r, ESDB_SNAPSHOT_READ)))
        sv_add_variable(variables, "NO_SNAPSHOTS", "1");
    if (is_tool(tool, "esdb-sub")) {
        snprintf(end, sizeof end, "%" PRIu64, r->parked_end);
        sv_add_variable(variables, "PARKED_END", end);
        sv_unwatch_subscription(r); /* it shows no other events */
    }
}

/* 0 or an errno. */
static int start(struct http_request *r, struct child *c) {
    struct es_buffer words = {0}, variables = {0};
    int rc, input = sv_memory_file(es_buffer_text(&r->body));

    if (input < 0)
        return errno;
    es_buffer_release(&r->body);
    make_words(r, &words);
    sv_add_variable(&variables, "ROUTE", "1");
    if (!sv_is_owner(r))
        sv_add_variable(&variables, "ADDRESS", HTTP_HIDDEN_PATH);
    sv_restrict_tool(r, r->route->tool, r->route->resource == HTTP_ON_STREAM ? r->names[0] : NULL, &variables);
    rc = sv_start_child(&c->process, &words, &variables, input, -1);
    es_buffer_release(&words);
    es_buffer_release(&variables);
    close(input);
    return rc;
}

static void release(struct http_request *r) {
    struct child *c = r->state;

    sv_end_child(&c->process);
    sv_end_turn(&c->turn);
    *c = (struct child){.process = {0, -1, -1}};
}

/* ---- the answer ---- */

/* Reads the tool's messages without its name before each, and without the advice to try --help. */
static void read_messages(const struct child *c, char out[MESSAGES_MAX]) {
    char text[MESSAGES_MAX], *rest = text, *line;
    ssize_t n = pread(c->process.messages, text, sizeof text - 1, 0);
    size_t len = 0;

    text[n > 0 ? n : 0] = out[0] = '\0';
    while ((line = strsep(&rest, "\n")) != NULL) {
        if (strncmp(line, PREFIX, strlen(PREFIX)) == 0 && strstr(line, ": "))
            line = strstr(line, ": ") + 2;
        if (*line && strncmp(line, "try '" PREFIX, strlen("try '" PREFIX)) != 0)
            len += (size_t)snprintf(out + len, MESSAGES_MAX - len, "%s%s", len > 0 ? "\n" : "", line);
    }
}

static void conclude(struct http_request *r) {
    struct child *c = r->state;
    char messages[MESSAGES_MAX];
    int how = 0;

    waitpid(c->process.pid, &how, 0);
    c->process.pid = 0;
    read_messages(c, messages);
    release(r);
    sv_unpin(r);
    if (WIFSIGNALED(how))
        sv_problem(r, 500, 1, "%.*s was ended by signal %d", (int)strcspn(r->route->tool, " "), r->route->tool,
                   WTERMSIG(how));
    else if (WEXITSTATUS(how) != 0)
        sv_problem(r, sv_status_of(WEXITSTATUS(how)), WEXITSTATUS(how), "%s", messages);
    else if (messages[0] != '\0')
        sv_warn(r, messages);
}

/* A tool that has output has opened the store, which must be the one that the condition and the checks were made of. A change that
 * it has made is reported in any case. False: the answer is a problem. */
static bool check_same_store(struct http_request *r) {
    bool only_reads = strcmp(r->route->method, "GET") == 0;
    size_t len = r->out.len;

    if (sv_exchange(r)->has_begun || (!only_reads && !sv_parameter(r, "seen")))
        return true;
    r->out.len = 0; /* a problem document would quote it */
    if (!sv_check_place(r))
        return false;
    r->out.len = len;
    return true;
}

static void relay(struct http_request *r) {
    struct child *c = r->state;
    size_t len = r->out.len;
    ssize_t n = 1;

    while (len < HTTP_PART_SIZE && es_buffer_reserve(&r->out, 16384) == 0 &&
           (n = read(c->process.output, r->out.at + len, 16384)) > 0)
        r->out.len = len += (size_t)n;
    if ((n == 0 || len >= HTTP_PART_SIZE) && !check_same_store(r))
        return;
    if (n == 0) {
        conclude(r);
        return;
    }
    if (r->out.len >= HTTP_PART_SIZE)
        sv_stream(r);
    sv_await_fd(r, c->process.output, relay);
}

static void take_turn(struct http_request *r) {
    struct child *c = r->state;
    bool is_late = r->stopping || es_monotonic_ms() - sv_exchange(r)->began_ms > PATIENCE_MS;
    int rc;

    if (!sv_check_place(r))
        return;
    if (!sv_take_turn(r, HTTP_FOR_ROUTE, is_late, &c->turn)) {
        if (!is_late)
            sv_await(r, fmt_text(NULL), UINT64_MAX, TURN_MS, take_turn);
        return;
    }
    sv_pin(r); /* so that release(), which waits for the process, does not run on the event loop */
    if ((rc = start(r, c)) != 0)
        sv_problem(r, 500, 1, "cannot run %.*s: %s", (int)strcspn(r->route->tool, " "), r->route->tool, strerror(rc));
    else
        sv_await_fd(r, c->process.output, relay);
}

void sv_run_tool(struct http_request *r) {
    struct child *c;

    if (r->route->takes && !r->body_ended) {
        sv_read_body(r, sv_run_tool);
        return;
    }
    if (!sv_allow_demands(r))
        return;
    c = sv_new_state(r, sizeof *c, release);
    c->process.output = c->process.messages = -1;
    sv_work(r, take_turn);
}
