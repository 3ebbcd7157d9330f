/* ordered_text.h: in jq every string is greater than every number, so `.data.bytes > 1000` is true for "-" and for "5".
 * The evaluator keeps that result, and notes the string if the result may depend on it. */
#ifndef ES_FILTER_NATIVE_ORDERED_TEXT_H
#define ES_FILTER_NATIVE_ORDERED_TEXT_H

#include "libcore/filter/native/json_value.h"

struct es_ordered_text {
    bool is_found; /* false: the rest is not set */
    char beginning[40];
    uint64_t position;
};

/* Notes a string of this event, unless one is noted already. */
void es_ordered_text_note(struct es_ordered_text *t, const struct es_value *string, const struct esdb_event *e);

void es_ordered_text_warn(const struct es_ordered_text *t);

#endif
