/* members.c: the peers and the membership.
 *
 * The raft id is a random number that a node generates for its store; the membership maps ids to names of nodes. A node
 * that lost its disk returns under another id. The old id is removed, since what it once confirmed no longer counts.
 *
 * A node may also return under its old id with less than it has confirmed, because of an older copy of its store or a
 * disk that lost synced data. It cannot detect that, but the leader can, and reports it when they connect. */
#include <stdio.h>
#include <string.h>

#include "format/bytes.h"
#include "libcore/base/error.h"
#include "replicate/daemon/daemon_internal.h"

size_t rd_member_peer(const struct rd_daemon *d, uint64_t raft_id) {
    const struct rep_server *s;
    size_t count = d->driver ? rep_members(d->driver, &s) : 0;
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; s[i].id == raft_id && k < d->config->peer_count; k++)
            if (strcmp(d->config->peers[k].name, s[i].address) == 0)
                return k;
    for (size_t k = 0; k < d->config->peer_count; k++) /* not a member, or not known here yet */
        if (d->peers[k].raft_id == raft_id)
            return k;
    return d->config->peer_count;
}

const char *rd_member_name(const struct rd_daemon *d, uint64_t raft_id) {
    size_t peer = rd_member_peer(d, raft_id);
    if (raft_id == d->raft_id)
        return d->config->node;
    return peer < d->config->peer_count ? d->config->peers[peer].name : "?";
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
    struct rd_log_about about = {0};
    if (!rd_net_is_up(d->net, peer))
        return;
    if (d->log)
        rd_log_about(d->log, &about);
    fmt_put16(m, RD_INTRODUCTION);
    fmt_put32(m + 4, sizeof m);
    fmt_put64(m + 8, d->raft_id);
    fmt_put64(m + 16, about.incarnation);
    uint64_t match = 0;
    if (rd_is_removed(d, d->config->peers[peer].name))
        fmt_put64(m + 40, YOU_WERE_REMOVED);
    else if (d->leads && rep_match(d->driver, d->peers[peer].raft_id, &match) && match > 0) {
        fmt_put64(m + 24, d->peers[peer].raft_id);
        fmt_put64(m + 32, match);
        fmt_put64(m + 40, d->term);
    }
    rd_net_send(d->net, peer, &(struct rep_bytes){m, sizeof m}, 1);
}

/* Frames that this node has confirmed to the leader of its current or a later term can only be missing for one reason. */
static bool has_lost(struct rd_daemon *d, size_t peer, const unsigned char *introduction, uint64_t last) {
    uint64_t id = fmt_get64(introduction + 24), confirmed = fmt_get64(introduction + 32);
    if (!d->log || id != d->raft_id || confirmed <= last || fmt_get64(introduction + 40) < rep_term(d->driver))
        return false;
    rd_daemon_stop(d, es_fail(d->err, ESDB_ECORRUPT,
                              "%s: this node confirmed frames up to %llu to %s, but has only those up to %llu: this is "
                              "an older copy of its store, or its disk has lost synced data",
                              d->options->store, (unsigned long long)confirmed, d->config->peers[peer].name,
                              (unsigned long long)last));
    return true;
}

bool rd_members_introduced(struct rd_daemon *d, size_t peer, const unsigned char *bytes, size_t len, const char **why) {
    struct rd_log_about about = {0};
    uint64_t id = fmt_get64(bytes + 8), incarnation = len == RD_INTRODUCTION_SIZE ? fmt_get64(bytes + 16) : 0;
    if (d->log)
        rd_log_about(d->log, &about);
    *why = "sent an invalid introduction";
    if (len != RD_INTRODUCTION_SIZE || (id == 0) != (incarnation == 0))
        return false;
    if (has_lost(d, peer, bytes, about.last))
        return true;
    *why = "has the raft id of another node, because its store is a copy (replace it with esdb-raftd --rejoin)";
    if (id != 0 && id == d->raft_id)
        return false;
    for (size_t i = 0; id != 0 && i < d->config->peer_count; i++)
        if (i != peer && d->peers[i].raft_id == id)
            return false;
    if (incarnation != 0 && about.incarnation != 0 && incarnation != about.incarnation) {
        *why = "has a different incarnation of this store, because it was bootstrapped or restored separately (run "
               "esdb-raftd --rejoin on the nodes whose data you want to discard)";
        return false;
    }
    if (d->peers[peer].raft_id != id && id != 0)
        rd_say(d, "%s connected, raft id %016llx", d->config->peers[peer].name, (unsigned long long)id);
    d->peers[peer] = (struct rd_peer){.raft_id = id,
                                      .incarnation = incarnation,
                                      .heard = rd_now(d),
                                      .reports_removal = fmt_get64(bytes + 40) == YOU_WERE_REMOVED};
    if (!d->log && incarnation != 0)
        rd_daemon_join(d, incarnation);
    return true;
}

const struct rep_server *rd_member_named(const struct rd_daemon *d, const char *name) {
    const struct rep_server *s;
    size_t count = rep_members(d->driver, &s);
    for (size_t i = 0; i < count; i++)
        if (strcmp(s[i].address, name) == 0)
            return &s[i];
    return NULL;
}

bool rd_was_removed(const struct rd_daemon *d) {
    bool removed = rd_is_removed(d, d->config->node);
    for (size_t i = 0; i < d->config->peer_count; i++) /* a node that was offline has not received the event */
        removed = removed || (d->peers[i].reports_removal && (d->leader == 0 || d->leader == d->peers[i].raft_id));
    return removed;
}

int rd_members_check_self(struct rd_daemon *d) {
    size_t owner = rd_member_peer(d, d->raft_id);
    if (owner == d->config->peer_count || owner == d->config->self)
        return 0;
    return es_fail(d->err, ESDB_EUSAGE,
                   "%s: this is the store of node %s, or a copy of it, but this node is %s; put %s's own store here, "
                   "or fetch a new one with esdb-raftd --rejoin",
                   d->options->store, d->config->peers[owner].name, d->config->node, d->config->node);
}

int rd_transfer(struct rd_daemon *d, uint64_t raft_id) {
    int rc = rep_transfer(d->driver, rd_now(d), raft_id);
    rd_daemon_act(d, rc == REP_EREFUSED || rc == REP_ENOTLEADER || rc == REP_EBUSY ? 0 : rc);
    return rc;
}

/* Determines the change that a peer needs. False: none, or not possible now. */
static bool change_for(struct rd_daemon *d, size_t peer) {
    const char *name = d->config->peers[peer].name;
    uint64_t id = d->peers[peer].raft_id;
    const struct rep_server *s = rd_member_named(d, name);
    int rc;
    if (id == 0 || peer == d->config->self || !rd_net_is_up(d->net, peer))
        return false;
    if (s && s->id == id && s->role == REP_VOTER)
        return false;
    if (rd_is_removed(d, name) || !rd_has_space(d, 0))
        return false;
    uint64_t old = s ? s->id : 0; /* s refers to memory that is only valid during this event */
    if (!s) {
        rc = rep_add(d->driver, rd_now(d), id, name);
        if (rc == 0)
            rd_say(d, "adding %s as a standby", name);
    } else if (old != id) {
        rc = rep_remove(d->driver, rd_now(d), old);
        if (rc == 0)
            rd_say(d, "removing the old membership of %s, which came back with an empty store", name);
    } else {
        rc = rep_promote(d->driver, rd_now(d), id);
        if (rc == 0)
            rd_say(d, "making %s a voter as soon as it has caught up", name);
    }
    if (rc == REP_EREFUSED)
        rd_say(d, "cannot change the membership of %s: %s", name, rep_error(d->driver));
    bool done = rc == 0;
    rd_daemon_act(d, rc == REP_EREFUSED || rc == REP_EBUSY || rc == REP_ENOTLEADER ? 0 : rc);
    return done;
}

/* Removes members removed with esdb-cluster. A leader first transfers leadership, and its successor removes it. */
static bool remove_unwanted(struct rd_daemon *d) {
    const struct rep_server *s;
    size_t count = rep_members(d->driver, &s);
    for (size_t i = 0; i < count; i++) {
        if (!rd_is_removed(d, s[i].address) || !rd_has_space(d, 0))
            continue;
        bool self = s[i].id == d->raft_id;
        char name[REP_ADDRESS_MAX + 1];
        snprintf(name, sizeof name, "%s", s[i].address);
        int rc = self ? rep_transfer(d->driver, rd_now(d), 0) : rep_remove(d->driver, rd_now(d), s[i].id);
        if (rc == 0)
            rd_say(d, self ? "transferring leadership, because %s is to be removed" : "removing %s as requested", name);
        rd_daemon_act(d, rc == REP_EREFUSED || rc == REP_EBUSY || rc == REP_ENOTLEADER ? 0 : rc);
        if (rc != REP_EREFUSED)
            return true;
    }
    return false; /* or it is the only one left: first add nodes that were added again */
}

void rd_members_change(struct rd_daemon *d) {
    bool known = rd_cluster_events_known(d);
    rd_cluster_events_record_fork(d);
    if (!known || !d->ready)
        return;
    if (!d->cluster.formed && rd_members_joined(d)) { /* before any change, since the next leader must know */
        rd_cluster_events_record_formed(d);
        return;
    }
    if (remove_unwanted(d))
        return;
    for (size_t i = 0; d->ready && !d->stopping && i < d->config->peer_count; i++)
        if (change_for(d, i))
            return;
}

size_t rd_members_wanted(const struct rd_daemon *d) {
    size_t nodes = d->config->self == d->config->peer_count && !rd_is_removed(d, d->config->node);
    for (size_t i = 0; i < d->config->peer_count; i++)
        nodes += !rd_is_removed(d, d->config->peers[i].name);
    return nodes;
}

/* Returns the first configured node from *at on that should be a voter but is not; NULL: none. */
static const char *next_missing(const struct rd_daemon *d, size_t *at) {
    while (*at < d->config->peer_count) {
        const char *name = d->config->peers[(*at)++].name;
        const struct rep_server *s = rd_member_named(d, name);
        if ((!s || s->role != REP_VOTER) && !rd_is_removed(d, name))
            return name;
    }
    return NULL;
}

bool rd_members_joined(const struct rd_daemon *d) {
    size_t at = 0;
    return d->cluster.formed || !next_missing(d, &at);
}

void rd_members_missing(const struct rd_daemon *d, char out[RD_NAMES_SIZE]) {
    const char *name;
    size_t at = 0, len = 0;
    out[0] = '\0';
    while (len < RD_NAMES_SIZE && (name = next_missing(d, &at)) != NULL)
        len += (size_t)snprintf(out + len, RD_NAMES_SIZE - len, "%s%s", len ? ", " : "", name);
}
