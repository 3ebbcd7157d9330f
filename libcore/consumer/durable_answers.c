/* durable_answers.c: see durable_answers.h. */
#include "libcore/consumer/durable_answers.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/base/number.h"
#include "libcore/consumer/pull.h"
#include "libcore/query/one_event.h"
#include "libcore/subscription/subscription.h"

#define WARNINGS_SIZE 1024
#define TRIES 5 /* of a record, while others write to the subscription */

struct es_answers {
    esdb_consumer *t;
    char stream[sizeof FMT_SUB_ACKS_PREFIX + FMT_STREAM_ID_MAX];
    uint64_t until;        /* of the record that was loaded; 0: none */
    struct es_buffer open; /* its positions, ascending */
    uint64_t *lane_starts; /* its "lanes", ES_LANES of them, UINT64_MAX for the others; owned; NULL: it has none */
    uint64_t settled_end;  /* after the highest position that is settled */
    bool is_dirty;
    char warnings[WARNINGS_SIZE]; /* lines that were not collected yet */
};

static uint64_t recorded_lane_start(const struct es_answers *a, uint32_t lane) {
    return a->until > 0 && a->lane_starts ? a->lane_starts[lane] : UINT64_MAX;
}

static enum es_recorded recall(void *context, uint64_t position, uint32_t lane) {
    const struct es_answers *a = context;

    if (position >= a->until || position >= recorded_lane_start(a, lane))
        return ES_NOT_RECORDED;
    if (a->open.len > 0 && bsearch(&position, a->open.at, a->open.len / sizeof position, sizeof position, es_by_number))
        return ES_RECORDED_OPEN;
    return ES_RECORDED_SETTLED;
}

/* ---- loading ---- */

static int open_stream(const struct es_answers *a, struct esdb_text stream, unsigned flags, uint64_t from_version,
                       esdb_cursor **out, struct esdb_error *err) {
    struct esdb_query q = es_stream_query(&stream, ESDB_WITH_SYSTEM | flags);

    q.from_version = from_version;
    return esdb_cursor_resume(a->t->c.db, &q, NULL, 0, out, err);
}

/* 0: the subscription has only gone forwards since that version. ESDB_END: it has not, or that is unknown. */
static int check_since(const struct es_answers *a, uint64_t version, struct esdb_error *err) {
    const esdb_subscription *s = a->t->c.sub;
    struct es_sub_state state;
    struct esdb_event e;
    esdb_cursor *cursor;
    int rc = open_stream(a, fmt_text(s->stream), 0, version + 1, &cursor, err);

    if (rc != 0)
        return rc;
    while ((rc = esdb_cursor_next(cursor, &e, err)) == 0)
        if (e.version != ++version || !es_sub_decode(&e, &state) || state.kind == ES_SUB_CREATED ||
            state.kind == ES_SUB_CHANGED || state.kind == ES_SUB_SOUGHT)
            break;
    esdb_cursor_close(cursor);
    if (rc == ESDB_END)
        return 0;
    return rc == 0 ? ESDB_END : rc;
}

static bool take_number(struct fmt_json_walk *walk, uint64_t *out) {
    struct esdb_text element;

    return fmt_json_element(walk, &element) && es_digits_parse(element, out);
}

/* ESDB_END: the record does not count. */
static int take_lanes(struct es_answers *a, struct esdb_text data, struct esdb_error *err) {
    struct esdb_text lanes, element;
    struct fmt_json_walk walk, pair;
    uint64_t lane;

    if (!fmt_json_find(data, "lanes", &lanes))
        return ESDB_END;
    if (!(a->lane_starts = malloc(ES_LANES * sizeof *a->lane_starts)))
        return es_fail(err, -ENOMEM, "%s", a->stream);
    for (lane = 0; lane < ES_LANES; lane++)
        a->lane_starts[lane] = UINT64_MAX;
    for (fmt_json_walk_init(&walk, lanes); fmt_json_element(&walk, &element);) {
        fmt_json_walk_init(&pair, element);
        if (!take_number(&pair, &lane) || lane >= ES_LANES || !take_number(&pair, &a->lane_starts[lane]))
            return ESDB_END;
    }
    return 0;
}

/* Likewise. */
static int take_record(struct es_answers *a, struct esdb_text data, struct esdb_error *err) {
    uint64_t state, until, position = 0, step;
    struct esdb_text open, element;
    struct fmt_json_walk walk;
    int rc;

    bool has_lanes = es_json_number(data, "before", &until);

    if (!es_json_number(data, "state", &state) || (!has_lanes && !es_json_number(data, "until", &until)) ||
        !fmt_json_find(data, "open", &open) || until <= a->t->c.saved)
        return ESDB_END;
    if (has_lanes && (rc = take_lanes(a, data, err)) != 0)
        return rc;
    for (fmt_json_walk_init(&walk, open); fmt_json_element(&walk, &element);) {
        if (!es_digits_parse(element, &step) || __builtin_add_overflow(position, step, &position))
            return ESDB_END;
        if (es_buffer_add(&a->open, &position, sizeof position) != 0)
            return es_fail(err, -ENOMEM, "%s", a->stream);
    }
    if ((rc = check_since(a, state, err)) == 0)
        a->until = a->settled_end = until;
    return rc;
}

static int load(struct es_answers *a, struct esdb_error *err) {
    struct esdb_event e;
    esdb_cursor *cursor;
    int rc = open_stream(a, fmt_text(a->stream), ESDB_REVERSE, 0, &cursor, err);

    if (rc != 0)
        return rc;
    if ((rc = esdb_cursor_next(cursor, &e, err)) == 0)
        rc = take_record(a, e.data, err);
    esdb_cursor_close(cursor);
    if (a->until > 0) {
        a->t->recall = recall;
        a->t->recall_context = a;
    } else {
        a->open.len = 0;
    }
    return rc == ESDB_END ? 0 : rc;
}

/* ---- saving ---- */

/* Lists the events that are not settled: those in flight, and those of the loaded record that were not read yet. */
static void put_open(const struct es_answers *a, struct es_buffer *b) {
    uint64_t read = es_consumer_position(&a->t->c), last = 0;
    const uint64_t *recorded = (const void *)a->open.at;
    struct es_buffer list = {0};

    for (const struct es_delivery *d = a->t->flight.oldest; d; d = d->newer)
        if (!d->parked && d->position < a->settled_end)
            es_buffer_add(&list, &d->position, sizeof d->position);
    for (size_t i = 0; i < a->open.len / sizeof *recorded; i++)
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
    uint64_t start = es_backlog_lane_start(&a->t->backlog, lane), recorded = recorded_lane_start(a, lane);

    if (start != UINT64_MAX || recorded == UINT64_MAX)
        return start;

    uint64_t read = es_consumer_position(&a->t->c);

    return recorded > read ? recorded : read;
}

/* Returns whether there are any. */
static bool put_lanes(const struct es_answers *a, struct es_buffer *b) {
    bool has_begun = false;

    if (a->t->backlog.count == 0 && !a->lane_starts)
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
    rc = es_system_add_next(b, fmt_text(a->stream), ESDB_ANY, "$sub-answers", &data, &c->err);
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

/* Lines that do not fit are left out. */
static void keep_warning(void *context, const char *text) {
    struct es_answers *a = context;
    size_t len = strlen(a->warnings);

    if (len + 1 + strlen(text) < sizeof a->warnings)
        snprintf(a->warnings + len, sizeof a->warnings - len, "%s%s", len > 0 ? "\n" : "", text);
}

int es_answers_open(esdb *db, const char *name, struct es_answers **out, struct esdb_error *err) {
    struct es_answers *a = calloc(1, sizeof *a);
    struct esdb_consume_options o;
    int rc;

    if (!a)
        return es_fail(err, -ENOMEM, "%s", name);
    esdb_consume_options_init(&o);
    o.name = name;
    o.tell_context = a;
    snprintf(a->stream, sizeof a->stream, FMT_SUB_ACKS_PREFIX "%s", name);
    if ((rc = esdb_consumer_open(db, &o, &a->t, err)) == 0 && a->t->c.shared)
        rc = es_fail(err, ESDB_EUSAGE, "%s: is shared by a group", name);
    if (rc == 0 && (rc = load(a, err)) == 0) {
        *out = a;
        return 0;
    }
    esdb_consumer_close(a->t, NULL);
    es_buffer_release(&a->open);
    free(a->lane_starts);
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
    es_buffer_release(&a->open);
    free(a->lane_starts);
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

int es_answers_take(struct es_answers *a, uint64_t client, uint64_t lease_ms, struct esdb_event *out,
                    struct esdb_error *err) {
    struct es_delivery *d;

    a->t->options.tell = keep_warning; /* only here: a client knows what it has parked */

    int rc = es_pull_take(a->t, client, lease_ms, NULL, &d, out);

    a->t->options.tell = NULL;
    return rc == ESDB_END && es_pull_is_scanning(a->t) ? ESDB_PAUSED : es_pull_result(a->t, rc, err);
}

const char *es_answers_warnings(const struct es_answers *a) {
    return a->warnings;
}

void es_answers_clear_warnings(struct es_answers *a) {
    a->warnings[0] = '\0';
}

/* For an event that the client does not hold. 0: it is settled, or no longer there. ESDB_END: it is not. */
static int check_settled(struct es_answers *a, uint64_t position) {
    struct esdb_consumer *t = a->t;
    uint32_t lane = 0;

    for (const struct es_delivery *d = t->flight.oldest; d; d = d->newer)
        if (d->position == position)
            return ESDB_END;
    if (position >= es_consumer_position(&t->c) && position >= a->until)
        return ESDB_END;
    if (t->backlog.count > 0 || a->lane_starts) {
        struct esdb_event e;
        int rc = es_reread(&t->again, &t->c, position, &e);

        if (rc != 0)
            return rc == ESDB_END ? 0 : rc;
        lane = es_in_flight_lane(&t->flight, e.stream_id);
    }
    if (position < es_consumer_position(&t->c))
        return position < es_backlog_lane_start(&t->backlog, lane) ? 0 : ESDB_END;
    return recall(a, position, lane) == ES_RECORDED_SETTLED ? 0 : ESDB_END;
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
