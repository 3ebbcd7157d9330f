#include "libcore/os/sparse_memory.h"

#include <errno.h>
#include <sys/mman.h>

#include "libcore/os/calls.h"

int es_sparse_map(size_t len, void **out) {
    void *at = mmap(NULL, len, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (at == MAP_FAILED)
        return -errno;
    if (madvise(at, len, MADV_REMOVE) < 0) { /* some sandboxes can only take private pages back */
        es_munmap(at, len);
        int rc = es_map_memory(len, false, &at);
        if (rc < 0)
            return rc;
    }
    madvise(at, len, MADV_NOHUGEPAGE);
    madvise(at, len, MADV_DONTDUMP); /* a core dump would allocate every page */
    *out = at;
    return 0;
}

void es_sparse_release(void *at, size_t len) {
    if (madvise(at, len, MADV_REMOVE) < 0)
        madvise(at, len, MADV_DONTNEED);
}
