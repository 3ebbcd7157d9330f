/* cluster_examine.c: the reports of the nodes are taken at slightly different times, so they differ in terms, leaders
 * and progress even in a sound cluster. A split brain is therefore concluded only from facts that Raft rules out at any
 * two times: two leaders in one term, different committed frames at one index, or two incarnations. */
#include "cmd/cluster/cluster_examine.h"

#include <inttypes.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define AGAIN_MS 20

__attribute__((format(printf, 5, 6))) static struct cluster_finding *add(struct cluster_examination *e,
                                                                         enum cluster_verdict verdict, const char *kind,
                                                                         const char *node, const char *format, ...) {
    struct cluster_finding *f = e->findings;
    va_list args;

    while (f < e->findings + e->count && f->verdict >= verdict)
        f++;
    memmove(f + 1, f, (size_t)(e->findings + e->count++ - f) * sizeof *f);
    *f = (struct cluster_finding){.verdict = verdict, .kind = kind, .node = node};
    va_start(args, format);
    vsnprintf(f->problem, sizeof f->problem, format, args);
    va_end(args);
    e->verdict = e->findings[0].verdict;
    return f;
}

static bool is(const struct cluster_node *n, const char *membership) {
    return strcmp(n->membership, membership) == 0;
}

/* Returns whether it matters how the node is doing. */
static bool counts(const struct cluster_examination *e, const struct cluster_node *n) {
    return !is(n, "removed") && (e->scope != CLUSTER_VOTERS || !is(n, "replica") || strcmp(n->name, e->view.node) == 0);
}

/* ---- comparing logs ---- */

enum comparison { SAME, DIFFERENT, SCAVENGED, NO_ANSWER };

/* Gets the first frame from `index` on whose checksum the node has. */
static bool get_frame(const struct cluster_examination *e, const struct cluster_node *n, uint64_t index,
                      struct cluster_node *out) {
    *out = *n;
    if (index != n->index && cmd_cluster_probe(e->db, e->timeout_ms, n->name, index, out, NULL) < 0)
        return false;
    return out->index >= index && out->incarnation == n->incarnation;
}

/* Compares the first frame in from .. upto whose checksum both nodes have, and sets *at to it. */
static enum comparison compare(const struct cluster_examination *e, const struct cluster_node *a,
                               const struct cluster_node *b, uint64_t from, uint64_t upto, uint64_t *at) {
    struct cluster_node x, y;

    for (; from <= upto; from = y.index) {
        if (!get_frame(e, a, from, &x))
            return NO_ANSWER;
        if (x.index > upto)
            break;
        if (!get_frame(e, b, x.index, &y))
            return NO_ANSWER;
        *at = x.index;
        if (x.index == y.index)
            return x.checksum == y.checksum ? SAME : DIFFERENT;
    }
    return SCAVENGED;
}

/* Lowers *differs as far as possible by bisection, which works because a checksum covers all earlier frames. Returns
 * the last frame that is known to be the same. */
static uint64_t bisect(const struct cluster_examination *e, const struct cluster_node *a, const struct cluster_node *b,
                       uint64_t *differs) {
    uint64_t same = 0, at;

    for (uint64_t top = *differs - 1; same < top;) {
        uint64_t middle = top - (top - same) / 2;
        enum comparison c = compare(e, a, b, middle, top, &at);

        if (c == NO_ANSWER)
            break;
        if (c == DIFFERENT)
            *differs = at;
        if (c == SAME)
            same = at;
        else
            top = middle - 1;
    }
    return same;
}

static void add_divergence(struct cluster_examination *e, const struct cluster_node *a, const struct cluster_node *b,
                           uint64_t frame) {
    char where[100];
    uint64_t same = e->scope == CLUSTER_DEEP ? bisect(e, a, b, &frame) : 0;

    if (e->scope != CLUSTER_DEEP)
        snprintf(where, sizeof where, "at frame %" PRIu64 " (--deep finds the first difference)", frame);
    else if (same + 1 == frame)
        snprintf(where, sizeof where, "from frame %" PRIu64 " on", frame);
    else
        snprintf(where, sizeof where, "from one of the frames %" PRIu64 " to %" PRIu64 " on", same + 1, frame);
    struct cluster_finding *f = add(e, CLUSTER_SPLIT_BRAIN, "diverged", a->name,
                                    "the committed logs of %s and %s differ %s", a->name, b->name, where);

    f->other = b->name;
    f->frame = frame;
}

/* If each log is the beginning of the longest one, all agree. */
static void compare_logs(struct cluster_examination *e) {
    const struct cluster_node *longest = NULL, *end = e->view.nodes + e->view.count;
    uint64_t at;

    for (const struct cluster_node *n = e->view.nodes; n < end; n++)
        if (!longest || n->index > longest->index)
            longest = n;
    for (const struct cluster_node *n = e->view.nodes; n < end; n++) {
        if (n->index == 0 || n == longest)
            continue;
        enum comparison c = compare(e, n, longest, n->index, n->index, &at);

        if (c == DIFFERENT)
            add_divergence(e, n, longest, at);
        else if (c == NO_ANSWER && counts(e, n))
            add(e, CLUSTER_DEGRADED, "not_compared", n->name,
                "%s did not report frame %" PRIu64 " for comparison with %s", longest->name, n->index, n->name)
                ->other = longest->name;
    }
}

/* ---- leaders and quorum ---- */

static void compare_leaders(struct cluster_examination *e) {
    const struct cluster_node *end = e->view.nodes + e->view.count;

    for (const struct cluster_node *a = e->view.nodes; a < end; a++)
        for (const struct cluster_node *b = a + 1; a->leads && b < end; b++)
            if (b->leads && a->term == b->term) {
                add(e, CLUSTER_SPLIT_BRAIN, "two_leaders", a->name, "both %s and %s are leaders in term %" PRIu64,
                    a->name, b->name, a->term)
                    ->other = b->name;
                break;
            }
}

/* Returns whether there is one. */
static bool judge_quorum(struct cluster_examination *e) {
    const struct cluster_view *v = &e->view;
    bool has_leader = v->leader[0];
    size_t answering = 0;

    for (const struct cluster_node *n = v->nodes; n < v->nodes + v->count; n++) {
        answering += is(n, "voter") && cmd_cluster_answers(n) && !cmd_cluster_is(n, "lost_vote");
        has_leader |= n->leads && !is(n, "removed");
    }
    if (v->voters > 0 && answering <= v->voters / 2)
        add(e, CLUSTER_NO_QUORUM, "no_quorum", NULL, "%s reaches %zu of %zu voters, but a quorum is %zu", v->node,
            answering, v->voters, v->voters / 2 + 1);
    else if (!has_leader)
        add(e, CLUSTER_NO_QUORUM, "no_election", NULL, "the voters have not elected a leader");
    else
        return true;
    return false;
}

/* ---- single nodes ---- */

/* Waits until the node has what was committed when the examination began. Returns what it has. */
static uint64_t catch_up(const struct cluster_examination *e, const struct cluster_node *n) {
    struct cluster_node now;
    uint64_t has = n->committed;

    for (int pause = 0; has < e->committed && (pause == 0 || es_monotonic_ms() < e->until); pause = AGAIN_MS) {
        poll(NULL, 0, pause);
        if (cmd_cluster_probe(e->db, e->timeout_ms, n->name, 0, &now, NULL) == 0 && now.committed > has)
            has = now.committed;
    }
    return has;
}

/* A node that lags may not have received the latest changes of the membership. */
static bool knows_members(const struct cluster_examination *e) {
    const struct cluster_node *self = cmd_cluster_node(&e->view, e->view.node);

    return self && !cmd_cluster_is(self, "catching_up");
}

/* Returns whether they leave the node able to serve. */
static bool add_own_findings(struct cluster_examination *e, const struct cluster_node *n) {
    bool serves = true;

    for (const struct cluster_own_finding *f = n->findings; f < n->findings + n->finding_count; f++) {
        enum cluster_verdict verdict = strcmp(f->severity, "notice") == 0 ? CLUSTER_HEALTHY : CLUSTER_DEGRADED;

        if (strcmp(f->severity, "split_brain") == 0)
            verdict = CLUSTER_SPLIT_BRAIN;
        if (counts(e, n) || verdict == CLUSTER_SPLIT_BRAIN)
            add(e, verdict, f->kind, n->name, "%s %s", n->name, f->problem)->advice = f->advice;
        serves = serves && strcmp(f->severity, "cannot_serve") != 0;
    }
    return serves;
}

/* Returns whether the node is up to date, and nothing is wrong with it besides its own findings. */
static bool judge_node(struct cluster_examination *e, const struct cluster_node *n, bool has_quorum) {
    uint64_t has;

    if (cmd_cluster_is(n, "other_incarnation")) {
        add(e, CLUSTER_SPLIT_BRAIN, n->condition, n->name,
            "%s and %s have different incarnations of the store: they were bootstrapped or restored separately",
            n->name, e->view.node)
            ->other = e->view.node;
        return false;
    }
    if (!counts(e, n) || (!has_quorum && (cmd_cluster_is(n, "no_leader") || cmd_cluster_runs_well(n))))
        return false;
    if (!cmd_cluster_runs_well(n))
        add(e, CLUSTER_DEGRADED, n->condition, n->name, "%s %s", n->name, n->problem);
    else if ((is(n, "none") || is(n, "standby")) && knows_members(e))
        add(e, CLUSTER_DEGRADED, "joining", n->name, "%s is not a voter yet", n->name);
    else if (e->verdict != CLUSTER_SPLIT_BRAIN && (has = catch_up(e, n)) < e->committed)
        add(e, CLUSTER_DEGRADED, "catching_up", n->name, "%s lags behind: it has %" PRIu64 " of %" PRIu64 " frames",
            n->name, has, e->committed);
    else
        return true;
    return false;
}

static void judge_nodes(struct cluster_examination *e, bool has_quorum) {
    size_t able = 0, quorum = e->view.voters / 2 + 1;

    for (const struct cluster_node *n = e->view.nodes; n < e->view.nodes + e->view.count; n++) {
        bool serves = add_own_findings(e, n);

        able += judge_node(e, n, has_quorum) && serves && is(n, "voter");
    }
    e->failure_tolerance = able > quorum ? able - quorum : 0;
}

/* ---- the verdict ---- */

static void begin(struct cluster_examination *e) {
    e->verdict = CLUSTER_HEALTHY;
    e->count = 0;
    e->committed = 0;
    e->failure_tolerance = 0;
}

int cmd_cluster_examine(esdb *db, struct cluster_examination *e, struct esdb_error *err) {
    const struct cluster_view *v = &e->view;
    int rc = cmd_cluster_survey(db, e->timeout_ms, &e->view, err);

    if (rc < 0)
        return rc;
    const struct cluster_node *self = cmd_cluster_node(v, v->node);
    bool removed = self && cmd_cluster_is(self, "removed");

    begin(e);
    e->db = db;
    for (size_t i = 0; i < v->count; i++)
        if (!is(&v->nodes[i], "removed") && v->nodes[i].committed > e->committed)
            e->committed = v->nodes[i].committed;
    compare_leaders(e);
    if (e->scope != CLUSTER_VOTERS)
        compare_logs(e);
    if (removed) {
        add(e, CLUSTER_UNKNOWN, "removed", v->node, "this node, %s, was removed and cannot judge the cluster", v->node);
        return 0;
    }
    judge_nodes(e, judge_quorum(e));
    if (e->verdict == CLUSTER_HEALTHY && v->trouble[0])
        add(e, CLUSTER_DEGRADED, "trouble", v->node, "%s", v->trouble);
    return 0;
}

void cmd_cluster_examine_failed(struct cluster_examination *e, const char *kind, const char *problem) {
    begin(e);
    e->view = (struct cluster_view){0};
    add(e, strcmp(kind, "diverged") == 0 ? CLUSTER_SPLIT_BRAIN : CLUSTER_UNKNOWN, kind, NULL, "%s", problem);
}
