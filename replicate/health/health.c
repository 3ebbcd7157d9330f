/* health.c: probes all nodes concurrently, including this one, and keeps a state for each.
 *
 *   unknown   no probe has succeeded yet, and fewer than health.failures have failed
 *   healthy   the latest probe succeeded, and the node reports no problem
 *   suspect   the latest probe failed; or it succeeded, but the node lags, has no leader, has a full disk, or runs twice
 *   failed    health.failures probes in a row have failed
 *
 * States are only reported. Neither elections nor the membership depend on them. */
#include "replicate/health/health.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LAG_MS 1000u /* a node that is behind by less than this keeps up */

const char *rd_state_word(enum rd_state s) {
    static const char *const words[RD_STATES] = {"unknown", "healthy", "suspect", "failed"};
    return words[s];
}

int rd_health_open(struct rd_daemon *d, struct rd_health **out) {
    *out = calloc(1, sizeof **out);
    if (!*out)
        return -ENOMEM;
    (*out)->d = d;
    return 0;
}

void rd_health_close(struct rd_health *h) {
    free(h); /* surveys have ended with their clients */
}

/* ---- lag ---- */

uint64_t rd_health_settled(const struct rd_health *h) {
    return h->sampled_at ? h->samples[0] : rep_committed(h->d->driver);
}

bool rd_health_is_behind(const struct rd_health *h) {
    const struct rd_daemon *d = h->d;
    if (d->ready || (h->goal != 0 && rep_committed(d->driver) >= h->goal))
        return false;
    return !h->caught_up || (h->goal != 0 && rd_now(d) - h->goal_at >= LAG_MS);
}

static void track_progress(struct rd_health *h) {
    uint64_t committed = rep_committed(h->d->driver), now = rd_now(h->d);
    if (h->d->ready || (h->goal != 0 && committed >= h->goal)) {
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
    if (n->failures == 0)
        return n->report.condition == RD_OK ? RD_HEALTHY : RD_SUSPECT;
    return n->failures >= failures_max ? RD_FAILED : n->state == RD_UNKNOWN ? RD_UNKNOWN : RD_SUSPECT;
}

void rd_health_note(struct rd_health *h, size_t peer, const struct rd_report *r) {
    struct rd_node_health *n = &h->nodes[peer];
    if (!n->name[0])
        return;
    n->report = *r;
    n->failures = r->condition >= RD_NO_STORE ? n->failures + 1 : 0;
    n->state = next_state(n, h->d->config->health_failures);
    if (n->state == RD_HEALTHY && rd_net_is_duplicate(h->d->net, peer))
        n->state = RD_SUSPECT;
    if (r->leads && h->goal == 0) {
        h->goal = r->committed;
        h->goal_at = rd_now(h->d);
    }
    if (n->state == RD_FAILED && !n->has_failed)
        rd_say(h->d, "%s has failed: it %s; see esdb-cluster check", n->name, rd_condition_text(r->condition));
    else if (n->state == RD_HEALTHY && n->has_failed)
        rd_say(h->d, "%s has recovered", n->name);
    n->has_failed = n->state == RD_FAILED || (n->has_failed && n->state != RD_HEALTHY);
}

static void probed(struct rd_probe *p) {
    rd_health_note(p->context, p->peer, &p->report);
}

static bool is_due(const struct rd_health *h, size_t peer) {
    const struct rd_daemon *d = h->d;
    const struct rd_node_health *n = &h->nodes[peer];
    if (n->probed_at == 0 || rd_now(d) - n->probed_at >= d->config->health_interval_ms)
        return true;
    if (peer == d->book.self && n->report.condition < RD_REMOVED && rd_was_removed(d))
        return true;
    /* a node that has just started needs the leader's report to know when it has caught up */
    return !h->caught_up && h->goal == 0 && d->leader != 0 && !d->leads && peer == rd_member_peer(d, d->leader);
}

static void keep_probing(struct rd_health *h, size_t peer) {
    struct rd_daemon *d = h->d;
    struct rd_node_health *n = &h->nodes[peer];
    const char *name = d->book.nodes[peer].name;
    if (peer != d->book.self && rd_is_removed(d, name))
        name = "";
    if (strcmp(n->name, name) != 0) {
        rd_probe_cancel(h, &n->probe);
        *n = (struct rd_node_health){.report.condition = RD_UNREACHABLE,
                                     .probe = {.peer = peer, .patient = true, .done = probed, .context = h}};
        snprintf(n->name, sizeof n->name, "%s", name);
    }
    if (!name[0] || n->probe.number != 0 || !is_due(h, peer))
        return;
    n->probed_at = rd_now(d);
    rd_probe_start(h, &n->probe, d->config->health_timeout_ms);
}

void rd_health_tick(struct rd_health *h) {
    track_progress(h);
    rd_probes_tick(h);
    for (size_t i = 0; i < h->d->book.count; i++)
        keep_probing(h, i);
}

bool rd_health_is_ready(const struct rd_health *h, const char **why) {
    const struct rd_node_health *self = &h->nodes[h->d->book.self];
    enum rd_condition c = rd_own_condition(h);
    if (c == RD_DISK_FULL) /* it still serves reads */
        c = rd_health_is_behind(h) ? RD_CATCHING_UP : RD_OK;
    if (c == RD_OK && self->state == RD_FAILED)
        c = self->report.condition;
    *why = h->d->leaving ? "is shutting down" : rd_condition_text(c);
    return c == RD_OK && !h->d->leaving;
}
