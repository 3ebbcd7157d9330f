/* list.c: lists subscriptions, and determines their lag. */
#include <errno.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "libcore/index/stream_names.h"
#include "libcore/query/one_event.h"
#include "libcore/query/unquoted.h"
#include "libcore/subscription/subscription.h"

static const struct esdb_text prefix = {FMT_SUB_PREFIX, FMT_LEN(FMT_SUB_PREFIX)};

/* Keeps existing subscriptions, and removes the prefix from their names. */
static int sift(esdb *db, struct esdb_text *names, size_t *count, struct esdb_error *err) {
    size_t kept = 0;
    for (size_t i = 0; i < *count; i++) {
        struct es_sub_state state;
        struct esdb_event e;
        esdb_cursor *cursor;
        int rc = es_one_event(db, names[i], -1, &cursor, &e, err);
        if (rc == ESDB_END)
            continue; /* not visible yet */
        if (rc < 0)
            return rc;
        if (!es_sub_decode(&e, &state) || state.kind != ES_SUB_REMOVED)
            names[kept++] = (struct esdb_text){names[i].at + prefix.len, names[i].len - prefix.len};
        esdb_cursor_close(cursor);
    }
    *count = kept;
    return 0;
}

int esdb_subscription_names(esdb *db, struct esdb_text **names, size_t *count, struct esdb_error *err) {
    struct esdb_text *list;
    size_t n;
    int rc = es_stream_names(db, prefix, &list, &n, err);
    if (rc < 0)
        return rc;
    rc = sift(db, list, &n, err);
    if (rc < 0) {
        free(list);
        return rc;
    }
    *names = list;
    *count = n;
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

/* Returns the next event that waits: it matches, or the selector fails on it, or it cannot be upcast. Only its stream,
 * position and time are set for sure. *why: the report that came instead of the event; code 0: none. ESDB_ECORRUPT:
 * damage; counting can continue. */
static int next_waiting(esdb *db, esdb_cursor *cursor, struct esdb_event *e, struct esdb_error *why) {
    int rc = ESDB_EINCOMPLETE;
    while (rc == ESDB_EINCOMPLETE) /* what retention has removed no longer waits */
        rc = es_cursor_next_unquoted(cursor, e, why);
    if (rc != ESDB_ESELECT && rc != ESDB_EINVALID)
        return rc;
    e->stream_id = (struct esdb_text){why->stream_id, strlen(why->stream_id)};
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

/* Subscriptions with the same selector, ascending by position, whose events are counted with a single cursor. */
struct counted {
    esdb_subscription **sub;
    struct esdb_subscription_lag **lag;
    size_t count, begun; /* started: the cursor has reached the positions of this many */
    uint64_t events;     /* events returned by the cursor */
    uint64_t *before;    /* number of these before the first one of each subscription; owned */
};

/* An event matches: it is the first one for subscriptions that start after the previous event. */
static void count_event(struct counted *c, const struct esdb_event *e) {
    while (c->begun < c->count && c->sub[c->begun]->state.position <= e->position) {
        c->before[c->begun] = c->events;
        c->lag[c->begun]->position = e->position;
        c->lag[c->begun++]->epoch_us = e->epoch_us;
    }
    c->events++;
}

/* A report at which subscriptions stop ends the common count: each is then counted separately to see whether it is
 * affected. */
static int count_with(struct counted *c, const struct esdb_query *q, uint64_t max, struct esdb_error *err) {
    esdb *db = c->sub[0]->db;
    struct esdb_error why = {0};
    esdb_cursor *cursor;
    struct esdb_event e;
    int rc = esdb_cursor_resume(db, q, NULL, 0, &cursor, err);
    if (rc < 0)
        return rc;
    while (rc == 0 && c->events < max) {
        rc = next_waiting(db, cursor, &e, &why);
        if (rc == 0)
            count_event(c, &e);
        if (!stops(&why))
            continue;
        if (c->count == 1 && c->lag[0]->damage.code == 0)
            c->lag[0]->damage = why;
        rc = c->count == 1 ? 0 : why.code;
    }
    esdb_cursor_close(cursor);
    for (size_t i = 0; i < c->begun; i++)
        c->lag[i]->events = c->events - c->before[i];
    return rc < 0 ? es_pass_on(err, rc, &why) : 0;
}

static int count_undivided(struct counted *c, uint64_t max, struct esdb_error *err) {
    const esdb_subscription *s = c->sub[0];
    esdb_selector *selector;
    int rc = esdb_selector_read((struct esdb_text){s->record.selector, s->record.selector_len}, &selector, err);
    if (rc < 0)
        return rc;
    struct esdb_query q = *esdb_selector_query(selector);
    q.from_position = s->state.position;
    if (s->part) {
        q.partition = s->part;
        q.partitions = s->record.parts;
    }
    c->before = malloc(c->count * sizeof *c->before);
    rc = c->before ? count_with(c, &q, max, err) : es_fail(err, -ENOMEM, "%s", s->name);
    free(c->before);
    esdb_selector_close(selector);
    return rc;
}

/* For a partitioned subscription as a whole: each partition has its own position. */
static int count_divided(const esdb_subscription *s, uint64_t max, struct esdb_subscription_lag *lag,
                         struct esdb_error *err) {
    struct es_sub_state part[ES_SUB_PARTS_MAX];
    struct esdb_error why = {0};
    esdb_selector *selector;
    esdb_cursor *cursor;
    struct esdb_event e;
    int rc = esdb_selector_read((struct esdb_text){s->record.selector, s->record.selector_len}, &selector, err);
    if (rc < 0)
        return rc;
    struct esdb_query q = *esdb_selector_query(selector);
    q.from_position = UINT64_MAX;
    for (uint32_t i = 0; rc == 0 && i < s->record.parts; i++) {
        rc = es_sub_load_state(s, i + 1, &part[i], err);
        if (rc == 0 && part[i].position < q.from_position)
            q.from_position = part[i].position;
    }
    if (rc == 0)
        rc = esdb_cursor_resume(s->db, &q, NULL, 0, &cursor, err);
    esdb_selector_close(selector);
    if (rc < 0)
        return rc;
    while (rc == 0 && lag->events < max) {
        rc = next_waiting(s->db, cursor, &e, &why);
        if (rc == 0 && e.position < part[esdb_partition(e.stream_id, s->record.parts) - 1].position)
            continue;
        if (rc == 0 && lag->events++ == 0) {
            lag->epoch_us = e.epoch_us;
            lag->position = e.position;
        }
        if (stops(&why) && lag->damage.code == 0)
            lag->damage = why;
        if (rc == ESDB_ECORRUPT)
            rc = 0;
    }
    esdb_cursor_close(cursor);
    return rc < 0 ? es_pass_on(err, rc, &why) : 0;
}

static bool is_divided(const esdb_subscription *s) {
    return s->part == 0 && s->record.parts > 0;
}

int esdb_subscription_lag(esdb_subscription *s, uint64_t max, struct esdb_subscription_lag *out,
                          struct esdb_error *err) {
    struct esdb_subscription_lag lag = {0}, *at = &lag;
    struct counted c = {.sub = &s, .lag = &at, .count = 1};
    int rc = esdb_end_position(s->db, &lag.end_position, err);
    lag.position = lag.end_position;
    if (rc == 0)
        rc = is_divided(s) ? count_divided(s, max, &lag, err) : count_undivided(&c, max, err);
    keep_behind(s, &lag);
    if (rc == 0)
        *out = lag;
    return rc;
}

/* ---- lag of many ---- */

struct member {
    esdb_subscription *sub;
    struct esdb_subscription_lag *lag;
};

/* Returns whether they have the same selector and partition. */
static int compare_choices(const esdb_subscription *x, const esdb_subscription *y) {
    int order = fmt_text_compare((struct esdb_text){x->record.selector, x->record.selector_len},
                                 (struct esdb_text){y->record.selector, y->record.selector_len});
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
static void count_choice(struct counted *c) {
    struct esdb_error why = {0};
    int rc;
    c->begun = 0;
    c->events = 0;
    rc = is_divided(c->sub[0]) ? count_divided(c->sub[0], UINT64_MAX, c->lag[0], &why)
                               : count_undivided(c, UINT64_MAX, &why);
    for (size_t i = 0; rc < 0 && i < c->count; i++) {
        uint64_t end = c->lag[i]->end_position;
        why = (struct esdb_error){0};
        if (esdb_subscription_lag(c->sub[i], UINT64_MAX, c->lag[i], &why) < 0)
            *c->lag[i] = (struct esdb_subscription_lag){.position = end, .end_position = end, .damage = why};
    }
    for (size_t i = 0; i < c->count; i++)
        keep_behind(c->sub[i], c->lag[i]);
}

int esdb_subscription_lags(esdb_subscription **s, size_t count, struct esdb_subscription_lag *out,
                           struct esdb_error *err) {
    uint64_t end = 0;
    if (count == 0)
        return 0;
    struct member *member = malloc(count * sizeof *member);
    esdb_subscription **sub = malloc(count * sizeof *sub);
    struct esdb_subscription_lag **lag = malloc(count * sizeof *lag);
    int rc = member && sub && lag ? esdb_end_position(s[0]->db, &end, err) : es_fail(err, -ENOMEM, "subscriptions");
    for (size_t i = 0; rc == 0 && i < count; i++) {
        out[i] = (struct esdb_subscription_lag){.position = end, .end_position = end};
        member[i] = (struct member){s[i], &out[i]};
    }
    if (rc == 0)
        qsort(member, count, sizeof *member, compare_members);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        sub[i] = member[i].sub;
        lag[i] = member[i].lag;
    }
    for (size_t i = 0, n; rc == 0 && i < count; i += n) {
        for (n = 1; i + n < count && !is_divided(sub[i]) && compare_choices(sub[i], sub[i + n]) == 0;)
            n++;
        count_choice(&(struct counted){.sub = sub + i, .lag = lag + i, .count = n});
    }
    free(member);
    free(sub);
    free(lag);
    return rc;
}
