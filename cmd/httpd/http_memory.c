/* http_memory.c: see http_memory.h. */
#include "cmd/httpd/http_memory.h"

#include "cmd/common/memory_settings.h"

void cmd_http_observe(void) {
    const char *destination = getenv("ESDB_TRACE");

    /* What a tool writes to standard error is sent to the client. */
    if (esdb_telemetry_is_on() && destination && (strcmp(destination, "1") == 0 || strcmp(destination, "2") == 0))
        unsetenv("ESDB_TRACE");
    cmd_watch_memory();
}

bool cmd_http_admit_follower(struct http_request *r) {
    return !esdb_memory_defers() || cmd_http_problem(r, 503, 6, "memory pressure is critical; follow again later");
}
