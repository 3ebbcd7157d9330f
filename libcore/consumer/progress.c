/* progress.c: see progress.h. */
#include "libcore/consumer/progress.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "libcore/base/number.h"
#include "libcore/subscription/repeats.h"
#include "libcore/subscription/subscription.h"

static_assert(ES_LANES == ES_RECORDED_LANES, "the lanes of the backlog are those of the record");

/* ---- what is settled ---- */

/* Returns the position from which on events count as unread, as those do that are still in a pipe. */
static uint64_t read_end(const struct es_consumer *c) {
    uint64_t position = es_consumer_position(c);

    es_untaken_limit(&c->untaken, 0, &position);
    return position;
}

/* Returns the position from which nothing is known to be settled. What this holder has settled counts only as far as it has read:
 * a retry may lie further on, and a doubt takes the position back. */
static uint64_t settled_end(const struct es_consumer *c) {
    return MAX(MIN(c->settled_end, read_end(c)), c->recorded.until);
}

/* Lists the events that are not settled: those in flight, and those of the earlier record that were not read yet. */
static int list_open(const struct esdb_consumer *t, struct es_recorded_answers *r) {
    const uint64_t read = read_end(&t->c), *recorded = (const void *)t->c.recorded.open.at;

    for (const struct es_delivery *d = t->flight.oldest; d; d = d->newer)
        if (!d->parked && d->position < MIN(read, r->until))
            es_buffer_add(&r->open, &d->position, sizeof d->position);
    if (r->open.len > 0 && t->flight.is_unordered)
        qsort(r->open.at, r->open.len / sizeof read, sizeof read, es_by_number);
    for (size_t i = 0; i < t->c.recorded.open.len / sizeof *recorded; i++)
        if (recorded[i] >= read)
            es_buffer_add(&r->open, &recorded[i], sizeof *recorded);
    return r->open.failed ? -ENOMEM : 0;
}

/* Lists the lanes whose later events are in the backlog, or were so for the earlier holder and were not read yet. */
static int list_lanes(const struct esdb_consumer *t, struct es_recorded_answers *r) {
    const uint64_t read = read_end(&t->c);

    if (t->backlog.count == 0 && !t->c.recorded.lane_starts)
        return 0;
    for (uint32_t lane = 0; lane < ES_LANES; lane++) {
        const uint64_t unread = MAX(es_recorded_lane_start(&t->c.recorded, lane), read);
        const uint64_t start = MIN(es_backlog_lane_start(&t->backlog, lane), unread);

        if (start < r->until && es_recorded_set_lane_start(r, lane, start) != 0)
            return -ENOMEM;
    }
    return 0;
}

/* *out must be released after an error too. */
static int list_answers(const struct esdb_consumer *t, struct es_recorded_answers *out) {
    *out = (struct es_recorded_answers){.until = settled_end(&t->c)};

    int rc = list_open(t, out);

    return rc != 0 ? rc : list_lanes(t, out);
}

/* ---- partitions and groups ---- */

static bool repeats_in_partition(void *consumer, const struct esdb_event *e) {
    const struct es_consumer *c = consumer;

    return es_consumer_serves(c, e->stream_id) && es_recorded_of(&c->recorded, e) == ES_RECORDED_SETTLED;
}

static bool repeats_in_group(void *consumer, const struct esdb_event *e) {
    return es_group_repeats(consumer, e);
}

static void warn_of_repeats(struct es_consumer *c) {
    struct es_repeats repeats = {c->selector, c->saved, c->recorded.until, repeats_in_partition, c};
    char events[ES_REPEATS_ROOM];

    if (c->group) {
        repeats.comes_again = repeats_in_group;
        es_group_find_repeats(c, &repeats.from, &repeats.until);
    }
    if (es_repeats_describe(c->db, &repeats, events))
        es_consumer_warn(c, ES_WARN_AFFECTED_CONSUMERS,
                         "%s will be delivered again, because %s cannot save its progress beyond an unfinished event",
                         events, c->group ? "a group" : "a partition");
}

/* ---- saving ---- */

int es_progress_save(struct esdb_consumer *t) {
    const uint64_t checkpoint = es_pull_position(t);
    struct es_recorded_answers answers;

    if (checkpoint >= settled_end(&t->c))
        return es_consumer_save(&t->c, checkpoint);

    int rc = list_answers(t, &answers);

    if (rc == 0)
        rc = es_recorded_write(&answers, t->c.sub, &t->c.err);
    es_recorded_release(&answers);
    return rc;
}

/* Replaces the earlier record in memory by what is known now. */
static int note_answers(struct esdb_consumer *t) {
    struct es_recorded_answers answers;
    int rc = list_answers(t, &answers);

    es_recorded_release(rc == 0 ? &t->c.recorded : &answers);
    if (rc == 0)
        t->c.recorded = answers;
    return rc;
}

int es_progress_save_last(struct esdb_consumer *t) {
    struct es_consumer *c = &t->c;
    int rc = es_consumer_save(c, es_pull_position(t));

    if (rc != 0 || !c->sub)
        return rc;
    if (!c->group && (settled_end(c) <= c->saved || (rc = note_answers(t)) != 0))
        return rc;
    if (c->sub->record.parts > 0) {
        warn_of_repeats(c);
        return 0;
    }
    rc = es_recorded_write(&c->recorded, c->sub, &c->err);
    c->has_failed_to_save = rc != 0;
    return rc;
}

void es_progress_seal(struct esdb_consumer *t) {
    struct es_consumer *c = &t->c;
    esdb_subscription *s = c->sub;

    if (!s || !s->held || s->record.parts > 0 || c->recorded.until <= s->state.position)
        return;
    if (c->has_failed_to_save || c->failure == ESDB_EUNAVAILABLE)
        return;
    es_sub_lease_release(s);
    s->leased = false;
    if (s->node && s->state.kind != ES_SUB_RELEASED) /* the cluster does not answer */
        return;
    if (c->recorded.state != (uint64_t)s->state.version)
        (void)es_recorded_write(&c->recorded, s, NULL);
}
