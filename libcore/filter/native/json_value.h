/* json_value.h: the fields of events as values, and the order of these, of their parts, and of literals and results of jq. */
#ifndef ES_FILTER_NATIVE_JSON_VALUE_H
#define ES_FILTER_NATIVE_JSON_VALUE_H

#include "format/text/json_path.h"
#include "libcore/esdb.h"

/* The types of JSON values, and two results that are not values. The types are in the order in which jq sorts them,
 * which only es_value_order() relies on. */
enum es_kind {
    ES_NULL,
    ES_FALSE,
    ES_TRUE,
    ES_NUMBER,
    ES_STRING,
    ES_ARRAY,
    ES_OBJECT,
    ES_EMPTY,  /* no output */
    ES_UNSURE, /* an error, or versions of jq differ */
};

struct es_value {
    enum es_kind kind;
    bool stored;  /* a string: `text` is JSON with quotes and escapes; otherwise it is the decoded text */
    bool small;   /* a number: `integer` is its value, with a magnitude of at most 2^53 */
    bool printed; /* `text` is JSON as jq prints it */
    bool negated; /* a number: a negative literal, which some versions of jq compute */
    const struct esdb_event *event; /* an object that is the whole event */
    /* at == NULL: a number with the value `integer`, or a string that is not available (base64) */
    struct esdb_text text;
    int64_t integer;
};

static inline bool es_is_value(enum es_kind kind) {
    return kind != ES_EMPTY && kind != ES_UNSURE;
}

static inline bool es_is_false_or_null(enum es_kind kind) {
    return kind == ES_NULL || kind == ES_FALSE;
}

/* Returns whether the kind alone says what the value is. */
static inline bool es_is_constant(enum es_kind kind) {
    return es_is_false_or_null(kind) || kind == ES_TRUE;
}

static inline bool es_is_scalar(enum es_kind kind) {
    return es_is_constant(kind) || kind == ES_NUMBER || kind == ES_STRING;
}

static inline enum es_kind es_kind_of_bool(bool is_true) {
    return is_true ? ES_TRUE : ES_FALSE;
}

/* Returns a number of at most 2^53 as a value. */
static inline struct es_value es_value_of_count(uint64_t count) {
    return (struct es_value){.kind = ES_NUMBER, .small = true, .integer = (int64_t)count};
}

/* Returns a decoded text, which is borrowed, as a value. */
static inline struct es_value es_value_of_text(const char *at, size_t len) {
    return (struct es_value){.kind = ES_STRING, .text = {at, len}};
}

/* Returns whether a value is an integer that all versions of jq take as an index. */
static inline bool es_value_is_index(const struct es_value *v) {
    return v->kind == ES_NUMBER && v->small && v->integer > -INT32_MAX && v->integer < INT32_MAX;
}

static inline bool es_starts_character(char byte) {
    return ((unsigned char)byte & 0xc0) != 0x80;
}

static inline size_t es_character_count(struct esdb_text utf8) {
    size_t count = 0;
    for (size_t i = 0; i < utf8.len; i++)
        count += es_starts_character(utf8.at[i]);
    return count;
}

/* The fields of an event, in the order of the table of their names. */
enum es_field {
    ES_FIELD_POSITION,
    ES_FIELD_STREAM_ID,
    ES_FIELD_VERSION,
    ES_FIELD_EVENT_ID,
    ES_FIELD_EVENT_TYPE,
    ES_FIELD_EPOCH_US,
    ES_FIELD_DATA,
    ES_FIELD_METADATA,
    ES_FIELD_DATA_CONTENT_TYPE,
    ES_FIELD_METADATA_CONTENT_TYPE,
    ES_FIELD_DATA_BASE64,
    ES_FIELDS,
    ES_FIELD_LOGGED_US, /* only for those who name it (logged_us.h) */
};

/* The public event has no room for a flag, so one that --parse has made is known by the address of its empty content type. */
extern const char es_parsed_content_type[];
static inline bool es_event_is_parsed(const struct esdb_event *e) {
    return e->data_content_type.at == es_parsed_content_type;
}

/* Returns the field with this name, or ES_FIELDS. */
enum es_field es_field_by_name(struct esdb_text name);
struct esdb_text es_field_name(enum es_field f);

/* Sets *out to the field's value, or to ES_NULL, returning false, if the event does not have it. */
bool es_value_of_field(const struct esdb_event *e, enum es_field f, struct es_value *out);

/* Sets *out to the value of a piece of stored JSON. */
void es_value_of_json(struct esdb_text json, struct es_value *out);

/* Returns the number of members of an object, counting duplicates once. -1: too many to determine. */
int64_t es_value_member_count(const struct es_value *v);

enum es_order { ES_LESS, ES_EQUAL, ES_GREATER, ES_ORDER_UNSURE };

/* Converts a result like that of memcmp(). */
static inline enum es_order es_order_of(int comparison) {
    if (comparison == 0)
        return ES_EQUAL;
    return comparison < 0 ? ES_LESS : ES_GREATER;
}

/* Compares two values in jq's order (not ES_EMPTY, not ES_UNSURE). */
enum es_order es_value_order(const struct es_value *a, const struct es_value *b);

/* The same without jq's doubts about numbers and surrogates. ES_ORDER_UNSURE: objects differ. */
enum es_order es_value_exact_order(const struct es_value *stored, const struct es_value *pattern);

/* Returns the decimal text of a number: as stored, or written to `room`. */
#define ES_NUMBER_ROOM 24u
struct esdb_text es_value_number_text(const struct es_value *v, char room[ES_NUMBER_ROOM]);

#endif
