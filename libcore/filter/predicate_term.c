/* predicate_term.c: parses the terms of jq expressions: literals, functions and paths. See predicate_parse.c for the
 * grammar. */
#include <string.h>

#include "libcore/base/number.h"
#include "libcore/filter/predicate_parser.h"

#define STEPS_MAX 256 /* of a path: no value is nested deeper; also bounds the use of the stack */

/* ---- literals ---- */

/* Takes the next token, which ends a literal. */
static struct es_node *literal(struct es_parser *s, enum es_kind kind, struct esdb_text text) {
    struct es_node *n = es_parser_new_node(s, ES_NODE_LITERAL, NULL);
    n->value = (struct es_value){.kind = kind, .text = text};
    es_parser_next(s);
    return n;
}

/* Parses the number at the next token; `negative`: it follows a minus. */
static struct es_node *number(struct es_parser *s, bool negative) {
    struct es_node *n = literal(s, ES_NUMBER, s->token.text);
    n->value.small = es_number_small(n->value.text, &n->value.integer);
    if (negative) {
        /* The minus may be separated by white space: overwrite the character before the digits, which was already
         * parsed. */
        char *at = (char *)n->value.text.at - 1;
        *at = '-';
        n->value.text = (struct esdb_text){at, n->value.text.len + 1};
        n->value.integer = -n->value.integer;
    }
    return n;
}

/* An empty array or object, after its opening token. */
static struct es_node *empty_container(struct es_parser *s, enum es_kind kind, enum es_token_kind closer) {
    if (s->token.kind != closer)
        return es_parser_leave_to_jq(s);
    return literal(s, kind, fmt_text(kind == ES_ARRAY ? "[]" : "{}"));
}

/* ---- functions ---- */

/* Parses an expression in parentheses, after the opening one. */
static struct es_node *parse_enclosed(struct es_parser *s) {
    struct es_node *n = es_parse_pipe(s);
    if (s->rc != 0 || es_parser_take(s, ES_TOKEN_CLOSE))
        return n;
    if (s->token.kind == ES_TOKEN_SEMICOLON || s->token.kind == ES_TOKEN_COLON)
        return es_parser_leave_to_jq(s); /* there are more arguments */
    return es_parser_operator_is_missing(s, ES_TOKEN_CLOSE);
}

/* Returns whether every character of a regular expression matches itself. */
static bool is_plain_regex(struct esdb_text regex) {
    for (size_t i = 0; i < regex.len; i++) {
        unsigned char c = (unsigned char)regex.at[i];

        if (c < 0x20 || c == 0x7f || strchr("\\.*+?()[]{}^$|", c))
            return false;
    }
    return regex.len > 0;
}

static struct es_node *with_string(struct es_parser *s, enum es_node_kind kind) {
    struct esdb_text text = s->token.text;
    if (!es_parser_take(s, ES_TOKEN_STRING) || !es_parser_take(s, ES_TOKEN_CLOSE))
        return es_parser_leave_to_jq(s);
    if (kind == ES_NODE_TEST && !is_plain_regex(text))
        return es_parser_leave_to_jq(s);
    /* jq 1.6 treats NUL as the end here. */
    if (kind == ES_NODE_CONTAINS && (text.len == 0 || memchr(text.at, '\0', text.len)))
        return es_parser_leave_to_jq(s);
    struct es_node *n = es_parser_new_node(s, kind, NULL);
    n->value.text = text;
    return n;
}

/* Returns the value that the next token names: true, false or null. ES_UNSURE: none. */
static enum es_kind constant(const struct es_parser *s) {
    if (es_parser_is_name(s, "true"))
        return ES_TRUE;
    if (es_parser_is_name(s, "false"))
        return ES_FALSE;
    return es_parser_is_name(s, "null") ? ES_NULL : ES_UNSURE;
}

struct es_node *es_parse_scalar(struct es_parser *s) {
    bool negative = es_parser_take(s, ES_TOKEN_MINUS);
    if (s->token.kind == ES_TOKEN_NUMBER)
        return number(s, negative);
    enum es_kind kind = s->token.kind == ES_TOKEN_STRING ? ES_STRING : constant(s);
    return negative || kind == ES_UNSURE ? es_parser_leave_to_jq(s) : literal(s, kind, s->token.text);
}

/* IN(literal, ...). */
static struct es_node *parse_in(struct es_parser *s) {
    struct es_node *in = es_parser_new_node(s, ES_NODE_IN, NULL), **last = &in->child;
    do {
        *last = es_parse_scalar(s);
        if (*last == NULL)
            return NULL;
        last = &(*last)->next;
    } while (es_parser_take(s, ES_TOKEN_COMMA));
    return es_parser_take(s, ES_TOKEN_CLOSE) ? in : es_parser_leave_to_jq(s);
}

static const struct {
    const char *name;
    enum es_node_kind kind;
    bool has_argument;
} functions[] = {
    {"not", ES_NODE_NOT, false},
    {"length", ES_NODE_LENGTH, false},
    {"type", ES_NODE_TYPE, false},
    {"empty", ES_NODE_EMPTY, false},
    {"IN", ES_NODE_IN, true},
    {"select", ES_NODE_SELECT, true},
    {"startswith", ES_NODE_STARTSWITH, true},
    {"endswith", ES_NODE_ENDSWITH, true},
    {"contains", ES_NODE_CONTAINS, true},
    {"test", ES_NODE_TEST, true},
    {"has", ES_NODE_HAS, true},
};

/* After the name of a function and '('. */
static struct es_node *parse_call(struct es_parser *s, enum es_node_kind kind) {
    if (kind == ES_NODE_SELECT)
        return es_parser_new_node(s, kind, parse_enclosed(s));
    return kind == ES_NODE_IN ? parse_in(s) : with_string(s, kind);
}

static struct es_node *parse_name(struct es_parser *s) {
    struct esdb_text name = s->token.text;
    if (constant(s) != ES_UNSURE)
        return es_parse_scalar(s);
    if (es_parser_is_name(s, "and") || es_parser_is_name(s, "or"))
        return es_parser_fail(s, s->token.at, "missing value");
    es_parser_next(s);
    bool has_argument = es_parser_take(s, ES_TOKEN_OPEN);
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++)
        if (fmt_text_is(name, functions[i].name) && functions[i].has_argument == has_argument)
            return has_argument ? parse_call(s, functions[i].kind) : es_parser_new_node(s, functions[i].kind, NULL);
    return es_parser_leave_to_jq(s);
}

/* ---- paths ---- */

/* Wraps `of` into a step whose key is the next token. */
static struct es_node *member(struct es_parser *s, struct es_node *of) {
    struct es_node *n = es_parser_new_node(s, ES_NODE_MEMBER, of);
    n->value.text = s->token.text;
    es_parser_next(s);
    return n;
}

/* Parses the contents of brackets, after '['. */
static struct es_node *parse_bracket(struct es_parser *s, struct es_node *of) {
    bool is_negative = es_parser_take(s, ES_TOKEN_MINUS);
    struct es_node *n;
    int64_t index;

    if (s->token.kind == ES_TOKEN_STRING && !is_negative) {
        n = member(s, of);
    } else if (s->token.kind == ES_TOKEN_NUMBER && es_number_small(s->token.text, &index) && index < INT32_MAX) {
        n = es_parser_new_node(s, ES_NODE_INDEX, of);
        n->value.integer = is_negative ? -index : index;
        es_parser_next(s);
    } else {
        return es_parser_leave_to_jq(s);
    }
    if (s->token.kind == ES_TOKEN_END)
        return es_parser_operator_is_missing(s, ES_TOKEN_BRACKET_CLOSE);
    return es_parser_take(s, ES_TOKEN_BRACKET_CLOSE) ? n : es_parser_leave_to_jq(s);
}

/* Parses the steps after a term: .name, ."name", ["name"], [1]. */
static struct es_node *parse_steps(struct es_parser *s, struct es_node *n) {
    for (unsigned steps = 0; s->rc == 0; steps++) {
        if (steps == STEPS_MAX)
            return es_parser_leave_to_jq(s);
        if (s->token.kind == ES_TOKEN_FIELD)
            n = member(s, n);
        else if (es_parser_take(s, ES_TOKEN_DOT))
            n = s->token.kind == ES_TOKEN_STRING ? member(s, n) : es_parser_leave_to_jq(s);
        else if (es_parser_take(s, ES_TOKEN_BRACKET))
            n = parse_bracket(s, n);
        else
            return s->token.kind == ES_TOKEN_QUESTION ? es_parser_leave_to_jq(s) : n;
        if (n)
            n->optional = es_parser_take(s, ES_TOKEN_QUESTION);
    }
    return NULL;
}

/* After '.'. */
static struct es_node *parse_dot(struct es_parser *s) {
    struct es_node *n = es_parser_new_node(s, ES_NODE_DOT, NULL);
    if (s->token.kind == ES_TOKEN_STRING) {
        n = member(s, n);
        n->optional = es_parser_take(s, ES_TOKEN_QUESTION);
    }
    return n;
}

/* The part of a term before its steps. */
static struct es_node *parse_primary(struct es_parser *s) {
    if (s->token.kind == ES_TOKEN_FIELD)
        return es_parser_new_node(s, ES_NODE_DOT, NULL); /* the step follows */
    if (s->token.kind == ES_TOKEN_NUMBER || s->token.kind == ES_TOKEN_STRING)
        return es_parse_scalar(s);
    if (s->token.kind == ES_TOKEN_NAME)
        return parse_name(s);
    if (es_parser_take(s, ES_TOKEN_DOT))
        return parse_dot(s);
    if (es_parser_take(s, ES_TOKEN_OPEN))
        return parse_enclosed(s);
    if (es_parser_take(s, ES_TOKEN_BRACKET))
        return empty_container(s, ES_ARRAY, ES_TOKEN_BRACKET_CLOSE);
    if (es_parser_take(s, ES_TOKEN_BRACE))
        return empty_container(s, ES_OBJECT, ES_TOKEN_BRACE_CLOSE);
    return es_parser_operand_is_missing(s);
}

struct es_node *es_parse_term(struct es_parser *s) {
    return parse_steps(s, parse_primary(s));
}
