/* cluster_change.c: esdb-cluster transfer, add and remove. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/cluster/cluster_actions.h"

#define TRANSFER_AGAIN_MS 1000u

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
int cmd_cluster_transfer(esdb *db, const struct cluster_request *r) {
    const char *node = r->operands[0];
    uint64_t end = cmd_now_ms() + r->timeout_ms;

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

int cmd_cluster_add(esdb *db, const struct cluster_request *r) {
    return change(db, true, r->operands[0], r->wait, r->timeout_ms);
}

int cmd_cluster_remove(esdb *db, const struct cluster_request *r) {
    return change(db, false, r->operands[0], r->wait, r->timeout_ms);
}
