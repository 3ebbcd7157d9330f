/* serve.c: the list of all routes, and the server put together. */
#include "serve/serve.h"

#include "serve/auth/access.h"
#include "serve/http/server.h"
#include "serve/rest/openapi.h"

/* One line for each file that has routes. The first route that fits is taken. */
#define TABLES(X)             \
    X(sv_append_routes)       \
    X(sv_read_routes)         \
    X(sv_subscription_routes) \
    X(sv_tool_routes)         \
    X(sv_page_routes)         \
    X(sv_ds_routes)           \
    X(sv_run_routes)          \
    X(sv_batch_routes)        \
    X(sv_metrics_routes)      \
    X(sv_service_routes)

#define DECLARE(table) extern const struct http_route table[];
#define ADD(table) sv_add_routes(table);
TABLES(DECLARE)

/* Returns whether a value of ESDB_TRACE, as esdb_telemetry_main() leaves it, names one of the process's descriptors. */
static bool is_descriptor(const char *destination) {
    return strcmp(destination, "2") == 0 || strcmp(destination, "/dev/stdout") == 0 ||
           fmt_begins(destination, "/dev/fd/") || fmt_begins(destination, "/proc/self/fd/");
}

int sv_serve(const struct http_options *options) {
    const char *trace = getenv("ESDB_TRACE");

    /* What a tool writes to standard output and standard error is sent to the client. */
    if (trace && is_descriptor(trace))
        setenv("ESDB_TRACE", "", 1); /* unlike none, an empty value overrides the configuration */
    TABLES(ADD)
    return sv_run(options, &sv_token_guard);
}

void sv_describe(struct es_buffer *out) {
    TABLES(ADD)
    sv_print_routes(out);
}
