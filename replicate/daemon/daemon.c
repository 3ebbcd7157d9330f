#include "replicate/daemon/daemon.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/bytes.h"
#include "libcore/append/append_wire.h"
#include "libcore/base/error.h"
#include "replicate/daemon/daemon_internal.h"
#include "replicate/daemon/node_store.h"
#include "replicate/daemon/segment_protocol.h"

#define HOUSEKEEPING_MS 50
#define LEAVE_MS 2000 /* how long a leader that shuts down waits for a successor */

uint64_t rd_now(const struct rd_daemon *d) {
    (void)d;
    return uv_hrtime() / 1000000;
}

/* ---- shutdown ---- */

static void net_closed(void *context) {
    struct rd_daemon *d = context;
    d->net = NULL;
}

static void close_handles(struct rd_daemon *d) {
    if (d->closed)
        return;
    d->closed = true;
    d->options->notify("STOPPING=1");
    rd_clients_close(d->clients);
    rd_metrics_close(d->metrics);
    rd_segment_server_close(d->segment_server);
    d->scrub_stop = true;
    if (d->net)
        rd_net_close(d->net, net_closed);
    uv_close((uv_handle_t *)&d->tick, NULL);
    uv_close((uv_handle_t *)&d->housekeeping, NULL);
    uv_close((uv_handle_t *)&d->terminate, NULL);
    uv_close((uv_handle_t *)&d->interrupt, NULL);
    uv_close((uv_handle_t *)&d->before_sleep, NULL);
}

void rd_daemon_stop(struct rd_daemon *d, int code) {
    if (d->stopping)
        return;
    d->stopping = true;
    d->code = code;
    close_handles(d);
}

/* ---- syncs, in a thread ---- */

static void sync_work(uv_work_t *work) {
    struct rd_daemon *d = work->data;
    d->sync_code = rd_log_sync(d->log, &d->synced_upto, &d->sync_error);
}

static void sync_done(uv_work_t *work, int status) {
    struct rd_daemon *d = work->data;
    (void)status;
    d->syncing = false;
    if (d->stopping)
        return;
    if (d->sync_code < 0) {
        *d->err = d->sync_error;
        rd_daemon_stop(d, d->sync_code); /* nothing acknowledged depends on it */
        return;
    }
    rd_daemon_act(d, rep_persisted(d->driver, rd_now(d), d->synced_upto, d->sync_epoch));
}

static void begin_sync(struct rd_daemon *d) {
    if (d->syncing || !d->dirty || d->stopping)
        return;
    d->dirty = false;
    d->syncing = true;
    d->sync_epoch = d->epoch;
    d->sync.data = d;
    d->sync_error = (struct esdb_error){0};
    if (uv_queue_work(&d->loop, &d->sync, sync_work, sync_done) < 0) {
        d->syncing = false;
        rd_daemon_stop(d, es_fail(d->err, -EAGAIN, "cannot start the sync thread"));
    }
}

/* ---- actions of the driver ---- */

static void notify_manager(const struct rd_daemon *d) {
    char text[160];
    if (d->leads)
        snprintf(text, sizeof text, "STATUS=leader in term %llu%s", (unsigned long long)d->term,
                 d->ready ? "" : ", not ready yet");
    else
        snprintf(text, sizeof text, "STATUS=%s %s in term %llu", d->leader ? "following" : "no",
                 d->leader ? rd_member_name(d, d->leader) : "leader", (unsigned long long)d->term);
    d->options->notify(text);
}

static void new_role(struct rd_daemon *d, const struct rep_action *a) {
    bool changed = a->leader != d->leader || a->term != d->term || a->ready != d->ready;
    d->term = a->term;
    d->leader = a->leader;
    d->leads = a->leads;
    d->ready = a->ready;
    d->counted.elections += changed && a->leads && a->ready;
    if (changed && a->leads && a->ready)
        rd_say(d, "leader in term %llu", (unsigned long long)a->term);
    else if (changed && !a->leads && a->leader != 0)
        rd_say(d, "following %s in term %llu", rd_member_name(d, a->leader), (unsigned long long)a->term);
    else if (changed && a->leader == 0)
        rd_say(d, "no known leader in term %llu", (unsigned long long)a->term);
    if (changed && !d->stopping)
        notify_manager(d);
    rd_requests_role(d->requests);
    rd_reads_role(d->reads);
}

static int act(struct rd_daemon *d, const struct rep_action *a) {
    int rc = 0;
    switch (a->type) {
    case REP_ACT_SAVE:
        return rd_log_save(d->log, a->term, a->vote, d->err);
    case REP_ACT_CUT:
        rd_say(d, "truncating uncommitted entries from frame %llu", (unsigned long long)a->index);
        return rd_log_cut(d->log, a->index, d->err);
    case REP_ACT_APPEND:
        rc = rd_log_append(d->log, a->entries, a->entry_count, d->err);
        d->epoch = a->epoch;
        d->dirty = true;
        d->counted.frames += a->entry_count;
        for (size_t i = 0; i < a->entry_count; i++)
            d->counted.bytes += a->entries[i].frame_len;
        return rc;
    case REP_ACT_SEND:
        return rd_outgoing_add(d, a);
    case REP_ACT_COMMIT:
        rc = rd_log_publish(d->log, a->index, d->err);
        if (rc == 0) {
            rd_requests_committed(d->requests);
            rd_reads_committed(d->reads);
        }
        return rc;
    case REP_ACT_ANSWER:
        rd_requests_answered(d->requests, a->token, a->answer);
        return 0;
    case REP_ACT_ROLE:
        new_role(d, a);
        return 0;
    case REP_ACT_MEMBERS:
        return 0;
    case REP_ACT_INSTALL:
        rd_fetch_want(d->fetch, &a->message->install);
        return 0;
    case REP_ACT_ADOPT:
        d->epoch = a->epoch;
        d->installed = true;
        return rd_fetch_install(d->fetch, a->index, d->err);
    case REP_ACT_PROBED:
        rd_reads_probed(d->reads, a->number, a->result, a->index);
        return 0;
    case REP_ACT_STOP:
        return es_fail(d->err, a->code, "%s: %s", d->options->store, a->text);
    }
    return 0;
}

static void arm(struct rd_daemon *d);

void rd_daemon_act(struct rd_daemon *d, int rc) {
    const struct rep_action *a;
    if (rc < 0)
        es_fail(d->err, rc == -ENOMEM ? -ENOMEM : ESDB_EUNAVAILABLE, "%s: consensus stopped: %s", d->options->store,
                rep_error(d->driver));
    while ((a = rep_next(d->driver)) != NULL)
        if (rc == 0)
            rc = act(d, a);
    if (rc < 0) {
        rd_daemon_stop(d, d->err->code ? d->err->code : rc);
        return;
    }
    arm(d);
    if (d->installed && !d->stopping) {
        d->installed = false;
        rd_daemon_act(d, rep_installed(d->driver, rd_now(d)));
    }
}

/* ---- timers ---- */

static void ticked(uv_timer_t *timer) {
    struct rd_daemon *d = timer->data;
    const struct rep_disk disk = rd_disk(d);
    if (!rep_may_lead(d->driver, &disk)) {
        if (!d->stopping)
            uv_timer_start(&d->tick, ticked, HOUSEKEEPING_MS, 0);
        return;
    }
    rd_daemon_act(d, rep_tick(d->driver, rd_now(d)));
}

static void arm(struct rd_daemon *d) {
    uint64_t now = rd_now(d), at = rep_deadline(d->driver);
    if (d->stopping)
        return;
    uv_update_time(&d->loop);
    uv_timer_start(&d->tick, ticked, at > now ? at - now : 1, 0);
}

static void seal_work(uv_work_t *work) {
    rd_log_seal(((struct rd_daemon *)work->data)->log);
}

static void seal_done(uv_work_t *work, int status) {
    (void)status;
    ((struct rd_daemon *)work->data)->sealing = false;
}

static void scrub_work(void *context) {
    struct rd_daemon *d = context;
    d->scrub_code = rd_log_scrub(d->options->store, &d->scrub_stop, &d->scrub_error);
    d->scrub_done = true;
}

/* Verifies the whole log once after each start. */
static void keep_scrubbing(struct rd_daemon *d) {
    if (!d->scrubs || !d->scrub_done)
        return;
    uv_thread_join(&d->scrub);
    d->scrubs = false;
    if (d->scrub_code == ESDB_ECORRUPT) {
        *d->err = d->scrub_error;
        rd_daemon_stop(d, d->scrub_code);
    }
}

/* Tells raft about closed segments, which it would otherwise remember forever. */
static void keep_trail(struct rd_daemon *d) {
    uint64_t index, keep;
    if (rd_log_sealed(d->log, d->config->trail_bytes, &index, &keep))
        rd_daemon_act(d, rep_sealed(d->driver, rd_now(d), index, keep));
}

/* Work that speeds up reading. */
static void keep_indexes(struct rd_daemon *d) {
    int rc = d->leads ? 0 : rd_log_index(d->log, d->err);
    if (rc < 0) {
        rd_daemon_stop(d, rc);
        return;
    }
    if (d->sealing || !rd_log_must_seal(d->log))
        return;
    d->seal.data = d;
    d->sealing = uv_queue_work(&d->loop, &d->seal, seal_work, seal_done) == 0;
}

static void housekeeping(uv_timer_t *timer) {
    struct rd_daemon *d = timer->data;
    d->options->alive();
    rd_metrics_tick(d->metrics);
    if (!d->log || d->stopping)
        return;
    keep_indexes(d);
    if (d->stopping)
        return;
    keep_scrubbing(d);
    if (!d->stopping)
        keep_trail(d);
    if (!d->stopping)
        rd_fetch_tick(d->fetch);
    if (d->stopping)
        return;
    rd_requests_tick(d->requests);
    rd_reads_tick(d->reads);
    rd_health_tick(d->health);
    if (!d->leaving)
        rd_members_change(d);
    if (d->leaving && !d->stopping && (!d->leads || rd_now(d) >= d->leave_deadline))
        rd_daemon_stop(d, 0);
}

/* Once per iteration of the event loop: everything that arrived is written, sent and synced together. */
static void pump(uv_prepare_t *prepare) {
    struct rd_daemon *d = prepare->data;
    if (d->stopping || !d->log)
        return;
    rd_requests_pump(d->requests);
    if (!d->stopping)
        rd_reads_pump(d->reads);
    int rc = d->stopping ? 0 : rd_outgoing_flush(d);
    if (rc < 0)
        rd_daemon_stop(d, d->err->code ? d->err->code : rc);
    begin_sync(d);
}

/* A leader transfers leadership before it shuts down, so that the others need not wait for a timeout. */
static void got_signal(uv_signal_t *handle, int number) {
    struct rd_daemon *d = handle->data;
    (void)number;
    if (d->leaving || !d->leads) {
        rd_daemon_stop(d, 0);
        return;
    }
    d->leaving = true;
    d->leave_deadline = rd_now(d) + LEAVE_MS;
    if (rd_transfer(d, 0) != 0)
        d->leave_deadline = 0; /* no node can take over */
}

/* ---- messages from peers ---- */

static size_t size_max(void *context, unsigned type) {
    (void)context;
    if (type == RD_INTRODUCTION)
        return RD_INTRODUCTION_SIZE;
    if (type == RD_COMMITTED)
        return RD_COMMITTED_SIZE;
    if (type == RD_CLOCK || type == RD_ASK_COMMITTED || type == RD_TRANSFER)
        return REP_MESSAGE_HEAD;
    if (type == RD_FORWARD || type == ES_WIRE_ANSWER)
        return ES_WIRE_SIZE_MAX + (type == RD_FORWARD ? RD_FORWARD_HEAD : 0);
    return rd_segment_message_size_max(type) ? rd_segment_message_size_max(type) : rep_message_size_max(type);
}

static bool took_message(void *context, size_t peer, const unsigned char *bytes, size_t len, const char **why) {
    struct rd_daemon *d = context;
    unsigned type = fmt_get16(bytes);
    if (d->stopping)
        return true;
    if (type == RD_INTRODUCTION)
        return rd_members_introduced(d, peer, bytes, len, why);
    if (!d->log)
        return true;
    if (d->peers[peer].raft_id == 0) {
        *why = "sent a message before it introduced itself";
        return false;
    }
    d->peers[peer].heard = rd_now(d);
    if (type == RD_CLOCK)
        return rd_clock_take(d, peer, bytes, len, why);
    if (type == RD_TRANSFER) {
        rd_transfer(d, fmt_get64(bytes + 8));
        return true;
    }
    if (type == RD_FORWARD || type == ES_WIRE_ANSWER)
        return rd_requests_take(d->requests, peer, bytes, len, why);
    if (type == RD_ASK_COMMITTED || type == RD_COMMITTED)
        return rd_reads_take(d->reads, peer, bytes, len, why);
    if (type == RD_ASK_MANIFEST || type == RD_ASK_CHUNK)
        return rd_segment_server_take(d->segment_server, peer, bytes, len, type, why);
    if (type == RD_MANIFEST || type == RD_CHUNK)
        return rd_fetch_take(d->fetch, peer, bytes, len, type, why);
    struct rep_message m;
    *why = rep_message_decode(bytes, len, &m);
    if (*why)
        return false;
    const struct rep_disk disk = rd_disk(d);
    int rc = rep_receive_to(d->driver, rd_now(d), d->peers[peer].raft_id, &m, &disk);
    if (d->stopping)
        return true;
    if (rc == REP_EREFUSED) {
        *why = rep_error(d->driver);
        rd_daemon_act(d, 0);
        return false;
    }
    rd_daemon_act(d, rc);
    return true;
}

static void peer_up(void *context, size_t peer) {
    rd_members_introduce(context, peer);
}

static void peer_down(void *context, size_t peer) {
    struct rd_daemon *d = context;
    rd_say(d, "lost the connection to %s", d->config->peers[peer].name);
    d->peers[peer].reports_removal = false;
    rd_requests_down(d->requests, peer);
    rd_reads_down(d->reads, peer);
    rd_fetch_down(d->fetch, peer);
}

static void net_says(void *context, const char *text) {
    rd_say(context, "%s", text);
}

/* ---- startup ---- */

static int begin_driver(struct rd_daemon *d) {
    struct rep_start start;
    struct rd_log_about about;
    rd_log_about(d->log, &about);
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
    rc = rd_log_index(d->log,
                      d->err); /* this can take a second, so do it before peers expect heartbeats from this node */
    if (rc == 0)
        rc = rd_log_start(d->log, d->config->trail_bytes, &start, d->err);
    if (rc < 0)
        return rc;
    rd_say(d, "starting as %s, raft id %016llx, last frame %llu, committed %llu", d->config->node,
           (unsigned long long)d->raft_id, (unsigned long long)about.last, (unsigned long long)start.committed);
    rd_daemon_act(d, rep_start(d->driver, rd_now(d), &start));
    return d->stopping ? d->code : rd_members_check_self(d);
}

static void begin_handles(struct rd_daemon *d) {
    uv_timer_init(&d->loop, &d->tick);
    uv_timer_init(&d->loop, &d->housekeeping);
    uv_signal_init(&d->loop, &d->terminate);
    uv_signal_init(&d->loop, &d->interrupt);
    uv_prepare_init(&d->loop, &d->before_sleep);
    d->tick.data = d->housekeeping.data = d->terminate.data = d->interrupt.data = d->before_sleep.data = d;
}

/* Joins with an existing store. */
static int begin_log(struct rd_daemon *d) {
    int rc = rd_log_open(d->options->store, d->config->store_id, &d->log, d->err);
    if (rc == 0)
        rc = begin_driver(d);
    if (rc == 0)
        rc = rd_clients_open(d, &d->clients, d->err);
    if (rc == 0)
        d->scrubs = uv_thread_create(&d->scrub, scrub_work, d) == 0;
    for (size_t i = 0; rc == 0 && i < d->config->peer_count; i++)
        rd_members_introduce(d, i);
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
    int rc = rd_store_create(d->options->store, d->config->store_id, incarnation, d->err);
    if (rc == 0 && d->old_store[0])
        keep_local_files(d);
    if (rc == 0)
        rc = begin_log(d);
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
           "the old store was renamed to %s; this node starts over with a new raft id. Erasures do not apply to the "
           "old store: delete it when you no longer need it",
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

static int wait_for_peer(struct rd_daemon *d) {
    rd_say(d, "no store yet; waiting for a peer that has one. To create a new cluster, start exactly one node with "
              "--bootstrap");
    return rd_store_prepare(d->options->store, d->err);
}

static int begin(struct rd_daemon *d) {
    const struct rd_net_events events = {d, size_max, took_message, peer_up, peer_down, net_says};
    enum rd_store_state state = RD_STORE_NONE;
    int rc = rd_requests_open(d, &d->requests);
    if (rc == 0)
        rc = rd_reads_open(d, &d->reads);
    if (rc == 0)
        rc = rd_health_open(d, &d->health);
    if (rc == 0)
        rc = rd_fetch_open(d, &d->fetch);
    if (rc == 0)
        rc = rd_segment_server_open(d, &d->segment_server);
    if (rc == 0 && d->options->rejoin)
        rc = set_aside(d);
    if (rc == 0 && d->options->bootstrap)
        rc = rd_log_bootstrap(d->options->store, d->config->store_id, d->config->node, d->err);
    if (rc == 0)
        rc = rd_store_look_at(d->options->store, &state, d->err);
    if (rc == 0 && state == RD_STORE_STANDALONE)
        rc = es_fail(d->err, ESDB_EUSAGE,
                     "%s: not a replicated store (to start a new cluster with its events, use --bootstrap on this node "
                     "only; to join an existing cluster, move the directory away)",
                     d->options->store);
    if (rc == 0)
        rc = rd_net_open(&d->loop, d->config, d->options->self, &events, &d->net, d->err);
    if (rc == 0)
        rc = rd_metrics_open(d, &d->metrics, d->err);
    if (rc == 0 && state == RD_STORE_REPLICATED)
        rc = begin_log(d);
    else if (rc == 0)
        rc = wait_for_peer(d);
    if (rc < 0)
        return rc;
    d->options->notify(d->log ? "READY=1" : "READY=1\nSTATUS=waiting for a peer that has the store");
    uv_signal_start(&d->terminate, got_signal, SIGTERM);
    uv_signal_start(&d->interrupt, got_signal, SIGINT);
    uv_prepare_start(&d->before_sleep, pump);
    uv_timer_start(&d->housekeeping, housekeeping, HOUSEKEEPING_MS, HOUSEKEEPING_MS);
    return 0;
}

int rd_daemon_run(const struct rd_daemon_options *o, struct esdb_error *err) {
    struct esdb_error first = {0};
    struct rd_daemon *d = calloc(1, sizeof *d);
    if (!d)
        return es_fail(err, -ENOMEM, "the daemon");
    d->options = o;
    d->config = o->config;
    d->err = &first;
    if (uv_loop_init(&d->loop) < 0) {
        free(d);
        return es_fail(err, -ENOMEM, "the loop");
    }
    signal(SIGPIPE, SIG_IGN);
    begin_handles(d);
    int rc = begin(d);
    if (rc < 0)
        rd_daemon_stop(d, rc);
    uv_run(&d->loop, UV_RUN_DEFAULT);
    rc = d->code;
    if (d->scrubs)
        uv_thread_join(&d->scrub);
    if (rc == ESDB_ECORRUPT)
        rd_say(d, "this node's store is damaged, so it no longer participates. To rebuild its store from the other "
                  "nodes, run esdb-raftd --rejoin with the same configuration");
    rd_fetch_free(d->fetch);
    rd_segment_server_free(d->segment_server);
    free(d->clients);
    free(d->metrics);
    rd_cluster_events_close(d);
    rd_requests_close(d->requests);
    rd_reads_close(d->reads);
    rd_health_close(d->health);
    rep_driver_close(d->driver);
    rd_log_close(d->log);
    uv_loop_close(&d->loop);
    free(d);
    if (rc < 0 && err)
        *err = first;
    return rc;
}
