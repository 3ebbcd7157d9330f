/* term.c: parses the terms of jq expressions: literals, functions, paths and constructions. See parse.c for the
 * grammar. */
#include <string.h>

#include "libcore/base/number.h"
#include "libcore/filter/native/parser.h"

#define STEPS_MAX 256   /* of a path: no value is nested deeper; also bounds the use of the stack */
#define MEMBERS_MAX 256 /* of an object, whose keys are compared with each other */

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
    {"ascii_downcase", ES_NODE_DOWNCASE, false},
    {"ascii_upcase", ES_NODE_UPCASE, false},
    {"any", ES_NODE_ANY, false},
    {"any", ES_NODE_ANY, true},
    {"all", ES_NODE_ALL, false},
    {"all", ES_NODE_ALL, true},
    {"map", ES_NODE_ARRAY, true},
};

static struct es_node *dot(struct es_parser *s) {
    return es_parser_new_node(s, ES_NODE_DOT, NULL);
}

/* .[] */
static struct es_node *elements(struct es_parser *s) {
    return es_parser_new_node(s, ES_NODE_ITERATE, dot(s));
}

/* The arguments of any and all: a condition, perhaps after a generator. */
static struct es_node *parse_quantifier(struct es_parser *s, enum es_node_kind kind) {
    struct es_node *first = es_parse_pipe(s);
    if (s->rc == 0 && es_parser_take(s, ES_TOKEN_SEMICOLON))
        return es_parser_pair(s, kind, first, parse_enclosed(s));
    if (s->rc != 0 || !es_parser_take(s, ES_TOKEN_CLOSE))
        return es_parser_leave_to_jq(s);
    return es_parser_pair(s, kind, elements(s), first);
}

/* After the name of a function, and after '(' if it has an argument. */
static struct es_node *parse_call(struct es_parser *s, enum es_node_kind kind, bool has_argument) {
    if (kind == ES_NODE_ANY || kind == ES_NODE_ALL)
        return has_argument ? parse_quantifier(s, kind) : es_parser_pair(s, kind, elements(s), dot(s));
    if (!has_argument)
        return es_parser_new_node(s, kind, NULL);
    if (kind == ES_NODE_SELECT)
        return es_parser_new_node(s, kind, parse_enclosed(s));
    if (kind == ES_NODE_ARRAY)
        return es_parser_new_node(s, kind, es_parser_pair(s, ES_NODE_PIPE, elements(s), parse_enclosed(s)));
    return kind == ES_NODE_IN ? parse_in(s) : with_string(s, kind);
}

static struct es_node *parse_format(struct es_parser *s) {
    bool is_csv = fmt_text_is(s->token.text, "csv"), is_tsv = fmt_text_is(s->token.text, "tsv");
    es_parser_next(s);
    if ((!is_csv && !is_tsv) || s->token.kind == ES_TOKEN_STRING) /* a format may apply to a string that follows */
        return es_parser_leave_to_jq(s);
    return es_parser_new_node(s, is_csv ? ES_NODE_CSV : ES_NODE_TSV, NULL);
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
            return parse_call(s, functions[i].kind, has_argument);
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

    if (s->token.kind == ES_TOKEN_BRACKET_CLOSE && !is_negative) {
        n = es_parser_new_node(s, ES_NODE_ITERATE, of);
    } else if (s->token.kind == ES_TOKEN_STRING && !is_negative) {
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
            return s->token.kind == ES_TOKEN_QUESTION ? es_parser_leave_to_jq(s) : n;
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
    if ((s->token.kind != ES_TOKEN_NAME && s->token.kind != ES_TOKEN_STRING) || es_parser_is_name(s, "__loc__"))
        return false;
    for (size_t i = 0; i < key.len; i++)
        if ((unsigned char)key.at[i] < 0x20 || strchr("\"\\\x7f", key.at[i]))
            return false;
    for (const struct es_node *part = object->child; part; part = part->next)
        if (fmt_text_equal(part->key, key) || ++count == MEMBERS_MAX)
            return false;
    return true;
}

/* After '{'. */
static struct es_node *parse_object(struct es_parser *s) {
    if (s->token.kind == ES_TOKEN_BRACE_CLOSE)
        return literal(s, ES_OBJECT, fmt_text("{}"));
    struct es_node *object = es_parser_new_node(s, ES_NODE_OBJECT, NULL), **last = &object->child;
    do {
        if (!is_new_key(s, object))
            return es_parser_leave_to_jq(s);
        bool needs_value = es_parser_is_keyword(s);
        struct es_node *same_name = member(s, dot(s));
        if (es_parser_take(s, ES_TOKEN_COLON))
            *last = es_parse_nested(s, parse_member_value);
        else
            *last = needs_value ? es_parser_leave_to_jq(s) : same_name;
        if (s->rc != 0)
            return NULL;
        (*last)->key = same_name->value.text;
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
        return parse_format(s);
    if (es_parser_take(s, ES_TOKEN_DOT))
        return parse_dot(s);
    if (es_parser_take(s, ES_TOKEN_OPEN))
        return parse_enclosed(s);
    if (es_parser_take(s, ES_TOKEN_BRACKET))
        return parse_array(s);
    if (es_parser_take(s, ES_TOKEN_BRACE))
        return parse_object(s);
    return es_parser_operand_is_missing(s);
}

struct es_node *es_parse_term(struct es_parser *s) {
    return parse_steps(s, parse_primary(s));
}
