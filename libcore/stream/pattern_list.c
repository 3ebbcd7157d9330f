#include "libcore/stream/pattern_list.h"

#include <assert.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/compare.h"
#include "libcore/esdb.h"

static const struct esdb_text *pattern_at(const struct es_pattern_list *l, size_t index) {
    return (const void *)((const char *)l->items + index * l->item_size);
}

int es_pattern_list_init(struct es_pattern_list *l, const void *items, size_t count, size_t item_size) {
    *l = (struct es_pattern_list){.items = items, .count = count, .item_size = item_size};
    for (size_t i = 0; i < count; i++) {
        assert(i == 0 || fmt_text_compare(*pattern_at(l, i - 1), *pattern_at(l, i)) < 0);
        if (fmt_has_wildcards(*pattern_at(l, i)))
            es_buffer_add(&l->with_wildcards, &i, sizeof i);
    }
    return es_buffer_check(&l->with_wildcards);
}

void es_pattern_list_release(struct es_pattern_list *l) {
    es_buffer_release(&l->with_wildcards);
    *l = (struct es_pattern_list){0};
}

/* 0: the pattern does not match. */
static size_t rank_of(struct esdb_text pattern, struct esdb_text stream) {
    size_t rank = 1;
    if (fmt_is_system(pattern) != fmt_is_system(stream) || !esdb_pattern_match(pattern, stream))
        return 0;
    for (size_t i = 0; i < pattern.len; i++)
        rank += pattern.at[i] != '*' && pattern.at[i] != '?';
    return rank;
}

const void *es_pattern_list_find(const struct es_pattern_list *l, struct esdb_text stream) {
    const void *exact = l->count > 0 ? bsearch(&stream, l->items, l->count, l->item_size, fmt_text_order) : NULL;
    if (exact && esdb_pattern_match(stream, stream)) /* a name with a backslash does not match itself */
        return exact;

    const size_t *indexes = (const void *)l->with_wildcards.at;
    const struct esdb_text *best = NULL;
    size_t highest = 0;
    for (size_t i = 0; i < l->with_wildcards.len / sizeof *indexes; i++) {
        const struct esdb_text *pattern = pattern_at(l, indexes[i]);
        const size_t rank = rank_of(*pattern, stream);
        if (rank > highest) {
            best = pattern;
            highest = rank;
        }
    }
    return best;
}
