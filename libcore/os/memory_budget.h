/* memory_budget.h: refuses large allocations that would exceed the limit of the process's control group. malloc() does
 * not fail there: the kernel kills the process when it touches the memory, which leaves no message. */
#ifndef ES_OS_MEMORY_BUDGET_H
#define ES_OS_MEMORY_BUDGET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Returns whether the process may take so many more bytes. Small amounts are granted without a system call until they
 * add up. */
bool es_memory_grants(size_t more);

/* Returns whether the control group had less than 256 MiB left when this thread last looked. Scattered reads should not
 * read ahead then, which only evicts what the next one needs. */
bool es_memory_is_short(void);

/* Returns what the control group with the least room allows, swap included; UINT64_MAX: there is no limit. */
uint64_t es_memory_limit(void);

/* Returns the address space that ulimit -v allows; UINT64_MAX: any. */
uint64_t es_address_space(void);

/* Returns whether a file that has just been opened should stay open beside `kept` others of its kind, rather than be
 * mapped and closed. Descriptors are scarcer than address space, except after esdb_prefer_descriptors(). */
bool es_keeps_descriptor(int fd, unsigned kept);

/* The functions of libc after es_memory_grants(), for memory that grows with the store or the input. */
void *es_malloc(size_t size);
void *es_calloc(size_t count, size_t size);
void *es_realloc(void *at, size_t size);

/* qsort_r(), which allocates a second array. Returns false, without sorting, if that is not granted. */
bool es_sort(void *at, size_t count, size_t size, int (*compare)(const void *, const void *, void *), void *context);

/* Writes the reason for -ENOMEM, with what was needed if this thread's last large allocation was refused here. */
void es_memory_explain(char *out, size_t room);

#endif
