#include "libcore/consumer/pull.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>

#include "libcore/append/second_look.h"
#include "libcore/base/error.h"
#include "libcore/consumer/consumer_wait.h"
#include "libcore/os/calls.h"
#include "libcore/os/tiny_sizes.h"
#include "libcore/query/cursor.h"
#include "libcore/subscription/failing.h"
#include "libcore/subscription/parked.h"
#include "libcore/subscription/subscription.h"

/* So many events in flight may wait because other clients hold events of their streams. */
#define AHEAD_MAX ES_SIZE(1000, ES_TINY_IN_FLIGHT, 2)

/* An event that kills its worker takes along all that the worker holds, so these get their further attempts apart. Not at
 * once, or a large take would be handed out one by one whenever a host is switched off. */
enum { SUSPECT_EXPIRIES = 2 };

enum { USUAL_RETRIES = 5, REPORT_AGAIN_MS = 3600 * 1000 };

static bool holds_streams(const struct esdb_consumer *t) {
    return t->c.parking.mode == ES_PARK_STREAM;
}

static bool keeps_order(const struct esdb_consumer *t) {
    return t->c.parking.mode != ES_PARK_EVENT;
}

static uint32_t count_retries(const struct esdb_consumer *t) {
    return t->c.o->retries == ESDB_RETRIES_NOT_GIVEN ? USUAL_RETRIES : t->c.o->retries;
}

static bool limits_retries(const struct esdb_consumer *t) {
    return t->c.o->retries != ESDB_RETRIES_NOT_GIVEN || t->c.parking.origin == ES_PARKING_GIVEN || keeps_order(t);
}

/* A failed event is parked only if the user has said so, or if it is on the list of parked events already. */
static bool may_park(const struct esdb_consumer *t, const struct es_delivery *d) {
    return limits_retries(t) || d->parked || es_replay_is_delivering(&t->c.replay, d->position);
}

bool es_pull_is_held_up(const struct esdb_consumer *t) {
    struct es_failing_place place;

    return !limits_retries(t) &&
           es_failing_locate(t->c.db, es_consumer_name(&t->c), (struct es_failing_range){0}, &place, NULL) != ESDB_END;
}

/* Takes note of the events that other holders have parked, or have failed on.
 *
 * A partition cannot record answers beyond its checkpoint, so each run would repeat the events that overtake a failing one. Only
 * the first failing event of a process is on record, so every partition is treated as if it began with one. */
static int take_over(struct esdb_consumer *t) {
    if (!t->c.sub)
        return 0;
    if (t->c.sub->record.parts > 0 && !t->never_fails && es_pull_is_held_up(t))
        es_in_flight_close_gates(&t->flight, t->c.shared ? ESDB_GROUP_PARTS : 1);
    return holds_streams(t) ? es_held_load(&t->held, &t->c) : es_consumer_check_overtaking(&t->c, &t->has_stopped);
}

int es_pull_open(struct esdb_consumer *t, uint32_t lanes) {
    uint64_t end = 0;
    int rc = es_in_flight_init(&t->flight, lanes);

    t->fd = t->timer = -1;
    t->look = true;
    if (rc == 0)
        rc = esdb_end_position(t->c.db, &end, &t->c.err);
    es_erasure_watch_init(&t->erasures, t->c.db, end);
    if (rc == 0 && !t->c.cursor)
        rc = es_consumer_open(&t->c);
    return rc == 0 && t->c.cursor ? take_over(t) : rc;
}

void es_pull_close(struct esdb_consumer *t) {
    es_waker_stop(t->waker);
    es_rereader_release(&t->again);
    es_rereader_release(&t->retries);
    esdb_subscription_close(t->lease.sub);
    es_consumer_close(&t->c);
    es_in_flight_release(&t->flight);
    es_backlog_release(&t->backlog);
    es_held_release(&t->held);
    es_erasure_watch_release(&t->erasures);
}

int es_pull_result(struct esdb_consumer *t, int rc, struct esdb_error *err) {
    return es_consumer_result(&t->c, rc, err) < 0 ? es_fail(err, rc, "%s", t->c.o->name) : rc;
}

int es_pull_explain_end(struct esdb_consumer *t, int rc) {
    if (rc != ESDB_END || !t->has_stopped)
        return rc;
    if (t->c.parking.mode != ES_PARK_STOP)
        return es_fail(&t->c.err, ESDB_EINCOMPLETE,
                       "%s: has given up at an event that keeps failing; the next run begins with it", t->c.o->name);
    return es_fail(&t->c.err, ESDB_ECONFLICT, "%s: has stopped at a parked event, because it was set to --park stop",
                   t->c.o->name);
}

uint64_t es_pull_position(const struct esdb_consumer *t) {
    uint64_t position = es_in_flight_checkpoint(&t->flight, es_consumer_position(&t->c));
    uint64_t start = es_backlog_start(&t->backlog);

    return start < position ? start : position;
}

uint64_t es_pull_unsettled(const struct esdb_consumer *t) {
    return t->flight.count + t->backlog.count;
}

int es_pull_count_erasures(struct esdb_consumer *t, uint64_t *out) {
    int rc = es_erasure_watch_look(&t->erasures, &t->c.err);

    *out = t->erasures.count;
    return rc;
}

/* ---- the lease of a replicated store ---- */

/* Failures are retried as long as the lease can be used. */
static int renew(struct es_lease *l, struct esdb_error *err) {
    if (!l->sub || es_boottime_ms() - l->began_ms < es_lease_renewal_ms(l))
        return 0;

    int rc = es_lease_renew(l, es_lease_renewal_ms(l), err);

    if (es_lease_is_lost(rc) || es_boottime_ms() - l->began_ms >= es_lease_usable_ms(l))
        return rc == ESDB_ECONFLICT ? ESDB_EUNAVAILABLE : rc;
    *err = (struct esdb_error){0};
    return 0;
}

int es_pull_keep_lease(void *consumer, const esdb_subscription *held, struct esdb_error *err) {
    struct esdb_consumer *t = consumer;
    int rc = es_lease_open(&t->lease, t->c.db, held, err);

    return rc != 0 ? rc : renew(&t->lease, err);
}

/* ---- answers ---- */

uint64_t es_pull_back_off(const struct esdb_consumer *t, uint32_t attempts) {
    uint64_t ms = t->c.o->backoff_ms;

    for (uint32_t i = 1; i < attempts && ms > 0 && ms < t->backoff_max_ms; i++)
        ms *= 2;
    return es_monotonic_ms() + (ms < t->backoff_max_ms ? ms : t->backoff_max_ms);
}

static struct esdb_parked describe(const struct es_delivery *d, const struct es_failure *why) {
    return (struct esdb_parked){.position = d->position,
                                .version = d->version,
                                .epoch_us = d->epoch_us,
                                .stream_id = d->stream_id,
                                .event_type = d->event_type,
                                .event_id = d->event_id,
                                .reason = why->reason,
                                .stderr_tail = why->stderr_tail,
                                .attempts = d->attempts,
                                .exit_status = why->exit_status};
}

static int park(struct esdb_consumer *t, const struct es_delivery *d, const struct es_failure *why) {
    const struct esdb_parked p = describe(d, why);

    if (holds_streams(t) && es_held_add(&t->held, d->stream_id, d->position) != 0)
        return -ENOMEM;

    int rc = es_consumer_park(&t->c, &p);

    if (rc == ESDB_END)
        es_held_remove(&t->held, d->stream_id, d->position);
    return rc == ESDB_END ? 0 : rc;
}

static void settle(struct esdb_consumer *t, struct es_delivery *d, bool delivered) {
    struct esdb_subscription_counts *counts = es_consumer_counts(&t->c, d->stream_id);

    counts->delivered += delivered;
    counts->retried += d->attempts > 1 ? d->attempts - 1 : 0;
    es_consumer_settle(&t->c, d->stream_id, d->position);
    if (t->reported.event == d)
        t->reported.event = NULL;
    es_in_flight_remove(&t->flight, d);
}

static void retry_later(struct esdb_consumer *t, struct es_delivery *d, const struct es_failure *why) {
    char limit[24] = "";

    if (may_park(t, d))
        snprintf(limit, sizeof limit, " of %u", count_retries(t) + 1);
    if (t->is_verbose)
        es_consumer_say(&t->c, "position %llu (%.*s): attempt %u%s failed: %.*s", (unsigned long long)d->position,
                        (int)d->stream_id.len, d->stream_id.at, d->attempts, limit, (int)why->reason.len,
                        why->reason.at);
    es_in_flight_redo_behind(&t->flight, d);
    es_in_flight_return(&t->flight, d, es_pull_back_off(t, d->attempts));
}

/* An outage must flood neither a log nor the store. So only the first of the failing events is reported, whenever its attempts
 * have doubled or an hour has passed. */
static int report_when_due(struct esdb_consumer *t, const struct es_delivery *d, const struct es_failure *why) {
    const struct es_reported_failure last = t->reported;
    const struct esdb_parked p = describe(d, why);
    const uint64_t now = es_monotonic_ms();

    if (last.event && last.event->position < d->position)
        return 0;
    if (last.event == d && d->attempts / 2 < last.attempts && now - last.ms < REPORT_AGAIN_MS)
        return 0;
    t->reported = (struct es_reported_failure){d, d->attempts, now};
    return es_consumer_report_failing(&t->c, &p, last.event != d);
}

/* Keeps a failed event that must not be parked. A consumer that it holds up saves no checkpoint, so this is where it learns that
 * somebody has acknowledged the event, or has moved or removed the subscription. */
static int keep_failed(struct esdb_consumer *t, struct es_delivery *d, const struct es_failure *why) {
    const bool keeps_failing = d->attempts > USUAL_RETRIES;
    int rc = es_consumer_look_at_checkpoint(&t->c, d->stream_id, d->position);

    if (rc == ESDB_END) {
        settle(t, d, false);
        return 0;
    }
    if (rc != 0 || (keeps_failing && (rc = report_when_due(t, d, why)) != 0))
        return rc;
    t->has_stopped |= keeps_failing && t->c.o->once;
    retry_later(t, d, why);
    d->holds_lane = true; /* or the later events of its stream would be repeated with each attempt */
    return 0;
}

int es_pull_answer(struct esdb_consumer *t, struct es_delivery *d, enum esdb_handled said,
                   const struct es_failure *why) {
    int rc = 0;

    assert(d->client != 0);
    t->must_answer = false;
    if (said == ESDB_STOP || d->redo) {
        d->attempts--;
        if (!d->redo)
            es_in_flight_redo_behind(&t->flight, d);
        es_in_flight_return(&t->flight, d, 0);
        return 0;
    }
    if (said == ESDB_FAILED && !may_park(t, d))
        return keep_failed(t, d, why);
    if (said == ESDB_FAILED && d->attempts <= count_retries(t) && !d->alone) {
        retry_later(t, d, why);
        return 0;
    }

    uint64_t parked = t->c.parked;

    if (said != ESDB_HANDLED)
        rc = park(t, d, why);
    else if (d->parked || es_replay_is_delivering(&t->c.replay, d->position))
        rc = es_consumer_retried(&t->c, d->position);
    if (keeps_order(t) && t->c.parked > parked) /* they must not overtake it */
        es_in_flight_redo_behind(&t->flight, d);
    t->has_stopped |= t->c.parking.mode == ES_PARK_STOP && t->c.parked > parked;
    if (rc == 0)
        settle(t, d, said == ESDB_HANDLED);
    return rc;
}

int es_pull_park_unprinted(struct esdb_consumer *t, const struct esdb_event *e, struct esdb_text reason) {
    int rc = es_consumer_park_undelivered(&t->c, e, reason);

    if (rc < 0)
        return rc;
    if (rc == 0 && holds_streams(t) && es_held_add(&t->held, e->stream_id, e->position) != 0)
        return -ENOMEM;
    t->has_stopped |= rc == 0 && t->c.parking.mode == ES_PARK_STOP;
    for (struct es_delivery *d = t->flight.oldest; d; d = d->newer)
        if (d->client && d->position == e->position) {
            settle(t, d, false);
            break;
        }
    return 0;
}

void es_pull_retry_batch(struct esdb_consumer *t, struct es_delivery *d, uint64_t batch) {
    d->batch = batch;
    d->alone = d->attempts > count_retries(t);
    es_in_flight_return(&t->flight, d, d->alone ? 0 : es_pull_back_off(t, d->attempts));
}

/* ---- periodic work ---- */

static int take_back_expired(struct esdb_consumer *t, uint64_t now) {
    struct es_failure why = {.reason = FMT_TEXT("the client did not answer in time"), .exit_status = -1};
    struct es_delivery *d;
    int rc = 0;

    while (rc == 0 && (d = es_in_flight_expired(&t->flight, now))) {
        d->expiries++;
        rc = es_pull_answer(t, d, ESDB_FAILED, &why);
    }
    return rc;
}

/* Takes back waiting events of partitions that are released to others. */
static void leave(struct esdb_consumer *t) {
    for (struct es_delivery *d = t->flight.newest, *older; d; d = older) {
        older = d->older;
        if (!d->client && d->attempts == 0 && es_group_take_back(&t->c, d->stream_id, d->position))
            es_in_flight_remove(&t->flight, d);
    }
}

int es_pull_maintain(struct esdb_consumer *t, int *timeout_ms) {
    uint64_t now = es_monotonic_ms();
    int rc;

    if ((rc = take_back_expired(t, now)) != 0 || (rc = renew(&t->lease, &t->c.err)) != 0)
        return rc;
    if (t->c.queue && !t->at_end) { /* scan new events while none are taken */
        es_consumer_more(&t->c);
        if ((rc = es_queue_look(&t->c)) != 0)
            return rc;
        es_wait_at_most(timeout_ms, ES_CONSUMER_BUSY_MS);
    }
    if (es_group_leaves(&t->c))
        leave(t);
    if ((rc = es_consumer_attend(&t->c, es_pull_position(t), timeout_ms)) != 0)
        return rc;
    if (es_consumer_again(&t->c)) {
        t->at_end = false;
        t->look = true;
        if ((rc = take_over(t)) != 0)
            return rc;
    }
    es_wait_until(timeout_ms, now, t->flight.lease_ms);
    es_wait_until(timeout_ms, now, t->flight.due_ms);
    if (t->lease.sub)
        es_wait_at_most(timeout_ms, es_lease_renewal_ms(&t->lease));
    return 0;
}

int es_pull_rest(struct esdb_consumer *t, int *timeout_ms) {
    /* A cursor that is waited on leaves a closed segment by itself. */
    bool is_followed = t->at_end && es_consumer_cursor(&t->c) == t->c.cursor;
    int rc = t->c.cursor && !is_followed ? es_cursor_renew(t->c.cursor, &t->c.err) : 0;

    if (t->has_paused)
        *timeout_ms = 0;
    t->has_paused = false;
    es_rereader_rest(&t->again);
    es_rereader_rest(&t->retries);
    return rc != 0 ? rc : es_pull_maintain(t, timeout_ms);
}

/* ---- taking ---- */

uint64_t es_pull_waiting(const struct esdb_consumer *t) {
    return t->flight.waiting - (t->flight.unselected && es_pull_unsettled(t) > 1);
}

static bool has_no_room(const struct esdb_consumer *t) {
    if (t->c.stuck.code == ESDB_EINVALID && es_pull_unsettled(t) > 0)
        return true;
    if (t->flight.count >= t->max)
        return true;
    return t->reads_past ? es_backlog_is_full(&t->backlog) : t->flight.waiting >= AHEAD_MAX;
}

bool es_pull_is_full(const struct esdb_consumer *t) {
    return t->flight.unselected || has_no_room(t);
}

bool es_pull_is_scanning(const struct esdb_consumer *t) {
    return t->has_paused || (!t->at_end && !t->must_answer && !es_pull_is_full(t));
}

int es_pull_watch(struct esdb_consumer *t) {
    int rc = t->waker ? 0 : es_waker_start(t->c.db, &t->waker);

    if (rc != 0)
        return rc;
    es_waker_arm(t->waker, esdb_cursor_position(es_consumer_cursor(&t->c)), es_consumer_interest(&t->c));
    return es_waker_fd(t->waker);
}

/* Each step that gives the client no event ends with this. ESDB_END: the take must end, because other duties are due. */
static int go_on_briefly(struct esdb_consumer *t) {
    t->has_paused = es_consumer_must_pause(&t->c);
    return t->has_paused ? ESDB_END : 0;
}

static bool has_room_for_retry(void *context) {
    return !has_no_room(context);
}

static int prepare_retry(void *context, const struct esdb_parked *p) {
    struct esdb_consumer *t = context;

    return holds_streams(t) ? es_held_mark_followers(&t->held, &t->c, p) : 0;
}

static int add_retry(void *context, const struct esdb_event *e) {
    struct esdb_consumer *t = context;

    t->has_late_retry |= e->position < t->flight.highest;
    if (!es_in_flight_add(&t->flight, e, true))
        return -ENOMEM;
    if (t->c.group)
        es_group_retry(&t->c, e->stream_id);
    es_held_remove(&t->held, e->stream_id, e->position);
    return 0;
}

/* Adds parked events that must be delivered again. ESDB_END: none. `look` stays set while there may be more. */
static int look_at_parked(struct esdb_consumer *t) {
    const struct es_retry_taker taker = {t, &t->retries, has_room_for_retry, prepare_retry, add_retry};
    uint64_t before = t->flight.count;
    int rc;

    t->look &= t->c.sub != NULL;
    if (!t->look)
        return ESDB_END;
    if ((rc = esdb_subscription_look(t->c.sub, &t->c.err)) == 0)
        rc = es_consumer_give_retries(&t->c, &taker);
    if (t->has_late_retry && keeps_order(t))
        es_in_flight_sort(&t->flight);
    t->has_late_retry = false;
    if (rc < 0)
        return rc;
    t->look = rc == ESDB_PAUSED;
    t->has_paused = t->look && !has_no_room(t);
    return t->flight.count > before ? 0 : ESDB_END;
}

int es_pull_resume(struct esdb_consumer *t) {
    struct es_consumer *c = &t->c;
    uint64_t parked = c->parked;
    size_t left = 0;
    /* A node that is behind may know neither that an event was parked, nor what was decided about it. */
    int rc = es_confirm_before_look(c->db, &c->err);

    assert(t->has_stopped);
    if (rc != 0 || (rc = es_parked_count_undecided(c->sub, &left, &c->err)) != 0 || left > 0)
        return rc;
    t->look = true;
    do { /* all that fit, because the events that wait must not overtake any */
        if ((rc = es_pull_maintain(t, &(int){0})) != 0 || (rc = look_at_parked(t)) < 0)
            return rc;
    } while (t->has_paused && !es_consumer_stopped(c));
    t->has_stopped = c->parked > parked; /* an event that is gone was parked again */
    return 0;
}

static bool stops_at_unselected(const struct esdb_consumer *t) {
    return t->c.sub && t->c.parking.mode == ES_PARK_STOP;
}

/* A subscription parks an event on which its selector has failed, and --park applies as after any other failure. */
static int park_unselected(struct esdb_consumer *t, const struct esdb_event *e) {
    int rc = es_consumer_pass_unselected(&t->c, e);

    if (rc != ES_UNSELECTED)
        return rc;
    if (holds_streams(t) && t->c.sub && es_held_add(&t->held, e->stream_id, e->position) != 0)
        return -ENOMEM;
    t->has_stopped |= stops_at_unselected(t);
    return t->has_stopped ? ESDB_END : go_on_briefly(t);
}

/* Before a stop, the event waits for the earlier ones. One of those may fail too, and a retry would then overtake the others. */
static int pass_unselected(struct esdb_consumer *t, const struct esdb_event *e) {
    if (!stops_at_unselected(t) || es_pull_unsettled(t) == 0)
        return park_unselected(t, e);
    t->flight.unselected = es_in_flight_add(&t->flight, e, false);
    t->failed_select = t->c.failed_select;
    return ESDB_END;
}

static bool may_need_backlog(const struct esdb_consumer *t) {
    return t->reads_past && (t->backlog.count > 0 || t->flight.waiting >= AHEAD_MAX);
}

/* Takes care of an event that was just read, if it is settled already or belongs in the backlog. One that is recorded as open
 * stays out of the backlog, for later events of its lane may be settled. */
static bool set_aside(struct esdb_consumer *t, uint64_t client, const struct esdb_event *e) {
    if (es_consumer_pass_answered(&t->c, e))
        return true;
    es_held_remove(&t->held, e->stream_id, e->position); /* a replay has reached it */
    if (!may_need_backlog(t))
        return false;

    uint32_t lane = es_in_flight_lane(&t->flight, e->stream_id);
    enum es_recorded recorded = es_recorded_of(&t->c.recorded, e);
    bool begins_backlog = t->reads_past && recorded == ES_NOT_RECORDED && t->flight.waiting >= AHEAD_MAX &&
                          !es_in_flight_is_open(&t->flight, lane, client);

    if (!begins_backlog && es_backlog_lane_start(&t->backlog, lane) == UINT64_MAX)
        return false;
    es_backlog_add(&t->backlog, lane, e);
    return true;
}

/* Reads an event, which then waits: *fresh, *e. ESDB_END: none for now, or no room for it. ESDB_PAUSED: it was set aside,
 * or a retry comes first. */
static int read_one(struct esdb_consumer *t, uint64_t client, struct es_delivery **fresh, struct esdb_event *e) {
    int rc;

    if (es_pull_is_full(t))
        return ESDB_END;
    if ((rc = es_in_flight_reserve(&t->flight)) != 0 ||
        (may_need_backlog(t) && (rc = es_backlog_reserve(&t->backlog)) != 0))
        return rc;
    /* Where order matters, later events must follow those that are delivered again. */
    t->look |= es_consumer_has_passed_retry(&t->c);
    if ((t->at_end || (t->look && keeps_order(t))) && ((rc = look_at_parked(t)) != ESDB_END || t->at_end || t->look))
        return rc;
    rc = es_consumer_fetch(&t->c, e);
    if (rc == 0 && t->c.failed_select.code != 0)
        return pass_unselected(t, e);
    if (rc == 0 && set_aside(t, client, e))
        return ESDB_PAUSED;
    if (rc == 0) {
        *fresh = es_in_flight_add(&t->flight, e, false);
        t->c.taken++;
    }
    if (rc == ESDB_EINVALID && es_pull_is_full(t)) {
        t->c.err = (struct esdb_error){0};
        return ESDB_END;
    }
    if (rc == ESDB_END) {
        t->at_end = t->look = true;
        return look_at_parked(t);
    }
    if (rc == ESDB_PAUSED && !(keeps_order(t) && es_consumer_has_passed_retry(&t->c)))
        return ESDB_END;
    return rc;
}

/* Finds the lane with the oldest event of the backlog that this client can get. */
static bool find_open_lane(const struct esdb_consumer *t, uint64_t client, uint32_t *out) {
    uint64_t oldest = UINT64_MAX;

    if (t->backlog.count == 0 || t->flight.count >= t->max)
        return false;
    for (uint32_t lane = 0; lane < ES_LANES; lane++) {
        uint64_t start = es_backlog_lane_start(&t->backlog, lane);

        if (start < oldest && es_in_flight_is_open(&t->flight, lane, client)) {
            oldest = start;
            *out = lane;
        }
    }
    return oldest != UINT64_MAX;
}

/* Like read_one(), for the first event in the backlog of a lane. */
static int read_from_backlog(struct esdb_consumer *t, uint32_t lane, struct es_delivery **fresh, struct esdb_event *e) {
    struct es_backlog_event first = es_backlog_first(&t->backlog, lane);
    int rc = es_in_flight_reserve(&t->flight);

    if (rc == 0)
        rc = es_reread_version(&t->again, &t->c, first.stream_id, first.version, first.position, e);
    if (rc == 0) {
        *fresh = es_in_flight_add(&t->flight, e, false);
        t->flight.is_unordered = true;
    } else if (rc == ESDB_END && (rc = es_consumer_miss(&t->c, first.stream_id, first.version)) == 0) {
        es_consumer_settle(&t->c, first.stream_id, first.position);
    }
    if (rc != 0)
        return rc;
    es_backlog_remove_first(&t->backlog, lane);
    return *fresh ? 0 : go_on_briefly(t);
}

static bool would_overtake_backlog(const struct esdb_consumer *t, const struct es_delivery *d) {
    return d->parked && keeps_order(t) && es_backlog_lane_start(&t->backlog, d->lane) < d->position;
}

/* Puts the first event in the backlog of a lane before the retries that wait in it. They may have used up the room, so it gets
 * one more place. */
static int bring_before_retry(struct esdb_consumer *t, uint32_t lane, struct es_delivery **fresh,
                              struct esdb_event *e) {
    *fresh = NULL;
    if (t->flight.count > t->max)
        return ESDB_END;

    int rc = read_from_backlog(t, lane, fresh, e);

    es_in_flight_sort(&t->flight);
    return rc;
}

/* Brings another event into flight, when none of those that are there is for this client. Returns as read_one(). */
static int bring_one(struct esdb_consumer *t, uint64_t client, struct es_delivery **fresh, struct esdb_event *e) {
    uint32_t lane = 0;
    int rc;

    *fresh = NULL; /* the previous one may be settled, and *e is reused */
    if (find_open_lane(t, client, &lane))
        return read_from_backlog(t, lane, fresh, e);
    while ((rc = read_one(t, client, fresh, e)) == ESDB_PAUSED)
        if ((rc = go_on_briefly(t)) != 0)
            break;
    return rc;
}

/* Settles an event without delivering it. reason: parks it for this reason; NULL: does not park it. */
static int pass(struct esdb_consumer *t, struct es_delivery *d, const char *reason) {
    int rc = reason ? park(t, d, &(struct es_failure){.reason = fmt_text(reason), .exit_status = -1}) : 0;

    if (rc == 0)
        settle(t, d, false);
    return rc;
}

/* Parks an event behind an earlier one of its stream, unless that was dropped or erased meanwhile: then it still waits. */
static int pass_held(struct esdb_consumer *t, struct es_delivery *d) {
    struct esdb_parked_entry earlier = {0};
    int rc = t->c.sub ? es_held_find_parked(&t->held, &t->c, d->stream_id, 0, d->position, &earlier) : 0;

    if (rc != 0)
        return rc == ESDB_END ? 0 : rc;
    t->look |= earlier.retry; /* beside a busy writer, it may never get to the end of the log */
    rc = pass(t, d, ES_PARKED_BEHIND);
    return rc != 0 ? rc : go_on_briefly(t);
}

/* Settles a waiting event that is no longer visible. */
static int pass_missing(struct esdb_consumer *t, struct es_delivery *d) {
    const uint64_t missed_checked = t->c.missed_checked; /* changes if retention is reported as the cause */
    int rc = d->parked ? 0 : es_consumer_miss(&t->c, d->stream_id, d->version);

    if (rc == 0 && !d->parked && d->attempts > 0 && t->c.missed_checked == missed_checked)
        es_consumer_tell(&t->c, "position %llu has failed, and is not retried: the event no longer exists",
                         (unsigned long long)d->position);
    if (es_replay_is_delivering(&t->c.replay, d->position)) /* the search for retries may have left it to the replay */
        es_retries_rewind(&t->c.retries);
    if (rc == 0)
        rc = pass(t, d, d->parked ? ES_RETRY_IS_GONE : NULL);
    return rc != 0 ? rc : go_on_briefly(t);
}

/* Parks the event on which the selector has failed, now that all others are settled. */
static int stop_at_unselected(struct esdb_consumer *t, struct es_delivery *d, struct esdb_event *e) {
    int rc = es_reread(&t->again, &t->c, d->position, e);

    if (rc != 0)
        return rc == ESDB_END ? pass_missing(t, d) : rc;
    t->c.failed_select = t->failed_select;
    if ((rc = park_unselected(t, e)) >= 0)
        es_in_flight_remove(&t->flight, d);
    return rc == ESDB_PAUSED ? 0 : rc;
}

/* At the end of the log: waits for more events. ESDB_END: the range is finished. */
static int look_for_more(struct esdb_consumer *t, int timeout_ms) {
    int rc = es_consumer_wait_for_events(&t->c, timeout_ms);

    if (rc == 0) {
        es_consumer_more(&t->c);
        t->at_end = false;
    }
    if (rc != ESDB_ENOTFOUND)
        return rc == ESDB_END ? 0 : rc;
    t->c.err = (struct esdb_error){0};
    return ESDB_END;
}

int es_pull_take(struct esdb_consumer *t, uint64_t client, uint64_t lease_ms, const struct es_delivery *with,
                 struct es_delivery **out, struct esdb_event *e) {
    uint64_t now = es_monotonic_ms();
    struct es_delivery *fresh = NULL, *d;
    int timeout_ms = 0, rc = 0;

    if (!t->c.cursor || es_consumer_stopped(&t->c))
        return ESDB_END;
    t->has_paused = false;
    if (now != t->c.attended_ms || t->c.unsaved >= t->c.o->save_events)
        rc = es_pull_rest(t, &timeout_ms);
    if (rc == 0 && t->at_end && es_consumer_follows(&t->c) && (rc = look_for_more(t, 0)) == ESDB_END)
        rc = 0;
    t->must_answer = es_in_flight_holds_suspect(&t->flight, client);
    if (rc == 0 && (t->must_answer || t->has_stopped))
        return ESDB_END;
    while (rc == 0) {
        if (t->flight.unselected && es_pull_unsettled(t) == 1) {
            rc = stop_at_unselected(t, t->flight.unselected, e);
            continue;
        }
        if (!(d = es_in_flight_next(&t->flight, client, with, now))) {
            rc = t->has_paused ? ESDB_END : bring_one(t, client, &fresh, e);
            continue;
        }
        if (would_overtake_backlog(t, d)) {
            rc = bring_before_retry(t, d->lane, &fresh, e);
            continue;
        }
        if (es_held_blocks(&t->held, &t->c, d->stream_id, d->event_type, d->position)) {
            rc = pass_held(t, d);
            continue;
        }
        rc = d == fresh ? 0 : es_reread_version(&t->again, &t->c, d->stream_id, d->version, d->position, e);
        if (rc == ESDB_END) {
            rc = pass_missing(t, d);
            continue;
        }
        if (rc == 0) {
            d->is_suspect = d->expiries >= SUSPECT_EXPIRIES;
            es_in_flight_give(&t->flight, d, client, lease_ms);
            *out = d;
            return 0;
        }
    }
    return rc;
}

int es_pull_finished(struct esdb_consumer *t) {
    bool has_taken_all = (t->at_end && !t->look) || es_consumer_is_at_limit(&t->c);

    return has_taken_all && es_pull_unsettled(t) == 0 ? es_consumer_finished(&t->c) : 0;
}

int es_pull_wait(struct esdb_consumer *t, int timeout_ms) {
    struct es_consumer *c = &t->c;
    int rc;

    if (es_consumer_stopped(c))
        return ESDB_END;
    if ((rc = es_pull_rest(t, &timeout_ms)) != 0)
        return rc;
    if ((rc = es_pull_finished(t)) != 0)
        return rc < 0 ? rc : ESDB_END;
    if (es_pull_is_full(t) || (t->must_answer && !t->at_end) || (t->at_end && !es_consumer_follows(c))) {
        es_consumer_nap(timeout_ms);
        return 0;
    }
    if (!t->at_end)
        return 0;
    return look_for_more(t, timeout_ms);
}
