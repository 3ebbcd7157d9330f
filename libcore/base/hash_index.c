#include "libcore/base/hash_index.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/os/memory_budget.h"

int es_hash_index_grow(struct es_hash_index *x) {
    struct es_hash_index larger = {.slots = x->slots ? x->slots * 2 : 64};
    larger.slot = es_calloc(larger.slots, sizeof *larger.slot);
    if (!larger.slot)
        return -ENOMEM;
    for (uint32_t i = 0; i < x->slots; i++)
        if (x->slot[i].item)
            es_hash_index_add(&larger, x->slot[i].hash, x->slot[i].item - 1);
    free(x->slot);
    *x = larger;
    return 0;
}

void es_hash_index_clear(struct es_hash_index *x) {
    if (x->count)
        memset(x->slot, 0, x->slots * sizeof *x->slot);
    x->count = 0;
}

void es_hash_index_release(struct es_hash_index *x) {
    free(x->slot);
    *x = (struct es_hash_index){0};
}
