/* mapped_file.h: reading a mapped file that may shrink or have bad sectors, without being ended by SIGBUS.
 *
 * A fault abandons the guarded function if the program's handler calls es_mapped_abandon(). The library installs no handler. */
#ifndef ES_OS_MAPPED_FILE_H
#define ES_OS_MAPPED_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Calls `run`. False: it was abandoned, so it must take no lock and allocate nothing, and its results are void. */
bool es_mapped_guard(void (*run)(void *context), void *context);

/* A guarded memcpy(). */
bool es_mapped_copy(void *to, const void *from, size_t len);

/* For the handler of SIGBUS. It returns only if this thread is not inside es_mapped_guard(). */
void es_mapped_abandon(void);

/* For a thread that has blocked all signals. At a fault, the kernel would end the process without calling the handler. */
void es_mapped_allow_faults(void);

/* Returns whether the byte at that offset is known to be in the page cache. Some file systems do not tell. */
bool es_is_cached(int fd, uint64_t offset);

#endif
