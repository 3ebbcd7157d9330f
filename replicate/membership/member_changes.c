/* member_changes.c: the leader changes raft's membership, one step at a time, until it matches the roster and the
 * configuration. It keeps no state, so any leader can continue what another has begun.
 *
 *   a new node       is recorded in the roster, added as a standby, and promoted once it has caught up
 *   a replica        stays a standby
 *   a removed node   is removed; a leader first transfers leadership
 *   a replacement    catches up. If the old node responds: promote, then remove. Otherwise: remove, then promote.
 *                    Either way, a failure of one more node stops the cluster no sooner than before.
 *                    An old node that responds stays until its archives have been copied
 *
 * A step is only taken while a majority of the voters, before and after it, is responding. */
#include <stdio.h>
#include <string.h>

#include "replicate/common/name_list.h"
#include "replicate/membership/members.h"

/* ---- quorums ---- */

static bool count_voters(const struct rd_members *m, const char *without, bool without_removed, struct rd_quorum *out) {
    const struct rep_server *s;
    size_t count = rep_members(m->host->driver, &s);
    *out = (struct rd_quorum){0};
    for (size_t i = 0; i < count; i++) {
        if (s[i].role != REP_VOTER || (without && strcmp(s[i].address, without) == 0) ||
            (without_removed && rd_is_removed(m, s[i].address)))
            continue;
        out->voters++;
        if (rd_member_responds(m, &s[i]))
            out->responding++;
        else
            rd_name_list_add(out->silent, sizeof out->silent, ", ", s[i].address);
    }
    return out->responding > out->voters / 2;
}

bool rd_quorum_holds(const struct rd_members *m, const char *without, struct rd_quorum *out) {
    return count_voters(m, without, true, out);
}

static bool may_remove(struct rd_members *m, const char *name) {
    struct rd_quorum q;
    if (count_voters(m, name, false, &q))
        return true;
    if (q.voters > 0 && !m->change_postponed)
        rd_say(m->host, "not removing %s yet: no majority would remain while %s does not respond", name, q.silent);
    m->change_postponed = m->change_postponed || q.voters > 0;
    return false;
}

bool rd_members_are_changing(const struct rd_members *m, struct rd_diagnosis *out) {
    for (size_t i = 0; i < m->roster.count; i++) {
        const struct rd_record *r = &m->roster.records[i];
        if (rd_record_is_member(r) && r->replaces[0])
            return rd_diagnose(out, "%s has not replaced %s yet", r->name, r->replaces);
        if (r->removed && rd_member_named(m, r->name))
            return rd_diagnose(out, "%s has not been removed yet", r->name);
    }
    return false;
}

/* ---- steps; each returns whether it was taken ---- */

static bool finish(struct rd_members *m, int rc, const char *what, const char *name, const char *how) {
    if (rc == 0) {
        rd_say(m->host, "%s %s%s", what, name, how);
        m->change_postponed = false;
    }
    if (rc == REP_EREFUSED)
        rd_say(m->host, "cannot change the membership of %s: %s", name, rep_error(m->host->driver));
    rd_act(m->host, rc == REP_EREFUSED || rc == REP_EBUSY || rc == REP_ENOTLEADER ? 0 : rc);
    return rc == 0;
}

/* Returns the responding voter that stays and has the most frames; 0: none. */
static uint64_t successor(const struct rd_members *m) {
    const struct rep_server *s;
    size_t count = rep_members(m->host->driver, &s);
    uint64_t best = 0, most = 0, match;
    for (size_t i = 0; i < count; i++) {
        if (s[i].role != REP_VOTER || rd_is_removed(m, s[i].address) || !rd_member_responds(m, &s[i]) ||
            !rep_match(m->host->driver, s[i].id, &match) || match < most)
            continue;
        best = s[i].id;
        most = match;
    }
    return best;
}

static bool remove_unwanted(struct rd_members *m) {
    const struct rep_server *s;
    size_t count = rep_members(m->host->driver, &s);
    for (size_t i = 0; i < count; i++) {
        char name[REP_ADDRESS_MAX + 1]; /* s is only valid until the next event */
        snprintf(name, sizeof name, "%s", s[i].address);
        bool self = s[i].id == m->host->raft_id;
        if (!rd_is_removed(m, name) || (self && successor(m) == 0) || !may_remove(m, name) || !rd_has_space(m->host, 0))
            continue;
        if (self)
            finish(m, rep_transfer(m->host->driver, es_monotonic_ms(), successor(m)),
                   "transferring leadership, because", name, " is to be removed");
        else
            finish(m, rep_remove(m->host->driver, es_monotonic_ms(), s[i].id), "removing", name, " as requested");
        return true;
    }
    return false;
}

/* Whether it has what was committed a moment ago. */
static bool has_caught_up(const struct rd_members *m, const struct rep_server *s) {
    uint64_t match = 0;
    return s->id == m->host->raft_id || (rep_match(m->host->driver, s->id, &match) && match >= m->cluster.committed);
}

/* True: the new node is not to be promoted now. */
static bool replace(struct rd_members *m, const struct rep_server *s, const char *old_name) {
    const struct rep_server *old = rd_member_named(m, old_name);
    struct rd_quorum q;
    if (!has_caught_up(m, s))
        return true;
    if (s->role != REP_VOTER && !rd_is_replica(m, s->address) && old && rd_member_responds(m, old))
        return false;
    size_t peer = rd_book_find(&m->book, old_name);
    if (rd_quorum_holds(m, old_name, &q) && (peer == m->book.count || !m->has_only_archive[peer]))
        rd_cluster_events_record_name(m, "NodeRemoved", old_name);
    return true;
}

/* A configured node becomes known to all members before it can vote. */
static bool record_key(struct rd_members *m, size_t peer) {
    const struct rd_record *known = rd_roster_find(&m->roster, m->book.nodes[peer].name);
    const struct rd_record record = rd_contacts_record(m, peer);
    if (!m->roster.finalized ||
        (known && known->has_key && (known->joined || memcmp(known->public_key, record.public_key, RD_KEY_SIZE) == 0)))
        return false;
    rd_cluster_events_record_join(m, &record);
    return true;
}

static bool change_for(struct rd_members *m, size_t peer) {
    const char *name = m->book.nodes[peer].name;
    const struct rd_record *record = rd_roster_find(&m->roster, name);
    const struct rep_server *s = rd_member_named(m, name);
    bool self = peer == m->book.self, replica = rd_is_replica(m, name);
    uint64_t id = self ? m->host->raft_id : m->peers[peer].raft_id;
    if (id == 0 || (!self && !rd_net_is_up(m->net, peer)) || rd_is_removed(m, name))
        return false;
    if (record_key(m, peer))
        return true;
    if (!s)
        return !rd_others_must_wait(m) && rd_has_space(m->host, 0) &&
               finish(m, rep_add(m->host->driver, es_monotonic_ms(), id, name), "adding", name,
                      replica ? " as a replica" : " as a standby");
    const char *why = s->id != id ? ", which came back with an empty store" : ", which came back as a replica";
    if (s->id != id || (replica && s->role == REP_VOTER))
        return !self && may_remove(m, name) && rd_has_space(m->host, 0) &&
               finish(m, rep_remove(m->host->driver, es_monotonic_ms(), s->id), "removing the old membership of", name,
                      why);
    if (!rd_member_responds(m, s) ||
        (rd_record_is_member(record) && record->replaces[0] && replace(m, s, record->replaces)))
        return false;
    if (!m->roster.finalized && m->save_book_at != 0) /* after a restart, this node would not know the voter */
        return false;
    return s->role != REP_VOTER && !replica && rd_has_space(m->host, 0) &&
           finish(m, rep_promote(m->host->driver, es_monotonic_ms(), id), "making", name,
                  " a voter as soon as it has caught up");
}

void rd_members_change(struct rd_members *m) {
    struct rd_quorum q;
    bool known = rd_cluster_events_known(m);
    rd_cluster_events_record_fork(m);
    if (!known || !m->host->ready)
        return;
    if (m->roster.supersedes && !m->cluster.recovery_recorded) {
        rd_cluster_events_record_recovery(m);
        return;
    }
    if (m->cluster.inherits_removal && !rd_is_formed(m)) { /* it was bootstrapped since */
        rd_cluster_events_record_name(m, "NodeAdded", m->config->node);
        return;
    }
    /* before any change, since the next leader must know */
    if (!rd_is_formed(m) && rd_members_joined(m)) {
        rd_cluster_events_record_formed(m);
        return;
    }
    if (!count_voters(m, NULL, false, &q) || remove_unwanted(m))
        return;
    for (size_t i = 0; m->host->ready && !m->host->stopping && i < m->book.count; i++)
        if (change_for(m, i))
            return;
}
