#include "libcore/retention/size_plan.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "format/text/compare.h"
#include "libcore/append/roll.h"
#include "libcore/base/each.h"
#include "libcore/log/lock.h"
#include "libcore/os/calls.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/needs.h"
#include "libcore/retention/retention.h"
#include "libcore/retention/size_gains.h"
#include "libcore/retention/size_limit.h"

#define MARGIN (16 << 10) /* files take whole blocks */
#define DAEMON_ROOM (256u << 10)
#define NEGLIGIBLE_SHARE 256u /* less than 1/NEGLIGIBLE_SHARE of a limit is not worth another segment */
#define STEP_MIN 2048u
#define MARKS 16384u /* for the whole log */

enum mode {
    AT_ONCE,
    IN_STEPS,
    ON_FULL_DISK /* in steps, without room to write what remains of a segment */
};

/* The work for one limit. */
struct sizing {
    esdb *db;
    const struct esdb_retention *r;
    enum mode mode;
    bool is_patient; /* first takes the gains that cost no events */
    esdb_plan *plan;
    struct es_size_outcome *out;
    uint64_t size;
    int64_t spare; /* the part of it that closing the active segment frees */
    const struct esdb_size_limit *limit;
    int64_t need;          /* bytes to be gained */
    esdb_plan *candidates; /* owned; all that the streams could lose */
    struct es_size_gains gains;
};

/* ---- lists of cuts ---- */

static int by_stream(const void *a, const void *b) {
    return fmt_text_compare(((const struct esdb_cut *)a)->stream_id, ((const struct esdb_cut *)b)->stream_id);
}

static void join_cut(struct esdb_cut *into, const struct esdb_cut *other) {
    const uint64_t from = MAX(into->from, other->from), before = MAX(into->before, other->before);
    if (other->wanted > into->wanted)
        *into = *other;
    into->from = from;
    into->before = before;
    if (into->before == into->wanted)
        into->held = ESDB_HELD_NOT;
}

/* Adds cuts to the plan, which keeps one for each stream. Releases the list. */
static int join_cuts(esdb_plan *plan, struct es_buffer *list) {
    struct esdb_plan joined = {0};
    int rc = es_buffer_add(list, plan->cuts.at, plan->cuts.len);
    struct esdb_cut *cuts = (struct esdb_cut *)(void *)list->at;
    const size_t count = list->len / sizeof *cuts;
    if (count > 0)
        qsort(cuts, count, sizeof *cuts, by_stream);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        if (i + 1 < count && by_stream(&cuts[i], &cuts[i + 1]) == 0)
            join_cut(&cuts[i + 1], &cuts[i]);
        else
            rc = es_plan_add(&joined, &cuts[i]);
    }
    es_buffer_release(list);
    es_buffer_release(rc == 0 ? &plan->cuts : &joined.cuts);
    es_buffer_release(rc == 0 ? &plan->names : &joined.names);
    if (rc < 0)
        return rc;
    plan->cuts = joined.cuts;
    plan->names = joined.names;
    plan->by_size = true;
    es_plan_complete(plan);
    return 0;
}

/* ---- what can be gained ---- */

static int by_name(const void *a, const void *b) {
    return fmt_text_compare(((const struct es_size_stream *)a)->name, ((const struct es_size_stream *)b)->name);
}

/* What the plan removes already counts as hidden. */
static int list_streams(struct sizing *s) {
    size_t count, planned_count;
    const struct esdb_cut *cuts = esdb_plan_cuts(s->candidates, &count);
    const struct esdb_cut *planned = esdb_plan_cuts(s->plan, &planned_count);
    struct es_size_stream *all = calloc(count + planned_count + 1, sizeof *all);
    if (!all)
        return -ENOMEM;
    for (size_t i = 0; i < count; i++) {
        all[i].name = cuts[i].stream_id;
        /* Deleted events before the first visible one go only together with it. */
        all[i].before[ES_TIER_FREE] = cuts[i].before > cuts[i].from ? cuts[i].before : 0;
        all[i].before[ES_TIER_HELD] = cuts[i].wanted;
    }
    qsort(all, count, sizeof *all, by_name);
    size_t total = count;
    for (size_t i = 0; i < planned_count; i++) {
        const struct es_size_stream key = {.name = planned[i].stream_id};
        struct es_size_stream *found = bsearch(&key, all, count, sizeof *all, by_name);
        if (!found) {
            found = &all[total++];
            *found = key;
        }
        found->before[ES_TIER_HIDDEN] = planned[i].before > planned[i].from ? planned[i].before : 0;
    }
    qsort(all, total, sizeof *all, by_name);
    s->gains.streams = all;
    s->gains.stream_count = total;
    return 0;
}

/* Going a little below the limit spares another rewrite of the same segment if the estimate is off, or appends continue. */
static int64_t slack_of(const struct sizing *s) {
    return (int64_t)MIN(s->db->settings.user.segment_size / 2, s->limit->max_size / 16);
}

/* A run for other streams has nothing to do with the limit. */
static bool concerns_named_streams(const struct sizing *s) {
    for (ES_EACH(esdb_cut, cut, s->candidates->cuts))
        if (es_retention_names(s->r, cut->stream_id))
            return true;
    return s->r->stream_count == 0;
}

/* The scan looks for hidden events after the candidates were found, and the size was measured before both. So whatever
 * another node truncates meanwhile counts as a gain, and no further events are removed for it. */
static int find_gains(struct sizing *s, struct esdb_error *err) {
    const bool reads_all = s->mode == AT_ONCE || s->plan->cuts.len > 0;
    s->gains.step = MAX(STEP_MIN, s->size / MARKS);
    s->gains.enough = reads_all ? INT64_MAX : s->need + 2 * slack_of(s);
    const int rc = list_streams(s);
    return rc == 0 ? es_size_gains_scan(s->db, &s->gains, err) : rc;
}

/* ---- choosing a position ---- */

static const struct es_size_mark *marks_of(const struct sizing *s, size_t *count) {
    *count = s->gains.marks.len / sizeof(struct es_size_mark);
    return (const struct es_size_mark *)(const void *)s->gains.marks.at;
}

/* The marks that a choice can use. */
struct reach {
    const struct es_size_mark *marks;
    size_t count;
    enum es_size_tier tier;
    int64_t base; /* gained wherever the streams are cut */
};

static struct reach reach_of(const struct sizing *s, enum es_size_tier tier, bool rolls) {
    struct reach r = {.tier = tier};
    r.marks = marks_of(s, &r.count);
    if (!rolls)
        r.count = s->gains.sealed_marks;
    r.base = r.marks[r.count - 1].gain[ES_TIER_HIDDEN] + (rolls ? s->spare : 0);
    return r;
}

static int64_t gain_at(const struct reach *r, size_t i) {
    return r->base + r->marks[i].gain[r->tier] - r->marks[i].gain[ES_TIER_HIDDEN];
}

static int64_t best_gain(const struct reach *r) {
    int64_t best = gain_at(r, 0);
    for (size_t i = 1; i < r->count; i++)
        best = MAX(best, gain_at(r, i));
    return best;
}

/* Returns the first position with that gain, which must be possible. */
static uint64_t position_for(const struct reach *r, int64_t gain, bool takes_whole_segments) {
    size_t i = 0;
    while (gain_at(r, i) < gain)
        i++;
    while (takes_whole_segments && i + 1 < r->count && !r->marks[i].ends_segment)
        i++;
    assert(i < r->count);
    return r->marks[i].position;
}

/* The error of an estimate grows with its size, so a long way is taken in steps. The slack never empties the streams. */
static int64_t aim_of(const struct sizing *s, const struct reach *r, bool may_step) {
    if (s->is_patient && r->base >= s->need) /* the slack is not worth further truncations */
        return s->need;
    if (may_step && s->need > 2 * (int64_t)s->db->settings.user.segment_size)
        return s->need - s->need / 4;
    return s->need + MIN(slack_of(s), (best_gain(r) - s->need) / 2);
}

/* ---- cutting ---- */

/* Lists the cuts of the named streams before a position. *is_partial: one that is not named has a cut too. */
static int list_cuts(const struct sizing *s, uint64_t position, bool shows_holds, struct es_buffer *list,
                     bool *is_partial, struct esdb_error *err) {
    list->len = 0;
    for (ES_EACH(esdb_cut, candidate, s->candidates->cuts)) {
        struct esdb_cut cut = *candidate;
        int64_t last;
        const int rc = es_stream_version_before(s->db, cut.stream_id, position, &last, err);
        if (rc < 0)
            return rc;
        cut.wanted = MIN((uint64_t)(last + 1), shows_holds ? cut.wanted : cut.before);
        if (cut.wanted <= cut.from)
            continue;
        cut.before = MIN(cut.before, cut.wanted);
        if (cut.before == cut.wanted)
            cut.held = ESDB_HELD_NOT;
        if (es_retention_names(s->r, cut.stream_id))
            es_buffer_add(list, &cut, sizeof cut);
        else
            *is_partial = true;
    }
    return list->failed ? -ENOMEM : 0;
}

static int add_obstacle(const struct sizing *s, struct es_size_obstacle o) {
    o.max_size = s->limit->max_size;
    snprintf(o.pattern, sizeof o.pattern, "%.*s", (int)s->limit->pattern.len, s->limit->pattern.at);
    return es_buffer_add(&s->out->obstacles, &o, sizeof o);
}

/* A few held events, such as those of a quiet stream, cost the other streams too little for a warning every night. */
static int warn_of_holder(const struct sizing *s, const struct reach *r, struct esdb_error *err) {
    const uint64_t position = position_for(r, s->need, false);
    const struct es_size_mark *mark = r->marks;
    while (mark->position < position)
        mark++;
    const int64_t held = mark->gain[ES_TIER_HELD] - mark->gain[ES_TIER_FREE];
    return held > (int64_t)(s->limit->max_size / 16) ? es_needs_warn_of_holder(s->db, s->candidates, position, err) : 0;
}

/* Named streams lose only their share, so that they do not pay for the others. */
static int cut_to_limit(struct sizing *s, const struct reach *r, bool rolls, struct es_buffer *list,
                        struct esdb_error *err) {
    const bool is_full = s->mode == ON_FULL_DISK;
    const int64_t aim = rolls && s->spare >= s->need ? s->need : aim_of(s, r, false);
    bool is_partial = false;
    int rc = list_cuts(s, position_for(r, aim, is_full), false, list, &is_partial, err);
    if (rc < 0 || is_partial)
        return rc < 0 ? rc : add_obstacle(s, (struct es_size_obstacle){.cause = ES_SIZE_UNNAMED});
    rc = warn_of_holder(s, r, err);
    if (rc < 0)
        return rc;
    s->out->is_reachable = true;
    s->out->seals = rolls;
    if (s->mode == AT_ONCE)
        return 0;
    if (rolls && !is_full) { /* what that gains is measured before any event goes */
        list->len = 0;
        return 0;
    }
    return list_cuts(s, position_for(r, aim_of(s, r, true), is_full), false, list, &is_partial, err);
}

static bool is_worth_sealing(const struct sizing *s) {
    return s->is_patient && s->spare > (int64_t)MAX(MARGIN, s->limit->max_size / NEGLIGIBLE_SHARE);
}

static int choose_cuts(struct sizing *s, struct es_buffer *list, struct esdb_error *err) {
    const struct reach sealed = reach_of(s, ES_TIER_FREE, false), whole = reach_of(s, ES_TIER_FREE, true);
    const struct reach all = reach_of(s, ES_TIER_HELD, true);
    bool is_partial = false;
    const bool can_reach = best_gain(&whole) >= s->need;
    if (best_gain(&sealed) >= s->need && !(can_reach && is_worth_sealing(s)))
        return cut_to_limit(s, &sealed, false, list, err);
    if (can_reach)
        return cut_to_limit(s, &whole, true, list, err);
    if (best_gain(&all) < s->need) {
        const uint64_t rest = s->size - MIN(s->size, (uint64_t)MAX(best_gain(&all), 0));
        return add_obstacle(
            s, (struct es_size_obstacle){.cause = ES_SIZE_REST, .rest = rest, .others = MIN(rest, s->gains.others)});
    }
    const int rc = list_cuts(s, position_for(&all, s->need, false), true, list, &is_partial, err);
    return rc < 0 ? rc : add_obstacle(s, (struct es_size_obstacle){.cause = ES_SIZE_HELD});
}

/* The daemon of a node writes indexes and makes room in the active segment by itself, also right after a scavenge has measured. */
static uint64_t size_to_keep(const esdb *db, const struct esdb_size_limit *limit) {
    return limit->max_size - (db->settings.replicated ? MIN(limit->max_size / 32, DAEMON_ROOM) : 0);
}

/* `patterns`: of this limit, and of those that are not larger. */
static int plan_limit(struct sizing s, const struct esdb_text *patterns, size_t count, struct esdb_error *err) {
    struct es_buffer list = {0};
    s.need = (int64_t)(s.size - size_to_keep(s.db, s.limit)) + MARGIN;
    int rc = es_plan_make_for_size(s.db, s.r, patterns, count, &s.candidates, err);
    if (rc == 0 && concerns_named_streams(&s)) {
        rc = find_gains(&s, err);
        if (rc == 0)
            rc = choose_cuts(&s, &list, err);
    }
    if (rc == 0 && (list.len > 0 || s.out->is_reachable))
        rc = join_cuts(s.plan, &list);
    es_buffer_release(&list);
    es_buffer_release(&s.gains.marks);
    free(s.gains.streams);
    esdb_plan_close(s.candidates);
    return rc;
}

/* ---- all limits ---- */

static int by_size(const void *a, const void *b) {
    const struct esdb_size_limit *x = a, *y = b;
    if (x->max_size != y->max_size)
        return x->max_size < y->max_size ? -1 : 1;
    return fmt_text_compare(x->pattern, y->pattern);
}

/* Other processes may enlarge or close the active segment at any time, so its spare room is looked at before and after. One that they
 * have closed already keeps its large live index until it is sealed, which they cannot do while the compaction lock is held here. */
static int measure(struct sizing *s, struct esdb_error *err) {
    s->spare = INT64_MIN;
    int rc = es_size_raise_spare(s->db, &s->spare, err);
    if (s->db->holds_compaction && s->mode != ON_FULL_DISK)
        (void)esdb_seal(s->db, NULL); /* compaction reports what keeps an index from being written */
    es_size_settle(s->db);
    if (rc == 0)
        rc = es_size_measure(s->db, &s->size, err);
    return rc == 0 ? es_size_raise_spare(s->db, &s->spare, err) : rc;
}

static int plan_limits(struct sizing *s, struct esdb_size_limit *limits, size_t count, struct esdb_error *err) {
    struct esdb_text *patterns = calloc(count, sizeof *patterns);
    int rc = patterns ? measure(s, err) : -ENOMEM;
    qsort(limits, count, sizeof *limits, by_size);
    for (size_t i = 0; rc == 0 && i < count && size_to_keep(s->db, &limits[i]) < s->size && !s->out->is_reachable;
         i++) {
        patterns[i] = limits[i].pattern;
        s->limit = &limits[i];
        if (i + 1 == count || limits[i + 1].max_size > limits[i].max_size)
            rc = plan_limit(*s, patterns, i + 1, err);
    }
    free(patterns);
    return rc;
}

static int plan_store(struct sizing *s, struct esdb_error *err) {
    esdb *db = s->db;
    struct esdb_size_limit *limits;
    size_t count;
    int rc = esdb_size_limits(db, &limits, &count, err);
    if (rc != 0)
        return rc;
    /* If another compaction shrank the files after they were measured, more events would be removed for the same bytes. */
    const bool locks = count > 0 && db->flags & ESDB_APPEND;
    rc = locks ? es_lock_compaction(db, err) : 0;
    if (rc == 0 && count > 0) {
        rc = plan_limits(s, limits, count, err);
        if (locks)
            es_unlock_compaction(db);
    }
    free(limits);
    return rc < 0 ? es_fail(err, rc, "%s: applying its size limits", db->path) : 0;
}

int es_size_plan_at_once(esdb *db, const struct esdb_retention *r, esdb_plan *plan, struct es_size_outcome *outcome,
                         struct esdb_error *err) {
    struct sizing s = {.db = db, .r = r, .mode = AT_ONCE, .is_patient = true, .plan = plan, .out = outcome};
    *outcome = (struct es_size_outcome){0};
    return plan_store(&s, err);
}

/* Only the last step shows which events are kept, since the others would repeat it. */
static void leave_out_holds(esdb_plan *p) {
    for (ES_EACH(esdb_cut, cut, p->cuts)) {
        cut->wanted = cut->before;
        cut->held = ESDB_HELD_NOT;
    }
}

int es_size_close_segment(esdb *db, struct esdb_error *err) {
    struct esdb_error why = {0};
    const int rc = es_roll_now(db, &why);
    return es_is_full(rc) ? 0 : es_pass_on(err, rc, &why);
}

int es_size_plan_step(esdb *db, const struct esdb_retention *r, enum es_size_step step, esdb_plan **out,
                      struct es_size_outcome *outcome, struct esdb_error *err) {
    esdb_plan *plan = es_plan_new(db);
    struct sizing s = {.db = db,
                       .r = r,
                       .mode = step == ES_SIZE_STEP_ON_FULL_DISK ? ON_FULL_DISK : IN_STEPS,
                       .is_patient = step == ES_SIZE_STEP,
                       .plan = plan,
                       .out = outcome};
    *outcome = (struct es_size_outcome){0};
    if (!plan)
        return es_fail(err, -ENOMEM, "%s", db->path);
    plan->r = *r;
    plan->r.streams = NULL;
    plan->r.stream_count = 0;
    int rc = plan_store(&s, err);
    if (rc == 0 && outcome->seals)
        rc = es_size_close_segment(db, err);
    if (rc < 0) {
        esdb_plan_close(plan);
        return rc;
    }
    if (outcome->is_reachable)
        leave_out_holds(plan);
    *out = plan;
    return 0;
}

bool es_plan_is_for_size(const esdb_plan *p) {
    return p->by_size;
}

int es_plan_measure(esdb *db, esdb_plan *p, struct esdb_error *err) {
    for (ES_EACH(esdb_cut, cut, p->cuts))
        cut->bytes = 0;
    return es_cuts_measure(db, (struct esdb_cut *)(void *)p->cuts.at, p->cuts.len / sizeof(struct esdb_cut), err);
}
