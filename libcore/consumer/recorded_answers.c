/* recorded_answers.c: see recorded_answers.h. */
#include "libcore/consumer/recorded_answers.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/text/json_path.h"
#include "libcore/base/number.h"
#include "libcore/consumer/consumer.h"
#include "libcore/consumer/in_flight.h"
#include "libcore/query/one_event.h"
#include "libcore/subscription/subscription.h"

uint64_t es_recorded_lane_start(const struct es_recorded_answers *r, uint32_t lane) {
    return r->lane_starts ? r->lane_starts[lane] : UINT64_MAX;
}

enum es_recorded es_recorded_in_lane(const struct es_recorded_answers *r, uint64_t position, uint32_t lane) {
    if (position >= r->until || position >= es_recorded_lane_start(r, lane))
        return ES_NOT_RECORDED;
    if (r->open.len > 0 && bsearch(&position, r->open.at, r->open.len / sizeof position, sizeof position, es_by_number))
        return ES_RECORDED_OPEN;
    return ES_RECORDED_SETTLED;
}

enum es_recorded es_recorded_of(const struct es_recorded_answers *r, const struct esdb_event *e) {
    if (e->position >= r->until)
        return ES_NOT_RECORDED;
    return es_recorded_in_lane(r, e->position, esdb_partition(e->stream_id, ES_LANES) - 1);
}

/* ---- loading ---- */

static int open_stream(const struct es_consumer *c, struct esdb_text stream, unsigned flags, uint64_t from_version,
                       esdb_cursor **out, struct esdb_error *err) {
    struct esdb_query q = es_stream_query(&stream, ESDB_WITH_SYSTEM | flags);

    q.from_version = from_version;
    return esdb_cursor_resume(c->db, &q, NULL, 0, out, err);
}

/* 0: the subscription has only gone forwards since that version. ESDB_END: it has not, or that is unknown. */
static int check_since(const struct es_consumer *c, uint64_t version, struct esdb_error *err) {
    const esdb_subscription *s = c->sub;
    struct es_sub_state state;
    struct esdb_event e;
    esdb_cursor *cursor;
    int rc = open_stream(c, fmt_text(s->stream), 0, version + 1, &cursor, err);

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
static int take_lanes(struct es_recorded_answers *r, struct esdb_text data, struct esdb_error *err) {
    struct esdb_text lanes, element;
    struct fmt_json_walk walk, pair;
    uint64_t lane;

    if (!fmt_json_find(data, "lanes", &lanes))
        return ESDB_END;
    if (!(r->lane_starts = malloc(ES_LANES * sizeof *r->lane_starts)))
        return es_fail(err, -ENOMEM, "%s", r->stream);
    for (lane = 0; lane < ES_LANES; lane++)
        r->lane_starts[lane] = UINT64_MAX;
    for (fmt_json_walk_init(&walk, lanes); fmt_json_element(&walk, &element);) {
        fmt_json_walk_init(&pair, element);
        if (!take_number(&pair, &lane) || lane >= ES_LANES || !take_number(&pair, &r->lane_starts[lane]))
            return ESDB_END;
    }
    return 0;
}

/* Likewise. */
static int take_record(struct es_recorded_answers *r, const struct es_consumer *c, struct esdb_text data,
                       struct esdb_error *err) {
    uint64_t state, until, position = 0, step;
    struct esdb_text open, element;
    struct fmt_json_walk walk;
    int rc;

    bool has_lanes = es_json_number(data, "before", &until);

    if (!es_json_number(data, "state", &state) || (!has_lanes && !es_json_number(data, "until", &until)) ||
        !fmt_json_find(data, "open", &open) || until <= c->saved)
        return ESDB_END;
    if (has_lanes && (rc = take_lanes(r, data, err)) != 0)
        return rc;
    for (fmt_json_walk_init(&walk, open); fmt_json_element(&walk, &element);) {
        if (!es_digits_parse(element, &step) || __builtin_add_overflow(position, step, &position))
            return ESDB_END;
        if (es_buffer_add(&r->open, &position, sizeof position) != 0)
            return es_fail(err, -ENOMEM, "%s", r->stream);
    }
    if ((rc = check_since(c, state, err)) == 0)
        r->until = until;
    return rc;
}

static int read_newest(struct es_recorded_answers *r, const struct es_consumer *c, struct esdb_error *err) {
    struct esdb_event e;
    esdb_cursor *cursor;
    int rc = open_stream(c, fmt_text(r->stream), ESDB_REVERSE, 0, &cursor, err);

    if (rc != 0)
        return rc;
    if ((rc = esdb_cursor_next(cursor, &e, err)) == 0)
        rc = take_record(r, c, e.data, err);
    esdb_cursor_close(cursor);
    return rc;
}

int es_recorded_load(struct es_consumer *c) {
    struct es_recorded_answers *r = &c->recorded;
    struct esdb_error err = {0};

    snprintf(r->stream, sizeof r->stream, FMT_SUB_ACKS_PREFIX "%s", c->o->name);

    int rc = read_newest(r, c, &err);

    if (rc != 0)
        es_recorded_release(r);
    if (rc == ESDB_ECORRUPT)
        r->damage = err;
    else if (rc < 0)
        return es_pass_on(&c->err, rc, &err);
    return 0;
}

void es_recorded_release(struct es_recorded_answers *r) {
    es_buffer_release(&r->open);
    free(r->lane_starts);
    r->lane_starts = NULL;
    r->until = 0;
}
