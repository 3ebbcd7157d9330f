/* members.c: introductions, and the relation between peers and raft's membership.
 *
 * The raft id is a random number that a node generates for its store; the membership maps ids to names of nodes. A node
 * that lost its disk returns under another id. The old id is removed, since what it once confirmed no longer counts.
 *
 * A node may also return under its old id with less than it has confirmed, because of an older copy of its store or a
 * disk that lost synced data. It cannot detect that, but the leader can, and reports it when they connect. */
#include <string.h>

#include "libcore/base/error.h"
#include "replicate/common/name_list.h"
#include "replicate/node/daemon_internal.h"

#define SILENT_MS 1000u /* a node that has sent nothing for this long is not responding, */
#define SILENT_BEATS 4u /* unless heartbeats are rarer than that */

size_t rd_member_peer(const struct rd_daemon *d, uint64_t raft_id) {
    const struct rep_server *s;
    size_t count = d->driver ? rep_members(d->driver, &s) : 0;
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; s[i].id == raft_id && k < d->book.count; k++)
            if (strcmp(d->book.nodes[k].name, s[i].address) == 0)
                return k;
    for (size_t k = 0; k < d->book.count; k++) /* not a member, or not known here yet */
        if (d->peers[k].raft_id == raft_id)
            return k;
    return d->book.count;
}

const char *rd_member_name(const struct rd_daemon *d, uint64_t raft_id) {
    size_t peer = rd_member_peer(d, raft_id);
    if (raft_id == d->raft_id)
        return d->config->node;
    return peer < d->book.count ? d->book.nodes[peer].name : "?";
}

const char *rd_leader_name(const struct rd_daemon *d, const char *none) {
    return d->leader ? rd_member_name(d, d->leader) : none;
}

/* An introduction:
 *     8  u64  the sender's raft id; 0: it has no store yet
 *    16  u64  its incarnation; 0 likewise
 *    24  u64  from a leader: the raft id under which the receiver has confirmed frames to it; otherwise 0
 *    32  u64  the last of those frames; otherwise 0
 *    40  u64  the term of that leader; otherwise 0, or YOU_WERE_REMOVED, which version 0.1 ignores */
#define YOU_WERE_REMOVED UINT64_MAX

void rd_members_introduce(struct rd_daemon *d, size_t peer) {
    unsigned char m[RD_INTRODUCTION_SIZE] = {0};
    if (!rd_net_is_up(d->net, peer))
        return;
    rd_put_head(m, RD_INTRODUCTION, sizeof m, d->raft_id);
    fmt_put64(m + 16, rd_log_about(d->log).incarnation);
    uint64_t match = 0;
    d->peers[peer].told_removed = rd_is_removed(d, d->book.nodes[peer].name);
    if (d->peers[peer].told_removed)
        fmt_put64(m + 40, YOU_WERE_REMOVED);
    else if (d->leads && rep_match(d->driver, d->peers[peer].raft_id, &match) && match > 0) {
        fmt_put64(m + 24, d->peers[peer].raft_id);
        fmt_put64(m + 32, match);
        fmt_put64(m + 40, d->term);
    }
    rd_net_send_bytes(d->net, peer, m, sizeof m);
}

/* Frames that this node has confirmed to the leader of its current or a later term can only be missing for one reason. */
static bool has_lost(struct rd_daemon *d, size_t peer, const unsigned char *introduction, uint64_t last) {
    uint64_t id = fmt_get64(introduction + 24), confirmed = fmt_get64(introduction + 32);
    if (!d->log || id != d->raft_id || confirmed <= last || fmt_get64(introduction + 40) < rep_term(d->driver))
        return false;
    rd_daemon_stop(d, es_fail(d->err, ESDB_ECORRUPT,
                              "%s: this node confirmed frames up to %llu to %s, but has only those up to %llu: this is "
                              "an older copy of its store, or its disk has lost synced data",
                              d->options->store, (unsigned long long)confirmed, d->book.nodes[peer].name,
                              (unsigned long long)last));
    return true;
}

static bool is_id_of_another(const struct rd_daemon *d, size_t peer, uint64_t id) {
    for (size_t i = 0; i < d->book.count; i++)
        if (i != peer && d->peers[i].raft_id == id && rd_is_trusted(d, i))
            return true;
    return id == d->raft_id;
}

/* The introduction of a node that is no longer trusted is only kept, for esdb-cluster check and in case it is added again. */
const char *rd_members_introduced(struct rd_daemon *d, const struct rd_message *in) {
    const struct rd_log_about own = rd_log_about(d->log);
    size_t peer = in->peer;
    struct rd_peer *p = &d->peers[peer];
    uint64_t id = in->number, incarnation = in->len == RD_INTRODUCTION_SIZE ? fmt_get64(in->bytes + 16) : 0;
    unsigned version = rd_net_caller(d->net, peer).version;
    bool trusted = rd_is_trusted(d, peer), is_new = p->raft_id != id && id != 0;
    struct rd_diagnosis lost;
    if (in->len != RD_INTRODUCTION_SIZE || (id == 0) != (incarnation == 0))
        return "sent an invalid introduction";
    if (trusted && has_lost(d, peer, in->bytes, own.last))
        return NULL;
    if (id != 0 && is_id_of_another(d, peer, id))
        return "has the raft id of another node, because its store is a copy (replace it with esdb-raftd --rejoin)";
    if (d->roster.finalized && version < RD_VERSION_MEMBERS)
        return "runs an earlier version, but the upgrade was finalized (install this version of esdb-raftd there)";
    *p = (struct rd_peer){
        .incarnation = incarnation, .heard = rd_now(d), .version = version, .told_removed = p->told_removed};
    if (incarnation != 0 && (d->log ? incarnation != own.incarnation : incarnation == d->roster.supersedes))
        return "has a different incarnation of this store, because it was bootstrapped, restored or recovered "
               "separately (run esdb-raftd --rejoin on the nodes whose data you want to discard)";
    p->raft_id = id;
    p->reports_removal = trusted && fmt_get64(in->bytes + 40) == YOU_WERE_REMOVED;
    if (is_new)
        rd_say(d, "%s connected, raft id %016llx", d->book.nodes[peer].name, (unsigned long long)id);
    if (is_new && rd_has_lost_vote(d, peer) && rd_votes_are_lost(d, &lost))
        rd_say(d, "%s", lost.text);
    return NULL;
}

const struct rep_server *rd_member_named(const struct rd_daemon *d, const char *name) {
    const struct rep_server *s;
    size_t count = d->driver ? rep_members(d->driver, &s) : 0;
    for (size_t i = 0; i < count; i++)
        if (strcmp(s[i].address, name) == 0)
            return &s[i];
    return NULL;
}

bool rd_is_removed(const struct rd_daemon *d, const char *name) {
    const struct rd_record *record = rd_roster_find(&d->roster, name);
    return record && record->removed;
}

bool rd_is_replica(const struct rd_daemon *d, const char *name) {
    const struct rd_record *record = rd_roster_find(&d->roster, name);
    return record && record->replica;
}

const char *rd_member_role(const struct rd_daemon *d, const struct rep_server *s) {
    if (s->role == REP_VOTER)
        return "voter";
    return rd_is_replica(d, s->address) ? "replica" : "standby";
}

bool rd_is_configured(const struct rd_daemon *d, const char *name) {
    for (size_t i = 0; i < d->config->peer_count; i++)
        if (strcmp(d->config->peers[i].name, name) == 0)
            return true;
    return false;
}

bool rd_has_left(const struct rd_daemon *d, const char *name) {
    return rd_is_removed(d, name) && !rd_member_named(d, name);
}

bool rd_is_trusted(const struct rd_daemon *d, size_t peer) {
    return !d->roster.finalized || !rd_has_left(d, d->book.nodes[peer].name);
}

bool rd_peer_is_silent(const struct rd_daemon *d, size_t peer) {
    uint64_t beats = SILENT_BEATS * d->config->heartbeat_ms;
    return rd_now(d) - d->peers[peer].heard > (beats > SILENT_MS ? beats : SILENT_MS);
}

bool rd_peer_responds(const struct rd_daemon *d, size_t peer) {
    if (peer == d->book.self)
        return true;
    if (!rd_net_is_up(d->net, peer) || d->peers[peer].raft_id == 0)
        return false;
    if (!d->leads && rd_net_version(d->net, peer) < RD_VERSION_MEMBERS) /* it only talks to the leader */
        return true;
    return !rd_peer_is_silent(d, peer);
}

bool rd_member_responds(const struct rd_daemon *d, const struct rep_server *s) {
    size_t peer = rd_member_peer(d, s->id);
    return s->id == d->raft_id || (rd_peer_responds(d, peer) && d->peers[peer].raft_id == s->id);
}

bool rd_has_lost_vote(const struct rd_daemon *d, size_t peer) {
    const struct rep_server *s = peer < d->book.count ? rd_member_named(d, d->book.nodes[peer].name) : NULL;
    if (!s || s->role != REP_VOTER)
        return false;
    uint64_t id = peer == d->book.self ? d->raft_id : d->peers[peer].raft_id;
    return id != 0 && id != s->id;
}

bool rd_majority_has_stores(const struct rd_daemon *d, size_t besides) {
    const struct rep_server *s;
    size_t count = d->driver ? rep_members(d->driver, &s) : 0, voters = 0, lost = 0;
    for (size_t i = 0; i < count; i++) {
        size_t peer = rd_book_find(&d->book, s[i].address);
        voters += s[i].role == REP_VOTER;
        lost += s[i].role == REP_VOTER && peer < d->book.count && (peer == besides || rd_has_lost_vote(d, peer));
    }
    return lost == 0 || voters - lost > voters / 2;
}

bool rd_was_removed(const struct rd_daemon *d) {
    bool removed = rd_is_removed(d, d->config->node);
    for (size_t i = 0; i < d->book.count; i++) /* a node that was offline has not received the event */
        removed = removed || (d->peers[i].reports_removal && (d->leader == 0 || d->leader == d->peers[i].raft_id));
    return removed;
}

int rd_members_check_self(struct rd_daemon *d) {
    size_t owner = rd_member_peer(d, d->raft_id);
    if (owner == d->book.count || owner == d->book.self)
        return 0;
    return es_fail(d->err, ESDB_EUSAGE,
                   "%s: this is the store of node %s, or a copy of it, but this node is %s; put %s's own store here, "
                   "or fetch a new one with esdb-raftd --rejoin",
                   d->options->store, d->book.nodes[owner].name, d->config->node, d->config->node);
}

int rd_transfer(struct rd_daemon *d, uint64_t raft_id) {
    int rc = rep_transfer(d->driver, rd_now(d), raft_id);
    rd_daemon_act(d, rc == REP_EREFUSED || rc == REP_ENOTLEADER || rc == REP_EBUSY ? 0 : rc);
    return rc;
}

size_t rd_members_wanted(const struct rd_daemon *d) {
    size_t nodes = 0;
    for (size_t i = 0; i < d->book.count; i++)
        nodes += !rd_is_removed(d, d->book.nodes[i].name);
    return nodes;
}

/* Returns the first configured node from *at on that should be a voter but is not; NULL: none. */
static const char *next_missing(const struct rd_daemon *d, size_t *at) {
    while (*at < d->book.count) {
        const char *name = d->book.nodes[(*at)++].name;
        const struct rep_server *s = rd_member_named(d, name);
        if ((!s || (s->role != REP_VOTER && !rd_is_replica(d, name))) && !rd_is_removed(d, name))
            return name;
    }
    return NULL;
}

bool rd_members_joined(const struct rd_daemon *d) {
    size_t at = 0;
    return d->cluster.formed || d->roster.finalized || !next_missing(d, &at);
}

void rd_members_missing(const struct rd_daemon *d, char out[RD_NAMES_SIZE]) {
    const char *name;
    size_t at = 0;
    out[0] = '\0';
    while ((name = next_missing(d, &at)) != NULL)
        rd_name_list_add(out, RD_NAMES_SIZE, ", ", name);
}
