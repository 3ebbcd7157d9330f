/* tool.c: see tool.h. Only listed parameters become options, each as one word --NAME=VALUE, and operands follow "--". */
#include "serve/runner/tool.h"

#include <inttypes.h>
#include <sys/wait.h>
#include <unistd.h>

#include "serve/http/server.h"
#include "serve/runner/child.h"

#define TURN_MS 20
#define TURN_TIMEOUT_MS 5000
#define MESSAGES_MAX 4096
#define PREFIX "esdb-"

struct tool_run {
    struct http_child child;
    struct http_tool_extras extras;
};

static const struct http_tool_extras *extras_of(const struct http_request *r) {
    return &((const struct tool_run *)r->state)->extras;
}

/* ---- the command line ---- */

/* Adds a word, made of up to three texts, with a NUL. */
static void add_word(struct es_buffer *words, const char *a, const char *b, const char *c) {
    es_buffer_printf(words, "%s%s%s%s%c", a, b, c ? "=" : "", c ? c : "", '\0');
}

static void add_parameters(const struct http_request *r, bool operands, struct es_buffer *words) {
    for (size_t i = 0; i < r->target.pair_count; i++) {
        const struct http_pair *p = &r->target.pairs[i];
        unsigned flags = sv_find_parameter(r->route, p->name)->flags;

        if (!(flags & ES_OPERAND) == operands || flags & ES_NOT_FOR_TOOL)
            continue;
        if (operands)
            add_word(words, "", p->value, NULL);
        else
            add_word(words, "--", p->name, p->value);
    }
}

static bool selects_all(const struct http_request *r) {
    if (r->names[0])
        return extras_of(r)->selects_all;
    return sv_find_parameter(r->route, "literal") && sv_find_parameter(r->route, "all") && !sv_parameter(r, "stream") &&
           !sv_parameter(r, "link");
}

/* A word of the route that ends in '=' takes the first name. */
static void make_words(const struct http_request *r, struct es_buffer *words) {
    char word[HTTP_WORD_ROOM];
    size_t name = 0;

    for (const char *rest = r->route->tool; sv_take_word(&rest, word);)
        add_word(words, word, fmt_text_ends(fmt_text(word), "=") ? r->names[name++] : "", NULL);
    add_word(words, "--", "store", r->store->path);
    if (selects_all(r))
        add_word(words, "--", "all", NULL);
    if (extras_of(r)->history[0])
        add_word(words, "--", "history", extras_of(r)->history);
    add_parameters(r, false, words);
    add_word(words, "--", "", NULL);
    for (; name < 2 && r->names[name]; name++)
        add_word(words, "", r->names[name], NULL);
    add_parameters(r, true, words);
}

/* ---- the answer ---- */

/* Copies the tool's messages without its name before each. */
static void clean_messages(struct esdb_text messages, char out[MESSAGES_MAX]) {
    char text[MESSAGES_MAX], *rest = text, *line;
    size_t len = 0;

    snprintf(text, sizeof text, "%.*s", (int)messages.len, messages.at);
    out[0] = '\0';
    while ((line = strsep(&rest, "\n")) != NULL) {
        if (fmt_begins(line, PREFIX) && strstr(line, ": "))
            line = strstr(line, ": ") + 2;
        if (*line)
            len += (size_t)snprintf(out + len, MESSAGES_MAX - len, "%s%s", len > 0 ? "\n" : "", line);
    }
}

/* The headers of a large answer leave before the tool ends, so they take the warnings that it has printed so far. */
static void warn_early(struct http_request *r) {
    char messages[MESSAGES_MAX], text[MESSAGES_MAX];
    ssize_t len = pread(((const struct http_child *)r->state)->messages, messages, sizeof messages, 0);

    clean_messages((struct esdb_text){messages, len > 0 ? (size_t)len : 0}, text);
    sv_warn(r, text);
}

/* Output is held back until it is complete or large, so that a failure can still set the status.
 *
 * A tool that has output has opened the store, which must be the one that the condition and the checks were made of. A change that
 * it has made is reported in any case. */
static bool pass_on(struct http_request *r, bool has_ended) {
    struct es_buffer *output = &((struct http_child *)r->state)->output.bytes;

    if (!sv_exchange(r)->has_begun) {
        if (!has_ended && output->len < HTTP_PART_SIZE)
            return true;
        if ((strcmp(r->route->method, "GET") == 0 || sv_parameter(r, "seen")) && !sv_check_place(r))
            return false;
        if (!has_ended)
            warn_early(r);
    }
    es_buffer_add_text(&r->out, es_buffer_text(output));
    es_buffer_clear(output);
    if (!has_ended)
        sv_stream(r);
    return true;
}

static void report_exit(struct http_request *r, int how, struct esdb_text messages) {
    const struct http_child *c = r->state;
    char text[MESSAGES_MAX];

    clean_messages(messages, text);
    if (WIFSIGNALED(how))
        sv_problem(r, 500, ES_EXIT_SYSTEM, "%.*s was ended by signal %d", (int)c->tool.len, c->tool.at, WTERMSIG(how));
    else if (WEXITSTATUS(how) == ES_EXIT_CONFLICT && (extras_of(r)->has_expected || extras_of(r)->history[0]))
        sv_problem(r, 412, ES_EXIT_CONFLICT, "%s", text);
    else if (WEXITSTATUS(how) == ES_EXIT_UNAVAILABLE && extras_of(r)->if_unavailable)
        sv_unavailable(r, "%s; %s", text, extras_of(r)->if_unavailable);
    else if (WEXITSTATUS(how) != 0)
        sv_problem(r, sv_status_of(WEXITSTATUS(how)), WEXITSTATUS(how), "%s", text);
    else if (text[0] != '\0')
        sv_warn(r, text);
}

/* ---- starting ---- */

static void add_number(struct es_buffer *variables, const char *name, int64_t number) {
    char text[24];

    snprintf(text, sizeof text, "%" PRId64, number);
    sv_add_variable(variables, name, text);
}

static void start(struct http_request *r) {
    struct http_child *c = r->state;
    bool is_late = r->stopping || es_monotonic_ms() - sv_exchange(r)->began_ms > TURN_TIMEOUT_MS;

    if (!sv_check_place(r))
        return;
    if (!sv_take_turn(r, HTTP_FOR_ROUTE, is_late)) {
        if (!is_late)
            sv_await(r, fmt_text(NULL), UINT64_MAX, TURN_MS, start);
        return;
    }
    c->tool = (struct esdb_text){r->route->tool, strcspn(r->route->tool, " ")};
    c->stream = strstr(r->route->tool, "--name=") ? NULL : r->names[0];
    make_words(r, &c->words);
    sv_add_variable(&c->variables, "ROUTE", "1");
    if (sv_parameter(r, "seen"))
        sv_add_variable(&c->variables, "SEEN", "1");
    if (sv_parameter(r, "hints"))
        sv_add_variable(&c->variables, "WATCHED", "1");
    if (extras_of(r)->has_version)
        add_number(&c->variables, "VERSION", extras_of(r)->version);
    if (extras_of(r)->has_expected)
        add_number(&c->variables, "EXPECT", extras_of(r)->expected);
    if (!sv_is_owner(r))
        sv_add_variable(&c->variables, "ADDRESS", HTTP_HIDDEN_PATH);
    if (sv_start_child(r, r->body.at ? es_buffer_text(&r->body) : FMT_TEXT(""), false))
        sv_await_child(r);
}

void sv_run_tool_with(struct http_request *r, const struct http_tool_extras *extras) {
    static const struct http_relay plain = {pass_on, report_exit};
    struct tool_run *run;

    if (!sv_allow_demands(r))
        return;
    run = sv_new_child(r, sizeof *run, &plain, sv_end_child);
    run->extras = *extras;
    sv_work(r, start);
}

void sv_run_tool(struct http_request *r) {
    sv_run_tool_with(r, &(struct http_tool_extras){0});
}
