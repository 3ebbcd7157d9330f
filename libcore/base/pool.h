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

/* Decode a JSON string, which may be absent, and an array of them. 0, -ENOMEM, or ESDB_EINVALID: it is something else. */
int es_pool_string(struct es_pool *p, struct esdb_text json, struct esdb_text *out);
int es_pool_strings(struct es_pool *p, struct esdb_text array, const struct esdb_text **out, size_t *count);

#endif
