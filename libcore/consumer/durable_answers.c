/* durable_answers.c: see durable_answers.h. */
#include "libcore/consumer/durable_answers.h"

#include <errno.h>
#include <stdlib.h>

#include "libcore/base/number.h"
#include "libcore/consumer/pull.h"
#include "libcore/query/cursor.h"
#include "libcore/subscription/subscription.h"

#define TRIES 5 /* of a record, while others write to the subscription */

struct es_answers {
    esdb_consumer *t;
    const struct es_recorded_answers *loaded; /* that of `t` */
    uint64_t settled_end;                     /* after the highest position that is settled */
    bool is_dirty;
};

/* ---- saving ---- */

/* Lists the events that are not settled: those in flight, and those of the loaded record that were not read yet. */
static void put_open(const struct es_answers *a, struct es_buffer *b) {
    uint64_t read = es_consumer_position(&a->t->c), last = 0;
    const uint64_t *recorded = (const void *)a->loaded->open.at;
    struct es_buffer list = {0};

    for (const struct es_delivery *d = a->t->flight.oldest; d; d = d->newer)
        if (!d->parked && d->position < a->settled_end)
            es_buffer_add(&list, &d->position, sizeof d->position);
    for (size_t i = 0; i < a->loaded->open.len / sizeof *recorded; i++)
        if (recorded[i] >= read)
            es_buffer_add(&list, &recorded[i], sizeof *recorded);

    uint64_t *open = (void *)list.at;
    size_t count = list.len / sizeof *open;

    if (count > 0 && a->t->flight.is_unordered)
        qsort(open, count, sizeof *open, es_by_number);
    es_put_array(b, "open");
    for (size_t i = 0; i < count; last = open[i++])
        es_put_number(b, NULL, open[i] - last);
    es_put_array_end(b);
    b->failed |= list.failed;
    es_buffer_release(&list);
}

/* Returns the position from which no event of a lane is in flight or settled, if that is not known from `settled_end`. */
static uint64_t lane_start(const struct es_answers *a, uint32_t lane) {
    uint64_t start = es_backlog_lane_start(&a->t->backlog, lane), recorded = es_recorded_lane_start(a->loaded, lane);

    if (start != UINT64_MAX || recorded == UINT64_MAX)
        return start;

    uint64_t read = es_consumer_position(&a->t->c);

    return recorded > read ? recorded : read;
}

/* Returns whether there are any. */
static bool put_lanes(const struct es_answers *a, struct es_buffer *b) {
    bool has_begun = false;

    if (a->t->backlog.count == 0 && !a->loaded->lane_starts)
        return false;
    for (uint32_t lane = 0; lane < ES_LANES; lane++) {
        uint64_t start = lane_start(a, lane);

        if (start >= a->settled_end)
            continue;
        if (!has_begun)
            es_put_array(b, "lanes");
        has_begun = true;
        es_put_array(b, NULL);
        es_put_number(b, NULL, lane);
        es_put_number(b, NULL, start);
        es_put_array_end(b);
    }
    if (has_begun)
        es_put_array_end(b);
    return has_begun;
}

static void encode(const struct es_answers *a, struct es_buffer *b) {
    es_put_object(b, NULL);
    es_put_number(b, "state", (uint64_t)a->t->c.sub->state.version);

    bool has_lanes = put_lanes(a, b);

    es_put_number(b, has_lanes ? "before" : "until", a->settled_end);
    put_open(a, b);
    es_put_end(b);
}

/* Expects the subscription's version, so that a holder that was replaced writes nothing. */
static int write_record(struct es_answers *a) {
    struct es_consumer *c = &a->t->c;
    struct es_buffer data = {0};
    struct esdb_receipt receipt;
    esdb_batch *b;
    int rc;

    c->err = (struct esdb_error){0};
    if ((rc = esdb_subscription_look(c->sub, &c->err)) != 0 || (rc = esdb_batch_open(&b)) != 0)
        return rc;
    encode(a, &data);
    rc = es_system_add_next(b, fmt_text(a->loaded->stream), ESDB_ANY, "$sub-answers", &data, &c->err);
    if (rc == 0)
        rc = esdb_batch_expect(b, fmt_text(c->sub->stream), c->sub->state.version, &c->err);
    if (rc == 0)
        rc = esdb_append(c->db, b, ESDB_USE_RESERVE, &receipt, &c->err);
    esdb_batch_close(b);
    return rc;
}

int es_answers_save(struct es_answers *a, struct esdb_error *err) {
    uint64_t checkpoint = es_pull_position(a->t);
    int rc = ESDB_ECONFLICT;

    if (!a->is_dirty)
        return 0;
    if (checkpoint >= a->settled_end)
        rc = es_consumer_save(&a->t->c, checkpoint);
    else
        for (int i = 0; i < TRIES && rc == ESDB_ECONFLICT; i++)
            rc = write_record(a);
    a->is_dirty = rc != 0;
    return es_pull_result(a->t, rc == ESDB_ECONFLICT ? ESDB_EUNAVAILABLE : rc, err);
}

/* ---- the consumer ---- */

int es_answers_open(esdb *db, const char *name, struct es_answers **out, struct esdb_error *err) {
    struct es_answers *a = calloc(1, sizeof *a);
    struct esdb_consume_options o;
    int rc;

    if (!a)
        return es_fail(err, -ENOMEM, "%s", name);
    esdb_consume_options_init(&o);
    o.name = name;
    if ((rc = esdb_consumer_open(db, &o, &a->t, err)) == 0 && a->t->c.shared)
        rc = es_fail(err, ESDB_EUSAGE, "%s: is shared by a group", name);
    if (rc == 0 && a->t->c.recorded.damage.code != 0)
        rc = es_pass_on(err, ESDB_ECORRUPT, &a->t->c.recorded.damage);
    if (rc == 0) {
        a->t->has_stopped = a->t->c.parking.mode == ES_PARK_STOP; /* until the first take has looked */
        a->loaded = &a->t->c.recorded;
        a->settled_end = a->loaded->until;
        *out = a;
        return 0;
    }
    esdb_consumer_close(a->t, NULL);
    free(a);
    return rc;
}

/* The record is written last, so that it remains valid when scavenging removes all states but the newest. */
int es_answers_close(struct es_answers *a, struct esdb_error *err) {
    int rc, closed;

    if (!a)
        return 0;
    rc = es_pull_result(a->t, es_consumer_save(&a->t->c, es_pull_position(a->t)), err);
    a->is_dirty = es_pull_position(a->t) < a->settled_end;
    if (rc == 0)
        rc = es_answers_save(a, err);
    closed = esdb_consumer_close(a->t, err);
    free(a);
    return rc != 0 ? rc : closed;
}

esdb_consumer *es_answers_consumer(const struct es_answers *a) {
    return a->t;
}

uint64_t es_answers_pending(const struct es_answers *a, uint64_t *held) {
    *held = a->t->flight.count - a->t->flight.waiting;
    return es_pull_unsettled(a->t);
}

int es_answers_take(struct es_answers *a, uint64_t client, uint64_t lease_ms,
                    void (*tell)(void *context, const char *text), void *context, struct esdb_event *out,
                    struct esdb_error *err) {
    struct esdb_consumer *t = a->t;
    struct es_delivery *d = NULL;

    t->options.tell = tell; /* not for answers: a client knows what it has parked */
    t->options.tell_context = context;

    int rc = t->has_stopped ? es_pull_resume(t) : 0;

    if (rc == 0)
        rc = es_pull_take(t, client, lease_ms, NULL, &d, out);
    t->options.tell = NULL;
    if (rc == ESDB_END && t->has_stopped)
        return ES_ANSWERS_STOPPED;
    return rc == ESDB_END && es_pull_is_scanning(t) ? ESDB_PAUSED : es_pull_result(t, rc, err);
}

void es_answers_warn(struct es_answers *a) {
    if (!a->t->c.cursor)
        return;

    struct es_filter *f = &a->t->c.cursor->filter;

    es_filter_warn(f);
    f->warned = 0;
    f->unmatched.count = 0;
    f->mixed_types.is_found = false;
}

/* For an event that the client does not hold. 0: it is settled, or no longer there. ESDB_END: it is not. */
static int check_settled(struct es_answers *a, uint64_t position) {
    struct esdb_consumer *t = a->t;
    uint32_t lane = 0;

    for (const struct es_delivery *d = t->flight.oldest; d; d = d->newer)
        if (d->position == position)
            return ESDB_END;
    if (position >= es_consumer_position(&t->c) && position >= a->loaded->until)
        return ESDB_END;
    if (t->backlog.count > 0 || a->loaded->lane_starts) {
        struct esdb_event e;
        int rc = es_reread(&t->again, &t->c, position, &e);

        if (rc != 0)
            return rc == ESDB_END ? 0 : rc;
        lane = es_in_flight_lane(&t->flight, e.stream_id);
    }
    if (position < es_consumer_position(&t->c))
        return position < es_backlog_lane_start(&t->backlog, lane) ? 0 : ESDB_END;
    return es_recorded_in_lane(a->loaded, position, lane) == ES_RECORDED_SETTLED ? 0 : ESDB_END;
}

int es_answers_give(struct es_answers *a, uint64_t client, uint64_t position, enum esdb_handled answer,
                    const char *reason, struct esdb_error *err) {
    const struct es_delivery *d = es_in_flight_find(&a->t->flight, client, position);
    bool is_ignored = d && d->redo;
    int rc = d ? esdb_consumer_answer(a->t, client, position, answer, reason, err)
               : es_pull_result(a->t, check_settled(a, position), err);

    if (rc != 0 || is_ignored)
        return rc != 0 ? rc : ESDB_END;
    if (answer == ESDB_HANDLED || answer == ESDB_REFUSED) {
        a->settled_end = position >= a->settled_end ? position + 1 : a->settled_end;
        a->is_dirty = true;
    }
    return 0;
}
