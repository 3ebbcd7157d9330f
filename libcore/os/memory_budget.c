#include "libcore/os/memory_budget.h"

#include <errno.h>
#include <malloc.h>
#include <stdckdint.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include "libcore/os/c_locale.h"
#include "libcore/os/pressure_files.h"
#include "libcore/os/tiny_sizes.h"

#define MIB (UINT64_C(1) << 20)
#define PAGE 4096u
#define NEAR (256 * MIB)
#define UNCHECKED MIB      /* granted between two looks at the group; far from its limit, an eighth of NEAR */
#define HEADROOM (8 * MIB) /* for page cache, and for small allocations; less in small groups */

static _Thread_local struct {
    uint64_t unchecked;
    uint64_t needed, limit; /* of the last look; needed 0: the request was granted */
    bool is_near, is_far;   /* from the limit; neither before the first look */
} budget;

static bool look(size_t more) {
    uint64_t held;
    budget.unchecked = budget.needed = 0;
    budget.is_near = false;
    budget.is_far = !es_cgroup_room(&budget.limit, &held);
    if (budget.is_far)
        return true;
    uint64_t needed = held + more + (budget.limit / 8 < HEADROOM ? budget.limit / 8 : HEADROOM);
    budget.needed = needed > budget.limit ? needed : 0;
    budget.is_near = needed + NEAR > budget.limit;
    budget.is_far = !budget.is_near;
    if (budget.is_near) /* large blocks in the heap are copied when they grow, and so need twice what was granted */
        mallopt(M_MMAP_THRESHOLD, UNCHECKED / 2);
    return budget.needed == 0;
}

bool es_memory_grants(size_t more) {
    if (more < (budget.is_far ? NEAR / 8 : UNCHECKED) - budget.unchecked) {
        budget.unchecked += more;
        return true;
    }
    return look(more) || (malloc_trim(0) && look(more)); /* the group also counts what was freed */
}

bool es_memory_is_short(void) {
    if (!budget.is_near && !budget.is_far)
        look(0);
    return budget.is_near;
}

uint64_t es_memory_limit(void) {
    uint64_t limit, held;
    return es_cgroup_room(&limit, &held) ? limit : UINT64_MAX;
}

uint64_t es_address_space(void) {
    struct rlimit space;
    return getrlimit(RLIMIT_AS, &space) == 0 && space.rlim_cur != RLIM_INFINITY ? space.rlim_cur : UINT64_MAX;
}

static _Atomic bool many_descriptors;

void esdb_prefer_descriptors(void) {
    many_descriptors = true;
}

#define ALWAYS_KEPT 2u
#define USUALLY_KEPT ES_SIZE(100u, ES_TINY_DESCRIPTORS, 2u)
#define FEW_OPEN 256

/* open() returns the lowest free descriptor, so at least fd others are open. They may belong to many handles, which together must
 * leave most descriptors to the program. */
bool es_keeps_descriptor(int fd, unsigned kept) {
    struct rlimit files;
    if (kept < ALWAYS_KEPT || (kept < USUALLY_KEPT && fd < FEW_OPEN))
        return true;
    if (getrlimit(RLIMIT_NOFILE, &files) != 0)
        return false;
    if (many_descriptors && es_address_space() != UINT64_MAX)
        return (rlim_t)fd < files.rlim_cur / 4 * 3;
    return kept < USUALLY_KEPT && (rlim_t)fd < files.rlim_cur / 4;
}

/* Near the limit, makes the group count new memory at once, so that it is not granted twice. */
static void *claim(void *at, size_t from, size_t to) {
    volatile char *bytes = at;
    for (size_t i = from; at && budget.is_near && i < to; i += PAGE)
        bytes[i] = 0;
    return at;
}

void *es_malloc(size_t size) {
    return es_memory_grants(size) ? claim(malloc(size), 0, size) : NULL;
}

void *es_calloc(size_t count, size_t size) {
    size_t total;
    bool granted = !ckd_mul(&total, count, size) && es_memory_grants(total);
    return granted ? claim(calloc(count, size), 0, total) : NULL;
}

void *es_realloc(void *at, size_t size) {
    size_t had = at ? malloc_usable_size(at) : 0;
    return size <= had || es_memory_grants(size - had) ? claim(realloc(at, size), had, size) : NULL;
}

bool es_sort(void *at, size_t count, size_t size, int (*compare)(const void *, const void *, void *), void *context) {
    if (!es_memory_grants(count * size))
        return false;
    if (count > 1)
        qsort_r(at, count, size, compare, context);
    return true;
}

void es_memory_explain(char *out, size_t room) {
    uint64_t space = es_address_space();
    if (budget.needed > 0)
        snprintf(out, room, "needs at least %llu MiB of memory, but the control group allows %llu MiB",
                 (unsigned long long)((budget.needed + MIB - 1) / MIB), (unsigned long long)(budget.limit / MIB));
    else if (space != UINT64_MAX)
        snprintf(out, room, "%s (ulimit -v allows %llu MiB of address space)", es_strerror(ENOMEM),
                 (unsigned long long)(space / MIB));
    else
        snprintf(out, room, "%s", es_strerror(ENOMEM));
}
