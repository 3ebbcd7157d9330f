/* proposals.c: checks the changes that esdb-cluster asks for. The tool appends the event itself, like any other.
 *
 *   node NAME                              "voter", "replica", "standby" or "no member"; the tool compares these words
 *   leave NAME                             the same, or why it cannot be removed
 *   propose invite NAME ROLE LIFETIME_MS   ROLE: "voter" or "replica"
 *   propose replace OLD NEW LIFETIME_MS
 *   propose revoke NAME
 *   propose finalize
 *
 * The answer to a proposal is "VERSION TYPE DATA" on one line, which is empty if there is nothing to append, and then
 * what the tool prints once the event is stored. VERSION is the expected one; after a conflict, the tool asks again.
 * It does so after ESDB_EUNAVAILABLE, too. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/append/append_wire.h"
#include "libcore/os/calls.h"
#include "replicate/membership/members.h"

#define WORDS_MAX 5u

struct answer {
    struct es_buffer event, text;
};

__attribute__((format(printf, 3, 4))) static int refuse(struct answer *a, int code, const char *format, ...) {
    va_list args;
    es_buffer_clear(&a->text);
    va_start(args, format);
    es_buffer_vprintf(&a->text, format, args);
    va_end(args);
    return code;
}

static void propose(const struct rd_members *m, const char *type, const struct rd_record *records, size_t count,
                    struct answer *a) {
    es_buffer_printf(&a->event, "%lld %s ", (long long)m->roster.version - 1, type);
    rd_roster_put_change(&m->roster, records, count, &a->event);
}

/* ---- checks ---- */

static bool is_known(const struct rd_members *m, const char *name) {
    return rd_book_find(&m->book, name) < m->book.count || rd_member_named(m, name) || rd_roster_find(&m->roster, name);
}

static bool is_member(const struct rd_members *m, const char *name) {
    return (rd_book_find(&m->book, name) < m->book.count || rd_member_named(m, name)) && !rd_is_removed(m, name);
}

static int refuse_unknown(struct answer *a, const char *name) {
    return refuse(a, ESDB_EUSAGE, "%s: no such node in the configuration or the cluster (see esdb-cluster status)",
                  name);
}

static int check_available(const struct rd_members *m, struct answer *a) {
    struct rd_diagnosis why;
    if (m->host->leader != 0 && !rd_was_removed(m))
        return 0;
    rd_explain(m, &why);
    return refuse(a, ESDB_EUNAVAILABLE, "%s", why.text);
}

static int check_formed(const struct rd_members *m, struct answer *a) {
    char names[RD_NAMES_SIZE];
    if (rd_is_formed(m))
        return 0;
    rd_members_missing(m, names);
    return refuse(a, ESDB_EUNAVAILABLE,
                  "the cluster is still forming%s%s (start the configured nodes, or run esdb-cluster remove NODE)",
                  names[0] ? " and waits for " : "", names);
}

static int check_invitable(const struct rd_members *m, const char *name, struct answer *a) {
    size_t nodes = rd_members_wanted(m);
    int rc = check_formed(m, a);
    if (rc < 0)
        return rc;
    if (!m->roster.finalized)
        return refuse(a, ESDB_EUSAGE,
                      "the upgrade is not finalized; once every node runs this version, run esdb-cluster finalize");
    if (!rd_is_name(name))
        return refuse(a, ESDB_EUSAGE,
                      "%s: a name must be 1 to 63 letters, digits, '.', '_' or '-', and not start with '.' or '-'",
                      name);
    for (size_t i = 0; i < m->roster.count; i++) {
        const struct rd_record *r = &m->roster.records[i];
        nodes += rd_record_is_invited(r, es_clock_us()) && !is_member(m, r->name) && strcmp(r->name, name) != 0;
    }
    if (nodes >= REP_SERVERS_MAX && !is_member(m, name))
        return refuse(a, ESDB_EUSAGE,
                      "a cluster has at most %u nodes, including invited ones; run esdb-cluster remove or revoke first",
                      REP_SERVERS_MAX);
    return 0;
}

/* ---- removing ---- */

static int describe(const struct rd_members *m, const char *name, struct answer *a) {
    const struct rep_server *s = rd_member_named(m, name);
    if (!is_known(m, name))
        return refuse_unknown(a, name);
    if (s && s->id == m->host->raft_id && m->left_in != 0 && m->left_in == m->roster.version)
        s = NULL;
    es_buffer_add_string(&a->text, s ? rd_member_role(m, s) : "no member");
    if (s && s->id == m->host->raft_id && rd_was_removed(m))
        es_buffer_add_string(&a->text, " as far as it knows itself (ask another node)");
    return 0;
}

/* Whether another node will become a voter without further commands. */
static bool expects_voter(const struct rd_members *m, const char *besides) {
    for (size_t i = 0; i < m->book.count; i++) {
        const char *name = m->book.nodes[i].name;
        if (strcmp(name, besides) != 0 && !rd_is_removed(m, name) && !rd_is_replica(m, name))
            return true;
    }
    return false;
}

static int check_removal(const struct rd_members *m, const char *name, struct answer *a) {
    const struct rep_server *s = rd_member_named(m, name);
    struct rd_quorum q;
    if (!s || s->role != REP_VOTER || rd_is_removed(m, name) || rd_quorum_holds(m, name, &q))
        return describe(m, name, a);
    if (q.voters == 0 && expects_voter(m, name))
        return describe(m, name, a);
    if (q.voters == 0)
        return refuse(
            a, ESDB_EUSAGE,
            "%s is the last %s of this store and cannot be removed; to move the store, run esdb-cluster replace %s NEW",
            name, rd_members_wanted(m) > 1 ? "voter" : "node", name);
    if (m->host->leader == 0) /* no other node can be removed first, either */
        return check_available(m, a);
    return refuse(a, ESDB_EUNAVAILABLE,
                  "removing %s would leave no majority: only %zu of the other %zu voters responded. Start %s, or "
                  "remove it first",
                  name, q.responding, q.voters, q.silent);
}

/* ---- proposals ---- */

static int invite(const struct rd_members *m, const char *name, bool replica, uint64_t lifetime_ms, struct answer *a) {
    struct rd_record record = rd_roster_record(&m->roster, name);
    struct rd_quorum q;
    size_t peer = rd_book_find(&m->book, name);
    bool member = rd_record_is_member(&record);
    int rc = check_invitable(m, name, a);
    if (rc < 0)
        return rc;
    if (member && rd_peer_responds(m, peer))
        return refuse(a, ESDB_EUSAGE,
                      "%s is already a member, and is running. If it has taken the place of an earlier node, stop that "
                      "one for good. "
                      "To add a node, choose another name; to retire the running one, run esdb-cluster replace %s NEW",
                      name, name);
    if (member && replica && !record.replica)
        return refuse(a, ESDB_EUSAGE, "%s is a voter; to make it a replica, run esdb-cluster remove %s first", name,
                      name);
    /* A member that has missed so many changes that it knows no other member may be needed for the majority. */
    if (member && m->host->leader == 0 && !rd_quorum_holds(m, NULL, &q)) {
        rd_invitations_issue(m, &record, 0, &a->text);
        return 0;
    }
    if (!member) {
        record.replica = replica;
        record.replaces[0] = '\0';
    }
    rd_invitations_issue(m, &record, lifetime_ms, &a->text);
    propose(m, "NodeInvited", &record, 1, a);
    return check_available(m, a);
}

static int replace(const struct rd_members *m, const char *old, const char *name, uint64_t lifetime_ms,
                   struct answer *a) {
    struct rd_record record = rd_roster_record(&m->roster, name);
    const struct rep_server *s = rd_member_named(m, name);
    bool member = rd_record_is_member(&record);
    int rc = check_invitable(m, name, a);
    if (rc < 0)
        return rc;
    if (!is_known(m, old))
        return refuse_unknown(a, old);
    if (!is_member(m, old))
        return refuse(a, ESDB_EUSAGE, "%s is not a member; run esdb-cluster invite %s instead", old, name);
    if (strcmp(old, name) == 0)
        return refuse(a, ESDB_EUSAGE, "to give a new host the name %s, stop the old one and run esdb-cluster invite %s",
                      name, name);
    if (member && s && s->role == REP_VOTER)
        return refuse(a, ESDB_EUSAGE, "%s is already a voter; run esdb-cluster remove %s instead", name, old);
    record.replica = rd_is_replica(m, old);
    snprintf(record.replaces, sizeof record.replaces, "%s", old);
    if (!member)
        rd_invitations_issue(m, &record, lifetime_ms, &a->text);
    propose(m, member ? "ReplacementRequested" : "NodeInvited", &record, 1, a);
    return check_available(m, a);
}

static int revoke_invitation(const struct rd_members *m, const char *name, struct answer *a) {
    struct rd_record record = rd_roster_record(&m->roster, name);
    if (record.invitation == RD_NOT_INVITED)
        return refuse(a, ESDB_EUSAGE, "%s was not invited (see esdb-cluster status)", name);
    if (record.invitation == RD_INVITATION_USED)
        return refuse(a, ESDB_EUSAGE, "%s has already used its invitation; run esdb-cluster remove %s", name, name);
    if (record.invitation == RD_INVITATION_REVOKED)
        return 0;
    record.invitation = RD_INVITATION_REVOKED;
    if (!rd_record_is_member(&record))
        record.replaces[0] = '\0';
    propose(m, "InvitationRevoked", &record, 1, a);
    return check_available(m, a);
}

static int check_responds(const struct rd_members *m, const char *name, struct answer *a) {
    size_t peer = rd_book_find(&m->book, name);
    if (peer == m->book.self || rd_is_removed(m, name))
        return 0;
    if (!rd_peer_responds(m, peer))
        return refuse(a, ESDB_EUNAVAILABLE, "%s is not responding; start it, or run esdb-cluster remove %s", name,
                      name);
    return 0;
}

static int check_all_respond(const struct rd_members *m, struct answer *a) {
    const struct rep_server *s;
    size_t count = rep_members(m->host->driver, &s);
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = check_responds(m, s[i].address, a);
    for (size_t i = 0; rc == 0 && i < m->book.count; i++)
        rc = check_responds(m, m->book.nodes[i].name, a);
    return rc;
}

static int finalize(const struct rd_members *m, struct answer *a) {
    struct rd_roster roster;
    int rc = check_formed(m, a);
    if (m->roster.finalized)
        return 0;
    if (rc == 0)
        rc = check_all_respond(m, a);
    rd_contacts_full_roster(m, &roster);
    propose(m, "ClusterFinalized", roster.records, roster.count, a);
    return rc < 0 ? rc : check_available(m, a);
}

/* ---- questions ---- */

static int refuse_request(struct answer *a) {
    return refuse(a, ESDB_EUSAGE, "unknown request; restart esdb-raftd if the tools were upgraded");
}

static int answer_proposal(struct rd_members *m, const char *arguments, struct answer *a) {
    char text[ES_WIRE_QUESTION_MAX + 1], *word[WORDS_MAX], *rest = NULL;
    size_t n = 0;
    snprintf(text, sizeof text, "%s", arguments);
    while (n < WORDS_MAX && (word[n] = strtok_r(n ? NULL : text, " ", &rest)) != NULL)
        n++;
    if (n == 4 && strcmp(word[0], "invite") == 0)
        return invite(m, word[1], strcmp(word[2], "replica") == 0, strtoull(word[3], NULL, 10), a);
    if (n == 4 && strcmp(word[0], "replace") == 0)
        return replace(m, word[1], word[2], strtoull(word[3], NULL, 10), a);
    if (n == 2 && strcmp(word[0], "revoke") == 0)
        return revoke_invitation(m, word[1], a);
    if (n == 1 && strcmp(word[0], "proofs") == 0)
        return check_all_respond(m, a);
    return n == 1 && strcmp(word[0], "finalize") == 0 ? finalize(m, a) : refuse_request(a);
}

static int answer(struct rd_members *m, const char *question, struct answer *a) {
    if (fmt_begins(question, "node "))
        return describe(m, question + 5, a);
    if (fmt_begins(question, "leave "))
        return check_removal(m, question + 6, a);
    if (!fmt_begins(question, "propose "))
        return refuse_request(a);
    int rc = answer_proposal(m, question + 8, a);
    es_buffer_add_string(&a->event, "\n");
    return rc;
}

int rd_proposal_answer(struct rd_members *m, const char *question, struct es_buffer *out) {
    struct answer a = {0};
    int rc = answer(m, question, &a);
    if (es_buffer_check(&a.event) != 0 || es_buffer_check(&a.text) != 0)
        rc = -ENOMEM;
    if (rc == 0)
        es_buffer_add_text(out, es_buffer_text(&a.event));
    es_buffer_add_text(out, es_buffer_text(&a.text));
    es_buffer_release(&a.event);
    es_buffer_release(&a.text);
    return rc;
}
