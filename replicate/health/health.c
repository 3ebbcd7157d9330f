/* health.c: probes all nodes concurrently, including this one, and keeps a state for each.
 *
 *   unknown   no probe has succeeded yet, and fewer than health.failures have failed
 *   healthy   the latest probe succeeded, and the node reports no problem
 *   suspect   the latest probe failed; or it succeeded, but the node lags, has no leader, has a full disk, runs twice,
 *             or has a finding that is more than a notice
 *   failed    health.failures probes in a row have failed
 *
 * States are only reported. Neither elections nor the membership depend on them. */
#include "replicate/health/health.h"

#include <stdio.h>
#include <string.h>

#define LAG_MS 1000u /* a node that is behind by less than this keeps up */

const char *rd_state_word(enum rd_state s) {
    static const char *const words[RD_STATES] = {"unknown", "healthy", "suspect", "failed"};
    return words[s];
}

/* ---- lag ---- */

/* Returns what was committed here one to two seconds ago. A node that has this much does not count as lagging. */
static uint64_t settled(const struct rd_health *h) {
    return h->sampled_at ? h->samples[0] : rep_committed(h->host->driver);
}

bool rd_health_is_behind(const struct rd_health *h) {
    if (h->host->ready || (h->goal != 0 && rep_committed(h->host->driver) >= h->goal))
        return false;
    return !h->caught_up || (h->goal != 0 && es_monotonic_ms() - h->goal_at >= LAG_MS);
}

static void track_progress(struct rd_health *h) {
    uint64_t committed = rep_committed(h->host->driver), now = es_monotonic_ms();
    if (h->host->ready || (h->goal != 0 && committed >= h->goal)) {
        h->caught_up = true;
        h->goal = 0;
    }
    if (h->sampled_at && now - h->sampled_at < LAG_MS)
        return;
    h->samples[0] = h->sampled_at ? h->samples[1] : committed;
    h->samples[1] = committed;
    h->sampled_at = now;
}

/* ---- states ---- */

static enum rd_state next_state(const struct rd_node_health *n, uint64_t failures_max) {
    bool is_well = n->report.condition == RD_OK && !rd_findings_gravest(&n->report.findings, RD_DEGRADED);
    if (n->failures == 0)
        return is_well ? RD_HEALTHY : RD_SUSPECT;
    if (n->failures >= failures_max)
        return RD_FAILED;
    return n->state == RD_UNKNOWN ? RD_UNKNOWN : RD_SUSPECT;
}

void rd_health_note(struct rd_health *h, size_t peer, const struct rd_report *r) {
    struct rd_node_health *n = &h->nodes[peer];
    if (!n->name[0])
        return;
    n->report = *r;
    n->failures = r->condition >= RD_NO_STORE ? n->failures + 1 : 0;
    n->state = next_state(n, h->host->config->health_failures);
    if (n->state == RD_HEALTHY && rd_net_is_duplicate(h->members->net, peer))
        n->state = RD_SUSPECT;
    if (r->leads && h->goal == 0) {
        h->goal = r->committed;
        h->goal_at = es_monotonic_ms();
    }
    if (n->state == (n->has_failed ? RD_HEALTHY : RD_FAILED)) {
        n->has_failed = !n->has_failed;
        rd_observe_node(h, n);
    }
}

const struct rd_findings *rd_findings_of(const struct rd_health *h, size_t peer) {
    return peer == h->members->book.self ? &h->host->findings : &h->nodes[peer].report.findings;
}

static void probed(struct rd_probe *p) {
    rd_health_note(p->context, p->peer, &p->report);
}

static bool is_due(const struct rd_health *h, size_t peer) {
    const struct rd_node_health *n = &h->nodes[peer];
    if (n->probed_at == 0 || es_monotonic_ms() - n->probed_at >= h->host->config->health_interval_ms)
        return true;
    if (peer == h->members->book.self && n->report.condition < RD_REMOVED && rd_was_removed(h->members))
        return true;
    /* a node that has just started needs the leader's report to know when it has caught up */
    return !h->caught_up && h->goal == 0 && h->host->leader != 0 && !h->host->leads &&
           peer == rd_member_peer(h->members, h->host->leader);
}

static void keep_probing(struct rd_health *h, size_t peer) {
    struct rd_node_health *n = &h->nodes[peer];
    const char *name = h->members->book.nodes[peer].name;
    if (peer != h->members->book.self && rd_is_removed(h->members, name))
        name = "";
    if (strcmp(n->name, name) != 0) {
        rd_probe_cancel(h, &n->probe);
        *n = (struct rd_node_health){.report.condition = RD_UNREACHABLE,
                                     .probe = {.peer = peer, .waits = true, .done = probed, .context = h}};
        snprintf(n->name, sizeof n->name, "%s", name);
    }
    if (!name[0] || n->probe.number != 0 || !is_due(h, peer))
        return;
    n->probed_at = es_monotonic_ms();
    rd_probe_start(h, &n->probe, h->host->config->health_timeout_ms);
}

void rd_health_tick(struct rd_health *h) {
    track_progress(h);
    rd_probes_tick(h);
    for (size_t i = 0; i < h->members->book.count; i++)
        keep_probing(h, i);
}

bool rd_health_is_ready(const struct rd_health *h, const char **why) {
    const struct rd_node_health *self = &h->nodes[h->members->book.self];
    enum rd_condition c = rd_own_condition(h);
    if (c == RD_DISK_FULL) /* it still serves reads */
        c = rd_health_is_behind(h) ? RD_CATCHING_UP : RD_OK;
    if (c == RD_OK && self->state == RD_FAILED)
        c = self->report.condition;
    const struct rd_finding *obstacle = rd_findings_obstacle(&h->host->findings);
    *why = obstacle ? obstacle->problem : rd_condition_text(c);
    if (h->host->leaving)
        *why = "is shutting down";
    return c == RD_OK && !obstacle && !h->host->leaving;
}

/* ---- the whole cluster, as far as this node knows ---- */

static bool runs_twice(const struct rd_members *m, size_t peer) {
    return rd_net_is_duplicate(m->net, peer) && !rd_is_removed(m, m->book.nodes[peer].name);
}

static bool has_wrong_identity(const struct rd_members *m, const struct rep_server *s, struct rd_diagnosis *out) {
    size_t at = rd_member_peer(m, s->id);
    if (at == m->book.count || s->id == m->host->raft_id || m->peers[at].raft_id == s->id)
        return false;
    if (m->peers[at].raft_id == 0)
        return rd_diagnose(out, "a node cannot be reached: %s", s->address);
    return rd_diagnose(out, "a node came back without its store, and is being replaced: %s", s->address);
}

/* Only the leader knows the progress of the others. */
static bool is_behind(const struct rd_health *h, const struct rep_server *s, struct rd_diagnosis *out) {
    uint64_t match = 0;
    size_t at = rd_member_peer(h->members, s->id);
    if (!h->host->leads || s->id == h->host->raft_id)
        return false;
    if (at < h->members->book.count && rd_peer_is_silent(h->members, at))
        return rd_diagnose(out, "a node is not responding: %s", s->address);
    if (!rep_match(h->host->driver, s->id, &match) || match < settled(h))
        return rd_diagnose(out, "a node lags behind: %s", s->address);
    return false;
}

static bool has_finding(const struct rd_health *h, size_t peer, struct rd_diagnosis *out) {
    const char *name = h->members->book.nodes[peer].name;
    const struct rd_finding *f = rd_findings_gravest(rd_findings_of(h, peer), RD_DEGRADED);
    if (!f || (peer != h->members->book.self && rd_is_replica(h->members, name)))
        return false;
    return rd_diagnose(out, "%s reports %s; see esdb-cluster check", name, f->word);
}

bool rd_is_unhealthy(const struct rd_health *h, struct rd_diagnosis *out) {
    const struct rd_members *m = h->members;
    const struct rep_server *s;
    size_t count = rep_members(h->host->driver, &s);
    char names[RD_NAMES_SIZE];
    if (rd_is_isolated(m, out))
        return true;
    if (rd_members_missing(m, names))
        return rd_diagnose(out, "not every configured node is a voter: %s", names);
    if (rd_members_list(m, runs_twice, ", ", names))
        return rd_diagnose(out, "a node seems to be running twice: %s", names);
    if (rd_members_list(m, rd_is_unreachable, ", ", names))
        return rd_diagnose(out, "a node cannot be reached: %s", names);
    if (rd_members_are_changing(m, out))
        return true;
    if (rd_disk_is_full(h->host))
        return rd_diagnose(out, "this node's disk is full");
    for (size_t i = 0; i < count; i++)
        if (!rd_is_replica(m, s[i].address) && has_wrong_identity(m, &s[i], out))
            return true;
    if (h->host->leads && !h->host->ready)
        return rd_diagnose(out, "the leader is not ready yet");
    if (rd_health_is_behind(h))
        return rd_diagnose(out, "this node lags behind");
    for (size_t i = 0; i < count; i++)
        if (!rd_is_replica(m, s[i].address) && is_behind(h, &s[i], out))
            return true;
    for (size_t i = 0; i < m->book.count; i++)
        if (has_finding(h, i, out))
            return true;
    return false;
}

/* Returns whether a voter could confirm the next write. esdb-cluster check applies the same rule to its own probes. */
static bool can_confirm(const struct rd_health *h, size_t peer) {
    const struct rd_members *m = h->members;
    if (peer == m->book.count || rd_has_lost_vote(m, peer) || runs_twice(m, peer))
        return false;
    if (peer != m->book.self && !rd_net_is_up(m->net, peer))
        return false;
    return h->nodes[peer].report.condition == RD_OK && !rd_findings_obstacle(rd_findings_of(h, peer));
}

size_t rd_failure_tolerance(const struct rd_health *h) {
    const struct rep_server *s;
    size_t count = rep_members(h->host->driver, &s), quorum = rep_voters(s, count) / 2 + 1, able = 0;
    for (size_t i = 0; i < count; i++)
        able += s[i].role == REP_VOTER && can_confirm(h, rd_book_find(&h->members->book, s[i].address));
    return h->host->leader != 0 && able > quorum ? able - quorum : 0;
}
