/* cluster_show.c: esdb-cluster status, members and health. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/cluster/cluster_actions.h"
#include "cmd/cluster/cluster_view.h"
#include "libcore/base/error.h"
#include "libcore/base/node_files.h"
#include "libcore/os/calls.h"

#define WAITING_SIZE (32u << 10) /* 16 nodes with the longest names and addresses, twice */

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

int cmd_cluster_show_waiting(const struct cluster_request *r) {
    char text[WAITING_SIZE];
    const char *path;
    size_t len = 0;
    int status = cmd_store_path(&path);

    if (status != 0)
        return status;
    int dir = es_open_directory(path), fd = dir < 0 ? dir : es_connect_local(dir, ES_WAITING_SOCKET);
    uint64_t deadline = es_monotonic_ms() + r->timeout_ms;

    for (ssize_t n; fd >= 0 && (n = es_receive_some(fd, text + len, sizeof text - 1 - len, deadline)) > 0;)
        len += (size_t)n;
    es_close(&fd);
    es_close(&dir);
    text[len] = '\0';
    char *for_people = strchr(text, '\n');

    if (!for_people)
        return 0;
    if (r->json)
        for_people[1] = '\0';
    cmd_out_text(cmd_stdout(), r->json ? text : for_people + 1);
    cmd_message("%s: this node has not joined its cluster yet; see the log of esdb-raftd", path);
    return ES_EXIT_USAGE;
}

int cmd_cluster_status(esdb *db, const struct cluster_request *r) {
    return ask(db, r->json ? "status json" : "status");
}

int cmd_cluster_members(esdb *db, const struct cluster_request *r) {
    return ask(db, r->json ? "members json" : "members");
}

static void put_health(struct cmd_out *out, const struct cluster_node *n) {
    bool healthy = strcmp(n->state, "healthy") == 0;
    enum cmd_color trouble = strcmp(n->state, "failed") == 0 ? CMD_BAD : CMD_WARN;

    cmd_out_printf(out, "%-16s ", n->name);
    cmd_out_color(out, healthy ? CMD_GOOD : trouble);
    cmd_out_printf(out, "%-8s", n->state);
    cmd_out_color(out, CMD_PLAIN);
    cmd_out_text(out, " ");
    if (healthy)
        cmd_out_printf(out, "%s, commit %" PRIu64, n->leads ? "leader" : "follower", n->committed);
    else
        cmd_out_plain(out, fmt_text(n->problem));
    if (n->failures > 0)
        cmd_out_printf(out, " (%" PRIu64 " failed probe%s)", n->failures, n->failures == 1 ? "" : "s");
    cmd_out_text(out, "\n");
    for (const struct cluster_own_finding *f = n->findings; f < n->findings + n->finding_count; f++) {
        if (cmd_cluster_is(n, f->kind))
            continue;
        cmd_out_printf(out, "%-16s %-8s ", "", "");
        cmd_out_plain(out, fmt_text(f->problem));
        cmd_out_text(out, "\n");
    }
}

static void put_json(const struct cluster_node *n) {
    struct es_buffer *record = cmd_record();

    cmd_cluster_put_node(record, n);
    cmd_print_record(record);
}

int cmd_cluster_health(esdb *db, const struct cluster_request *r) {
    struct esdb_error err = {0};
    struct cluster_view v;
    const char *only = r->operand_count > 0 ? r->operands[0] : NULL;
    int rc = cmd_cluster_view(db, &v, &err), status = 0;

    if (rc < 0)
        return cmd_report(rc, &err);
    if (only && !cmd_cluster_node(&v, only))
        return cmd_report(es_fail(&err, ESDB_EUSAGE, "%s is not a node of this store (see esdb-cluster members)", only),
                          &err);
    for (const struct cluster_node *n = v.nodes; n < v.nodes + v.count; n++) {
        if (only && strcmp(n->name, only) != 0)
            continue;
        if (strcmp(n->state, "healthy") != 0)
            status = ES_EXIT_INCOMPLETE;
        if (r->json)
            put_json(n);
        else
            put_health(cmd_stdout(), n);
    }
    return status;
}
