/* large_number.c: see large_number.h. */
#include "cmd/helpers/jq/large_number.h"

#define DEPTH_MAX 256u /* a deeper state is refused anyway */

static bool search(jv value, unsigned depth, size_t *visits_left) {
    const jv_kind kind = *visits_left > 0 && depth < DEPTH_MAX ? jv_get_kind(value) : JV_KIND_INVALID;
    bool found = kind == JV_KIND_NUMBER && (jv_number_value(value) >= 0x1p53 || jv_number_value(value) <= -0x1p53);

    *visits_left -= *visits_left > 0;
    if (kind == JV_KIND_ARRAY) {
        for (int i = jv_array_length(jv_copy(value)); !found && *visits_left > 0 && i-- > 0;)
            found = search(jv_array_get(jv_copy(value), i), depth + 1, visits_left);
    } else if (kind == JV_KIND_OBJECT) {
        for (int i = jv_object_iter(value); !found && *visits_left > 0 && jv_object_iter_valid(value, i);
             i = jv_object_iter_next(value, i))
            found = search(jv_object_iter_value(value, i), depth + 1, visits_left);
    }
    jv_free(value);
    return found;
}

bool has_large_number(jv value, size_t *visits_left) {
    return search(value, 0, visits_left);
}
