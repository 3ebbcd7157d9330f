#include "cmd/select/consistency.h"

#include "cmd/options/long_running.h"
#include "cmd/process/served.h"
#include "libcore/ops/own_node.h"

#define TIMEOUT_MS 5000
#define TIMEOUT_MAX_MS 3600000
#define TOOLS_FOR_ANY_NODE "esdb-backup esdb-cluster esdb-scavenge esdb-stat esdb-verify"

static struct {
    bool consistent, has_position, is_for_change;
    bool is_exception, needs_touch, needs_leader;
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

void cmd_set_needs_touch(bool needs_touch) {
    fresh.is_exception = true;
    fresh.needs_touch = needs_touch;
}

bool cmd_needs_touch(unsigned open_flags) {
    if (fresh.is_exception)
        return fresh.needs_touch;
    return open_flags == ESDB_READ && !es_has_word(TOOLS_FOR_ANY_NODE, cmd_tool_name());
}

void cmd_require_leader(void) {
    fresh.needs_leader = true;
}

int cmd_wait_in_touch(esdb *db, struct esdb_error *err) {
    if (fresh.consistent || es_own_node_may_answer(db)) /* the former has waited for more */
        return 0;
    if (cmd_client_variable("AT_ONCE") || cmd_client_variable("MAY_MOVE"))
        cmd_served_decline("the node is out of touch with its cluster");
    cmd_wait_as_configured();

    const int timeout_ms = fresh.has_position ? (int)fresh.timeout_ms : cmd_first_timeout_ms();

    return fresh.needs_leader ? cmd_confirm(db, timeout_ms, err) : esdb_wait_in_touch(db, timeout_ms, err);
}

int cmd_consistency_wait(esdb *db, unsigned open_flags) {
    const bool may_explain = !cmd_client_variable("ROUTE"); /* a route has messages only at the end */

    if ((open_flags & ESDB_APPEND || fresh.consistent) && may_explain)
        es_explain_waiting(db);
    uint64_t end = es_monotonic_ms() + fresh.timeout_ms;
    struct esdb_error err = {0};
    int rc = fresh.consistent ? cmd_confirm(db, (int)fresh.timeout_ms, &err) : 0;

    if (rc == 0 && fresh.has_position) {
        uint64_t now = es_monotonic_ms();

        rc = esdb_wait_position(db, fresh.position, now < end ? (int)(end - now) : 0, &err);
    }
    if (rc == 0 && cmd_needs_touch(open_flags))
        rc = cmd_wait_in_touch(db, &err);
    return rc < 0 ? cmd_report(rc, &err) : 0;
}

int cmd_warn_if_stale(esdb *db) {
    struct esdb_error why = {0};
    int rc = es_own_node_up_to_date(db, &why);

    if (rc != 0)
        es_warn(ES_WARN_STALE_NODE, "this node may lack the newest events of the cluster: %s", why.text);
    return rc;
}
