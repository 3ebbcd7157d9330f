/* block_cache.h: reads tables block by block. A look-up touches only a few blocks of a table with thousands; reading
 * those costs a fraction of mapping the file and faulting in its pages. Many tables share a few blocks of memory. */
#ifndef ES_FILES_BLOCK_CACHE_H
#define ES_FILES_BLOCK_CACHE_H

#include "libcore/files/table_file.h"

struct es_block_cache;

/* Like es_table_open, but fetches blocks through the cache, which is created if *cache is NULL (owned by the caller,
 * who closes it after its tables). A table with many reads is eventually mapped. If too many tables are open already,
 * the table is opened as by es_table_open. */
int es_table_open_cached(struct es_block_cache **cache, int dir, const char *name, struct es_table *out);

void es_block_cache_close(struct es_block_cache *c); /* NULL is allowed */

#endif
