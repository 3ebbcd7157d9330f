/* cluster_watch.c: esdb-cluster watch. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/cluster/cluster_alert.h"
#include "cmd/cluster/cluster_view.h"

#define AGAIN_MS 100

/* What was reported last. */
struct watched {
    char leader[256]; /* the whole line */
    bool has_daemon;
    struct cluster_view view;
};

static int watch_leader(esdb *db, const struct cluster_request *r, struct watched *w) {
    struct esdb_error err = {0};
    char *answer = NULL;
    int rc = esdb_cluster_ask(db, r->json ? "leader json" : "leader", &answer, &err), status = 0;
    const char *no_daemon = r->json ? "{\"daemon\":false}\n" : "no daemon\n";
    const char *now = rc == 0 ? answer : no_daemon;

    if (rc < 0 && rc != ESDB_EUNAVAILABLE)
        return cmd_report(rc, &err);
    w->has_daemon = rc == 0;
    if (strncmp(now, w->leader, sizeof w->leader - 1) != 0 && !cmd_stopped) {
        cmd_out_text(cmd_cluster_alert_begin(r), now);
        status = cmd_cluster_alert_end(r, &(struct cluster_alert){"", rc == 0 ? "election" : "no_daemon", ""});
        snprintf(w->leader, sizeof w->leader, "%s", now);
    }
    free(answer);
    return status;
}

static int report(const struct cluster_request *r, const struct cluster_node *n, const char *previous) {
    struct cmd_out *out = cmd_cluster_alert_begin(r);
    bool explains = !cmd_cluster_is(n, "ok") && strcmp(n->state, "removed") != 0;

    if (r->json) {
        struct es_buffer *record = cmd_record();

        cmd_cluster_put_node(record, n);
        es_put_string(record, "previous", previous);
        cmd_cluster_print_record(out, record);
    } else {
        bool recovered = strcmp(n->state, "healthy") == 0 && previous[0] && strcmp(previous, "unknown") != 0;

        cmd_out_printf(out, "node %s %s%s%s", n->name, n->state, explains ? ": " : "",
                       recovered && !explains ? " again" : "");
        cmd_out_plain(out, fmt_text(explains ? n->problem : ""));
        cmd_out_text(out, "\n");
    }
    return cmd_cluster_alert_end(r, &(struct cluster_alert){n->name, n->state, previous});
}

static int report_removal(const struct cluster_request *r, const struct cluster_node *was) {
    struct cluster_node n = {
        .membership = "removed", .state = "removed", .condition = "removed", .problem = "was removed"};

    memcpy(n.name, was->name, sizeof n.name);
    return report(r, &n, was->state);
}

static int watch_nodes(esdb *db, const struct cluster_request *r, struct watched *w) {
    struct esdb_error err = {0};
    struct cluster_view v;
    int rc = cmd_cluster_view(db, &v, &err), status = 0;

    if (rc < 0)
        return rc == ESDB_EUNAVAILABLE ? 0 : cmd_report(rc, &err);
    for (struct cluster_node *n = v.nodes; n < v.nodes + v.count && status == 0; n++) {
        const struct cluster_node *was = cmd_cluster_node(&w->view, n->name);

        if (was && strcmp(n->state, "unknown") == 0) /* the daemon was restarted, which tells nothing about the node */
            *n = *was;
        else if (!was || strcmp(n->state, was->state) != 0)
            status = report(r, n, was ? was->state : "");
    }
    for (size_t i = 0; i < w->view.count && status == 0; i++)
        if (!cmd_cluster_node(&v, w->view.nodes[i].name))
            status = report_removal(r, &w->view.nodes[i]);
    w->view = v;
    return status;
}

/* The daemon may come back with a new directory, after --rejoin. */
static void reopen(esdb **db) {
    esdb *fresh;

    if (esdb_open(esdb_path(*db), ESDB_READ, &fresh, NULL) < 0)
        return;
    esdb_close(*db);
    *db = fresh;
}

int cmd_cluster_watch(esdb *db, const struct cluster_request *r) {
    static struct watched w;
    int status = cmd_open_store(ESDB_READ, &db);

    if (status != 0)
        return status;
    cmd_catch_signals();
    cmd_watch_stdout();
    while (!cmd_stopped && status == 0) {
        esdb_set_lock_timeout(db, (int)r->timeout_ms);
        status = watch_leader(db, r, &w);
        if (status == 0 && r->nodes && w.has_daemon)
            status = watch_nodes(db, r, &w);
        poll(NULL, 0, AGAIN_MS);
        if (!w.has_daemon)
            reopen(&db);
    }
    cmd_leave_store(db);
    return status;
}
