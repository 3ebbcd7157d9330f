/* diagnosis.c: explains why the cluster is unhealthy or unavailable, naming the nodes concerned. */
#include <stdarg.h>
#include <stdio.h>

#include "replicate/common/name_list.h"
#include "replicate/health/health.h"

bool rd_diagnose(struct rd_diagnosis *out, const char *format, ...) {
    va_list args;
    va_start(args, format);
    vsnprintf(out->text, sizeof out->text, format, args);
    va_end(args);
    return true;
}

static bool is_unreachable(const struct rd_daemon *d, size_t peer) {
    const char *name = d->book.nodes[peer].name;
    return peer != d->book.self && !rd_is_removed(d, name) && !rd_is_replica(d, name) && !rd_net_is_up(d->net, peer);
}

static bool runs_twice(const struct rd_daemon *d, size_t peer) {
    return rd_net_is_duplicate(d->net, peer) && !rd_is_removed(d, d->book.nodes[peer].name);
}

/* Lists the nodes that match. Returns whether there are any. */
static bool list(const struct rd_daemon *d, bool (*matches)(const struct rd_daemon *, size_t), const char *between,
                 char out[RD_NAMES_SIZE]) {
    out[0] = '\0';
    for (size_t i = 0; i < d->book.count; i++)
        if (matches(d, i))
            rd_name_list_add(out, RD_NAMES_SIZE, between, d->book.nodes[i].name);
    return out[0] != '\0';
}

bool rd_votes_are_lost(const struct rd_daemon *d, struct rd_diagnosis *out) {
    char names[RD_NAMES_SIZE];
    if (d->leader != 0 || rd_majority_has_stores(d, d->book.count) || !list(d, rd_has_lost_vote, ",", names))
        return false;
    return rd_diagnose(out,
                       "no leader can be elected, because %s came back with an empty store; put the old store back, or "
                       "stop %s and restart a node that has its store with --recover --without %s",
                       names, names, names);
}

/* Whether this node was removed or has no leader. */
static bool is_isolated(const struct rd_daemon *d, struct rd_diagnosis *out) {
    char names[RD_NAMES_SIZE];
    if (rd_was_removed(d))
        return rd_diagnose(out, "this node, %s, was removed; to re-add it, run esdb-cluster add %s on another node",
                           d->config->node, d->config->node);
    if (d->leader != 0)
        return false;
    if (rd_votes_are_lost(d, out))
        return true;
    if (list(d, is_unreachable, ", ", names))
        return rd_diagnose(out,
                           "there is no leader: cannot reach %s; check that esdb-raftd is running there (if a majority "
                           "is lost for good, see esdb-raftd --recover)",
                           names);
    return rd_diagnose(out, "there is no leader yet; if this persists, see the log of esdb-raftd on each node");
}

void rd_explain(const struct rd_daemon *d, struct rd_diagnosis *out) {
    if (!is_isolated(d, out))
        rd_diagnose(out, "the leader, %s, did not accept it in time (see esdb-cluster status)",
                    rd_member_name(d, d->leader));
}

static bool has_wrong_identity(const struct rd_daemon *d, const struct rep_server *s, struct rd_diagnosis *out) {
    size_t at = rd_member_peer(d, s->id);
    if (at == d->book.count || s->id == d->raft_id || d->peers[at].raft_id == s->id)
        return false;
    if (d->peers[at].raft_id == 0)
        return rd_diagnose(out, "a node cannot be reached: %s", s->address);
    return rd_diagnose(out, "a node came back without its store, and is being replaced: %s", s->address);
}

/* Only the leader knows the progress of the others. */
static bool is_behind(const struct rd_daemon *d, const struct rep_server *s, struct rd_diagnosis *out) {
    uint64_t match = 0;
    size_t at = rd_member_peer(d, s->id);
    if (!d->leads || s->id == d->raft_id)
        return false;
    if (at < d->book.count && rd_peer_is_silent(d, at))
        return rd_diagnose(out, "a node is not responding: %s", s->address);
    if (!rep_match(d->driver, s->id, &match) || match < rd_health_settled(d->health))
        return rd_diagnose(out, "a node lags behind: %s", s->address);
    return false;
}

bool rd_is_unhealthy(const struct rd_daemon *d, struct rd_diagnosis *out) {
    const struct rep_server *s;
    size_t count = rep_members(d->driver, &s);
    char names[RD_NAMES_SIZE];
    if (is_isolated(d, out))
        return true;
    rd_members_missing(d, names);
    if (names[0])
        return rd_diagnose(out, "not every configured node is a voter: %s", names);
    if (list(d, runs_twice, ", ", names))
        return rd_diagnose(out, "a node seems to be running twice: %s", names);
    if (list(d, is_unreachable, ", ", names))
        return rd_diagnose(out, "a node cannot be reached: %s", names);
    if (rd_members_are_changing(d, out))
        return true;
    if (rd_disk_is_full(d))
        return rd_diagnose(out, "this node's disk is full");
    for (size_t i = 0; i < count; i++)
        if (!rd_is_replica(d, s[i].address) && has_wrong_identity(d, &s[i], out))
            return true;
    if (d->leads && !d->ready)
        return rd_diagnose(out, "the leader is not ready yet");
    if (rd_health_is_behind(d->health))
        return rd_diagnose(out, "this node lags behind");
    for (size_t i = 0; i < count; i++)
        if (!rd_is_replica(d, s[i].address) && is_behind(d, &s[i], out))
            return true;
    return false;
}
