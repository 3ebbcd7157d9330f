/* objects.c: jq's functions of objects (see builtin.h), assignments, and del().
 *
 * An object is printed before it is changed. It then has no duplicate keys, and equal keys have equal bytes. */
#include "libcore/filter/native/builtin.h"

#define MEMBERS_MAX 128 /* of an object that is changed */

/* ---- reading ---- */

static bool walk_object(struct es_run *r, const struct es_value *v, struct es_parts *out) {
    return v->kind == ES_OBJECT && es_run_walk(r, v, out);
}

bool es_fn_has(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct esdb_text key;
    if (v->kind != ES_OBJECT || !es_run_text(r, argument, &key))
        return false;
    v->kind = es_kind_of_bool(es_eval_member(r, key, v));
    return true;
}

bool es_fn_keys(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct es_parts parts;
    (void)argument;
    if (!walk_object(r, v, &parts))
        return false;
    struct es_value_printer p = r->room;
    bool is_done = es_print_char(&p, '[');
    while (is_done && es_parts_next(&parts))
        is_done = es_print_element(&p, &parts.key);
    return is_done && es_print_char(&p, ']') && es_run_keep(r, &p, v);
}

bool es_fn_to_entries(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct es_parts parts;
    (void)argument;
    if (!walk_object(r, v, &parts))
        return false;
    struct es_value_printer p = r->room;
    bool is_done = es_print_char(&p, '[');
    while (is_done && es_parts_next(&parts))
        is_done = es_print_comma(&p) && es_print_bytes(&p, FMT_TEXT("{\"key\":")) && es_print_value(&p, &parts.key) &&
                  es_print_bytes(&p, FMT_TEXT(",\"value\":")) && es_print_value(&p, &parts.value) &&
                  es_print_char(&p, '}');
    return is_done && es_print_char(&p, ']') && es_run_keep(r, &p, v);
}

/* ---- making ---- */

struct members {
    struct member {
        struct esdb_text key, value; /* printed; the value of a deleted member is absent */
    } at[MEMBERS_MAX];
    size_t count;
};

/* Null counts as an empty object. */
static bool read_members(struct es_run *r, struct es_value object, struct members *out) {
    struct fmt_json_walk w;
    struct member member;
    out->count = 0;
    if (object.kind != ES_OBJECT || !es_run_print(r, &object))
        return object.kind == ES_NULL;
    fmt_json_walk_init(&w, object.text);
    while (fmt_json_next_member(&w, &member.key, &member.value)) {
        if (out->count == MEMBERS_MAX)
            return false;
        out->at[out->count++] = member;
    }
    return true;
}

/* Replaces a member in its place, or adds it at the end. The value ES_EMPTY deletes it. */
static bool put_member(struct es_run *r, struct members *m, struct es_value key, struct es_value value) {
    if (value.kind == ES_EMPTY)
        value.text = (struct esdb_text){NULL, 0};
    else if (!es_run_print(r, &value))
        return false;
    if (key.kind != ES_STRING || !es_run_print(r, &key))
        return false;
    size_t i = 0;
    while (i < m->count && !fmt_text_equal(m->at[i].key, key.text))
        i++;
    if (i == MEMBERS_MAX)
        return false;
    m->at[i] = (struct member){key.text, value.text};
    m->count += i == m->count;
    return true;
}

static bool make_object(struct es_run *r, const struct members *m, struct es_value *out) {
    struct es_value_printer p = r->room;
    bool is_done = es_print_char(&p, '{');
    for (size_t i = 0; is_done && i < m->count; i++)
        if (m->at[i].value.at)
            is_done = es_print_comma(&p) && es_print_bytes(&p, m->at[i].key) && es_print_char(&p, ':') &&
                      es_print_bytes(&p, m->at[i].value);
    return is_done && es_print_char(&p, '}') && es_run_keep(r, &p, out);
}

bool es_fn_merge(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct members m;
    struct es_parts added;
    if (!read_members(r, *v, &m) || !walk_object(r, argument, &added))
        return false;
    while (es_parts_next(&added))
        if (!put_member(r, &m, added.key, added.value))
            return false;
    return make_object(r, &m, v);
}

/* Entries with other names than "key" and "value" are left to jq. */
bool es_fn_from_entries(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct members m;
    struct es_parts entries;
    (void)argument;
    if (!es_run_walk(r, v, &entries))
        return false;
    m.count = 0;
    while (es_parts_next(&entries)) {
        struct es_value key = entries.value, value = entries.value;
        if (entries.value.kind != ES_OBJECT || !es_eval_member(r, FMT_TEXT("key"), &key) ||
            !es_eval_member(r, FMT_TEXT("value"), &value) || !put_member(r, &m, key, value))
            return false;
    }
    return make_object(r, &m, v);
}

/* ---- changing what a path of members leads to ---- */

/* Makes the objects along the path anew, from the innermost to *root. The value ES_EMPTY deletes the member. Not inlined,
 * since the members would be on the stack while the operands are evaluated. */
static __attribute__((noinline)) bool set_path(struct es_run *r, const struct es_node *path, struct es_value value,
                                               struct es_value *root) {
    for (; path->kind != ES_NODE_DOT; path = path->child) {
        struct es_value parent, key = es_value_of_text(path->value.text.at, path->value.text.len);
        struct members m;
        if (path->kind == ES_NODE_LOOKUP)
            es_eval(r, path->child->next, root, &key);
        if (key.kind != ES_STRING)
            return false;
        es_eval(r, path->child, root, &parent);
        if (parent.kind == ES_NULL && value.kind == ES_EMPTY)
            return true;
        if (!read_members(r, parent, &m) || !put_member(r, &m, key, value) || !make_object(r, &m, &value))
            return false;
    }
    *root = value;
    return true;
}

bool es_eval_assignment(struct es_run *r, const struct es_node *n, const struct es_value *input, struct es_value *out) {
    const struct es_node *path = n->child;
    struct es_value value, right;
    es_eval(r, path, input, &value);
    if (!es_is_value(value.kind))
        return false;
    es_eval(r, path->next, n->sign == '|' ? &value : input, &right);
    if (!es_is_value(right.kind))
        return false;
    if (n->sign == '=' || n->sign == '|')
        value = right;
    else if (!es_eval_arithmetic(r, n->sign, &value, &right))
        return false;
    *out = *input;
    return set_path(r, path, value, out);
}

bool es_eval_deletion(struct es_run *r, const struct es_node *n, const struct es_value *input, struct es_value *out) {
    *out = *input;
    for (const struct es_node *path = n->child; path; path = path->next) {
        struct es_value old;
        es_eval(r, path, input, &old); /* jq follows all paths before it deletes any */
        if (!es_is_value(old.kind) || !set_path(r, path, (struct es_value){.kind = ES_EMPTY}, out))
            return false;
    }
    return true;
}
