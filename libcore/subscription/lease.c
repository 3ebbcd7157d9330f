/* lease.c: leases of subscriptions in replicated stores. See lease.h and subscription.h. */
#include "libcore/append/second_look.h"
#include "libcore/base/wait.h"
#include "libcore/files/raft_state.h"
#include "libcore/os/calls.h"
#include "libcore/subscription/subscription.h"

#define WATCH_SLACK_MS 1000 /* so that the lease ends before the wait for it does */
#define RELEASE_MS 1000     /* a process that exits waits no longer than this, since its lease expires anyway */

int es_lease_find_node(esdb *db, uint64_t *out, struct esdb_error *err) {
    struct es_raft_state raft = {0};
    int rc = db->settings.replicated ? es_raft_state_load(db, &raft, err) : 0;
    if (rc == 0)
        *out = raft.node;
    return rc;
}

int es_sub_find_node(esdb_subscription *s, struct esdb_error *err) {
    return s->node ? 0 : es_lease_find_node(s->db, &s->node, err);
}

int es_sub_catch_up(esdb_subscription *s, struct esdb_error *err) {
    return es_confirm_before_look(s->db, err);
}

/* ---- the contender ---- */

uint64_t es_lease_left_ms(struct es_lease_seen *seen, uint64_t node, uint64_t version, uint64_t lease_ms) {
    uint64_t now = es_monotonic_ms();
    if (seen->node != node || seen->version != version)
        *seen = (struct es_lease_seen){node, version, now};
    return now - seen->since_ms >= lease_ms ? 0 : lease_ms - (now - seen->since_ms);
}

static bool is_foreign(const esdb_subscription *s, const struct es_sub_state *state) {
    const struct es_sub_lease *l = &state->lease;
    const struct es_claim *own = &s->given_up;
    if (own->epoch != 0 && own->epoch == state->epoch && own->since_us == state->since_us)
        return false;
    return l->node && l->ms && l->node != s->node;
}

uint64_t es_sub_lease_left(esdb_subscription *s, uint32_t part, const struct es_sub_state *state) {
    const struct es_sub_lease *l = &state->lease;
    return is_foreign(s, state) ? es_lease_left_ms(&s->seen[part], l->node, l->renewed, l->ms) : 0;
}

uint64_t es_sub_lease_rest(const struct es_sub_state *state) {
    uint64_t now = es_clock_us(), begin = state->saved_us, ms = state->lease.ms;
    if (now < begin) /* tolerance for differences between clocks */
        return begin - now < ms * 1000 ? ms : 0;
    return (now - begin) / 1000 < ms ? ms - (now - begin) / 1000 : 0;
}

uint64_t es_sub_lease_guess(const esdb_subscription *s, const struct es_sub_state *state) {
    return is_foreign(s, state) ? es_sub_lease_rest(state) : 0;
}

struct es_wait es_sub_lease_watch_begin(uint64_t left_ms) {
    struct es_wait w = es_wait_begin(left_ms + WATCH_SLACK_MS);
    w.is_fixed = true;
    w.notice = ES_TELL_ONLY_A_PERSON;
    return w;
}

bool es_sub_lease_watch_goes_on(const esdb_subscription *s, const struct es_wait *w) {
    return es_wait_goes_on(w, "%s: the lease of another host may not have expired yet", s->name);
}

int es_sub_lease_wait(esdb_subscription *s, uint64_t deadline, struct esdb_error *err) {
    for (;;) {
        uint64_t left = es_sub_lease_left(s, s->part, &s->state), now = es_monotonic_ms();
        if (left == 0)
            return 0;
        if (now >= deadline)
            return es_fail(err, ESDB_EUNAVAILABLE, "%s: held by process %llu on %s, on node %016llx, for %llu ms more",
                           s->name, (unsigned long long)s->state.pid, s->state.host[0] ? s->state.host : "another host",
                           (unsigned long long)s->state.lease.node, (unsigned long long)left);
        es_sub_pause(s, deadline - now < left ? deadline - now : left);
        int rc = es_sub_load(s, err);
        if (rc < 0)
            return rc;
    }
}

/* ---- the holder ---- */

void es_sub_lease_follow_up(const esdb_subscription *s, struct es_sub_state *next) {
    uint64_t version = (uint64_t)(s->state.version + 1);
    bool changes = next->kind != ES_SUB_CLAIMED && next->kind != ES_SUB_RENEWED && next->kind != ES_SUB_RELEASED;
    uint64_t changed = version; /* also for the first event of a partition */
    if (!changes && s->state.version >= 0)
        changed = s->state.lease.node ? s->state.lease.changed : (uint64_t)s->state.version;
    if (s->held && s->leases)
        next->lease = (struct es_sub_lease){s->node, s->lease_ms, version, es_boottime_ms(), 0};
    next->lease.changed = changed;
}

void esdb_subscription_set_lease(esdb_subscription *s, uint64_t lease_ms) {
    s->lease_ms = lease_ms;
}

static bool is_ours(const esdb_subscription *s, uint64_t epoch) {
    return s->state.lease.node == s->node && s->state.lease.ms > 0 && (es_sub_is_divided(s) || s->state.epoch == epoch);
}

/* Like write_state for the same state, except for the lease. */
static int write_lease(esdb_subscription *s, enum es_sub_kind kind, uint64_t began_ms, struct esdb_error *err) {
    struct es_sub_state next = s->state;
    next.kind = kind;
    es_sub_lease_follow_up(s, &next);
    next.lease.renewed = (uint64_t)(s->state.version + 1);
    next.lease.began_ms = began_ms;
    if (kind == ES_SUB_RELEASED)
        next.lease.ms = 0;
    return es_sub_write_state(s, &next, es_sub_wanted_again(s), NULL, err);
}

int esdb_subscription_renew(esdb_subscription *s, uint64_t epoch, uint64_t after_ms, uint64_t *began_ms,
                            struct esdb_error *err) {
    int rc = es_sub_find_node(s, err);
    for (int i = 0; rc == 0 && i < ES_SUB_CONFLICTS_MAX; i++) {
        uint64_t now = es_boottime_ms();
        rc = esdb_subscription_look(s, err);
        if (rc < 0)
            return rc;
        if (!is_ours(s, epoch))
            return es_fail(err, ESDB_ECONFLICT, "%s: was taken over by process %llu on %s", s->name,
                           (unsigned long long)s->state.pid, s->state.host[0] ? s->state.host : "another host");
        *began_ms = s->state.lease.began_ms;
        if (*began_ms <= now && now - *began_ms < after_ms)
            return 0;
        rc = write_lease(s, ES_SUB_RENEWED, now, err);
        if (rc == 0)
            *began_ms = now;
        if (rc <= 0)
            return rc;
        rc = es_sub_catch_up(s, err);
    }
    return rc < 0 ? rc : es_system_contended(es_sub_name(s), err);
}

int es_lease_open(struct es_lease *l, esdb *db, const esdb_subscription *held, struct esdb_error *err) {
    *l = (struct es_lease){.epoch = held->state.epoch, .ms = held->state.lease.ms};
    int rc = esdb_subscription_open(db, es_sub_name(held), held->part, &l->sub, err);
    if (rc == 0)
        l->sub->lease_ms = l->ms;
    return rc;
}

int es_lease_renew(struct es_lease *l, uint64_t after_ms, struct esdb_error *err) {
    return esdb_subscription_renew(l->sub, l->epoch, after_ms, &l->began_ms, err);
}

/* For a group: the last member. */
static bool may_release(esdb_subscription *s) {
    uint32_t count, before;
    if (!s->node || !s->member)
        return s->held && s->leased && s->claimed;
    esdb_subscription_members(s, &count, &before);
    return count == 1;
}

void es_sub_lease_release(esdb_subscription *s) {
    int timeout_ms = s->db->lock_timeout_ms, rc = ES_SUB_OVERTAKEN;
    uint64_t epoch = s->state.epoch;
    if (!may_release(s))
        return;
    const bool were_fixed = es_fix_wait_limits(true);
    s->db->lock_timeout_ms = timeout_ms < RELEASE_MS ? timeout_ms : RELEASE_MS;
    s->leases = false;
    for (int i = 0; i < 3 && rc == ES_SUB_OVERTAKEN; i++) {
        rc = esdb_subscription_look(s, NULL) == 0 && is_ours(s, epoch) ? write_lease(s, ES_SUB_RELEASED, 0, NULL) : 0;
        if (rc == ES_SUB_OVERTAKEN && es_sub_catch_up(s, NULL) < 0)
            rc = 0;
    }
    s->db->lock_timeout_ms = timeout_ms;
    es_fix_wait_limits(were_fixed);
}
