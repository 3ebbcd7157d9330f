/* consumer_queue.c: handles events that arrive faster than they are taken.
 *
 * The events themselves stay in the log. The queue contains only positions: a second cursor, the scout, finds matching
 * events and adds their positions; the first one reads those that are still in the queue.
 *
 *   log:    ...... taken ][ o . o o . . o ][ not examined yet
 *                           ^ cursor       ^ scout          (o: in the queue, of max_queue places)
 *
 * When the queue is full, the scout stops (block), or the oldest or the newest position is dropped. Scanning late does
 * not change what is dropped, because nothing leaves the queue meanwhile. Events that existed before the tail started
 * are never dropped: they do not show that the reader is slow. Writers are not affected. */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "libcore/base/error.h"
#include "libcore/consumer/consumer.h"
#include "libcore/observe/spans.h"
#include "libcore/os/tiny_sizes.h"
#include "libcore/subscription/subscription.h"

#define DROPPED_MAX 10000                               /* positions recorded by one event */
#define STEP_MAX ES_SIZE(10000, ES_TINY_QUEUE_STEPS, 2) /* events that the scout examines in one call */

struct dropped {
    uint64_t position;
    uint8_t part; /* partition, in a group; 0: no group */
};

struct es_consumer_queue {
    uint64_t *ring; /* positions, ascending; capacity: `room`; owned */
    uint8_t *part;  /* the partition of each, as in struct dropped; owned */
    uint64_t room, first, count;
    esdb_cursor *scout; /* owned */
    uint64_t history;   /* earlier events are not dropped */
    bool at_end, failed, warned;
    struct dropped dropped[DROPPED_MAX]; /* not recorded yet */
    size_t dropped_count;
};

int es_queue_open(struct es_consumer *c, const struct esdb_query *q) {
    const struct es_queue_options *o = &c->queueing;
    struct es_consumer_queue *k;
    int rc;

    es_queue_close(c);
    if (o->overflow == ES_OVERFLOW_BLOCK && o->warn_at == 0)
        return 0;
    if (!(c->queue = k = calloc(1, sizeof *k)))
        return -ENOMEM;
    k->room = o->overflow == ES_OVERFLOW_BLOCK && o->warn_at > o->max ? o->warn_at : o->max;
    if (!(k->ring = calloc(k->room, sizeof *k->ring)) || !(k->part = calloc(k->room, 1)))
        return -ENOMEM;
    if ((rc = esdb_end_position(c->db, &k->history, &c->err)) == 0)
        rc = esdb_cursor_resume(c->db, q, NULL, 0, &k->scout, &c->err);
    return rc;
}

void es_queue_close(struct es_consumer *c) {
    if (!c->queue)
        return;
    esdb_cursor_close(c->queue->scout);
    free(c->queue->ring);
    free(c->queue->part);
    free(c->queue);
    c->queue = NULL;
}

/* ---- the scout ---- */

static void trace(const struct es_consumer *c, const char *state) {
    const struct esdb_span about = {.op = "backpressure", .store = esdb_path(c->db), .name = es_consumer_name(c)};

    esdb_telemetry_note(
        &about, ESDB_FIELDS(ES_WORD("reason", "queue"), ES_WORD("state", state), ES_COUNT("events", c->queue->count)));
}

static void warn(struct es_consumer *c) {
    struct es_consumer_queue *k = c->queue;
    uint64_t warn_at = c->queueing.warn_at;

    if (k->warned && k->count <= warn_at / 2) {
        k->warned = false;
        trace(c, "end");
    }
    if (warn_at == 0 || k->warned || k->count < warn_at)
        return;
    k->warned = true;
    trace(c, "begin");
    if (c->group)
        es_group_warned(c, k->part[k->first]);
    else
        c->more.warned++;
    es_consumer_warn(c, ES_WARN_BACKLOG, "%llu events are waiting, from position %llu on", (unsigned long long)k->count,
                     (unsigned long long)k->ring[k->first]);
}

/* Returns whether the scout may continue, because there is room or room may be made. */
static bool may_look(const struct es_consumer *c) {
    const struct es_consumer_queue *k = c->queue;
    bool may_drop = c->queueing.overflow != ES_OVERFLOW_BLOCK && k->ring[k->first] >= k->history;

    return !k->at_end && !k->failed && k->dropped_count < DROPPED_MAX && (k->count < k->room || may_drop);
}

/* Drops an event, unless another process has taken over its partition and delivers it. */
static void drop(struct es_consumer *c, uint64_t position, uint32_t part) {
    struct es_consumer_queue *k = c->queue;

    assert(k->dropped_count < DROPPED_MAX);
    if (part == 0 || es_group_wants(c, part, position))
        k->dropped[k->dropped_count++] = (struct dropped){position, (uint8_t)part};
}

static void leave_queue(struct es_consumer_queue *k) {
    assert(k->count > 0);
    k->first = (k->first + 1) % k->room;
    k->count--;
}

/* Adds the event that the scout has found. */
static int take_in(struct es_consumer *c, uint64_t position, uint32_t part) {
    struct es_consumer_queue *k = c->queue;

    if (k->count == k->room && c->queueing.overflow == ES_OVERFLOW_ERROR)
        return es_fail(&c->err, ESDB_EINCOMPLETE, "%s: more than %llu events are waiting; progress was saved",
                       c->o->name, (unsigned long long)c->queueing.max);
    if (k->count == k->room && es_consumer_is_strict(c)) {
        es_consumer_warn(c, ES_WARN_SKIPPED_EVENTS, "more than %llu events are waiting, so some would be dropped",
                         (unsigned long long)c->queueing.max);
        if (es_consumer_stop_if_in_doubt(c, es_consumer_position(c)) != 0)
            return ESDB_EINCOMPLETE;
    }
    if (k->count == k->room && c->queueing.overflow == ES_OVERFLOW_DROP_NEWEST) {
        drop(c, position, part);
        return 0;
    }
    if (k->count == k->room) {
        drop(c, k->ring[k->first], k->part[k->first]);
        if (c->group)
            es_group_pass(c, k->part[k->first], k->ring[k->first]);
        leave_queue(k);
    }

    uint64_t last = (k->first + k->count++) % k->room;

    k->ring[last] = position;
    k->part[last] = (uint8_t)part;
    return 0;
}

/* Examines the next event. One on which the selector or an upcast fails waits like any other, until the other cursor
 * reports it. ESDB_PAUSED: enough for now. */
static int scout(struct es_consumer *c) {
    struct es_consumer_queue *k = c->queue;
    struct esdb_error why;
    struct esdb_event e;

    why.code = 0;

    const uint64_t before = es_consumer_position(c);
    int rc = esdb_cursor_next(k->scout, &e, &why);

    if (es_consumer_stop_if_in_doubt(c, before) != 0)
        return ESDB_EINCOMPLETE;
    if (rc == ESDB_EINCOMPLETE) {
        c->may_be_overtaken = true;
        return es_consumer_check_removals(c);
    }
    if (rc == ESDB_ESELECT || rc == ESDB_EINVALID) {
        e.stream_id = fmt_text(why.stream_id);
        e.position = why.offset;
        rc = 0;
    }
    k->at_end = rc == ESDB_END;
    k->failed = rc < 0; /* the other cursor meets the same error and reports it */
    if (rc != 0)
        return ESDB_PAUSED;

    uint32_t part = c->group ? esdb_partition(e.stream_id, ESDB_GROUP_PARTS) : 0;

    return part == 0 || es_group_wants(c, part, e.position) ? take_in(c, e.position, part) : 0;
}

int es_queue_look(struct es_consumer *c) {
    struct es_consumer_queue *k = c->queue;
    int rc = es_consumer_check_removals(c);

    for (uint64_t i = 0; k && rc == 0 && i < STEP_MAX && may_look(c) && !es_consumer_stopped(c); i++)
        rc = scout(c);
    if (k)
        warn(c);
    return rc == ESDB_PAUSED ? 0 : rc;
}

/* ---- reading ---- */

static uint64_t read_position(const struct es_consumer *c) {
    const struct es_consumer_queue *k = c->queue;

    if (!k || (k->count == 0 && k->failed))
        return c->put_back.position > 0 ? c->put_back.position : esdb_cursor_position(c->cursor);
    return k->count > 0 ? k->ring[k->first] : esdb_cursor_position(k->scout);
}

uint64_t es_consumer_position(const struct es_consumer *c) {
    uint64_t position = read_position(c);
    bool has_passed = c->stuck.code != 0 && c->stuck.code != ESDB_ECORRUPT && position > c->stuck.offset;

    return has_passed ? c->stuck.offset : position;
}

esdb_cursor *es_consumer_cursor(const struct es_consumer *c) {
    return c->queue && !c->queue->failed ? c->queue->scout : c->cursor;
}

bool es_queue_empty(const struct es_consumer *c) {
    return !c->queue || c->queue->count == 0;
}

void es_consumer_more(struct es_consumer *c) {
    if (c->queue)
        c->queue->at_end = false;
}

/* Reads the next event of the queue. Events that were deleted meanwhile are skipped. */
static int take_out(struct es_consumer *c, struct esdb_event *e) {
    struct es_consumer_queue *k = c->queue;

    while (k->count > 0) {
        int rc = es_consumer_read(c, e);

        if (rc == ESDB_END) {
            k->count = 0;
            return ESDB_PAUSED;
        }
        if (rc != 0)
            return rc;
        while (k->count > 0 && k->ring[k->first] < e->position)
            leave_queue(k);
        if (k->count > 0 && k->ring[k->first] == e->position) {
            leave_queue(k);
            return 0;
        }
    }
    return ESDB_PAUSED;
}

int es_queue_next(struct es_consumer *c, struct esdb_event *e) {
    struct es_consumer_queue *k = c->queue;
    int rc;

    if (!k)
        return es_consumer_read(c, e);
    if ((rc = es_queue_look(c)) != 0)
        return rc;
    if (k->count > 0)
        return take_out(c, e);
    if (k->failed)
        return es_consumer_read(c, e);
    return k->at_end ? ESDB_END : ESDB_PAUSED;
}

/* ---- dropped events ---- */

bool es_queue_dropped(const struct es_consumer *c, bool *full) {
    *full = c->queue && c->queue->dropped_count == DROPPED_MAX;
    return c->queue && c->queue->dropped_count > 0;
}

bool es_queue_dropped_of(const struct es_consumer *c, uint32_t part) {
    for (size_t i = 0; c->queue && i < c->queue->dropped_count; i++)
        if (c->queue->dropped[i].part == part)
            return true;
    return false;
}

void es_queue_forget(struct es_consumer *c, uint32_t part) {
    struct es_consumer_queue *k = c->queue;
    size_t kept = 0;

    if (!k)
        return;
    for (size_t i = 0; i < k->dropped_count; i++)
        if (k->dropped[i].part != part)
            k->dropped[kept++] = k->dropped[i];
    k->dropped_count = kept;
}

static int save_with_dropped(struct es_consumer *c, esdb_subscription *sub, uint32_t part, uint64_t position,
                             const struct esdb_subscription_counts *more) {
    struct es_consumer_queue *k = c->queue;
    uint64_t *list = malloc(k->dropped_count * sizeof *list);
    size_t count = 0;
    int rc;

    if (!list)
        return -ENOMEM;

    for (size_t i = 0; i < k->dropped_count; i++)
        if (k->dropped[i].part == part)
            list[count++] = k->dropped[i].position;
    rc = esdb_subscription_drop(sub, position, list, count, more, &c->err);
    if (rc == 0) {
        es_consumer_warn(c, ES_WARN_SKIPPED_EVENTS,
                         "%zu events between positions %llu and %llu dropped: more than %llu waited", count,
                         (unsigned long long)list[0], (unsigned long long)list[count - 1],
                         (unsigned long long)c->queueing.max);
        es_queue_forget(c, part);
    }
    free(list);
    return rc;
}

int es_queue_save(struct es_consumer *c, esdb_subscription *sub, uint32_t part, uint64_t position,
                  const struct esdb_subscription_counts *more, unsigned flags) {
    sub->link_us = c->link.created_us;
    sub->has_warned |= c->link.is_unsaved;
    c->link.is_unsaved = false;

    int rc = es_queue_dropped_of(c, part) ? save_with_dropped(c, sub, part, position, more)
                                          : esdb_subscription_save(sub, position, more, flags, &c->err);

    c->has_failed_to_save = rc != 0;
    return rc;
}
