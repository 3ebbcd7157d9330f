/* wall_clocks.c: see wall_clocks.h. Each node asks all peers every second, and at once when it has a reason to doubt its
 * own clock. A peer's clock is taken to have been read halfway through the round trip.
 *
 *   RD_ASK_TIME   8 u64 number: the sender's monotonic clock, in microseconds
 *   RD_TIME       8 u64 that number   16 u64 the wall clock, in microseconds since 1970 */
#include "replicate/requests/wall_clocks.h"

#include <inttypes.h>
#include <stdio.h>

#include "libcore/append/store_clock.h"

#define SKEWED_US 1000000
/* Half of "far off", so that a successor never finds a reason to hand back. */
#define AGREE_US (ES_CLOCK_FAR_US / 2)

#define EVERY_US 1000000u
#define ROUND_TRIP_MAX_US 2000000u
#define READING_LASTS_US 3600000000u /* of a node that is down; clocks drift by less than two seconds meanwhile */
#define AWAIT_READINGS_US 500000u
#define AWAIT_VOTER_US 1000000u     /* the longest pause between attempts to connect */
#define AWAIT_SUCCESSOR_US 2000000u /* well within the default time-out of an append */

#define FINDING "clock_skew"

/* ---- readings ---- */

/* A clock, as seen from this node. */
struct clock {
    size_t peer;
    int64_t ahead_us; /* of this node's clock */
    int64_t error_us;
};

static uint64_t own_base_us(void) {
    return es_clock_us() - es_monotonic_us();
}

static uint64_t distance(int64_t a, int64_t b) {
    return a > b ? (uint64_t)a - (uint64_t)b : (uint64_t)b - (uint64_t)a;
}

/* False: it is unknown. */
static bool clock_of(const struct rd_wall_clocks *c, size_t peer, struct clock *out) {
    *out = (struct clock){.peer = peer};
    if (peer == c->members->book.self)
        return true;
    if (peer >= c->members->book.count)
        return false;
    const struct rd_clock_reading *r = &c->readings[peer];
    if (r->raft_id == 0 || r->raft_id != c->members->peers[peer].raft_id ||
        es_monotonic_us() - r->asked_us > READING_LASTS_US)
        return false;
    out->ahead_us = (int64_t)(r->base_us - own_base_us());
    out->error_us = (int64_t)r->error_us;
    return true;
}

/* Returns whether a clock differs from this node's by more than the limit, whenever in the round trip it was read. */
static bool differs(const struct clock *k, int64_t limit_us) {
    return distance(k->ahead_us, 0) > (uint64_t)(limit_us + k->error_us);
}

static bool is_connected(const struct rd_members *m, size_t peer) {
    return peer != m->book.self && rd_net_is_up(m->net, peer);
}

static void ask(const struct rd_members *m, size_t peer) {
    if (is_connected(m, peer))
        rd_net_send_number(m->net, peer, RD_ASK_TIME, es_monotonic_us());
}

static void ask_all(struct rd_wall_clocks *c) {
    c->asked_us = es_monotonic_us();
    for (size_t i = 0; i < c->members->book.count; i++)
        ask(c->members, i);
}

/* A peer that has just come is asked until it answers. */
static void keep_asking(struct rd_wall_clocks *c) {
    struct clock k;
    if (es_monotonic_us() - c->asked_us >= EVERY_US) {
        ask_all(c);
        return;
    }
    for (size_t i = 0; i < c->members->book.count; i++)
        if (!clock_of(c, i, &k) && rd_peer_responds(c->members, i))
            ask(c->members, i);
}

/* ---- the voters' clocks ---- */

struct voters {
    size_t total, count;
    struct clock known[REP_SERVERS_MAX]; /* the earliest first */
};

static void poll_voters(const struct rd_wall_clocks *c, struct voters *v) {
    const struct rep_server *s;
    size_t count = rep_members(c->host->driver, &s);
    v->total = rep_voters(s, count);
    v->count = 0;
    for (size_t i = 0; i < count; i++) {
        struct clock k;
        if (s[i].role != REP_VOTER || !clock_of(c, rd_member_peer(c->members, s[i].id), &k))
            continue;
        size_t at = v->count++;
        for (; at > 0 && v->known[at - 1].ahead_us > k.ahead_us; at--)
            v->known[at] = v->known[at - 1];
        v->known[at] = k;
    }
}

static bool majority_agrees_with(const struct voters *v, int64_t ahead_us) {
    size_t agreeing = 0;
    for (size_t i = 0; i < v->count; i++)
        agreeing += distance(v->known[i].ahead_us, ahead_us) <= AGREE_US;
    return agreeing > v->total / 2;
}

static bool majority_agrees(const struct voters *v) {
    for (size_t i = 0; i < v->count; i++)
        if (majority_agrees_with(v, v->known[i].ahead_us))
            return true;
    return false;
}

/* The median lies among any majority. Of two in the middle, it is the one further from this node's clock, so that two
 * nodes that disagree both say so. */
static struct clock median(const struct voters *v) {
    if (v->count == 0)
        return (struct clock){0};
    struct clock low = v->known[(v->count - 1) / 2], high = v->known[v->count / 2];
    return distance(low.ahead_us, 0) > distance(high.ahead_us, 0) ? low : high;
}

/* ---- this node's clock ---- */

/* A state ends somewhat below the limit at which it begins, so that a clock near that limit does not flood the log. */
static enum rd_clock_state next_state(enum rd_clock_state now, const struct clock *reference) {
    if (differs(reference, now >= RD_CLOCK_FAR_OFF ? ES_CLOCK_FAR_US / 10 * 9 : ES_CLOCK_FAR_US))
        return RD_CLOCK_FAR_OFF;
    if (differs(reference, now >= RD_CLOCK_SKEWED ? SKEWED_US / 2 : SKEWED_US))
        return RD_CLOCK_SKEWED;
    return RD_CLOCK_RIGHT;
}

static bool was_set(const struct rd_wall_clocks *c) {
    return distance((int64_t)(own_base_us() - c->own_base_us), 0) > SKEWED_US;
}

static bool has_new_leader(const struct rd_wall_clocks *c) {
    return c->term != c->host->term || c->leader != c->host->leader;
}

/* Draws the conclusions from the readings. In doubt it asks again, since the other clocks may have been set, too. */
static void review(struct rd_wall_clocks *c, struct voters *v) {
    poll_voters(c, v);
    const struct clock reference = median(v);
    c->state = next_state(c->state, &reference);
    bool is_confirmed = majority_agrees_with(v, 0);
    bool is_outvoted = !is_confirmed && c->state == RD_CLOCK_FAR_OFF && majority_agrees(v);
    bool has_changed =
        is_confirmed != c->is_confirmed || is_outvoted != c->is_outvoted || was_set(c) || has_new_leader(c);
    c->is_confirmed = is_confirmed;
    c->is_outvoted = is_outvoted;
    c->own_base_us = own_base_us();
    c->term = c->host->term;
    c->leader = c->host->leader;
    if (has_changed && !is_confirmed) {
        c->doubt_since_us = es_monotonic_us();
        ask_all(c);
    }
}

static bool doubts_within(const struct rd_wall_clocks *c, uint64_t us) {
    return !c->is_confirmed && es_monotonic_us() - c->doubt_since_us < us;
}

/* Returns whether answers are under way that may end the doubt. */
static bool awaits_readings(const struct rd_wall_clocks *c) {
    const struct rd_members *m = c->members;
    for (size_t i = 0; doubts_within(c, AWAIT_READINGS_US) && i < m->book.count; i++) {
        const struct rep_server *s = rd_member_named(m, m->book.nodes[i].name);
        if (s && s->role == REP_VOTER && is_connected(m, i) && rd_member_responds(m, s) &&
            c->readings[i].asked_us < c->doubt_since_us)
            return true;
    }
    return false;
}

/* Returns whether a voter that is still connecting may decide between two clocks, as when all nodes have just started. */
static bool awaits_voter(const struct rd_wall_clocks *c, const struct voters *v) {
    return c->state == RD_CLOCK_FAR_OFF && !c->is_outvoted && v->count < v->total && doubts_within(c, AWAIT_VOTER_US);
}

/* ---- handing over ---- */

static bool has_time_of_majority(const struct voters *v, size_t peer) {
    for (size_t i = 0; i < v->count; i++)
        if (v->known[i].peer == peer)
            return majority_agrees_with(v, v->known[i].ahead_us);
    return false;
}

/* An older reading proves nothing: that clock may have been set together with this one. */
static bool suits(const void *clocks, size_t peer) {
    const struct rd_wall_clocks *c = clocks;
    struct voters v;
    poll_voters(c, &v);
    return has_time_of_majority(&v, peer) && c->readings[peer].asked_us >= c->doubt_since_us;
}

static bool awaits_successor(const struct rd_wall_clocks *c, const struct voters *v) {
    for (size_t i = 0; c->is_outvoted && doubts_within(c, AWAIT_SUCCESSOR_US) && i < v->count; i++)
        if (has_time_of_majority(v, v->known[i].peer) && rd_peer_responds(c->members, v->known[i].peer))
            return true;
    return false;
}

bool rd_wall_clocks_may_stamp(struct rd_wall_clocks *c) {
    struct voters v;
    if (!doubts_within(c, AWAIT_SUCCESSOR_US) && !was_set(c) && !has_new_leader(c))
        return true;
    review(c, &v);
    return !awaits_readings(c) && !awaits_voter(c, &v) && !awaits_successor(c, &v);
}

/* ---- reporting ---- */

static const char *direction(const struct clock *reference) {
    return reference->ahead_us < 0 ? "ahead of" : "behind";
}

static void report(const struct rd_wall_clocks *c, const struct voters *v) {
    char difference[ES_CLOCK_TEXT_SIZE];
    const struct clock reference = median(v);
    if (c->state == RD_CLOCK_RIGHT) {
        rd_finding_clear(c->host, FINDING);
        return;
    }
    bool is_blamed = majority_agrees(v) && v->count > 2;
    rd_finding_set(c->host, FINDING, c->state == RD_CLOCK_FAR_OFF ? RD_DEGRADED : RD_NOTICE,
                   is_blamed ? "compare each node's clock with the true time, since the majority may be wrong rather "
                               "than NODE; set those that are off, and keep them synchronized, for example with NTP"
                             : "check the clocks of all nodes, and keep them synchronized, for example with NTP",
                   "has a clock that is %s %s that of %s%s",
                   es_clock_difference_text(distance(reference.ahead_us, 0), difference), direction(&reference),
                   c->members->book.nodes[reference.peer].name,
                   majority_agrees(v) ? "" : ", and no majority of the voters agrees on the time");
}

static void hand_over(const struct rd_wall_clocks *c, const struct voters *v) {
    char difference[ES_CLOCK_TEXT_SIZE], reason[2 * ES_CLOCK_TEXT_SIZE];
    const struct clock reference = median(v);
    snprintf(reason, sizeof reason, "its clock is %s %s that of the majority",
             es_clock_difference_text(distance(reference.ahead_us, 0), difference), direction(&reference));
    rd_hand_over(c->members, reason, suits, c);
}

void rd_wall_clocks_tick(struct rd_wall_clocks *c) {
    struct voters v;
    review(c, &v);
    keep_asking(c);
    if (awaits_readings(c))
        return;
    report(c, &v);
    if (c->is_outvoted)
        hand_over(c, &v);
}

bool rd_wall_clocks_skew(const struct rd_wall_clocks *c, size_t peer, uint64_t *skew_us) {
    struct clock k;
    if (!is_connected(c->members, peer) || !clock_of(c, peer, &k))
        return false;
    *skew_us = distance(k.ahead_us, 0);
    return true;
}

/* ---- the time for local tools ---- */

/* Returns the leader's clock. The majority's takes its place if the leader is far ahead and could not hand over, since
 * data would be removed too early by its time. */
static struct clock store_clock(const struct voters *v, struct clock leader) {
    const struct clock reference = median(v);
    const bool is_far_ahead =
        leader.ahead_us > reference.ahead_us && distance(leader.ahead_us, reference.ahead_us) > ES_CLOCK_FAR_US;
    return is_far_ahead && majority_agrees(v) ? reference : leader;
}

/* Returns why the time cannot be told yet, or else NULL with the leader's clock in *leader. */
static const char *find_obstacle(const struct rd_wall_clocks *c, struct clock *leader) {
    if (c->host->leader == 0)
        return "there is no leader";
    if (awaits_readings(c) || !clock_of(c, rd_member_peer(c->members, c->host->leader), leader))
        return "the clocks have not been compared yet";
    return NULL;
}

void rd_wall_clocks_answer(struct rd_wall_clocks *c, struct rd_client *client) {
    struct es_buffer answer = {0};
    struct voters v;
    struct clock k;
    if (!c->host->driver) {
        rd_client_text(client, ESDB_EUNAVAILABLE, "there is no store yet");
        return;
    }
    review(c, &v);
    const char *obstacle = find_obstacle(c, &k);
    if (obstacle) {
        rd_client_text(client, ESDB_EUNAVAILABLE, obstacle);
    } else {
        k = store_clock(&v, k);
        es_buffer_printf(&answer, "%" PRIu64 "\n", es_clock_us() + (differs(&k, 0) ? (uint64_t)k.ahead_us : 0));
        rd_client_reply(client, 0, &answer);
    }
}

/* ---- messages ---- */

static void tell_time(const struct rd_members *m, const struct rd_message *in) {
    unsigned char out[RD_TIME_SIZE];
    rd_put_head(out, RD_TIME, sizeof out, in->number);
    fmt_put64(out + 16, es_clock_us());
    rd_net_send_bytes(m->net, in->peer, out, sizeof out);
}

const char *rd_wall_clocks_take(struct rd_wall_clocks *c, const struct rd_message *in) {
    struct rd_clock_reading *r = &c->readings[in->peer];
    struct voters v;
    if (in->len != (in->type == RD_TIME ? RD_TIME_SIZE : REP_MESSAGE_HEAD))
        return "sent an invalid time";
    if (in->type == RD_ASK_TIME) {
        tell_time(c->members, in);
        return NULL;
    }
    uint64_t round_trip_us = es_monotonic_us() - in->number;
    if (round_trip_us > ROUND_TRIP_MAX_US) /* or it answers a question from before this machine was restarted */
        return NULL;
    *r = (struct rd_clock_reading){.raft_id = c->members->peers[in->peer].raft_id,
                                   .asked_us = in->number,
                                   .base_us = fmt_get64(in->bytes + 16) - (in->number + round_trip_us / 2),
                                   .error_us = round_trip_us / 2 + 1};
    review(c, &v);
    return NULL;
}
