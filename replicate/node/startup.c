/* startup.c: brings the store into the state that the options ask for, and starts consensus on it. */
#include <stdio.h>
#include <string.h>

#include "libcore/base/error.h"
#include "replicate/membership/invitation.h"
#include "replicate/node/daemon_internal.h"

const char *rd_own_command(const struct rd_daemon *d, char out[RD_COMMAND_SIZE]) {
    const struct rd_daemon_options *o = d->options;
    bool configured = strcmp(o->store, d->config->store) == 0;
    snprintf(out, RD_COMMAND_SIZE, "esdb-raftd -c %s%s%s", o->config_file, configured ? "" : " -S ",
             configured ? "" : o->store);
    return out;
}

static int begin_driver(struct rd_daemon *d) {
    struct rep_start start;
    const struct rd_log_about about = rd_log_about(d->log);
    d->raft_id = about.raft_id;
    const struct rep_options o = {.id = d->raft_id,
                                  .address = d->config->node,
                                  .election_ms = (unsigned)d->config->election_timeout_ms,
                                  .heartbeat_ms = (unsigned)d->config->heartbeat_ms,
                                  .seed = randombytes_random()};
    const struct rep_log look = {d->log, rd_log_look};
    int rc = rep_driver_open(&o, &look, &d->driver);
    if (rc < 0)
        return es_fail(d->err, rc, "the consensus");
    /* this can take a second, so do it before peers expect heartbeats from this node */
    rc = rd_log_index(d->log, d->err);
    if (rc == 0)
        rc = rd_log_start(d->log, d->config->trail_bytes, &start, d->err);
    if (rc == 0 && rd_recovery_is_unfinished(d))
        rc = rd_fail_superseded(d, &d->roster);
    if (rc < 0)
        return rc;
    rd_say(d, "starting as %s, raft id %016llx, last frame %llu, committed %llu", d->config->node,
           (unsigned long long)d->raft_id, (unsigned long long)about.last, (unsigned long long)start.committed);
    for (size_t i = 0; i < d->book.count; i++) /* before the driver causes any other message */
        rd_members_introduce(d, i);
    rd_daemon_act(d, rep_start(d->driver, rd_now(d), &start));
    return d->stopping ? d->code : rd_members_check_self(d);
}

int rd_startup_open_log(struct rd_daemon *d) {
    int rc = rd_log_open(d->options->store, d->config->store_id, &d->log, d->err);
    if (rc == 0)
        rc = begin_driver(d);
    if (rc == 0)
        rc = rd_clients_open(d, &d->clients, d->err);
    if (rc == 0)
        rd_daemon_scrub(d);
    return rc;
}

/* Frames can be fetched again, but archives and quarantined data exist only on this node. */
static void keep_local_files(struct rd_daemon *d) {
    int rc = rd_store_has(d->old_store, "archive") ? rd_store_move_archives(d->old_store, d->options->store) : 1;
    if (rc == 0)
        rd_say(d, "moved the archives from %s to the new store", d->old_store);
    else if (rc < 0)
        rd_say(d, "cannot move %s/archive to %s: %s; move it by hand", d->old_store, d->options->store,
               esdb_strerror(rc));
}

void rd_daemon_join(struct rd_daemon *d, uint64_t incarnation) {
    if (d->roster.incarnation != incarnation)
        d->roster = (struct rd_roster){.incarnation = incarnation};
    int rc = rd_store_create(d->options->store, d->config->store_id, incarnation, d->err);
    if (rc == 0 && d->old_store[0])
        keep_local_files(d);
    if (rc == 0)
        rc = rd_startup_open_log(d);
    if (rc < 0)
        rd_daemon_stop(d, rc);
}

/* Keeps the untrusted store under another name, for inspection. */
static int set_aside(struct rd_daemon *d) {
    char *old = d->old_store;
    int rc = rd_store_set_aside(d->options->store, d->config->store_id, old, sizeof d->old_store, d->err);
    if (rc < 0 || !old[0])
        return rc;
    rd_say(d,
           "the old store was renamed to %s; this node starts over with a new raft id. That store may have events that "
           "no other node has, so keep it at least until this node has caught up. Erasures do not apply to it: delete "
           "it when you no longer need it",
           old);
    if (rd_store_has(old, "archive"))
        rd_say(d,
               "%s/archive exists on no other node; it will be moved to the new store once a peer is reached. If you "
               "stop the daemon before that, move it yourself after the node has joined",
               old);
    if (rd_store_has(old, "quarantine"))
        rd_say(d, "%s/quarantine exists on no other node; inspect it before you delete the old store", old);
    return 0;
}

int rd_startup_wait(struct rd_daemon *d) {
    char command[RD_COMMAND_SIZE];
    if (d->founding)
        rd_say(d, "no store yet");
    else if (d->roster.finalized && (d->book.count > 1 || d->discovery))
        rd_say(d, "no store yet; waiting for a member to send it");
    else if (d->discovery)
        rd_say(d, "no store yet; looking for a member that has one. To create a new cluster, start its nodes with "
                  "--expect and their names");
    else if (d->book.count == 1 && d->old_store[0])
        rd_say(d,
               "no store yet, and no peers to fetch it from. If this was the only node, %s has the only copy of the "
               "events: stop this daemon, move the empty %s away, and rename the old store back",
               d->old_store, d->options->store);
    else if (d->book.count == 1)
        rd_say(d,
               "no store yet, and no peers. If the cluster exists, stop this daemon, run esdb-cluster invite %s on a "
               "member and %s --join FILE here. Only if it does not, start exactly one node with --bootstrap",
               d->config->node, rd_own_command(d, command));
    else
        rd_say(d, "no store yet; waiting for a peer that has one. To create a new cluster, start exactly one node with "
                  "--bootstrap");
    return rd_store_prepare(d->options->store, d->err);
}

/* The book is a cache of what the log and the peers know. */
static int load_roster(struct rd_daemon *d) {
    struct esdb_error err = {0};
    int rc = rd_roster_load(d->options->store, RD_BOOK_FILE, &d->roster, &err);
    if (rc < 0)
        d->roster = (struct rd_roster){0};
    if (rc == ESDB_EINVALID)
        rd_say(d, "%s; rebuilding it from the log and from peers", err.text);
    else if (rc < 0 && rc != ESDB_ENOTFOUND)
        *d->err = err;
    return d->err->code;
}

/* A roster is valid for one incarnation: a store with another history must not call the nodes in it. */
static int match_roster(struct rd_daemon *d, uint64_t incarnation) {
    if (incarnation != 0 && incarnation == d->roster.supersedes)
        return rd_fail_superseded(d, &d->roster);
    if (incarnation != 0 && incarnation != d->roster.incarnation)
        d->roster = (struct rd_roster){.incarnation = incarnation};
    return 0;
}

static int check_own_key(struct rd_daemon *d) {
    char command[RD_COMMAND_SIZE];
    const struct rd_record *self = rd_roster_find(&d->roster, d->config->node);
    if (!self || !self->has_key || memcmp(self->public_key, d->options->self->public_key, RD_KEY_SIZE) == 0 ||
        (!self->joined && (d->config->self < d->config->peer_count || d->config->join_secret_file[0])))
        return 0;
    return es_fail(d->err, ESDB_EUSAGE,
                   "%s: the cluster knows %s by another key; restore that key, or run esdb-cluster invite %s on a "
                   "member and %s --join FILE here",
                   d->config->key_file, d->config->node, d->config->node, rd_own_command(d, command));
}

/* Redeems the invitation, unless this node has done so before. */
static int join(struct rd_daemon *d, uint64_t incarnation) {
    const struct rd_invitation *invitation = d->options->invitation;
    struct rd_address address;
    if (incarnation != 0 && incarnation != invitation->roster.incarnation)
        return es_fail(
            d->err, ESDB_EUSAGE,
            "%s: has another history than the cluster that sent the invitation; add --rejoin to set it aside",
            d->options->store);
    if (d->roster.incarnation == invitation->roster.incarnation && d->roster.version > invitation->roster.version &&
        rd_invitation_was_used_by(invitation, &d->roster, d->options->self->public_key))
        return 0;
    if (invitation->exposed) /* a refusal would only keep the secret valid for longer */
        rd_say(d,
               "warning: other users can read the invitation; unless this node joins now, run esdb-cluster revoke %s",
               d->config->node);
    rd_own_address(d->config, &address);
    int rc = rd_net_check_listen(&d->config->listen, d->err);
    if (rc == 0)
        rc = rd_invitation_redeem(invitation, d->options->self, &address, &d->roster, d->err);
    if (rc == 0)
        rd_say(d, "joined the cluster as %s", d->config->node);
    return rc;
}

int rd_startup_prepare(struct rd_daemon *d, enum rd_store_state *state) {
    const struct rd_daemon_options *o = d->options;
    uint64_t incarnation = 0;
    int rc = load_roster(d);
    if (rc == 0 && o->rejoin && (rc = rd_recovery_check_rejoin(d)) == 0)
        rc = set_aside(d);
    if (rc == 0 && o->bootstrap)
        rc = rd_log_bootstrap(o->store, d->config->store_id, d->config->node, 0, d->err);
    if (rc == 0 && o->without)
        rc = rd_recover(d);
    if (rc == 0)
        rc = rd_store_look_at(o->store, state, &incarnation, d->err);
    if (rc == 0)
        rc = match_roster(d, incarnation);
    if (rc == 0 && *state == RD_STORE_STANDALONE)
        rc = es_fail(d->err, ESDB_EUSAGE,
                     "%s: not a replicated store (to start a new cluster with its events, use --bootstrap on this node "
                     "only; to join an existing cluster, move the directory away)",
                     o->store);
    if (rc == 0 && o->invitation)
        rc = join(d, incarnation);
    if (rc == 0 && d->roster.finalized && (o->invitation || o->rejoin) &&
        (rc = rd_store_prepare(o->store, d->err)) == 0)
        rc = rd_roster_save(o->store, RD_BOOK_FILE, &d->roster, d->err);
    if (rc == 0)
        rc = check_own_key(d);
    if (rc == 0)
        rd_contacts_open(d);
    return rc;
}
