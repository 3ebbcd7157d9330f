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

/* Subscriptions with the same selector, ascending by position, whose events are counted with a single cursor. */
struct counted {
    esdb_subscription **sub;
    struct esdb_subscription_lag **lag;
    const uint64_t *part_position; /* for a partitioned one as a whole, which is counted alone; otherwise NULL */
    size_t count, begun;           /* begun: the cursor has reached the positions of this many */
    uint64_t events;               /* events returned by the cursor */
    uint64_t *before;              /* number of these before the first one of each subscription; owned */
};

/* An event matches: it is the first one for subscriptions that start after the previous event. */
static void count_event(struct counted *c, const struct esdb_event *e) {
    while (c->begun < c->count && (c->part_position || c->sub[c->begun]->state.position <= e->position)) {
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
        if (rc == 0 && c->part_position &&
            e.position < c->part_position[esdb_partition(e.stream_id, c->sub[0]->record.parts) - 1])
            continue;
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

/* Finds the position of each partition, and the lowest of them. */
static int load_parts(const esdb_subscription *s, uint64_t *position, uint64_t *lowest, struct esdb_error *err) {
    *lowest = UINT64_MAX;
    for (uint32_t i = 0; i < s->record.parts; i++) {
        struct es_sub_state part;
        int rc = es_sub_load_state(s, i + 1, &part, err);
        if (rc < 0)
            return rc;
        position[i] = part.position;
        if (part.position < *lowest)
            *lowest = part.position;
    }
    return 0;
}

static int count_waiting(struct counted c, uint64_t max, struct esdb_error *err) {
    const esdb_subscription *s = c.sub[0];
    uint64_t part_position[ES_SUB_PARTS_MAX];
    esdb_selector *selector;
    int rc = esdb_selector_read(es_sub_selector(s), &selector, err);
    if (rc < 0)
        return rc;
    struct esdb_query q = *esdb_selector_query(selector);
    q.from_position = s->state.position;
    if (s->part) {
        q.partition = s->part;
        q.partitions = s->record.parts;
    } else if (es_sub_is_divided(s)) {
        c.part_position = part_position;
        rc = load_parts(s, part_position, &q.from_position, err);
    }
    c.before = malloc(c.count * sizeof *c.before);
    if (rc == 0)
        rc = c.before ? count_with(&c, &q, max, err) : es_fail(err, -ENOMEM, "%s", s->name);
    free(c.before);
    esdb_selector_close(selector);
    return rc;
}

int esdb_subscription_lag(esdb_subscription *s, uint64_t max, struct esdb_subscription_lag *out,
                          struct esdb_error *err) {
    struct esdb_subscription_lag lag = {0}, *at = &lag;
    int rc = esdb_end_position(s->db, &lag.end_position, err);
    lag.position = lag.end_position;
    if (rc == 0)
        rc = count_waiting((struct counted){.sub = &s, .lag = &at, .count = 1}, max, err);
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

/* Returns 0 if they have the same selector and partition. */
static int compare_choices(const esdb_subscription *x, const esdb_subscription *y) {
    int order = fmt_text_compare(es_sub_selector(x), es_sub_selector(y));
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
static void count_choice(const struct counted *c) {
    struct esdb_error why = {0};
    int rc = count_waiting(*c, UINT64_MAX, &why);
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
        for (n = 1; i + n < count && !es_sub_is_divided(sub[i]) && compare_choices(sub[i], sub[i + n]) == 0;)
            n++;
        count_choice(&(struct counted){.sub = sub + i, .lag = lag + i, .count = n});
    }
    free(member);
    free(sub);
    free(lag);
    return rc;
}
