/* call.c: parses calls of functions and formats. Most are rows of the table in builtin.c; the few that have their own
 * kind of node, or take only certain arguments, are here. */
#include <assert.h>
#include <errno.h>

#include "libcore/filter/native/builtin.h"
#include "libcore/filter/native/parser.h"
#include "libcore/filter/native/regex.h"

/* Parses jq code of our own, in which `f` stands for `argument`. */
static struct es_node *expand(struct es_parser *s, const char *code, struct es_node *argument) {
    size_t len = strlen(code);
    char *copy = es_pool_alloc(s->memory, 2 * len); /* and room for decoded strings */
    if (!copy) {
        s->rc = -ENOMEM;
        return NULL;
    }
    struct es_lexer lexer = s->lexer;
    struct es_token token = s->token;
    char *end = mempcpy(copy, code, len);
    s->lexer = (struct es_lexer){copy, copy, end, end};
    if (argument)
        s->argument = argument;
    es_parser_next(s);
    struct es_node *n = es_parse_pipe(s);
    assert(s->rc != 0 || s->token.kind == ES_TOKEN_END);
    s->lexer = lexer;
    s->token = token;
    return n;
}

static struct es_node *call(struct es_parser *s, const struct es_builtin *builtin, struct es_node *argument) {
    if (s->rc != 0 || !builtin)
        return es_parser_leave_to_jq(s);
    if (builtin->code)
        argument = expand(s, builtin->code, argument);
    if (!builtin->function)
        return argument;
    struct es_node *n = es_parser_new_node(s, ES_NODE_CALL, argument);
    n->builtin = builtin;
    return n;
}

/* ---- special forms, each parsed after its opening parenthesis ---- */

/* Parses one or two arguments. The second follows the first as its `next`. */
static struct es_node *parse_arguments(struct es_parser *s) {
    struct es_node *first = es_parse_pipe(s);
    if (s->rc == 0 && es_parser_take(s, ES_TOKEN_SEMICOLON))
        first->next = es_parse_enclosed(s);
    else if (s->rc == 0 && !es_parser_take(s, ES_TOKEN_CLOSE))
        return es_parser_leave_to_jq(s);
    return s->rc == 0 ? first : NULL;
}

static struct es_node *parse_select(struct es_parser *s, enum es_node_kind kind) {
    return es_parser_new_node(s, kind, es_parse_enclosed(s));
}

/* any and all take a condition, perhaps after a generator. */
static struct es_node *parse_quantifier(struct es_parser *s, enum es_node_kind kind) {
    struct es_node *first = parse_arguments(s);
    if (!first)
        return NULL;
    return first->next ? es_parser_new_node(s, kind, first) : es_parser_pair(s, kind, expand(s, ".[]", NULL), first);
}

static struct es_node *parse_test(struct es_parser *s, enum es_node_kind kind) {
    struct es_node *pattern = parse_arguments(s);
    (void)kind;
    if (!pattern || !es_node_is_text(pattern) || (pattern->next && !es_node_is_text(pattern->next)))
        return es_parser_leave_to_jq(s);
    struct esdb_text flags = pattern->next ? pattern->next->value.text : FMT_TEXT("");
    pattern->next = NULL;
    return call(s, es_builtin_for_test(pattern->value.text, flags), pattern);
}

/* Parses a call of a function that may take a regular expression. With one argument, split does not. */
static struct es_node *parse_regex_call(struct es_parser *s, struct esdb_text name) {
    struct es_node *first = es_parse_pipe(s), *last = first;
    unsigned count = 1;
    bool is_array;
    for (; s->rc == 0 && es_parser_take(s, ES_TOKEN_SEMICOLON); count++)
        last = last->next = es_parse_pipe(s);
    if (s->rc != 0 || !es_parser_take(s, ES_TOKEN_CLOSE))
        return es_parser_leave_to_jq(s);
    if (!es_regex_is_function(name, count))
        return call(s, es_builtin_find(name, count), first);
    struct es_node *n = es_parser_new_node(s, ES_NODE_REGEX, first);
    if (!es_regex_compile(n, name, s->engine, s->memory, &is_array))
        return es_parser_leave_to_jq(s);
    return is_array ? es_parser_new_node(s, ES_NODE_ITERATE, n) : n;
}

static struct es_node *parse_in(struct es_parser *s, enum es_node_kind kind) {
    struct es_node *list = es_parse_enclosed(s);
    if (!list)
        return NULL;
    for (const struct es_node *part = es_node_list(list); part; part = part->next)
        if (part->kind != ES_NODE_LITERAL)
            return expand(s, "any(f == .; .)", list);
    return es_parser_new_node(s, kind, es_node_list(list));
}

static struct es_node *parse_del(struct es_parser *s, enum es_node_kind kind) {
    struct es_node *list = es_parse_enclosed(s);
    if (!list)
        return NULL;
    for (const struct es_node *part = es_node_list(list); part; part = part->next)
        if (part->kind == ES_NODE_DOT || !es_node_is_path(part))
            return es_parser_leave_to_jq(s);
    return es_parser_new_node(s, kind, es_node_list(list));
}

static const struct {
    const char *name;
    enum es_node_kind kind;
    struct es_node *(*parse)(struct es_parser *s, enum es_node_kind kind); /* NULL: it has no arguments */
} forms[] = {
    {"not", ES_NODE_NOT, NULL},
    {"length", ES_NODE_LENGTH, NULL},
    {"type", ES_NODE_TYPE, NULL},
    {"empty", ES_NODE_EMPTY, NULL},
    {"@csv", ES_NODE_CSV, NULL},
    {"@tsv", ES_NODE_TSV, NULL},
    {"select", ES_NODE_SELECT, parse_select},
    {"any", ES_NODE_ANY, parse_quantifier},
    {"all", ES_NODE_ALL, parse_quantifier},
    {"test", ES_NODE_CALL, parse_test},
    {"IN", ES_NODE_IN, parse_in},
    {"del", ES_NODE_DELETE, parse_del},
};

struct es_node *es_parse_call(struct es_parser *s) {
    bool is_format = s->token.kind == ES_TOKEN_FORMAT;
    struct esdb_text name = {s->token.at, s->token.text.len + is_format};
    es_parser_next(s);
    if (s->argument && fmt_text_is(name, "f")) {
        struct es_node *argument = s->argument;
        s->argument = NULL;
        return argument;
    }
    if (is_format && s->token.kind == ES_TOKEN_STRING) /* a format may apply to a string that follows */
        return es_parser_leave_to_jq(s);
    bool has_argument = es_parser_take(s, ES_TOKEN_OPEN);
    if (has_argument && s->engine && es_regex_is_function(name, 2))
        return parse_regex_call(s, name);
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++)
        if (fmt_text_is(name, forms[i].name) && has_argument == (forms[i].parse != NULL))
            return has_argument ? forms[i].parse(s, forms[i].kind) : es_parser_new_node(s, forms[i].kind, NULL);
    const struct es_builtin *builtin = es_builtin_find(name, has_argument);
    return call(s, builtin, builtin && has_argument ? es_parse_enclosed(s) : NULL);
}
