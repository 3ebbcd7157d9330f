/* mapped_bits.h: setting a bit in a mapped file without the risk of SIGBUS.
 *
 * A file system that copies on write needs free space for any change of a page, and kills a process that stores into the page
 * without it. If the kernel makes the change for the process, it returns an error instead. */
#ifndef ES_OS_MAPPED_BITS_H
#define ES_OS_MAPPED_BITS_H

#include <stdbool.h>
#include <stdint.h>

/* Atomically sets those of `bits` that are not set yet, in a word on which nobody waits. False: the page cannot be written. */
bool es_set_mapped_bits(_Atomic uint32_t *word, uint32_t bits);

#endif
