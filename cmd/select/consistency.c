#include "cmd/select/consistency.h"

#include "cmd/process/served.h"
#include "libcore/ops/own_node.h"

#define TIMEOUT_MS 5000
#define TIMEOUT_MAX_MS 3600000

static struct {
    bool consistent, has_position, is_for_change;
    uint64_t position, timeout_ms;
} fresh;

void cmd_consistency_options(void) {
    fresh.timeout_ms = TIMEOUT_MS;
    fresh.consistent = cmd_find_option("consistent") && cmd_has("consistent");
    if (!cmd_find_option("wait-for")) /* then --timeout means something else */
        return;
    for (const struct cmd_given *g = cmd_first("wait-for"); g; g = cmd_next(g)) {
        if (!cmd_parse_position(g->value, &fresh.position))
            cmd_usage_error("%s: '%s' is not pos:N, N a position", g->option, g->value);
        fresh.has_position = true;
    }
    fresh.timeout_ms = cmd_milliseconds_in("timeout", 0, TIMEOUT_MAX_MS, TIMEOUT_MS, "at most 1 hour");
    if (cmd_was_given("timeout") && !fresh.consistent && !fresh.has_position)
        cmd_usage_error("--timeout requires --consistent or --wait-for");
}

void cmd_intend_change(void) {
    fresh.is_for_change = true;
}

bool cmd_intends_change(void) {
    return fresh.is_for_change;
}

bool cmd_wants_consistency(void) {
    return fresh.consistent;
}

uint64_t cmd_consistency_timeout_ms(void) {
    return fresh.timeout_ms;
}

int cmd_consistency_wait(esdb *db, bool appends) {
    if ((appends || fresh.consistent) && !cmd_client_variable("ROUTE")) /* a route has messages only at the end */
        es_explain_waiting(db);
    if (!fresh.consistent && !fresh.has_position)
        return 0;
    uint64_t end = es_monotonic_ms() + fresh.timeout_ms;
    struct esdb_error err = {0};
    int rc = fresh.consistent ? cmd_confirm(db, (int)fresh.timeout_ms, &err) : 0;

    if (rc == 0 && fresh.has_position) {
        uint64_t now = es_monotonic_ms();

        rc = esdb_wait_position(db, fresh.position, now < end ? (int)(end - now) : 0, &err);
    }
    return rc < 0 ? cmd_report(rc, &err) : 0;
}

int cmd_warn_if_stale(esdb *db) {
    struct esdb_error why = {0};
    int rc = es_own_node_up_to_date(db, &why);

    if (rc != 0)
        es_warn(ES_WARN_STALE_NODE, "this node may lack the newest events of the cluster: %s", why.text);
    return rc;
}
