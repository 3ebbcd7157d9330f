#include "libcore/filter/native/json_value.h"

#include <string.h>

#include "libcore/base/decimal.h"
#include "libcore/base/number.h"
#include "libcore/filter/native/logged_us.h"

#define CONTAINER_LEVELS 8 /* nesting of arrays compared in place of jq */
#define EXACT (-1)         /* in place of the levels that are left: the rules of --match apply, not those of jq */

const char es_parsed_content_type[] = "";

static const char *const field_names[] = {
    [ES_FIELD_POSITION] = "position",
    [ES_FIELD_STREAM_ID] = "stream_id",
    [ES_FIELD_VERSION] = "version",
    [ES_FIELD_EVENT_ID] = "event_id",
    [ES_FIELD_EVENT_TYPE] = "event_type",
    [ES_FIELD_EPOCH_US] = "epoch_us",
    [ES_FIELD_DATA] = "data",
    [ES_FIELD_METADATA] = "metadata",
    [ES_FIELD_DATA_CONTENT_TYPE] = "data_content_type",
    [ES_FIELD_METADATA_CONTENT_TYPE] = "metadata_content_type",
    [ES_FIELD_DATA_BASE64] = "data_base64",
    [ES_FIELD_LOGGED_US] = "logged_us",
};

enum es_field es_field_by_name(struct esdb_text name) {
    for (int f = 0; f < ES_FIELDS; f++)
        if (fmt_text_is(name, field_names[f]))
            return (enum es_field)f;
    return fmt_text_is(name, field_names[ES_FIELD_LOGGED_US]) ? ES_FIELD_LOGGED_US : ES_FIELDS;
}

struct esdb_text es_field_name(enum es_field f) {
    return fmt_text(field_names[f]);
}

static bool set_string(struct esdb_text text, struct es_value *out) {
    out->kind = ES_STRING;
    out->stored = out->printed = false;
    out->text = (struct esdb_text){text.at ? text.at : "", text.len};
    return true;
}

static bool set_number(uint64_t n, struct es_value *out) {
    out->kind = ES_NUMBER;
    out->printed = out->negated = false;
    out->small = n <= (uint64_t)ES_NUMBER_SMALL;
    out->integer = (int64_t)n; /* beyond 2^63: handled by es_value_order */
    out->text = (struct esdb_text){NULL, 0};
    return true;
}

bool es_value_of_field(const struct esdb_event *e, enum es_field f, struct es_value *out) {
    switch (f) {
    case ES_FIELD_POSITION:
        return set_number(e->position, out);
    case ES_FIELD_VERSION:
        return set_number(e->version, out);
    case ES_FIELD_EPOCH_US:
        return set_number(e->epoch_us, out);
    case ES_FIELD_LOGGED_US:
        if (es_logged_us(e) == 0)
            break;
        return set_number(es_logged_us(e), out);
    case ES_FIELD_STREAM_ID:
        return set_string(e->stream_id, out);
    case ES_FIELD_EVENT_ID:
        return set_string(e->event_id, out);
    case ES_FIELD_EVENT_TYPE:
        return set_string(e->event_type, out);
    case ES_FIELD_DATA:
        if (!e->data.at || e->binary)
            break;
        es_value_of_json(e->data, out);
        return true;
    case ES_FIELD_METADATA:
        if (!e->metadata.at)
            break;
        es_value_of_json(e->metadata, out);
        return true;
    case ES_FIELD_DATA_CONTENT_TYPE:
        if (e->data_content_type.len == 0)
            break;
        return set_string(e->data_content_type, out);
    case ES_FIELD_METADATA_CONTENT_TYPE:
        if (e->metadata_content_type.len == 0)
            break;
        return set_string(e->metadata_content_type, out);
    case ES_FIELD_DATA_BASE64:
        if (!e->data.at || !e->binary)
            break;
        *out = (struct es_value){.kind = ES_STRING};
        return true;
    default:
        break;
    }
    out->kind = ES_NULL;
    return false;
}

void es_value_of_json(struct esdb_text json, struct es_value *out) {
    out->event = NULL;
    out->printed = out->negated = false;
    out->text = json;
    switch (json.len > 0 ? json.at[0] : '\0') {
    case 'n':
        out->kind = ES_NULL;
        break;
    case 'f':
        out->kind = ES_FALSE;
        break;
    case 't':
        out->kind = ES_TRUE;
        break;
    case '"':
        out->kind = ES_STRING;
        out->stored = true;
        break;
    case '[':
        out->kind = ES_ARRAY;
        break;
    case '{':
        out->kind = ES_OBJECT;
        break;
    case '\0':
        out->kind = ES_UNSURE;
        break;
    default:
        out->kind = ES_NUMBER;
        out->small = es_number_small(json, &out->integer);
    }
}

int64_t es_value_member_count(const struct es_value *v) {
    struct esdb_text seen[32], value;
    struct fmt_json_walk w;
    int64_t n = 0;

    if (v->event) {
        struct es_value ignored;

        for (int f = 0; f < ES_FIELDS; f++)
            n += es_value_of_field(v->event, (enum es_field)f, &ignored);
        return n;
    }
    fmt_json_walk_init(&w, v->text);
    while (n < 32 && fmt_json_next_member(&w, &seen[n], &value)) {
        bool is_new = true;

        for (int64_t i = 0; i < n && is_new; i++)
            is_new = fmt_json_string_order(seen[i], seen[n]) != 0;
        n += is_new;
    }
    return n < 32 ? n : -1;
}

/* ---- order ---- */

static enum es_order reverse(enum es_order o) {
    return o == ES_LESS ? ES_GREATER : o == ES_GREATER ? ES_LESS : o;
}

struct esdb_text es_value_number_text(const struct es_value *v, char room[ES_NUMBER_ROOM]) {
    if (v->text.at)
        return v->text;
    return (struct esdb_text){room, (size_t)(es_number_print(room, (uint64_t)v->integer) - room)};
}

static bool is_integer(const struct es_value *number) {
    for (size_t i = 0; !number->small && i < number->text.len; i++)
        if (!fmt_is_digit(number->text.at[i]) && (i > 0 || number->text.at[i] != '-'))
            return false;
    return true;
}

/* Compares an integer with a fraction of at most 15 digits, such as 12.50: a fast path. */
static bool fraction_order(struct esdb_text fraction, int64_t integer, enum es_order *out) {
    struct es_decimal d;
    __int128 other = integer;

    if (fraction.len > 16 || !es_decimal_parse(fraction, &d) || d.exponent >= 0 || d.exponent < -15)
        return false;
    for (; d.exponent < 0; d.exponent++)
        other *= 10;
    *out = es_order_of((d.coefficient > other) - (d.coefficient < other));
    return true;
}

static enum es_order number_order(const struct es_value *a, const struct es_value *b, bool is_exact) {
    enum es_order o;

    if (a->small && b->small)
        return es_order_of((a->integer > b->integer) - (a->integer < b->integer));
    if (b->small && a->text.at && fraction_order(a->text, b->integer, &o))
        return o;
    if (a->small && b->text.at && fraction_order(b->text, a->integer, &o))
        return reverse(o);

    char room_a[ES_NUMBER_ROOM], room_b[ES_NUMBER_ROOM];
    struct esdb_text x = es_value_number_text(a, room_a), y = es_value_number_text(b, room_b);

    /* jq 1.6 would take neighbouring ids for equal. */
    is_exact |= is_integer(a) && is_integer(b);
    return is_exact || es_number_certain(x, y) ? es_order_of(es_number_compare(x, y)) : ES_ORDER_UNSURE;
}

static bool has_lone_surrogate(const struct es_value *v) {
    return v->stored && !v->printed && fmt_json_has_lone_surrogate(v->text);
}

static enum es_order string_order(const struct es_value *a, const struct es_value *b, bool is_exact) {
    if (a->text.at == NULL || b->text.at == NULL)
        return ES_ORDER_UNSURE;
    if (!a->stored && !b->stored)
        return es_order_of(fmt_text_compare(a->text, b->text));
    if (!a->stored)
        return reverse(string_order(b, a, is_exact));
    if (!is_exact && (has_lone_surrogate(a) || has_lone_surrogate(b)))
        return ES_ORDER_UNSURE;
    return es_order_of(b->stored ? fmt_json_string_order(a->text, b->text) : fmt_json_string_compare(a->text, b->text));
}

static enum es_order order_at(const struct es_value *a, const struct es_value *b, int levels);

static enum es_order json_order(struct esdb_text a, struct esdb_text b, int levels) {
    struct es_value x, y;

    es_value_of_json(a, &x);
    es_value_of_json(b, &y);
    return order_at(&x, &y, levels);
}

static enum es_order array_order(struct esdb_text a, struct esdb_text b, int levels) {
    enum es_order o = levels == 0 ? ES_ORDER_UNSURE : ES_EQUAL;
    struct fmt_json_walk w, u;
    struct esdb_text x, y;

    fmt_json_walk_init(&w, a);
    fmt_json_walk_init(&u, b);
    while (o == ES_EQUAL) {
        bool has_x = fmt_json_element(&w, &x), has_y = fmt_json_element(&u, &y);

        if (!has_x || !has_y)
            return es_order_of(has_x - has_y);
        o = json_order(x, y, levels == EXACT ? EXACT : levels - 1);
    }
    return o;
}

/* Returns the last member of `object` with this key, which is in its JSON form. */
static bool find_member(struct esdb_text object, struct esdb_text key, struct esdb_text *value) {
    struct fmt_json_walk w;
    struct esdb_text name, found;
    bool any = false;

    fmt_json_walk_init(&w, object);
    while (fmt_json_next_member(&w, &name, &found)) {
        if (fmt_json_string_order(name, key) == 0) {
            *value = found;
            any = true;
        }
    }
    return any;
}

/* Takes time in the square of the members of `a`, but not of those of `b`. */
static bool object_equal(struct esdb_text a, struct esdb_text b) {
    struct fmt_json_walk w;
    struct esdb_text key, value, x, y;

    fmt_json_walk_init(&w, b);
    while (fmt_json_next_member(&w, &key, &value))
        if (!find_member(a, key, &x))
            return false;
    fmt_json_walk_init(&w, a);
    while (fmt_json_next_member(&w, &key, &value))
        if (!find_member(b, key, &y) || !find_member(a, key, &x) || json_order(y, x, EXACT) != ES_EQUAL)
            return false;
    return true;
}

static bool is_empty_object(const struct es_value *v) {
    return v->event == NULL && v->text.len == 2;
}

static enum es_order order_at(const struct es_value *a, const struct es_value *b, int levels) {
    if (a->kind != b->kind)
        return a->kind < b->kind ? ES_LESS : ES_GREATER;
    switch (a->kind) {
    case ES_NULL:
    case ES_FALSE:
    case ES_TRUE:
        return ES_EQUAL;
    case ES_NUMBER:
        return number_order(a, b, levels == EXACT);
    case ES_STRING:
        return string_order(a, b, levels == EXACT);
    case ES_ARRAY:
        return array_order(a->text, b->text, levels);
    default: /* objects are compared by their sorted keys first, which is left to jq */
        if (is_empty_object(a) || is_empty_object(b))
            return es_order_of(is_empty_object(b) - is_empty_object(a));
        return levels == EXACT && object_equal(b->text, a->text) ? ES_EQUAL : ES_ORDER_UNSURE;
    }
}

enum es_order es_value_order(const struct es_value *a, const struct es_value *b) {
    return order_at(a, b, CONTAINER_LEVELS);
}

enum es_order es_value_exact_order(const struct es_value *stored, const struct es_value *pattern) {
    return order_at(stored, pattern, EXACT);
}
