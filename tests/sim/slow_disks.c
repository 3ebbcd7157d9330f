/* What --sync-ms adds to each seed. During the usual faults, every node keeps getting another election time-out, which
 * must not harm any invariant. Once the nodes have converged, the cluster goes through these stages:
 *
 *   SIM_SLOW        some or all disks are slow, perhaps only for a moment; the cluster must keep its leader
 *   SIM_LEADERLESS  the leader is cut off; another one must commit a new frame within --failover-ms
 *   SIM_FAST_AGAIN  the disks are fast; every node must return to the configured time-out
 *
 * The hosts probe their disks and tell each other about them as the daemon does. */
#include "format/frame.h"
#include "tests/sim/sim.h"

#define PROBE_MS 2500u
#define CONFIGURED_MS 200u
#define FAST_AGAIN_MS 20000u

static bool is_running(const struct sim_node *n) {
    return n->up && n->paused_until <= n->sim->now;
}

static void enter(struct sim *s, enum sim_slow_stage stage, uint64_t ms) {
    sim_trace(s, "slow disks: stage %d", (int)stage);
    s->slow.stage = stage;
    s->slow.until = s->now + ms;
}

/* ---- the hosts ---- */

static void tell_peers(struct sim_node *n) {
    if (n->sim->slow.stage == SIM_LEADERLESS && n == n->sim->slow.leader)
        return;
    n->slow.told_ms = rep_expected_sync_ms(&n->slow.times);
    n->slow.told_at = n->sim->now;
}

void sim_wait_for_syncs(struct sim_node *n, unsigned count) {
    if (n->slow.sync_ms == 0)
        return;
    if (is_running(n)) /* what the previous sync has shown */
        tell_peers(n);
    n->paused_until = n->slow.sends_at = sim_sends_at(n) + count * n->slow.sync_ms;
    rep_sync_times_add(&n->slow.times, n->paused_until, n->slow.sync_ms, false);
}

uint64_t sim_sends_at(const struct sim_node *n) {
    return n->slow.sends_at > n->sim->now ? n->slow.sends_at : n->sim->now;
}

static void probe(struct sim_node *n) {
    struct sim_slow_node *disk = &n->slow;
    uint64_t now = n->sim->now;
    if (disk->probe_ends != 0 && now >= disk->probe_ends) {
        rep_sync_times_add(&disk->times, now, disk->probe_ends - disk->probe_began, false);
        disk->probe_ends = 0;
    }
    if (disk->probe_ends == 0 && now >= disk->probe_began + PROBE_MS) {
        disk->probe_began = now;
        disk->probe_ends = now + disk->sync_ms;
    }
    n->stalled = disk->probe_ends != 0 && now - disk->probe_began >= rep_stall_ms(&disk->times);
    rep_stall(n->driver, sim_clock(n), n->stalled);
    sim_after_event(n);
}

void sim_follow_disks(struct sim_node *n) {
    struct sim *s = n->sim;
    struct rep_voter_disk disks[SIM_NODES_MAX] = {0};
    if (s->slow.stage == SIM_NOT_SLOW)
        return;
    uint64_t own_ms = rep_expected_sync_ms(&n->slow.times);
    tell_peers(n);
    for (unsigned i = 0; i < s->nodes; i++)
        disks[i] = (struct rep_voter_disk){s->node[i].slow.told_ms, s->now - s->node[i].slow.told_at};
    uint64_t majority_ms = rep_majority_sync_ms(disks, s->nodes);
    rep_allow_for_syncs(n->driver, sim_clock(n),
                        rep_sync_ms_to_allow(rep_leader(n->driver) == n->id, own_ms, majority_ms));
    sim_after_event(n);
}

/* Returns the index of the frame. */
static uint64_t append(struct sim_node *n) {
    const struct rep_entry e = {
        .index = rep_next_index(n->driver), .term = rep_term(n->driver), .kind = FMT_FRAME_BARRIER};
    if (rep_submit(n->driver, sim_clock(n), &e, 1, NULL) != 0)
        sim_violation(n->sim, "leader %u refuses a frame", n->number + 1);
    sim_after_event(n);
    return e.index;
}

/* ---- the stages ---- */

void sim_slow_down(struct sim_node *leader) {
    struct sim *s = leader->sim;
    bool all = sim_chance(s, 5000);
    for (unsigned i = 0; i < s->nodes; i++) {
        struct sim_node *n = &s->node[i];
        n->slow.sync_ms = all || sim_chance(s, 5000) ? s->slow.sync_ms : 0;
        n->slow.probe_began = s->now - sim_below(s, PROBE_MS);
    }
    s->slow.leader = leader;
    s->slow.is_idle = sim_chance(s, 5000);
    enter(s, SIM_SLOW, sim_chance(s, 5000) ? 0 : sim_below(s, 15000));
}

static void cut_off_leader(struct sim *s, bool cut) {
    for (unsigned i = 0; i < s->nodes; i++)
        s->cut_off[i][s->slow.leader->number] = s->cut_off[s->slow.leader->number][i] = cut;
}

/* The followers fall silent together, as at the beginning of a segment, but only once they have reported their disks. */
static void begin_segment(struct sim *s) {
    for (unsigned i = 0; i < s->nodes; i++)
        if (s->node[i].slow.told_ms != s->node[i].slow.sync_ms || s->node[i].paused_until + 100 > s->now)
            return;
    for (unsigned i = 0; i < s->nodes; i++)
        if (&s->node[i] != s->slow.leader)
            sim_wait_for_syncs(&s->node[i], 3);
}

static void keep_leader(struct sim *s) {
    if (!rep_ready(s->slow.leader->driver)) {
        sim_violation(s, "leader %u is lost because of slow disks", s->slow.leader->number + 1);
    } else if (s->now >= s->slow.until) {
        cut_off_leader(s, true);
        enter(s, SIM_LEADERLESS, s->slow.failover_ms);
    } else if (!s->slow.is_idle && sim_chance(s, 2000)) {
        append(s->slow.leader);
        if (sim_chance(s, 1000))
            begin_segment(s);
    }
}

static bool successor_has_committed(struct sim *s) {
    for (unsigned i = 0; i < s->nodes; i++) {
        struct sim_node *n = &s->node[i];
        if (n == s->slow.leader || !is_running(n) || !rep_ready(n->driver))
            continue;
        if (s->slow.awaited == 0)
            s->slow.awaited = append(n);
        return rep_committed(n->driver) >= s->slow.awaited;
    }
    return false;
}

static void await_successor(struct sim *s) {
    if (s->now > s->slow.until) {
        sim_violation(s, "no append within %llu ms of losing the leader", (unsigned long long)s->slow.failover_ms);
    } else if (successor_has_committed(s)) {
        cut_off_leader(s, false);
        for (unsigned i = 0; i < s->nodes; i++)
            s->node[i].slow.sync_ms = 0;
        enter(s, SIM_FAST_AGAIN, FAST_AGAIN_MS);
    }
}

static void await_short_timeouts(struct sim *s) {
    unsigned i = 0;
    while (i < s->nodes && rep_election_ms(s->node[i].driver) == CONFIGURED_MS)
        i++;
    if (i == s->nodes)
        enter(s, SIM_SLOW_OVER, 0);
    else if (s->now > s->slow.until)
        sim_violation(s, "node %u keeps a long election time-out on a fast disk", i + 1);
}

void sim_vary_timeouts(struct sim *s) {
    struct sim_node *n = &s->node[sim_below(s, s->nodes)];
    if (!is_running(n))
        return;
    rep_allow_for_syncs(n->driver, sim_clock(n), s->healing ? 0 : sim_below(s, 150));
    sim_after_event(n);
}

void sim_watch_slow_disks(struct sim *s) {
    for (unsigned i = 0; i < s->nodes; i++) {
        if (is_running(&s->node[i]))
            probe(&s->node[i]);
        if (is_running(&s->node[i]))
            sim_follow_disks(&s->node[i]);
    }
    if (s->slow.stage == SIM_SLOW)
        keep_leader(s);
    else if (s->slow.stage == SIM_LEADERLESS)
        await_successor(s);
    else if (s->slow.stage == SIM_FAST_AGAIN)
        await_short_timeouts(s);
}
