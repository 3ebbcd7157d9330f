/* recovery.c: --recover, for a cluster that has lost its majority for good.
 *
 * The survivor with the newest log keeps all of it, and becomes the only voter of a new incarnation. Its roster names
 * the incarnation that it supersedes, so that every node of the old one stops when they meet (contacts.c).
 *
 * The roster is saved first. After a crash at any later step, it tells the next --recover to finish without asking the
 * others again, and keeps the daemon from starting without that option. */
#include <string.h>

#include "format/system_streams.h"
#include "libcore/base/error.h"
#include "replicate/common/name_list.h"
#include "replicate/discovery/sightings.h"
#include "replicate/net/call.h"
#include "replicate/node/daemon_internal.h"

/* Where a node's log ends. */
struct log_end {
    uint64_t incarnation; /* 0: it has no store */
    uint64_t term, index;
    bool has_leader;
    bool needs_caller; /* no majority of its voters would have a store without the node that asks */
};

static struct log_end own_end(const struct rd_daemon *d) {
    const struct rd_log_about about = rd_log_about(d->log);
    struct rep_frame last = {0};
    if (d->log)
        rd_log_look(d->log, about.last, &last);
    return (struct log_end){.incarnation = about.incarnation, .term = last.term, .index = about.last};
}

int rd_recovery_describe_log(const struct rd_daemon *d, size_t caller, struct es_buffer *reply) {
    const struct log_end end = own_end(d);
    bool has_leader = d->leader != 0 && rd_peer_responds(d, rd_member_peer(d, d->leader));
    bool needs_caller =
        d->left_in == 0 && rd_majority_has_stores(d, d->book.count) && !rd_majority_has_stores(d, caller);
    es_put_object(reply, NULL);
    es_put_number(reply, "incarnation", end.incarnation);
    es_put_number(reply, "term", end.term);
    es_put_number(reply, "index", end.index);
    es_put_bool(reply, "has_leader", has_leader);
    es_put_bool(reply, "needs_caller", needs_caller);
    es_put_end(reply);
    return 0;
}

/* ---- checks ---- */

static bool is_lost(const struct rd_daemon *d, const char *name) {
    return rd_name_list_has(d->options->without, name);
}

static int check_names(struct rd_daemon *d) {
    char name[RD_LISTED_NAME_SIZE];
    for (const char *list = d->options->without; rd_name_list_next(&list, name);) {
        size_t peer = rd_book_find(&d->book, name);
        if (peer == d->book.count || peer == d->book.self)
            return es_fail(d->err, ESDB_EUSAGE,
                           "--without: '%s' is %s; name the lost nodes, and run this on a survivor", name,
                           peer == d->book.self ? "this node" : "not a node of this cluster");
    }
    return 0;
}

static int ask_at(const struct rd_daemon *d, const struct rd_node *node, const struct rd_address *address,
                  struct rd_reply *reply) {
    return rd_call(d->options->self, d->config->store_id, node->public_key, address, "log",
                   d->config->handshake_timeout_ms, reply);
}

/* Tries each known address. Returns the code of the reply. */
static int ask(const struct rd_daemon *d, const struct rd_node *node, struct rd_reply *reply) {
    int rc = 0;
    reply->reached = false;
    for (size_t i = 0; i <= node->hint_count && !reply->reached; i++)
        rc = ask_at(d, node, rd_node_address(node, i), reply);
    return rc;
}

/* Whatever accepts a connection must prove to be a node that is not lost; the book then has that address first.
 * Anything else may be a lost node that hangs, or that has removed or forgotten this one. */
static int check_address(struct rd_daemon *d, const struct rd_address *address, const char *whose) {
    char text[RD_ADDRESS_TEXT_SIZE];
    struct rd_reply reply;
    for (size_t i = 0; i < d->book.count; i++) {
        struct rd_node *node = &d->book.nodes[i];
        if (i == d->book.self)
            continue;
        ask_at(d, node, address, &reply);
        if (!reply.accepted)
            return 0;
        if (!reply.reached)
            continue;
        if (is_lost(d, node->name))
            return es_fail(d->err, ESDB_EUSAGE,
                           "%s answers, so it is not lost; leave it out of --without, or stop its esdb-raftd for good",
                           node->name);
        rd_node_prefer_address(node, address);
        return 0;
    }
    return es_fail(d->err, ESDB_EUSAGE,
                   "something answers at %s, an address of %s, but hangs or refuses this node's key, so it may belong "
                   "to a running cluster. Run esdb-cluster check there; to recover anyway, stop it for good",
                   rd_address_print(address, text), whose);
}

static int check_lost(struct rd_daemon *d, const struct rd_node *node) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && i <= node->hint_count; i++)
        rc = check_address(d, rd_node_address(node, i), node->name);
    return rc;
}

/* Nodes may have moved since this one last ran. */
static int check_discovered(struct rd_daemon *d) {
    struct rd_sightings seen;
    int rc = rd_sightings_collect(d->config, &seen, d->err);
    if (seen.failure[0])
        rd_say(d, "discovery: cannot resolve %s; looking for nodes at the other addresses only", seen.failure);
    for (size_t i = 0; rc == 0 && i < seen.count; i++)
        rc = check_address(d, &seen.at[i], "discovery");
    return rc;
}

static bool parse_end(const char *reply, struct log_end *out) {
    char room[RD_ROSTER_TEXT_MAX];
    const struct esdb_text object = rd_json_object(fmt_text(reply), room);
    out->has_leader = rd_json_is_true(object, "has_leader");
    out->needs_caller = rd_json_is_true(object, "needs_caller");
    return rd_json_number(object, "incarnation", &out->incarnation) && rd_json_number(object, "term", &out->term) &&
           rd_json_number(object, "index", &out->index);
}

static int check_survivor(struct rd_daemon *d, const struct rd_node *node) {
    const struct log_end own = own_end(d);
    struct log_end end;
    struct rd_reply reply;
    if (ask(d, node, &reply) < 0 || !parse_end(reply.text, &end))
        return es_fail(d->err, ESDB_EUNAVAILABLE,
                       "cannot compare logs with %s: %.100s. Start this version of esdb-raftd there, or add it to "
                       "--without if it is lost too",
                       node->name, reply.text);
    if (end.incarnation != 0 && end.incarnation != own.incarnation)
        return es_fail(d->err, ESDB_EUSAGE,
                       "%s already has another incarnation of this store; to follow it, run esdb-raftd --rejoin here",
                       node->name);
    if (end.has_leader)
        return es_fail(d->err, ESDB_EUSAGE,
                       "%s has a leader, so there is nothing to recover; start this node without --recover, and run "
                       "esdb-cluster remove for each lost node",
                       node->name);
    if (end.term > own.term || (end.term == own.term && end.index > own.index))
        return es_fail(d->err, ESDB_EUSAGE,
                       "%s has a newer log (term %llu, frame %llu) than this node (term %llu, frame %llu); start this "
                       "node without --recover, and recover on %s",
                       node->name, (unsigned long long)end.term, (unsigned long long)end.index,
                       (unsigned long long)own.term, (unsigned long long)own.index, node->name);
    return 0;
}

/* A node that was asked to leave votes and receives frames until raft's membership changes. */
static int check_majority_is_lost(struct rd_daemon *d, const struct rep_server *s, size_t count) {
    size_t voters = 0, left = 0;
    for (size_t i = 0; i < count; i++) {
        voters += s[i].role == REP_VOTER;
        left += s[i].role == REP_VOTER && !is_lost(d, s[i].address);
    }
    if (left <= voters / 2)
        return 0;
    if (left == voters)
        return es_fail(d->err, ESDB_EUSAGE,
                       "--without names no voter, so there is nothing to recover; start this node without --recover");
    return es_fail(d->err, ESDB_EUSAGE,
                   "%zu of the %zu voters remain, which is a majority; start them without --recover, and run "
                   "esdb-cluster remove for each lost node. If more are lost, name them all in --without",
                   left, voters);
}

static bool is_among(const struct rep_server *s, size_t count, const char *name) {
    for (size_t i = 0; i < count; i++)
        if (strcmp(s[i].address, name) == 0)
            return true;
    return false;
}

static int check_survivors(struct rd_daemon *d, const struct rep_server *s, size_t count) {
    int rc = 0;
    for (size_t i = 0; i < count; i++)
        if (rd_book_find(&d->book, s[i].address) == d->book.count)
            return es_fail(d->err, ESDB_EUSAGE,
                           "%s is a member, but its address and key are unknown here; add it to peers in %s",
                           s[i].address, d->options->config_file);
    for (size_t i = 0; rc == 0 && i < d->book.count; i++) {
        const char *name = d->book.nodes[i].name;
        if (i != d->book.self && !is_lost(d, name) && (is_among(s, count, name) || !rd_is_removed(d, name)))
            rc = check_survivor(d, &d->book.nodes[i]);
    }
    return rc;
}

static int check(struct rd_daemon *d) {
    struct rep_server s[REP_SERVERS_MAX];
    size_t count = rd_log_members(d->log, s);
    int rc = check_names(d);
    for (size_t i = 0; rc == 0 && i < d->book.count; i++)
        if (is_lost(d, d->book.nodes[i].name))
            rc = check_lost(d, &d->book.nodes[i]);
    if (rc == 0)
        rc = check_discovered(d);
    if (rc == 0)
        rc = check_majority_is_lost(d, s, count);
    return rc == 0 ? check_survivors(d, s, count) : rc;
}

/* A node that does not answer has no say: --rejoin must work while the others are down, too. */
int rd_recovery_check_rejoin(struct rd_daemon *d) {
    enum rd_store_state state;
    uint64_t incarnation;
    int rc = 0;
    if (rd_store_look_at(d->options->store, &state, &incarnation, NULL) < 0 || state != RD_STORE_REPLICATED)
        return 0;
    rd_contacts_open(d);
    for (size_t i = 0; rc == 0 && i < d->book.count; i++) {
        const struct rd_node *node = &d->book.nodes[i];
        struct log_end end;
        struct rd_reply reply;
        if (i == d->book.self || ask(d, node, &reply) < 0 || !parse_end(reply.text, &end) ||
            end.incarnation != incarnation || !end.needs_caller)
            continue;
        rc = es_fail(d->err, ESDB_EUNAVAILABLE,
                     "--rejoin would leave %s without a majority for good, since it needs this node's vote. Start this "
                     "node without --rejoin. If its store is unusable, restart %s with --recover --without %s; to "
                     "discard both stores, stop %s first",
                     node->name, node->name, d->config->node, node->name);
    }
    d->book = (struct rd_book){0};
    return rc;
}

/* ---- the new incarnation ---- */

static int supersede(struct rd_daemon *d) {
    struct rd_roster roster;
    rd_contacts_full_roster(d, &roster);
    for (size_t i = 0; i < roster.count; i++) {
        struct rd_record *r = &roster.records[i];
        if (r->invitation == RD_INVITATION_OPEN)
            r->invitation = RD_INVITATION_REVOKED;
        if (strcmp(r->name, d->config->node) == 0)
            r->replica = r->removed = false;
        r->removed = r->removed || is_lost(d, r->name);
        r->replaces[0] = '\0';
    }
    roster.supersedes = roster.incarnation;
    roster.version = 0;
    roster.finalized = true;
    memcpy(roster.recovered_by, d->config->node, sizeof roster.recovered_by);
    int rc = rd_store_new_incarnation(&roster.incarnation, d->err);
    if (rc == 0)
        rc = rd_roster_save(d->options->store, RD_BOOK_FILE, &roster, d->err);
    d->roster = roster;
    return rc;
}

static int decide(struct rd_daemon *d) {
    if (!rd_cluster_events_read(d))
        return es_fail(d->err, ESDB_ECORRUPT,
                       "%s: cannot read " FMT_CLUSTER_STREAM "; run esdb-verify, or recover on another node",
                       d->options->store);
    rd_contacts_open(d);
    int rc = check(d);
    return rc < 0 ? rc : supersede(d);
}

static void explain(struct rd_daemon *d) {
    const struct rd_log_about about = rd_log_about(d->log);
    rd_say(d,
           "recovering without %s. The whole log is kept, up to frame %llu; %llu of these frames were not known to be "
           "committed, and may hold appends that were never acknowledged. Acknowledged events that only the lost "
           "nodes had are gone, and their positions will be used again",
           d->options->without, (unsigned long long)about.last, (unsigned long long)(about.last - about.committed));
    rd_say(d, "next, start this node without --recover from now on, and run esdb-raftd --rejoin on each other "
              "survivor. Never start the lost nodes with their old stores");
}

bool rd_recovery_is_unfinished(const struct rd_daemon *d) {
    struct rep_server s[REP_SERVERS_MAX];
    const struct rd_log_about about = rd_log_about(d->log);
    return strcmp(d->roster.recovered_by, d->config->node) == 0 && d->roster.version == 0 &&
           d->roster.incarnation == about.incarnation && (rd_log_members(d->log, s) != 1 || s[0].id != about.raft_id);
}

/* Leaves the store standalone, or with the new incarnation but not its membership. */
static int leave_old_cluster(struct rd_daemon *d, uint64_t incarnation) {
    struct rep_start start;
    int rc = rd_log_open(d->options->store, d->config->store_id, &d->log, d->err);
    if (rc == 0)
        rc = rd_log_start(d->log, d->config->trail_bytes, &start, d->err);
    if (rc < 0 || rd_recovery_is_unfinished(d))
        return rc;
    if (incarnation != d->roster.supersedes) {
        if (incarnation != d->roster.incarnation)
            d->roster = (struct rd_roster){.incarnation = incarnation};
        rc = decide(d);
    }
    if (rc < 0)
        return rc;
    explain(d);
    return rd_log_detach(d->log, d->err);
}

int rd_recover(struct rd_daemon *d) {
    enum rd_store_state state;
    uint64_t incarnation;
    bool recovered_here = strcmp(d->roster.recovered_by, d->config->node) == 0;
    int rc = rd_store_look_at(d->options->store, &state, &incarnation, d->err);
    if (rc < 0)
        return rc;
    bool superseded = incarnation != 0 && incarnation == d->roster.supersedes;
    if (superseded && !recovered_here)
        return rd_fail_superseded(d, &d->roster);
    if (state == RD_STORE_REPLICATED)
        rc = leave_old_cluster(d, incarnation);
    else if (!superseded)
        rc = es_fail(d->err, ESDB_EUSAGE,
                     "%s: no replicated store to recover. If --rejoin has renamed it to end in .damaged-TIME, move the "
                     "empty directory away and rename the store back. Otherwise run this on a node that has one, or "
                     "restore a backup and use --bootstrap",
                     d->options->store);
    rd_cluster_events_close(d);
    rd_log_close(d->log);
    d->log = NULL;
    d->cluster = (struct rd_cluster_events){0};
    d->book = (struct rd_book){0};
    return rc < 0 ? rc
                  : rd_log_bootstrap(d->options->store, d->config->store_id, d->config->node, d->roster.incarnation,
                                     d->err);
}
