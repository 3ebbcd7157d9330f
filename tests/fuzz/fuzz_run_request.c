/* Any bytes as the body of POST /tools/TOOL, from a client whose grants cover the names that begin with "ok". The first byte
 * chooses the tool. */
#include <assert.h>
#include <stdlib.h>

#include "serve/auth/rules.c"
#include "serve/http/parameters.c"
#include "serve/tools/run_request.c"
#include "serve/wire/packets.c"
#include "tests/fuzz/lib/tool_memory.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* ---- the server around the checks ---- */

struct http_options sv_options;
static unsigned grants, problems;

void *sv_alloc(size_t size) {
    return cmd_alloc(size);
}

bool sv_problem(struct http_request *r, unsigned status, int exit_status, const char *format, ...) {
    (void)r, (void)format;
    assert(status >= 400 && exit_status != 0);
    problems++;
    return false;
}

void sv_log_action(const struct http_request *r, const char *command, const char *grant) {
    (void)r;
    assert(fmt_begins(command, "esdb-") && grant);
}

void sv_log_name(const struct http_request *r, enum esdb_action action, struct esdb_text name) {
    (void)r, (void)action, (void)name;
}

void sv_log_options(const struct http_request *r) {
    (void)r;
}

void sv_log_event_id(const struct http_request *r, const char *id) {
    (void)r, (void)id;
}

static bool is_granted(struct esdb_text name) {
    return name.len >= 2 && memcmp(name.at, "ok", 2) == 0;
}

bool sv_allow(struct http_request *r, enum esdb_action action, struct esdb_text name) {
    grants++;
    return action >= ESDB_STORE_READ || is_granted(name) || sv_problem(r, 403, 7, "denied");
}

bool sv_allow_pattern(struct http_request *r, enum esdb_action action, struct esdb_text pattern) {
    return sv_allow(r, action, pattern);
}

bool sv_may_read_link_snapshots(struct http_request *r, const char *name) {
    (void)r;
    return is_granted(fmt_text(name));
}

bool sv_allow_named(struct http_request *r, enum esdb_action action) {
    const char *name = sv_parameter(r, "stream");
    bool is_allowed = sv_allow(r, action, fmt_text(name));

    for (size_t at = 0; is_allowed && (name = sv_next_parameter(r, "stream", &at)) != NULL;)
        is_allowed = sv_allow(r, action, fmt_text(name));
    return is_allowed;
}

bool sv_allow_link(struct http_request *r, const char *name) {
    return sv_allow(r, ESDB_STREAM_READ, fmt_text(name));
}

const esdb_token *sv_token(const struct http_request *r) {
    (void)r;
    return NULL;
}

bool sv_allow_selector(struct http_request *r, bool *exists) {
    assert(exists);
    *exists = strlen(r->names[0]) % 2;
    return true;
}

bool sv_allow_parked(struct http_request *r) {
    return r->names[0] != NULL;
}

/* ---- properties ---- */

static const char *next_word(const char *word) {
    return word + strlen(word) + 1;
}

/* The tool gets exactly the words that the checks see, and only variables that are meant for it. */
static void check_words(const struct run_request *q) {
    const char *word = q->words->chars;

    for (size_t i = 0; i < q->options; i++, word = next_word(word)) {
        const struct http_pair *p = &q->pairs[i];
        size_t len = strlen(p->name);

        assert(strncmp(word, "--", 2) == 0 && strncmp(word + 2, p->name, len) == 0);
        assert(p->value ? word[2 + len] == '=' && strcmp(word + 3 + len, p->value) == 0 : word[2 + len] == '\0');
    }
    assert(strcmp(word, "--") == 0);
    word = next_word(word);
    for (size_t i = 0; i < q->operands; i++, word = next_word(word))
        assert(strcmp(word, q->pairs[q->options + i].value) == 0);
    assert(word == q->words->chars + q->words->len);
    for (size_t at = 0; at < q->variables->len; at += strlen(q->variables->chars + at) + 1)
        assert(strncmp(q->variables->chars + at, RUN_VARIABLE_PREFIX, strlen(RUN_VARIABLE_PREFIX)) == 0);
}

/* No option names a file, a command or system streams, and a tool that takes only streams gets none without a grant. */
static void check_allowed(const char *tool, const struct run_request *q) {
    bool takes_streams = strstr("esdb-read esdb-tail esdb-fold", tool);

    for (const struct http_pair *p = q->pairs; p < q->pairs + q->options; p++) {
        assert(*p->name && !p->name[strspn(p->name, "abcdefghijklmnopqrstuvwxyz-")]);
        assert(!strstr(p->name, "file") && !strstr(p->name, "exec") && !es_has_word("store seen system", p->name));
        assert(!es_has_word("step check-with example apply archive", p->name));
        assert(!p->value || !es_has_word("with-archive prometheus", p->name));
    }
    for (size_t i = 0; takes_streams && i < q->operands; i++)
        assert(is_granted(fmt_text(q->pairs[q->options + i].value)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const char *const tools[] = {"esdb-read",     "esdb-tail", "esdb-fold",    "esdb-stream",
                                        "esdb-snapshot", "esdb-sub",  "esdb-trace",   "esdb-stat",
                                        "esdb-schema",   "esdb-link", "esdb-scavenge"};
    struct http_request r = {0};
    struct es_buffer words = {0}, variables = {0};
    struct run_request q = {.words = &words, .variables = &variables};

    if (size > 0 && !sv_run_request_parse((struct esdb_text){(const char *)data + 1, size - 1}, &q)) {
        const char *tool = tools[data[0] % (sizeof tools / sizeof *tools)];

        check_words(&q);
        grants = problems = 0;
        if (sv_allow_run(&r, tool, &q)) {
            assert(grants > 0 && problems == 0);
            check_allowed(tool, &q);
        } else {
            assert(problems == 1);
        }
    }
    sv_run_request_release(&q);
    es_buffer_release(&words);
    es_buffer_release(&variables);
    return 0;
}
