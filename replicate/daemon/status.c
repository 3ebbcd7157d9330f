/* status.c: status of this node and its cluster, for local tools. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "libcore/base/error.h"
#include "replicate/daemon/daemon_internal.h"

#define SILENT_MS 1000u /* a leader hears from every node after each heartbeat, */
#define SILENT_BEATS 4u /* though some may take longer */

__attribute__((format(printf, 2, 3))) static void put(struct es_buffer *out, const char *format, ...) {
    char text[512];
    va_list args;
    va_start(args, format);
    int n = vsnprintf(text, sizeof text, format, args);
    va_end(args);
    es_buffer_add(out, text, n < 0 ? 0 : (size_t)n < sizeof text ? (size_t)n : sizeof text - 1);
}

static const char *role_of(const struct rd_daemon *d) {
    return d->leads ? "leader" : d->leader ? "follower" : "candidate";
}

/* Of a voter: whether the connected node is the one with this raft id. */
static const char *missing(const struct rd_daemon *d, const struct rep_server *s) {
    size_t at = rd_member_peer(d, s->id);
    if (at == d->config->peer_count || s->id == d->raft_id || d->peers[at].raft_id == s->id)
        return NULL;
    return d->peers[at].raft_id ? "a node came back without its store, and is being replaced"
                                : "a node cannot be reached";
}

const char *rd_trouble(const struct rd_daemon *d) {
    const struct rep_server *s;
    size_t count = rep_members(d->driver, &s), voters = 0;
    size_t nodes = rd_members_wanted(d);
    for (size_t i = 0; i < count; i++)
        voters += s[i].role == REP_VOTER;
    if (d->leader == 0)
        return rd_is_removed(d, d->config->node)
                   ? "this node was removed (add it again with esdb-cluster add on another node)"
                   : "there is no leader";
    if (voters < nodes)
        return "not every configured node is a voter";
    for (size_t i = 0; i < d->config->peer_count; i++)
        if (i != d->config->self && !rd_is_removed(d, d->config->peers[i].name) && !rd_net_is_up(d->net, i))
            return "a node cannot be reached";
    if (rd_disk_is_full(d))
        return "this node's disk is full";
    for (size_t i = 0; i < count; i++)
        if (missing(d, &s[i]))
            return missing(d, &s[i]);
    if (!d->leads)
        return NULL; /* only the leader knows the progress of the others */
    if (!d->ready)
        return "the leader is not ready yet";
    uint64_t committed = rep_committed(d->driver), beats = SILENT_BEATS * d->config->heartbeat_ms;
    uint64_t silent = beats > SILENT_MS ? beats : SILENT_MS;
    for (size_t i = 0; i < count; i++) {
        uint64_t match = 0;
        size_t at = rd_member_peer(d, s[i].id);
        const struct rd_peer *p = at < d->config->peer_count && s[i].id != d->raft_id ? &d->peers[at] : NULL;
        if (p && rd_now(d) - p->heard > silent)
            return "a node is not responding";
        if (s[i].id != d->raft_id && (!rep_match(d->driver, s[i].id, &match) || match < committed))
            return "a node lags behind";
    }
    return NULL;
}

static void put_member(const struct rd_daemon *d, const struct rep_server *s, bool json, struct es_buffer *out) {
    uint64_t last = rep_next_index(d->driver) - 1;
    size_t peer = rd_member_peer(d, s->id);
    bool self = s->id == d->raft_id, known = d->leads && !self;
    uint64_t match = self ? last : 0;
    if (known)
        known = rep_match(d->driver, s->id, &match);
    bool up = self || (peer < d->config->peer_count && rd_net_is_up(d->net, peer));
    const char *role = s->role == REP_VOTER ? "voter" : "standby";
    if (json) {
        put(out, "{\"name\":\"%s\",\"raft_id\":\"%016llx\",\"role\":\"%s\",\"self\":%s,\"connected\":%s", s->address,
            (unsigned long long)s->id, role, self ? "true" : "false", up ? "true" : "false");
        if (known)
            put(out, ",\"match\":%llu,\"lag\":%llu,\"lag_bytes\":%llu,\"queued_bytes\":%zu", (unsigned long long)match,
                (unsigned long long)(last - match), (unsigned long long)rd_log_behind(d->log, match),
                peer < d->config->peer_count ? rd_net_queued(d->net, peer) : 0);
        put(out, "}");
        return;
    }
    put(out, "%-16s %-8s %-12s", s->address, role, self ? "this node" : up ? "connected" : "unreachable");
    if (known)
        put(out, " match %llu, lag %llu (%llu bytes)", (unsigned long long)match, (unsigned long long)(last - match),
            (unsigned long long)rd_log_behind(d->log, match));
}

static void put_members(const struct rd_daemon *d, bool json, const char *between, struct es_buffer *out) {
    const struct rep_server *s;
    size_t count = rep_members(d->driver, &s);
    for (size_t i = 0; i < count; i++) {
        if (i > 0)
            put(out, "%s", between);
        put_member(d, &s[i], json, out);
    }
}

static void put_status(const struct rd_daemon *d, bool json, struct es_buffer *out) {
    const char *wrong = rd_trouble(d), *leader = d->leader ? rd_member_name(d, d->leader) : "";
    unsigned long long term = rep_term(d->driver), commit = rep_committed(d->driver),
                       last = rep_next_index(d->driver) - 1;
    if (json) {
        put(out, "{\"node\":\"%s\",\"role\":\"%s\",\"leader\":\"%s\",\"term\":%llu,\"commit\":%llu,\"last\":%llu,",
            d->config->node, role_of(d), leader, term, commit, last);
        put(out, "\"healthy\":%s,\"trouble\":\"%s\",\"members\":[", wrong ? "false" : "true", wrong ? wrong : "");
        put_members(d, true, ",", out);
        put(out, "]}\n");
        return;
    }
    put(out, "node %s: %s, leader %s, term %llu, commit %llu, last %llu\n", d->config->node, role_of(d),
        d->leader ? leader : "none", term, commit, last);
    put(out, "%s%s\n", wrong ? "not healthy: " : "healthy", wrong ? wrong : "");
    put_members(d, false, "\n", out);
    put(out, "\n");
}

static int transfer(struct rd_daemon *d, const char *name, struct es_buffer *out) {
    const struct rep_server *s;
    size_t count = rep_members(d->driver, &s);
    uint64_t id = 0;
    for (size_t i = 0; i < count; i++)
        if (strcmp(s[i].address, name) == 0 && s[i].role == REP_VOTER)
            id = s[i].id;
    if (!d->leads) {
        put(out, "%s is not the leader; ask %s", d->config->node,
            d->leader ? rd_member_name(d, d->leader) : "again later");
        return ESDB_EUNAVAILABLE;
    }
    if (id == 0 || id == d->raft_id) {
        put(out, id ? "%s is already the leader\n" : "%s is not a voter of this store", name);
        return id ? 0 : ESDB_EUSAGE;
    }
    int rc = rep_transfer(d->driver, rd_now(d), id);
    if (rc != 0)
        put(out, "cannot transfer leadership now: %s",
            rc == REP_EREFUSED ? rep_error(d->driver) : "a change is in progress");
    rd_daemon_act(d, rc == REP_EREFUSED || rc == REP_ENOTLEADER || rc == REP_EBUSY ? 0 : rc);
    return rc == 0 ? 0 : ESDB_EUNAVAILABLE;
}

/* Returns "voter", "standby" or "no member" for a configured node or a member. */
static int put_node(const struct rd_daemon *d, const char *name, struct es_buffer *out) {
    const struct rep_server *s;
    size_t count = rep_members(d->driver, &s);
    bool known = strcmp(d->config->node, name) == 0;
    for (size_t i = 0; i < count; i++)
        if (strcmp(s[i].address, name) == 0) {
            bool left = d->leader == 0 && s[i].id == d->raft_id && rd_is_removed(d, name);
            put(out, "%s%s", s[i].role == REP_VOTER ? "voter" : "standby",
                left ? ", according to its own knowledge (ask another node)" : "");
            return 0;
        }
    for (size_t i = 0; i < d->config->peer_count; i++)
        known = known || strcmp(d->config->peers[i].name, name) == 0;
    put(out, known ? "no member" : "%s: no such node in the configuration", name);
    return known ? 0 : ESDB_EUSAGE;
}

/* One node must remain. */
static int may_leave(const struct rd_daemon *d, const char *name, struct es_buffer *out) {
    size_t begin = out->len;
    const struct rep_server *s;
    int rc = put_node(d, name, out);
    /* Check members first: this node may learn of a requested change a moment later. */
    if (rc < 0 || rep_members(d->driver, &s) != 1 || strcmp(s[0].address, name) != 0 || rd_members_wanted(d) > 1)
        return rc;
    out->len = begin;
    put(out, "%s is the last node of this store and cannot be removed", name);
    return ESDB_EUSAGE;
}

int rd_status_answer(struct rd_daemon *d, const char *question, struct es_buffer *out) {
    if (strcmp(question, "status") == 0 || strcmp(question, "status json") == 0) {
        put_status(d, question[6] != '\0', out);
        return 0;
    }
    if (strcmp(question, "members") == 0 || strcmp(question, "members json") == 0) {
        put_members(d, question[7] != '\0', "\n", out);
        put(out, "\n");
        return 0;
    }
    if (strncmp(question, "node ", 5) == 0)
        return put_node(d, question + 5, out);
    if (strncmp(question, "leave ", 6) == 0)
        return may_leave(d, question + 6, out);
    if (strcmp(question, "leader") == 0 || strcmp(question, "leader json") == 0) {
        put(out, question[6] ? "{\"term\":%llu,\"leader\":\"%s\"}\n" : "term %llu leader %s\n",
            (unsigned long long)rep_term(d->driver),
            d->leader     ? rd_member_name(d, d->leader)
            : question[6] ? ""
                          : "none");
        return 0;
    }
    if (strncmp(question, "transfer ", 9) == 0)
        return transfer(d, question + 9, out);
    put(out, "unknown question");
    return ESDB_EUSAGE;
}
