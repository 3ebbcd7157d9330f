/* term.c: lowers the terms of jq programs: literals, variables, paths and constructions. */
#include <string.h>

#include "format/text/json.h"
#include "format/text/json_path.h"
#include "libcore/base/number.h"
#include "libcore/filter/native/builtin.h"
#include "libcore/filter/native/lower.h"
#include "libcore/filter/native/print.h"

#define STEPS_MAX 256    /* of a path: no value is nested deeper; also bounds the use of the stack */
#define MEMBERS_MAX 256  /* of an object, whose keys are compared with each other */
#define LITERAL_SPARE 32 /* bytes that the printer wants beyond what it writes */

/* ---- literals and variables ---- */

static struct es_node *literal(struct es_lowering *l, enum es_kind kind, struct esdb_text text) {
    struct es_node *n = es_lower_node(l, ES_NODE_LITERAL, NULL);
    n->value = (struct es_value){.kind = kind, .text = text};
    return n;
}

static bool is_json(struct esdb_text text) {
    struct fmt_json_value value;
    struct fmt_json_error wrong;
    return fmt_json_scan(text.at, text.len, &value, &wrong) == FMT_JSON_OK;
}

/* Accepts only numbers that are valid JSON: jq's grammar is wider. */
static struct es_node *lower_number(struct es_lowering *l, struct esdb_text digits) {
    if (!is_json(digits))
        return es_lower_refuse(l);
    struct es_node *n = literal(l, ES_NUMBER, digits);
    n->value.small = es_number_small(digits, &n->value.integer);
    return n;
}

static struct es_node *lower_negative_number(struct es_lowering *l, struct esdb_text digits) {
    char *text = es_lower_alloc(l, digits.len + 1);
    if (!text)
        return es_lower_refuse(l);
    struct es_node *n = lower_number(l, digits);
    memcpy(mempcpy(text, "-", 1), digits.at, digits.len);
    n->value.text = (struct esdb_text){text, digits.len + 1};
    n->value.integer = -n->value.integer;
    n->value.negated = true;
    return n;
}

static struct es_node *lower_negation(struct es_lowering *l, const struct es_syntax *operand) {
    static const struct es_builtin negate = {"-", 1, .function = es_fn_negate};
    if (!es_syntax_is_term(operand))
        return es_lower_refuse(l);
    if (operand->kind == ES_SYNTAX_NUMBER)
        return lower_negative_number(l, operand->name);
    struct es_node *n = es_lower_node(l, ES_NODE_CALL, es_lower_nested(l, operand));
    n->builtin = &negate;
    return n;
}

/* Control characters, escapes that JSON lacks and lone surrogates are left to jq. */
static struct es_node *lower_string(struct es_lowering *l, struct esdb_text written) {
    size_t len = written.len + 2;
    char *room = es_lower_alloc(l, 2 * len); /* for the string in quotes, and for its value */
    if (!room || !written.at)
        return es_lower_refuse(l);
    struct esdb_text json = {room, len};
    room[0] = room[len - 1] = '"';
    memcpy(room + 1, written.at, written.len);
    if (!is_json(json) || fmt_json_has_lone_surrogate(json))
        return es_lower_refuse(l);
    return literal(l, ES_STRING, (struct esdb_text){room + len, fmt_json_decode(json, room + len, len)});
}

static struct es_node *lower_variable(struct es_lowering *l, struct esdb_text name) {
    for (unsigned i = l->binding_count; i > 0; i--) {
        if (fmt_text_equal(l->binding[i - 1].name, name)) {
            struct es_node *n = es_lower_node(l, ES_NODE_VARIABLE, NULL);
            *n = *l->binding[i - 1].use;
            return n;
        }
    }
    return es_lower_refuse(l);
}

/* ---- paths ---- */

static bool is_index(const struct es_node *n) {
    return n->kind == ES_NODE_LITERAL && es_value_is_index(&n->value);
}

static int64_t slice_end(struct es_lowering *l, const struct es_syntax *s, int64_t if_open) {
    if (s->kind == ES_SYNTAX_OPEN_END)
        return if_open;
    const struct es_node *n = es_lower_nested(l, s);
    return is_index(n) ? n->value.integer : es_lower_refuse(l)->value.integer;
}

static struct es_node *lower_slice(struct es_lowering *l, struct es_node *of, const struct es_syntax *from) {
    if (from->kind == ES_SYNTAX_OPEN_END && from->next->kind == ES_SYNTAX_OPEN_END)
        return es_lower_refuse(l);
    struct es_node *n = es_lower_node(l, ES_NODE_SLICE, of);
    n->value.integer = slice_end(l, from, 0);
    n->slice_end = slice_end(l, from->next, INT32_MAX);
    return n;
}

static struct es_node *lower_index(struct es_lowering *l, struct es_node *of, const struct es_syntax *s) {
    struct es_node *key = s->kind == ES_SYNTAX_STRING ? es_lower(l, s) : es_lower_nested(l, s);
    if (!es_node_is_text(key) && !is_index(key))
        return es_lower_pair(l, ES_NODE_LOOKUP, of, key);
    struct es_node *n = es_lower_node(l, is_index(key) ? ES_NODE_INDEX : ES_NODE_MEMBER, of);
    n->value = key->value;
    return n;
}

static struct es_node *lower_step(struct es_lowering *l, const struct es_syntax *s) {
    bool is_known = ++l->steps < STEPS_MAX && s->first->kind != ES_SYNTAX_RECURSE;
    struct es_node *n = is_known ? es_lower_only_term(l, s->first) : es_lower_refuse(l);
    l->steps--;
    if (l->rc != 0)
        return n;
    if (s->kind == ES_SYNTAX_ITERATE)
        n = es_lower_node(l, ES_NODE_ITERATE, n);
    else
        n = s->kind == ES_SYNTAX_SLICE ? lower_slice(l, n, s->first->next) : lower_index(l, n, s->last);
    n->optional = s->question_marks > 0;
    return n;
}

/* ---- constructions ---- */

/* Turns an array or object of literals into one literal, so that it is not built for each event. It stays as it is if its
 * JSON depends on the version of jq, or is much longer than its `source_len` bytes in the program. */
static void make_literal(struct es_lowering *l, struct es_node *n, size_t source_len) {
    bool is_array = n->kind == ES_NODE_ARRAY;
    const struct es_node *first = is_array ? es_node_list(n->child) : n->child;
    for (const struct es_node *part = first; part; part = part->next)
        if (part->kind != ES_NODE_LITERAL || part->is_key)
            return;
    size_t size = 2 * source_len + LITERAL_SPARE;
    char *json = es_lower_alloc(l, size);
    if (!json)
        return;
    enum es_numbers numbers = ES_NUMBERS_OTHER;
    struct es_value_printer p = {json, json + size, &numbers};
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

/* In jq 1.6, other operators than pipes need parentheses there. */
static struct es_node *lower_member_value(struct es_lowering *l, const struct es_syntax *s) {
    bool is_pipe = s->kind == ES_SYNTAX_PIPE;
    for (const struct es_syntax *stage = is_pipe ? s->first : s; stage; stage = is_pipe ? stage->next : NULL)
        if (!es_syntax_is_term(stage) && stage->kind != ES_SYNTAX_NEGATE && stage->kind != ES_SYNTAX_BROKEN)
            return es_lower_refuse(l);
    return es_lower_nested(l, s);
}

/* Returns whether a key needs no escapes, and is not yet among these members. */
static bool is_new_key(struct esdb_text key, const struct es_node *first) {
    size_t count = 0;
    for (size_t i = 0; i < key.len; i++)
        if ((unsigned char)key.at[i] < 0x20 || strchr("\"\\\x7f", key.at[i]))
            return false;
    for (const struct es_node *part = first; part; part = part->next)
        if ((part->key.at && fmt_text_equal(part->key, key)) || ++count == MEMBERS_MAX)
            return false;
    return true;
}

static struct es_node *lower_object(struct es_lowering *l, const struct es_syntax *s) {
    struct es_node *first = NULL, **last = &first;
    for (const struct es_syntax *part = s->first; part && l->rc == 0; part = part->next->next) {
        struct es_node *key = es_lower(l, part);
        bool is_named = part->kind == ES_SYNTAX_STRING;
        if (is_named ? !is_new_key(key->value.text, first) : !es_node_is_text(key) && !es_node_is_computed_late(key))
            return es_lower_refuse(l);
        if (!is_named) {
            key->is_key = true;
            *last = key;
            last = &key->next;
        }
        *last = lower_member_value(l, part->next);
        if (is_named)
            (*last)->key = key->value.text;
        last = &(*last)->next;
    }
    return es_lower_node(l, ES_NODE_OBJECT, first);
}

static struct es_node *lower_container(struct es_lowering *l, const struct es_syntax *s) {
    bool is_array = s->kind == ES_SYNTAX_ARRAY;
    if (s->count == 0)
        return literal(l, is_array ? ES_ARRAY : ES_OBJECT, fmt_text(is_array ? "[]" : "{}"));
    struct es_node *n = is_array ? es_lower_node(l, ES_NODE_ARRAY, es_lower_nested(l, s->first)) : lower_object(l, s);
    if (l->rc == 0)
        make_literal(l, n, s->text.len);
    return n;
}

static struct es_node *lower_template(struct es_lowering *l, const struct es_syntax *s) {
    struct es_node *first = NULL, **last = &first;
    for (const struct es_syntax *part = s->first; part && l->rc == 0; part = part->next, last = &(*last)->next)
        *last = es_lower_nested(l, part);
    return es_lower_node(l, ES_NODE_STRING, first);
}

struct es_node *es_lower_term(struct es_lowering *l, const struct es_syntax *s) {
    switch (s->kind) {
    case ES_SYNTAX_INPUT:
        return es_lower_node(l, ES_NODE_DOT, NULL);
    case ES_SYNTAX_RECURSE:
        return es_lower_node(l, ES_NODE_RECURSE, NULL);
    case ES_SYNTAX_CONSTANT:
        return literal(l, fmt_text_is(s->name, "null") ? ES_NULL : es_kind_of_bool(fmt_text_is(s->name, "true")),
                       s->name);
    case ES_SYNTAX_NUMBER:
        return lower_number(l, s->name);
    case ES_SYNTAX_NEGATE:
        return lower_negation(l, s->first);
    case ES_SYNTAX_STRING:
        return lower_string(l, s->name);
    case ES_SYNTAX_TEMPLATE:
        return lower_template(l, s);
    case ES_SYNTAX_VARIABLE:
        return lower_variable(l, s->name);
    case ES_SYNTAX_GROUP:
        return es_lower_nested(l, s->first);
    case ES_SYNTAX_ARRAY:
    case ES_SYNTAX_OBJECT:
        return lower_container(l, s);
    case ES_SYNTAX_FORMAT:
        return s->first->kind == ES_SYNTAX_INPUT ? es_lower_call(l, s) : es_lower_refuse(l);
    case ES_SYNTAX_CALL:
        return es_lower_call(l, s);
    default:
        return es_syntax_traits[s->kind].is_step ? lower_step(l, s) : es_lower_refuse(l);
    }
}
