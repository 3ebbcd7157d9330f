#include "cmd/helpers/jq/bytes.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "libcore/filter/libjq/jq_wire.h"

void *grow(void *at, size_t size) {
    void *p = realloc(at, size ? size : 1);

    if (!p)
        _exit(ES_JQ_EXIT_MEMORY);
    return p;
}

char *reserve(struct bytes *b, size_t more) {
    if (b->room - b->len < more) {
        while (b->room - b->len < more)
            b->room = b->room ? b->room * 2 : 64u << 10;
        b->at = grow(b->at, b->room);
    }
    return b->at + b->len;
}

void add_bytes(struct bytes *b, const char *at, size_t len) {
    if (len > 0)
        memcpy(reserve(b, len), at, len);
    b->len += len;
}
