/* esdb-cluster: status and membership of a replicated store's nodes. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/common/cmd.h"

#define TRANSFER_AGAIN_MS 1000u

enum { OPT_JSON = 256, OPT_HEALTHY, OPT_WAIT, OPT_TIMEOUT };

static const struct cmd_option options[] = {
    {0, "json", NULL, "status, members, watch: print JSON objects, one per line", OPT_JSON},
    {0, "healthy", NULL, "wait: until every configured node is a voter and up to date", OPT_HEALTHY},
    {0, "wait", NULL, "add, remove: wait until it is done", OPT_WAIT},
    {0, "timeout", "TIME", "how long to wait for the operation, or for the daemon; default 5s", OPT_TIMEOUT},
    {0, NULL, NULL, NULL, 0},
};
static const struct cmd_group groups[] = {{"Options", options}, CMD_GROUP_STORE, {NULL, NULL}};
static const struct cmd_tool tool = {
    .name = "esdb-cluster",
    .synopsis =
        "status [--json]\nmembers [--json]\nwait --healthy [--timeout TIME]\ntransfer NODE\nadd NODE [--wait]\nremove "
        "NODE [--wait]\nwatch [--json]",
    .summary = "show and change the nodes of a replicated store",
    .examples = "esdb-cluster status -S orders\n"
                "# In a script, after a node was started\n"
                "esdb-cluster wait --healthy --timeout 1min -S orders\n"
                "# Before the leader's host is rebooted\n"
                "esdb-cluster transfer b -S orders\n"
                "# Remove a host that will not return\n"
                "esdb-cluster remove c --wait -S orders",
    .notes = "Queries the store's esdb-raftd on this host. Only the leader knows the progress of the other nodes.\n"
             "status exits with 0 even if the cluster is unhealthy; for a health check, use wait --healthy.\n"
             "remove removes a node from the membership; add re-adds it, as a standby until it has caught up.\n"
             "watch prints a line whenever the term or leader changes, until it is interrupted.",
    .groups = groups,
    .statuses =
        CMD_STATUS(0) | CMD_STATUS(1) | CMD_STATUS(2) | CMD_STATUS(5) | CMD_STATUS(6) | CMD_STATUS(7) | CMD_STATUS(10),
};

/* Prints the answer. Returns an exit status, after a message. */
static int ask(esdb *db, const char *question) {
    struct esdb_error err = {0};
    char *answer;
    int rc = esdb_cluster_ask(db, question, &answer, &err);

    if (rc < 0)
        return cmd_report(rc, &err);
    cmd_out_text(cmd_stdout(), answer);
    free(answer);
    return 0;
}

/* Returns 0 if the cluster is healthy. */
static int ask_health(const char *path, struct esdb_error *err) {
    esdb *db;
    char *answer;
    int rc = esdb_open(path, ESDB_READ, &db, err);

    if (rc < 0)
        return rc;
    esdb_set_lock_timeout(db, 1000);
    rc = esdb_cluster_ask(db, "health", &answer, err);
    if (rc == 0)
        free(answer);
    esdb_close(db);
    return rc;
}

/* Waits until the cluster is healthy. A node that was just started may have no store yet, or one that is being
 * bootstrapped. */
static int wait_healthy(uint64_t timeout_ms) {
    uint64_t end = cmd_now_ms() + timeout_ms;
    const char *path;
    int status = cmd_store_path(&path);

    while (status == 0) {
        struct esdb_error err = {0};
        int rc = ask_health(path, &err);

        if (rc == 0)
            return 0;
        if ((rc != ESDB_EUNAVAILABLE && rc != ESDB_EUSAGE) || cmd_now_ms() >= end)
            return cmd_report(rc, &err);
        poll(NULL, 0, 50);
    }
    return status;
}

static int watch(esdb *db, bool json) {
    char last[256] = "";
    int status = 0;

    cmd_catch_signals();
    cmd_watch_stdout();
    while (!cmd_stopped && status == 0) {
        struct esdb_error err = {0};
        char *answer = NULL;
        int rc = esdb_cluster_ask(db, json ? "leader json" : "leader", &answer, &err);

        if (rc < 0 && rc != ESDB_EUNAVAILABLE)
            status = cmd_report(rc, &err);
        else {
            const char *now = rc == 0 ? answer : json ? "{\"daemon\":false}\n" : "no daemon\n";

            if (strncmp(now, last, sizeof last - 1) != 0) {
                cmd_out_text(cmd_stdout(), now);
                status = cmd_out_flush(cmd_stdout());
                last[0] = '\0';
                strncat(last, now, sizeof last - 1);
            }
        }
        free(answer);
        poll(NULL, 0, 100);
    }
    return status;
}

/* what: "node" asks whether it is a voter, "leave" whether it may leave, "transfer" makes it the leader. Returns a code. */
static int ask_node(esdb *db, const char *what, const char *node, char **answer, struct esdb_error *err) {
    size_t room = strlen(what) + strlen(node) + 2;
    char *question = cmd_alloc(room);

    snprintf(question, room, "%s %s", what, node);
    int rc = esdb_cluster_ask(db, question, answer, err);

    free(question);
    return rc;
}

static bool is_leader(esdb *db, const char *node) {
    char *answer = NULL, ending[300];
    snprintf(ending, sizeof ending, "\"leader\":\"%s\"}", node);
    bool leads = esdb_cluster_ask(db, "leader json", &answer, NULL) == 0 && strstr(answer, ending);

    free(answer);
    return leads;
}

/* Repeats the request until it has taken effect: it may be lost, or arrive during an election. */
static int transfer(esdb *db, const char *node, uint64_t timeout_ms) {
    uint64_t end = cmd_now_ms() + timeout_ms;

    for (bool first = true;; first = false) {
        struct esdb_error err = {0};
        char *answer = NULL;
        int rc = ask_node(db, "transfer", node, &answer, &err);

        if (rc == 0 && first)
            cmd_out_text(cmd_stdout(), answer);
        free(answer);
        if (rc < 0 && rc != ESDB_EUNAVAILABLE)
            return cmd_report(rc, &err);
        for (uint64_t again = cmd_now_ms() + TRANSFER_AGAIN_MS; cmd_now_ms() < again; poll(NULL, 0, 20)) {
            if (is_leader(db, node))
                return 0;
            if (cmd_now_ms() >= end && rc < 0)
                return cmd_report(rc, &err);
            if (cmd_now_ms() >= end) {
                cmd_message(
                    "timed out: %s is not the leader yet; see esdb-cluster status, or run this command on the leader",
                    node);
                return 6;
            }
        }
    }
}

static int wait_member(esdb *db, const char *node, const char *wanted, uint64_t timeout_ms) {
    uint64_t end = cmd_now_ms() + timeout_ms;

    for (;;) {
        struct esdb_error err = {0};
        char *answer = NULL;
        int rc = ask_node(db, "node", node, &answer, &err);
        bool done = rc == 0 && strcmp(answer, wanted) == 0;

        if (!done && cmd_now_ms() >= end && rc == 0)
            cmd_message("timed out: %s is still %s; the change continues in the background", node,
                        strcmp(answer, "no member") == 0 ? "not a member" : answer);
        free(answer);
        if (done)
            return 0;
        if (cmd_now_ms() >= end)
            return rc < 0 ? cmd_report(rc, &err) : 6;
        poll(NULL, 0, 50);
    }
}

/* Requests the change with an event, which is replicated to all nodes and carried out by the leader. */
static int change(esdb *db, bool add, const char *node, bool wait, uint64_t timeout_ms) {
    static const char format[] = "{\"name\":\"%s\"}";
    struct esdb_error err = {0};
    struct esdb_receipt receipt;
    char *answer, data[sizeof format + 256];
    esdb_batch *batch;
    int rc = ask_node(db, add ? "node" : "leave", node, &answer, &err);

    if (rc < 0)
        return cmd_report(rc, &err);
    free(answer);
    snprintf(data, sizeof data, format, node);
    const struct esdb_new_event e = {.stream_id = cmd_text("$cluster"),
                                     .event_type = cmd_text(add ? "NodeAdded" : "NodeRemoved"),
                                     .data = cmd_text(data),
                                     .system = true};

    rc = esdb_batch_open(&batch);
    if (rc == 0)
        rc = esdb_batch_add(batch, &e, &err);
    if (rc == 0)
        rc = esdb_append(db, batch, ESDB_USE_RESERVE, &receipt, &err);
    esdb_batch_close(batch);
    if (rc < 0)
        return cmd_report(rc, &err);
    return wait ? wait_member(db, node, add ? "voter" : "no member", timeout_ms) : 0;
}

int main(int argc, char **argv) {
    struct cmd_args args;
    bool json = false, healthy = false, wait = false;
    uint64_t timeout_ms = 5000;
    esdb *db;

    cmd_begin(&tool, &args, argc, argv);
    for (int id; (id = cmd_next_option(&args)) != 0;) {
        if (id == OPT_JSON)
            json = true;
        else if (id == OPT_HEALTHY)
            healthy = true;
        else if (id == OPT_WAIT)
            wait = true;
        else if ((timeout_ms = cmd_milliseconds(&args)) > 3600000)
            cmd_usage_error("%s: must not exceed 1h", args.option);
    }
    if (args.count == 0)
        cmd_usage_error("missing action; use status, members, wait, transfer, add, remove or watch");
    const char *action = args.operands[0];
    bool is_wait = strcmp(action, "wait") == 0, is_transfer = strcmp(action, "transfer") == 0;
    bool is_status = strcmp(action, "status") == 0, is_members = strcmp(action, "members") == 0;
    bool is_watch = strcmp(action, "watch") == 0;

    bool is_change = strcmp(action, "add") == 0 || strcmp(action, "remove") == 0;

    if (!is_wait && !is_transfer && !is_change && !is_status && !is_members && !is_watch)
        cmd_usage_error("unknown action '%s'; use status, members, wait, transfer, add, remove or watch (to create a "
                        "cluster, see esdb-raftd(8))",
                        action);
    if (args.count != (is_transfer || is_change ? 2 : 1))
        cmd_usage_error(is_transfer ? "transfer: missing NODE"
                        : is_change ? "%s: missing NODE"
                                    : "%s takes no operands",
                        action);
    if (wait && !is_change)
        cmd_usage_error("--wait can only be used with add and remove");
    if (healthy != is_wait)
        cmd_usage_error(is_wait ? "wait: requires --healthy" : "--healthy can only be used with wait");
    if (json && !is_status && !is_members && !is_watch)
        cmd_usage_error("--json can only be used with status, members and watch");
    if (is_wait)
        return cmd_finish(wait_healthy(timeout_ms));
    int status = cmd_open_store(is_change ? ESDB_APPEND : ESDB_READ, &db);
    if (status != 0)
        return cmd_finish(status);
    esdb_set_lock_timeout(db, (int)timeout_ms);
    if (is_change)
        status = change(db, action[0] == 'a', args.operands[1], wait, timeout_ms);
    else if (is_transfer)
        status = transfer(db, args.operands[1], timeout_ms);
    else if (is_watch)
        status = watch(db, json);
    else
        status = ask(db, !json ? action : is_status ? "status json" : "members json");
    cmd_leave_store(db);
    return cmd_finish(status);
}
