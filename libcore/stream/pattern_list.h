/* pattern_list.h: of several policies that match a stream, the one with the most specific pattern applies. */
#ifndef ES_STREAM_PATTERN_LIST_H
#define ES_STREAM_PATTERN_LIST_H

#include "libcore/base/buffer.h"

/* Searches an array whose items begin with their pattern, a struct esdb_text, and are in byte order of it. All zero: empty. */
struct es_pattern_list {
    const void *items; /* borrowed */
    size_t count, item_size;
    struct es_buffer with_wildcards; /* size_t: the indexes of the items that are not plain names */
};

/* 0 or -ENOMEM. Release the list in any case. */
int es_pattern_list_init(struct es_pattern_list *l, const void *items, size_t count, size_t item_size);
void es_pattern_list_release(struct es_pattern_list *l);

/* Returns the item with the exact name, or else the first of those whose matching pattern has the most characters that are not
 * wildcards. NULL: none matches. Patterns such as "*" do not match system streams. */
const void *es_pattern_list_find(const struct es_pattern_list *l, struct esdb_text stream);

#endif
