/* member_changes.c: the leader changes raft's membership, one step at a time, until it matches the roster and the
 * configuration. It keeps no state, so any leader can continue what another has begun.
 *
 *   a new node       is recorded in the roster, added as a standby, and promoted once it has caught up
 *   a replica        stays a standby
 *   a removed node   is removed; a leader first transfers leadership
 *   a replacement    catches up. If the old node responds: promote, then remove. Otherwise: remove, then promote.
 *                    Either way, a failure of one more node stops the cluster no sooner than before
 *
 * A step is only taken while a majority of the voters, before and after it, is responding. */
#include <stdio.h>
#include <string.h>

#include "replicate/common/name_list.h"
#include "replicate/health/observe.h"
#include "replicate/node/daemon_internal.h"

/* ---- quorums ---- */

static bool count_voters(const struct rd_daemon *d, const char *without, bool without_removed, struct rd_quorum *out) {
    const struct rep_server *s;
    size_t count = rep_members(d->driver, &s);
    *out = (struct rd_quorum){0};
    for (size_t i = 0; i < count; i++) {
        if (s[i].role != REP_VOTER || (without && strcmp(s[i].address, without) == 0) ||
            (without_removed && rd_is_removed(d, s[i].address)))
            continue;
        out->voters++;
        if (rd_member_responds(d, &s[i]))
            out->responding++;
        else
            rd_name_list_add(out->silent, sizeof out->silent, ", ", s[i].address);
    }
    return out->responding > out->voters / 2;
}

bool rd_quorum_holds(const struct rd_daemon *d, const char *without, struct rd_quorum *out) {
    return count_voters(d, without, true, out);
}

static bool may_remove(struct rd_daemon *d, const char *name) {
    struct rd_quorum q;
    if (count_voters(d, name, false, &q))
        return true;
    if (q.voters > 0 && !d->change_postponed)
        rd_say(d, "not removing %s yet: no majority would remain while %s does not respond", name, q.silent);
    d->change_postponed = d->change_postponed || q.voters > 0;
    return false;
}

bool rd_members_are_changing(const struct rd_daemon *d, struct rd_diagnosis *out) {
    for (size_t i = 0; i < d->roster.count; i++) {
        const struct rd_record *r = &d->roster.records[i];
        if (rd_record_is_member(r) && r->replaces[0])
            return rd_diagnose(out, "%s has not replaced %s yet", r->name, r->replaces);
        if (r->removed && rd_member_named(d, r->name))
            return rd_diagnose(out, "%s has not been removed yet", r->name);
    }
    return false;
}

/* ---- steps; each returns whether it was taken ---- */

static bool finish(struct rd_daemon *d, int rc, const char *what, const char *name, const char *how) {
    if (rc == 0) {
        rd_say(d, "%s %s%s", what, name, how);
        d->change_postponed = false;
    }
    if (rc == REP_EREFUSED)
        rd_say(d, "cannot change the membership of %s: %s", name, rep_error(d->driver));
    rd_daemon_act(d, rc == REP_EREFUSED || rc == REP_EBUSY || rc == REP_ENOTLEADER ? 0 : rc);
    return rc == 0;
}

/* Returns the responding voter that stays and has the most frames; 0: none. */
static uint64_t successor(const struct rd_daemon *d) {
    const struct rep_server *s;
    size_t count = rep_members(d->driver, &s);
    uint64_t best = 0, most = 0, match;
    for (size_t i = 0; i < count; i++) {
        if (s[i].role != REP_VOTER || rd_is_removed(d, s[i].address) || !rd_member_responds(d, &s[i]) ||
            !rep_match(d->driver, s[i].id, &match) || match < most)
            continue;
        best = s[i].id;
        most = match;
    }
    return best;
}

static bool remove_unwanted(struct rd_daemon *d) {
    const struct rep_server *s;
    size_t count = rep_members(d->driver, &s);
    for (size_t i = 0; i < count; i++) {
        char name[REP_ADDRESS_MAX + 1]; /* s is only valid until the next event */
        snprintf(name, sizeof name, "%s", s[i].address);
        bool self = s[i].id == d->raft_id;
        if (!rd_is_removed(d, name) || (self && successor(d) == 0) || !may_remove(d, name) || !rd_has_space(d, 0))
            continue;
        if (self)
            finish(d, rep_transfer(d->driver, rd_now(d), successor(d)), "transferring leadership, because", name,
                   " is to be removed");
        else
            finish(d, rep_remove(d->driver, rd_now(d), s[i].id), "removing", name, " as requested");
        return true;
    }
    return false;
}

/* Whether it has what was committed a moment ago. */
static bool has_caught_up(const struct rd_daemon *d, const struct rep_server *s) {
    uint64_t match = 0;
    return s->id == d->raft_id || (rep_match(d->driver, s->id, &match) && match >= d->cluster.committed);
}

/* True: the new node is not to be promoted now. */
static bool replace(struct rd_daemon *d, const struct rep_server *s, const char *old_name) {
    const struct rep_server *old = rd_member_named(d, old_name);
    struct rd_quorum q;
    if (!has_caught_up(d, s))
        return true;
    if (s->role != REP_VOTER && !rd_is_replica(d, s->address) && old && rd_member_responds(d, old))
        return false;
    if (rd_quorum_holds(d, old_name, &q))
        rd_cluster_events_record_name(d, "NodeRemoved", old_name);
    return true;
}

/* A configured node becomes known to all members before it can vote. */
static bool record_key(struct rd_daemon *d, size_t peer) {
    const struct rd_record *known = rd_roster_find(&d->roster, d->book.nodes[peer].name);
    const struct rd_record record = rd_contacts_record(d, peer);
    if (!d->roster.finalized ||
        (known && known->has_key && (known->joined || memcmp(known->public_key, record.public_key, RD_KEY_SIZE) == 0)))
        return false;
    rd_cluster_events_record_join(d, &record);
    return true;
}

static bool change_for(struct rd_daemon *d, size_t peer) {
    const char *name = d->book.nodes[peer].name;
    const struct rd_record *record = rd_roster_find(&d->roster, name);
    const struct rep_server *s = rd_member_named(d, name);
    bool self = peer == d->book.self, replica = rd_is_replica(d, name);
    uint64_t id = self ? d->raft_id : d->peers[peer].raft_id;
    if (id == 0 || (!self && !rd_net_is_up(d->net, peer)) || rd_is_removed(d, name))
        return false;
    if (record_key(d, peer))
        return true;
    if (!s)
        return !rd_others_must_wait(d) && rd_has_space(d, 0) &&
               finish(d, rep_add(d->driver, rd_now(d), id, name), "adding", name,
                      replica ? " as a replica" : " as a standby");
    const char *why = s->id != id ? ", which came back with an empty store" : ", which came back as a replica";
    if (s->id != id || (replica && s->role == REP_VOTER))
        return !self && may_remove(d, name) && rd_has_space(d, 0) &&
               finish(d, rep_remove(d->driver, rd_now(d), s->id), "removing the old membership of", name, why);
    if (!rd_member_responds(d, s) ||
        (rd_record_is_member(record) && record->replaces[0] && replace(d, s, record->replaces)))
        return false;
    if (!d->roster.finalized && d->save_book_at != 0) /* after a restart, this node would not know the voter */
        return false;
    return s->role != REP_VOTER && !replica && rd_has_space(d, 0) &&
           finish(d, rep_promote(d->driver, rd_now(d), id), "making", name, " a voter as soon as it has caught up");
}

void rd_members_change(struct rd_daemon *d) {
    struct rd_quorum q;
    bool known = rd_cluster_events_known(d);
    rd_cluster_events_record_fork(d);
    if (!known || !d->ready)
        return;
    if (d->roster.supersedes && !d->cluster.recovery_recorded) {
        rd_cluster_events_record_recovery(d);
        return;
    }
    if (d->cluster.inherits_removal && !d->cluster.formed && !d->roster.finalized) { /* it was bootstrapped since */
        rd_cluster_events_record_name(d, "NodeAdded", d->config->node);
        return;
    }
    /* before any change, since the next leader must know */
    if (!d->cluster.formed && !d->roster.finalized && rd_members_joined(d)) {
        rd_cluster_events_record_formed(d);
        return;
    }
    if (!count_voters(d, NULL, false, &q) || remove_unwanted(d))
        return;
    for (size_t i = 0; d->ready && !d->stopping && i < d->book.count; i++)
        if (change_for(d, i))
            return;
}
