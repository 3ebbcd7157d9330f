/* json_put.h: pieces of JSON. json_writer.h replaces it. 0 or -ENOMEM each. */
#ifndef ES_BASE_JSON_PUT_H
#define ES_BASE_JSON_PUT_H

#include "libcore/base/json_writer.h"
#include "libcore/esdb.h"

static inline int es_splice_string(struct es_buffer *b, struct esdb_text text) {
    struct es_buffer one = {0};
    es_put_text(&one, NULL, text);
    int rc = one.failed ? -ENOMEM : es_buffer_add(b, one.at, one.len);
    es_buffer_release(&one);
    return rc;
}

static inline int es_splice_number(struct es_buffer *b, uint64_t n) {
    return es_buffer_printf(b, "%llu", (unsigned long long)n);
}

static inline int es_splice_member(struct es_buffer *b, const char *key, uint64_t n) {
    return es_buffer_printf(b, ",\"%s\":%llu", key, (unsigned long long)n);
}

#endif
