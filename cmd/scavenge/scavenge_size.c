/* scavenge_size.c: applies the size limits. What a removal gains is known only after compaction, so a run that compacts goes on
 * in rounds until the store fits: measure, plan, archive, truncate, compact. Each round is an ordinary scavenge, which may be
 * interrupted like any other. */
#include <inttypes.h>

#include "cmd/scavenge/scavenge.h"
#include "libcore/base/each.h"
#include "libcore/os/calls.h"
#include "libcore/retention/plan_archives.h"
#include "libcore/retention/size_limit.h"

#define ROUNDS_MAX 32 /* each gains most of what is missing, so only appends can outlast them */

/* An idle round removes no events: it only closes a segment, or reclaims what another scavenge has truncated. A run may need several,
 * because truncations make the new active segment reserve space. If that keeps coming back, it is due to steady appends, and those
 * must not keep a run from ever removing events. */
#define PATIENT_ROUNDS 4
#define IDLE_ROUNDS_MAX (PATIENT_ROUNDS + 2) /* in a row */

#define OVER_LIMIT "the store takes %" PRIu64 " bytes, more than its size limit of %" PRIu64

static void show_obstacle(const struct es_size_obstacle *o, uint64_t size) {
    if (o->cause == ES_SIZE_HELD)
        cmd_message("%s: " OVER_LIMIT ", which cannot be reached while snapshots or subscriptions keep events",
                    o->pattern, size, o->max_size);
    else if (o->cause == ES_SIZE_UNNAMED)
        cmd_message("%s: " OVER_LIMIT "; to reach it, run esdb-scavenge without naming streams", o->pattern, size,
                    o->max_size);
    else
        cmd_message("%s: " OVER_LIMIT ". No events are removed for it, because about %" PRIu64
                    " bytes would remain without them all: %" PRIu64 " of other or deleted streams, and %" PRIu64
                    " of the store's own records and files. Raise the limit, let it match more streams, or give "
                    "snapshots a policy for '$snapshot:*'",
                    o->pattern, size, o->max_size, o->rest, o->others, o->rest - o->others);
}

int cmd_show_size_obstacles(esdb *db, const struct es_size_outcome *outcome) {
    struct esdb_error err = {0};
    uint64_t size = 0;
    const int rc = outcome->obstacles.len > 0 ? es_size_measure(db, &size, &err) : 0;
    int status = cmd_report(rc, &err);
    for (ES_EACH(es_size_obstacle, o, outcome->obstacles))
        if (size > o->max_size) {
            show_obstacle(o, size);
            status = ES_EXIT_INCOMPLETE;
        }
    return status;
}

static int find_settled_state(esdb *db, struct es_size_state *state, struct esdb_error *err) {
    es_size_settle(db);
    return es_size_state(db, 0, state, err);
}

/* Returns an exit status, after a message with this reason if the store exceeds a limit. */
static int check_size(esdb *db, const char *reason) {
    struct esdb_error err = {0};
    struct es_size_state state;
    const int rc = find_settled_state(db, &state, &err);
    if (rc != 0 || state.size <= state.max_size)
        return cmd_report(rc, &err);
    cmd_message(OVER_LIMIT "%s", state.size, state.max_size, reason);
    return ES_EXIT_INCOMPLETE;
}

static bool is_over_limit(esdb *db) {
    struct es_size_state state;
    return find_settled_state(db, &state, NULL) != 0 || state.size > state.max_size;
}

/* Removing events helps a full disk. After other failures, what is hidden may never be reclaimed. */
static bool may_continue(const struct cmd_compactions *c) {
    return c->rc == 0 || c->rc == ESDB_EINCOMPLETE || es_is_full(c->rc);
}

static enum es_size_step step_of(unsigned idle_rounds, const struct cmd_compactions *c) {
    if (es_is_full(c->rc))
        return ES_SIZE_STEP_ON_FULL_DISK;
    return idle_rounds < PATIENT_ROUNDS ? ES_SIZE_STEP : ES_SIZE_STEP_AMID_APPENDS;
}

/* Returns an exit status. Sets *outcome, and *removes if the plan removes events. */
static int run_round(esdb *db, const struct cmd_scavenge_request *q, enum es_size_step step, struct cmd_compactions *c,
                     struct es_size_outcome *outcome, bool *removes) {
    struct esdb_error err = {0};
    esdb_plan *p;
    size_t count;
    bool has_failed = false;
    int status = 0;
    const int rc = es_size_plan_step(db, &q->r, step, &p, outcome, &err);
    if (rc != 0)
        return cmd_report(rc, &err);
    const struct esdb_cut *cuts = esdb_plan_cuts(p, &count);
    for (size_t i = 0; i < count; i++)
        *removes |= cuts[i].before > cuts[i].from;
    if (count > 0) {
        cmd_measure_cuts(db, q, p);
        status = cmd_carry_out(db, q, p, &has_failed);
    }
    if (es_plan_lacks_location(p)) /* further rounds would fail in the same way */
        outcome->is_reachable = false;
    esdb_plan_close(p);
    if (!has_failed && (*removes || outcome->is_reachable))
        cmd_compact(db, q, false, c);
    return status;
}

int cmd_shrink_to_size(esdb *db, const struct cmd_scavenge_request *q, struct cmd_compactions *c) {
    unsigned idle_rounds = 0, idle_in_a_row = 0;
    for (unsigned round = 0; round < ROUNDS_MAX && idle_in_a_row < IDLE_ROUNDS_MAX && may_continue(c); round++) {
        struct es_size_outcome outcome = {0};
        bool removes = false;
        int status = run_round(db, q, step_of(idle_rounds, c), c, &outcome, &removes);
        const bool is_last = !outcome.is_reachable;
        if (is_last && (status == 0 || status == ES_EXIT_INCOMPLETE)) {
            const int missed = cmd_show_size_obstacles(db, &outcome);
            status = missed ? missed : status;
        }
        es_buffer_release(&outcome.obstacles);
        if (is_last || (status != 0 && status != ES_EXIT_INCOMPLETE))
            return status;
        idle_rounds += !removes;
        idle_in_a_row = removes ? 0 : idle_in_a_row + 1;
    }
    if (c->rc != 0 && c->rc != ESDB_EINCOMPLETE)
        return check_size(db, ", because the log could not be compacted");
    return check_size(db, ", because it grows as fast as space is reclaimed; run esdb-scavenge again");
}

int cmd_check_applied_size(esdb *db, const struct cmd_scavenge_request *q, struct cmd_compactions *c) {
    struct esdb_error err = {0};
    if (!may_continue(c) || !is_over_limit(db))
        return 0;
    const int rc = es_size_close_segment(db, &err); /* the plan may have counted on that */
    if (rc != 0)
        return cmd_report(rc, &err);
    cmd_compact(db, q, false, c);
    return check_size(db, ", since the plan does not remove enough; make a new one, or run esdb-scavenge without one");
}
