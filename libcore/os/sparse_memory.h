/* sparse_memory.h: a large range of writable addresses that costs only the pages that are in use.
 *
 * Private memory counts towards RLIMIT_DATA with its whole size, and making parts of it writable later can fail. So this is
 * shared memory, which the kernel counts page by page: the caller must limit how much it fills, and a forked child must
 * not use it beside its parent. A range is one mapping however it is used, and never has huge pages. */
#ifndef ES_OS_SPARSE_MEMORY_H
#define ES_OS_SPARSE_MEMORY_H

#include <stddef.h>

/* Maps `len` bytes of zeros, until es_munmap. Returns 0 or -errno. */
int es_sparse_map(size_t len, void **out);

/* Gives whole pages back to the system. */
void es_sparse_release(void *at, size_t len);

#endif
