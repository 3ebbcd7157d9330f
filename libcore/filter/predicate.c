#include "libcore/filter/predicate.h"

#include <stdlib.h>
#include <string.h>

#include "libcore/filter/path.h"
#include "libcore/filter/predicate_eval.h"

#define UNSURE 3 /* in addition to ES_PREDICATE_NO and _YES */
#define EMPTY 4
#define ROOM (16u << 10) /* for the values that a filter makes */

static int truth(struct es_run *r, const struct es_node *n, const struct es_value *input);

/* ---- paths ---- */

/* Returns why a step has no value. */
static void fail_step(const struct es_node *n, struct es_value *out) {
    out->kind = n->optional ? ES_EMPTY : ES_UNSURE;
}

/* Finds a member of the event's data. The last of duplicates wins. */
static void step_known(const struct es_members *data, struct esdb_text key, struct es_value *v) {
    v->kind = ES_NULL;
    for (size_t i = data->count; i-- > 0;)
        if (fmt_text_equal(data->member[i].key, key)) {
            es_value_of_json(data->member[i].value, v);
            v->printed = data->printed;
            return;
        }
}

static void step_member(const struct es_run *r, const struct es_node *n, struct es_value *v) {
    struct esdb_text found;

    if (v->kind == ES_OBJECT && v->event) {
        enum es_field field = es_field_by_name(n->value.text);
        const struct esdb_event *e = v->event;

        v->event = NULL;
        v->kind = ES_NULL;
        if (field != ES_FIELDS)
            es_value_of_field(e, field, v);
    } else if (v->kind == ES_OBJECT && v->text.at == r->data.object) {
        step_known(&r->data, n->value.text, v);
    } else if (v->kind == ES_OBJECT) {
        if (fmt_json_member(v->text, n->value.text, &found))
            es_value_of_json(found, v);
        else
            v->kind = ES_NULL;
    } else if (v->kind != ES_NULL && v->kind < ES_EMPTY) {
        fail_step(n, v);
    }
}

static void step_index(const struct es_node *n, struct es_value *v) {
    struct esdb_text found;
    int64_t i = n->value.integer;

    if (v->kind == ES_ARRAY) {
        if (i < 0)
            i += (int64_t)fmt_json_count(v->text);
        if (i >= 0 && es_array_element(v->text, (uint64_t)i, &found))
            es_value_of_json(found, v);
        else
            v->kind = ES_NULL;
    } else if (v->kind != ES_NULL && v->kind < ES_EMPTY) {
        fail_step(n, v);
    }
}

/* ---- functions of `.` ---- */

static int has_key(const struct es_node *n, const struct es_value *v) {
    struct esdb_text found;
    struct es_value ignored;
    enum es_field field;

    if (v->kind != ES_OBJECT)
        return UNSURE;
    if (!v->event)
        return fmt_json_member(v->text, n->value.text, &found);
    field = es_field_by_name(n->value.text);
    return field != ES_FIELDS && es_value_of_field(v->event, field, &ignored);
}

static int has_text(const struct es_node *n, const struct es_value *v) {
    char room[ES_TEXT_ROOM];
    struct esdb_text text, part = n->value.text;

    if (v->kind != ES_STRING || !es_value_text(v, room, &text))
        return UNSURE;
    switch (n->kind) {
    case ES_NODE_STARTSWITH:
        return text.len >= part.len && memcmp(text.at, part.at, part.len) == 0;
    case ES_NODE_ENDSWITH:
        return text.len >= part.len && memcmp(text.at + text.len - part.len, part.at, part.len) == 0;
    case ES_NODE_CONTAINS:
        if (text.len > 0 && memchr(text.at, '\0', text.len))
            return UNSURE; /* jq 1.6 takes it for the end */
        break;
    default:
        break;
    }
    return fmt_text_find(text, part) != NULL;
}

static int is_in(const struct es_node *n, const struct es_value *v) {
    for (const struct es_node *part = n->child; part; part = part->next) {
        enum es_order o = es_value_order(v, &part->value);

        if (o == ES_ORDER_UNSURE)
            return UNSURE;
        if (o == ES_EQUAL)
            return ES_PREDICATE_YES;
    }
    return ES_PREDICATE_NO;
}

static void set_type(struct es_value *out) {
    static const char *const names[] = {"null", "boolean", "boolean", "number", "string", "array", "object"};

    if (out->kind > ES_OBJECT)
        return;
    out->text = fmt_text(names[out->kind]);
    out->kind = ES_STRING;
    out->stored = out->printed = false;
}

/* Returns jq's length of a value. -1: it has none, or jq must tell. */
static int64_t length_of(const struct es_value *v) {
    char room[ES_TEXT_ROOM];
    struct esdb_text text;
    int64_t n = 0;

    switch (v->kind) {
    case ES_NULL:
        return 0;
    case ES_NUMBER:
        return v->small ? llabs(v->integer) : -1; /* jq 1.6 converts it to a double */
    case ES_STRING:
        if (!es_value_text(v, room, &text))
            return -1;
        for (size_t i = 0; i < text.len; i++)
            n += ((unsigned char)text.at[i] & 0xc0) != 0x80;
        return n;
    case ES_ARRAY:
        return (int64_t)fmt_json_count(v->text);
    case ES_OBJECT:
        return es_value_member_count(v);
    default:
        return -1;
    }
}

static void set_length(struct es_value *v) {
    int64_t n = length_of(v);

    if (n >= 0)
        *v = (struct es_value){.kind = ES_NUMBER, .small = true, .integer = n};
    else if (v->kind != ES_EMPTY)
        v->kind = ES_UNSURE;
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

/* `and`: the first operand that is not `go_on` decides. `or` is the same with the opposite truth value. */
static int chain(struct es_run *r, const struct es_node *n, const struct es_value *input, int go_on) {
    uint64_t passed = 0, bit = 1;

    if (n->value.small && input->event) {
        for (const struct es_node *part = n->child; part; part = part->next, bit <<= 1) {
            if (!part->early || !cannot_fail(part->fails_before, input->event))
                continue;

            int t = truth(r, part, input);

            if (t == !go_on)
                return t;
            if (t == go_on)
                passed |= bit;
        }
        bit = 1;
    }
    for (const struct es_node *part = n->child; part; part = part->next, bit <<= 1) {
        int t = passed & bit ? go_on : truth(r, part, input);

        if (t != go_on)
            return t;
    }
    return go_on;
}

static int compare(struct es_run *r, const struct es_node *n, const struct es_value *input) {
    struct es_value a, b;
    const struct es_value *right = &n->child->next->value;
    enum es_order o;

    es_eval(r, n->child, input, &a);
    if (n->child->next->kind != ES_NODE_LITERAL) {
        es_eval(r, n->child->next, input, &b);
        right = &b;
    }
    if (a.kind == ES_UNSURE || right->kind == ES_UNSURE)
        return UNSURE;
    if (a.kind == ES_EMPTY || right->kind == ES_EMPTY)
        return EMPTY;
    o = es_value_order(&a, right);
    return o == ES_ORDER_UNSURE ? UNSURE : (n->compare >> o) & 1;
}

void es_eval_step(const struct es_run *r, const struct es_node *n, struct es_value *v, const struct es_value *right) {
    if (n->kind == ES_NODE_MEMBER) {
        step_member(r, n, v);
    } else if (n->kind == ES_NODE_INDEX) {
        step_index(n, v);
    } else {
        enum es_order o = es_value_order(v, right);

        v->kind = o == ES_ORDER_UNSURE ? ES_UNSURE : (n->compare >> o) & 1 ? ES_TRUE : ES_FALSE;
    }
}

static int truth_of(const struct es_value *v) {
    if (v->kind == ES_UNSURE)
        return UNSURE;
    if (v->kind == ES_EMPTY)
        return EMPTY;
    return v->kind > ES_FALSE;
}

static int pipe_truth(struct es_run *r, const struct es_node *n, const struct es_value *input) {
    struct es_value v;

    es_eval(r, n->child, input, &v);
    if (v.kind == ES_UNSURE)
        return UNSURE;
    return v.kind == ES_EMPTY ? EMPTY : truth(r, n->child->next, &v);
}

/* Returns whether the result of n for `input` is neither false nor null. */
static int truth(struct es_run *r, const struct es_node *n, const struct es_value *input) {
    struct es_value v;

    switch (n->many ? ES_NODE_COMMA : n->kind) {
    case ES_NODE_AND:
        return chain(r, n, input, ES_PREDICATE_YES);
    case ES_NODE_OR:
        return chain(r, n, input, ES_PREDICATE_NO);
    case ES_NODE_COMPARE:
        return compare(r, n, input);
    case ES_NODE_NOT:
        return !truth_of(input);
    case ES_NODE_STARTSWITH:
    case ES_NODE_ENDSWITH:
    case ES_NODE_CONTAINS:
    case ES_NODE_TEST:
        return has_text(n, input);
    case ES_NODE_HAS:
        return has_key(n, input);
    case ES_NODE_IN:
        return is_in(n, input);
    case ES_NODE_PIPE:
        return pipe_truth(r, n, input);
    default:
        es_eval(r, n, input, &v);
        return truth_of(&v);
    }
}

void es_eval(struct es_run *r, const struct es_node *n, const struct es_value *input, struct es_value *out) {
    static const enum es_kind of_truth[] = {
        [ES_PREDICATE_NO] = ES_FALSE, [ES_PREDICATE_YES] = ES_TRUE, [UNSURE] = ES_UNSURE, [EMPTY] = ES_EMPTY};
    int t;

    if (n->many || n->kind >= ES_NODE_COMMA) {
        es_eval_build(r, n, input, out);
        return;
    }
    switch (n->kind) {
    case ES_NODE_LITERAL:
        *out = n->value;
        break;
    case ES_NODE_DOT:
        *out = *input;
        break;
    case ES_NODE_FIELD:
        es_value_of_field(input->event, n->field, out);
        if (n->field == ES_FIELD_DATA && r->data.object)
            out->printed = r->data.printed;
        break;
    case ES_NODE_MEMBER:
        es_eval(r, n->child, input, out);
        step_member(r, n, out);
        break;
    case ES_NODE_INDEX:
        es_eval(r, n->child, input, out);
        step_index(n, out);
        break;
    case ES_NODE_ALTERNATIVE:
        es_eval(r, n->child, input, out);
        if (out->kind < ES_TRUE || out->kind == ES_EMPTY)
            es_eval(r, n->child->next, input, out);
        break;
    case ES_NODE_LENGTH:
        *out = *input;
        set_length(out);
        break;
    case ES_NODE_TYPE:
        *out = *input;
        set_type(out);
        break;
    case ES_NODE_SELECT:
        t = truth(r, n->child, input);
        *out = *input;
        if (t != ES_PREDICATE_YES)
            out->kind = t == UNSURE ? ES_UNSURE : ES_EMPTY;
        break;
    case ES_NODE_EMPTY:
        out->kind = ES_EMPTY;
        break;
    case ES_NODE_PIPE: {
        struct es_value v;

        es_eval(r, n->child, input, &v);
        if (v.kind < ES_EMPTY)
            es_eval(r, n->child->next, &v, out);
        else
            *out = v;
        break;
    }
    default:
        out->kind = of_truth[truth(r, n, input)];
    }
}

/* ---- interface ---- */

int es_predicate_eval(const struct es_predicate *p, const struct esdb_event *e) {
    if (p->match)
        return es_match_eval(p->match, e) ? ES_PREDICATE_YES : ES_PREDICATE_NO;

    char room[ROOM];
    enum es_numbers numbers = ES_NUMBERS_OTHER;
    struct es_run r;
    struct es_value event = es_run_init(&r, p, e, (struct es_printer){room, room + sizeof room, &numbers});

    if (p->root->many)
        return es_eval_any(&r, p->root, &event);

    int t = truth(&r, p->root, &event);

    return t == UNSURE ? ES_PREDICATE_ASK : t == ES_PREDICATE_YES;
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
