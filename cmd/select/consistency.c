#include "cmd/select/consistency.h"

#include "cmd/options/config_options.h"
#include "libcore/request/common_options.h"

#define TIMEOUT_MS 5000
#define TIMEOUT_MAX_MS 3600000

static struct {
    bool consistent, has_position, has_timeout;
    uint64_t position, timeout_ms;
} fresh = {.timeout_ms = TIMEOUT_MS};

bool cmd_consistency_option(int id, const struct cmd_args *args) {
    if (id == ES_OPT_CONSISTENT)
        fresh.consistent = true;
    else if (id == ES_OPT_WAIT_FOR) {
        if (!cmd_parse_position(args->value, &fresh.position))
            cmd_usage_error("%s: '%s' is not pos:N, N a position", args->option, args->value);
        fresh.has_position = true;
    } else if (id == ES_OPT_FRESH_TIMEOUT) {
        fresh.has_timeout = !cmd_option_is_configured();
        fresh.timeout_ms = cmd_milliseconds(args);
        if (fresh.timeout_ms > TIMEOUT_MAX_MS)
            cmd_usage_error("%s: at most 1 hour", args->option);
    } else
        return false;
    return true;
}

void cmd_consistency_check(void) {
    if (fresh.has_timeout && !fresh.consistent && !fresh.has_position)
        cmd_usage_error("--timeout requires --consistent or --wait-for");
}

int cmd_consistency_wait(esdb *db) {
    if (!fresh.consistent && !fresh.has_position)
        return 0;
    uint64_t end = es_monotonic_ms() + fresh.timeout_ms;
    struct esdb_error err = {0};
    int rc = fresh.consistent ? esdb_confirm(db, (int)fresh.timeout_ms, &err) : 0;

    if (rc == 0 && fresh.has_position) {
        uint64_t now = es_monotonic_ms();

        rc = esdb_wait_position(db, fresh.position, now < end ? (int)(end - now) : 0, &err);
    }
    return rc < 0 ? cmd_report(rc, &err) : 0;
}
