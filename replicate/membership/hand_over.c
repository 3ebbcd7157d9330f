/* hand_over.c: a leader that is unfit transfers leadership, if the cluster is better off for it; otherwise it stays.
 *
 * Followers tell their leader whether their disks can write. The successor is a voter that can and that has caught up.
 * A majority of the voters must be able to write as well: a successor could commit nothing without them, and its
 * clients would wait for an unknown outcome instead of getting a refusal. An unfit node does not qualify, so leadership
 * does not go back and forth. */
#include "libcore/observe/spans.h"
#include "replicate/membership/members.h"

#define TELL_MS 250u    /* between two messages of a follower that say the same */
#define RECENT_MS 1000u /* for which the leader relies on one */
#define PAUSE_MS 1000u  /* after a transfer has timed out, in which the leader serves as well as it can */

/* ---- what followers say ---- */

static void tell_leader(struct rd_members *m) {
    struct rd_hand_over *h = &m->hand_over;
    size_t leader = rd_member_peer(m, m->host->leader);
    bool can_write = rd_disk_can_write(m->host);
    uint64_t now = es_monotonic_ms();
    if (!rd_net_is_up(m->net, leader))
        return;
    if (can_write == h->told_can_write && m->host->term == h->told_term && now - h->told_at < TELL_MS)
        return;
    rd_net_send_number(m->net, leader, RD_DISK, can_write);
    h->told_can_write = can_write;
    h->told_term = m->host->term;
    h->told_at = now;
}

const char *rd_hand_over_take(struct rd_members *m, const struct rd_message *in) {
    if (in->len != REP_MESSAGE_HEAD || in->number > 1)
        return "sent an invalid state of its disk";
    m->peers[in->peer].can_write_until = in->number ? es_monotonic_ms() + RECENT_MS : 0;
    return NULL;
}

/* ---- choosing a successor ---- */

static bool says_it_can_write(const struct rd_members *m, const struct rep_server *s) {
    return rd_member_responds(m, s) && es_monotonic_ms() < m->peers[rd_member_peer(m, s->id)].can_write_until;
}

static bool has_caught_up(const struct rd_members *m, const struct rep_server *s, uint64_t *match) {
    return rep_match(m->host->driver, s->id, match) && *match >= rep_committed(m->host->driver);
}

static bool can_write(const struct rd_members *m, const struct rep_server *s) {
    return s->id == m->host->raft_id ? rd_disk_can_write(m->host) : says_it_can_write(m, s);
}

static bool majority_can_write(const struct rd_members *m) {
    const struct rep_server *s;
    size_t count = rep_members(m->host->driver, &s), able = 0;
    for (size_t i = 0; i < count; i++)
        able += s[i].role == REP_VOTER && can_write(m, &s[i]);
    return able > rep_voters(s, count) / 2;
}

uint64_t rd_successor(const struct rd_members *m, rd_suits_fn *suits, const void *context) {
    const struct rep_server *s;
    size_t count = rep_members(m->host->driver, &s);
    uint64_t best = 0, most = 0, match;
    for (size_t i = 0; i < count; i++) {
        if (s[i].role != REP_VOTER || s[i].id == m->host->raft_id || rd_is_removed(m, s[i].address) ||
            !says_it_can_write(m, &s[i]) || !has_caught_up(m, &s[i], &match) ||
            (suits && !suits(context, rd_member_peer(m, s[i].id))))
            continue;
        if (s[i].id == m->hand_over.tried) /* the last choice, since it may fail again */
            match = 0;
        if (best == 0 || match > most) {
            best = s[i].id;
            most = match;
        }
    }
    return best;
}

/* ---- handing over ---- */

static void announce(struct rd_members *m, const char *successor, const char *reason) {
    struct esdb_span span = {.op = "handover", .store = m->host->store, .name = fmt_text(m->config->node)};
    rd_say(m->host, "handing over to %s, because %s", successor, reason);
    esdb_telemetry_note(&span, ESDB_FIELDS(ES_WORD("successor", successor), ES_WORD("reason", reason)));
}

bool rd_hand_over(struct rd_members *m, const char *reason, rd_suits_fn *suits, const void *context) {
    struct rd_hand_over *h = &m->hand_over;
    uint64_t now = es_monotonic_ms();
    if (!m->host->ready || m->host->stopping || (m->host->term == h->tried_term && now < h->again_at) ||
        !majority_can_write(m))
        return false;
    uint64_t successor = rd_successor(m, suits, context);
    if (successor == 0)
        return false;
    h->tried = successor;
    h->tried_term = m->host->term;
    h->again_at = now + rep_election_ms(m->host->driver) + PAUSE_MS;
    announce(m, rd_member_name(m, successor), reason);
    return rd_transfer(m, successor) == 0;
}

bool rd_hand_over_for_disk(struct rd_members *m) {
    const char *trouble = rd_disk_trouble(m->host);
    return trouble && rd_hand_over(m, trouble, NULL, NULL);
}

void rd_hand_over_tick(struct rd_members *m) {
    if (m->host->leads)
        rd_hand_over_for_disk(m);
    else
        tell_leader(m);
}
