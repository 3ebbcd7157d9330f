#include "libcore/archive/cursor/archive_heap.h"

#include <assert.h>

static bool precedes(const struct es_heap_entry *a, const struct es_heap_entry *b) {
    return a->key != b->key ? a->key < b->key : a->tiebreak < b->tiebreak;
}

int es_heap_add(struct es_heap *h, struct es_heap_entry e) {
    size_t i = es_heap_count(h);
    if (es_buffer_add(&h->entries, &e, sizeof e) < 0)
        return -ENOMEM;
    struct es_heap_entry *all = es_heap_top(h);
    for (; i > 0 && precedes(&e, &all[(i - 1) / 2]); i = (i - 1) / 2)
        all[i] = all[(i - 1) / 2];
    all[i] = e;
    return 0;
}

static void replace_top(struct es_heap *h, struct es_heap_entry e) {
    struct es_heap_entry *all = es_heap_top(h);
    const size_t count = es_heap_count(h);
    size_t i = 0;
    for (size_t child = 1; child < count; child = 2 * i + 1) {
        if (child + 1 < count && precedes(&all[child + 1], &all[child]))
            child++;
        if (!precedes(&all[child], &e))
            break;
        all[i] = all[child];
        i = child;
    }
    all[i] = e;
}

void es_heap_change_top(struct es_heap *h, uint64_t key) {
    const struct es_heap_entry *top = es_heap_top(h);
    assert(top);
    replace_top(h, (struct es_heap_entry){key, top->tiebreak, top->item});
}

void es_heap_remove_top(struct es_heap *h) {
    assert(es_heap_count(h) > 0);
    const struct es_heap_entry last = es_heap_top(h)[es_heap_count(h) - 1];
    h->entries.len -= sizeof last;
    if (es_heap_count(h) > 0)
        replace_top(h, last);
}
