/* disk_watch.c: finds out whether the disk confirms writes. Syncs of the log are timed, and so is a probe: a thread
 * rewrites and syncs raft/probe twice per disk_timeout. A sync that is outstanding is waited for, and never repeated.
 *
 *   stalled   one has been outstanding for much longer than usual: the event loop avoids whatever would make it wait, too
 *   hangs     one has been outstanding for disk_timeout: the node is not healthy, takes no frames, and hands over
 *
 * Both end when it returns. If the event loop is the first to meet a disk that hangs, the node falls silent, and the
 * others elect a leader as if it had died. A disk that is merely slow lengthens the election time-out (raft/slow_disk.h). */
#include <errno.h>
#include <inttypes.h>

#include "replicate/host/host.h"

#define OVERDUE_MS 400u     /* less than the event loop waits for the sync lock */
#define ROOM_MIN (1u << 20) /* free space without which a successor would be full at once */
#define SLOW_IN_A_ROW 3u    /* before it is reported, since every disk has a slow sync now and then */
#define ADVICE "check the disk of NODE"
#define SLOW_ADVICE \
    "check the disk of NODE, or raise election_timeout on every node to five times the duration of a sync"

/* ---- the duration of syncs ---- */

/* An election takes two syncs. */
static bool is_slow(const struct rd_host *host, uint64_t sync_ms) {
    return 2 * sync_ms >= host->config->election_timeout_ms;
}

/* Once a disk counts as slow, it does so until its slow syncs are forgotten. */
void rd_note_sync(struct rd_host *host, uint64_t ms) {
    struct rd_disk_watch *w = &host->disk;
    rep_sync_times_add(&w->times, es_monotonic_ms(), ms, ms >= host->config->disk_timeout_ms);
    if (w->slow_in_a_row < SLOW_IN_A_ROW)
        w->slow_in_a_row = is_slow(host, ms) ? w->slow_in_a_row + 1 : 0;
    else if (!is_slow(host, rep_expected_sync_ms(&w->times)))
        w->slow_in_a_row = 0;
}

/* ---- the probe ---- */

static void probe_work(uv_work_t *work) {
    struct rd_host *host = work->data;
    struct rd_disk_watch *w = &host->disk;
    uint64_t began = es_monotonic_ms();
    w->probe.code = rd_disk_probe(rd_log_db(host->log), &w->probe.available);
    w->probe.took_ms = es_monotonic_ms() - began;
    w->probe_since = 0;
}

static void probe_done(uv_work_t *work, int status) {
    struct rd_host *host = work->data;
    struct rd_disk_watch *w = &host->disk;
    int code = w->probe.code;
    (void)status;
    w->probe.running = false;
    if (code == -EMFILE || code == -ENFILE || code == -ENOMEM) /* that says nothing about the disk */
        return;
    w->code = code;
    w->has_room = code == 0 && w->probe.available >= ROOM_MIN;
    if (code == 0)
        rd_note_sync(host, w->probe.took_ms);
}

/* However long disk_timeout is, an idle node must soon find out that its disk is fast again. */
static uint64_t probe_interval_ms(const struct rd_host *host) {
    bool is_lengthened = rep_election_ms(host->driver) > host->config->election_timeout_ms;
    if (is_lengthened && host->config->disk_timeout_ms > REP_SYNC_PERIOD_MS)
        return REP_SYNC_PERIOD_MS / 2;
    return host->config->disk_timeout_ms / 2;
}

static void begin_probe(struct rd_host *host) {
    struct rd_disk_watch *w = &host->disk;
    w->probe.began = es_monotonic_ms();
    w->probe_since = w->probe.began;
    w->probe.work.data = host;
    w->probe.running = uv_queue_work(&host->loop, &w->probe.work, probe_work, probe_done) == 0;
    if (!w->probe.running)
        w->probe_since = 0;
}

/* ---- conclusions ---- */

static uint64_t age_ms(uint64_t since) {
    return since ? es_monotonic_ms() - since : 0;
}

static uint64_t waited_ms(const struct rd_disk_watch *w) {
    uint64_t sync = age_ms(w->sync_since), probe = age_ms(w->probe_since);
    return sync > probe ? sync : probe;
}

bool rd_sync_is_overdue(const struct rd_host *host) {
    return waited_ms(&host->disk) >= OVERDUE_MS;
}

void rd_note_stall(struct rd_host *host) {
    struct rd_disk_watch *w = &host->disk;
    w->hangs = waited_ms(w) >= host->config->disk_timeout_ms;
    bool stalled = w->hangs || waited_ms(w) >= rep_stall_ms(&w->times);
    if (stalled == w->stalled || host->stopping)
        return;
    w->stalled = stalled;
    rd_act(host, rep_stall(host->driver, es_monotonic_ms(), stalled));
}

static bool fails(const struct rd_disk_watch *w) {
    return w->code < 0 && !rd_is_full(w->code);
}

static void report(struct rd_host *host) {
    const struct rd_disk_watch *w = &host->disk;
    bool is_only_slow = w->slow_in_a_row == SLOW_IN_A_ROW && !w->hangs && !fails(w);
    if (!is_only_slow) /* first, to make room for a graver finding */
        rd_finding_clear(host, "disk_slow");
    if (w->hangs)
        rd_finding_set(host, "disk_hangs", RD_CANNOT_SERVE, ADVICE,
                       "has a disk that has not confirmed a write for %.1f s", (double)waited_ms(w) / 1000);
    else
        rd_finding_clear(host, "disk_hangs");
    if (fails(w))
        rd_finding_set(host, "disk_fails", RD_CANNOT_SERVE, ADVICE, "cannot write %s/raft/probe: %s", host->store,
                       esdb_strerror(w->code));
    else
        rd_finding_clear(host, "disk_fails");
    if (is_only_slow)
        rd_finding_set(host, "disk_slow", RD_NOTICE, SLOW_ADVICE,
                       "takes up to %" PRIu64 " ms for a sync, which is too long for its election_timeout of %" PRIu64
                       " ms; it uses %" PRIu64 " ms instead",
                       rep_expected_sync_ms(&w->times), host->config->election_timeout_ms,
                       rep_election_ms(host->driver));
}

void rd_disk_watch_tick(struct rd_host *host) {
    const struct rd_disk_watch *w = &host->disk;
    rd_note_stall(host);
    if (host->stopping)
        return;
    report(host);
    if (w->probe.running || w->stalled || (w->probe.began != 0 && age_ms(w->probe.began) < probe_interval_ms(host)))
        return;
    rd_look_for_space(host);
    begin_probe(host);
}

const char *rd_disk_trouble(const struct rd_host *host) {
    if (host->disk.hangs)
        return "this node's disk hangs";
    if (fails(&host->disk))
        return "this node's disk fails";
    return rd_disk_is_full(host) ? "this node's disk is full" : NULL;
}

bool rd_disk_can_write(const struct rd_host *host) {
    return host->disk.has_room && !host->disk.stalled && !host->full && !rd_has_just_refused(host);
}

bool rd_is_syncing(const struct rd_host *host) {
    return host->disk.sync_since != 0;
}
