/* election_timeout.c: nodes tell each other how long their syncs take, and set their election time-outs by that
 * (raft/slow_disk.h). A node's own disk is not enough to go by: a fast candidate would begin one term after another while a
 * slow voter is still saving its first vote, and a fast leader would step down while its followers begin a segment. */
#include "replicate/membership/members.h"

#define TELL_MS 250u

void rd_sync_time_tell(struct rd_members *m) {
    m->sync_time.told_at = es_monotonic_ms();
    for (size_t i = 0; i < m->book.count; i++)
        rd_net_send_number(m->net, i, RD_SYNC_TIME, rep_expected_sync_ms(&m->host->disk.times));
}

const char *rd_sync_time_take(struct rd_members *m, const struct rd_message *in) {
    if (in->len != REP_MESSAGE_HEAD)
        return "sent an invalid duration of its syncs";
    m->peers[in->peer].sync_ms = in->number;
    return NULL;
}

/* A report outlasts the connection, which ends if a peer waits for its disk for too long to read from it. */
static struct rep_voter_disk disk_of_peer(const struct rd_members *m, uint64_t now, uint64_t id) {
    size_t peer = rd_member_peer(m, id);
    if (peer >= m->book.count || m->peers[peer].raft_id != id)
        return (struct rep_voter_disk){.silent_ms = UINT64_MAX};
    const struct rd_peer *p = &m->peers[peer];
    return (struct rep_voter_disk){.sync_ms = p->sync_ms,
                                   .silent_ms = rd_net_is_up(m->net, peer) ? now - p->heard : UINT64_MAX};
}

static uint64_t majority_sync_ms(const struct rd_members *m, uint64_t now, uint64_t own_ms) {
    const struct rep_voter_disk own = {.sync_ms = own_ms};
    struct rep_voter_disk disks[REP_SERVERS_MAX] = {0};
    const struct rep_server *s;
    size_t count = rep_members(m->host->driver, &s), voters = 0;
    for (size_t i = 0; i < count; i++)
        if (s[i].role == REP_VOTER)
            disks[voters++] = s[i].id == m->host->raft_id ? own : disk_of_peer(m, now, s[i].id);
    return rep_majority_sync_ms(disks, voters);
}

void rd_election_timeout_tick(struct rd_members *m) {
    if (m->host->stopping)
        return;
    uint64_t now = es_monotonic_ms(), own_ms = rep_expected_sync_ms(&m->host->disk.times);
    uint64_t ms = rep_sync_ms_to_allow(m->host->leads, own_ms, majority_sync_ms(m, now, own_ms));
    if (now - m->sync_time.told_at >= TELL_MS)
        rd_sync_time_tell(m);
    if (ms == m->sync_time.allowed_ms)
        return;
    m->sync_time.allowed_ms = ms;
    rd_act(m->host, rep_allow_for_syncs(m->host->driver, now, ms));
}
