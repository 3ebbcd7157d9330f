#include "libcore/append/flat_combining.h"

#include <limits.h>
#include <string.h>

#include "libcore/append/append.h"
#include "libcore/base/wait.h"
#include "libcore/batch/parts.h"
#include "libcore/index/live.h"
#include "libcore/log/lock.h"
#include "libcore/log/moved.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"

#define ABSENT_ROUNDS 4u /* after which another combiner becomes the preferred one */
#define SLICE_MS 20      /* after which the combiner may have died */
#define GRACE_MS 200     /* plus the lock time-out, for a combiner that writes: "unknown" is a poor result */

/* ---- the combiner ---- */

/* A request that is a part of the combiner's batch. */
struct taken {
    struct fmt_request *request;
    uint64_t check; /* of the copied body */
};

static bool any_made(const struct fmt_requests *shared) {
    for (unsigned i = 0; i < FMT_REQUESTS / 64; i++)
        if (shared->made[i] != 0)
            return true;
    return false;
}

/* Copies a request into the batch, and checks only the copy, which no other process can change. */
static bool copy(const esdb *db, struct taken *t) {
    const struct es_requests *q = db->requests;
    unsigned char body[FMT_REQUEST_ROOM];
    uint32_t len = t->request->len;
    uint64_t generation = t->request->generation;
    if (generation != es_head_generation(db) || len > sizeof body)
        return false;
    memcpy(body, t->request->body, len);
    t->check = fmt_request_check(generation, body, len);
    return t->check == t->request->check && es_request_decode(body, len, q->one) && es_batch_merge(q->batch, q->one);
}

static void answer(struct es_requests *q, struct fmt_request *r, struct fmt_answer a) {
    if (r != q->own)
        q->answered |= r->wake_bits;
    a.check = fmt_answer_check(&a);
    r->answer = a;
    r->state = FMT_REQUEST_ANSWERED;
}

/* Answers that nothing was written: the writer learns the reason when it appends alone. */
static void refuse(struct es_requests *q, struct fmt_request *r, uint64_t check) {
    answer(q, r, (struct fmt_answer){.request = check, .outcome = FMT_REQUEST_REFUSED});
}

/* Answers that something may have been written: the writer checks. */
static void leave_open(struct es_requests *q, struct fmt_request *r) {
    answer(q, r, (struct fmt_answer){0});
}

/* Takes a request; append lock held. Changes its state first, so that its writer can no longer withdraw it. Events of a
 * dead writer must not appear later. */
static bool take(esdb *db, struct taken *t) {
    assert(db->holds_append);
    uint32_t waits = FMT_REQUEST_WAITS;
    if (!atomic_compare_exchange_strong(&t->request->state, &waits, FMT_REQUEST_TAKEN))
        return false;
    if (es_request_has_owner(db->requests, t->request) && copy(db, t))
        return true;
    refuse(db->requests, t->request, t->request->check);
    return false;
}

/* Makes the pending requests the parts of the batch. Returns their number. */
static uint32_t take_all(esdb *db, struct taken taken[FMT_REQUESTS]) {
    struct fmt_requests *shared = db->requests->shared;
    uint64_t pending[FMT_REQUESTS / 64];
    uint32_t count = 0;
    esdb_batch_clear(db->requests->batch);
    shared->round++;
    /* All at once: answering one request of the next round would wake everybody who waits for that round. */
    for (unsigned i = 0; i < FMT_REQUESTS / 64; i++)
        pending[i] = atomic_exchange(&shared->made[i], 0);
    for (unsigned i = 0; i < FMT_REQUESTS / 64; i++)
        for (uint64_t made = pending[i]; made != 0; made &= made - 1) {
            taken[count].request = &shared->request[i * 64 + (unsigned)__builtin_ctzll(made)];
            count += take(db, &taken[count]);
        }
    assert(count == es_batch_parts(db->requests->batch));
    return count;
}

/* Answers with the verdict on a part. The log ends at *m, after the admitted parts. */
static void tell(const esdb *db, const struct taken *t, const struct es_part *p, const struct fmt_mark *m) {
    struct fmt_answer a = {.request = t->check,
                           .generation = es_head_generation(db),
                           .index = m->index,
                           .segment = m->segment,
                           .first_position = m->end_position - esdb_batch_count(db->requests->batch) + p->first,
                           .last_epoch_us = m->last_epoch_us,
                           .outcome = p->verdict == ES_PART_ADMITTED ? FMT_REQUEST_WRITTEN : FMT_REQUEST_CONFLICT};
    for (uint32_t i = 0; i < p->streams; i++) {
        a.current[i] = p->stream[i].current;
        a.exists |= (uint32_t)p->stream[i].exists << i;
    }
    answer(db->requests, t->request, a);
}

/* Writes all requests as one frame; append lock held. If that fails, conflicts do not count either: their cause may be
 * an earlier part. */
static void combine(esdb *db) {
    assert(db->holds_append && db->requests);
    struct es_requests *q = db->requests;
    struct taken taken[FMT_REQUESTS];
    struct es_tail tail = {0};
    struct esdb_receipt receipt;
    uint32_t count = take_all(db, taken);
    int rc = count > 0 ? es_append_locked(db, q->batch, 0, &tail, &receipt, NULL) : 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct es_part *p = es_batch_part_at(q->batch, i);
        if (rc == ESDB_EUNKNOWN && p->verdict == ES_PART_ADMITTED)
            leave_open(q, taken[i].request);
        else if (rc < 0 || p->verdict == ES_PART_ALONE)
            refuse(q, taken[i].request, taken[i].check);
        else
            tell(db, &taken[i], p, &tail.mark);
    }
}

static bool is_answered(const esdb *db) {
    uint32_t state = db->requests->own->state;
    return state != FMT_REQUEST_WAITS && state != FMT_REQUEST_TAKEN;
}

/* Writes all requests; with the append lock, the own one is answered. */
static int serve(esdb *db, struct esdb_error *err) {
    struct es_requests *q = db->requests;
    q->has_turn = true;
    int rc = es_lock_append_unless(db, is_answered, err);
    if (rc != 0)
        return rc;
    if (q->own->state == FMT_REQUEST_TAKEN) /* by a combiner that died */
        leave_open(q, q->own);
    es_live_map_early(db);
    combine(db);
    if (q->own->state == FMT_REQUEST_WAITS)
        refuse(q, q->own, q->check);
    es_unlock_append(db);
    return 0;
}

/* ---- whose turn it is ----
 *
 * A process that combined a moment ago does it several times as fast as another: the index is in its caches and page
 * tables. So it wakes only one sleeper, who wakes the others, and keeps the turn until that is done. If its caller has
 * the next append by then, it goes on; if it comes a little later, it takes the turn back. Two combiners at a time do no
 * harm, since they write under the append lock. tests/model/relay.pml checks that no wake-up is lost.
 *
 * If each combiner simply woke everybody and gave up its turn, 64 writers would be about 30 % slower. */

static uint32_t own_turn(const struct es_requests *q) {
    return (uint32_t)(q->own - q->shared->request) + 1;
}

/* late: the process whose turn it is may have died. */
static bool takes_turn(struct es_requests *q, bool late) {
    uint32_t own = own_turn(q), holder = q->shared->combiner;
    if (late || q->shared->preferred == own) {
        q->shared->combiner = own;
        return true;
    }
    return (holder == 0 || holder == (own | FMT_COMBINER_AWAY)) &&
           atomic_compare_exchange_strong(&q->shared->combiner, &holder, own);
}

/* Does what a combiner has left to do, if anything. */
static void relay(struct fmt_requests *shared) {
    uint32_t bits = shared->to_wake ? atomic_exchange(&shared->to_wake, 0) : 0;
    if (bits == 0)
        return;
    if (bits != FMT_WAKE_NOBODY)
        es_futex_wake(&shared->wake, INT_MAX, bits);
    uint32_t holder = shared->combiner;
    if (!(holder & FMT_COMBINER_AWAY) || !atomic_compare_exchange_strong(&shared->combiner, &holder, 0))
        return;
    shared->wake++;
    if (any_made(shared))
        es_futex_wake(&shared->wake, 1, UINT32_MAX);
}

void es_combine_finish(esdb *db) {
    struct es_requests *q = db->requests;
    if (!q || !q->has_turn)
        return;
    struct fmt_requests *shared = q->shared;
    uint32_t holder = own_turn(q), bits = q->answered;
    q->has_turn = false;
    q->answered = 0;
    if (shared->preferred == own_turn(q) || shared->round - shared->preferred_round > ABSENT_ROUNDS) {
        shared->preferred = own_turn(q);
        shared->preferred_round = shared->round;
    }
    atomic_compare_exchange_strong(&shared->combiner, &holder, own_turn(q) | FMT_COMBINER_AWAY);
    shared->to_wake |= bits | FMT_WAKE_NOBODY;
    shared->wake++;
    if (bits == 0 || es_futex_wake(&shared->wake, 1, bits) == 0)
        relay(shared);
}

/* ---- requests ---- */

bool es_combine_wanted(const esdb *db, const esdb_batch *b, unsigned flags) {
    return db->requests && db->head && (flags & ~(unsigned)ESDB_NO_SEAL) == 0 && !b->keeps &&
           es_request_size(b) <= FMT_REQUEST_ROOM && es_batch_may_share(b);
}

/* Publishes the request. Returns the bit with which to sleep: those who are served together mostly have the same. */
static uint32_t ask(esdb *db, const esdb_batch *b) {
    struct es_requests *q = db->requests;
    struct fmt_request *r = q->own;
    size_t number = (size_t)(r - q->shared->request);
    uint64_t generation = es_head_generation(db);
    q->len = (uint32_t)es_request_size(b);
    assert(q->len <= FMT_REQUEST_ROOM);
    es_request_encode(b, r->body);
    r->len = q->len;
    r->generation = generation;
    r->check = q->check = fmt_request_check(generation, r->body, q->len);
    uint32_t bit = 1u << (q->shared->round % FMT_WAKE_BITS);
    r->wake_bits = bit;
    r->state = FMT_REQUEST_WAITS;
    atomic_fetch_or(&q->shared->made[number / 64], 1ull << (number % 64));
    return bit;
}

int es_combine_unknown(const esdb *db, struct esdb_error *err) {
    if (err)
        *err = (struct esdb_error){0};
    return es_fail(
        err, ESDB_EUNKNOWN,
        "%s: the process that was appending this event for others has stopped or died: whether it was stored is "
        "unknown",
        db->path);
}

/* Withdraws the own request, because the append lock was not available. Returns 0 if it was answered after all. */
static int withdraw(esdb *db, int rc, struct esdb_error *err) {
    assert(!db->holds_append);
    uint32_t state = FMT_REQUEST_WAITS;
    bool is_withdrawn = atomic_compare_exchange_strong(&db->requests->own->state, &state, FMT_REQUEST_NONE);
    es_combine_finish(db);
    if (is_withdrawn)
        return rc;
    const struct es_wait wait = {.began_ms = es_monotonic_ms(),
                                 .limit_ms = GRACE_MS + (uint64_t)db->lock_timeout_ms,
                                 .grace_ms = GRACE_MS,
                                 .is_fixed = true};
    while (!is_answered(db) && es_wait_goes_on(&wait, "%s: another process is still writing these events", db->path))
        es_sleep_ms(1);
    if (!is_answered(db)) {
        es_combine_leave(db); /* the combiner that took it may resume some day, and answer */
        return es_combine_unknown(db, err);
    }
    if (err)
        *err = (struct esdb_error){0};
    return 0;
}

/* Waits until the own request is answered, by another process or this one. */
static int await_answer(esdb *db, uint32_t bit, uint64_t begin, struct esdb_error *err) {
    struct fmt_requests *shared = db->requests->shared;
    for (bool has_slept = false;; has_slept = true) {
        uint32_t wake = shared->wake;
        if (is_answered(db))
            return 0;
        bool late = has_slept && es_monotonic_ms() - begin >= SLICE_MS;
        if (takes_turn(db->requests, late)) {
            int rc = serve(db, err);
            return rc < 0 ? withdraw(db, rc, err) : 0;
        }
        es_futex_wait(&shared->wake, wake, bit, SLICE_MS);
        relay(shared);
    }
}

/* Returns whether the mapped files can be written to, which a full btrfs may prevent. */
static bool has_space(esdb *db) {
    struct es_requests *q = db->requests;
    if (!db->is_on_btrfs)
        return true;
    return es_claim_mappings(db, NULL) == 0 && es_claim_pages_if_scarce(q->fd, q->shared, sizeof *q->shared) == 0;
}

int es_combine(esdb *db, const esdb_batch *b, struct fmt_answer *out, struct esdb_error *err) {
    assert(db->requests && !db->holds_append);
    uint64_t now = es_monotonic_ms();
    if (now - db->requests->asked_ms >=
        SLICE_MS) /* else the combiner looks, and refuses a request of another head page */
        es_head_look_again(db);
    db->requests->asked_ms = now;
    if (!db->head || es_check_place(db, NULL) < 0) /* another process may still have the old place open */
        return ES_COMBINED_NOT;
    if (!has_space(db))
        return ES_COMBINED_NOT;
    int rc = await_answer(db, ask(db, b), now, err);
    struct es_requests *q = db->requests;
    if (!q)
        return rc;
    *out = q->own->answer;
    memset(q->own->body, 0, q->len); /* events stay in the log and nowhere else */
    if (rc < 0)
        return rc;
    if (out->request != q->check || out->check != fmt_answer_check(out))
        return ES_COMBINED_MAYBE;
    return out->outcome == FMT_REQUEST_REFUSED ? ES_COMBINED_NOT : 0;
}
