/* members.c: introductions, and the relation between peers and raft's membership.
 *
 * The raft id is a random number that a node generates for its store; the membership maps ids to names of nodes. A node
 * that lost its disk returns under another id. The old id is removed, since what it once confirmed no longer counts.
 *
 * A node may also return under its old id with less than it has confirmed, because of an older copy of its store or a
 * disk that lost synced data. It cannot detect that, but the leader can, and reports it when they connect. */
#include <string.h>

#include "format/segment_format.h"
#include "libcore/base/error.h"
#include "libcore/base/node_advice.h"
#include "replicate/common/name_list.h"
#include "replicate/membership/members.h"

#define SILENT_MS 1000u /* a node that has sent nothing for this long is not responding, */
#define SILENT_BEATS 4u /* unless heartbeats are rarer than that */

size_t rd_member_peer(const struct rd_members *m, uint64_t raft_id) {
    const struct rep_server *s;
    size_t count = m->host->driver ? rep_members(m->host->driver, &s) : 0;
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; s[i].id == raft_id && k < m->book.count; k++)
            if (strcmp(m->book.nodes[k].name, s[i].address) == 0)
                return k;
    for (size_t k = 0; k < m->book.count; k++) /* not a member, or not known here yet */
        if (m->peers[k].raft_id == raft_id)
            return k;
    return m->book.count;
}

const char *rd_member_name(const struct rd_members *m, uint64_t raft_id) {
    size_t peer = rd_member_peer(m, raft_id);
    if (raft_id == m->host->raft_id)
        return m->config->node;
    return peer < m->book.count ? m->book.nodes[peer].name : "?";
}

const char *rd_leader_name(const struct rd_members *m, const char *none) {
    return m->host->leader ? rd_member_name(m, m->host->leader) : none;
}

/* An introduction:
 *     8  u64  the sender's raft id; 0: it has no store yet
 *    16  u64  its incarnation; 0 likewise
 *    24  u64  from a leader: the raft id under which the receiver has confirmed frames to it; otherwise 0
 *    32  u64  the last of those frames; otherwise 0
 *    40  u64  the term of that leader; otherwise 0, or YOU_WERE_REMOVED
 * That of a node with a store goes on:
 *    48  u64  the segment size of the sender's store
 *    56  u64  1; a node of 1.5 that joins takes it as the permission to merge segments */
#define YOU_WERE_REMOVED UINT64_MAX

static bool is_well_formed(const struct rd_message *in) {
    if (in->len != RD_LONG_INTRODUCTION_SIZE)
        return in->len == RD_INTRODUCTION_SIZE;
    const uint64_t segment_size = fmt_get64(in->bytes + 48);
    return segment_size >= FMT_SEGMENT_SIZE_MIN && segment_size <= FMT_SEGMENT_SIZE_MAX &&
           fmt_get64(in->bytes + 56) <= 1;
}

void rd_own_introduction(const struct rd_members *m, unsigned char out[RD_INTRODUCTION_SIZE]) {
    memset(out, 0, RD_INTRODUCTION_SIZE);
    rd_put_head(out, RD_INTRODUCTION, RD_INTRODUCTION_SIZE, m->host->raft_id);
    fmt_put64(out + 16, rd_log_about(m->host->log).incarnation);
}

bool rd_introduces_cluster(const struct rd_message *in) {
    return in->type == RD_INTRODUCTION && is_well_formed(in) && fmt_get64(in->bytes + 16) != 0 &&
           fmt_get64(in->bytes + 40) != YOU_WERE_REMOVED;
}

void rd_members_introduce(struct rd_members *m, size_t peer) {
    unsigned char out[RD_LONG_INTRODUCTION_SIZE];
    size_t len = RD_INTRODUCTION_SIZE;
    if (!rd_net_is_up(m->net, peer))
        return;
    rd_own_introduction(m, out);
    uint64_t match = 0;
    m->peers[peer].told_removed = rd_is_removed(m, m->book.nodes[peer].name);
    if (m->peers[peer].told_removed)
        fmt_put64(out + 40, YOU_WERE_REMOVED);
    else if (m->host->leads && rep_match(m->host->driver, m->peers[peer].raft_id, &match) && match > 0) {
        fmt_put64(out + 24, m->peers[peer].raft_id);
        fmt_put64(out + 32, match);
        fmt_put64(out + 40, m->host->term);
    }
    if (m->host->log) {
        len = RD_LONG_INTRODUCTION_SIZE;
        rd_put_head(out, RD_INTRODUCTION, len, m->host->raft_id);
        fmt_put64(out + 48, rd_log_about(m->host->log).segment_size);
        fmt_put64(out + 56, 1);
    }
    rd_net_send_bytes(m->net, peer, out, len);
}

/* Frames that this node has confirmed to the leader of its current or a later term can only be missing for one reason. */
static bool has_lost(struct rd_members *m, size_t peer, const unsigned char *introduction, uint64_t last) {
    uint64_t id = fmt_get64(introduction + 24), confirmed = fmt_get64(introduction + 32);
    if (!m->host->log || id != m->host->raft_id || confirmed <= last ||
        fmt_get64(introduction + 40) < rep_term(m->host->driver))
        return false;
    m->stop_cause = RD_STOP_ROLLED_BACK;
    rd_stop(m->host,
            es_fail(m->host->err, ESDB_ECORRUPT,
                    "%s: this node confirmed frames up to %llu to %s, but has only those up to %llu: this is "
                    "an older copy of its store, or its disk has lost synced data",
                    m->host->store, (unsigned long long)confirmed, m->book.nodes[peer].name, (unsigned long long)last));
    return true;
}

static bool is_id_of_another(const struct rd_members *m, size_t peer, uint64_t id) {
    for (size_t i = 0; i < m->book.count; i++)
        if (i != peer && m->peers[i].raft_id == id && rd_is_trusted(m, i))
            return true;
    return id == m->host->raft_id;
}

/* The introduction of a node that is no longer trusted is only kept, for esdb-cluster check and in case it is added again. */
const char *rd_members_introduced(struct rd_members *m, const struct rd_message *in) {
    const struct rd_log_about own = rd_log_about(m->host->log);
    size_t peer = in->peer;
    struct rd_peer *p = &m->peers[peer];
    uint64_t id = in->number, incarnation = is_well_formed(in) ? fmt_get64(in->bytes + 16) : 0;
    bool trusted = rd_is_trusted(m, peer), is_new = p->raft_id != id && id != 0;
    struct rd_diagnosis lost;
    if (!is_well_formed(in) || (id == 0) != (incarnation == 0))
        return "sent an invalid introduction";
    if (trusted && has_lost(m, peer, in->bytes, own.last))
        return NULL;
    if (id != 0 && is_id_of_another(m, peer, id))
        return "has the raft id of another node, because its store is a copy (replace it with esdb-raftd "
               "--rejoin). " ES_REJOIN_CONDITION;
    *p = (struct rd_peer){
        .incarnation = incarnation, .heard = es_monotonic_ms(), .sync_ms = p->sync_ms, .told_removed = p->told_removed};
    if (incarnation != 0 && (m->host->log ? incarnation != own.incarnation : incarnation == m->roster.supersedes))
        return "has a different incarnation of this store, because it was bootstrapped, restored or recovered "
               "separately; if it was lost before a recovery, see its log; otherwise " ES_SPLIT_PROCEDURE;
    p->raft_id = id;
    if (in->len == RD_LONG_INTRODUCTION_SIZE)
        p->segment_size = fmt_get64(in->bytes + 48);
    p->reports_removal = trusted && fmt_get64(in->bytes + 40) == YOU_WERE_REMOVED;
    if (is_new)
        rd_say(m->host, "%s connected, raft id %016llx", m->book.nodes[peer].name, (unsigned long long)id);
    if (is_new && rd_has_lost_vote(m, peer) && rd_votes_are_lost(m, &lost))
        rd_say(m->host, "%s", lost.text);
    return NULL;
}

const struct rep_server *rd_member_named(const struct rd_members *m, const char *name) {
    const struct rep_server *s;
    size_t count = m->host->driver ? rep_members(m->host->driver, &s) : 0;
    for (size_t i = 0; i < count; i++)
        if (strcmp(s[i].address, name) == 0)
            return &s[i];
    return NULL;
}

bool rd_is_removed(const struct rd_members *m, const char *name) {
    const struct rd_record *record = rd_roster_find(&m->roster, name);
    return record && record->removed;
}

bool rd_is_replica(const struct rd_members *m, const char *name) {
    const struct rd_record *record = rd_roster_find(&m->roster, name);
    return record && record->replica;
}

const char *rd_member_role(const struct rd_members *m, const struct rep_server *s) {
    if (s->role == REP_VOTER)
        return "voter";
    return rd_is_replica(m, s->address) ? "replica" : "standby";
}

bool rd_is_configured(const struct rd_members *m, const char *name) {
    for (size_t i = 0; i < m->config->peer_count; i++)
        if (strcmp(m->config->peers[i].name, name) == 0)
            return true;
    return false;
}

bool rd_has_left(const struct rd_members *m, const char *name) {
    return rd_is_removed(m, name) && !rd_member_named(m, name);
}

bool rd_is_trusted(const struct rd_members *m, size_t peer) {
    return !m->roster.finalized || !rd_has_left(m, m->book.nodes[peer].name);
}

bool rd_peer_is_silent(const struct rd_members *m, size_t peer) {
    uint64_t beats = SILENT_BEATS * m->config->heartbeat_ms;
    return es_monotonic_ms() - m->peers[peer].heard > (beats > SILENT_MS ? beats : SILENT_MS);
}

bool rd_peer_responds(const struct rd_members *m, size_t peer) {
    if (peer == m->book.self)
        return true;
    if (!rd_net_is_up(m->net, peer) || m->peers[peer].raft_id == 0)
        return false;
    return !rd_peer_is_silent(m, peer);
}

bool rd_member_responds(const struct rd_members *m, const struct rep_server *s) {
    size_t peer = rd_member_peer(m, s->id);
    return s->id == m->host->raft_id || (rd_peer_responds(m, peer) && m->peers[peer].raft_id == s->id);
}

bool rd_has_lost_vote(const struct rd_members *m, size_t peer) {
    const struct rep_server *s = peer < m->book.count ? rd_member_named(m, m->book.nodes[peer].name) : NULL;
    if (!s || s->role != REP_VOTER)
        return false;
    uint64_t id = peer == m->book.self ? m->host->raft_id : m->peers[peer].raft_id;
    return id != 0 && id != s->id;
}

bool rd_majority_has_stores(const struct rd_members *m, size_t besides) {
    const struct rep_server *s;
    size_t count = m->host->driver ? rep_members(m->host->driver, &s) : 0, voters = 0, lost = 0;
    for (size_t i = 0; i < count; i++) {
        size_t peer = rd_book_find(&m->book, s[i].address);
        voters += s[i].role == REP_VOTER;
        lost += s[i].role == REP_VOTER && peer < m->book.count && (peer == besides || rd_has_lost_vote(m, peer));
    }
    return lost == 0 || voters - lost > voters / 2;
}

bool rd_was_removed(const struct rd_members *m) {
    bool removed = rd_is_removed(m, m->config->node);
    for (size_t i = 0; i < m->book.count; i++) /* a node that was offline has not received the event */
        removed = removed ||
                  (m->peers[i].reports_removal && (m->host->leader == 0 || m->host->leader == m->peers[i].raft_id));
    return removed;
}

int rd_members_check_self(struct rd_members *m) {
    size_t owner = rd_member_peer(m, m->host->raft_id);
    if (owner == m->book.count || owner == m->book.self)
        return 0;
    return es_fail(m->host->err, ESDB_EUSAGE,
                   "%s: this is the store of node %s, or a copy of it, but this node is %s; put %s's own store here, "
                   "or fetch a new one with esdb-raftd --rejoin. " ES_REJOIN_CONDITION,
                   m->host->store, m->book.nodes[owner].name, m->config->node, m->config->node);
}

int rd_transfer(struct rd_members *m, uint64_t raft_id) {
    int rc = rep_transfer(m->host->driver, es_monotonic_ms(), raft_id);
    rd_act(m->host, rc == REP_EREFUSED || rc == REP_ENOTLEADER || rc == REP_EBUSY ? 0 : rc);
    return rc;
}

size_t rd_members_wanted(const struct rd_members *m) {
    size_t nodes = 0;
    for (size_t i = 0; i < m->book.count; i++)
        nodes += !rd_is_removed(m, m->book.nodes[i].name);
    return nodes;
}

bool rd_members_list(const struct rd_members *m, bool (*matches)(const struct rd_members *, size_t),
                     const char *between, char out[RD_NAMES_SIZE]) {
    out[0] = '\0';
    for (size_t i = 0; i < m->book.count; i++)
        if (matches(m, i))
            rd_name_list_add(out, RD_NAMES_SIZE, between, m->book.nodes[i].name);
    return out[0] != '\0';
}

/* It should be a voter, but is not. */
static bool is_missing(const struct rd_members *m, size_t peer) {
    const char *name = m->book.nodes[peer].name;
    const struct rep_server *s = rd_member_named(m, name);
    return (!s || (s->role != REP_VOTER && !rd_is_replica(m, name))) && !rd_is_removed(m, name);
}

bool rd_members_missing(const struct rd_members *m, char out[RD_NAMES_SIZE]) {
    return rd_members_list(m, is_missing, ", ", out);
}

bool rd_is_formed(const struct rd_members *m) {
    return m->cluster.formed || m->roster.finalized;
}

bool rd_members_joined(const struct rd_members *m) {
    char names[RD_NAMES_SIZE];
    return rd_is_formed(m) || !rd_members_missing(m, names);
}

bool rd_others_must_wait(const struct rd_members *m) {
    return rd_is_committing(m->host) && rd_is_formed(m) && esdb_memory_defers();
}
