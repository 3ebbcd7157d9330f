/* untaken.c: see untaken.h. */
#include "libcore/consumer/untaken.h"

#include <assert.h>

/* The events that jq was working on are taken once all output so far is. */
static void fill_in_ends(struct es_untaken *u, uint64_t end) {
    if (end == ES_UNKNOWN_BYTES)
        return;
    for (size_t i = es_untaken_count(u); i > 0 && es_untaken_at(u, i - 1)->end == ES_UNKNOWN_BYTES; i--)
        es_untaken_at(u, i - 1)->end = end;
}

int es_untaken_add(struct es_untaken *u, uint64_t position, uint32_t part) {
    if (!u->pipe)
        return 0;

    const struct es_untaken_event added = {position, u->pipe->count_printed(), part};

    fill_in_ends(u, added.end);
    return es_buffer_add(&u->events, &added, sizeof added);
}

size_t es_untaken_find_taken(struct es_untaken *u, int wait_ms) {
    size_t count = es_untaken_count(u);

    if (count == 0)
        return 0;
    fill_in_ends(u, u->pipe->count_printed());

    const uint64_t taken = u->pipe->count_taken(wait_ms);

    while (count > 0 && es_untaken_at(u, count - 1)->end > taken)
        count--;
    return count;
}

void es_untaken_remove(struct es_untaken *u, size_t count) {
    assert(count <= es_untaken_count(u));
    if (count == 0)
        return;
    u->events.len -= count * sizeof(struct es_untaken_event);
    memmove(u->events.at, es_untaken_at(u, count), u->events.len);
}

size_t es_untaken_update(struct es_untaken *u, int wait_ms) {
    es_untaken_remove(u, es_untaken_find_taken(u, wait_ms));
    return es_untaken_count(u);
}

size_t es_untaken_limit(const struct es_untaken *u, uint32_t part, uint64_t *position) {
    size_t count = 0;

    for (size_t i = 0; i < es_untaken_count(u); i++) {
        const struct es_untaken_event *e = es_untaken_at(u, i);

        count += e->part == part;
        if (e->part == part && e->position < *position)
            *position = e->position;
    }
    return count;
}
