#include "libcore/subscription/subscription.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "format/checksum.h"
#include "format/system_streams.h"
#include "libcore/append/second_look.h"
#include "libcore/base/warning.h"
#include "libcore/filter/mistakes.h"
#include "libcore/filter/syntax/lexer.h"
#include "libcore/index/replaced_files.h"
#include "libcore/log/commit.h"
#include "libcore/log/shared_head.h"
#include "libcore/observe/spans.h"
#include "libcore/os/calls.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/subscription/foreign_names.h"
#include "libcore/subscription/lost_selector.h"
#include "libcore/subscription/parked.h"
#include "libcore/subscription/repeats.h"

#define POLL_MS 100 /* interval for checking whether a holder has ended */

/* ---- names ---- */

/* There are at most 64 partitions, so the name of a partition's stream always fits. */
struct esdb_text es_sub_stream(const esdb_subscription *s, uint32_t part, char room[FMT_STREAM_NAME_MAX + 1]) {
    int len =
        part ? snprintf(room, FMT_STREAM_NAME_MAX + 1, FMT_SUB_PART_PREFIX "%u/%u:%s", part, s->record.parts, s->name)
             : snprintf(room, FMT_STREAM_NAME_MAX + 1, FMT_SUB_PREFIX "%s", s->name);
    assert(len > 0 && (size_t)len <= FMT_STREAM_NAME_MAX);
    return (struct esdb_text){room, (size_t)len};
}

uint64_t es_sub_lock_byte(struct esdb_text name, uint32_t byte) {
    uint64_t hash = fmt_checksum(name.at, name.len) & ((UINT64_C(1) << 54) - 1);
    return ES_LOCK_SUBSCRIPTIONS + hash * ES_LOCK_SUBSCRIPTION_BYTES + byte;
}

static uint64_t lock_byte(const esdb_subscription *s) {
    return es_sub_lock_byte(es_sub_name(s), s->part);
}

/* ---- reading ---- */

static int nonsense(struct esdb_text stream, const struct esdb_event *e, struct esdb_error *err) {
    return es_fail(err, ESDB_ECORRUPT, "%.*s: version %llu is not an event of a subscription", (int)stream.len,
                   stream.at, (unsigned long long)e->version);
}

int es_sub_load_state(const esdb_subscription *s, uint32_t part, struct es_sub_state *out, struct esdb_error *err) {
    char room[FMT_STREAM_NAME_MAX + 1];
    struct esdb_text stream = es_sub_stream(s, part, room);
    esdb_cursor *cursor;
    struct esdb_event e;
    struct es_sub_state state = {.version = -1};
    int rc = es_one_event(s->db, stream, -1, &cursor, &e, err);
    if (rc == 0) {
        if (!es_sub_decode(&e, &state))
            rc = nonsense(stream, &e, err);
        esdb_cursor_close(cursor);
    }
    if (rc < 0)
        return rc;
    if (part && state.kind == ES_SUB_REMOVED) /* the name was reused */
        state = (struct es_sub_state){state.version, state.kind, .epoch = state.epoch};
    if (state.version < 0 || (part && state.kind == ES_SUB_REMOVED)) {
        state.position = s->record.start;
        state.checked = s->record.checked;
    }
    *out = state;
    return 0;
}

/* For the whole. */
static int load_record(esdb_subscription *s, uint64_t version, struct esdb_error *err) {
    char room[FMT_STREAM_NAME_MAX + 1];
    struct esdb_text stream = es_sub_stream(s, 0, room);
    struct es_sub_record record;
    esdb_cursor *cursor;
    struct esdb_event e;
    if (s->record.selector && s->record.version == version)
        return 0;
    int rc = es_one_event(s->db, stream, (int64_t)version, &cursor, &e, err);
    if (rc == ESDB_END)
        return es_sub_explain_lost_selector(s->db, es_sub_name(s), err);
    if (rc < 0)
        return rc;
    rc = es_sub_decode_record(&e, &record);
    if (rc == -EINVAL)
        nonsense(stream, &e, err);
    esdb_cursor_close(cursor);
    if (rc < 0)
        return rc == -EINVAL ? ESDB_ECORRUPT : es_fail(err, rc, "%s", s->name);
    free(s->record.selector);
    s->record = record;
    return 0;
}

static bool exists(const struct es_sub_state *whole) {
    return whole->version >= 0 && whole->kind != ES_SUB_REMOVED;
}

/* Reads the record that *state refers to. Compaction may remove it once a newer state repeats the selector; then reads
 * that one. */
static int load_record_of(esdb_subscription *s, struct es_sub_state *state, struct esdb_error *err) {
    for (;;) {
        struct esdb_error why = {0};
        uint64_t record = state->record;
        int rc = load_record(s, record, &why);
        if (rc == ESDB_ECORRUPT && es_sub_load_state(s, 0, state, NULL) == 0 && state->record != record &&
            exists(state))
            continue;
        return es_pass_on(err, rc, &why);
    }
}

/* A scavenge may have restated the record, and then removes the old one. If the handle kept that, its next state would refer to
 * a selector that is gone for good. So it takes a state only together with its record. */
static int adopt_state(esdb_subscription *s, struct es_sub_state state, struct esdb_error *err) {
    int rc = s->part == 0 && exists(&state) ? load_record_of(s, &state, err) : 0;
    if (rc == 0)
        s->state = state;
    return rc;
}

int es_sub_load(esdb_subscription *s, struct esdb_error *err) {
    struct es_sub_state now;
    int rc = es_sub_load_state(s, s->part, &now, err);
    return rc == 0 ? adopt_state(s, now, err) : rc;
}

/* Reads state and record of the whole. `absent`: what to say if there is none. */
static int load_whole(esdb_subscription *s, struct es_sub_state *state, const char *absent, struct esdb_error *err) {
    int rc = es_sub_load_state(s, 0, state, err);
    if (rc < 0)
        return rc;
    return exists(state) ? load_record_of(s, state, err) : es_fail(err, ESDB_ENOTFOUND, "%s: %s", s->name, absent);
}

static int open_bare(esdb *db, struct esdb_text name, esdb_subscription **out, struct esdb_error *err) {
    int rc = es_sub_check_name(name, err);
    if (rc < 0)
        return rc;
    esdb_subscription *s = calloc(1, sizeof *s);
    if (!s)
        return es_fail(err, -ENOMEM, "subscription");
    s->db = db;
    memcpy(s->name, name.at, name.len);
    s->lease_ms = ESDB_LEASE_MS;
    es_sub_stream(s, 0, s->stream);
    *out = s;
    return 0;
}

int esdb_subscription_open(esdb *db, struct esdb_text name, uint32_t part, esdb_subscription **out,
                           struct esdb_error *err) {
    esdb_subscription *s;
    int rc = open_bare(db, name, &s, err);
    if (rc < 0)
        return rc;
    rc = load_whole(s, &s->state, "no such subscription", err);
    if (rc == 0 && part > s->record.parts)
        rc = es_fail(err, ESDB_EUSAGE, "%s: has %u partitions, not %u", s->name, s->record.parts, part);
    if (rc == 0 && part) {
        s->part = part;
        es_sub_stream(s, part, s->stream);
        rc = es_sub_load(s, err);
    }
    if (rc < 0) {
        esdb_subscription_close(s);
        return rc;
    }
    *out = s;
    return 0;
}

void esdb_subscription_close(esdb_subscription *s) {
    if (!s)
        return;
    es_sub_lease_release(s);
    if (s->held)
        es_unlock(s->db->lock, lock_byte(s));
    if (s->member)
        es_unlock(s->db->lock, es_sub_lock_byte(es_sub_name(s), s->member));
    esdb_batch_close(s->batch);
    free(s->record.selector);
    free(s);
}

/* ---- who holds it ---- */

int esdb_subscription_info(esdb_subscription *s, struct esdb_subscription_info *out, struct esdb_error *err) {
    uint32_t held = s->held ? 1 : es_sub_count_locked(s, s->part, s->part);
    (void)es_sub_find_node(s, NULL); /* a reader without write access may not get this information */
    uint64_t left = es_sub_lease_guess(s, &s->state);
    *out = (struct esdb_subscription_info){.name = es_sub_name(s),
                                           .selector = fmt_text(s->record.selector),
                                           .start = s->record.start,
                                           .position = s->state.position,
                                           .epoch = s->state.epoch,
                                           .created_us = s->record.created_us,
                                           .saved_us = s->state.saved_us,
                                           .parts = s->record.parts,
                                           .part = s->part,
                                           .group = s->record.group,
                                           .host = fmt_text(s->state.host),
                                           .pid = s->state.pid,
                                           .since_us = s->state.since_us,
                                           .held = held > 0 || left > 0,
                                           .node = s->state.lease.node,
                                           .lease_ms = s->state.lease.ms,
                                           .lease_left_ms = es_sub_lease_rest(&s->state),
                                           .lapsing = es_sub_lease_left(s, s->part, &s->state) > 0 && left == 0,
                                           .counts = s->state.counts};
    return es_sub_is_divided(s) ? es_sub_parts_info(s, out, err) : 0;
}

int64_t esdb_subscription_version(const esdb_subscription *s) {
    return s->state.lease.node ? (int64_t)s->state.lease.changed : s->state.version;
}

static int lost(const esdb_subscription *s, const struct es_sub_state *now, struct esdb_error *err) {
    if (now->kind == ES_SUB_SOUGHT)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: was moved to position %llu by another process; restart", s->name,
                       (unsigned long long)now->position);
    if (!now->host[0]) /* removed and created again, and not held since */
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: was replaced or changed by another process; restart", s->name);
    return es_fail(err, ESDB_EUNAVAILABLE, "%s: was taken over by process %llu on %s", s->name,
                   (unsigned long long)now->pid, now->host);
}

int esdb_subscription_look(esdb_subscription *s, struct esdb_error *err) {
    struct es_sub_state now;
    int rc = es_sub_load_state(s, s->part, &now, err);
    /* In a replicated store, events that this node has written may not have arrived here yet. */
    if (rc < 0 || now.version < s->state.version)
        return rc;
    bool other = now.epoch != s->state.epoch;
    if (now.kind == ES_SUB_REMOVED && now.version >= 0 && (s->part == 0 || other))
        return es_fail(err, ESDB_ENOTFOUND, "%s: was removed", s->name);
    if (s->held && other) /* keep the old state, so that later attempts fail, too */
        return lost(s, &now, err);
    return adopt_state(s, now, err);
}

static int occupied(esdb_subscription *s, struct esdb_error *err) {
    int rc = es_sub_load(s, err); /* its holder has claimed it since */
    if (rc < 0)
        return rc;
    if (!s->state.host[0])
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: held by another process", s->name);
    return es_fail(err, ESDB_EUNAVAILABLE, "%s: held by process %llu on %s", s->name, (unsigned long long)s->state.pid,
                   s->state.host);
}

/* Events of a killed holder that are not durable yet are not visible, but become so with the next append, where its
 * claim would look like a conflict. So they are made durable first. */
static int settle(esdb *db, struct esdb_error *err) {
    if (db->settings.replicated || !es_head_valid(db) || es_head_appended(db) <= es_head_synced(db))
        return 0;
    return es_commit(db, es_head_appended(db), es_head_generation(db), err);
}

void es_sub_pause(const esdb_subscription *s, uint64_t most_ms) {
    es_release_replaced(s->db);
    es_sleep_ms(most_ms < POLL_MS ? (int)most_ms : POLL_MS);
}

/* Takes its lock byte, and checks that no other node holds it. */
static int hold_here(esdb_subscription *s, uint64_t deadline, struct esdb_error *err) {
    if (!(s->db->flags & ESDB_APPEND))
        return es_fail(err, ESDB_EUSAGE, "%s: was not opened for appending", s->db->path);
    if (s->held)
        return 0;
    int rc = es_try_lock(s->db->lock, lock_byte(s));
    while (rc == -EAGAIN) {
        uint64_t now = es_monotonic_ms();
        if (now >= deadline)
            return occupied(s, err);
        es_sub_pause(s, deadline - now);
        rc = es_try_lock(s->db->lock, lock_byte(s));
    }
    if (rc < 0)
        return es_fail(err, rc, "%s/lock", s->db->path);
    struct es_sub_state whole;
    rc = settle(s->db, err);
    if (rc == 0) /* what other processes have done before it was held */
        rc = load_whole(s, &whole, "was removed", err);
    if (rc == 0)
        rc = s->part == 0 ? adopt_state(s, whole, err) : es_sub_load(s, err);
    if (rc == 0)
        rc = es_sub_find_node(s, err);
    if (rc == 0)
        rc = es_sub_lease_wait(s, deadline, err);
    if (rc < 0)
        es_unlock(s->db->lock, lock_byte(s));
    s->held = rc == 0;
    return rc;
}

static void let_go(esdb_subscription *s) {
    assert(s->held);
    es_unlock(s->db->lock, lock_byte(s));
    s->held = s->claimed = s->leases = s->leased = false;
}

/* ES_SUB_OVERTAKEN: it seemed free, but another node's event came before the claim. */
static int try_hold(esdb_subscription *s, uint64_t deadline, struct esdb_error *err) {
    int rc = es_sub_check_owner(s, err);
    if (rc == 0)
        rc = hold_here(s, deadline, err);
    s->was_occupied = rc == ESDB_EUNAVAILABLE;
    if (rc == 0)
        rc = es_sub_check_owner(s, err); /* the name may have been removed and used again meanwhile */
    if (rc < 0 && s->held)
        let_go(s);
    if (rc < 0 || !s->node || (s->part && s->record.group)) /* a group has a single lease, of the whole */
        return rc;
    s->leases = true; /* other nodes know of it only through the lease */
    rc = es_sub_carry_out(s, &(struct es_sub_change){.kind = ES_SUB_CLAIMED, .contends = true}, err);
    if (rc == 0)
        rc = es_sub_catch_up(s, err); /* other handles of this process must see it */
    if (rc != 0)
        let_go(s);
    return rc;
}

/* A process that loses the race for the claim has never been the holder, so it is treated as if it had started later. */
int esdb_subscription_hold(esdb_subscription *s, int timeout_ms, struct esdb_error *err) {
    uint64_t deadline = timeout_ms < 0 ? UINT64_MAX : es_monotonic_ms() + (uint64_t)timeout_ms;
    if (s->held)
        return 0;
    for (int i = 0; i < ES_SUB_CONFLICTS_MAX; i++) {
        int rc = try_hold(s, deadline, err);
        if (rc != ES_SUB_OVERTAKEN)
            return rc;
    }
    return es_system_contended(es_sub_name(s), err);
}

/* ---- by its holder ---- */

int esdb_subscription_claim(esdb_subscription *s, struct esdb_error *err) {
    if (s->claimed)
        return 0;
    return es_sub_carry_out(s, &(struct es_sub_change){.kind = ES_SUB_CLAIMED}, err);
}

/* Returns whether there is a user event in positions state.position .. position - 1. Remembers what was already
 * examined. */
static int passes_user(esdb_subscription *s, uint64_t position, bool *found, struct esdb_error *err) {
    struct esdb_query q;
    esdb_cursor *cursor;
    struct esdb_event e;
    uint64_t from = s->looked_until > s->state.position ? s->looked_until : s->state.position;
    *found = false;
    if (from >= position)
        return 0;
    esdb_query_init(&q);
    q.flags = ESDB_ALL;
    q.from_position = from;
    q.to_position = position - 1;
    q.limit = 1;
    int rc = esdb_cursor_resume(s->db, &q, NULL, 0, &cursor, err);
    if (rc < 0)
        return rc;
    rc = esdb_cursor_next(cursor, &e, NULL);
    *found = rc != ESDB_END; /* damage is skipped, too, since it was reported */
    if (rc == ESDB_END)
        s->looked_until = position;
    esdb_cursor_close(cursor);
    return 0;
}

static int must_hold(const esdb_subscription *s, struct esdb_error *err) {
    return s->held ? 0 : es_fail(err, ESDB_EUSAGE, "%s: not held by this process", s->name);
}

/* A scavenge can write a record for each of many streams. Not every later run should have to pass them again. */
#define LAZY_POSITIONS_MAX 4096

int esdb_subscription_save(esdb_subscription *s, uint64_t position, const struct esdb_subscription_counts *more,
                           unsigned flags, struct esdb_error *err) {
    int rc = must_hold(s, err);
    const bool is_near = position < s->state.position + LAZY_POSITIONS_MAX;
    if (rc == 0 && flags & ESDB_SAVE_LAZY && is_near && !s->has_warned) {
        bool found;
        rc = passes_user(s, position, &found, err);
        if (rc == 0 && !found)
            return 0;
    }
    if (rc < 0)
        return rc;
    struct esdb_span span = {.op = "checkpoint", .store = esdb_path(s->db), .name = es_sub_name(s)};
    esdb_span_start(&span);
    rc = es_sub_carry_out(
        s, &(struct es_sub_change){.kind = ES_SUB_CHECKPOINT, .position = position, .more = more, .flags = flags}, err);
    return esdb_span_end(&span, rc, ESDB_FIELDS(ES_COUNT("position", position)));
}

int esdb_subscription_drop(esdb_subscription *s, uint64_t position, const uint64_t *dropped, size_t count,
                           const struct esdb_subscription_counts *other, struct esdb_error *err) {
    struct esdb_subscription_counts more = other ? *other : (struct esdb_subscription_counts){0};
    struct es_sub_change c = {
        .kind = ES_SUB_DROPPED, .position = position, .more = &more, .dropped = dropped, .dropped_count = count};
    int rc = must_hold(s, err);
    more.dropped += count;
    return rc < 0 ? rc : es_sub_carry_out(s, &c, err);
}

/* ---- by any process ---- */

/* ESDB_END: it is there already. */
static int try_ack(esdb_subscription *s, uint64_t position, struct esdb_error *err) {
    uint64_t end;
    int rc = esdb_end_position(s->db, &end, err);
    if (rc == 0)
        rc = esdb_subscription_look(s, err);
    if (rc == 0)
        rc = es_sub_check_owner(s, err);
    if (rc < 0)
        return rc;
    if (position >= end)
        return es_fail(err, ESDB_ENOTFOUND, "%s: no event at position %llu yet; the next one is %llu", s->name,
                       (unsigned long long)position, (unsigned long long)end);
    struct esdb_subscription_info now;
    rc = esdb_subscription_info(s, &now, err);
    if (rc < 0)
        return rc;
    if (position + 1 == now.position)
        return ESDB_END;
    if (position + 1 < now.position)
        return es_fail(err, ESDB_ECONFLICT, "%s: already at %llu; use seek to move it back", s->name,
                       (unsigned long long)now.position);
    return es_sub_carry_out(s, &(struct es_sub_change){.kind = ES_SUB_ACKED, .position = position + 1}, err);
}

int esdb_subscription_ack(esdb_subscription *s, uint64_t position, struct esdb_error *err) {
    struct es_change_look look = {.db = s->db};
    int rc;
    do
        rc = try_ack(s, position, &look.why);
    while (es_needs_second_look(&look, &rc));
    return rc == ESDB_END ? 0 : es_pass_on(err, rc, &look.why);
}

/* Holds it temporarily. If a lease of another node seems to have expired, waits until that is certain. */
static int hold_shortly(esdb_subscription *s, struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc = hold_here(s, 0, &why);
    const uint64_t left_ms = rc == ESDB_EUNAVAILABLE ? es_sub_lease_left(s, s->part, &s->state) : 0;
    const struct es_wait wait = es_sub_lease_watch_begin(left_ms);
    bool goes_on = left_ms > 0 && !es_sub_lease_guess(s, &s->state);
    while (goes_on && rc == ESDB_EUNAVAILABLE) {
        goes_on = es_sub_lease_watch_goes_on(s, &wait);
        why = (struct esdb_error){0};
        rc = hold_here(s, es_monotonic_ms() + POLL_MS, &why);
    }
    return es_pass_on(err, rc, &why);
}

/* A seek or another selector voids the recorded answers: they also cover the events that the old selector has rejected. */
static int carry_out_voiding(esdb_subscription *s, const struct es_sub_change *c, struct esdb_error *err) {
    const uint64_t checkpoint = s->state.position;
    struct es_recorded_answers voided = {0};
    int rc = es_recorded_load(&voided, s, err);
    if (rc == 0)
        rc = es_sub_carry_out(s, c, err);
    if (rc == 0)
        es_repeats_warn_of_voiding(s, &voided, MAX(checkpoint, s->state.position),
                                   c->record ? c->record->selector : s->record.selector);
    es_recorded_release(&voided);
    return rc;
}

/* Holds it temporarily, or takes it over from its holder. */
static int intrude(esdb_subscription *s, struct es_sub_change *c, struct esdb_error *err) {
    bool held = s->held, forces = c->flags & ESDB_FORCE, holds_parts = false;
    struct esdb_error why = {0};
    int rc = forces ? hold_here(s, 0, &why) : hold_shortly(s, &why);
    c->frees = rc == 0 && !forces;
    if (c->frees && es_sub_is_divided(s)) {
        rc = es_sub_parts_hold(s, &why);
        holds_parts = rc == 0;
    }
    if (rc == ESDB_EUNAVAILABLE && forces)
        rc = esdb_subscription_look(s, err);
    else
        es_pass_on(err, rc, &why);
    if (rc == 0 && c->kind != ES_SUB_REMOVED)
        rc = es_sub_check_owner(s, err);
    if (rc == 0) {
        c->deposes = !held;
        rc = c->kind == ES_SUB_REMOVED ? es_sub_carry_out(s, c, err) : carry_out_voiding(s, c, err);
    }
    if (holds_parts)
        es_sub_parts_release(s, s->record.parts);
    if (!held && s->held)
        let_go(s);
    return rc;
}

int es_sub_check_start(esdb_subscription *s, uint64_t position, uint64_t *checked, struct esdb_error *err) {
    uint64_t end;
    int rc = esdb_end_position(s->db, &end, err);
    if (rc == 0 && position > end && (rc = es_sub_catch_up(s, err)) == 0)
        rc = esdb_end_position(s->db, &end, err);
    *checked = rc == 0 && position == 0 ? end : 0;
    if (rc < 0 || position <= end)
        return rc;
    return es_fail(err, ESDB_ENOTFOUND, "%s: position %llu does not exist yet; the next event will be %llu", s->name,
                   (unsigned long long)position, (unsigned long long)end);
}

int esdb_subscription_remove(esdb_subscription *s, unsigned flags, struct esdb_error *err) {
    int rc = intrude(s, &(struct es_sub_change){.kind = ES_SUB_REMOVED, .flags = flags}, err);
    return rc < 0 ? rc : es_parked_drop_all(s->db, es_sub_name(s), err);
}

/* ---- the selector ---- */

static bool uses_now(struct esdb_text program) {
    for (struct es_jq_words w = {.rest = program}; es_jq_words_next(&w);)
        if (es_jq_word_is(w.word, "now") && !es_jq_word_is(es_jq_words_peek(&w), ":"))
            return true;
    return false;
}

int es_sub_check_query(esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    esdb_cursor *cursor;
    struct esdb_query trial = *q;
    trial.flags = (trial.flags | ES_ALLOWS_MISTAKES) & ~(unsigned)ESDB_WITH_ARCHIVES;
    int rc = esdb_cursor_resume(db, &trial, NULL, 0, &cursor, err);
    if (rc < 0)
        return rc;
    esdb_cursor_close(cursor);
    es_warn_of_foreign_names(q);
    if ((rc = es_refuse_mistakes(q, err)) < 0)
        return rc;
    if (q->select.at && uses_now(q->select))
        es_hint("the condition uses 'now', but each event is tested only once, and one that does not match then is "
                "passed for good; to act on deadlines, run esdb-read with this condition periodically");
    return 0;
}

static int try_query(esdb *db, const struct esdb_query *q, struct es_sub_record *record, struct esdb_error *err) {
    int rc = es_sub_check_query(db, q, err);
    return rc < 0 ? rc : esdb_selector_write(q, &record->selector, err);
}

/* Carries out a change whose event also has this record. Takes over its selector. */
static int replace_record(esdb_subscription *s, struct es_sub_record record, struct es_sub_change c,
                          struct esdb_error *err) {
    c.record = &record;
    const int rc = intrude(s, &c, err);
    if (rc < 0) {
        free(record.selector);
        return rc;
    }
    free(s->record.selector);
    s->record = record;
    s->record.version = s->state.record;
    return 0;
}

/* Sets the selector of a copy of the subscription's record to that of `q`, or if that is NULL, to a copy of its own. */
static int give_selector(esdb_subscription *s, const struct esdb_query *q, struct es_sub_record *record,
                         struct esdb_error *err) {
    if (q)
        return try_query(s->db, q, record, err);
    record->selector = strdup(s->record.selector);
    return record->selector ? 0 : es_fail(err, -ENOMEM, "%s", s->name);
}

int esdb_subscription_change(esdb_subscription *s, const struct esdb_query *q, unsigned flags, struct esdb_error *err) {
    struct es_sub_record record = s->record;
    const int rc = give_selector(s, q, &record, err);
    return rc < 0 ? rc : replace_record(s, record, (struct es_sub_change){.kind = ES_SUB_CHANGED, .flags = flags}, err);
}

int es_sub_move(esdb_subscription *s, const struct esdb_query *q, uint64_t position, unsigned flags,
                struct esdb_error *err) {
    struct es_sub_change c = {.kind = ES_SUB_SOUGHT, .moves = true, .position = position, .flags = flags};
    int rc = es_sub_check_start(s, position, &c.checked, err);
    if (rc == 0)
        rc = es_parked_next_version(s->db, es_sub_name(s), &c.parked_before_seek, err);
    if (rc < 0)
        return rc;

    struct es_sub_record record = s->record;
    record.reads_archives = !s->is_of_fold && !((flags | (q ? q->flags : 0)) & ESDB_NO_ARCHIVE);
    if (!q && record.reads_archives == s->record.reads_archives)
        return intrude(s, &c, err);
    rc = give_selector(s, q, &record, err);
    return rc < 0 ? rc : replace_record(s, record, c, err);
}

int esdb_subscription_seek(esdb_subscription *s, uint64_t position, unsigned flags, struct esdb_error *err) {
    return es_sub_move(s, NULL, position, flags, err);
}

int es_sub_draft(esdb *db, struct esdb_text name, const struct esdb_query *q, const struct es_sub_record *record,
                 esdb_subscription **out, struct esdb_error *err) {
    esdb_subscription *s;
    if (record->parts > ES_SUB_PARTS_MAX)
        return es_fail(err, ESDB_EUSAGE, "a subscription can have at most %u partitions, not %u", ES_SUB_PARTS_MAX,
                       record->parts);
    int rc = open_bare(db, name, &s, err);
    if (rc < 0)
        return rc;
    rc = es_sub_load_state(s, 0, &s->state, err);
    if (rc == 0 && exists(&s->state))
        rc = es_fail(err, ESDB_ECONFLICT, "%s: subscription already exists", s->name);
    s->record = *record;
    s->record.created_us = es_clock_us();
    s->is_of_fold = record->owner == ES_SUB_OWNER_PROJECTION;
    s->record.reads_archives = !s->is_of_fold && !(q->flags & ESDB_NO_ARCHIVE);
    if (rc == 0)
        rc = es_sub_check_start(s, record->start, &s->record.checked, err);
    if (rc == 0)
        rc = try_query(db, q, &s->record, err);
    if (rc < 0) {
        esdb_subscription_close(s);
        return rc;
    }
    *out = s;
    return 0;
}

int es_sub_create(esdb *db, struct esdb_text name, const struct esdb_query *q, const struct es_sub_record *record,
                  esdb_subscription **out, struct esdb_error *err) {
    esdb_subscription *s = NULL;
    int rc = es_sub_draft(db, name, q, record, &s, err);
    if (!s)
        return rc;
    struct es_sub_state next = {
        .kind = ES_SUB_CREATED, .position = record->start, .checked = s->record.checked, .epoch = s->state.epoch};
    rc = es_sub_write_state(s, &next, &s->record, NULL, err);
    bool is_overtaken = rc == ES_SUB_OVERTAKEN;
    if (rc >= 0)
        rc = es_sub_catch_up(s, err);
    if (rc == 0 && is_overtaken)
        rc = es_fail(err, ESDB_ECONFLICT, "%s: was created by another process at the same time", s->name);
    if (rc < 0) {
        esdb_subscription_close(s);
        return rc;
    }
    *out = s;
    return 0;
}

int esdb_subscription_create(esdb *db, struct esdb_text name, const struct esdb_query *q, uint64_t start,
                             uint32_t parts, bool group, esdb_subscription **out, struct esdb_error *err) {
    struct es_sub_record record = {.start = start, .parts = parts, .group = group, .owner = ES_SUB_OWNER_CONSUMER};
    struct es_change_look look = {.db = db};
    int rc;
    do
        rc = es_sub_create(db, name, q, &record, out, &look.why);
    while (es_needs_second_look(&look, &rc));
    return es_pass_on(err, rc, &look.why);
}

int es_sub_create_projection(esdb *db, struct esdb_text name, const struct esdb_query *q, esdb_subscription **out,
                             struct esdb_error *err) {
    return es_sub_create(db, name, q, &(struct es_sub_record){.owner = ES_SUB_OWNER_PROJECTION}, out, err);
}
