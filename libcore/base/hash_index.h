/* hash_index.h: finds elements of an array by the hash of their keys. Elements are identified by their numbers; the caller
 * compares the keys. */
#ifndef ES_BASE_HASH_INDEX_H
#define ES_BASE_HASH_INDEX_H

#include <stdbool.h>
#include <stdint.h>

/* Open addressing with linear probing, at most half full. All zero: empty. */
struct es_hash_index {
    struct es_hash_slot {
        uint32_t hash;
        uint32_t item; /* number of the element + 1; 0: free */
    } *slot;           /* owned */
    uint32_t slots;    /* 0 or a power of two */
    uint32_t count;
};

int es_hash_index_grow(struct es_hash_index *x);

/* Makes room for another element. Returns 0 or -ENOMEM. */
static inline int es_hash_index_reserve(struct es_hash_index *x) {
    return x->count < x->slots / 2 ? 0 : es_hash_index_grow(x);
}

/* Returns the number of the next element with that hash; false: none is left. *at must be the hash at first. */
static inline bool es_hash_index_next(const struct es_hash_index *x, uint32_t hash, uint32_t *at, uint32_t *number) {
    if (x->slots == 0)
        return false;
    for (;;) {
        const struct es_hash_slot *s = &x->slot[(*at)++ & (x->slots - 1)];
        if (s->item == 0)
            return false;
        if (s->hash == hash) {
            *number = s->item - 1;
            return true;
        }
    }
}

/* Adds an element after es_hash_index_reserve. */
static inline void es_hash_index_add(struct es_hash_index *x, uint32_t hash, uint32_t number) {
    uint32_t at = hash & (x->slots - 1);
    while (x->slot[at].item)
        at = (at + 1) & (x->slots - 1);
    x->slot[at] = (struct es_hash_slot){hash, number + 1};
    x->count++;
}

void es_hash_index_clear(struct es_hash_index *x); /* keeps its memory */
void es_hash_index_release(struct es_hash_index *x);

#endif
