/* path.h: paths to one value of an event or an object, as in .data.items[0].price.
 *
 * In the value of an option, a name extends to the next dot, so that an imported column like Order Date is given as it is; only a
 * path with an index needs jq's quotes. */
#ifndef ES_FILTER_NATIVE_PATH_H
#define ES_FILTER_NATIVE_PATH_H

#include "libcore/filter/native/json_value.h"

/* Returns whether a name may contain the character. */
static inline bool es_is_name(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || fmt_is_digit(c) || c == '_';
}

enum es_path_syntax {
    ES_PATH_JQ,    /* .name, ."any name", ["any name"] and [number]; no escapes */
    ES_PATH_NAMES, /* only names, none of them empty; without quotes, one extends to the next dot */
};

struct es_path_step {
    struct esdb_text name; /* points into the path; at == NULL: an index */
    uint64_t index;
};

/* Removes the first step from a path. False: there is none, or it is invalid. */
bool es_path_next(struct esdb_text *path, enum es_path_syntax syntax, struct es_path_step *out);

/* A path that begins with a field of the event. */
#define ES_PATH_STEPS_MAX 64u
struct es_path {
    enum es_field field;
    struct es_path_step step[ES_PATH_STEPS_MAX];
    size_t count;
};

/* Parses one, in jq's syntax. The text is borrowed. ESDB_EUSAGE. */
int es_path_parse(struct esdb_text text, struct es_path *out, struct esdb_error *err);

/* The same for the value of an option, which may also lack the first dot, or be type, stream or id (field_names.h). A name that
 * looks like a computation needs quotes, so that data.a * 2 gets an error instead of an empty result. */
int es_path_parse_option(struct esdb_text text, struct es_path *out, struct esdb_error *err);

/* Parses such a value from `offset` on, where the name of `field` ends, and takes any name. ESDB_EUSAGE. */
int es_path_parse_members(struct esdb_text text, size_t offset, enum es_field field, struct es_path *out,
                          struct esdb_error *err);

/* Returns the length of the first path of a list, which ends at a comma outside of quotes. */
size_t es_path_length_in_list(struct esdb_text list);

/* Returns whether the text begins like data.city, as no jq program can. */
bool es_begins_with_bare_path(struct esdb_text text);

/* Decides for an option that takes both a path and a jq expression. With its first dot, .data.a-1 is a subtraction. A mistyped
 * word or path is no expression, so that it gets an error instead of nulls. */
bool es_is_expression(struct esdb_text text);

/* Finds the value at the path. Returns false if there is none. */
bool es_path_find(const struct es_path *p, const struct esdb_event *e, struct es_value *out);

/* Finds an element of an array, counted from 0. Returns false if there is none. */
bool es_array_element(struct esdb_text array, uint64_t index, struct esdb_text *out);

#endif
