/* pool.h: allocations that are freed together. */
#ifndef ES_BASE_POOL_H
#define ES_BASE_POOL_H

#include "libcore/base/buffer.h"

/* All zero: empty. */
struct es_pool {
    struct es_buffer blocks; /* void *, owned */
};

void *es_pool_alloc(struct es_pool *p, size_t size);         /* zeroed; NULL: out of memory */
int es_pool_keep(struct es_pool *p, struct esdb_text *text); /* replaces it by a copy; 0 or -ENOMEM */
void es_pool_release(struct es_pool *p);

#endif
