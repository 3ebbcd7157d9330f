/* status.c: status of this node and its cluster, for local tools. */
#include <inttypes.h>
#include <string.h>

#include "libcore/os/calls.h"
#include "replicate/health/health.h"

/* What this node knows about a member. Only the leader knows the progress of the others. */
struct member {
    size_t peer;
    bool self, connected, has_progress;
    unsigned long long match, lag, lag_bytes;
};

static struct member examine(const struct rd_members *m, const struct rep_server *s) {
    struct member out = {.peer = rd_member_peer(m, s->id), .self = s->id == m->host->raft_id};
    uint64_t match = 0;
    out.connected = out.self || rd_net_is_up(m->net, out.peer);
    out.has_progress = m->host->leads && !out.self && rep_match(m->host->driver, s->id, &match);
    out.match = match;
    out.lag = rep_next_index(m->host->driver) - 1 - match;
    out.lag_bytes = out.has_progress ? rd_log_behind(m->host->log, match) : 0;
    return out;
}

/* It is configured and should be a member, but is none. */
static bool is_absent(const struct rd_members *m, size_t peer) {
    return !rd_member_named(m, m->book.nodes[peer].name) && !rd_is_removed(m, m->book.nodes[peer].name);
}

/* ---- as JSON ---- */

static void put_member(const struct rd_members *m, const struct rep_server *s, struct es_buffer *out) {
    const struct member it = examine(m, s);
    char address[RD_ADDRESS_TEXT_SIZE];
    es_put_object(out, NULL);
    es_put_string(out, "name", s->address);
    es_put_formatted(out, "raft_id", "%016llx", (unsigned long long)s->id);
    es_put_string(out, "role", rd_member_role(m, s));
    es_put_bool(out, "self", it.self);
    es_put_bool(out, "connected", it.connected);
    const bool is_older = it.connected && !it.self && rd_net_version(m->net, it.peer) < RD_VERSION_MAX;
    if (it.connected)
        es_put_bool(out, "older_version", is_older);
    if (it.self || is_older) /* any other member may know a later version than the one that it speaks with this node */
        es_put_number(out, "protocol", it.self ? RD_VERSION_MAX : rd_net_version(m->net, it.peer));
    if (it.has_progress) {
        es_put_number(out, "match", it.match);
        es_put_number(out, "lag", it.lag);
        es_put_number(out, "lag_bytes", it.lag_bytes);
        es_put_number(out, "queued_bytes", it.connected ? rd_net_queued(m->net, it.peer) : 0);
    }
    if (it.peer < m->book.count)
        es_put_string(out, "address", rd_address_print(&m->book.nodes[it.peer].address, address));
    es_put_end(out);
}

static void put_status(const struct rd_health *h, struct es_buffer *out) {
    const struct rd_host *host = h->host;
    const struct rd_members *m = h->members;
    const struct rep_server *s;
    size_t count = rep_members(host->driver, &s);
    struct rd_diagnosis why = {""};
    es_put_object(out, NULL);
    es_put_string(out, "node", host->config->node);
    es_put_string(out, "role", rd_own_role(host));
    es_put_string(out, "leader", rd_leader_name(m, ""));
    es_put_number(out, "term", rep_term(host->driver));
    es_put_number(out, "commit", rep_committed(host->driver));
    es_put_number(out, "last", rep_next_index(host->driver) - 1);
    es_put_bool(out, "healthy", !rd_is_unhealthy(h, &why));
    es_put_string(out, "trouble", why.text);
    es_put_array(out, "members");
    for (size_t i = 0; i < count; i++)
        put_member(m, &s[i], out);
    es_put_array_end(out);
    es_put_array(out, "not_joined");
    for (size_t i = 0; i < m->book.count; i++)
        if (is_absent(m, i))
            es_put_string(out, NULL, m->book.nodes[i].name);
    es_put_array_end(out);
    es_put_array(out, "invited");
    for (size_t i = 0; i < m->roster.count; i++)
        if (rd_record_is_invited(&m->roster.records[i], es_clock_us()))
            es_put_string(out, NULL, m->roster.records[i].name);
    es_put_array_end(out);
    es_put_bool(out, "finalized", m->roster.finalized);
    es_put_end(out);
    es_buffer_add_string(out, "\n");
}

static void put_leader(const struct rd_members *m, struct es_buffer *out) {
    es_put_object(out, NULL);
    es_put_number(out, "term", rep_term(m->host->driver));
    es_put_string(out, "leader", rd_leader_name(m, ""));
    es_put_end(out);
    es_buffer_add_string(out, "\n");
}

/* ---- for people ---- */

#define COLUMNS "%-16s %-8s %-12s"

static void print_member(const struct rd_members *m, const struct rep_server *s, struct es_buffer *out) {
    const struct member it = examine(m, s);
    const char *connection = it.connected ? "connected" : "unreachable";
    char address[RD_ADDRESS_TEXT_SIZE];
    es_buffer_printf(out, COLUMNS, s->address, it.self && rd_was_removed(m) ? "removed" : rd_member_role(m, s),
                     it.self ? "this node" : connection);
    if (it.has_progress && it.match == 0 && !it.connected) /* it has not answered this leader yet */
        es_buffer_printf(out, " progress unknown");
    else if (it.has_progress)
        es_buffer_printf(out, " match %llu, lag %llu (%llu bytes)", it.match, it.lag, it.lag_bytes);
    if (it.peer < m->book.count)
        es_buffer_printf(out, " at %s", rd_address_print(&m->book.nodes[it.peer].address, address));
}

/* Prints a line for each member, or an empty one. */
static void print_members(const struct rd_members *m, bool json, struct es_buffer *out) {
    const struct rep_server *s;
    size_t count = rep_members(m->host->driver, &s);
    for (size_t i = 0; i < count; i++) {
        es_buffer_add_string(out, i > 0 ? "\n" : "");
        (json ? put_member : print_member)(m, &s[i], out);
    }
    es_buffer_add_string(out, "\n");
}

static void print_status(const struct rd_health *h, struct es_buffer *out) {
    const struct rd_host *host = h->host;
    const struct rd_members *m = h->members;
    struct rd_diagnosis why = {""};
    bool wrong = rd_is_unhealthy(h, &why);
    char address[RD_ADDRESS_TEXT_SIZE];
    uint64_t now = es_clock_us();
    es_buffer_printf(out, "node %s: %s, leader %s, term %" PRIu64 ", commit %" PRIu64 ", last %" PRIu64 "\n",
                     host->config->node, rd_was_removed(m) && !host->leads ? "removed" : rd_own_role(host),
                     rd_leader_name(m, "none"), rep_term(host->driver), rep_committed(host->driver),
                     rep_next_index(host->driver) - 1);
    es_buffer_printf(out, "%s%s\n", wrong ? "not healthy: " : "healthy", why.text);
    print_members(m, false, out);
    for (size_t i = 0; i < m->book.count; i++)
        if (is_absent(m, i))
            es_buffer_printf(out, COLUMNS " at %s\n", m->book.nodes[i].name, "-", "not joined",
                             rd_address_print(&m->book.nodes[i].address, address));
    for (const struct rd_record *r = m->roster.records; r < m->roster.records + m->roster.count; r++)
        if (rd_record_is_invited(r, now))
            es_buffer_printf(out, COLUMNS " for another %" PRIu64 " min%s%s\n", r->name, "-", "invited",
                             (r->expires_us - now) / 60000000, r->replaces[0] ? ", to replace " : "", r->replaces);
    if (m->cluster.formed && !m->roster.finalized)
        es_buffer_printf(
            out, "the upgrade is not finalized; once every node runs this version, run esdb-cluster finalize\n");
}

/* ---- questions ---- */

static int transfer(struct rd_members *m, const char *name, struct es_buffer *out) {
    const struct rep_server *s = rd_member_named(m, name);
    struct rd_diagnosis why;
    if (m->host->leader == 0 || rd_was_removed(m)) {
        rd_explain(m, &why);
        es_buffer_printf(out, "%s", why.text);
        return ESDB_EUNAVAILABLE;
    }
    if (!s || s->role != REP_VOTER) {
        es_buffer_printf(out, "%s is not a voter of this store (see esdb-cluster members)", name);
        return ESDB_EUSAGE;
    }
    if (s->id == m->host->leader) {
        es_buffer_printf(out, "%s is already the leader\n", name);
        return 0;
    }
    size_t peer = rd_member_peer(m, s->id);
    if (m->host->leads && (!rd_net_is_up(m->net, peer))) {
        es_buffer_printf(out, "cannot transfer leadership: %s cannot be reached", name);
        return ESDB_EUNAVAILABLE;
    }
    size_t leader = rd_member_peer(m, m->host->leader);
    if (m->host->leads ? rd_transfer(m, s->id) == 0 : rd_net_send_number(m->net, leader, RD_TRANSFER, s->id))
        return 0;
    es_buffer_printf(out, "cannot transfer leadership now: %s",
                     m->host->leads ? "a change is in progress" : "the leader cannot be reached");
    return ESDB_EUNAVAILABLE;
}

/* For esdb-httpd and callers of esdb_cluster_ask. */
static int answer_health(const struct rd_health *h, struct es_buffer *out) {
    struct rd_diagnosis why = {""};
    bool unhealthy = rd_is_unhealthy(h, &why);
    es_buffer_printf(out, "%s", unhealthy ? why.text : "healthy");
    return unhealthy ? ESDB_EUNAVAILABLE : 0;
}

/* As /health/ready does. */
static int answer_ready(const struct rd_health *h, struct es_buffer *out) {
    const char *why;
    if (!rd_health_is_ready(h, &why)) {
        es_buffer_printf(out, "this node %s", why);
        return ESDB_EUNAVAILABLE;
    }
    es_buffer_printf(out, "ready");
    return 0;
}

int rd_status_answer(struct rd_health *h, const char *question, struct es_buffer *out) {
    struct rd_members *m = h->members;
    rd_cluster_events_read(m); /* the client may have appended one a moment ago */
    if (strcmp(question, "health") == 0)
        return answer_health(h, out);
    if (strcmp(question, "ready") == 0)
        return answer_ready(h, out);
    if (fmt_begins(question, "transfer "))
        return transfer(m, question + 9, out);
    if (strcmp(question, "status") == 0)
        print_status(h, out);
    else if (strcmp(question, "status json") == 0)
        put_status(h, out);
    else if (strcmp(question, "members") == 0 || strcmp(question, "members json") == 0)
        print_members(m, strcmp(question, "members") != 0, out);
    else if (strcmp(question, "leader") == 0)
        es_buffer_printf(out, "term %" PRIu64 " leader %s\n", rep_term(h->host->driver), rd_leader_name(m, "none"));
    else if (strcmp(question, "leader json") == 0)
        put_leader(m, out);
    else
        return rd_proposal_answer(m, question, out);
    return 0;
}
