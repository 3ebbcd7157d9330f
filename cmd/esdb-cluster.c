/* esdb-cluster: status and membership of a replicated store's nodes. */
#include <stdio.h>
#include <string.h>

#include "cmd/cluster/cluster_actions.h"
#include "cmd/options/action.h"

#define EXPIRES_MAX_MS (UINT64_C(30) * 24 * 3600000)

static const struct es_option options[] = {
    {0, "json", NULL, "status, members, health, check, watch: print JSON objects, one per line",
     .actions = "status, members, health, check and watch"},
    {0, "healthy", NULL, "wait: until every configured node is a voter and up to date", .actions = "wait"},
    {0, "deep", NULL, "check: find the first frame in which logs differ", .actions = "check"},
    {0, "watch", NULL, "check: keep checking, and print each change", .actions = "check",
     .other_names = "--follow -f -w"},
    {0, "interval", "TIME", "check --watch: the pause between checks; default 2s", .actions = "check"},
    {0, "nodes", NULL, "watch: also print changes in the state of each node", .actions = "watch"},
    {0, "exec", NULL, "watch, check --watch: run the COMMAND after -- for each change, with JSON on stdin",
     .actions = "check and watch"},
    {0, "wait", NULL, "add, remove: wait until the change is complete", .actions = "add and remove"},
    {0, "replica", NULL, "invite: the node gets all events, but never votes", .actions = "invite",
     .other_names = "--learner --non-voter"},
    {0, "expires", "TIME", "invite, replace: how long the invitation is valid; default 1h",
     .actions = "invite and replace"},
    {0, "force", NULL, "remove, replace: proceed even if the node may have the only copy of an archive",
     .actions = "remove and replace"},
    {0, "timeout", "TIME", .help = "how long to wait for the operation, or for the daemon; default 5s"},
    {0},
};
static const struct es_option_group groups[] = {{"Options", options}, ES_GROUP_STORE, ES_GROUP_COLOR, {NULL, NULL}};
static const struct cmd_tool tool = {
    .name = "esdb-cluster",
    .synopsis = "status [--json]\n"
                "members [--json]\n"
                "health [NODE] [--json]\n"
                "check [--deep] [--json]\n"
                "check --watch [options] [--exec -- COMMAND...]\n"
                "watch [--nodes] [--json] [--exec -- COMMAND...]\n"
                "wait --healthy [--timeout TIME]\n"
                "transfer NODE\n"
                "invite NODE [--replica] [--expires TIME]\n"
                "replace OLD NEW [--expires TIME] [--force]\n"
                "revoke NODE\n"
                "finalize\n"
                "add NODE [--wait]\n"
                "remove NODE [--wait] [--force]",
    .summary = "show and change the nodes of a replicated store",
    .main_options = "json healthy watch exec wait force timeout store",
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
             "health prints the results of the periodic probes, and exits with 9 unless all, or NODE, are healthy.\n"
             "remove removes a node from the membership; add re-adds it, as a standby until it has caught up.\n"
             "watch prints a line whenever the term or leader changes, until it is interrupted.",
    .groups = groups,
    .statuses = CMD_STATUS(0) | CMD_STATUS(1) | CMD_STATUS(2) | CMD_STATUS(5) | CMD_STATUS(6) | CMD_STATUS(7) |
                CMD_STATUS(9) | CMD_STATUS(10) | CMD_STATUS(126) | CMD_STATUS(127),
};

#define OPENS_STORE_ITSELF (-1)

static const struct action {
    const char *name;
    cmd_cluster_action *run;
    int mode;             /* in which the store is opened for it */
    int least, most;      /* operands after it */
    const char *operands; /* their names */
} actions[] = {
    {"status", cmd_cluster_status, ESDB_READ, 0, 0, NULL},
    {"members", cmd_cluster_members, ESDB_READ, 0, 0, NULL},
    {"health", cmd_cluster_health, ESDB_READ, 0, 1, "NODE"},
    {"check", cmd_cluster_check, OPENS_STORE_ITSELF, 0, 0, NULL},
    {"watch", cmd_cluster_watch, OPENS_STORE_ITSELF, 0, 0, NULL},
    {"wait", cmd_cluster_wait, OPENS_STORE_ITSELF, 0, 0, NULL},
    {"transfer", cmd_cluster_transfer, ESDB_READ, 1, 1, "NODE"},
    {"add", cmd_cluster_add, ESDB_APPEND, 1, 1, "NODE"},
    {"remove", cmd_cluster_remove, ESDB_APPEND, 1, 1, "NODE"},
    {"invite", cmd_cluster_invite, ESDB_APPEND, 1, 1, "NODE"},
    {"replace", cmd_cluster_replace, ESDB_APPEND, 2, 2, "OLD and NEW"},
    {"revoke", cmd_cluster_revoke, ESDB_APPEND, 1, 1, "NODE"},
    {"finalize", cmd_cluster_finalize, ESDB_APPEND, 0, 0, NULL},
};

static void check_usage(const struct action *a, const struct cmd_args *args) {
    const struct cmd_given *foreign = cmd_foreign_option(a->name);

    if (args->count - 1 < a->least)
        cmd_usage_error("%s: missing %s", a->name, a->operands);
    if (args->count - 1 > a->most)
        cmd_usage_error(a->most ? "%s: too many operands" : "%s takes no operands", a->name);
    if (foreign)
        cmd_usage_error("%s can only be used with %s", foreign->option, foreign->row->actions);
    if (a->run == cmd_cluster_wait && !cmd_has("healthy"))
        cmd_usage_error("wait: requires --healthy");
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
    r->json = cmd_has("json");
    r->wait = cmd_has("wait");
    r->replica = cmd_has("replica");
    r->force = cmd_has("force");
    r->deep = cmd_has("deep");
    r->nodes = cmd_has("nodes");
    r->expires_ms = cmd_milliseconds_in("expires", 1, EXPIRES_MAX_MS, 3600000, "must be between 1ms and 30d");
    r->timeout_ms = cmd_milliseconds_in("timeout", 0, 3600000, 5000, "must not exceed 1h");
    if (cmd_has("watch"))
        r->interval_ms = cmd_milliseconds_in("interval", 100, 24 * 3600000, 2000, "must be between 100ms and 1d");
    if (cmd_has("exec"))
        take_command(r, args);
    const struct action *a =
        &actions[CMD_FIND_ACTION_WITH_HINT(args, actions, " (to create a cluster, see esdb-raftd(8))")];

    check_usage(a, args);
    if (r->command && a->run == cmd_cluster_check && !r->interval_ms)
        cmd_usage_error("check: --exec requires --watch");
    if (cmd_has("interval") && !r->interval_ms)
        cmd_usage_error("check: --interval requires --watch");
    r->operands = args->operands + 1;
    r->operand_count = args->count - 1;
    return a;
}

int main(int argc, char **argv) {
    struct cluster_request r = {0};
    struct cmd_args args;
    esdb *db;

    cmd_begin(&tool, &args, argc, argv);
    const struct action *a = parse(&r, &args);

    if (a->mode == OPENS_STORE_ITSELF)
        return cmd_finish(a->run(NULL, &r));
    int status = a->run == cmd_cluster_status ? cmd_cluster_show_waiting(&r) : 0;

    if (status == 0)
        status = cmd_open_store(a->mode, &db);
    if (status != 0)
        return cmd_finish(status);
    esdb_set_lock_timeout(db, (int)r.timeout_ms);
    status = a->run(db, &r);
    cmd_leave_store(db);
    return cmd_finish(status);
}
