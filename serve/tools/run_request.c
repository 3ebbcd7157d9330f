/* run_request.c: see run_request.h. */
#include "serve/tools/run_request.h"

#include "libcore/options/tools.h"
#include "serve/auth/rules.h"

#define WORDS_MAX 4096
#define TOO_MANY "more than 4096 arguments"
#define MALFORMED "the body is not the request of a tool"
#define VARIABLE_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"

static void add_word(struct es_buffer *b, const char *prefix, struct esdb_text text) {
    es_buffer_add_string(b, prefix);
    es_buffer_add(b, text.at, text.len);
    es_buffer_add(b, "", 1);
}

/* Adds the options, or the operands, to the words and to the pairs. */
static void take_words(struct run_request *q, struct esdb_text rest, char type) {
    struct sv_packet p;

    while (sv_packet_take(&rest, &p)) {
        char *copy = q->texts.chars + q->texts.len, *equals;

        if (p.type != type)
            continue;
        add_word(q->words, type == RUN_OPTION ? "--" : "", p.text);
        add_word(&q->texts, "", p.text);
        if (type == RUN_OPERAND) {
            q->pairs[q->options + q->operands++] = (struct http_pair){"stream", copy};
            continue;
        }
        if ((equals = strchr(copy, '=')) != NULL)
            *equals++ = '\0';
        q->confirms |= strcmp(copy, "consistent") == 0;
        q->pairs[q->options++] = (struct http_pair){copy, equals};
    }
}

/* Of the variables that the server sets, only PARKED_END could give a client more than it has. */
static bool take_variable(struct run_request *q, struct esdb_text text) {
    size_t len = 0;

    while (len < text.len && strchr(VARIABLE_CHARACTERS, text.at[len]))
        len++;
    if (len == text.len || text.at[len] != '=' || fmt_text_begins(text, "PARKED_END="))
        return false;
    add_word(q->variables, RUN_VARIABLE_PREFIX, text);
    q->confirms |= fmt_text_begins(text, "CONFIRM=");
    q->at_once |= fmt_text_begins(text, "AT_ONCE=");
    return true;
}

const char *sv_run_request_parse(struct esdb_text body, struct run_request *q) {
    struct esdb_text rest = body;
    struct sv_packet p;
    size_t count = 0;

    while (sv_packet_take(&rest, &p)) {
        if (++count > WORDS_MAX)
            return TOO_MANY;
        if (p.type == RUN_INPUT)
            q->input = p.text;
        else if (memchr(p.text.at, '\0', p.text.len) || (p.type == RUN_VARIABLE && !take_variable(q, p.text)))
            return MALFORMED;
    }
    if (rest.len > 0)
        return MALFORMED;
    if (es_buffer_reserve(&q->texts, body.len - q->input.len + 1) != 0) /* so that it does not move */
        return "out of memory";
    q->pairs = sv_alloc((count + 1) * sizeof *q->pairs);
    take_words(q, body, RUN_OPTION);
    add_word(q->words, "--", fmt_text(""));
    take_words(q, body, RUN_OPERAND);
    return NULL;
}

void sv_run_request_release(struct run_request *q) {
    es_buffer_release(&q->texts);
    free(q->pairs);
}

static bool refuse_option(struct http_request *r, const char *name) {
    static const struct {
        const char *names, *why;
    } reasons[] = {
        {"system", "system streams contain data of all streams and commands of the server's host, so no grant covers "
                   "them; use esdb-sub, esdb-snapshot and esdb-stream, or the directory"},
        {"with-archive", "WHERE would name a file or a command of the server's host; omit it to read the archives "
                         "that the server knows, or use the directory"},
        {"prometheus", "it cannot name a file; redirect the output"},
        {"check-with", "it names a command of the server's host; use --check, or the directory"},
        {"before before-version keep require-snapshot no-require-snapshot ignore-subscriptions plan apply",
         "only the store's policies decide what is removed; see esdb-stream set, or use the directory"},
        {"archive no-archive",
         "defaults.retention in the server's configuration decides that, or esdb-stream set on the server's host"},
        {"compress decompress", "defaults.retention in the server's configuration decides that"},
    };
    const char *why = "the server does not offer it";

    for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++)
        if (es_has_word(reasons[i].names, name))
            why = reasons[i].why;
    return sv_invalid(r, "--%.100s cannot be used with an address: %s", name, why);
}

static bool has_option(const struct run_request *q, const char *names) {
    for (const struct http_pair *p = q->pairs; p < q->pairs + q->options; p++)
        if (es_has_word(names, p->name))
            return true;
    return false;
}

/* An option is refused unless its row says that it may be used by address (libcore/options/option.h). */
bool sv_allow_run(struct http_request *r, const char *tool, const struct run_request *q) {
    const struct es_option_group *options = es_served_tool(tool);
    size_t names = 0, links = 0;

    if (!options)
        return sv_problem(r, 404, ES_EXIT_USAGE, "%s cannot be used with an address", tool);
    if (strcmp(tool, "esdb-scavenge") == 0 && has_option(q, "no-require-snapshot") &&
        !has_option(q, "erase erase-selected"))
        return refuse_option(r, "no-require-snapshot");
    for (const struct http_pair *p = q->pairs; p < q->pairs + q->options; p++) {
        if (!es_allows_by_address(options, p->name, p->value != NULL))
            return refuse_option(r, p->name);
        names += strcmp(p->name, "name") == 0;
        links += strcmp(p->name, "link") == 0;
    }
    if (names > 1 || links > 1) /* the tool would take the last one, and the checks the first */
        return sv_invalid(r, "--%s is given twice", names > 1 ? "name" : "link");
    r->target.pairs = q->pairs;
    r->target.pair_count = q->options + q->operands;
    return sv_allow_tool(r, tool);
}
