/* For targets whose parser is only given valid JSON without white space. */
#ifndef FUZZ_COMPACT_JSON_H
#define FUZZ_COMPACT_JSON_H

#include <assert.h>
#include <stdlib.h>

#include "format/text/json.h"

/* Returns such a copy of the input, which the caller frees, or NULL if the input is not JSON. */
static inline char *compact_json(const void *input, size_t size, size_t *len) {
    struct fmt_json_value value;
    struct fmt_json_error why;
    if (fmt_json_scan(input, size, &value, &why) != FMT_JSON_OK)
        return NULL;
    char *copy = malloc(value.len);
    assert(copy);
    *len = fmt_json_strip(&value, copy);
    return copy;
}

#endif
