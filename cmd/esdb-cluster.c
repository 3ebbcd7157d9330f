/* esdb-cluster: status and membership of a replicated store's nodes. */
#include <stdio.h>
#include <string.h>

#include "cmd/cluster/cluster_actions.h"

#define EXPIRES_MAX_MS (UINT64_C(30) * 24 * 3600000)

enum {
    OPT_JSON = 256,
    OPT_HEALTHY,
    OPT_WAIT,
    OPT_TIMEOUT,
    OPT_REPLICA,
    OPT_EXPIRES,
    OPT_DEEP,
    OPT_WATCH,
    OPT_NODES,
    OPT_EXEC
};

static const struct es_option options[] = {
    {0, "json", NULL, "status, members, health, check, watch: print JSON objects, one per line", .id = OPT_JSON},
    {0, "healthy", NULL, "wait: until every configured node is a voter and up to date", .id = OPT_HEALTHY},
    {0, "deep", NULL, "check: find the first frame in which logs differ", OPT_DEEP, .flags = ES_NEWER},
    {0, "watch", NULL, "check: repeat it, and print each change", OPT_WATCH, .flags = ES_NEWER},
    {0, "nodes", NULL, "watch: also print changes in the state of each node", OPT_NODES, .flags = ES_NEWER},
    {0, "exec", NULL, "watch, check --watch: run the COMMAND after -- for each change, with JSON on stdin", OPT_EXEC,
     .flags = ES_NEWER},
    {0, "wait", NULL, "add, remove: wait until it is done", .id = OPT_WAIT},
    {0, "replica", NULL, "invite: the node gets all events, but never votes", OPT_REPLICA, .flags = ES_NEWER},
    {0, "expires", "TIME", "invite, replace: how long the invitation is valid; default 1h", OPT_EXPIRES,
     .flags = ES_NEWER},
    {0, "timeout", "TIME", "how long to wait for the operation, or for the daemon; default 5s", .id = OPT_TIMEOUT},
    {0},
};
static const struct es_option_group groups[] = {{"Options", options}, ES_GROUP_STORE, ES_GROUP_COLOR, {NULL, NULL}};
static const struct cmd_tool tool = {
    .name = "esdb-cluster",
    .synopsis = "status [--json]\n"
                "members [--json]\n"
                "health [--json]\n"
                "check [--deep] [--json] [--watch [--exec -- COMMAND...]]\n"
                "watch [--nodes] [--json] [--exec -- COMMAND...]\n"
                "wait --healthy [--timeout TIME]\n"
                "transfer NODE\n"
                "invite NODE [--replica] [--expires TIME]\n"
                "replace OLD NEW [--expires TIME]\n"
                "revoke NODE\n"
                "finalize\n"
                "add NODE [--wait]\n"
                "remove NODE [--wait]",
    .summary = "show and change the nodes of a replicated store",
    .examples = "esdb-cluster status -S orders\n"
                "# Is anything wrong, and what should be done about it?\n"
                "esdb-cluster check -S orders\n"
                "# Log every failure and recovery of a node\n"
                "esdb-cluster watch -S orders --exec -- logger -t orders\n"
                "# In a script, after a node was started\n"
                "esdb-cluster wait --healthy --timeout 1min -S orders\n"
                "# Before the leader's host is rebooted\n"
                "esdb-cluster transfer b -S orders\n"
                "# Add a node: on its host, run esdb-raftd --join d.invitation\n"
                "esdb-cluster invite d -S orders >d.invitation\n"
                "# Remove a host that will not return\n"
                "esdb-cluster remove c --wait -S orders",
    .notes = "Queries the store's esdb-raftd on this host. Only the leader knows the progress of the other nodes.\n"
             "status exits with 0 even if the cluster is unhealthy; for a health check, use check.\n"
             "check prints healthy (status 0), degraded (9), split_brain (5), no_quorum or unknown (6), and why.\n"
             "health prints the results of the daemon's periodic probes, and exits with 9 unless all are healthy.\n"
             "remove removes a node from the membership; add re-adds it, as a standby until it has caught up.\n"
             "watch prints a line whenever the term or leader changes, until it is interrupted.",
    .groups = groups,
    .statuses = CMD_STATUS(0) | CMD_STATUS(1) | CMD_STATUS(2) | CMD_STATUS(5) | CMD_STATUS(6) | CMD_STATUS(7) |
                CMD_STATUS(9) | CMD_STATUS(10) | CMD_STATUS(126) | CMD_STATUS(127),
};

#define O(id) (1u << ((id)-OPT_JSON))
#define OPENS_STORE_ITSELF (-1)

static const struct action {
    const char *name;
    cmd_cluster_action *run;
    int mode;             /* in which the store is opened for it */
    int count;            /* of operands after it */
    const char *operands; /* their names */
    unsigned options;     /* that it takes besides --timeout */
    unsigned required;    /* of those */
} actions[] = {
    {"status", cmd_cluster_status, ESDB_READ, 0, NULL, O(OPT_JSON), 0},
    {"members", cmd_cluster_members, ESDB_READ, 0, NULL, O(OPT_JSON), 0},
    {"health", cmd_cluster_health, ESDB_READ, 0, NULL, O(OPT_JSON), 0},
    {"check", cmd_cluster_check, OPENS_STORE_ITSELF, 0, NULL, O(OPT_JSON) | O(OPT_DEEP) | O(OPT_WATCH) | O(OPT_EXEC),
     0},
    {"watch", cmd_cluster_watch, OPENS_STORE_ITSELF, 0, NULL, O(OPT_JSON) | O(OPT_NODES) | O(OPT_EXEC), 0},
    {"wait", cmd_cluster_wait, OPENS_STORE_ITSELF, 0, NULL, O(OPT_HEALTHY), O(OPT_HEALTHY)},
    {"transfer", cmd_cluster_transfer, ESDB_READ, 1, "NODE", 0, 0},
    {"add", cmd_cluster_add, ESDB_APPEND, 1, "NODE", O(OPT_WAIT), 0},
    {"remove", cmd_cluster_remove, ESDB_APPEND, 1, "NODE", O(OPT_WAIT), 0},
    {"invite", cmd_cluster_invite, ESDB_APPEND, 1, "NODE", O(OPT_REPLICA) | O(OPT_EXPIRES), 0},
    {"replace", cmd_cluster_replace, ESDB_APPEND, 2, "OLD and NEW", O(OPT_EXPIRES), 0},
    {"revoke", cmd_cluster_revoke, ESDB_APPEND, 1, "NODE", 0, 0},
    {"finalize", cmd_cluster_finalize, ESDB_APPEND, 0, NULL, 0, 0},
};
#define ACTIONS (sizeof actions / sizeof *actions)

/* Returns the names of the actions that take all of these options, as a list. Valid until the next call. */
static const char *action_names(unsigned with, const char *conjunction) {
    static char list[256];
    size_t left = 0, len = 0;

    for (size_t i = 0; i < ACTIONS; i++)
        left += (actions[i].options & with) == with;
    for (size_t i = 0; i < ACTIONS && len < sizeof list; i++) {
        if ((actions[i].options & with) != with)
            continue;
        left--;
        const char *separator = left > 1 ? ", " : conjunction;

        len += (size_t)snprintf(list + len, sizeof list - len, "%s%s", actions[i].name, left > 0 ? separator : "");
    }
    return list;
}

static const struct action *find_action(const struct cmd_args *args) {
    if (args->count == 0)
        cmd_usage_error("missing action; use %s", action_names(0, " or "));
    for (size_t i = 0; i < ACTIONS; i++)
        if (strcmp(args->operands[0], actions[i].name) == 0)
            return &actions[i];
    cmd_usage_error("unknown action '%s'; use %s (to create a cluster, see esdb-raftd(8))", args->operands[0],
                    action_names(0, " or "));
}

static void check_usage(const struct action *a, const struct cmd_args *args, unsigned given) {
    if (args->count - 1 < a->count)
        cmd_usage_error("%s: missing %s", a->name, a->operands);
    if (args->count - 1 > a->count)
        cmd_usage_error(a->count ? "%s: too many operands" : "%s takes no operands", a->name);
    for (const struct es_option *o = options; o->name; o++) {
        unsigned bit = O(o->id);

        if (given & bit & ~(a->options | O(OPT_TIMEOUT)))
            cmd_usage_error("--%s can only be used with %s", o->name, action_names(bit, " and "));
        if (a->required & bit & ~given)
            cmd_usage_error("%s: requires --%s", a->name, o->name);
    }
}

/* The operands after "--" are the command, which gets every change as JSON. */
static void take_command(struct cluster_request *r, struct cmd_args *args) {
    if (args->behind == 0)
        cmd_usage_error("--exec: missing COMMAND after --");
    args->count -= args->behind;
    r->command = args->operands + args->count;
    r->json = r->nodes = true;
}

static const struct action *parse(struct cluster_request *r, struct cmd_args *args) {
    unsigned given = 0;

    for (int id; (id = cmd_next_option(args)) != 0;) {
        given |= O(id);
        r->json |= id == OPT_JSON;
        r->wait |= id == OPT_WAIT;
        r->replica |= id == OPT_REPLICA;
        if (id == OPT_EXPIRES && ((r->expires_ms = cmd_milliseconds(args)) == 0 || r->expires_ms > EXPIRES_MAX_MS))
            cmd_usage_error("%s: must be between 1ms and 30d", args->option);
        r->deep |= id == OPT_DEEP;
        r->watch |= id == OPT_WATCH;
        r->nodes |= id == OPT_NODES;
        if (id == OPT_TIMEOUT && (r->timeout_ms = cmd_milliseconds(args)) > 3600000)
            cmd_usage_error("%s: must not exceed 1h", args->option);
    }
    if (given & O(OPT_EXEC))
        take_command(r, args);
    const struct action *a = find_action(args);

    check_usage(a, args, given);
    if (r->command && a->run == cmd_cluster_check && !r->watch)
        cmd_usage_error("check: --exec requires --watch");
    r->operands = args->operands + 1;
    return a;
}

int main(int argc, char **argv) {
    struct cluster_request r = {.timeout_ms = 5000, .expires_ms = 3600000};
    struct cmd_args args;
    esdb *db;

    cmd_begin(&tool, &args, argc, argv);
    const struct action *a = parse(&r, &args);

    if (a->mode == OPENS_STORE_ITSELF)
        return cmd_finish(a->run(NULL, &r));
    int status = cmd_open_store(a->mode, &db);

    if (status != 0)
        return cmd_finish(status);
    esdb_set_lock_timeout(db, (int)r.timeout_ms);
    status = a->run(db, &r);
    cmd_leave_store(db);
    return cmd_finish(status);
}
