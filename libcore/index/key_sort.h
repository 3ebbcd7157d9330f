/* key_sort.h: sorts the keys of a segment's events by their hashes. */
#ifndef ES_INDEX_KEY_SORT_H
#define ES_INDEX_KEY_SORT_H

#include <stddef.h>
#include <stdint.h>

/* Sorts *values by their high 32 bits. The low 32 bits must be ascending, and stay so among equal high bits. Both
 * arrays have room for `count` < 2^32 values and may be swapped: the result is in *values. */
void es_key_sort(uint64_t **values, uint64_t **spare, size_t count);

#endif
