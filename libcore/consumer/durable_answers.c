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

#define SKIPS_MAX 10000 /* in one call */
#define WARNINGS_SIZE 1024
#define TRIES 5 /* of a record, while others write to the subscription */

struct es_answers {
    esdb_consumer *t;
    char stream[sizeof FMT_SUB_ACKS_PREFIX + FMT_STREAM_ID_MAX];
    uint64_t until;        /* of the record that was loaded; 0: none */
    struct es_buffer open; /* its positions, ascending */
    uint64_t settled_end;  /* after the highest position that is settled */
    bool is_dirty;
    char warnings[WARNINGS_SIZE]; /* lines that were not collected yet */
};

static int order(const void *a, const void *b) {
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return (x > y) - (x < y);
}

static bool was_settled(const struct es_answers *a, uint64_t position) {
    return position < a->until &&
           (a->open.len == 0 || !bsearch(&position, a->open.at, a->open.len / sizeof position, sizeof position, order));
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

/* ESDB_END: the record does not count. */
static int take_record(struct es_answers *a, struct esdb_text data, struct esdb_error *err) {
    uint64_t state, until, position = 0, step;
    struct esdb_text open, element;
    struct fmt_json_walk walk;
    int rc;

    if (!es_json_number(data, "state", &state) || !es_json_number(data, "until", &until) ||
        !fmt_json_find(data, "open", &open) || until <= a->t->c.saved)
        return ESDB_END;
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
    if (a->until == 0)
        a->open.len = 0;
    return rc == ESDB_END ? 0 : rc;
}

/* ---- saving ---- */

/* Lists the events that are not settled: those in flight, then those of the loaded record that were not read yet. */
static void encode(const struct es_answers *a, struct es_buffer *b) {
    uint64_t read = es_consumer_position(&a->t->c), last = 0;
    const uint64_t *open = (const void *)a->open.at;

    es_put_object(b, NULL);
    es_put_number(b, "state", (uint64_t)a->t->c.sub->state.version);
    es_put_number(b, "until", a->settled_end);
    es_put_array(b, "open");
    for (const struct es_delivery *d = a->t->flight.oldest; d; d = d->newer)
        if (!d->parked && d->position < a->settled_end && !was_settled(a, d->position)) {
            es_put_number(b, NULL, d->position - last);
            last = d->position;
        }
    for (size_t i = 0; i < a->open.len / sizeof *open; i++)
        if (open[i] >= read) {
            es_put_number(b, NULL, open[i] - last);
            last = open[i];
        }
    es_put_array_end(b);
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
    free(a);
    return rc != 0 ? rc : closed;
}

esdb_consumer *es_answers_consumer(const struct es_answers *a) {
    return a->t;
}

uint64_t es_answers_pending(const struct es_answers *a, uint64_t *held) {
    *held = a->t->flight.count - a->t->flight.waiting;
    return a->t->flight.count;
}

static int take(struct es_answers *a, uint64_t client, uint64_t lease_ms, struct esdb_event *out,
                struct esdb_error *err) {
    struct es_delivery *d;

    for (int i = 0; i < SKIPS_MAX; i++) {
        int rc = es_pull_take(a->t, client, lease_ms, NULL, &d, out);

        if (rc == ESDB_END && es_pull_is_scanning(a->t))
            break;
        if (rc != 0 || d->parked || !was_settled(a, d->position) ||
            (rc = es_pull_answer(a->t, d, ESDB_HANDLED, NULL)) != 0)
            return es_pull_result(a->t, rc, err);
    }
    return ESDB_PAUSED;
}

int es_answers_take(struct es_answers *a, uint64_t client, uint64_t lease_ms, struct esdb_event *out,
                    struct esdb_error *err) {
    a->t->options.tell = keep_warning; /* only here: a client knows what it has parked */

    int rc = take(a, client, lease_ms, out, err);

    a->t->options.tell = NULL;
    return rc;
}

const char *es_answers_warnings(const struct es_answers *a) {
    return a->warnings;
}

void es_answers_clear_warnings(struct es_answers *a) {
    a->warnings[0] = '\0';
}

static bool is_settled(const struct es_answers *a, uint64_t position) {
    for (const struct es_delivery *d = a->t->flight.oldest; d; d = d->newer)
        if (d->position == position)
            return !d->parked && was_settled(a, position);
    return position < es_consumer_position(&a->t->c) || was_settled(a, position);
}

int es_answers_give(struct es_answers *a, uint64_t client, uint64_t position, enum esdb_handled answer,
                    const char *reason, struct esdb_error *err) {
    const struct es_delivery *d = es_in_flight_find(&a->t->flight, client, position);
    bool counts = d ? !d->redo : is_settled(a, position);
    int rc = d ? esdb_consumer_answer(a->t, client, position, answer, reason, err) : 0;

    if (rc != 0 || !counts)
        return rc != 0 ? rc : ESDB_END;
    if (answer == ESDB_HANDLED || answer == ESDB_REFUSED) {
        a->settled_end = position >= a->settled_end ? position + 1 : a->settled_end;
        a->is_dirty = true;
    }
    return 0;
}
