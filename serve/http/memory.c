/* memory.c: see memory.h. */
#include "serve/http/memory.h"

#include "cmd/options/memory_settings.h"

/* Returns whether a value of ESDB_TRACE, as esdb_telemetry_main() leaves it, names one of the process's descriptors. */
static bool is_descriptor(const char *destination) {
    return strcmp(destination, "2") == 0 || strcmp(destination, "/dev/stdout") == 0 ||
           strncmp(destination, "/dev/fd/", 8) == 0 || strncmp(destination, "/proc/self/fd/", 14) == 0;
}

void sv_observe(void) {
    const char *destination = getenv("ESDB_TRACE");

    /* What a tool writes to standard output and standard error is sent to the client. */
    if (destination && is_descriptor(destination))
        unsetenv("ESDB_TRACE");
    cmd_watch_memory();
}

void *sv_alloc(size_t size) {
    return cmd_alloc(size);
}

void *sv_grow(void *at, size_t size) {
    return cmd_grow(at, size);
}

bool sv_check_buffer(struct http_request *r, const struct es_buffer *b) {
    return es_buffer_check(b) == 0 || sv_problem(r, 503, 6, "out of memory");
}

bool sv_admit_follower(struct http_request *r) {
    return !esdb_memory_defers() || sv_problem(r, 503, 6, "memory pressure is critical; follow again later");
}
