#include "replicate/node/daemon.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "libcore/base/error.h"
#include "replicate/discovery/discovery.h"
#include "replicate/discovery/founding.h"
#include "replicate/health/health.h"
#include "replicate/health/observe.h"
#include "replicate/host/logging.h"
#include "replicate/node/daemon_internal.h"

#define HOUSEKEEPING_MS 50
#define LEAVE_MS 2000  /* how long a leader that shuts down waits for a successor */
#define STUCK_MS 10000 /* how long replaced segments stay open for a follower that makes no progress */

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
    rd_discovery_close(d->discovery);
    rd_segment_server_close(d->segment_server);
    d->scrub_stop = true;
    if (d->net)
        rd_net_close(d->net, net_closed);
    uv_close((uv_handle_t *)&d->tick, NULL);
    uv_close((uv_handle_t *)&d->housekeeping, NULL);
    uv_close((uv_handle_t *)&d->terminate, NULL);
    uv_close((uv_handle_t *)&d->interrupt, NULL);
    uv_close((uv_handle_t *)&d->hangup, NULL);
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
                 rd_leader_name(d, "leader"), (unsigned long long)d->term);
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
    if (changed)
        rd_observe_role(d);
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
        d->members_changed = true;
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
    if (d->members_changed && !d->stopping) {
        d->members_changed = false;
        rd_contacts_follow_members(d);
    }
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

void rd_daemon_scrub(struct rd_daemon *d) {
    d->scrubs = uv_thread_create(&d->scrub, scrub_work, d) == 0;
}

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

/* Frees the space of segments that esdb-scavenge has replaced. A leader first lets connected followers catch up from
 * them, because a follower cannot complete a segment from its compacted form; but not one that makes no progress. */
static void close_replaced(struct rd_daemon *d) {
    uint64_t needed = UINT64_MAX, match;
    for (size_t i = 0; i < d->book.count; i++) {
        struct rd_peer *p = &d->peers[i];
        if (i == d->book.self || !rd_net_is_up(d->net, i) || !rep_match(d->driver, p->raft_id, &match) || match == 0)
            continue;
        if (match != p->match || match >= rep_committed(d->driver))
            p->advanced_at = rd_now(d);
        p->match = match;
        if (match + 1 < needed && rd_now(d) - p->advanced_at < STUCK_MS)
            needed = match + 1;
    }
    rd_log_close_replaced(d->log, needed, d->cluster.db, d->sealing);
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
    rd_contacts_tick(d);
    rd_discovery_tick(d->discovery);
    rd_founding_tick(d->founding);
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
    close_replaced(d);
    rd_requests_tick(d->requests);
    rd_reads_tick(d->reads);
    rd_health_tick(d->health);
    rd_observe_tick(d, rd_log_db(d->log));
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

static void got_hangup(uv_signal_t *handle, int number) {
    (void)number;
    rd_reload(handle->data);
}

/* ---- startup ---- */

static void begin_handles(struct rd_daemon *d) {
    uv_timer_init(&d->loop, &d->tick);
    uv_timer_init(&d->loop, &d->housekeeping);
    uv_signal_init(&d->loop, &d->terminate);
    uv_signal_init(&d->loop, &d->interrupt);
    uv_signal_init(&d->loop, &d->hangup);
    uv_prepare_init(&d->loop, &d->before_sleep);
    d->tick.data = d->housekeeping.data = d->terminate.data = d->interrupt.data = d->hangup.data =
        d->before_sleep.data = d;
}

static int begin(struct rd_daemon *d) {
    const struct rd_net_events events = rd_net_events(d);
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
    if (rc == 0)
        rc = rd_startup_prepare(d, &state);
    if (rc == 0)
        rc = rd_founding_open(d, state);
    if (rc == 0)
        rc = rd_net_open(&d->loop, d->config, &d->book, d->options->self, &events, &d->net, d->err);
    if (rc == 0)
        rc = rd_discovery_open(d);
    if (rc == 0)
        rc = rd_metrics_open(d, &d->metrics, d->err);
    if (rc == 0)
        rc = state == RD_STORE_REPLICATED ? rd_startup_open_log(d) : rd_startup_wait(d);
    if (rc < 0)
        return rc;
    uv_signal_start(&d->terminate, got_signal, SIGTERM);
    uv_signal_start(&d->interrupt, got_signal, SIGINT);
    uv_signal_start(&d->hangup, got_hangup, SIGHUP);
    uv_prepare_start(&d->before_sleep, pump);
    uv_timer_start(&d->housekeeping, housekeeping, HOUSEKEEPING_MS, HOUSEKEEPING_MS);
    /* last: a stop or reload may follow at once */
    d->options->notify(d->log ? "READY=1" : "READY=1\nSTATUS=waiting for a peer that has the store");
    return 0;
}

int rd_daemon_run(const struct rd_daemon_options *o, struct esdb_error *err) {
    struct esdb_error first = {0};
    struct rd_daemon *d = calloc(1, sizeof *d);
    if (!d)
        return es_fail(err, -ENOMEM, "the daemon");
    d->options = o;
    d->settings = *o->config;
    d->config = &d->settings;
    d->err = &first;
    if (uv_loop_init(&d->loop) < 0) {
        free(d);
        return es_fail(err, -ENOMEM, "the loop");
    }
    signal(SIGPIPE, SIG_IGN);
    rd_say_notices(o);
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
    free(d->founding);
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
