/* startup.c: brings the store into the state that the options ask for, and starts consensus on it. */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "libcore/base/error.h"
#include "libcore/base/node_advice.h"
#include "libcore/os/calls.h"
#include "replicate/membership/invitation.h"
#include "replicate/node/daemon.h"

#define LISTEN_MS 1300u /* a member calls a node that is down at least once a second, at each of its addresses */

static int begin_driver(struct rd_members *m) {
    struct rep_start start;
    const struct rd_log_about about = rd_log_about(m->host->log);
    m->host->raft_id = about.raft_id;
    const struct rep_options o = {.id = m->host->raft_id,
                                  .address = m->config->node,
                                  .election_ms = (unsigned)m->config->election_timeout_ms,
                                  .heartbeat_ms = (unsigned)m->config->heartbeat_ms,
                                  .seed = randombytes_random()};
    const struct rep_log look = {m->host->log, rd_log_look};
    int rc = rep_driver_open(&o, &look, &m->host->driver);
    if (rc < 0)
        return es_fail(m->host->err, rc, "the consensus");
    /* this can take a second, so do it before peers expect heartbeats from this node */
    rc = rd_log_index(m->host->log, m->host->err);
    if (rc == 0)
        rc = rd_log_start(m->host->log, m->config->trail_bytes, &start, m->host->err);
    if (rc == 0 && rd_recovery_is_unfinished(m))
        rc = rd_fail_superseded(m, &m->roster);
    if (rc < 0)
        return rc;
    rd_say(m->host, "starting as %s, raft id %016llx, last frame %llu, committed %llu", m->config->node,
           (unsigned long long)m->host->raft_id, (unsigned long long)about.last, (unsigned long long)start.committed);
    for (size_t i = 0; i < m->book.count; i++) /* before the driver causes any other message */
        rd_members_introduce(m, i);
    rd_act(m->host, rep_start(m->host->driver, es_monotonic_ms(), &start));
    return m->host->stopping ? m->host->code : rd_members_check_self(m);
}

/* Frames can be fetched again, but archives may exist only on this node. */
static void take_over(struct rd_daemon *d) {
    struct esdb_error err = {0};
    int rc = rd_store_take_over(d->old_store, d->host.store, &err);
    if (rc == RD_ARCHIVES_MOVED)
        rd_say(&d->host, "moved the archives from %s to the new store", d->old_store);
    else if (rc == RD_ARCHIVES_LEFT)
        rd_say(
            &d->host,
            "the archives stay in %s, whose history the cluster has not continued. Keep that store if one from before "
            "the histories parted is missing here; later ones must never be copied into the cluster",
            d->old_store);
    else if (rc < 0)
        rd_say(&d->host, "%s; move its contents into the folder of that name by hand", err.text);
}

int rd_startup_open_log(struct rd_daemon *d) {
    assert(!d->host.log && !d->host.driver);
    const struct rd_client_events events = rd_client_events(d);
    rd_waiting_close(d);
    rd_survive_bad_pages(d->host.store);
    int rc = rd_log_open(d->host.store, d->host.config->store_id, &d->host.log, d->host.err);
    if (rc < 0)
        return rc;
    rd_last_words_forget(d->host.store);
    if (d->old_store[0])
        take_over(d);
    rc = begin_driver(&d->members);
    if (rc == 0)
        rc = rd_clients_open(&d->host, &events, &d->clients);
    if (rc == 0)
        rc = rd_healer_start(d->healer);
    return rc;
}

void rd_daemon_join(struct rd_daemon *d, uint64_t incarnation, uint64_t segment_size) {
    if (d->members.roster.incarnation != incarnation)
        d->members.roster = (struct rd_roster){.incarnation = incarnation};
    int rc = rd_store_create(d->host.store, d->host.config->store_id, incarnation, segment_size, d->host.err);
    if (rc == 0)
        rc = rd_startup_open_log(d);
    if (rc < 0)
        rd_stop(&d->host, rc);
}

/* Without space for the address book and for the note on where the old store is, a node would forget its peers. */
static int check_space(struct rd_host *host) {
    static const char filler[64u << 10];
    char path[RD_OLD_STORE_SIZE];
    snprintf(path, sizeof path, "%s/.space", host->store);
    int rc = rd_create_file(path, filler, sizeof filler, 0600);
    (void)es_unlinkat(AT_FDCWD, path);
    return rd_is_full(rc) ? es_fail(host->err, rc, "%s: not set aside", host->store) : 0;
}

/* Keeps the untrusted store under another name, for inspection. */
static int set_aside(struct rd_daemon *d) {
    char old[RD_OLD_STORE_SIZE] = "";
    int rc = check_space(&d->host);
    if (rc == 0)
        rc = rd_store_set_aside(d->host.store, d->host.config->store_id, old, d->host.err);
    if (rc < 0 || !old[0])
        return rc;
    memcpy(d->old_store, old, sizeof old);
    rd_say(
        &d->host,
        "the old store was renamed to %s; this node starts over with a new raft id. That store may have events that "
        "no other node has, so keep it until the cluster has a leader and is known to lack none of them. After a "
        "recovery or a split brain it may lack some: esdb-backup restore --salvage gets them out of that store, even "
        "if it is damaged. Erasures do not apply to it, so delete it once that is settled",
        old);
    if (rd_store_has(old, "archive"))
        rd_say(&d->host,
               "%s/archive may exist on no other node; it will be moved to the new store once a peer of the same "
               "history is reached",
               old);
    if (rd_store_has(old, "quarantine"))
        rd_say(&d->host, "%s/quarantine exists on no other node; inspect it before you delete the old store", old);
    return 0;
}

/* A store that was bootstrapped by mistake knows no more peers than that of a cluster of one. */
static void say_rejoined_alone(struct rd_daemon *d) {
    char command[RD_COMMAND_SIZE];
    rd_say(&d->host,
           "no store yet, and no peers to fetch it from. To join a cluster that is running, stop this daemon, run "
           "esdb-cluster invite %s on a member and %s --join FILE here. " ES_INVITE_CONDITION,
           d->host.config->node, rd_own_command(&d->host, command));
    if (rd_store_is_inside(d->old_store, d->host.store))
        rd_say(&d->host,
               "if this was the only node, %s has the only copy of the events: stop this daemon, move %s/raft away, "
               "and the contents of the old store back",
               d->old_store, d->host.store);
    else
        rd_say(&d->host,
               "if this was the only node, %s has the only copy of the events: stop this daemon, move the empty %s "
               "away, and rename the old store back",
               d->old_store, d->host.store);
}

int rd_startup_wait(struct rd_daemon *d) {
    char command[RD_COMMAND_SIZE];
    if (d->members.other.bootstrap_at != 0) { /* counted from now, when peers can connect */
        d->members.other.bootstrap_at = es_monotonic_ms() + LISTEN_MS;
        return 0;
    }
    if (d->founding)
        rd_say(&d->host, "no store yet");
    else if (d->members.roster.finalized && (d->members.book.count > 1 || d->discovery))
        rd_say(&d->host, "no store yet; waiting for a member to send it");
    else if (d->discovery)
        rd_say(&d->host,
               "no store yet; looking for a member that has one. To create a new cluster, start its nodes with "
               "--expect and their names");
    else if (d->members.book.count == 1 && d->old_store[0])
        say_rejoined_alone(d);
    else if (d->members.book.count == 1)
        rd_say(&d->host,
               "no store yet, and no peers. If the cluster exists, stop this daemon, run esdb-cluster invite %s on a "
               "member and %s --join FILE here. Only if it does not, start exactly one node with "
               "--bootstrap. " ES_INVITE_CONDITION,
               d->host.config->node, rd_own_command(&d->host, command));
    else
        rd_say(&d->host,
               "no store yet; waiting for a peer that has one. To create a new cluster, start exactly one node with "
               "--bootstrap");
    int rc = rd_store_prepare(d->host.store, d->host.err);
    if (rc == 0)
        rd_waiting_open(d);
    return rc;
}

/* The book is a cache of what the log and the peers know. */
static int load_roster(struct rd_members *m, const char *old_store) {
    struct esdb_error err = {0};
    int rc = rd_roster_load(m->host->store, RD_BOOK_FILE, &m->roster, &err);
    if (rc == ESDB_ENOTFOUND && old_store[0]) { /* --rejoin was interrupted */
        err = (struct esdb_error){0};
        rc = rd_roster_load(old_store, RD_BOOK_FILE, &m->roster, &err);
    }
    if (rc < 0)
        m->roster = (struct rd_roster){0};
    if (rc == ESDB_EINVALID)
        rd_say(m->host, "%s; rebuilding it from the log and from peers", err.text);
    else if (rc < 0 && rc != ESDB_ENOTFOUND)
        *m->host->err = err;
    return m->host->err->code;
}

/* A roster is valid for one incarnation: a store with another history must not call the nodes in it. */
static int match_roster(struct rd_members *m, uint64_t incarnation) {
    if (incarnation != 0 && incarnation == m->roster.supersedes)
        return rd_fail_superseded(m, &m->roster);
    if (incarnation != 0 && incarnation != m->roster.incarnation)
        m->roster = (struct rd_roster){.incarnation = incarnation};
    return 0;
}

static int check_own_key(struct rd_members *m) {
    char command[RD_COMMAND_SIZE];
    const struct rd_record *self = rd_roster_find(&m->roster, m->config->node);
    if (!self || !self->has_key || memcmp(self->public_key, m->host->options->self->public_key, RD_KEY_SIZE) == 0 ||
        (!self->joined && (m->config->self < m->config->peer_count || m->config->join_secret_file[0])))
        return 0;
    return es_fail(
        m->host->err, ESDB_EUSAGE,
        "%s: the cluster knows %s by another key; restore that key, or run esdb-cluster invite %s on a "
        "member and %s --join FILE here, unless another node has taken this one's place. " ES_INVITE_CONDITION,
        m->config->key_file, m->config->node, m->config->node, rd_own_command(m->host, command));
}

/* Redeems the invitation, unless this node has done so before. */
static int join(struct rd_members *m, uint64_t incarnation) {
    const struct rd_invitation *invitation = m->host->options->invitation;
    struct rd_address address;
    if (incarnation != 0 && incarnation != invitation->roster.incarnation)
        return es_fail(m->host->err, ESDB_EUSAGE,
                       "%s: has another history than the cluster that sent the invitation; add --rejoin to set it "
                       "aside. " ES_REJOIN_LOSS,
                       m->host->store);
    if (m->roster.incarnation == invitation->roster.incarnation && m->roster.version > invitation->roster.version &&
        rd_invitation_was_used_by(invitation, &m->roster, m->host->options->self->public_key))
        return 0;
    if (invitation->exposed) /* a refusal would only keep the secret valid for longer */
        rd_say(m->host,
               "warning: other users can read the invitation; unless this node joins now, run esdb-cluster revoke %s",
               m->config->node);
    rd_own_address(m->config, &address);
    int rc = rd_net_check_listen(&m->config->listen, m->host->err);
    if (rc == 0)
        rc = rd_invitation_redeem(invitation, m->host->options->self, &address, &m->roster, m->host->err);
    if (rc == 0 && invitation->has_secret)
        rd_say(m->host, "joined the cluster as %s", m->config->node);
    else if (rc == 0) /* no member was asked */
        rd_say(m->host,
               "took the members' addresses from the invitation; esdb-cluster check says whether they have a leader");
    return rc;
}

/* ---- --bootstrap ---- */

static int bootstrap_now(struct rd_host *host) {
    return rd_log_bootstrap(host->store, host->config->store_id, host->config->node, 0, host->err);
}

static const char *other_member(const struct rd_members *m) {
    for (const struct rd_record *r = m->roster.records; r < m->roster.records + m->roster.count; r++)
        if (rd_record_is_member(r) && strcmp(r->name, m->config->node) != 0)
            return r->name;
    return NULL;
}

/* Appends wait for configured peers, which would reveal an earlier cluster. A node without any first listens for one. */
static int bootstrap(struct rd_members *m) {
    const struct rd_config *c = m->config;
    enum rd_store_state state;
    uint64_t incarnation;
    int rc = rd_store_look_at(m->host->store, &state, &incarnation, m->host->err);
    if (rc < 0)
        return rc;
    if (state == RD_STORE_NONE && other_member(m))
        return es_fail(m->host->err, ESDB_EUSAGE,
                       "%s: waits for the store of its cluster, which %s belongs to; start it without --bootstrap. If "
                       "that cluster is gone for good, move %s/raft away",
                       m->host->store, other_member(m), m->host->store);
    /* its log need not show that yet, if it is being fetched */
    if (state == RD_STORE_REPLICATED && incarnation == m->roster.incarnation)
        return es_fail(m->host->err, ESDB_EUSAGE, "%s: already bootstrapped (start it without --bootstrap)",
                       m->host->store);
    if (state == RD_STORE_REPLICATED || c->peer_count > (c->self < c->peer_count ? 1u : 0u))
        return bootstrap_now(m->host);
    m->roster = (struct rd_roster){0};
    m->other.bootstrap_at = UINT64_MAX; /* until rd_startup_wait */
    m->other.has_store = state == RD_STORE_STANDALONE;
    return 0;
}

int rd_startup_tick(struct rd_daemon *d) {
    struct rd_members *m = &d->members;
    enum rd_store_state state;
    if (m->other.bootstrap_at == 0)
        return 0;
    if (rd_discovery_member(d->discovery))
        return rd_refuse_bootstrap(m, rd_discovery_member(d->discovery));
    if (es_monotonic_ms() < m->other.bootstrap_at)
        return 0;
    m->other.bootstrap_at = 0;
    int rc = bootstrap_now(&d->host);
    if (rc == 0)
        rc = rd_store_look_at(d->host.store, &state, &m->roster.incarnation, d->host.err);
    if (rc == 0)
        rc = rd_startup_open_log(d);
    if (rc == 0)
        d->host.options->notify("READY=1");
    return rc;
}

/* ---- all options ---- */

int rd_startup_prepare(struct rd_daemon *d, enum rd_store_state *state) {
    const struct rd_daemon_options *o = d->host.options;
    uint64_t incarnation = 0;
    int rc = rd_store_check_place(o->store, d->host.err);
    if (rc == 0)
        rc = rd_store_find_old(o->store, d->old_store, d->host.err);
    if (rc == 0)
        rc = load_roster(&d->members, d->old_store);
    if (rc == 0 && o->rejoin && (rc = rd_recovery_check_rejoin(&d->members)) == 0)
        rc = set_aside(d);
    if (rc == 0 && o->bootstrap)
        rc = bootstrap(&d->members);
    if (rc == 0 && o->without)
        rc = rd_recover(&d->members);
    if (rc == 0)
        rc = rd_store_look_at(o->store, state, &incarnation, d->host.err);
    if (rc == 0)
        rc = match_roster(&d->members, incarnation);
    if (rc == 0 && *state == RD_STORE_STANDALONE && !o->bootstrap)
        rc = es_fail(d->host.err, ESDB_EUSAGE,
                     "%s: not a replicated store (to start a new cluster with its events, use --bootstrap on this node "
                     "only; to join an existing cluster, move the directory away)",
                     o->store);
    if (rc == 0 && o->invitation)
        rc = join(&d->members, incarnation);
    if (rc == 0 && d->members.roster.finalized && (o->invitation || o->rejoin || d->old_store[0]) &&
        (rc = rd_store_prepare(o->store, d->host.err)) == 0)
        rc = rd_roster_save(o->store, RD_BOOK_FILE, &d->members.roster, d->host.err);
    if (rc == 0)
        rc = check_own_key(&d->members);
    if (rc == 0)
        rd_contacts_open(&d->members);
    if (rd_is_full(rc))
        rd_say(&d->host,
               "the disk of %s is full; enlarge it, or free space without deleting a store or any part of one, and "
               "run the same command again",
               o->store);
    return rc;
}
