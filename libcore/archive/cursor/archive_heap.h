/* archive_heap.h: a priority queue of pointers, for archive_merge.c. */
#ifndef ES_ARCHIVE_HEAP_H
#define ES_ARCHIVE_HEAP_H

#include <stdint.h>

#include "libcore/base/buffer.h"

struct es_heap_entry {
    uint64_t key, tiebreak; /* the smallest comes first */
    void *item;
};

/* All zero: empty. */
struct es_heap {
    struct es_buffer entries;
};

static inline size_t es_heap_count(const struct es_heap *h) {
    return h->entries.len / sizeof(struct es_heap_entry);
}

/* Returns the first entry, or NULL. The others follow it, the early ones roughly in order. */
static inline struct es_heap_entry *es_heap_top(const struct es_heap *h) {
    return h->entries.len > 0 ? (struct es_heap_entry *)(void *)h->entries.at : NULL;
}

int es_heap_add(struct es_heap *h, struct es_heap_entry e); /* 0 or -ENOMEM */
void es_heap_change_top(struct es_heap *h, uint64_t key);
void es_heap_remove_top(struct es_heap *h);

#endif
