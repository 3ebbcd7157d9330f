/* cluster_change.c: the actions of esdb-cluster that change the leader or the members. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/cluster/cluster_actions.h"
#include "cmd/cluster/cluster_view.h"
#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/base/node_advice.h"

#define TRANSFER_AGAIN_MS 1000u
#define AGAIN_MS 50
#define NAME_LENGTH_MAX 63u
#define QUESTION_SIZE 256u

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
    char *answer = NULL;
    bool leads = esdb_cluster_ask(db, "leader json", &answer, NULL) == 0 &&
                 fmt_json_string_equal(fmt_json_get(fmt_text(answer), "leader"), fmt_text(node));

    free(answer);
    return leads;
}

/* Repeats the request until it has taken effect: it may be lost, or arrive during an election. */
int cmd_cluster_transfer(esdb *db, const struct cluster_request *r) {
    const char *node = r->operands[0];
    uint64_t end = es_monotonic_ms() + r->timeout_ms;

    for (bool first = true;; first = false) {
        struct esdb_error err = {0};
        char *answer = NULL;
        int rc = ask_node(db, "transfer", node, &answer, &err);

        if (rc == 0 && first)
            cmd_out_text(cmd_stdout(), answer);
        free(answer);
        if (rc < 0 && rc != ESDB_EUNAVAILABLE)
            return cmd_report(rc, &err);
        for (uint64_t again = es_monotonic_ms() + TRANSFER_AGAIN_MS; es_monotonic_ms() < again; poll(NULL, 0, 20)) {
            if (is_leader(db, node))
                return 0;
            if (es_monotonic_ms() >= end && rc < 0)
                return cmd_report(rc, &err);
            if (es_monotonic_ms() >= end) {
                cmd_message(
                    "timed out: %s is not the leader yet; see esdb-cluster status, or run this command on the leader",
                    node);
                return ES_EXIT_UNAVAILABLE;
            }
        }
    }
}

/* ---- add, remove ---- */

static bool is_done(const char *state, bool add) {
    return add ? strcmp(state, "voter") == 0 || strcmp(state, "replica") == 0 : strcmp(state, "no member") == 0;
}

static int wait_member(esdb *db, const char *node, bool add, uint64_t timeout_ms) {
    uint64_t end = es_monotonic_ms() + timeout_ms;

    for (;;) {
        struct esdb_error err = {0};
        char *answer = NULL;
        int rc = ask_node(db, "node", node, &answer, &err);
        bool done = rc == 0 && is_done(answer, add);

        if (!done && es_monotonic_ms() >= end && rc == 0)
            cmd_message("timed out: %s is still %s; the change continues in the background", node,
                        strcmp(answer, "no member") == 0 ? "not a member" : answer);
        free(answer);
        if (done)
            return 0;
        if (es_monotonic_ms() >= end)
            return rc < 0 ? cmd_report(rc, &err) : ES_EXIT_UNAVAILABLE;
        poll(NULL, 0, AGAIN_MS);
    }
}

/* Changes are requested with an event, which is replicated to all nodes and carried out by the leader. */
static int append(esdb *db, const char *type, struct esdb_text data, int64_t expected, struct esdb_error *err) {
    const struct esdb_new_event e = {
        .stream_id = fmt_text(FMT_CLUSTER_STREAM), .event_type = fmt_text(type), .data = data, .system = true};
    struct esdb_receipt receipt;
    esdb_batch *batch = NULL;
    int rc = esdb_batch_open(&batch);

    if (rc == 0)
        rc = esdb_batch_add(batch, &e, err);
    if (rc == 0 && expected != ESDB_ANY)
        rc = esdb_batch_expect(batch, e.stream_id, expected, err);
    if (rc == 0)
        rc = esdb_append(db, batch, ESDB_USE_RESERVE, &receipt, err);
    esdb_batch_close(batch);
    return rc;
}

static int change(esdb *db, bool add, const struct cluster_request *r) {
    const char *node = r->operands[0];
    uint64_t end = es_monotonic_ms() + r->timeout_ms;
    struct esdb_error err = {0};
    char *answer;
    int rc;

    while ((rc = ask_node(db, add ? "node" : "leave", node, &answer, &err)) == ESDB_EUNAVAILABLE &&
           es_monotonic_ms() < end) { /* a voter may be silent for a moment only */
        err = (struct esdb_error){0};
        poll(NULL, 0, AGAIN_MS);
    }
    if (rc < 0)
        return cmd_report(rc, &err);
    free(answer);
    int status = add ? 0 : cmd_cluster_check_archives(db, r, false);

    if (status != 0)
        return status;
    struct es_buffer *data = cmd_record();

    es_put_string(data, "name", node);
    es_put_end(data);
    if ((rc = es_buffer_check(data)) == 0)
        rc = append(db, add ? "NodeAdded" : "NodeRemoved", es_buffer_text(data), ESDB_ANY, &err);
    if (rc < 0)
        return cmd_report(rc, &err);
    return r->wait ? wait_member(db, node, add, r->timeout_ms) : 0;
}

int cmd_cluster_add(esdb *db, const struct cluster_request *r) {
    return change(db, true, r);
}

int cmd_cluster_remove(esdb *db, const struct cluster_request *r) {
    return change(db, false, r);
}

/* ---- changes that the daemon composes: replicate/membership/proposals.c ---- */

/* The shell creates the file of "invite d >d.invitation" with the user's umask. */
static void make_output_private(void) {
    struct stat st;

    if (fstat(STDOUT_FILENO, &st) == 0 && S_ISREG(st.st_mode) && (st.st_mode & S_IRWXO) &&
        fchmod(STDOUT_FILENO, st.st_mode & S_IRWXU) < 0)
        es_warn(ES_WARN_UNNAMED, "other users have access to the file with the invitation");
}

/* Appends the event on the first line, if there is one, and prints the rest, which is an invitation. */
static int carry_out(esdb *db, char *proposal, struct esdb_error *err) {
    char *output = proposal, *event = strsep(&output, "\n");
    const char *expected = strsep(&event, " "), *type = strsep(&event, " ");
    int rc = event ? append(db, type, fmt_text(event), strtoll(expected, NULL, 10), err) : 0;

    if (rc < 0 || !output || !output[0])
        return rc;
    if (!event) /* there was no leader to record it */
        es_warn(ES_WARN_UNNAMED,
                "the cluster has no majority, and this invitation only says where the members are. A node "
                "that has lost its store gets no vote from it: start the other voters, or if they are lost for good, "
                "use esdb-raftd --recover first and invite the node afterwards. " ES_RECOVER_LOSS);
    make_output_private();
    cmd_out_text(cmd_stdout(), output);
    return 0;
}

__attribute__((format(printf, 3, 4))) static int propose(esdb *db, uint64_t timeout_ms, const char *format, ...) {
    char question[QUESTION_SIZE];
    va_list args;

    va_start(args, format);
    vsnprintf(question, sizeof question, format, args);
    va_end(args);
    for (uint64_t end = es_monotonic_ms() + timeout_ms;; poll(NULL, 0, AGAIN_MS)) {
        struct esdb_error err = {0};
        char *proposal = NULL;
        int rc = esdb_cluster_ask(db, question, &proposal, &err);

        if (rc == 0)
            rc = carry_out(db, proposal, &err);
        free(proposal);
        if (rc == 0)
            return 0;
        if ((rc == ESDB_ECONFLICT || rc == ESDB_EUNAVAILABLE) && es_monotonic_ms() < end)
            continue;
        if (rc != ESDB_ECONFLICT)
            return cmd_report(rc, &err);
        cmd_message("timed out: this node has not received the latest changes; try again, or run this on the leader");
        return ES_EXIT_UNAVAILABLE;
    }
}

/* The daemon checks the rest. */
static const char *name(const char *operand) {
    if (operand[0] == '\0' || strlen(operand) > NAME_LENGTH_MAX || strchr(operand, ' '))
        cmd_usage_error("invalid name '%s'; use 1 to %u letters, digits, '.', '_' or '-'", operand, NAME_LENGTH_MAX);
    return operand;
}

int cmd_cluster_invite(esdb *db, const struct cluster_request *r) {
    return propose(db, r->timeout_ms, "propose invite %s %s %llu", name(r->operands[0]),
                   r->replica ? "replica" : "voter", (unsigned long long)r->expires_ms);
}

int cmd_cluster_replace(esdb *db, const struct cluster_request *r) {
    const char *old = name(r->operands[0]), *new = name(r->operands[1]);
    int status = cmd_cluster_check_archives(db, r, true);

    if (status != 0)
        return status;
    return propose(db, r->timeout_ms, "propose replace %s %s %llu", old, new, (unsigned long long)r->expires_ms);
}

int cmd_cluster_revoke(esdb *db, const struct cluster_request *r) {
    return propose(db, r->timeout_ms, "propose revoke %s", name(r->operands[0]));
}

int cmd_cluster_finalize(esdb *db, const struct cluster_request *r) {
    return propose(db, r->timeout_ms, "propose finalize");
}
