/* arrays.c: jq's functions of arrays, some of which take other values too; see builtin.h. */
#include "libcore/filter/native/builtin.h"

#define ITEMS_MAX 128     /* of an array that is sorted or reversed */
#define CONTAINS_LEVELS 8 /* bounds the use of the stack */

static bool walk_array(struct es_run *r, const struct es_value *v, struct es_parts *out) {
    return v->kind == ES_ARRAY && es_run_walk(r, v, out);
}

/* Compares in a loop, and so counts against the budget. */
static enum es_order order_of(struct es_run *r, const struct es_value *a, const struct es_value *b) {
    bool are_values = es_is_value(a->kind) && es_is_value(b->kind);
    return are_values && es_run_spend(r, a, 1) && es_run_spend(r, b, 1) ? es_value_order(a, b) : ES_ORDER_UNSURE;
}

/* ---- joining and cutting ---- */

bool es_fn_add(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct es_parts parts;
    (void)argument;
    if (!es_run_walk(r, v, &parts))
        return false;
    v->kind = ES_NULL;
    while (es_parts_next(&parts))
        if (!es_eval_arithmetic(r, '+', v, &parts.value))
            return false;
    return true;
}

/* Writes the elements from index `from` to before `to`. */
static bool print_range(struct es_value_printer *p, struct es_parts *parts, size_t from, size_t to) {
    for (size_t i = 0; i < to && es_parts_next(parts); i++)
        if (i >= from && !es_print_element(p, &parts->value))
            return false;
    return true;
}

bool es_fn_concatenate(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct es_parts left, right;
    if (!walk_array(r, v, &left) || !walk_array(r, argument, &right))
        return false;
    struct es_value_printer p = r->room;
    return es_print_char(&p, '[') && print_range(&p, &left, 0, SIZE_MAX) && print_range(&p, &right, 0, SIZE_MAX) &&
           es_print_char(&p, ']') && es_run_keep(r, &p, v);
}

/* A negative index counts from the end. */
static size_t from_start(int64_t index, size_t count) {
    if (index < 0)
        index += (int64_t)count;
    return index < 0 ? 0 : (size_t)index;
}

/* Returns the offset of the character with this index, or the length of the text. */
static size_t character_offset(struct esdb_text text, size_t index) {
    for (size_t at = 0; at < text.len; at++)
        if (es_starts_character(text.at[at]) && index-- == 0)
            return at;
    return text.len;
}

bool es_eval_slice(struct es_run *r, struct es_value *v, int64_t from, int64_t to) {
    struct esdb_text text;
    struct es_parts parts;
    if (es_run_text(r, v, &text)) {
        size_t count = es_character_count(text);
        size_t start = character_offset(text, from_start(from, count));
        size_t end = character_offset(text, from_start(to, count));
        *v = es_value_of_text(text.at + start, end > start ? end - start : 0);
        return true;
    }
    if (!walk_array(r, v, &parts))
        return v->kind == ES_NULL;
    size_t count = fmt_json_count(v->text);
    struct es_value_printer p = r->room;
    return es_print_char(&p, '[') && print_range(&p, &parts, from_start(from, count), from_start(to, count)) &&
           es_print_char(&p, ']') && es_run_keep(r, &p, v);
}

/* ---- searching ---- */

bool es_fn_index(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct es_parts parts;
    if (v->kind == ES_NULL)
        return argument->kind == ES_STRING;
    if (v->kind == ES_STRING)
        return es_fn_index_text(r, v, argument);
    if (argument->kind == ES_ARRAY || !walk_array(r, v, &parts))
        return false;
    v->kind = ES_NULL;
    for (size_t i = 0; v->kind == ES_NULL && es_parts_next(&parts); i++) {
        enum es_order order = order_of(r, &parts.value, argument);
        if (order == ES_ORDER_UNSURE)
            return false;
        if (order == ES_EQUAL)
            *v = es_value_of_count(i);
    }
    return true;
}

/* These return ES_TRUE, ES_FALSE or ES_UNSURE. */
static enum es_kind contains(struct es_run *r, struct es_value whole, const struct es_value *part, int levels);

/* Looks for the element or member that `wanted` is at. */
static enum es_kind contains_part(struct es_run *r, struct es_value whole, const struct es_parts *wanted, int levels) {
    struct esdb_text key;
    struct es_parts parts;
    if (!es_run_spend(r, &whole, 1))
        return ES_UNSURE;
    if (walk_array(r, &whole, &parts)) {
        enum es_kind found = ES_FALSE;
        while (found == ES_FALSE && es_parts_next(&parts))
            found = contains(r, parts.value, &wanted->value, levels);
        return found;
    }
    if (!es_run_text(r, &wanted->key, &key))
        return ES_UNSURE;
    return es_eval_member(r, key, &whole) ? contains(r, whole, &wanted->value, levels) : ES_FALSE;
}

static enum es_kind contains(struct es_run *r, struct es_value whole, const struct es_value *part, int levels) {
    struct es_parts wanted;
    if (whole.kind != part->kind)
        return ES_FALSE;
    if (levels == 0 || !es_run_spend(r, part, 1))
        return ES_UNSURE;
    if (whole.kind == ES_STRING)
        return es_fn_contains_text(r, &whole, part) ? whole.kind : ES_UNSURE;
    if (es_is_scalar(whole.kind)) {
        enum es_order order = es_value_order(&whole, part);
        return order == ES_ORDER_UNSURE ? ES_UNSURE : es_kind_of_bool(order == ES_EQUAL);
    }
    enum es_kind found = es_run_walk(r, part, &wanted) ? ES_TRUE : ES_UNSURE;
    while (found == ES_TRUE && es_parts_next(&wanted))
        found = contains_part(r, whole, &wanted, levels - 1);
    return found;
}

bool es_fn_contains(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    if (v->kind != argument->kind)
        return false;
    v->kind = contains(r, *v, argument, CONTAINS_LEVELS);
    return v->kind != ES_UNSURE;
}

bool es_fn_inside(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct es_value part = *v;
    *v = *argument;
    return es_fn_contains(r, v, &part);
}

/* ---- ordering: the argument is an array with a key for each element ---- */

struct items {
    struct item {
        struct es_value key, value;
    } at[ITEMS_MAX];
    size_t count;
};

static bool read_items(struct es_run *r, const struct es_value *v, const struct es_value *by, struct items *out) {
    struct es_parts values, keys;
    if (!walk_array(r, v, &values) || !walk_array(r, by, &keys))
        return false;
    for (out->count = 0; es_parts_next(&values) && es_parts_next(&keys); out->count++) {
        if (out->count == ITEMS_MAX)
            return false;
        out->at[out->count] = (struct item){keys.value, values.value};
    }
    return true;
}

static bool make_array(struct es_run *r, const struct items *items, bool is_reversed, struct es_value *out) {
    struct es_value_printer p = r->room;
    if (!es_print_char(&p, '['))
        return false;
    for (size_t i = 0; i < items->count; i++)
        if (!es_print_element(&p, &items->at[is_reversed ? items->count - 1 - i : i].value))
            return false;
    return es_print_char(&p, ']') && es_run_keep(r, &p, out);
}

/* Sorts by insertion. Equal items keep their order, or only the first of them stays. */
static bool sort_items(struct es_run *r, struct items *items, bool is_unique) {
    size_t sorted = 0;
    for (size_t i = 0; i < items->count; i++) {
        struct item item = items->at[i];
        size_t low = 0, high = sorted;
        bool has_equal = false;
        while (low < high) {
            size_t middle = (low + high) / 2;
            enum es_order order = order_of(r, &item.key, &items->at[middle].key);
            if (order == ES_ORDER_UNSURE)
                return false;
            has_equal |= order == ES_EQUAL;
            if (order == ES_LESS)
                high = middle;
            else
                low = middle + 1;
        }
        if (is_unique && has_equal)
            continue;
        memmove(items->at + low + 1, items->at + low, (sorted - low) * sizeof item);
        items->at[low] = item;
        sorted++;
    }
    items->count = sorted;
    return true;
}

bool es_fn_reverse(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct items items;
    return read_items(r, v, argument, &items) && make_array(r, &items, true, v);
}

bool es_fn_sort(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct items items;
    return read_items(r, v, argument, &items) && sort_items(r, &items, false) && make_array(r, &items, false, v);
}

bool es_fn_unique(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct items items;
    return read_items(r, v, argument, &items) && sort_items(r, &items, true) && make_array(r, &items, false, v);
}

static bool take_extreme(struct es_run *r, struct es_value *v, const struct es_value *by, bool is_max) {
    struct items items;
    if (!read_items(r, v, by, &items) || !sort_items(r, &items, false))
        return false;
    v->kind = ES_NULL;
    if (items.count > 0)
        *v = items.at[is_max ? items.count - 1 : 0].value;
    return true;
}

bool es_fn_min(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    return take_extreme(r, v, argument, false);
}

bool es_fn_max(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    return take_extreme(r, v, argument, true);
}
