#include "libcore/filter/native/predicate.h"

#include <stdlib.h>
#include <string.h>

#include "libcore/filter/native/builtin.h"
#include "libcore/filter/native/path.h"

#define ROOM (16u << 10) /* for the values that a filter makes */

/* ---- paths ---- */

static bool take_field(const struct es_run *r, enum es_field field, struct es_value *out) {
    bool is_present = es_value_of_field(r->event, field, out);
    if (field == ES_FIELD_DATA && r->data.object)
        out->printed = r->data.printed;
    return is_present;
}

bool es_eval_member(const struct es_run *r, struct esdb_text key, struct es_value *v) {
    const struct esdb_event *e = v->event;
    struct esdb_text found = {NULL, 0};
    bool is_known = !e && v->text.at == r->data.object, printed = v->printed;

    v->event = NULL;
    if (e)
        return take_field(r, es_field_by_name(key), v);
    for (size_t i = is_known ? r->data.count : 0; i > 0 && !found.at; i--)
        if (fmt_text_equal(r->data.member[i - 1].key, key))
            found = r->data.member[i - 1].value;
    v->kind = ES_NULL;
    if (is_known ? !found.at : !fmt_json_member(v->text, key, &found))
        return false;
    es_value_of_json(found, v);
    v->printed = printed;
    return true;
}

/* Replaces an array by one of its elements, or by null. A negative index counts from the end. */
static void take_element(int64_t index, struct es_value *v) {
    struct esdb_text found;

    if (index < 0)
        index += (int64_t)fmt_json_count(v->text);
    v->kind = ES_NULL;
    if (index >= 0 && es_array_element(v->text, (uint64_t)index, &found))
        es_value_of_json(found, v);
}

/* Replaces *v by the member or element that a computed key names. False: jq must tell. */
static bool look_up(struct es_run *r, struct es_value *v, const struct es_value *key) {
    struct esdb_text name;

    if (v->kind == ES_OBJECT && es_run_text(r, key, &name))
        es_eval_member(r, name, v);
    else if (v->kind == ES_ARRAY && es_value_is_index(key))
        take_element(key->integer, v);
    else
        return v->kind == ES_NULL && (key->kind == ES_STRING || key->kind == ES_NUMBER);
    return true;
}

/* ---- functions of `.` ---- */

/* `orders`: ES_COMPARE_... */
static enum es_kind compare(const struct es_value *a, unsigned orders, const struct es_value *b) {
    enum es_order o = es_value_order(a, b);

    return o == ES_ORDER_UNSURE ? ES_UNSURE : es_kind_of_bool(orders >> o & 1);
}

/* Returns the orders for which a comparison holds if its operands change places. */
static unsigned mirror(unsigned orders) {
    return (orders & ES_COMPARE_EQ) | (orders & ES_COMPARE_LT ? ES_COMPARE_GT : 0) |
           (orders & ES_COMPARE_GT ? ES_COMPARE_LT : 0);
}

static void note_mixed_types(struct es_run *r, const struct es_value *a, unsigned orders, const struct es_value *b) {
    if (a->kind == b->kind)
        return;
    if (a->kind == ES_NUMBER)
        note_mixed_types(r, b, mirror(orders), a);
    if (b->kind != ES_NUMBER)
        return;
    es_mixed_types_note(&r->mixed_types, &r->left_out, a, orders, b, r->event);
    r->has_ordered_null |= a->kind == ES_NULL && orders != ES_COMPARE_EQ && orders != ES_COMPARE_NE;
}

/* `not` and `else` take what a condition has left out, so a word among that counts after all. */
static void take_left_out(struct es_run *r) {
    if (r->left_out.is_found && !r->mixed_types.is_found)
        r->mixed_types = r->left_out;
}

static enum es_kind is_in(struct es_run *r, const struct es_node *n, const struct es_value *v) {
    enum es_kind found = ES_FALSE;

    for (const struct es_node *part = n->child; part && found == ES_FALSE; part = part->next)
        found = compare(v, ES_COMPARE_EQ, &part->value);
    for (const struct es_node *part = n->child; part && found == ES_FALSE; part = part->next)
        note_mixed_types(r, v, ES_COMPARE_EQ, &part->value);
    return found;
}

static struct es_value type_of(const struct es_value *v) {
    static const char *const names[] = {"null", "boolean", "boolean", "number", "string", "array", "object"};

    return (struct es_value){.kind = ES_STRING, .text = fmt_text(names[v->kind])};
}

/* Returns jq's length of a value. -1: it has none, or jq must tell. */
static int64_t length_of(struct es_run *r, const struct es_value *v) {
    struct esdb_text text;

    switch (v->kind) {
    case ES_NULL:
        return 0;
    case ES_NUMBER:
        return v->small ? llabs(v->integer) : -1; /* jq 1.6 converts it to a double */
    case ES_STRING:
        return es_run_text(r, v, &text) ? (int64_t)es_character_count(text) : -1;
    case ES_ARRAY:
        return (int64_t)fmt_json_count(v->text);
    case ES_OBJECT:
        return es_value_member_count(v);
    default:
        return -1;
    }
}

static void call_builtin(struct es_run *r, const struct es_node *n, struct es_value *v) {
    struct es_value argument = *v;

    if (n->child)
        es_eval(r, n->child, v, &argument);
    if (!es_is_value(argument.kind) || !es_run_spend(r, v, 1) || !n->builtin->function(r, v, &argument))
        v->kind = ES_UNSURE;
}

/* Replaces *v by what a function makes of it. */
static void call(struct es_run *r, const struct es_node *n, struct es_value *v) {
    if (n->kind == ES_NODE_NOT) {
        v->kind = es_kind_of_bool(es_is_false_or_null(v->kind));
        if (v->kind == ES_TRUE)
            take_left_out(r);
    } else if (n->kind == ES_NODE_TYPE) {
        *v = type_of(v);
    } else if (n->kind == ES_NODE_LENGTH) {
        int64_t length = length_of(r, v);

        *v = (struct es_value){.kind = length < 0 ? ES_UNSURE : ES_NUMBER, .small = true, .integer = length};
    } else if (n->kind == ES_NODE_IN) {
        v->kind = is_in(r, n, v);
    } else {
        call_builtin(r, n, v);
    }
}

/* ---- operators ---- */

/* Returns whether no operand before this one can fail for the event. */
static inline bool cannot_fail(unsigned fails, const struct esdb_event *e) {
    if ((fails & ES_FAILS_BY_DATA) && e->data.at && !e->binary && *e->data.at != '{' && *e->data.at != 'n')
        return false;
    if ((fails & ES_FAILS_BY_METADATA) && e->metadata.at && *e->metadata.at != '{' && *e->metadata.at != 'n')
        return false;
    return !(fails & ES_FAILS);
}

/* Returns ES_TRUE if the output of n is neither false nor null; otherwise ES_FALSE, ES_EMPTY or ES_UNSURE. */
static enum es_kind truth(struct es_run *r, const struct es_node *n, const struct es_value *input) {
    struct es_value v;
    char *mark = r->room.at;

    r->left_out.is_found = false;
    es_eval(r, n, input, &v);
    r->room.at = mark;
    return es_is_value(v.kind) ? es_kind_of_bool(!es_is_false_or_null(v.kind)) : v.kind;
}

/* `and`: the first operand that is not true decides. `or` is the same with false. */
static enum es_kind chain(struct es_run *r, const struct es_node *n, const struct es_value *input) {
    enum es_kind go_on = es_kind_of_bool(n->kind == ES_NODE_AND), decisive = es_kind_of_bool(n->kind != ES_NODE_AND),
                 t = go_on;

    for (const struct es_node *part = n->child; part && n->has_early; part = part->next)
        if (part->early && cannot_fail(part->fails_before, r->event) && truth(r, part, input) == decisive)
            return decisive;
    for (const struct es_node *part = n->child; part && t == go_on; part = part->next)
        t = truth(r, part, input);
    return t;
}

/* Evaluates a chain, and forgets its mixed types if an operand decides without any, as in `.a > 1 and .a != "-"`. */
static enum es_kind eval_chain(struct es_run *r, const struct es_node *n, const struct es_value *input) {
    const bool was_found = r->mixed_types.is_found;
    const enum es_kind result = chain(r, n, input);

    if (was_found || !r->mixed_types.is_found || result != es_kind_of_bool(n->kind != ES_NODE_AND))
        return result;
    const struct es_mixed_types found = r->mixed_types;

    for (const struct es_node *part = n->child; part && r->budget >= 0; part = part->next) {
        r->mixed_types.is_found = false;
        if (es_run_spend(r, input, 1) && truth(r, part, input) == result && !r->mixed_types.is_found)
            return result;
    }
    r->mixed_types = found;
    return result;
}

void es_eval_step(struct es_run *r, const struct es_node *n, struct es_value *v, const struct es_value *right) {
    bool is_done = true;

    if (n->kind == ES_NODE_COMPARE && v->kind != right->kind)
        note_mixed_types(r, v, n->compare, right);
    else if (n->kind == ES_NODE_COMPARE && v->kind == ES_STRING && n->compare != ES_COMPARE_EQ &&
             n->compare != ES_COMPARE_NE)
        es_mixed_types_note_texts(&r->mixed_types, v, n->compare, right, r->event);
    if (n->kind == ES_NODE_COMPARE)
        v->kind = compare(v, n->compare, right);
    else if (n->kind == ES_NODE_ARITHMETIC)
        is_done = es_eval_arithmetic(r, n->sign, v, right);
    else if (n->kind == ES_NODE_LOOKUP)
        is_done = look_up(r, v, right);
    else if (n->kind == ES_NODE_SLICE)
        is_done = es_eval_slice(r, v, n->value.integer, n->slice_end);
    else if (n->kind == ES_NODE_MEMBER && v->kind == ES_OBJECT)
        es_eval_member(r, n->value.text, v);
    else if (n->kind == ES_NODE_INDEX && v->kind == ES_ARRAY)
        take_element(n->value.integer, v);
    else if (v->kind != ES_NULL)
        v->kind = n->optional ? ES_EMPTY : ES_UNSURE;
    if (!is_done)
        v->kind = ES_UNSURE;
}

/* Decides `.data.name == "literal"` for most events without parsing, also where needle.c cannot, as in `or`. */
static bool is_surely_not_equal(const struct es_node *n, const struct esdb_event *e) {
    bool in_data = n->child->child->field == ES_FIELD_DATA;
    struct esdb_text json = in_data ? e->data : e->metadata;

    return json.len > 0 && *json.at == '{' && !(in_data && e->binary) &&
           !fmt_text_find(json, n->child->next->value.text) && !memchr(json.at, '\\', json.len);
}

/* Returns whether a node is a call of split(), or a pipe that ends in one. */
static bool ends_in_split(const struct es_node *n) {
    while (n->kind == ES_NODE_PIPE)
        n = n->child->next;
    return n->kind == ES_NODE_CALL && n->builtin->function == es_fn_split;
}

/* Evaluates one element of what such a node outputs. */
static void eval_piece_of_split(struct es_run *r, const struct es_node *n, const struct es_value *input, int64_t index,
                                struct es_value *out) {
    struct es_value v = *input, separator;

    for (; n->kind == ES_NODE_PIPE; n = n->child->next) {
        es_eval(r, n->child, &v, out);
        if (!es_is_value(out->kind))
            return;
        v = *out;
    }
    es_eval(r, n->child, &v, &separator);
    if (!es_run_spend(r, &v, 1) || !es_eval_piece(r, &v, &separator, index))
        v.kind = ES_UNSURE;
    *out = v;
}

/* Evaluates the operands of a step, and then that. */
static void eval_operator(struct es_run *r, const struct es_node *n, const struct es_value *input,
                          struct es_value *out) {
    const struct es_node *second = n->child->next;
    struct es_value computed;
    const struct es_value *right = second && second->kind == ES_NODE_LITERAL ? &second->value : NULL;

    if (n->kind == ES_NODE_INDEX && ends_in_split(n->child)) {
        eval_piece_of_split(r, n->child, input, n->value.integer, out);
        return;
    }
    es_eval(r, n->child, input, out);
    if (second && !right) {
        es_eval(r, second, input, &computed);
        right = &computed;
    }
    if (right && !es_is_value(right->kind) && out->kind != ES_UNSURE)
        out->kind = right->kind;
    if (es_is_value(out->kind))
        es_eval_step(r, n, out, right);
}

/* Evaluates `split(s) | .[n]`, with what may follow in the pipe. False: the node has another form. */
static bool eval_piped_piece(struct es_run *r, const struct es_node *n, const struct es_value *input,
                             struct es_value *out) {
    const struct es_node *second = n->child->next, *step = second->kind == ES_NODE_PIPE ? second->child : second;
    struct es_value piece;

    if (step->kind != ES_NODE_INDEX || step->child->kind != ES_NODE_DOT || !ends_in_split(n->child))
        return false;
    eval_piece_of_split(r, n->child, input, step->value.integer, &piece);
    if (step == second || !es_is_value(piece.kind))
        *out = piece;
    else
        es_eval(r, step->next, &piece, out);
    return true;
}

/* Evaluates the first child of a pipe, `as` or `if`, and then the child that depends on it. */
static void eval_sequence(struct es_run *r, const struct es_node *n, const struct es_value *input,
                          struct es_value *out) {
    const struct es_node *second = n->child->next;
    struct es_value v;

    if (n->kind == ES_NODE_PIPE && eval_piped_piece(r, n, input, out))
        return;
    es_eval(r, n->child, input, &v);
    if (!es_is_value(v.kind)) {
        out->kind = v.kind;
    } else if (n->kind == ES_NODE_PIPE) {
        es_eval(r, second, &v, out);
    } else if (n->kind == ES_NODE_IF) {
        if (v.kind == ES_FALSE)
            take_left_out(r);
        es_eval(r, es_is_false_or_null(v.kind) ? second->next : second, input, out);
    } else {
        r->variable[n->slot] = v;
        es_eval(r, second, input, out);
    }
}

void es_eval(struct es_run *r, const struct es_node *n, const struct es_value *input, struct es_value *out) {
    struct es_value v;

    switch (n->many ? ES_NODE_COMMA : n->kind) {
    case ES_NODE_LITERAL:
        *out = n->value;
        if (!es_run_spend(r, out, 1))
            out->kind = ES_UNSURE;
        break;
    case ES_NODE_DOT:
        *out = *input;
        break;
    case ES_NODE_FIELD:
        take_field(r, n->field, out);
        break;
    case ES_NODE_VARIABLE:
        *out = r->variable[n->slot];
        if (!es_run_spend(r, out, r->node_count))
            out->kind = ES_UNSURE;
        break;
    case ES_NODE_TRY:
        es_eval(r, n->child, input, out);
        break;
    case ES_NODE_LOOKUP:
    case ES_NODE_SLICE:
    case ES_NODE_MEMBER:
    case ES_NODE_INDEX:
    case ES_NODE_COMPARE:
    case ES_NODE_ARITHMETIC:
        if (n->is_searched && is_surely_not_equal(n, r->event))
            out->kind = es_kind_of_bool(n->compare == ES_COMPARE_NE);
        else
            eval_operator(r, n, input, out);
        break;
    case ES_NODE_AND:
    case ES_NODE_OR:
        out->kind = eval_chain(r, n, input);
        break;
    case ES_NODE_ALTERNATIVE:
        es_eval(r, n->child, input, out);
        if (es_is_false_or_null(out->kind) || out->kind == ES_EMPTY)
            es_eval(r, n->child->next, input, out);
        break;
    case ES_NODE_SELECT:
        v.kind = truth(r, n->child, input);
        *out = *input;
        if (v.kind != ES_TRUE)
            out->kind = v.kind == ES_UNSURE ? ES_UNSURE : ES_EMPTY;
        break;
    case ES_NODE_EMPTY:
        out->kind = ES_EMPTY;
        break;
    case ES_NODE_PIPE:
    case ES_NODE_BIND:
    case ES_NODE_IF:
        eval_sequence(r, n, input, out);
        break;
    default:
        if (n->many || es_node_has(n, ES_TRAIT_BUILDS)) {
            es_eval_build(r, n, input, out);
        } else {
            *out = *input;
            call(r, n, out);
        }
    }
}

/* ---- interface ---- */

int es_predicate_eval(const struct es_predicate *p, const struct esdb_event *e) {
    return es_predicate_eval_noting(p, e, NULL);
}

int es_predicate_eval_noting(const struct es_predicate *p, const struct esdb_event *e, struct es_mixed_types *noted) {
    if (p->match)
        return es_match_eval(p->match, e) ? ES_PREDICATE_YES : ES_PREDICATE_NO;

    char room[ROOM];
    enum es_numbers numbers = ES_NUMBERS_OTHER;
    struct es_run r;
    struct es_value event = es_run_init(&r, p, e, (struct es_value_printer){room, room + sizeof room, &numbers});
    enum es_kind t = p->root->many ? es_eval_quantifier(&r, p->root, NULL, true, &event) : truth(&r, p->root, &event);

    if (r.mixed_types.is_found && t == ES_FALSE)
        es_mixed_types_forget_word(&r.mixed_types);
    es_run_pass_on_mixed_types(&r, noted);
    return t == ES_UNSURE ? ES_PREDICATE_ASK : t == ES_TRUE;
}

int es_predicate_finish(struct es_predicate *p, int rc, struct es_predicate **out) {
    if (rc == 0)
        *out = p;
    else
        es_predicate_close(p);
    return rc;
}

void es_predicate_close(struct es_predicate *p) {
    if (p)
        es_pool_release(&p->memory);
    free(p);
}
