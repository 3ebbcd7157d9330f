/* tiny_sizes.h: lets tests with little data reach the code for large data, by making capacities and thresholds tiny.
 *
 * A size that is written with ES_SIZE() has its usual value, unless the build has sanitizers and the bit of its group
 * is set in the number in $TINY_SIZES. Faults often need one cache to be small while another is large, so the tests
 * try many mixes: see tests/README.md. Only sizes that change no answer and no format belong here. */
#ifndef ES_OS_TINY_SIZES_H
#define ES_OS_TINY_SIZES_H

#include "libcore/os/sanitizers.h"

#if ES_ADDRESS_SANITIZER || ES_THREAD_SANITIZER

#include <stdint.h>
#include <stdlib.h>

/* The numbers of the bits. Sizes that depend on each other share one. */
enum es_tiny_group {
    ES_TINY_BUFFERS,          /* 0 */
    ES_TINY_DESCRIPTORS,      /* 1 */
    ES_TINY_BLOCK_CACHE,      /* 2 */
    ES_TINY_TABLE_READS,      /* 3 */
    ES_TINY_DECOMPRESSED,     /* 4 */
    ES_TINY_COMPRESSED_SLOTS, /* 5 */
    ES_TINY_SEGMENT_READER,   /* 6 */
    ES_TINY_WINDOW,           /* 7 */
    ES_TINY_POINT_READS,      /* 8 */
    ES_TINY_LIVE_READS,       /* 9 */
    ES_TINY_TOMBSTONES,       /* 10 */
    ES_TINY_READ_AHEAD,       /* 11 */
    ES_TINY_CHUNKS,           /* 12 */
    ES_TINY_EXCERPTS,         /* 13 */
    ES_TINY_MERGE_PIECES,     /* 14 */
    ES_TINY_KEY_COSTS,        /* 15 */
    ES_TINY_PATTERN_COSTS,    /* 16 */
    ES_TINY_PATTERN_STEPS,    /* 17 */
    ES_TINY_JQ_BATCHES,       /* 18 */
    ES_TINY_ARCHIVE_PAGES,    /* 19 */
    ES_TINY_CONSUMER_STEPS,   /* 20 */
    ES_TINY_QUEUE_STEPS,      /* 21 */
    ES_TINY_IN_FLIGHT,        /* 22 */
    ES_TINY_REREADS,          /* 23 */
    ES_TINY_ZONES,            /* 24; readers take zones of any size, but esdb-verify expects those of its own */
    ES_TINY_GROUPS
};

_Static_assert(ES_TINY_GROUPS <= 32, "the tests choose 32 bits");

/* Each source file has a copy, which is set before main() and never changes. */
static uint32_t es_tiny_groups;

__attribute__((constructor)) static void es_choose_tiny_groups(void) {
    const char *number = getenv("TINY_SIZES");
    es_tiny_groups = number ? (uint32_t)strtoull(number, NULL, 0) : 0;
}

#define ES_SIZE(usual, group, tiny) (es_tiny_groups >> (group) & 1 ? (tiny) : (usual))

#else

#define ES_SIZE(usual, group, tiny) (usual)

#endif

#endif
