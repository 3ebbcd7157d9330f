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
#include "libcore/base/node_advice.h"
#include "libcore/base/number.h"
#include "libcore/base/shell_word.h"
#include "replicate/common/name_list.h"
#include "replicate/discovery/sightings.h"
#include "replicate/net/call.h"
#include "replicate/node/daemon.h"

/* Where a node's log ends. */
struct log_end {
    uint64_t incarnation; /* 0: it has no store */
    uint64_t term, index;
    uint64_t raft_id; /* 0: it has no store */
    bool has_leader;
    bool needs_caller; /* no majority of its voters would have a store without the node that asks */
};

static struct log_end own_end(const struct rd_members *m) {
    const struct rd_log_about about = rd_log_about(m->host->log);
    struct rep_frame last = {0};
    if (m->host->log)
        rd_log_look(m->host->log, about.last, &last);
    return (struct log_end){.incarnation = about.incarnation, .term = last.term, .index = about.last};
}

int rd_recovery_describe_log(const struct rd_members *m, size_t caller, struct es_buffer *reply) {
    const struct log_end end = own_end(m);
    bool has_leader = m->host->leader != 0 && rd_peer_responds(m, rd_member_peer(m, m->host->leader));
    bool needs_caller =
        m->left_in == 0 && rd_majority_has_stores(m, m->book.count) && !rd_majority_has_stores(m, caller);
    es_put_object(reply, NULL);
    es_put_number(reply, "incarnation", end.incarnation);
    es_put_number(reply, "term", end.term);
    es_put_number(reply, "index", end.index);
    es_put_number(reply, "raft_id", m->host->raft_id);
    es_put_bool(reply, "has_leader", has_leader);
    es_put_bool(reply, "needs_caller", needs_caller);
    es_put_end(reply);
    return 0;
}

/* ---- checks ---- */

static bool is_lost(const struct rd_members *m, const char *name) {
    return rd_name_list_has(m->host->options->without, name);
}

static int check_names(struct rd_members *m) {
    char name[RD_LISTED_NAME_SIZE];
    for (const char *list = m->host->options->without; rd_name_list_next(&list, name);) {
        size_t peer = rd_book_find(&m->book, name);
        if (peer == m->book.count || peer == m->book.self)
            return es_fail(m->host->err, ESDB_EUSAGE,
                           "--without: '%s' is %s; name the lost nodes, and run this on a survivor", name,
                           peer == m->book.self ? "this node" : "not a node of this cluster");
    }
    return 0;
}

static int ask_at(const struct rd_members *m, const struct rd_node *node, const struct rd_address *address,
                  struct rd_reply *reply) {
    return rd_call(m->host->options->self, m->config->store_id, node->public_key, address, "log",
                   m->config->handshake_timeout_ms, reply);
}

/* Tries each known address. Returns the code of the reply. */
static int ask(const struct rd_members *m, const struct rd_node *node, struct rd_reply *reply) {
    int rc = 0;
    reply->reached = false;
    for (size_t i = 0; i <= node->hint_count && !reply->reached; i++)
        rc = ask_at(m, node, rd_node_address(node, i), reply);
    return rc;
}

/* Whatever accepts a connection must prove to be a node that is not lost; the book then has that address first.
 * Anything else may be a lost node that hangs, or that has removed or forgotten this one. */
static int check_address(struct rd_members *m, const struct rd_address *address, const char *whose) {
    char text[RD_ADDRESS_TEXT_SIZE];
    struct rd_reply reply;
    for (size_t i = 0; i < m->book.count; i++) {
        struct rd_node *node = &m->book.nodes[i];
        if (i == m->book.self)
            continue;
        ask_at(m, node, address, &reply);
        if (!reply.accepted)
            return 0;
        if (!reply.reached)
            continue;
        if (is_lost(m, node->name))
            return es_fail(m->host->err, ESDB_EUSAGE,
                           "%s answers, so it is not lost; leave it out of --without, or stop its esdb-raftd for good",
                           node->name);
        rd_node_prefer_address(node, address);
        return 0;
    }
    return es_fail(m->host->err, ESDB_EUSAGE,
                   "something answers at %s, an address of %s, but hangs or refuses this node's key, so it may belong "
                   "to a running cluster. Run esdb-cluster check there; to recover anyway, stop it for good",
                   rd_address_print(address, text), whose);
}

static int check_lost(struct rd_members *m, const struct rd_node *node) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && i <= node->hint_count; i++)
        rc = check_address(m, rd_node_address(node, i), node->name);
    return rc;
}

/* Nodes may have moved since this one last ran. */
static int check_discovered(struct rd_members *m) {
    struct rd_sightings seen;
    int rc = rd_sightings_collect(m->config, &seen, m->host->err);
    if (seen.failure[0])
        rd_say(m->host, "discovery: cannot resolve %s; looking for nodes at the other addresses only", seen.failure);
    for (size_t i = 0; rc == 0 && i < seen.count; i++)
        rc = check_address(m, &seen.at[i], "discovery");
    return rc;
}

static bool parse_end(const char *reply, struct log_end *out) {
    char room[RD_ROSTER_TEXT_MAX];
    const struct esdb_text object = rd_json_object(fmt_text(reply), room);
    out->has_leader = rd_json_is_true(object, "has_leader");
    out->needs_caller = rd_json_is_true(object, "needs_caller");
    return es_json_number(object, "incarnation", &out->incarnation) && es_json_number(object, "term", &out->term) &&
           es_json_number(object, "index", &out->index) && es_json_number(object, "raft_id", &out->raft_id);
}

static int check_survivor(struct rd_members *m, const struct rd_node *node) {
    const struct log_end own = own_end(m);
    struct log_end end;
    struct rd_reply reply;
    if (ask(m, node, &reply) < 0 || !parse_end(reply.text, &end))
        return es_fail(m->host->err, ESDB_EUNAVAILABLE,
                       "cannot compare logs with %s: %.100s. Start this version of esdb-raftd there, or add it to "
                       "--without if it is lost too",
                       node->name, reply.text);
    if (end.incarnation != 0 && end.incarnation != own.incarnation)
        return es_fail(m->host->err, ESDB_EUSAGE,
                       "%s already has another incarnation of this store; to follow it, run esdb-raftd --rejoin "
                       "here. " ES_REJOIN_LOSS,
                       node->name);
    if (end.has_leader)
        return es_fail(m->host->err, ESDB_EUSAGE,
                       "%s has a leader, so there is nothing to recover; start this node without --recover, and run "
                       "esdb-cluster remove for each lost node",
                       node->name);
    if (end.term > own.term || (end.term == own.term && end.index > own.index))
        return es_fail(m->host->err, ESDB_EUSAGE,
                       "%s has a newer log (term %llu, frame %llu) than this node (term %llu, frame %llu); start this "
                       "node without --recover, and recover on %s",
                       node->name, (unsigned long long)end.term, (unsigned long long)end.index,
                       (unsigned long long)own.term, (unsigned long long)own.index, node->name);
    return 0;
}

/* As rd_has_lost_vote, on which the advice to recover rests. A voter that does not answer may have its store. */
static bool came_back_empty(const struct rd_members *m, const struct rep_server *s) {
    size_t peer = rd_book_find(&m->book, s->address);
    struct log_end end;
    struct rd_reply reply;
    if (peer == m->book.count || peer == m->book.self || ask(m, &m->book.nodes[peer], &reply) < 0 ||
        !parse_end(reply.text, &end))
        return false;
    return end.index == 0 || end.raft_id != s->id;
}

/* A node that was asked to leave votes and receives frames until raft's membership changes. */
static int check_majority_is_lost(struct rd_members *m, const struct rep_server *s, size_t count) {
    size_t voters = 0, left = 0;
    for (size_t i = 0; i < count; i++) {
        voters += s[i].role == REP_VOTER;
        left += s[i].role == REP_VOTER && !is_lost(m, s[i].address) && !came_back_empty(m, &s[i]);
    }
    if (left <= voters / 2)
        return 0;
    if (left == voters)
        return es_fail(m->host->err, ESDB_EUSAGE,
                       "--without names no voter, so there is nothing to recover; start this node without --recover");
    return es_fail(m->host->err, ESDB_EUSAGE,
                   "%zu of the %zu voters remain, which is a majority only if they have their stores: name every "
                   "voter that is lost or has lost its store in --without. If you have, start the others without "
                   "--recover, and run esdb-cluster remove for each lost node",
                   left, voters);
}

static bool is_among(const struct rep_server *s, size_t count, const char *name) {
    for (size_t i = 0; i < count; i++)
        if (strcmp(s[i].address, name) == 0)
            return true;
    return false;
}

static int check_survivors(struct rd_members *m, const struct rep_server *s, size_t count) {
    int rc = 0;
    for (size_t i = 0; i < count; i++)
        if (rd_book_find(&m->book, s[i].address) == m->book.count)
            return es_fail(m->host->err, ESDB_EUSAGE,
                           "%s is a member, but its address and key are unknown here; add it to peers in %s",
                           s[i].address, m->host->options->config_file);
    for (size_t i = 0; rc == 0 && i < m->book.count; i++) {
        const char *name = m->book.nodes[i].name;
        if (i != m->book.self && !is_lost(m, name) && (is_among(s, count, name) || !rd_is_removed(m, name)))
            rc = check_survivor(m, &m->book.nodes[i]);
    }
    return rc;
}

static int check(struct rd_members *m) {
    struct rep_server s[REP_SERVERS_MAX];
    size_t count = rd_log_members(m->host->log, s);
    int rc = check_names(m);
    for (size_t i = 0; rc == 0 && i < m->book.count; i++)
        if (is_lost(m, m->book.nodes[i].name))
            rc = check_lost(m, &m->book.nodes[i]);
    if (rc == 0)
        rc = check_discovered(m);
    if (rc == 0)
        rc = check_majority_is_lost(m, s, count);
    return rc == 0 ? check_survivors(m, s, count) : rc;
}

/* A node that does not answer has no say: --rejoin must work while the others are down, too. */
int rd_recovery_check_rejoin(struct rd_members *m) {
    enum rd_store_state state;
    uint64_t incarnation;
    int rc = 0;
    if (rd_store_look_at(m->host->store, &state, &incarnation, NULL) < 0 || state != RD_STORE_REPLICATED)
        return 0;
    rd_contacts_open(m);
    for (size_t i = 0; rc == 0 && i < m->book.count; i++) {
        const struct rd_node *node = &m->book.nodes[i];
        struct log_end end;
        struct rd_reply reply;
        if (i == m->book.self || ask(m, node, &reply) < 0 || !parse_end(reply.text, &end) ||
            end.incarnation != incarnation || !end.needs_caller)
            continue;
        rc = es_fail(m->host->err, ESDB_EUNAVAILABLE,
                     "--rejoin would leave %s without a majority for good, since it needs this node's vote. Start this "
                     "node without --rejoin. If its store is unusable, restart %s with --recover --without %s; to "
                     "discard both stores, stop %s first. " ES_RECOVER_LOSS,
                     node->name, node->name, m->config->node, node->name);
    }
    m->book = (struct rd_book){0};
    return rc;
}

/* ---- the new incarnation ---- */

static int supersede(struct rd_members *m) {
    struct rd_roster roster;
    rd_contacts_full_roster(m, &roster);
    for (size_t i = 0; i < roster.count; i++) {
        struct rd_record *r = &roster.records[i];
        if (r->invitation == RD_INVITATION_OPEN)
            r->invitation = RD_INVITATION_REVOKED;
        if (strcmp(r->name, m->config->node) == 0)
            r->replica = r->removed = false;
        r->removed = r->removed || is_lost(m, r->name);
        r->replaces[0] = '\0';
    }
    roster.supersedes = roster.incarnation;
    roster.version = 0;
    roster.finalized = true;
    memcpy(roster.recovered_by, m->config->node, sizeof roster.recovered_by);
    int rc = rd_store_new_incarnation(&roster.incarnation, m->host->err);
    if (rc == 0)
        rc = rd_roster_save(m->host->store, RD_BOOK_FILE, &roster, m->host->err);
    m->roster = roster;
    return rc;
}

static int decide(struct rd_members *m) {
    if (!rd_cluster_events_read(m))
        return es_fail(m->host->err, ESDB_ECORRUPT,
                       "%s: cannot read " FMT_CLUSTER_STREAM "; run esdb-verify, or recover on another node",
                       m->host->store);
    rd_contacts_open(m);
    int rc = check(m);
    return rc < 0 ? rc : supersede(m);
}

static void explain(struct rd_members *m) {
    const struct rd_log_about about = rd_log_about(m->host->log);
    rd_say(m->host,
           "recovering without %s. The whole log is kept, up to frame %llu; %llu of these frames were not known to be "
           "committed, and may hold appends that were never acknowledged. Acknowledged events that only the lost "
           "nodes had are gone, and their positions will be used again",
           m->host->options->without, (unsigned long long)about.last,
           (unsigned long long)(about.last - about.committed));
    rd_say(m->host, "next, start this node without --recover from now on, and run esdb-raftd --rejoin on each other "
                    "survivor. Never start the lost nodes with their old stores. " ES_REJOIN_LOSS);
}

/* Earlier events may have been erased here since. Later ones may exist, and one frame cannot mix them with new ones. */
static void explain_salvage(struct rd_members *m, uint64_t shared) {
    rd_say(m->host,
           "before writers resume, get back what is intact in each store of a lost node, even if it is damaged or was "
           "set aside as STORE.damaged-TIME: esdb-backup restore --salvage OLD RESCUED; esdb-read -S RESCUED --all "
           "--from %llu | esdb-append -S %s -q --idempotent --batch 1",
           (unsigned long long)shared, ES_SHELL_WORD(m->host->store));
}

bool rd_recovery_is_unfinished(const struct rd_members *m) {
    struct rep_server s[REP_SERVERS_MAX];
    const struct rd_log_about about = rd_log_about(m->host->log);
    return strcmp(m->roster.recovered_by, m->config->node) == 0 && m->roster.version == 0 &&
           m->roster.incarnation == about.incarnation &&
           (rd_log_members(m->host->log, s) != 1 || s[0].id != about.raft_id);
}

/* Leaves the store standalone, or with the new incarnation but not its membership. */
static int leave_old_cluster(struct rd_members *m, uint64_t incarnation) {
    struct rep_start start;
    uint64_t shared;
    int rc = rd_log_open(m->host->store, m->config->store_id, &m->host->log, m->host->err);
    if (rc == 0)
        rc = rd_log_start(m->host->log, m->config->trail_bytes, &start, m->host->err);
    if (rc < 0 || rd_recovery_is_unfinished(m))
        return rc;
    if (incarnation != m->roster.supersedes) {
        if (incarnation != m->roster.incarnation)
            m->roster = (struct rd_roster){.incarnation = incarnation};
        rc = decide(m);
    }
    if (rc < 0)
        return rc;
    explain(m);
    rc = rd_log_detach(m->host->log, &shared, m->host->err);
    explain_salvage(m, shared);
    return rc;
}

int rd_recover(struct rd_members *m) {
    enum rd_store_state state;
    uint64_t incarnation;
    bool recovered_here = strcmp(m->roster.recovered_by, m->config->node) == 0;
    int rc = rd_store_look_at(m->host->store, &state, &incarnation, m->host->err);
    if (rc < 0)
        return rc;
    bool superseded = incarnation != 0 && incarnation == m->roster.supersedes;
    if (superseded && !recovered_here)
        return rd_fail_superseded(m, &m->roster);
    if (state == RD_STORE_REPLICATED)
        rc = leave_old_cluster(m, incarnation);
    else if (!superseded)
        rc = es_fail(m->host->err, ESDB_EUSAGE,
                     "%s: no replicated store to recover. If --rejoin has renamed it to end in .damaged-TIME, move the "
                     "empty directory away and rename the store back; if it is in .damaged-TIME inside, move raft "
                     "away and that directory's contents back. Otherwise run this on a node that has one, or "
                     "restore a backup and use --bootstrap",
                     m->host->store);
    rd_cluster_events_close(m);
    rd_log_close(m->host->log);
    m->host->log = NULL;
    m->cluster = (struct rd_cluster_events){0};
    m->book = (struct rd_book){0};
    return rc < 0 ? rc
                  : rd_log_bootstrap(m->host->store, m->config->store_id, m->config->node, m->roster.incarnation,
                                     m->host->err);
}
