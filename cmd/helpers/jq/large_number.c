/* large_number.c: see large_number.h. */
#include "cmd/helpers/jq/large_number.h"

#include <math.h>
#include <stdint.h>

#define DEPTH_MAX 256u /* a deeper state is refused anyway */

static bool is_large(double n) {
    return fabs(n) >= 9007199254740992.0;
}

static bool is_nan(double n) {
    return isnan(n);
}

static bool search(jv value, bool (*is_sought)(double), unsigned depth, size_t *visits_left) {
    const jv_kind kind = *visits_left > 0 && depth < DEPTH_MAX ? jv_get_kind(value) : JV_KIND_INVALID;
    bool found = kind == JV_KIND_NUMBER && is_sought(jv_number_value(value));

    *visits_left -= *visits_left > 0;
    if (kind == JV_KIND_ARRAY) {
        for (int i = jv_array_length(jv_copy(value)); !found && *visits_left > 0 && i-- > 0;)
            found = search(jv_array_get(jv_copy(value), i), is_sought, depth + 1, visits_left);
    } else if (kind == JV_KIND_OBJECT) {
        for (int i = jv_object_iter(value); !found && *visits_left > 0 && jv_object_iter_valid(value, i);
             i = jv_object_iter_next(value, i))
            found = search(jv_object_iter_value(value, i), is_sought, depth + 1, visits_left);
    }
    jv_free(value);
    return found;
}

bool has_large_number(jv value, size_t *visits_left) {
    return search(value, is_large, 0, visits_left);
}

bool has_nan(jv value) {
    return search(value, is_nan, 0, &(size_t){SIZE_MAX});
}
