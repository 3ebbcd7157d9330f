/* consumer_group.c: a subscription that is shared by several processes. See consumer.h.
 *
 * It has 64 partitions, and each stream belongs to one. Each partition has its own lock byte and checkpoint; the
 * process that holds the lock delivers the events. Each process also locks a byte of its own, so that the others can
 * count the members, from which each computes its share:
 *
 *   free ---try lock---> held ---more than the share, or the subscription was changed---> leaving
 *     ^                                                                                     |
 *     +---------------- no event of it is in flight: the checkpoint is saved ---------------+
 *
 * One cursor reads all held partitions. If the checkpoint of a new partition is behind the cursor, the cursor is
 * reopened there, and the other partitions skip what they already had. If a process dies, the others can take its
 * partitions immediately. */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/base/number.h"
#include "libcore/consumer/consumer.h"
#include "libcore/os/calls.h"
#include "libcore/subscription/subscription.h"

enum { PARTS = ESDB_GROUP_PARTS, LOOK_MS = 500 /* interval for checking the other members */ };

struct part {
    esdb_subscription *sub; /* owned; NULL: not held */
    bool leaving;
    uint64_t from;  /* earlier events were delivered, or are settled */
    uint64_t limit; /* leaving: events from here on are not delivered */
    uint64_t saved;
    uint64_t settled; /* no event from here on is settled */
    uint64_t unsaved, since_ms;
    struct esdb_subscription_counts more;
    uint64_t *open; /* positions in flight, ascending; owned */
    size_t open_count, open_room;
    size_t retrying; /* parked events in flight */
};

struct es_consumer_group {
    struct part part[PARTS];
    uint32_t held;
    uint64_t look_ms;
    uint64_t cap;       /* no later position is saved; 0: no limit */
    int64_t version;    /* of the whole subscription */
    uint64_t ask_ms;    /* once: when to check again whether everything is finished */
    bool leaves;        /* partitions are leaving, and their waiting events were not taken back */
    struct part *tight; /* needs room for another event before one can be read; NULL: none */
    bool changed;       /* the subscription was changed: release all partitions, then start again */
};

static struct part *part_of(const struct es_consumer *c, struct esdb_text stream_id) {
    return &c->group->part[esdb_partition(stream_id, PARTS) - 1];
}

struct esdb_subscription_counts *es_consumer_counts(struct es_consumer *c, struct esdb_text stream_id) {
    return c->group ? &part_of(c, stream_id)->more : &c->more;
}

int es_consumer_look_at_checkpoint(struct es_consumer *c, struct esdb_text stream_id, uint64_t position) {
    esdb_subscription *sub = c->group ? part_of(c, stream_id)->sub : c->sub;
    int rc = sub ? esdb_subscription_look(sub, &c->err) : 0;

    return rc == 0 && sub && sub->state.position > position ? ESDB_END : rc;
}

bool es_group_wants(const struct es_consumer *c, uint32_t part, uint64_t position) {
    const struct part *p = &c->group->part[part - 1];

    return p->sub && !p->leaving && position >= p->from;
}

void es_group_pass(struct es_consumer *c, uint32_t part, uint64_t position) {
    struct part *p = &c->group->part[part - 1];

    if (es_group_wants(c, part, position))
        p->from = position + 1;
}

void es_group_warned(struct es_consumer *c, uint32_t part) {
    c->group->part[part - 1].more.warned += c->group->part[part - 1].sub != NULL;
}

static uint32_t number_of(const struct es_consumer *c, const struct part *p) {
    return (uint32_t)(p - c->group->part) + 1;
}

/* ---- events in flight ---- */

/* Makes room for one more. 0 or -ENOMEM. */
static int make_room(struct part *p) {
    size_t room = p->open_room ? 2 * p->open_room : 16;
    uint64_t *open;

    if (p->open_count < p->open_room)
        return 0;
    if (!(open = realloc(p->open, room * sizeof *open)))
        return -ENOMEM;
    p->open = open;
    p->open_room = room;
    return 0;
}

int es_group_next(struct es_consumer *c, struct esdb_event *e) {
    struct es_consumer_group *g = c->group;

    if (g->tight && make_room(g->tight) != 0)
        return -ENOMEM;
    g->tight = NULL;
    for (int passed = 0; passed < ES_CONSUMER_STEP_MAX; passed++) {
        int rc = es_queue_next(c, e);
        struct part *p;

        if (rc != 0)
            return rc;
        p = part_of(c, e->stream_id);
        if (!p->sub || p->leaving || e->position < p->from)
            continue;
        assert(p->open_count < p->open_room);
        assert(p->open_count == 0 || p->open[p->open_count - 1] < e->position);
        p->from = e->position + 1;
        p->open[p->open_count++] = e->position;
        if (make_room(p) != 0)
            g->tight = p;
        return 0;
    }
    return ESDB_PAUSED;
}

void es_group_retry(struct es_consumer *c, struct esdb_text stream_id) {
    part_of(c, stream_id)->retrying++;
}

void es_group_settle(struct es_consumer *c, struct esdb_text stream_id, uint64_t position, bool counts) {
    struct part *p = part_of(c, stream_id);
    size_t at = 0;

    while (at < p->open_count && p->open[at] < position) /* the oldest are usually settled first */
        at++;
    if (at < p->open_count && p->open[at] == position) {
        memmove(p->open + at, p->open + at + 1, (--p->open_count - at) * sizeof *p->open);
        p->settled = p->settled > position ? p->settled : position + 1;
    } else if (p->retrying > 0) {
        p->retrying--;
    }
    if (counts && p->unsaved++ == 0)
        p->since_ms = es_monotonic_ms();
}

/* Returns the position up to which the partition was read. The cursor may have moved back for another one. */
static uint64_t passed(const struct es_consumer *c, const struct part *p) {
    uint64_t position = es_consumer_position(c);

    return position > p->from ? position : p->from;
}

uint64_t es_group_position(const struct es_consumer *c, struct esdb_text stream_id) {
    return passed(c, part_of(c, stream_id));
}

static uint64_t checkpoint_of(const struct es_consumer *c, const struct part *p) {
    uint64_t position = p->leaving ? p->limit : passed(c, p);

    if (p->open_count > 0 && p->open[0] < position)
        position = p->open[0];
    if (c->group->cap && c->group->cap < position)
        position = c->group->cap;
    return position > p->saved ? position : p->saved;
}

/* ---- checkpoints ---- */

/* Returns whether the partition was lost because another process changed the whole subscription, which also sets where
 * it continues. */
static bool is_lost(int rc) {
    return rc == ESDB_EUNAVAILABLE || rc == ESDB_ENOTFOUND;
}

static int save(struct es_consumer *c, struct part *p, unsigned flags) {
    uint64_t position = checkpoint_of(c, p);
    bool dropped = es_queue_dropped_of(c, number_of(c, p)), lazy = p->unsaved == 0 && p->more.warned == 0;
    int rc;

    assert(p->sub && position >= p->saved);
    if (position == p->saved && lazy && !dropped && p->more.delivered == 0 && p->more.retried == 0 &&
        p->more.parked == 0 && !p->sub->has_warned)
        return 0;
    if (!c->group->cap && (rc = es_consumer_write_out(c)) != 0)
        return rc;

    struct esdb_subscription_counts more = p->more;
    const uint64_t untaken = es_consumer_hold_back(c, number_of(c, p), &position, &more);

    if (untaken > 0)
        p->since_ms = es_monotonic_ms();
    if (untaken > 0 && position == p->saved && more.warned + more.parked + more.retried == 0 && !dropped)
        return 0; /* the reader has taken nothing new */
    rc = es_queue_save(c, p->sub, number_of(c, p), position, &more, flags | (lazy ? ESDB_SAVE_LAZY : 0));
    if (is_lost(rc) && is_lost(esdb_subscription_look(p->sub, NULL))) { /* a time-out has the same code */
        es_queue_forget(c, number_of(c, p));
        c->group->changed = true;
        c->err = (struct esdb_error){0};
        return 0;
    }
    if (rc != 0)
        return rc;
    p->saved = position;
    p->unsaved = untaken;
    p->more = (struct esdb_subscription_counts){.delivered = p->more.delivered - more.delivered};
    return 0;
}

static bool is_due(const struct es_consumer *c, const struct part *p, uint64_t now, int *timeout_ms) {
    if (p->unsaved == 0)
        return checkpoint_of(c, p) >= p->saved + (uint64_t)ES_CONSUMER_STEP_MAX * c->group->held;
    if (checkpoint_of(c, p) == p->saved)
        return false;
    if (p->unsaved >= c->o->save_events || now - p->since_ms >= c->o->save_ms)
        return true;
    es_wait_at_most(timeout_ms, c->o->save_ms - (now - p->since_ms));
    return false;
}

/* Saves the partitions that are due, or all. Only the last one waits until it is durable, which then applies to the
 * others, too. A partition for which nothing may need to be written cannot be that last one. */
static int save_some(struct es_consumer *c, bool all, int *timeout_ms) {
    uint64_t now = es_monotonic_ms();
    struct part *last = NULL;
    int rc = 0;

    for (int i = 0; i < PARTS && rc == 0; i++) {
        struct part *p = &c->group->part[i];

        if (!p->sub || !(all || is_due(c, p, now, timeout_ms)))
            continue;
        if (p->unsaved == 0)
            rc = save(c, p, 0);
        else if (last)
            rc = save(c, last, ESDB_SAVE_ASYNC);
        if (p->unsaved > 0)
            last = p;
    }
    return rc == 0 && last ? save(c, last, 0) : rc;
}

int es_group_save(struct es_consumer *c) {
    return save_some(c, true, NULL);
}

int es_group_save_passed(struct es_consumer *c, uint32_t part, uint64_t position) {
    struct part *p = &c->group->part[part - 1];

    return p->sub && p->unsaved == 0 && p->saved <= position ? save(c, p, 0) : 0;
}

void es_group_find_repeats(const struct es_consumer *c, uint64_t *from, uint64_t *until) {
    *from = UINT64_MAX;
    *until = 0;
    for (const struct part *p = c->group->part; p < c->group->part + PARTS; p++) {
        if (p->open_count == 0 || p->settled <= p->saved)
            continue;
        *from = p->saved < *from ? p->saved : *from;
        *until = p->settled > *until ? p->settled : *until;
    }
}

bool es_group_repeats(const struct es_consumer *c, const struct esdb_event *e) {
    const struct part *p = part_of(c, e->stream_id);

    return p->open_count > 0 && e->position >= p->saved && e->position < p->settled &&
           !bsearch(&e->position, p->open, p->open_count, sizeof *p->open, es_by_number);
}

int es_group_check_removals(struct es_consumer *c) {
    int rc = 0;

    for (int i = 0; i < PARTS && rc == 0; i++)
        if (c->group->part[i].sub)
            rc = es_consumer_check_checkpoint(c, c->group->part[i].sub, c->group->part[i].saved);
    return rc;
}

/* Restores the numbers of unsaved events, because what was printed and not written out must still be saved later. */
int es_group_save_until(struct es_consumer *c, uint64_t until, bool all) {
    struct es_consumer_group *g = c->group;
    int rc = 0;

    g->cap = until > 0 ? until : 1;
    for (int i = 0; i < PARTS && rc == 0; i++) {
        struct part *p = &g->part[i];
        uint64_t unsaved = p->unsaved;

        if (!p->sub || !(all || es_queue_dropped_of(c, number_of(c, p))))
            continue;
        rc = save(c, p, 0);
        p->unsaved = unsaved;
    }
    g->cap = 0;
    c->recorded_ms = es_monotonic_ms();
    return rc;
}

/* Records dropped events as often as the checkpoint is saved. */
static int record_dropped(struct es_consumer *c, uint64_t now, int *timeout_ms) {
    bool full, dropped = es_queue_dropped(c, &full);
    uint64_t age = now - c->recorded_ms;
    int rc = 0;

    if (!dropped)
        return 0;
    if (!full && age < c->o->save_ms) {
        es_wait_at_most(timeout_ms, c->o->save_ms - age);
        return 0;
    }
    for (int i = 0; i < PARTS && rc == 0; i++)
        if (c->group->part[i].sub && es_queue_dropped_of(c, (uint32_t)i + 1))
            rc = save(c, &c->group->part[i], 0);
    c->recorded_ms = now;
    return rc;
}

/* ---- sharing ---- */

static void give_back(struct es_consumer *c, struct part *p) {
    assert(p->sub && c->group->held > 0);
    es_queue_forget(c, number_of(c, p));
    esdb_subscription_close(p->sub);
    free(p->open);
    *p = (struct part){0};
    c->group->tight = c->group->tight == p ? NULL : c->group->tight;
    c->group->held--;
}

/* Releases leaving partitions without events in flight or in the pipe. */
static int give_back_idle(struct es_consumer *c) {
    int rc = 0;

    for (int i = 0; i < PARTS && rc == 0; i++) {
        struct part *p = &c->group->part[i];

        if (p->leaving && p->open_count == 0 && p->retrying == 0 && (rc = save(c, p, 0)) == 0 &&
            es_untaken_limit(&c->untaken, number_of(c, p), &(uint64_t){0}) == 0)
            give_back(c, p);
    }
    return rc;
}

/* Lets the highest partitions leave, so that at most `quota` stay. Returns how many stay. */
static uint32_t leave_beyond(struct es_consumer *c, uint32_t quota) {
    uint32_t stays = 0;

    for (struct part *p = c->group->part; p < c->group->part + PARTS; p++) {
        if (!p->sub || p->leaving)
            continue;
        if (stays < quota) {
            stays++;
            continue;
        }
        c->group->leaves = p->leaving = true;
        p->limit = passed(c, p);
    }
    return stays;
}

bool es_group_leaves(struct es_consumer *c) {
    bool leaves = c->group && c->group->leaves;

    if (leaves)
        c->group->leaves = false;
    return leaves;
}

/* Takes back a waiting event, so that other processes need not wait for slow commands. No later event of the partition
 * may have been delivered, or it would be delivered twice. */
bool es_group_take_back(struct es_consumer *c, struct esdb_text stream_id, uint64_t position) {
    struct part *p = part_of(c, stream_id);

    if (!p->leaving || p->open_count == 0 || p->open[p->open_count - 1] != position || position < p->settled)
        return false;
    p->open_count--;
    p->limit = position;
    es_replay_end(&c->replay, position);
    return true;
}

enum { TAKEN, HELD_ELSEWHERE, CHANGED };

/* Takes a partition. Returns one of these, or an error code. */
static int take(struct es_consumer *c, uint32_t i, uint64_t *lowest) {
    struct part *p = &c->group->part[i];
    struct esdb_subscription_info info = {0};
    int rc = esdb_subscription_open(c->db, es_consumer_name(c), i + 1, &p->sub, &c->err);

    if (rc == 0)
        rc = esdb_subscription_hold(p->sub, 0, &c->err);
    if (rc == 0)
        rc = esdb_subscription_info(p->sub, &info, &c->err);
    if (rc == 0)
        rc = make_room(p);
    if (rc != 0 || !fmt_text_is(info.selector, c->selector)) {
        esdb_subscription_close(p->sub);
        free(p->open);
        *p = (struct part){0};
        if (rc != 0 && !is_lost(rc))
            return rc;
        c->err = (struct esdb_error){0};
        return rc == ESDB_EUNAVAILABLE ? HELD_ELSEWHERE : CHANGED;
    }
    p->from = p->saved = info.position;
    c->may_be_overtaken = true;
    if (info.position < *lowest)
        *lowest = info.position;
    c->group->held++;
    return TAKEN;
}

/* Reopens the cursor where the new partitions continue, if that is before its position. This refills the queue, because
 * it lacks the events that the scout has passed. */
static int go_back(struct es_consumer *c, uint64_t lowest) {
    uint64_t position = c->cursor ? es_consumer_position(c) : UINT64_MAX;
    int rc;

    if (c->cursor && lowest >= esdb_cursor_position(es_consumer_cursor(c)))
        return 0;
    c->again = true;
    c->recorded_ms = 0; /* record immediately */
    rc = record_dropped(c, es_monotonic_ms(), &(int){0});
    return rc ? rc : es_consumer_open_cursor(c, lowest < position ? lowest : position);
}

static int share(struct es_consumer *c) {
    struct es_consumer_group *g = c->group;
    uint32_t members, before, quota, stays;
    uint64_t lowest = UINT64_MAX;
    int rc = 0;

    esdb_subscription_members(c->sub, &members, &before);
    quota = PARTS / members + (before < PARTS % members);
    stays = leave_beyond(c, quota);
    for (uint32_t j = 0; rc >= 0 && rc != CHANGED && j < PARTS && stays < quota; j++) {
        uint32_t i = (before * PARTS / members + j) % PARTS;

        if (g->part[i].sub)
            continue;
        rc = take(c, i, &lowest);
        stays += rc == TAKEN;
    }
    g->changed |= rc == CHANGED;
    c->again |= lowest < UINT64_MAX; /* its previous holder may have parked events */
    if (rc < 0)
        return rc;
    if (lowest == UINT64_MAX)
        return 0;
    rc = go_back(c, lowest);
    return rc != 0 ? rc : es_replay_load(c);
}

/* Starts with the recorded state, after all partitions were released. */
static int begin_again(struct es_consumer *c) {
    struct esdb_subscription_info info;
    uint64_t end;
    int rc = esdb_subscription_info(c->sub, &info, &c->err);

    assert(c->group->held == 0);
    if (rc != 0 || (rc = esdb_end_position(c->db, &end, &c->err)) != 0 ||
        (rc = es_consumer_take_selector(c, &info)) != 0)
        return rc;
    c->group->changed = false;
    c->again = true;
    return es_consumer_open_cursor(c, end);
}

/* Checks twice a second what the other members do. */
static int look_around(struct es_consumer *c) {
    struct es_consumer_group *g = c->group;
    int rc = esdb_subscription_look(c->sub, &c->err);

    g->look_ms = es_monotonic_ms();
    if (rc == 0 && esdb_subscription_version(c->sub) != g->version) {
        g->version = esdb_subscription_version(c->sub);
        g->changed = true;
    }
    if (g->changed)
        leave_beyond(c, 0);
    if (rc == 0)
        rc = give_back_idle(c);
    if (rc == 0 && g->changed && g->held == 0)
        rc = begin_again(c);
    return rc == 0 && !g->changed ? share(c) : rc;
}

int es_group_save_when_due(struct es_consumer *c, int *timeout_ms) {
    uint64_t now = es_monotonic_ms();
    int rc = record_dropped(c, now, timeout_ms);

    if (rc == 0)
        rc = save_some(c, false, timeout_ms);
    if (rc == 0 && (c->group->changed || now - c->group->look_ms >= LOOK_MS))
        rc = look_around(c);
    es_wait_at_most(timeout_ms, LOOK_MS);
    return rc;
}

/* Checking requires a scan of what any partition may have left, so it is limited to a fifth of the time. */
int es_group_finished(struct es_consumer *c) {
    struct es_consumer_group *g = c->group;
    struct esdb_subscription_lag lag;
    uint64_t began = es_monotonic_ms(), now;
    int rc;

    if (began < g->ask_ms)
        return 0;
    if ((rc = es_group_save(c)) != 0 || (rc = esdb_subscription_lag(c->sub, 1, &lag, &c->err)) != 0)
        return rc;
    now = es_monotonic_ms();
    g->ask_ms = now + LOOK_MS + 4 * (now - began);
    return !g->changed && lag.position >= c->until;
}

int es_group_open(struct es_consumer *c) {
    int rc = es_consumer_take(c, esdb_subscription_join);

    if (rc != 0 || es_consumer_stopped(c))
        return rc;
    if (!(c->group = calloc(1, sizeof *c->group)))
        return -ENOMEM;
    c->group->version = esdb_subscription_version(c->sub);
    rc = begin_again(c);
    if (rc == 0)
        rc = look_around(c);
    c->again = false;
    return rc;
}

void es_group_close(struct es_consumer *c) {
    for (int i = 0; c->group && i < PARTS; i++)
        if (c->group->part[i].sub)
            give_back(c, &c->group->part[i]);
    free(c->group);
}
