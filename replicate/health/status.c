/* status.c: status of this node and its cluster, for local tools. */
#include <stdio.h>
#include <string.h>

#include "libcore/base/buffer.h"
#include "libcore/os/calls.h"
#include "replicate/health/health.h"
#include "replicate/node/daemon_internal.h"

static const char *role_of(const struct rd_daemon *d) {
    return d->leads ? "leader" : d->leader ? "follower" : "candidate";
}

/* Puts the address of a peer, if it has one. */
static void put_address(const struct rd_daemon *d, size_t peer, const char *before, const char *after,
                        struct es_buffer *out) {
    char text[RD_ADDRESS_TEXT_SIZE];
    if (peer < d->book.count)
        es_buffer_printf(out, "%s%s%s", before, rd_address_print(&d->book.nodes[peer].address, text), after);
}

static void put_member(const struct rd_daemon *d, const struct rep_server *s, bool json, struct es_buffer *out) {
    uint64_t last = rep_next_index(d->driver) - 1;
    size_t peer = rd_member_peer(d, s->id);
    bool self = s->id == d->raft_id, known = d->leads && !self;
    uint64_t match = self ? last : 0;
    if (known)
        known = rep_match(d->driver, s->id, &match);
    bool up = self || (peer < d->book.count && rd_net_is_up(d->net, peer));
    const char *role = s->role == REP_VOTER ? "voter" : rd_is_replica(d, s->address) ? "replica" : "standby";
    if (json) {
        es_buffer_printf(out, "{\"name\":\"%s\",\"raft_id\":\"%016llx\",\"role\":\"%s\",\"self\":%s,\"connected\":%s",
                         s->address, (unsigned long long)s->id, role, self ? "true" : "false", up ? "true" : "false");
        if (known)
            es_buffer_printf(out, ",\"match\":%llu,\"lag\":%llu,\"lag_bytes\":%llu,\"queued_bytes\":%zu",
                             (unsigned long long)match, (unsigned long long)(last - match),
                             (unsigned long long)rd_log_behind(d->log, match),
                             peer < d->book.count ? rd_net_queued(d->net, peer) : 0);
        put_address(d, peer, ",\"address\":\"", "\"", out);
        es_buffer_printf(out, "}");
        return;
    }
    es_buffer_printf(out, "%-16s %-8s %-12s", s->address, self && rd_was_removed(d) ? "removed" : role,
                     self ? "this node"
                     : up ? "connected"
                          : "unreachable");
    if (known && match == 0 && !up) /* it has not answered this leader yet */
        es_buffer_printf(out, " progress unknown");
    else if (known)
        es_buffer_printf(out, " match %llu, lag %llu (%llu bytes)", (unsigned long long)match,
                         (unsigned long long)(last - match), (unsigned long long)rd_log_behind(d->log, match));
    put_address(d, peer, " at ", "", out);
}

/* Lists the configured nodes that should be members but are not. */
static void put_absent(const struct rd_daemon *d, bool json, struct es_buffer *out) {
    size_t count = 0;
    for (size_t i = 0; i < d->book.count; i++) {
        const char *name = d->book.nodes[i].name;
        if (rd_member_named(d, name) || rd_is_removed(d, name))
            continue;
        if (json) {
            es_buffer_printf(out, "%s\"%s\"", count++ ? "," : "", name);
            continue;
        }
        es_buffer_printf(out, "%-16s %-8s %-12s", name, "-", "not joined");
        put_address(d, i, " at ", "\n", out);
    }
}

static void put_invited(const struct rd_daemon *d, bool json, struct es_buffer *out) {
    uint64_t now = es_clock_us();
    size_t count = 0;
    for (size_t i = 0; i < d->roster.count; i++) {
        const struct rd_record *r = &d->roster.records[i];
        if (!rd_record_is_invited(r, now))
            continue;
        if (json)
            es_buffer_printf(out, "%s\"%s\"", count++ ? "," : "", r->name);
        else
            es_buffer_printf(out, "%-16s %-8s %-12s for another %llu min%s%s\n", r->name, "-", "invited",
                             (unsigned long long)((r->expires_us - now) / 60000000),
                             r->replaces[0] ? ", to replace " : "", r->replaces);
    }
}

static void put_members(const struct rd_daemon *d, bool json, const char *between, struct es_buffer *out) {
    const struct rep_server *s;
    size_t count = rep_members(d->driver, &s);
    for (size_t i = 0; i < count; i++) {
        if (i > 0)
            es_buffer_printf(out, "%s", between);
        put_member(d, &s[i], json, out);
    }
}

static void put_status(const struct rd_daemon *d, bool json, struct es_buffer *out) {
    struct rd_diagnosis why = {""};
    bool wrong = rd_is_unhealthy(d, &why);
    const char *leader = d->leader ? rd_member_name(d, d->leader) : "";
    unsigned long long term = rep_term(d->driver), commit = rep_committed(d->driver),
                       last = rep_next_index(d->driver) - 1;
    if (json) {
        es_buffer_printf(
            out, "{\"node\":\"%s\",\"role\":\"%s\",\"leader\":\"%s\",\"term\":%llu,\"commit\":%llu,\"last\":%llu,",
            d->config->node, role_of(d), leader, term, commit, last);
        es_buffer_printf(out, "\"healthy\":%s,\"trouble\":\"%s\",\"members\":[", wrong ? "false" : "true", why.text);
        put_members(d, true, ",", out);
        es_buffer_printf(out, "],\"not_joined\":[");
        put_absent(d, true, out);
        es_buffer_printf(out, "],\"invited\":[");
        put_invited(d, true, out);
        es_buffer_printf(out, "],\"finalized\":%s}\n", d->roster.finalized ? "true" : "false");
        return;
    }
    es_buffer_printf(out, "node %s: %s, leader %s, term %llu, commit %llu, last %llu\n", d->config->node,
                     rd_was_removed(d) && !d->leads ? "removed" : role_of(d), d->leader ? leader : "none", term, commit,
                     last);
    es_buffer_printf(out, "%s%s\n", wrong ? "not healthy: " : "healthy", why.text);
    put_members(d, false, "\n", out);
    es_buffer_printf(out, "\n");
    put_absent(d, false, out);
    put_invited(d, false, out);
    if (d->cluster.formed && !d->roster.finalized)
        es_buffer_printf(
            out, "the upgrade is not finalized; once every node runs this version, run esdb-cluster finalize\n");
}

static int transfer(struct rd_daemon *d, const char *name, struct es_buffer *out) {
    const struct rep_server *s = rd_member_named(d, name);
    struct rd_diagnosis why;
    if (d->leader == 0 || rd_was_removed(d)) {
        rd_explain(d, &why);
        es_buffer_printf(out, "%s", why.text);
        return ESDB_EUNAVAILABLE;
    }
    if (!s || s->role != REP_VOTER) {
        es_buffer_printf(out, "%s is not a voter of this store (see esdb-cluster members)", name);
        return ESDB_EUSAGE;
    }
    if (s->id == d->leader) {
        es_buffer_printf(out, "%s is already the leader\n", name);
        return 0;
    }
    size_t peer = rd_member_peer(d, s->id);
    if (d->leads && (peer == d->book.count || !rd_net_is_up(d->net, peer))) {
        es_buffer_printf(out, "cannot transfer leadership: %s cannot be reached", name);
        return ESDB_EUNAVAILABLE;
    }
    size_t leader = rd_member_peer(d, d->leader);
    if (!d->leads && leader < d->book.count && rd_net_is_up(d->net, leader) &&
        rd_net_version(d->net, leader) < RD_VERSION_MEMBERS) { /* it would close the connection */
        es_buffer_printf(out, "the leader, %s, runs an earlier version; run this command there",
                         d->book.nodes[leader].name);
        return ESDB_EUNAVAILABLE;
    }
    if (d->leads ? rd_transfer(d, s->id) == 0 : rd_send_number(d, leader, RD_TRANSFER, s->id))
        return 0;
    es_buffer_printf(out, "cannot transfer leadership now: %s",
                     d->leads ? "a change is in progress" : "the leader cannot be reached");
    return ESDB_EUNAVAILABLE;
}

/* For esdb-httpd, callers of esdb_cluster_ask, and the tools of version 0.1. */
static int answer_health(const struct rd_daemon *d, struct es_buffer *out) {
    struct rd_diagnosis why = {""};
    bool unhealthy = rd_is_unhealthy(d, &why);
    es_buffer_printf(out, "%s", unhealthy ? why.text : "healthy");
    return unhealthy ? ESDB_EUNAVAILABLE : 0;
}

/* As /health/ready does. */
static int answer_ready(const struct rd_daemon *d, struct es_buffer *out) {
    const char *why;
    if (!rd_health_is_ready(d->health, &why)) {
        es_buffer_printf(out, "this node %s", why);
        return ESDB_EUNAVAILABLE;
    }
    es_buffer_printf(out, "ready");
    return 0;
}

int rd_status_answer(struct rd_daemon *d, const char *question, struct es_buffer *out) {
    rd_cluster_events_read(d); /* the client may have appended one a moment ago */
    if (strcmp(question, "status") == 0 || strcmp(question, "status json") == 0) {
        put_status(d, question[6] != '\0', out);
        return 0;
    }
    if (strcmp(question, "members") == 0 || strcmp(question, "members json") == 0) {
        put_members(d, question[7] != '\0', "\n", out);
        es_buffer_printf(out, "\n");
        return 0;
    }
    if (strcmp(question, "leader") == 0 || strcmp(question, "leader json") == 0) {
        es_buffer_printf(out, question[6] ? "{\"term\":%llu,\"leader\":\"%s\"}\n" : "term %llu leader %s\n",
                         (unsigned long long)rep_term(d->driver),
                         d->leader     ? rd_member_name(d, d->leader)
                         : question[6] ? ""
                                       : "none");
        return 0;
    }
    if (strcmp(question, "health") == 0)
        return answer_health(d, out);
    if (strcmp(question, "ready") == 0)
        return answer_ready(d, out);
    if (strncmp(question, "transfer ", 9) == 0)
        return transfer(d, question + 9, out);
    return rd_proposal_answer(d, question, out);
}
