/* The machines of the nodes: wall clocks that are wrong, disks that hang, and leaders that hand over because of their
 * disks. The driver only carries out a transfer, so the choice of a successor is made here, as in the daemon. */
#include <dlfcn.h>
#include <time.h>

#include "tests/sim/sim.h"

#define EPOCH_MS 1700000000000u
#define YEAR_MS (365ull * 86400000)
#define STALL_MS 400u                  /* a host tells its driver after at most this time that a sync is outstanding */
#define TIMEOUT_MS 500u                /* and hands over after this time; the daemon waits 5 s */
#define OUTAGE_MS (TIMEOUT_MS + 5000u) /* so this is what is left of the 10 s in which appends must go on */

/* ---- wall clocks ---- */

static uint64_t wall_ms = EPOCH_MS;

/* Takes the place of the C library's, for libcore. */
int clock_gettime(clockid_t which, struct timespec *out) {
    static int (*real)(clockid_t, struct timespec *);
    if (which == CLOCK_REALTIME) {
        *out = (struct timespec){(time_t)(wall_ms / 1000), (long)(wall_ms % 1000) * 1000000};
        return 0;
    }
    if (!real)
        real = (int (*)(clockid_t, struct timespec *))(intptr_t)dlsym(RTLD_NEXT, "clock_gettime");
    return real(which, out);
}

void sim_use_wall_clock(const struct sim_node *n) {
    wall_ms = EPOCH_MS + n->sim->now + (uint64_t)n->skew_ms;
}

void sim_skew(struct sim_node *n) {
    struct sim *s = n->sim;
    uint64_t most = sim_chance(s, 5000) ? 1000 : YEAR_MS;
    n->skew_ms = (int64_t)sim_below(s, 2 * most) - (int64_t)most;
    s->skews++;
    sim_trace(s, "node %u: its clock is off by %lld ms", n->number + 1, (long long)n->skew_ms);
}

/* ---- hanging disks ---- */

void sim_hang(struct sim_node *n, uint64_t ms) {
    struct sim *s = n->sim;
    if (sim_hangs(n))
        return;
    sim_trace(s, "node %u: its disk hangs for %llu ms", n->number + 1, (unsigned long long)ms);
    s->hangs++;
    n->hangs_since = s->now;
    n->hangs_until = s->now + ms;
    n->stalls_at = s->now + sim_below(s, STALL_MS);
}

bool sim_hangs(const struct sim_node *n) {
    return n->hangs_until > n->sim->now;
}

static void tell_stall(struct sim_node *n) {
    bool stalled = sim_hangs(n) && n->sim->now >= n->stalls_at;
    if (stalled == n->stalled)
        return;
    n->stalled = stalled;
    rep_stall(n->driver, sim_clock(n), stalled);
    sim_after_event(n);
}

/* ---- handing over ---- */

static void hand_over(struct sim_node *n) {
    struct sim *s = n->sim;
    const struct rep_server *members;
    size_t count = rep_members(n->driver, &members);
    for (size_t i = 0; i < count; i++) {
        const struct sim_node *to = sim_node_of(s, members[i].id);
        uint64_t match;
        if (to && to != n && members[i].role == REP_VOTER && !to->full && !sim_hangs(to) &&
            rep_match(n->driver, to->id, &match) && match >= rep_committed(n->driver)) {
            rep_transfer(n->driver, sim_clock(n), to->id);
            sim_after_event(n);
            return;
        }
    }
}

void sim_watch_disks(struct sim *s) {
    for (unsigned i = 0; i < s->nodes; i++) {
        struct sim_node *n = &s->node[i];
        if (!n->up || n->paused_until > s->now)
            continue;
        tell_stall(n);
        bool cannot_write = n->full || (sim_hangs(n) && s->now >= n->hangs_since + TIMEOUT_MS);
        if (n->up && cannot_write && rep_leader(n->driver) == n->id)
            hand_over(n);
    }
    if (s->outage.victim && s->now > s->outage.since + OUTAGE_MS)
        sim_violation(s, "no append since the disk of leader %u %s at %llu ms", s->outage.victim->number + 1,
                      s->outage.victim->full ? "filled up" : "began to hang", (unsigned long long)s->outage.since);
}

/* ---- a leader's disk fails until appends go on ---- */

void sim_begin_outage(struct sim_node *leader) {
    struct sim *s = leader->sim;
    s->outage.victim = leader;
    s->outage.since = s->now;
    s->outages++;
    if (sim_chance(s, 5000))
        sim_fill(leader, true);
    else
        sim_hang(leader, 2 * OUTAGE_MS);
}

void sim_acknowledged(struct sim_node *by, const struct sim_op *op) {
    struct sim *s = by->sim;
    struct sim_node *victim = s->outage.victim;
    if (!victim || by == victim || op->asked_at <= s->outage.since)
        return;
    s->outage.victim = NULL;
    victim->hangs_until = 0;
    sim_fill(victim, false);
}
