/* recorded_answers.c: see recorded_answers.h. */
#include "libcore/subscription/recorded_answers.h"

#include <assert.h>
#include <errno.h>
#include <stdckdint.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "format/tombstone_record.h"
#include "libcore/base/number.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/query/one_event.h"
#include "libcore/schema/schema_compare.h"
#include "libcore/subscription/subscription.h"

#define TRIES 5 /* of a record, while others write to the subscription */

uint64_t es_recorded_lane_start(const struct es_recorded_answers *r, uint32_t lane) {
    return r->lane_starts ? r->lane_starts[lane] : UINT64_MAX;
}

int es_recorded_set_lane_start(struct es_recorded_answers *r, uint32_t lane, uint64_t position) {
    if (!r->lane_starts) {
        if (!(r->lane_starts = malloc(ES_RECORDED_LANES * sizeof *r->lane_starts)))
            return -ENOMEM;
        for (uint32_t i = 0; i < ES_RECORDED_LANES; i++)
            r->lane_starts[i] = UINT64_MAX;
    }
    r->lane_starts[lane] = position;
    return 0;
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
    return es_recorded_in_lane(r, e->position, esdb_partition(e->stream_id, ES_RECORDED_LANES) - 1);
}

static struct esdb_text stream_of(const esdb_subscription *s, char room[FMT_NAME_ROOM]) {
    return fmt_name_join(room, FMT_SUB_ACKS_PREFIX, es_sub_name(s));
}

/* ---- writing ---- */

static void put_lanes(const struct es_recorded_answers *r, struct es_buffer *b) {
    es_put_array(b, "lanes");
    for (uint32_t lane = 0; lane < ES_RECORDED_LANES; lane++) {
        if (r->lane_starts[lane] == UINT64_MAX)
            continue;
        es_put_array(b, NULL);
        es_put_number(b, NULL, lane);
        es_put_number(b, NULL, r->lane_starts[lane]);
        es_put_array_end(b);
    }
    es_put_array_end(b);
}

static void encode(const struct es_recorded_answers *r, struct es_buffer *b) {
    const uint64_t *open = (const void *)r->open.at;

    es_put_object(b, NULL);
    es_put_number(b, "state", r->state);
    if (r->lane_starts)
        put_lanes(r, b);
    es_put_number(b, r->lane_starts ? "before" : "until", r->until);
    es_put_array(b, "open");
    for (size_t i = 0; i < r->open.len / sizeof *open; i++)
        es_put_number(b, NULL, open[i] - (i > 0 ? open[i - 1] : 0));
    es_put_array_end(b);
    es_put_end(b);
}

/* Expects the subscription's version, so that a holder that was replaced writes nothing. */
static int try_write(struct es_recorded_answers *r, esdb_subscription *s, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    struct es_buffer data = {0};
    struct esdb_receipt receipt;
    esdb_batch *b;
    int rc;

    if ((rc = esdb_subscription_look(s, err)) != 0 || (rc = esdb_batch_open(&b)) != 0)
        return rc;
    r->state = (uint64_t)s->state.version;
    encode(r, &data);
    rc = es_system_add_next(b, stream_of(s, room), ESDB_ANY, "$sub-answers", &data, err);
    if (rc == 0)
        rc = esdb_batch_expect(b, fmt_text(s->stream), s->state.version, err);
    if (rc == 0)
        rc = esdb_append(s->db, b, ESDB_USE_RESERVE, &receipt, err);
    esdb_batch_close(b);
    return rc;
}

int es_recorded_write(struct es_recorded_answers *r, esdb_subscription *held, struct esdb_error *err) {
    assert(held->held && held->record.parts == 0);
    for (int i = 0; i < TRIES; i++) {
        struct esdb_error why = {0};
        int rc = try_write(r, held, &why);

        if (rc != ESDB_ECONFLICT)
            return es_pass_on(err, rc, &why);
        if ((rc = es_sub_catch_up(held, err)) < 0)
            return rc;
    }
    return es_system_contended(es_sub_name(held), err);
}

/* ---- loading ---- */

static int open_stream(const esdb_subscription *s, struct esdb_text stream, unsigned flags, uint64_t from_version,
                       esdb_cursor **out, struct esdb_error *err) {
    struct esdb_query q = es_stream_query(&stream, ESDB_WITH_SYSTEM | flags);

    q.from_version = from_version;
    return esdb_cursor_resume(s->db, &q, NULL, 0, out, err);
}

/* 0: the subscription has only gone forwards since that version. ESDB_END: it has not, or that is unknown. */
static int check_since(const esdb_subscription *s, uint64_t version, struct esdb_error *err) {
    struct es_sub_state state;
    struct esdb_event e;
    esdb_cursor *cursor;
    int rc = open_stream(s, fmt_text(s->stream), 0, version + 1, &cursor, err);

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

struct undeletions {
    const esdb_subscription *s;
    uint64_t until;
    struct es_stream_filter streams;
    bool is_found;
    struct esdb_error *err;
};

static int note_undeletion(void *context, const struct esdb_event *e) {
    struct undeletions *u = context;
    const struct esdb_text stream = fmt_name_after(e->stream_id, FMT_META_PREFIX);
    int64_t before, last;
    int rc;

    if (!es_stream_filter_wants(&u->streams, stream))
        return 0;
    if ((rc = es_stream_version_before(u->s->db, stream, u->s->state.position, &before, u->err)) != 0 ||
        (rc = es_stream_version_before(u->s->db, stream, u->until, &last, u->err)) != 0)
        return rc;
    u->is_found = last != before;
    return u->is_found ? ESDB_END : 0;
}

/* ESDB_END: a stream of the selection that has events between the checkpoint and `until` was undeleted at or after the position. */
static int check_undeletions(const esdb_subscription *s, const struct esdb_query *selection, uint64_t until,
                             uint64_t position, struct esdb_error *err) {
    const struct esdb_text type = fmt_text(fmt_tombstone_type(FMT_TOMBSTONE_UNDELETED));
    struct esdb_query q = es_erasures_query(position);
    struct undeletions u = {.s = s, .until = until, .err = err};
    int rc = es_stream_filter_init(&u.streams, selection, err);

    if (rc != 0)
        return rc;
    q.types = &type;
    q.type_count = 1;
    rc = es_each_event(s->db, &q, note_undeletion, &u, err);
    es_stream_filter_release(&u.streams);
    return rc == 0 && u.is_found ? ESDB_END : rc;
}

/* ESDB_END: the selector may match more events before `until` than when the log ended at the position, so the record would skip some. */
static int check_selection(const esdb_subscription *s, uint64_t until, uint64_t position, struct esdb_error *err) {
    bool schemas_differ = false;
    esdb_selector *selector;
    int rc = esdb_selector_read(fmt_text(s->record.selector), &selector, err);

    if (rc != 0)
        return rc;

    const struct esdb_query *q = esdb_selector_query(selector);

    if (q->select.at || q->match.at || q->type_count > 0 || q->where_count > 0 || q->tag_count > 0)
        rc = es_schemas_compare(s->db, q, position, &schemas_differ, err);
    if (rc == 0)
        rc = schemas_differ ? ESDB_END : check_undeletions(s, q, until, position, err);
    esdb_selector_close(selector);
    return rc;
}

static bool take_number(struct fmt_json_walk *walk, uint64_t *out) {
    struct esdb_text element;

    return fmt_json_element(walk, &element) && es_digits_parse(element, out);
}

/* ESDB_END: the record does not count. */
static int take_lanes(struct es_recorded_answers *r, struct esdb_text data) {
    struct esdb_text lanes, element;
    struct fmt_json_walk walk, pair;
    uint64_t lane, start;

    if (!fmt_json_find(data, "lanes", &lanes))
        return ESDB_END;
    for (fmt_json_walk_init(&walk, lanes); fmt_json_element(&walk, &element);) {
        fmt_json_walk_init(&pair, element);
        if (!take_number(&pair, &lane) || lane >= ES_RECORDED_LANES || !take_number(&pair, &start))
            return ESDB_END;
        if (es_recorded_set_lane_start(r, (uint32_t)lane, start) != 0)
            return -ENOMEM;
    }
    return 0;
}

/* Likewise. */
static int take_record(struct es_recorded_answers *r, const esdb_subscription *s, const struct esdb_event *record,
                       struct esdb_error *err) {
    const struct esdb_text data = record->data;
    uint64_t until, position = 0, step;
    struct esdb_text open, element;
    struct fmt_json_walk walk;
    int rc;

    bool has_lanes = es_json_number(data, "before", &until);

    if (!es_json_number(data, "state", &r->state) || (!has_lanes && !es_json_number(data, "until", &until)) ||
        !fmt_json_find(data, "open", &open) || until <= s->state.position)
        return ESDB_END;
    if (has_lanes && (rc = take_lanes(r, data)) != 0)
        return rc;
    for (fmt_json_walk_init(&walk, open); fmt_json_element(&walk, &element);) {
        if (!es_digits_parse(element, &step) || ckd_add(&position, position, step))
            return ESDB_END;
        if (es_buffer_add(&r->open, &position, sizeof position) != 0)
            return -ENOMEM;
    }
    if ((rc = check_since(s, r->state, err)) == 0 && (rc = check_selection(s, until, record->position, err)) == 0)
        r->until = until;
    return rc;
}

static int read_newest(struct es_recorded_answers *r, const esdb_subscription *s, struct esdb_error *err) {
    struct esdb_event e;
    esdb_cursor *cursor;
    char room[FMT_NAME_ROOM];
    int rc = open_stream(s, stream_of(s, room), ESDB_REVERSE, 0, &cursor, err);

    if (rc != 0)
        return rc;
    if ((rc = esdb_cursor_next(cursor, &e, err)) == 0)
        rc = take_record(r, s, &e, err);
    esdb_cursor_close(cursor);
    return rc;
}

int es_recorded_load(struct es_recorded_answers *r, const esdb_subscription *s, struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc = s->record.parts == 0 ? read_newest(r, s, &why) : 0;

    if (rc != 0)
        es_recorded_release(r);
    if (rc == ESDB_ECORRUPT)
        r->damage = why;
    else if (rc < 0)
        return es_pass_on(err, es_fail(&why, rc, "%s", s->name), &why);
    return 0;
}

void es_recorded_release(struct es_recorded_answers *r) {
    es_buffer_release(&r->open);
    free(r->lane_starts);
    r->lane_starts = NULL;
    r->until = 0;
}
