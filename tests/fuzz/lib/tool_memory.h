/* The allocators of cmd/process/process.c, for targets that include other files of the tools. */
#ifndef FUZZ_TOOL_MEMORY_H
#define FUZZ_TOOL_MEMORY_H

#include <assert.h>
#include <stdlib.h>

#include "cmd/process/process.h"

void *cmd_alloc(size_t size) {
    void *at = calloc(1, size);

    assert(at);
    return at;
}

void *cmd_grow(void *at, size_t size) {
    at = realloc(at, size);
    assert(at);
    return at;
}

struct esdb_text cmd_buffer_text(const struct es_buffer *b) {
    assert(!b->failed);
    return b->at ? es_buffer_text(b) : FMT_TEXT("");
}

#endif
