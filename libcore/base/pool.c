#include "libcore/base/pool.h"

#include <stdlib.h>

void *es_pool_alloc(struct es_pool *p, size_t size) {
    void *block = calloc(1, size ? size : 1);
    if (block && es_buffer_add(&p->blocks, &block, sizeof block) < 0) {
        free(block);
        return NULL;
    }
    return block;
}

int es_pool_keep(struct es_pool *p, struct esdb_text *text) {
    char *copy = es_pool_alloc(p, text->len);
    if (!copy)
        return -ENOMEM;
    if (text->len > 0)
        memcpy(copy, text->at, text->len);
    text->at = copy;
    return 0;
}

void es_pool_release(struct es_pool *p) {
    void **blocks = (void **)(void *)p->blocks.at;
    for (size_t i = 0; i < p->blocks.len / sizeof *blocks; i++)
        free(blocks[i]);
    es_buffer_release(&p->blocks);
}
