/* path.h: paths to one value of an event or an object, as in .data.items[0].price. */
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

/* The same for the value of an option, which may also lack the first dot, or be type, stream or id (field_names.h). */
int es_path_parse_option(struct esdb_text text, struct es_path *out, struct esdb_error *err);

/* Finds the value at the path. Returns false if there is none. */
bool es_path_find(const struct es_path *p, const struct esdb_event *e, struct es_value *out);

/* Finds an element of an array, counted from 0. Returns false if there is none. */
bool es_array_element(struct esdb_text array, uint64_t index, struct esdb_text *out);

#endif
