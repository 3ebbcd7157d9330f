/* schema_pool.c: allocations that are freed together. See schema.h. */
#include <stdlib.h>

#include "libcore/schema/schema.h"

void *es_pool_alloc(struct es_pool *p, size_t size) {
    void *block = calloc(1, size ? size : 1);
    if (block && es_buffer_add(&p->blocks, &block, sizeof block) < 0) {
        free(block);
        return NULL;
    }
    return block;
}

void es_pool_release(struct es_pool *p) {
    void **blocks = (void **)(void *)p->blocks.at;
    for (size_t i = 0; i < p->blocks.len / sizeof *blocks; i++)
        free(blocks[i]);
    es_buffer_release(&p->blocks);
}
