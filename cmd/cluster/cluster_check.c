/* cluster_check.c: esdb-cluster check. */
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/cluster/cluster_alert.h"
#include "cmd/cluster/cluster_examine.h"
#include "libcore/base/node_advice.h"
#include "libcore/base/node_files.h"
#include "libcore/os/calls.h"

#define SETTLE_MS 1000u /* an election, a reconnection or a lag that is over by then is not reported */
#define AGAIN_MS 100
#define ADVICE_SIZE 640u

static const struct {
    const char *word;
    int status;
    enum cmd_color color;
} verdicts[] = {
    [CLUSTER_HEALTHY] = {"healthy", 0, CMD_GOOD},
    [CLUSTER_DEGRADED] = {"degraded", ES_EXIT_INCOMPLETE, CMD_WARN},
    [CLUSTER_NO_QUORUM] = {"no_quorum", ES_EXIT_UNAVAILABLE, CMD_BAD},
    [CLUSTER_UNKNOWN] = {"unknown", ES_EXIT_UNAVAILABLE, CMD_BAD},
    [CLUSTER_SPLIT_BRAIN] = {"split_brain", ES_EXIT_DAMAGED, CMD_BAD},
};

/* What to do about each kind of finding. NODE stands for the node concerned. */
static const struct {
    const char *kind, *advice;
} remedies[] = {
    {"two_leaders", ES_SPLIT_PROCEDURE},
    {"diverged", ES_SPLIT_PROCEDURE},
    {"other_incarnation", ES_SPLIT_PROCEDURE},
    {"no_quorum",
     "start the missing voters or repair the network. If they are running, check there: if they have a leader and "
     "another node has taken this one's place, stop this one for good. Only if the missing voters are lost for good, "
     "see --recover. " ES_RECOVER_LOSS},
    {"no_election", "see the log of esdb-raftd on each node; a node that came back with an empty store cannot vote, "
                    "and one whose disk is full cannot lead"},
    {"no_daemon",
     "check on another node. If esdb-raftd is still running on this host, it is suspended, overloaded or waiting for "
     "its disk: resume it, or remove the cause. Otherwise see its log for why it has stopped, and then start it"},
    {"damaged", "check on another node; esdb-raftd --rejoin replaces this node's store. " ES_REJOIN_CONDITION},
    {"rolled_back",
     "start this node with --rejoin, which sets its store aside and fetches everything. " ES_REJOIN_CONDITION},
    {"waiting",
     "the log of esdb-raftd says what it is waiting for. Start the other nodes; if their cluster is running and this "
     "node still waits, stop it, run esdb-cluster invite NAME on a member, and start it with --join "
     "FILE. " ES_INVITE_CONDITION},
    {"unreachable",
     "check that esdb-raftd is running on NODE, and that its address can be reached from here; if so, see its log"},
    {"silent", "see this node's log; otherwise esdb-raftd on NODE is suspended or overloaded, or packets are dropped"},
    {"duplicate", "stop the copy of NODE; this node's log says which one that is"},
    {"lost_vote", "start the other voters, or put the old store of NODE back if it is intact; failing that, stop NODE "
                  "and see --recover. " ES_RECOVER_LOSS},
    {"stalled", "check the disk of NODE"},
    {"unreadable", "run esdb-verify on NODE; esdb-raftd --rejoin there replaces a damaged store. " ES_REJOIN_CONDITION},
    {"no_store", "see the log of esdb-raftd on NODE"},
    {"disk_full", "free some space on NODE. If its store fills the disk, " ES_FULL_NODE_PROCEDURE},
    {"no_leader", "check the network between NODE and the leader"},
    {"catching_up", "wait with esdb-cluster wait --healthy; if NODE makes no progress, see its log"},
    {"joining", "wait with esdb-cluster wait --healthy; if NODE makes no progress, see the leader's log"},
    {"removed", "check on another node, and stop esdb-raftd on NODE"},
    {"not_compared", "check again, with a longer --timeout"},
};

static void get_advice(const struct cluster_finding *f, char out[ADVICE_SIZE]) {
    const char *rest = "see esdb-cluster status and the log of esdb-raftd", *mark;
    size_t len = 0;

    if (f->advice) {
        snprintf(out, ADVICE_SIZE, "%s", f->advice);
        return;
    }
    for (size_t i = 0; i < sizeof remedies / sizeof *remedies; i++)
        if (strcmp(remedies[i].kind, f->kind) == 0)
            rest = remedies[i].advice;
    for (; (mark = strstr(rest, "NODE")) != NULL; rest = mark + 4)
        len += (size_t)snprintf(out + len, ADVICE_SIZE - len, "%.*s%s", (int)(mark - rest), rest, f->node);
    snprintf(out + len, ADVICE_SIZE - len, "%s", rest);
}

static void put_text(struct cmd_out *out, const struct cluster_examination *e) {
    char advice[ADVICE_SIZE];

    cmd_out_color(out, verdicts[e->verdict].color);
    cmd_out_text(out, verdicts[e->verdict].word);
    cmd_out_color(out, CMD_PLAIN);
    cmd_out_text(out, "\n");
    if (e->verdict == CLUSTER_HEALTHY)
        cmd_out_printf(out, "%s leads in term %" PRIu64 "; every node has the same log up to frame %" PRIu64 "\n",
                       e->view.leader, e->view.term, e->committed);
    for (const struct cluster_finding *f = e->findings; f < e->findings + e->count; f++) {
        get_advice(f, advice);
        cmd_out_plain(out, fmt_text(f->problem));
        cmd_out_text(out, "\n    ");
        cmd_out_plain(out, fmt_text(advice));
        cmd_out_text(out, "\n");
    }
}

static void put_finding(struct es_buffer *out, const struct cluster_finding *f) {
    char advice[ADVICE_SIZE];

    get_advice(f, advice);
    es_put_object(out, NULL);
    es_put_string(out, "kind", f->kind);
    es_put_array(out, "nodes");
    if (f->node)
        es_put_string(out, NULL, f->node);
    if (f->other)
        es_put_string(out, NULL, f->other);
    es_put_array_end(out);
    if (f->frame)
        es_put_number(out, "frame", f->frame);
    es_put_string(out, "problem", f->problem);
    es_put_string(out, "advice", advice);
    es_put_end(out);
}

static void put_json(struct cmd_out *out, const struct cluster_examination *e) {
    struct es_buffer *record = cmd_record();

    es_put_string(record, "verdict", verdicts[e->verdict].word);
    es_put_string(record, "node", e->view.node);
    es_put_string(record, "leader", e->view.leader);
    es_put_number(record, "term", e->view.term);
    es_put_number(record, "commit", e->committed);
    es_put_number(record, "failure_tolerance", e->failure_tolerance);
    es_put_array(record, "findings");
    for (size_t i = 0; i < e->count; i++)
        put_finding(record, &e->findings[i]);
    es_put_array_end(record);
    es_put_array(record, "nodes");
    for (size_t i = 0; i < e->view.count; i++) {
        es_put_object(record, NULL);
        cmd_cluster_put_node(record, &e->view.nodes[i]);
        es_put_end(record);
    }
    es_put_array_end(record);
    cmd_cluster_print_record(out, record);
}

/* A daemon that waits for its peers has created only this directory. */
static bool is_awaited(const char *path) {
    char raft[PATH_MAX];

    return snprintf(raft, sizeof raft, "%s/raft", path) < PATH_MAX && access(raft, F_OK) == 0;
}

/* Returns whether the daemon has left this note on why it stopped, and its message. */
static bool read_note(const char *path, const char *note, char out[CLUSTER_TEXT_SIZE]) {
    int dir = es_open_directory(path), fd = dir < 0 ? dir : es_openat(dir, note, O_RDONLY, 0);
    ssize_t n = fd < 0 ? fd : es_pread(fd, out, CLUSTER_TEXT_SIZE - 1, 0);

    es_close(&fd);
    es_close(&dir);
    out[n > 0 ? n : 0] = '\0';
    return n > 0;
}

static int examine_until_settled(esdb *db, struct cluster_examination *e, struct esdb_error *err) {
    int rc;

    e->until = es_monotonic_ms() + (e->timeout_ms < SETTLE_MS ? e->timeout_ms : SETTLE_MS);
    while ((rc = cmd_cluster_examine(db, e, err)) == 0 && es_monotonic_ms() + AGAIN_MS < e->until &&
           (e->verdict == CLUSTER_DEGRADED || e->verdict == CLUSTER_NO_QUORUM))
        poll(NULL, 0, AGAIN_MS);
    return rc;
}

/* Returns 0 if there is a verdict, otherwise an exit status after a message. The store is opened each time, since it
 * may be replaced while it is watched. */
static int examine(const char *path, bool existed, struct cluster_examination *e) {
    struct esdb_error err = {0};
    char message[CLUSTER_TEXT_SIZE];
    esdb *db;

    if (read_note(path, ES_DIVERGED_NOTE, message)) {
        cmd_cluster_examine_failed(e, "diverged", message);
        return 0;
    }
    int rc = esdb_open(path, ESDB_EXAMINE, &db, &err);

    if (rc == ESDB_EUSAGE && (existed || is_awaited(path))) {
        cmd_cluster_examine_failed(e, "waiting", "this node has no store yet");
        return 0;
    }
    if (rc == ESDB_EUSAGE && lstat(path, &(struct stat){0}) != 0) {
        cmd_message("%s: no such store; check the path, that its disk is mounted, and the log of esdb-raftd", path);
        return ES_EXIT_USAGE;
    }
    if (rc == ESDB_ECORRUPT) { /* whose status would be taken for a split brain */
        cmd_cluster_examine_failed(e, "damaged", err.text);
        return 0;
    }
    if (rc == 0) {
        rc = examine_until_settled(db, e, &err);
        esdb_close(db);
    }
    if (rc != ESDB_EUNAVAILABLE)
        return cmd_report(rc, &err);
    if (read_note(path, ES_ROLLED_BACK_NOTE, message))
        cmd_cluster_examine_failed(e, "rolled_back", message);
    else
        cmd_cluster_examine_failed(e, "no_daemon", err.text);
    return 0;
}

static void trace(const char *path, const struct cluster_examination *e) {
    const struct esdb_span about = {.op = "verdict", .store = path, .name = fmt_text(e->view.node)};

    esdb_telemetry_note(&about, ESDB_FIELDS({"state", .text = verdicts[e->verdict].word},
                                            {"kind", .text = e->count > 0 ? e->findings[0].kind : "ok"}));
}

static int print(const char *path, const struct cluster_request *r, const struct cluster_examination *e,
                 const char *previous) {
    trace(path, e);
    struct cmd_out *out = cmd_cluster_alert_begin(r);

    if (r->json)
        put_json(out, e);
    else
        put_text(out, e);
    return cmd_cluster_alert_end(r, &(struct cluster_alert){e->view.node, verdicts[e->verdict].word, previous});
}

/* Describes what is wrong where, without the numbers that keep changing. */
#define SUMMARY_SIZE ((1 + CLUSTER_FINDINGS_MAX) * (CLUSTER_NAME_SIZE + 32))
static void summarize(const struct cluster_examination *e, char out[SUMMARY_SIZE]) {
    size_t len = (size_t)snprintf(out, SUMMARY_SIZE, "%d %zu,", (int)e->verdict, e->failure_tolerance);

    for (const struct cluster_finding *f = e->findings; f < e->findings + e->count; f++)
        len += (size_t)snprintf(out + len, SUMMARY_SIZE - len, "%s %s,", f->kind, f->node ? f->node : "");
}

static int watch(const char *path, const struct cluster_request *r, struct cluster_examination *e) {
    char last[SUMMARY_SIZE] = "", now[SUMMARY_SIZE];
    const char *previous = "";
    int status;

    cmd_catch_signals();
    cmd_watch_stdout();
    while ((status = examine(path, previous[0], e)) == 0 && !cmd_stopped) {
        summarize(e, now);
        if ((!previous[0] || strcmp(now, last) != 0) && (status = print(path, r, e, previous)) != 0)
            break;
        previous = verdicts[e->verdict].word;
        memcpy(last, now, strlen(now) + 1);
        poll(NULL, 0, cmd_stopped ? 0 : (int)r->interval_ms);
        if (cmd_stopped)
            break;
    }
    return status;
}

int cmd_cluster_check(esdb *db, const struct cluster_request *r) {
    static struct cluster_examination e;
    const char *path;
    int status = cmd_store_path(&path);

    (void)db;
    e.scope = r->deep ? CLUSTER_DEEP : CLUSTER_ALL;
    e.timeout_ms = r->timeout_ms;
    if (status == 0 && r->interval_ms)
        return watch(path, r, &e);
    if (status == 0)
        status = examine(path, false, &e);
    if (status == 0)
        status = print(path, r, &e, "");
    return status ? status : verdicts[e.verdict].status;
}
