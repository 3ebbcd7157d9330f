/* memory.c: what the server does when memory is short. See request.h. */
#include "serve/http/server.h"

static void *allocated(void *at) {
    if (!at)
        sv_options.out_of_memory();
    return at;
}

void *sv_alloc(size_t size) {
    return allocated(calloc(1, size));
}

void *sv_grow(void *at, size_t size) {
    return allocated(realloc(at, size));
}

bool sv_check_buffer(struct http_request *r, const struct es_buffer *b) {
    return es_buffer_check(b) == 0 || sv_unavailable(r, "out of memory");
}

bool sv_admit_follower(struct http_request *r) {
    return !esdb_memory_defers() || sv_unavailable(r, "memory pressure is critical; follow again later");
}
