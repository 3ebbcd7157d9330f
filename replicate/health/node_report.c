/* node_report.c: this node's answers to probes. The store is read in a thread, one probe at a time, so a disk that
 * hangs delays neither consensus nor the first answer. It is opened afresh each time, as a client would open it. */
#include <stdio.h>
#include <stdlib.h>

#include "libcore/base/error.h"
#include "libcore/log/tail_scan.h"
#include "replicate/health/health.h"

static const struct {
    const char *word, *text;
} conditions[] = {
    [RD_OK] = {"ok", "is healthy"},
    [RD_DISK_FULL] = {"disk_full", "has a full disk"},
    [RD_CATCHING_UP] = {"catching_up", "lags behind"},
    [RD_NO_LEADER] = {"no_leader", "has no leader"},
    [RD_REMOVED] = {"removed", "was removed"},
    [RD_NO_STORE] = {"no_store", "has no store yet"},
    [RD_UNREADABLE] = {"unreadable", "cannot read its store"},
    [RD_STALLED] = {"stalled", "did not finish reading its store in time"},
    [RD_SILENT] = {"silent", "is connected but not responding"},
    [RD_UNREACHABLE] = {"unreachable", "cannot be reached"},
    [RD_OTHER_INCARNATION] = {"other_incarnation", "has a different incarnation of the store"},
};

const char *rd_condition_word(enum rd_condition c) {
    return conditions[c].word;
}

const char *rd_condition_text(enum rd_condition c) {
    return conditions[c].text;
}

/* Raft forgets a leader only by standing for election, which a replica and a node with a full disk never do. They give it as long
 * as a voter does at most. */
static bool has_leader(const struct rd_host *host) {
    if (host->leads)
        return host->ready;
    return host->leader != 0 && es_monotonic_ms() - host->led_at <= 2 * rep_election_ms(host->driver);
}

enum rd_condition rd_own_condition(const struct rd_health *h) {
    if (!h->host->driver)
        return RD_NO_STORE;
    if (rd_was_removed(h->members))
        return RD_REMOVED;
    if (!has_leader(h->host))
        return RD_NO_LEADER;
    if (rd_disk_is_full(h->host))
        return RD_DISK_FULL;
    return rd_health_is_behind(h) ? RD_CATCHING_UP : RD_OK;
}

/* Returns a report without a frame. */
static struct rd_report describe(const struct rd_host *host, enum rd_condition condition) {
    const struct rd_log_about about = rd_log_about(host->log);
    return (struct rd_report){.condition = condition,
                              .leads = rep_leader(host->driver) == host->raft_id,
                              .incarnation = about.incarnation,
                              .term = rep_term(host->driver),
                              .committed = rep_committed(host->driver),
                              .findings = host->findings};
}

/* ---- in the thread ---- */

static int read_newest_event(esdb *db, struct esdb_error *err) {
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *c;
    esdb_query_init(&q);
    q.flags = ESDB_ALL | ESDB_WITH_SYSTEM | ESDB_REVERSE;
    q.limit = 1;
    q.step_max = 1000; /* events that were deleted are skipped */
    int rc = esdb_cursor_open(db, &q, &c, err);
    if (rc < 0)
        return rc;
    rc = esdb_cursor_next(c, &e, err);
    esdb_cursor_close(c);
    return rc;
}

/* Finds the first frame from r->index on that has kept its checksum. */
static int read_checksum(esdb *db, struct rd_reporter *r) {
    struct es_segment *seg;
    uint64_t *names;
    size_t count;
    int rc = es_segment_list_some(db, &names, &count, &r->err);
    if (rc < 0)
        return rc;
    while (count > 1 && names[count - 1] > r->index)
        count--;
    rc = es_segment_get_current(db, names[count - 1], &seg, &r->err);
    free(names);
    if (rc < 0)
        return rc;
    struct fmt_mark m = es_mark_after(seg, r->index);
    if (m.index < r->index)
        return es_fail(&r->err, ESDB_ECORRUPT, "%s: frame %llu is damaged or missing", db->path,
                       (unsigned long long)m.index + 1);
    r->index = m.index;
    r->checksum = m.checksum;
    return 0;
}

static void read_work(uv_work_t *work) {
    struct rd_health *h = work->data;
    struct rd_reporter *r = &h->reporter;
    esdb *db;
    r->err = (struct esdb_error){0};
    r->code = esdb_open(h->host->store, ESDB_READ, &db, &r->err);
    if (r->code < 0)
        return;
    r->code = r->index ? read_checksum(db, r) : read_newest_event(db, &r->err);
    esdb_close(db);
}

/* ---- on the event loop ---- */

static void read_next(struct rd_health *h);

static void answer_first(struct rd_health *h) {
    struct rd_reporter *r = &h->reporter;
    struct rd_report report = describe(h->host, r->code < 0 ? RD_UNREADABLE : rd_own_condition(h));
    struct rep_frame f;
    size_t at = r->first;
    if (r->code < 0) {
        snprintf(report.error, sizeof report.error, "%.*s", (int)sizeof report.error - 1,
                 r->err.text[0] ? r->err.text : esdb_strerror(r->code));
    } else if (r->queue[at].index != 0) {
        report.index = r->index;
        report.checksum = r->checksum;
    } else if (rd_log_look(h->host->log, report.committed, &f)) {
        report.index = f.index;
        report.checksum = f.checksum;
    }
    r->first = (at + 1) % RD_REPORTS_MAX;
    r->count--;
    rd_probe_answer(h, r->queue[at].peer, r->queue[at].number, &report);
}

static void read_done(uv_work_t *work, int status) {
    struct rd_health *h = work->data;
    (void)status;
    h->reporter.working = false;
    if (h->host->stopping)
        return;
    answer_first(h);
    read_next(h);
}

static void read_next(struct rd_health *h) {
    struct rd_reporter *r = &h->reporter;
    if (r->working || r->count == 0)
        return;
    r->index = r->queue[r->first].index;
    if (r->index > rep_committed(h->host->driver)) /* an uncommitted frame may differ between healthy nodes */
        r->index = 0;
    r->checksum = 0;
    r->work.data = h;
    r->working = uv_queue_work(&h->host->loop, &r->work, read_work, read_done) == 0;
}

void rd_report_request(struct rd_health *h, size_t peer, uint64_t number, uint64_t index) {
    struct rd_reporter *r = &h->reporter;
    const struct rd_report first = h->host->driver
                                       ? describe(h->host, RD_STALLED)
                                       : (struct rd_report){.condition = RD_NO_STORE, .findings = h->host->findings};
    rd_probe_answer(h, peer, number, &first);
    if (!h->host->driver || r->count == RD_REPORTS_MAX)
        return;
    size_t at = (r->first + r->count++) % RD_REPORTS_MAX;
    r->queue[at].peer = peer;
    r->queue[at].number = number;
    r->queue[at].index = index;
    read_next(h);
}
