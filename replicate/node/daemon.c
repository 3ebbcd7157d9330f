#include "replicate/node/daemon.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "libcore/base/error.h"

#define HOUSEKEEPING_MS 50
#define LEAVE_MS 2000  /* how long a leader that shuts down waits for a successor, on fast disks */
#define STUCK_MS 10000 /* how long replaced segments stay open for a follower that makes no progress */

/* ---- shutdown ---- */

static void net_closed(void *context) {
    struct rd_daemon *d = context;
    d->members.net = NULL;
}

static void close_handles(void *daemon) {
    struct rd_daemon *d = daemon;
    d->host.options->notify("STOPPING=1");
    if (d->host.log)
        rd_log_stamp(d->host.log, 0);
    rd_clients_close(d->clients);
    rd_waiting_close(d);
    rd_metrics_close(d->metrics);
    rd_archives_close(d->archives);
    rd_discovery_close(d->discovery);
    rd_segment_server_close(d->segment_server);
    rd_healer_close(d->healer);
    if (d->members.net)
        rd_net_close(d->members.net, net_closed);
    uv_close((uv_handle_t *)&d->tick, NULL);
    uv_close((uv_handle_t *)&d->housekeeping, NULL);
    uv_close((uv_handle_t *)&d->terminate, NULL);
    uv_close((uv_handle_t *)&d->interrupt, NULL);
    uv_close((uv_handle_t *)&d->hangup, NULL);
    uv_close((uv_handle_t *)&d->before_sleep, NULL);
}

/* ---- syncs, in a thread ---- */

static void sync_work(uv_work_t *work) {
    struct rd_daemon *d = work->data;
    uint64_t began = es_monotonic_ms();
    d->sync_code = rd_log_sync(d->host.log, &d->synced_upto, &d->sync_error);
    d->sync_took_ms = es_monotonic_ms() - began;
    d->host.disk.sync_since = 0;
}

static void sync_done(uv_work_t *work, int status) {
    struct rd_daemon *d = work->data;
    (void)status;
    assert(d->syncing && d->sync_epoch <= d->epoch);
    d->syncing = false;
    if (d->host.stopping)
        return;
    if (d->sync_code < 0) {
        rd_stop_with(&d->host, d->sync_code, &d->sync_error); /* nothing acknowledged depends on it */
        return;
    }
    /* If a segment was begun meanwhile, the thread may have waited for several syncs of the event loop. */
    if (d->sync_segment == rd_log_active_segment(d->host.log))
        rd_note_sync(&d->host, d->sync_took_ms);
    rd_act(&d->host, rep_persisted(d->host.driver, es_monotonic_ms(), d->synced_upto, d->sync_epoch));
    rd_note_stall(&d->host);
}

static void begin_sync(struct rd_daemon *d) {
    if (d->syncing || !d->dirty || d->host.stopping)
        return;
    d->dirty = false;
    d->syncing = true;
    d->host.disk.sync_since = es_monotonic_ms();
    d->sync_epoch = d->epoch;
    d->sync_segment = rd_log_active_segment(d->host.log);
    d->sync.data = d;
    d->sync_error = (struct esdb_error){0};
    if (uv_queue_work(&d->host.loop, &d->sync, sync_work, sync_done) < 0) {
        d->syncing = false;
        rd_stop(&d->host, es_fail(d->host.err, -EAGAIN, "cannot start the sync thread"));
    }
}

/* ---- actions of the driver ---- */

static void announce_role(struct rd_daemon *d) {
    struct rd_host *host = &d->host;
    unsigned long long term = host->term;
    char status[160];
    if (host->leads)
        snprintf(status, sizeof status, "STATUS=leader in term %llu%s", term, host->ready ? "" : ", not ready yet");
    else
        snprintf(status, sizeof status, "STATUS=%s %s in term %llu", host->leader ? "following" : "no",
                 rd_leader_name(&d->members, "leader"), term);
    if (host->leader == 0)
        rd_say(host, "no known leader in term %llu", term);
    else if (!host->leads || host->ready)
        rd_say(host, "%s", status + FMT_LEN("STATUS="));
    d->counted.elections += host->ready;
    rd_observe_role(&d->members);
    if (!host->stopping)
        host->options->notify(status);
}

static void new_role(struct rd_daemon *d, const struct rep_action *a) {
    struct rd_host *host = &d->host;
    bool changed = a->leader != host->leader || a->term != host->term || a->ready != host->ready;
    assert(a->term >= host->term && (a->leads || !a->ready));
    host->term = a->term;
    host->leader = a->leader;
    host->leads = a->leads;
    host->ready = a->ready;
    if (changed)
        announce_role(d);
    rd_requests_role(&d->requests);
    rd_reads_role(&d->reads);
}

/* This may be the first sync to meet a disk that has become slow. The candidate must hear of that before its further
 * requests keep the event loop busy, each with another sync. */
static int save_vote(struct rd_daemon *d, const struct rep_action *a) {
    uint64_t began = es_monotonic_ms();
    int rc = rd_log_save(d->host.log, a->term, a->vote, d->host.err);
    if (rc < 0)
        return rc;
    rd_note_sync(&d->host, es_monotonic_ms() - began);
    rd_sync_time_tell(&d->members);
    return 0;
}

/* A reader that is shown a frame which the live index lacks indexes the whole segment for itself. A leader indexes its frames as it
 * writes them. */
static int index_new_frames(struct rd_host *host) {
    return host->leads ? 0 : rd_log_index(host->log, host->err);
}

static int act(struct rd_daemon *d, const struct rep_action *a) {
    int rc = 0;
    switch (a->type) {
    case REP_ACT_SAVE:
        return save_vote(d, a);
    case REP_ACT_CUT:
        rd_say(&d->host, "truncating uncommitted entries from frame %llu", (unsigned long long)a->index);
        return rd_log_cut(d->host.log, a->index, d->host.err);
    case REP_ACT_APPEND:
        assert(a->epoch >= d->epoch);
        rc = rd_log_append(d->host.log, a->entries, a->entry_count, d->host.err);
        d->epoch = a->epoch;
        d->dirty = true;
        d->counted.frames += a->entry_count;
        for (size_t i = 0; i < a->entry_count; i++)
            d->counted.bytes += a->entries[i].frame_len;
        return rc;
    case REP_ACT_SEND:
        return rd_outgoing_add(d, a);
    case REP_ACT_COMMIT:
        rc = index_new_frames(&d->host);
        if (rc == 0)
            rc = rd_log_publish(d->host.log, a->index, d->host.err);
        if (rc == 0) {
            rd_requests_committed(&d->requests);
            rd_reads_committed(&d->reads);
        }
        return rc;
    case REP_ACT_ANSWER:
        rd_requests_answered(&d->requests, a->token, a->answer);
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
        assert(a->epoch > d->epoch);
        d->epoch = a->epoch;
        d->installed = true;
        return rd_fetch_install(d->fetch, a->index, d->host.err);
    case REP_ACT_PROBED:
        rd_reads_probed(&d->reads, a->number, a->result, a->index);
        return 0;
    case REP_ACT_STOP:
        return es_fail(d->host.err, a->code, "%s: %s", d->host.store, a->text);
    }
    return 0;
}

static void arm(struct rd_daemon *d);

static void act_on_all(void *daemon, int rc) {
    struct rd_daemon *d = daemon;
    const struct rep_action *a;
    bool stopped = rc < 0;
    if (rep_has_diverged(d->host.driver))
        rd_fail_diverged(&d->members);
    while ((a = rep_next(d->host.driver)) != NULL)
        if (rc == 0 || (stopped && a->type == REP_ACT_STOP)) /* which has the cause */
            rc = act(d, a);
    if (stopped)
        es_fail(d->host.err, rc == -ENOMEM ? -ENOMEM : ESDB_EUNAVAILABLE, "%s: consensus stopped: %s", d->host.store,
                rep_error(d->host.driver));
    if (rc < 0) {
        rd_stop(&d->host, d->host.err->code ? d->host.err->code : rc);
        return;
    }
    arm(d);
    if (d->members_changed && !d->host.stopping) {
        d->members_changed = false;
        rd_contacts_follow_members(&d->members);
    }
    if (d->installed && !d->host.stopping) {
        d->installed = false;
        rd_act(&d->host, rep_installed(d->host.driver, es_monotonic_ms()));
    }
}

/* ---- timers ---- */

static void ticked(uv_timer_t *timer) {
    struct rd_daemon *d = timer->data;
    const struct rep_disk disk = rd_disk(&d->host);
    rd_note_stall(&d->host);
    rd_election_timeout_tick(&d->members);
    if (d->host.stopping || !rep_may_lead(d->host.driver, &disk)) {
        if (!d->host.stopping)
            uv_timer_start(&d->tick, ticked, HOUSEKEEPING_MS, 0);
        return;
    }
    rd_act(&d->host, rep_tick(d->host.driver, es_monotonic_ms()));
}

static void arm(struct rd_daemon *d) {
    uint64_t now = es_monotonic_ms(), at = rep_deadline(d->host.driver);
    if (d->host.stopping)
        return;
    uv_update_time(&d->host.loop);
    uv_timer_start(&d->tick, ticked, at > now ? at - now : 1, 0);
}

static void seal_work(uv_work_t *work) {
    rd_log_seal(((struct rd_daemon *)work->data)->host.log);
}

static void seal_done(uv_work_t *work, int status) {
    (void)status;
    ((struct rd_daemon *)work->data)->host.sealing = false;
}

/* Tells raft about closed segments, which it would otherwise remember forever. */
static void keep_trail(struct rd_host *host) {
    uint64_t index, keep;
    if (rd_log_sealed(host->log, host->config->trail_bytes, &index, &keep))
        rd_act(host, rep_sealed(host->driver, es_monotonic_ms(), index, keep));
}

/* Returns the first frame whose segment must stay open although esdb-scavenge replaces it. A leader lets connected
 * followers catch up from it, because they would otherwise have to replace the segment that they have begun; but not one that makes no
 * progress. */
static uint64_t first_needed(struct rd_members *m) {
    uint64_t needed = UINT64_MAX, match;
    for (size_t i = 0; i < m->book.count; i++) {
        struct rd_peer *p = &m->peers[i];
        if (i == m->book.self || !rd_net_is_up(m->net, i) || !rep_match(m->host->driver, p->raft_id, &match) ||
            match == 0)
            continue;
        if (match != p->match || match >= rep_committed(m->host->driver))
            p->advanced_at = es_monotonic_ms();
        p->match = match;
        if (match + 1 < needed && es_monotonic_ms() - p->advanced_at < STUCK_MS)
            needed = match + 1;
    }
    return needed;
}

static void seal_closed_segments(struct rd_daemon *d) {
    if (d->host.sealing || !rd_log_must_seal(d->host.log))
        return;
    d->seal.data = d;
    d->host.sealing = uv_queue_work(&d->host.loop, &d->seal, seal_work, seal_done) == 0;
}

static void housekeeping(uv_timer_t *timer) {
    struct rd_daemon *d = timer->data;
    d->host.options->alive();
    rd_metrics_tick(d->metrics);
    rd_contacts_tick(&d->members);
    rd_discovery_tick(d->discovery);
    bool founded = rd_founding_tick(d->founding, rd_discovery_member(d->discovery));
    int rc = founded ? rd_startup_open_log(d) : rd_startup_tick(d);
    if (rc < 0)
        rd_stop(&d->host, rc);
    if (!d->host.log || d->host.stopping)
        return;
    seal_closed_segments(d);
    rd_healer_tick(d->healer);
    if (!d->host.stopping)
        keep_trail(&d->host);
    if (!d->host.stopping)
        rd_fetch_tick(d->fetch);
    rd_election_timeout_tick(&d->members);
    if (d->host.stopping)
        return;
    rd_disk_watch_tick(&d->host);
    if (!d->host.stopping)
        rd_hand_over_tick(&d->members);
    if (d->host.stopping)
        return;
    rd_log_close_replaced(d->host.log, first_needed(&d->members), d->members.cluster.db, d->host.sealing, d->syncing);
    rd_wall_clocks_tick(&d->requests.clocks);
    if (d->host.stopping)
        return;
    rd_requests_tick(&d->requests);
    rd_reads_tick(&d->reads);
    rd_health_tick(&d->health);
    rd_archives_tick(d->archives, rd_health_is_behind(&d->health));
    rd_note_progress(&d->host);
    rd_observe_tick(&d->health);
    if (!d->host.leaving)
        rd_members_change(&d->members);
    if (d->host.leaving && !d->host.stopping && (!d->host.leads || es_monotonic_ms() >= d->leave_deadline))
        rd_stop(&d->host, 0);
}

/* Once per iteration of the event loop: everything that arrived is written, sent and synced together. */
static void pump(uv_prepare_t *prepare) {
    struct rd_daemon *d = prepare->data;
    if (d->host.stopping || !d->host.log)
        return;
    rd_requests_pump(&d->requests);
    if (!d->host.stopping)
        rd_reads_pump(&d->reads);
    int rc = d->host.stopping ? 0 : rd_outgoing_flush(d);
    if (rc < 0)
        rd_stop(&d->host, d->host.err->code ? d->host.err->code : rc);
    if (!d->host.stopping && (!d->host.disk.has_room || rd_disk_is_full(&d->host)))
        rd_log_close_sealed(d->host.log, first_needed(&d->members), d->members.cluster.db, d->host.sealing);
    begin_sync(d);
    if (!d->host.stopping &&
        (rc = index_new_frames(&d->host)) < 0) /* beside the sync, so that no commit waits for it */
        rd_stop(&d->host, rc);
}

/* A leader transfers leadership before it shuts down, so that the others need not wait for a timeout. */
static void got_signal(uv_signal_t *handle, int number) {
    struct rd_daemon *d = handle->data;
    (void)number;
    if (d->host.leaving || !d->host.leads) {
        rd_stop(&d->host, 0);
        return;
    }
    d->host.leaving = true;
    uint64_t for_slow_disks_ms = rep_election_ms(d->host.driver) - d->host.config->election_timeout_ms;
    d->leave_deadline = es_monotonic_ms() + LEAVE_MS + for_slow_disks_ms;
    if (rd_transfer(&d->members, rd_successor(&d->members, NULL, NULL)) != 0)
        d->leave_deadline = 0; /* no node can take over */
}

static void got_hangup(uv_signal_t *handle, int number) {
    (void)number;
    rd_reload(handle->data);
}

/* ---- startup ---- */

static void begin_handles(struct rd_daemon *d) {
    uv_timer_init(&d->host.loop, &d->tick);
    uv_timer_init(&d->host.loop, &d->housekeeping);
    uv_signal_init(&d->host.loop, &d->terminate);
    uv_signal_init(&d->host.loop, &d->interrupt);
    uv_signal_init(&d->host.loop, &d->hangup);
    uv_prepare_init(&d->host.loop, &d->before_sleep);
    d->tick.data = d->housekeeping.data = d->terminate.data = d->interrupt.data = d->hangup.data =
        d->before_sleep.data = d;
}

static int begin(struct rd_daemon *d) {
    const struct rd_net_events events = rd_net_events(d);
    enum rd_store_state state = RD_STORE_NONE;
    int rc = rd_requests_init(&d->requests, &d->members);
    if (rc == 0)
        rc = rd_healer_open(&d->members, &d->healer);
    if (rc == 0)
        rc = rd_fetch_open(&d->members, &d->fetch);
    if (rc == 0)
        rc = rd_segment_server_open(&d->members, &d->segment_server);
    if (rc == 0)
        rc = rd_archives_open(&d->members, &d->archives);
    if (rc == 0)
        rc = rd_startup_prepare(d, &state);
    if (rc == 0)
        rc = rd_founding_open(&d->members, state, &d->founding);
    if (rc == 0)
        rc = rd_net_open(&d->host.loop, d->host.config, &d->members.book, d->host.options->self, &events,
                         &d->members.net, d->host.err);
    if (rc == 0)
        rc = rd_discovery_open(&d->members, d->founding, &d->discovery);
    if (rc == 0)
        rc = rd_metrics_open(d, &d->metrics, d->host.err);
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
    if (d->members.other.bootstrap_at == 0)
        d->host.options->notify(d->host.log ? "READY=1" : "READY=1\nSTATUS=waiting for a peer that has the store");
    return 0;
}

int rd_daemon_run(const struct rd_daemon_options *o, struct esdb_error *err) {
    struct esdb_error first = {0};
    struct rd_daemon *d = calloc(1, sizeof *d);
    if (!d)
        return es_fail(err, -ENOMEM, "the daemon");
    d->settings = *o->config;
    d->host = (struct rd_host){.options = o,
                               .config = &d->settings,
                               .store = o->store,
                               .err = &first,
                               .owner = d,
                               .act = act_on_all,
                               .close = close_handles};
    d->members.host = d->reads.host = d->health.host = &d->host;
    d->reads.members = d->health.members = &d->members;
    d->reads.number = es_monotonic_us(); /* so that a late answer to an earlier process matches no request */
    d->members.config = d->host.config;
    d->members.append = rd_requests_add_own;
    d->members.append_to = &d->requests;
    if (uv_loop_init(&d->host.loop) < 0) {
        free(d);
        return es_fail(err, -ENOMEM, "the loop");
    }
    signal(SIGPIPE, SIG_IGN);
    rd_say_notices(o);
    begin_handles(d);
    int rc = begin(d);
    if (rc < 0)
        rd_stop(&d->host, rc);
    uv_run(&d->host.loop, UV_RUN_DEFAULT);
    rc = d->host.code;
    rd_healer_free(d->healer);
    rd_last_words_say(&d->members, rc);
    rd_fetch_free(d->fetch);
    rd_segment_server_free(d->segment_server);
    rd_archives_free(d->archives);
    free(d->clients);
    free(d->metrics);
    free(d->discovery);
    free(d->founding);
    rd_cluster_events_close(&d->members);
    rd_requests_release(&d->requests);
    rd_reads_release(&d->reads);
    rep_driver_close(d->host.driver);
    rd_log_close(d->host.log);
    uv_loop_close(&d->host.loop);
    free(d);
    if (rc < 0 && err)
        *err = first;
    return rc;
}
