/* converted.h: a JSON object of another shape, as the keys of an esdb event. Every event of such an input passes here, so
 * the converters write into room that was reserved at once, and not with json_writer.h. */
#ifndef ES_IMPORT_CONVERTED_H
#define ES_IMPORT_CONVERTED_H

#include <stdarg.h>
#include <stdio.h>

#include "format/text/compare.h"
#include "format/text/json.h"
#include "libcore/esdb.h"

struct es_converted {
    struct fmt_json_value key[FMT_ENVELOPE_KEYS];
    uint64_t epoch_us; /* 0: no time */
    uint64_t used;     /* bit N: map N has a value */
    bool no_memory;    /* out of memory: the object may be valid */
    char wrong[300];
};

/* `json` has no white space. */
static inline void es_converted_set(struct es_converted *c, enum fmt_envelope_key key, struct esdb_text json) {
    c->key[key] =
        (struct fmt_json_value){json.at, json.len, *json.at == '-' || fmt_is_digit(*json.at) ? '0' : *json.at, false};
}

/* Sets c->wrong, and returns false. */
__attribute__((format(printf, 2, 3))) static inline bool es_wrong(struct es_converted *c, const char *format, ...) {
    va_list args;

    va_start(args, format);
    vsnprintf(c->wrong, sizeof c->wrong, format, args);
    va_end(args);
    return false;
}

#endif
