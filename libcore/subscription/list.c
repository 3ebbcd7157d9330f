/* list.c: lists subscriptions, and determines their lag. */
#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "libcore/index/stream_names.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/subscription/subscription.h"

static const struct esdb_text prefix = {FMT_SUB_PREFIX, FMT_LEN(FMT_SUB_PREFIX)};

int esdb_subscription_names(esdb *db, struct esdb_text **names, size_t *count, struct esdb_error *err) {
    struct esdb_text *list;
    size_t n, kept = 0;
    int rc = es_stream_names(db, prefix, &list, &n, err);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < n; i++) {
        struct es_sub_state state;
        struct esdb_event e;
        esdb_cursor *cursor;
        rc = es_one_event(db, list[i], -1, &cursor, &e, err);
        if (rc == ESDB_END)
            continue; /* not visible yet */
        if (rc < 0) {
            free(list);
            return rc;
        }
        if (!es_sub_decode(&e, &state) || state.kind != ES_SUB_REMOVED)
            list[kept++] = (struct esdb_text){list[i].at + prefix.len, list[i].len - prefix.len};
        esdb_cursor_close(cursor);
    }
    *names = list;
    *count = kept;
    return 0;
}

void es_subs_restate(esdb *db) {
    struct esdb_text *names;
    size_t count;
    int rc = esdb_subscription_names(db, &names, &count, NULL);
    if (rc < 0)
        return;
    for (size_t i = 0; rc >= 0 && i < count; i++) {
        esdb_subscription *s;
        if (esdb_subscription_open(db, names[i], 0, &s, NULL) < 0)
            continue; /* removed in the meantime, or damaged, which is reported when it is used */
        if (s->state.record < (uint64_t)s->state.version)
            rc = es_sub_restate(s, NULL);
        esdb_subscription_close(s);
    }
    free(names);
}

/* ---- lag ---- */

/* Returns the time of the event at a position; 0: unknown. */
static uint64_t time_at(esdb *db, uint64_t position) {
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *cursor;
    esdb_query_init(&q);
    q.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    q.from_position = q.to_position = position;
    if (esdb_cursor_resume(db, &q, NULL, 0, &cursor, NULL) != 0)
        return 0;
    uint64_t epoch_us = esdb_cursor_next(cursor, &e, NULL) == 0 ? e.epoch_us : 0;
    esdb_cursor_close(cursor);
    return epoch_us;
}

int es_sub_next_waiting(esdb *db, esdb_cursor *cursor, struct esdb_event *e, struct esdb_error *why) {
    int rc = ESDB_EINCOMPLETE;
    while (rc == ESDB_EINCOMPLETE) /* what retention has removed no longer waits */
        rc = es_cursor_next_unquoted(cursor, e, why);
    if (rc != ESDB_ESELECT && rc != ESDB_EINVALID)
        return rc;
    e->stream_id = fmt_text(why->stream_id);
    e->position = why->offset;
    e->epoch_us = time_at(db, why->offset);
    return 0;
}

/* Returns whether a subscription stops at this report. */
static bool stops(const struct esdb_error *why) {
    return why->code == ESDB_ECORRUPT || why->code == ESDB_EINVALID;
}

/* A subscription that cannot go on is not caught up, even if no event could be counted. */
static void keep_behind(const esdb_subscription *s, struct esdb_subscription_lag *lag) {
    if (lag->damage.code == 0 || lag->events > 0)
        return;
    lag->events = 1;
    lag->epoch_us = s->state.saved_us;
}

struct member {
    esdb_subscription *sub;
    struct esdb_subscription_lag *lag;
    uint64_t before; /* events that the cursor returned before its first one */
};

/* Subscriptions with the same selector, ascending by position, whose events are counted with a single cursor. */
struct counted {
    struct member *member;
    size_t count, begun;                    /* begun: the cursor has reached the positions of this many */
    uint64_t events;                        /* events returned by the cursor */
    const struct es_sub_checkpoints *parts; /* of a partitioned one, which is counted alone; or NULL */
};

/* An event matches: it is the first one for subscriptions that start after the previous event. */
static void count_event(struct counted *c, const struct esdb_event *e) {
    while (c->begun < c->count && (c->parts || c->member[c->begun].sub->state.position <= e->position)) {
        struct member *m = &c->member[c->begun++];
        m->before = c->events;
        m->lag->position = e->position;
        m->lag->epoch_us = e->epoch_us;
    }
    c->events++;
}

/* A report at which subscriptions stop ends the common count: each is then counted separately to see whether it is
 * affected. */
static int count_with(struct counted *c, const struct esdb_query *q, uint64_t max, struct esdb_error *err) {
    esdb *db = c->member->sub->db;
    struct esdb_error why = {0};
    esdb_cursor *cursor;
    struct esdb_event e;
    struct esdb_query counting = *q;
    counting.flags |= ESDB_FOLLOW | ES_OMITS_SILENTLY;
    int rc = esdb_cursor_resume(db, &counting, NULL, 0, &cursor, err);
    if (rc < 0)
        return rc;
    while (rc == 0 && c->events < max) {
        rc = es_sub_next_waiting(db, cursor, &e, &why);
        if (rc == 0 && c->parts && e.position < es_sub_checkpoint_of(c->parts, e.stream_id))
            continue;
        if (rc == 0)
            count_event(c, &e);
        if (!stops(&why))
            continue;
        if (c->count == 1 && c->member->lag->damage.code == 0)
            c->member->lag->damage = why;
        rc = c->count == 1 ? 0 : why.code;
    }
    esdb_cursor_close(cursor);
    for (size_t i = 0; i < c->begun; i++)
        c->member[i].lag->events = c->events - c->member[i].before;
    return rc < 0 ? es_pass_on(err, rc, &why) : 0;
}

int es_sub_load_checkpoints(const esdb_subscription *s, struct es_sub_checkpoints *out, struct esdb_error *err) {
    struct es_sub_checkpoints c = {.lowest = UINT64_MAX, .count = es_sub_is_divided(s) ? s->record.parts : 1};
    for (uint32_t i = 0; i < c.count; i++) {
        struct es_sub_state state = s->state;
        int rc = es_sub_is_divided(s) ? es_sub_load_state(s, i + 1, &state, err) : 0;
        if (rc < 0)
            return rc;
        c.position[i] = state.position;
        c.lowest = MIN(c.lowest, state.position);
        c.highest = MAX(c.highest, state.position);
    }
    *out = c;
    return 0;
}

static int count_waiting(struct member *member, size_t count, uint64_t max, struct esdb_error *err) {
    struct counted c = {.member = member, .count = count};
    const esdb_subscription *s = member->sub;
    struct es_sub_checkpoints parts = {0};
    esdb_selector *selector;
    int rc = esdb_selector_read(fmt_text(s->record.selector), &selector, err);
    if (rc < 0)
        return rc;
    struct esdb_query q = *esdb_selector_query(selector);
    q.flags |= es_sub_archive_flag(s);
    q.from_position = s->state.position;
    if (s->part) {
        q.partition = s->part;
        q.partitions = s->record.parts;
    } else if (es_sub_is_divided(s)) {
        rc = es_sub_load_checkpoints(s, &parts, err);
        c.parts = &parts;
        q.from_position = parts.lowest;
    }
    if (rc == 0)
        rc = count_with(&c, &q, max, err);
    esdb_selector_close(selector);
    return rc;
}

int esdb_subscription_lag(esdb_subscription *s, uint64_t max, struct esdb_subscription_lag *out,
                          struct esdb_error *err) {
    struct esdb_subscription_lag lag = {0};
    int rc = esdb_end_position(s->db, &lag.end_position, err);
    lag.position = lag.end_position;
    if (rc == 0)
        rc = count_waiting(&(struct member){.sub = s, .lag = &lag}, 1, max, err);
    keep_behind(s, &lag);
    if (rc == 0)
        *out = lag;
    return rc;
}

/* ---- lag of many ---- */

/* Returns 0 if they have the same selector and partition. */
static int compare_choices(const esdb_subscription *x, const esdb_subscription *y) {
    int order = fmt_text_compare(fmt_text(x->record.selector), fmt_text(y->record.selector));
    if (order == 0)
        order = x->record.reads_archives - y->record.reads_archives;
    if (order == 0)
        order = (x->record.parts > y->record.parts) - (x->record.parts < y->record.parts);
    return order ? order : (x->part > y->part) - (x->part < y->part);
}

static int compare_members(const void *a, const void *b) {
    const esdb_subscription *x = ((const struct member *)a)->sub, *y = ((const struct member *)b)->sub;
    int order = compare_choices(x, y);
    return order ? order : (x->state.position > y->state.position) - (x->state.position < y->state.position);
}

/* An error only affects subscriptions with the same selector. */
static void count_choice(struct member *member, size_t count) {
    int rc = count_waiting(member, count, UINT64_MAX, NULL);
    for (struct member *m = member; m < member + count; m++) {
        struct esdb_error why = {0};
        uint64_t end = m->lag->end_position;
        if (rc < 0 && esdb_subscription_lag(m->sub, UINT64_MAX, m->lag, &why) < 0)
            *m->lag = (struct esdb_subscription_lag){.position = end, .end_position = end, .damage = why};
        keep_behind(m->sub, m->lag);
    }
}

int esdb_subscription_lags(esdb_subscription **s, size_t count, struct esdb_subscription_lag *out,
                           struct esdb_error *err) {
    uint64_t end = 0;
    int rc = count > 0 ? esdb_end_position(s[0]->db, &end, err) : 0;
    if (rc < 0 || count == 0)
        return rc;
    struct member *m = malloc(count * sizeof *m);
    if (!m)
        return es_fail(err, -ENOMEM, "subscriptions");
    for (size_t i = 0; i < count; i++) {
        out[i] = (struct esdb_subscription_lag){.position = end, .end_position = end};
        m[i] = (struct member){.sub = s[i], .lag = &out[i]};
    }
    qsort(m, count, sizeof *m, compare_members);
    for (size_t i = 0, n; i < count; i += n) {
        for (n = 1; i + n < count && !es_sub_is_divided(m[i].sub) && compare_choices(m[i].sub, m[i + n].sub) == 0;)
            n++;
        count_choice(m + i, n);
    }
    free(m);
    return 0;
}
