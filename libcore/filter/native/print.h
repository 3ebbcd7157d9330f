/* print.h: writes values as libjq prints them, into memory of a fixed size. A function that returns false has
 * written something meaningless: there is no room, jq would fail, or its result is in doubt. */
#ifndef ES_FILTER_NATIVE_PRINT_H
#define ES_FILTER_NATIVE_PRINT_H

#include "libcore/filter/native/json_value.h"
#include "libcore/filter/native/predicate.h"

struct es_value_printer {
    char *at, *end;           /* the room that is left */
    enum es_numbers *numbers; /* see es_number_as_printed() */
};

static inline bool es_print_bytes(struct es_value_printer *p, struct esdb_text bytes) {
    if (bytes.len > (size_t)(p->end - p->at))
        return false;
    p->at = mempcpy(p->at, bytes.at, bytes.len);
    return true;
}

static inline bool es_print_char(struct es_value_printer *p, char c) {
    if (p->at == p->end)
        return false;
    *p->at++ = c;
    return true;
}

/* Writes compact JSON. */
bool es_print_value(struct es_value_printer *p, const struct es_value *v);

/* Inside an array or object, writes a comma unless the opening bracket was the last thing written. */
static inline bool es_print_comma(struct es_value_printer *p) {
    return p->at[-1] == '[' || p->at[-1] == '{' || es_print_char(p, ',');
}

static inline bool es_print_element(struct es_value_printer *p, const struct es_value *v) {
    return es_print_comma(p) && es_print_value(p, v);
}

/* Writes a part of the body of a JSON string: a value that is interpolated, or a cell of @csv or @tsv. */
enum es_format { ES_FORMAT_TEXT, ES_FORMAT_CSV, ES_FORMAT_TSV };
bool es_print_formatted(struct es_value_printer *p, const struct es_value *v, enum es_format format);

#endif
