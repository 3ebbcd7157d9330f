/* term.c: parses the terms of jq expressions: literals, variables, paths and constructions. See parse.c for the
 * grammar. */
#include <errno.h>
#include <string.h>

#include "libcore/base/number.h"
#include "libcore/filter/native/parser.h"
#include "libcore/filter/native/print.h"

#define STEPS_MAX 256    /* of a path: no value is nested deeper; also bounds the use of the stack */
#define MEMBERS_MAX 256  /* of an object, whose keys are compared with each other */
#define LITERAL_SPARE 32 /* bytes that the printer wants beyond what it writes */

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
        n->value.negated = true;
    }
    return n;
}

/* ---- parentheses and names ---- */

struct es_node *es_parse_enclosed(struct es_parser *s) {
    struct es_node *n = es_parse_pipe(s);
    if (s->rc != 0 || es_parser_take(s, ES_TOKEN_CLOSE))
        return n;
    if (s->token.kind == ES_TOKEN_SEMICOLON || s->token.kind == ES_TOKEN_COLON)
        return es_parser_leave_to_jq(s); /* there are more arguments */
    return es_parser_operator_is_missing(s, ES_TOKEN_CLOSE);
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

static struct es_node *dot(struct es_parser *s) {
    return es_parser_new_node(s, ES_NODE_DOT, NULL);
}

static struct es_node *parse_variable(struct es_parser *s) {
    for (unsigned i = s->binding_count; i > 0; i--) {
        const struct es_binding *binding = &s->binding[i - 1];
        if (fmt_text_equal(binding->name, s->token.text)) {
            struct es_node *n = es_parser_new_node(s, binding->use->kind, NULL);
            *n = *binding->use;
            es_parser_next(s);
            return n;
        }
    }
    return es_parser_leave_to_jq(s);
}

static struct es_node *parse_name(struct es_parser *s) {
    if (constant(s) != ES_UNSURE)
        return es_parse_scalar(s);
    if (es_parser_is_name(s, "and") || es_parser_is_name(s, "or"))
        return es_parser_fail(s, s->token.at, "missing value");
    return es_parse_call(s);
}

/* ---- paths ---- */

/* Wraps `of` into a step whose key is the next token. */
static struct es_node *member(struct es_parser *s, struct es_node *of) {
    struct es_node *n = es_parser_new_node(s, ES_NODE_MEMBER, of);
    n->value.text = s->token.text;
    es_parser_next(s);
    return n;
}

static bool is_index(const struct es_node *n) {
    return n->kind == ES_NODE_LITERAL && es_value_is_index(&n->value);
}

/* After the colon of a slice. One of its ends may be missing. */
static struct es_node *parse_slice(struct es_parser *s, struct es_node *of, const struct es_node *from) {
    const struct es_node *to = s->token.kind == ES_TOKEN_BRACKET_CLOSE ? NULL : es_parse_pipe(s);
    if (s->rc != 0 || (!from && !to) || (from && !is_index(from)) || (to && !is_index(to)))
        return es_parser_leave_to_jq(s);
    struct es_node *n = es_parser_new_node(s, ES_NODE_SLICE, of);
    n->value.integer = from ? from->value.integer : 0;
    n->slice_end = to ? to->value.integer : INT32_MAX;
    return n;
}

static struct es_node *parse_subscript(struct es_parser *s, struct es_node *of) {
    if (s->token.kind == ES_TOKEN_BRACKET_CLOSE)
        return es_parser_new_node(s, ES_NODE_ITERATE, of);
    if (es_parser_take(s, ES_TOKEN_COLON))
        return parse_slice(s, of, NULL);
    struct es_node *key = es_parse_pipe(s);
    if (!key)
        return NULL;
    if (es_parser_take(s, ES_TOKEN_COLON))
        return parse_slice(s, of, key);
    if (!es_node_is_text(key) && !is_index(key))
        return es_parser_pair(s, ES_NODE_LOOKUP, of, key);
    struct es_node *n = es_parser_new_node(s, is_index(key) ? ES_NODE_INDEX : ES_NODE_MEMBER, of);
    n->value = key->value;
    return n;
}

/* Parses the contents of brackets, after '['. */
static struct es_node *parse_bracket(struct es_parser *s, struct es_node *of) {
    struct es_node *n = parse_subscript(s, of);
    if (!n)
        return NULL;
    if (s->token.kind == ES_TOKEN_END)
        return es_parser_operator_is_missing(s, ES_TOKEN_BRACKET_CLOSE);
    return es_parser_take(s, ES_TOKEN_BRACKET_CLOSE) ? n : es_parser_leave_to_jq(s);
}

/* Parses the steps after a term: .name, ."name", ["name"], [1], []. */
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
            return n;
        if (n)
            n->optional = es_parser_take(s, ES_TOKEN_QUESTION);
    }
    return NULL;
}

/* After '.'. */
static struct es_node *parse_dot(struct es_parser *s) {
    struct es_node *n = dot(s);
    if (s->token.kind == ES_TOKEN_STRING) {
        n = member(s, n);
        n->optional = es_parser_take(s, ES_TOKEN_QUESTION);
    }
    return n;
}

/* ---- constructions ---- */

static struct es_node *parse_primary(struct es_parser *s);

/* Turns an array or object of literals into one literal, so that it is not built for each event. It stays as it is if its
 * JSON depends on the version of jq, or is much longer than its `source_len` bytes in the program. */
static void make_literal(struct es_parser *s, struct es_node *n, size_t source_len) {
    bool is_array = n->kind == ES_NODE_ARRAY;
    const struct es_node *first = is_array ? es_node_list(n->child) : n->child;
    for (const struct es_node *part = first; part; part = part->next)
        if (part->kind != ES_NODE_LITERAL || part->is_key)
            return;
    size_t size = 2 * source_len + LITERAL_SPARE;
    char *json = es_pool_alloc(s->memory, size);
    if (!json) {
        s->rc = -ENOMEM;
        return;
    }
    enum es_numbers numbers = ES_NUMBERS_OTHER;
    struct es_printer p = {json, json + size, &numbers};
    bool is_done = es_print_char(&p, is_array ? '[' : '{');
    for (const struct es_node *part = first; is_done && part; part = part->next) {
        struct es_value key = es_value_of_text(part->key.at, part->key.len);
        if (is_array)
            is_done = es_print_element(&p, &part->value);
        else
            is_done = es_print_element(&p, &key) && es_print_char(&p, ':') && es_print_value(&p, &part->value);
    }
    if (!is_done || !es_print_char(&p, is_array ? ']' : '}'))
        return;
    *n = (struct es_node){.kind = ES_NODE_LITERAL};
    es_value_of_json((struct esdb_text){json, (size_t)(p.at - json)}, &n->value);
    n->value.printed = true;
}

/* After '['. */
static struct es_node *parse_array(struct es_parser *s) {
    if (s->token.kind == ES_TOKEN_BRACKET_CLOSE)
        return literal(s, ES_ARRAY, fmt_text("[]"));
    struct es_node *n = es_parser_new_node(s, ES_NODE_ARRAY, es_parse_pipe(s));
    return s->rc == 0 && es_parser_take(s, ES_TOKEN_BRACKET_CLOSE) ? n : es_parser_leave_to_jq(s);
}

/* Other operators need parentheses there. */
static struct es_node *parse_member_value(struct es_parser *s) {
    struct es_node *left = es_parse_operand(s);
    if (s->rc != 0 || !es_parser_take(s, ES_TOKEN_PIPE))
        return left;
    return es_parser_pair(s, ES_NODE_PIPE, left, es_parse_nested(s, parse_member_value));
}

/* Returns whether the next token is a key that needs no escapes, and that the object does not have yet. */
static bool is_new_key(const struct es_parser *s, const struct es_node *object) {
    struct esdb_text key = s->token.text;
    size_t count = 0;
    enum es_token_kind kind = s->token.kind;
    if ((kind != ES_TOKEN_NAME && kind != ES_TOKEN_STRING && kind != ES_TOKEN_VARIABLE) ||
        es_parser_is_name(s, "__loc__"))
        return false;
    for (size_t i = 0; i < key.len; i++)
        if ((unsigned char)key.at[i] < 0x20 || strchr("\"\\\x7f", key.at[i]))
            return false;
    for (const struct es_node *part = object->child; part; part = part->next)
        if ((part->key.at && fmt_text_equal(part->key, key)) || ++count == MEMBERS_MAX)
            return false;
    return true;
}

/* `name: value`, `name` or `$name`. */
static struct es_node *parse_member(struct es_parser *s, const struct es_node *object) {
    if (!is_new_key(s, object))
        return es_parser_leave_to_jq(s);
    struct esdb_text key = s->token.text;
    bool needs_value = es_parser_is_keyword(s), is_variable = s->token.kind == ES_TOKEN_VARIABLE;
    struct es_node *n = is_variable ? parse_variable(s) : member(s, dot(s));
    if (!is_variable && es_parser_take(s, ES_TOKEN_COLON))
        n = es_parse_nested(s, parse_member_value);
    else if (needs_value)
        return es_parser_leave_to_jq(s);
    if (n)
        n->key = key;
    return n;
}

/* `(key): value`, or the same with an interpolated string. Returns the key, which the value follows. */
static struct es_node *parse_computed_member(struct es_parser *s) {
    struct es_node *key = parse_primary(s);
    if (s->rc != 0 || !(es_node_is_text(key) || es_node_is_computed_late(key)) || !es_parser_take(s, ES_TOKEN_COLON))
        return es_parser_leave_to_jq(s);
    key->is_key = true;
    key->next = es_parse_nested(s, parse_member_value);
    return key;
}

/* After '{'. */
static struct es_node *parse_object(struct es_parser *s) {
    if (s->token.kind == ES_TOKEN_BRACE_CLOSE)
        return literal(s, ES_OBJECT, fmt_text("{}"));
    struct es_node *object = es_parser_new_node(s, ES_NODE_OBJECT, NULL), **last = &object->child;
    do {
        bool is_computed = s->token.kind == ES_TOKEN_OPEN || s->token.kind == ES_TOKEN_PIECE;
        *last = is_computed ? parse_computed_member(s) : parse_member(s, object);
        if (s->rc != 0)
            return NULL;
        while (*last)
            last = &(*last)->next;
    } while (es_parser_take(s, ES_TOKEN_COMMA));
    return es_parser_take(s, ES_TOKEN_BRACE_CLOSE) ? object : es_parser_leave_to_jq(s);
}

/* A string with interpolations. */
static struct es_node *parse_string(struct es_parser *s) {
    struct es_node *string = es_parser_new_node(s, ES_NODE_STRING, NULL), **last = &string->child;
    while (s->token.kind == ES_TOKEN_PIECE) {
        struct es_node *piece = *last = literal(s, ES_STRING, s->token.text);
        piece->next = es_parse_pipe(s);
        if (s->rc != 0 || s->token.kind != ES_TOKEN_CLOSE)
            return es_parser_leave_to_jq(s);
        last = &piece->next->next;
        es_lexer_resume_string(&s->lexer, &s->token);
    }
    if (s->token.kind != ES_TOKEN_STRING)
        return es_parser_leave_to_jq(s);
    *last = literal(s, ES_STRING, s->token.text);
    return string;
}

/* ---- terms ---- */

/* The part of a term before its steps. */
static struct es_node *parse_primary(struct es_parser *s) {
    if (s->token.kind == ES_TOKEN_FIELD)
        return dot(s); /* the step follows */
    if (s->token.kind == ES_TOKEN_NUMBER || s->token.kind == ES_TOKEN_STRING)
        return es_parse_scalar(s);
    if (s->token.kind == ES_TOKEN_NAME)
        return parse_name(s);
    if (s->token.kind == ES_TOKEN_PIECE)
        return parse_string(s);
    if (s->token.kind == ES_TOKEN_FORMAT)
        return es_parse_call(s);
    if (s->token.kind == ES_TOKEN_VARIABLE)
        return parse_variable(s);
    if (es_parser_take(s, ES_TOKEN_DOT))
        return parse_dot(s);
    if (es_parser_take(s, ES_TOKEN_OPEN))
        return es_parse_enclosed(s);
    if (es_parser_take(s, ES_TOKEN_BRACKET))
        return parse_array(s);
    if (es_parser_take(s, ES_TOKEN_BRACE))
        return parse_object(s);
    return es_parser_operand_is_missing(s);
}

struct es_node *es_parse_term(struct es_parser *s) {
    const char *start = s->token.at;
    if (es_parser_take(s, ES_TOKEN_RECURSE))
        return es_parser_new_node(s, ES_NODE_RECURSE, NULL);
    struct es_node *n = parse_primary(s);
    if (s->rc == 0 && (n->kind == ES_NODE_ARRAY || n->kind == ES_NODE_OBJECT))
        make_literal(s, n, (size_t)(s->token.at - start));
    n = parse_steps(s, n);
    s->term_start = start;
    s->term_end = s->token.at;
    return n;
}
