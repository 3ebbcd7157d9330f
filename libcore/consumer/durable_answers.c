/* durable_answers.c: see durable_answers.h. */
#include "libcore/consumer/durable_answers.h"

#include <errno.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "libcore/consumer/consumer_wait.h"
#include "libcore/consumer/progress.h"
#include "libcore/query/cursor.h"
#include "libcore/subscription/subscription.h"

struct es_answers {
    esdb_consumer *t;
    const struct es_recorded_answers *loaded; /* that of `t` */
    bool is_dirty;
};

int es_answers_save(struct es_answers *a, struct esdb_error *err) {
    int rc = a->is_dirty ? es_progress_save(a->t) : 0;

    a->is_dirty = rc != 0;
    return es_pull_result(a->t, rc, err);
}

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
        *out = a;
        return 0;
    }
    (void)esdb_consumer_close(a->t, NULL); /* the first failure is the one to report */
    free(a);
    return rc;
}

int es_answers_close(struct es_answers *a, struct esdb_error *err) {
    int rc = a ? esdb_consumer_close(a->t, err) : 0;

    free(a);
    return rc;
}

esdb_consumer *es_answers_consumer(const struct es_answers *a) {
    return a->t;
}

uint64_t es_answers_pending(const struct es_answers *a, uint64_t *held) {
    *held = a->t->flight.count - a->t->flight.waiting;
    return es_pull_unsettled(a->t);
}

bool es_answers_is_held_up(const struct es_answers *a) {
    return es_pull_is_held_up(a->t);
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

struct es_interest es_answers_interest(const struct es_answers *a) {
    const struct es_consumer *c = &a->t->c;
    char room[FMT_NAME_ROOM];

    if (!c->cursor)
        return (struct es_interest){0};

    struct es_interest interest = es_consumer_interest(c);

    es_interest_add_stream(&interest, fmt_name_join(room, FMT_SUB_PREFIX, es_consumer_name(c)));
    es_interest_add_stream(&interest, fmt_name_join(room, FMT_SUB_ACKS_PREFIX, es_consumer_name(c)));
    return interest;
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
    a->is_dirty |= answer == ESDB_HANDLED || answer == ESDB_REFUSED;
    return 0;
}
