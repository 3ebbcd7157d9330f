#include "libcore/retention/retention.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/system_streams.h"
#include "libcore/append/leader_time.h"
#include "libcore/append/roll.h"
#include "libcore/append/store_clock.h"
#include "libcore/base/each.h"
#include "libcore/files/segment.h"
#include "libcore/index/bookmark_time.h"
#include "libcore/index/link_stream.h"
#include "libcore/index/sealed_index.h"
#include "libcore/index/segment_view.h"
#include "libcore/index/stream_names.h"
#include "libcore/index/time_search.h"
#include "libcore/index/tombstones.h"
#include "libcore/index/unexpired.h"
#include "libcore/log/lock.h"
#include "libcore/log/segment_chain.h"
#include "libcore/observe/spans.h"
#include "libcore/os/calls.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/compact_system_streams.h"
#include "libcore/retention/index_space.h"
#include "libcore/retention/log_streams.h"
#include "libcore/retention/needs.h"
#include "libcore/retention/plan_on_node.h"
#include "libcore/retention/policy.h"
#include "libcore/retention/size_limit.h"
#include "libcore/stream/delete.h"

void esdb_retention_init(struct esdb_retention *r) {
    *r = (struct esdb_retention){.before_version = UINT64_MAX, .keep = UINT64_MAX};
}

int es_oldest_version(esdb *db, struct esdb_text stream, unsigned flags, uint64_t *out, struct esdb_error *err) {
    struct esdb_query q = es_stream_query(&stream, flags);
    struct esdb_event e;
    esdb_cursor *c;
    int rc = esdb_cursor_open(db, &q, &c, err);
    if (rc < 0)
        return rc;
    rc = esdb_cursor_next(c, &e, err);
    *out = rc == 0 ? e.version : 0;
    esdb_cursor_close(c);
    return rc;
}

/* ---- how far a stream can be truncated ---- */

/* State for making one plan, shared by all streams. */
struct maker {
    esdb *db;
    const struct esdb_retention *r;
    struct esdb_plan *plan;
    struct es_holds holds;
    struct es_needs needs;
    bool expects_archive; /* a cut has gone further because it is to be archived */
    struct es_policies policies;
    struct es_log_streams logs;
    struct es_time_cache times;
    struct esdb_size_limit *limits; /* owned */
    size_t limit_count;
    bool by_policy;
    uint64_t before_position; /* events before it are older than before_us */
    uint64_t now_us;          /* by the leader's clock; 0: not needed yet */
};

static uint64_t at_most(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

/* Finds the first version at or after the position. */
static int first_from(struct maker *m, struct esdb_text stream, uint64_t position, uint64_t *out,
                      struct esdb_error *err) {
    int64_t version;
    int rc = es_stream_version_before(m->db, stream, position, &version, err);
    if (rc == 0)
        *out = (uint64_t)(version + 1);
    return rc;
}

/* Applies the rules of the call: an event can go only if every rule allows it. */
static int by_rules(struct maker *m, const struct esdb_stream_info *s, uint64_t *before, struct esdb_error *err) {
    uint64_t next = s->last_version + 1, by_time = next, by_count = next;
    int rc = 0;
    if (m->r->before_us)
        rc = first_from(m, s->stream_id, m->before_position, &by_time, err);
    if (rc == 0 && m->r->keep != UINT64_MAX)
        rc = es_count_cut(m->db, s, m->r->keep, &by_count, err);
    *before = at_most(at_most(by_time, by_count), m->r->before_version);
    return rc;
}

static uint64_t now_for(struct maker *m, const struct esdb_policy *p) {
    if (p->max_age_us && m->now_us == 0) {
        m->now_us = es_store_now_for_ages(m->db);
        es_warn_of_future_events(m->db, m->now_us);
    }
    return m->now_us;
}

/* Applies the stream's policy: an event can go if it exceeds either limit. */
static int by_policy(struct maker *m, const struct esdb_stream_info *s, uint64_t *before, struct esdb_error *err) {
    const struct esdb_policy *p = es_policy_of(&m->policies, s->stream_id);
    *before = 0;
    return p ? es_policy_cut(m->db, p, s, now_for(m, p), &m->times, before, err) : 0;
}

/* Returns 1 if the stream's policy may remove some of its events, and 0 if it cannot. Most streams have no event that is old
 * enough, and finding that out costs half as much as looking up their state. */
static int may_be_cut_by_policy(struct maker *m, struct esdb_text stream, struct esdb_error *err) {
    const struct esdb_policy *p = es_policy_of(&m->policies, stream);
    uint64_t before;
    if (!p || p->max_count)
        return p != NULL;
    const int rc = es_age_cut(m->db, p, stream, now_for(m, p), &m->times, &before, err);
    return rc < 0 ? rc : before > 0;
}

static bool has_size_limit(const struct maker *m, struct esdb_text stream) {
    for (size_t i = 0; i < m->limit_count; i++)
        if (es_size_limit_matches(&m->limits[i], stream))
            return true;
    return false;
}

/* Finds the needs that hold the events if the stream has no snapshot. A policy or a size limit removes those of a log all the same.
 * Similar streams count only if the events would be destroyed. */
static int find_needs_without_snapshot(struct maker *m, struct esdb_text stream, bool is_destroyed, unsigned *needs,
                                       struct esdb_error *err) {
    const struct esdb_policy *p = es_policy_of(&m->policies, stream);
    const bool is_limited = has_size_limit(m, stream);
    bool is_declared, is_presumed;
    *needs = ES_NEED_FIRST_SNAPSHOT | ES_NEED_ANOTHER_SNAPSHOT;
    if (m->r->require_snapshot || !(p || is_limited))
        return 0;
    int rc = es_log_streams_are_declared(&m->logs, stream, &is_declared, err);
    is_presumed = is_limited || m->policies.for_logs.at[p - m->policies.all];
    if (rc == 0 && !is_declared && is_presumed && is_destroyed)
        rc = es_log_streams_presume(&m->logs, stream, &is_presumed, err);
    if (is_declared)
        *needs = 0;
    else if (is_presumed)
        *needs = ES_NEED_ANOTHER_SNAPSHOT;
    return rc;
}

/* Lets a cut end before a version. If that is not after its start, it is empty. */
static void lower(struct esdb_cut *cut, uint64_t before) {
    assert(before <= cut->wanted);
    cut->before = before > cut->from ? before : cut->from;
}

struct es_loss es_plan_loss_of(const esdb_plan *p, const struct esdb_cut *cut) {
    const char *where = es_plan_location_of(p, cut->stream_id);
    const bool stays_readable = where ? !fmt_begins(where, "exec:") : p->r.to_directory;
    return (struct es_loss){stays_readable ? ES_LOSS_ARCHIVING : ES_LOSS_REMOVAL, cut->stream_id, cut->from,
                            cut->before, 0};
}

struct holding {
    struct esdb_cut *cut;
    struct es_pool *names;
    bool lacks_memory;
};

static void keep_needed(void *context, const struct es_need *need) {
    struct holding *h = context;
    struct esdb_cut *cut = h->cut;
    const bool is_projection = need->kind & (ES_NEED_PROJECTION | ES_NEED_REBUILD);
    if (cut->before <= cut->from || need->version >= cut->before)
        return;
    lower(cut, need->version);
    if (need->kind == ES_NEED_CONSUMER) {
        cut->held = ESDB_HELD_BY_SUBSCRIPTION;
        cut->holder = need->name;
        return;
    }
    cut->held = is_projection ? ESDB_HELD_BY_PROJECTION : ESDB_HELD_BY_SNAPSHOT;
    cut->holder = is_projection ? need->name : need->snapshot_kind;
    h->lacks_memory |= cut->holder.len > 0 && es_pool_keep(h->names, &cut->holder) < 0;
}

static int hold_for(struct maker *m, unsigned kinds, struct esdb_cut *cut, struct esdb_error *err) {
    const struct es_loss loss = es_plan_loss_of(m->plan, cut);
    struct holding h = {.cut = cut, .names = &m->plan->holders};
    m->needs.db = m->db;
    m->needs.holds = &m->holds;
    m->expects_archive |= loss.kind == ES_LOSS_ARCHIVING;
    const int rc = es_needs_find(&m->needs, &loss, kinds, keep_needed, &h, err);
    return h.lacks_memory ? es_fail(err, -ENOMEM, "%s", m->db->path) : rc;
}

static bool may_strand_states(const struct maker *m, const struct esdb_cut *cut) {
    return !m->r->without_snapshot && cut->before > cut->from && es_is_data_stream(cut->stream_id);
}

static int hold_for_states_of(struct maker *m, struct esdb_cut *cut, struct esdb_error *err) {
    const bool is_destroyed = es_plan_loss_of(m->plan, cut).kind == ES_LOSS_REMOVAL;
    unsigned needs;
    const int rc = find_needs_without_snapshot(m, cut->stream_id, is_destroyed, &needs, err);
    return rc == 0 ? hold_for(m, ES_NEEDS_OF_STATES | (needs & ES_NEED_FIRST_SNAPSHOT), cut, err) : rc;
}

/* Keeps the events without which a kind of snapshot or a projection could not go on. That depends on where the cuts are archived, so it
 * comes after the other holds of all cuts. */
static int hold_for_states(struct maker *m, struct esdb_error *err) {
    bool has_locations = false;
    int rc = 0;
    for (ES_EACH(esdb_cut, cut, m->plan->cuts)) {
        if (rc != 0 || !may_strand_states(m, cut))
            continue;
        rc = has_locations ? 0 : es_plan_load_locations(m->db, m->plan, err);
        has_locations = true;
        if (rc == 0)
            rc = hold_for_states_of(m, cut, err);
    }
    return rc;
}

/* Keeps events that no snapshot covers, so that no state is lost. */
static int hold_for_snapshot(struct maker *m, struct esdb_cut *cut, struct esdb_error *err) {
    unsigned needs;
    if (m->r->without_snapshot)
        return 0;
    const int rc = find_needs_without_snapshot(m, cut->stream_id, false, &needs, err);
    return rc == 0 ? hold_for(m, ES_NEED_NEWER_SNAPSHOT | needs, cut, err) : rc;
}

/* Lowers cut->before to what snapshots and subscriptions allow. */
static int hold_back(struct maker *m, struct esdb_cut *cut, struct esdb_error *err) {
    const int rc = hold_for_snapshot(m, cut, err);
    return rc == 0 && !m->r->ignore_subscriptions ? hold_for(m, ES_NEED_CONSUMER, cut, err) : rc;
}

/* Archiving can take hours, in which a snapshot or an archive policy may have gone. */
static int hold_back_after_archiving(struct maker *m, struct esdb_error *err) {
    int rc = 0;
    es_needs_release(&m->needs);
    m->needs = (struct es_needs){0};
    for (ES_EACH(esdb_cut, cut, m->plan->cuts)) {
        if (rc == 0 && es_plan_location_of(m->plan, cut->stream_id))
            rc = hold_for_snapshot(m, cut, err);
        if (rc == 0 && may_strand_states(m, cut) &&
            (m->expects_archive || es_plan_location_of(m->plan, cut->stream_id)))
            rc = hold_for_states_of(m, cut, err);
    }
    return rc;
}

/* ---- plans ---- */

static int keep_name(struct esdb_plan *p, struct esdb_text *t) {
    size_t at = p->names.len;
    int rc = es_buffer_add(&p->names, t->at, t->len);
    t->at = (const char *)at; /* an offset until es_plan_complete() */
    return rc;
}

int es_plan_add(struct esdb_plan *p, const struct esdb_cut *cut) {
    struct esdb_cut copy = *cut;
    int rc = keep_name(p, &copy.stream_id);
    if (rc == 0)
        rc = keep_name(p, &copy.holder);
    return rc == 0 ? es_buffer_add(&p->cuts, &copy, sizeof copy) : rc;
}

static struct esdb_cut *cuts_of(const struct esdb_plan *p) {
    return (struct esdb_cut *)(void *)p->cuts.at;
}

static size_t count_of(const struct esdb_plan *p) {
    return p->cuts.len / sizeof(struct esdb_cut);
}

void es_plan_complete(struct esdb_plan *p) {
    for (size_t i = 0; i < count_of(p); i++) {
        struct esdb_cut *c = &cuts_of(p)[i];
        c->stream_id.at = (const char *)p->names.at + (size_t)c->stream_id.at;
        c->holder.at = (const char *)p->names.at + (size_t)c->holder.at;
    }
}

/* Loads what decides besides the rules: policies, size limits, and what subscriptions hold. */
static int load(struct maker *m, struct esdb_error *err) {
    m->logs = (struct es_log_streams){.db = m->db, .with_size_limits = m->plan->by_size};
    int rc = m->by_policy ? es_policies_load(m->db, &m->policies, err) : 0;
    if (rc == 0 && m->plan->by_size)
        rc = esdb_size_limits(m->db, &m->limits, &m->limit_count, err);
    return rc == 0 && !m->r->ignore_subscriptions ? es_holds_load(m->db, &m->holds, err) : rc;
}

static void release(struct maker *m) {
    es_holds_release(&m->holds);
    es_needs_release(&m->needs);
    es_policies_release(&m->policies);
    es_log_streams_release(&m->logs);
    es_time_cache_release(&m->times);
    free(m->limits);
}

bool es_retention_names(const struct esdb_retention *r, struct esdb_text stream) {
    bool (*match)(struct esdb_text, struct esdb_text) = r->flags & ESDB_LITERAL ? fmt_text_equal : esdb_pattern_match;
    for (size_t i = 0; i < r->stream_count; i++)
        if ((!fmt_is_system(stream) || fmt_is_system(r->streams[i])) && match(r->streams[i], stream))
            return true;
    return r->stream_count == 0;
}

static int plan_stream(struct maker *m, const struct esdb_stream_info *s, struct esdb_error *err) {
    struct esdb_cut cut = {.stream_id = s->stream_id, .from = s->first_version};
    if (s->first_version > s->last_version) /* it has expired already */
        return 0;
    int rc = m->by_policy ? by_policy(m, s, &cut.before, err) : by_rules(m, s, &cut.before, err);
    cut.wanted = cut.before;
    if (rc == 0 && cut.wanted <= cut.from)
        return 0;
    if (rc == 0)
        rc = hold_back(m, &cut, err);
    if (rc == 0 && es_plan_add(m->plan, &cut) < 0)
        rc = es_fail(err, -ENOMEM, "%s", m->db->path);
    return rc;
}

static int plan_all(struct maker *m, struct esdb_error *err) {
    struct esdb_stream_list *l;
    struct esdb_stream_info s;
    int rc = esdb_stream_list_open(m->db, (struct esdb_text){0}, 0, &l, err);
    if (rc < 0)
        return rc;
    while ((rc = esdb_stream_list_next(l, &s, err)) == 0)
        if (es_retention_names(m->r, s.stream_id) && (rc = plan_stream(m, &s, err)) < 0)
            break;
    esdb_stream_list_close(l);
    return rc == ESDB_END ? 0 : rc;
}

static int plan_named(struct maker *m, struct esdb_text stream, struct esdb_error *err) {
    struct esdb_stream_info s;
    struct esdb_error why = {0};
    if (fmt_is_system(stream) || stream.len == 0 || stream.len > FMT_STREAM_ID_MAX)
        return 0;
    int rc = m->by_policy ? may_be_cut_by_policy(m, stream, err) : 1;
    if (rc <= 0)
        return rc;
    rc = esdb_stream_info(m->db, stream, &s, &why);
    if (rc == ESDB_ENOTFOUND) /* deleted */
        return 0;
    return rc < 0 ? es_pass_on(err, rc, &why) : plan_stream(m, &s, err);
}

/* Plans the users' streams in the order of their names, if possible without looking at those that have expired. */
static int plan_unexpired(struct maker *m, struct esdb_error *err) {
    struct es_unexpired u;
    size_t count = 0;
    es_unexpired_init(&u, m->db);
    struct esdb_text *names = u.is_known ? calloc(u.by_name.count + 1, sizeof *names) : NULL;
    if (!names) {
        es_unexpired_release(&u);
        return plan_all(m, err);
    }
    for (size_t at = 0; es_unexpired_next(&u, &at, &names[count]);)
        count++;
    qsort(names, count, sizeof *names, fmt_text_order);
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < count; i++)
        if (es_retention_names(m->r, names[i]))
            rc = plan_named(m, names[i], err);
    free(names);
    es_unexpired_release(&u);
    return rc;
}

static bool has_only_names(const struct esdb_retention *r) {
    for (size_t i = 0; !(r->flags & ESDB_LITERAL) && i < r->stream_count; i++)
        if (r->streams[i].len > 0 && fmt_has_wildcards(r->streams[i]))
            return false;
    return r->stream_count > 0;
}

/* Plans streams that were given by name, in the same order, without looking at any other. */
static int plan_given(struct maker *m, struct esdb_error *err) {
    const size_t count = m->r->stream_count;
    struct esdb_text *names = calloc(count, sizeof *names);
    if (!names)
        return es_fail(err, -ENOMEM, "%s", m->db->path);
    memcpy(names, m->r->streams, count * sizeof *names);
    qsort(names, count, sizeof *names, fmt_text_order);
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < count; i++)
        if (i == 0 || !fmt_text_equal(names[i - 1], names[i]))
            rc = plan_named(m, names[i], err);
    free(names);
    return rc;
}

/* A rule for all streams leaves those of links alone, as a policy for "*" does. */
static bool takes_link(const struct maker *m, struct esdb_text stream) {
    if (!es_retention_names(m->r, stream))
        return false;
    return m->by_policy ? es_policy_of(&m->policies, stream) != NULL : m->r->stream_count > 0;
}

static int plan_links(struct maker *m, struct esdb_error *err) {
    struct esdb_text *names;
    size_t count;
    int rc = es_stream_names(m->db, FMT_TEXT(FMT_LINK_PREFIX), &names, &count, err);
    if (rc < 0)
        return rc;
    for (size_t i = 0; rc == 0 && i < count; i++) {
        struct esdb_stream_info s;
        if (!takes_link(m, names[i]))
            continue;
        rc = esdb_stream_info(m->db, names[i], &s, err);
        if (rc == 0)
            rc = plan_stream(m, &s, err);
    }
    free(names);
    return rc;
}

static int plan_own(struct maker *m, struct es_superseded *s, struct esdb_text stream, uint64_t end,
                    struct esdb_error *err) {
    struct esdb_cut cut = {.stream_id = stream};
    int rc = es_superseded_before(s, m->db, stream, end, &cut.before, err);
    if (rc < 0 || cut.before == 0)
        return rc;
    rc = es_oldest_version(m->db, stream, ESDB_WITH_SYSTEM, &cut.from, err);
    if (rc != 0 || cut.from >= cut.before)
        return rc == ESDB_END ? 0 : rc;
    cut.wanted = cut.before;
    return es_plan_add(m->plan, &cut) < 0 ? es_fail(err, -ENOMEM, "%s", m->db->path) : 0;
}

/* Plans system streams as compaction will find them, after subscriptions have restated their selectors. */
static int plan_all_own(struct maker *m, struct esdb_error *err) {
    struct es_superseded s = {.restated = true};
    struct esdb_text prefix, *names;
    uint64_t end = 0;
    size_t count;
    int rc = esdb_end_position(m->db, &end, err);
    for (size_t i = 0; rc == 0 && es_superseded_prefix(i, &prefix); i++) {
        rc = es_stream_names(m->db, prefix, &names, &count, err);
        if (rc < 0)
            break;
        for (size_t k = 0; rc == 0 && k < count; k++)
            if (es_retention_names(m->r, names[k]))
                rc = plan_own(m, &s, names[k], end, err);
        free(names);
    }
    es_superseded_release(&s);
    return rc;
}

static esdb_plan *new_plan(esdb *db, bool may_be_applied) {
    esdb_plan *p = calloc(1, sizeof *p);
    if (!p)
        return NULL;
    if (may_be_applied)
        es_plan_confirm_log(db, p);
    memcpy(p->store_id, db->settings.user.store_id, sizeof p->store_id);
    uint64_t end;
    if (esdb_end_position(db, &end, NULL) == 0)
        (void)esdb_bookmark_make(db, end, &p->made, NULL);
    p->made_time_us = es_bookmark_time(db, &p->made);
    return p;
}

esdb_plan *es_plan_new(esdb *db) {
    return new_plan(db, true);
}

static int make_plan(esdb *db, const struct esdb_retention *r, bool by_size, esdb_plan **out, struct esdb_error *err) {
    esdb_plan *p = new_plan(db, !by_size);
    struct maker m = {.db = db, .r = r, .plan = p};
    if (!p)
        return es_fail(err, -ENOMEM, "%s", db->path);
    p->r = *r;
    p->r.streams = NULL;
    p->r.stream_count = 0;
    p->by_size = by_size;
    m.by_policy = p->by_policy = r->before_us == 0 && r->before_version == UINT64_MAX && r->keep == UINT64_MAX;
    int rc = r->before_us ? esdb_position_at(db, r->before_us, &m.before_position, err) : 0;
    if (rc == 0)
        rc = load(&m, err);
    if (rc == 0 && r->with_own && (m.by_policy || r->stream_count > 0))
        rc = plan_all_own(&m, err);
    if (rc == 0)
        rc = plan_links(&m, err);
    if (rc == 0)
        rc = has_only_names(r) ? plan_given(&m, err) : plan_unexpired(&m, err);
    if (rc == 0) {
        es_plan_complete(p);
        rc = hold_for_states(&m, err);
    }
    release(&m);
    if (rc == 0 && r->with_bytes)
        rc = es_cuts_measure(db, cuts_of(p), count_of(p), err);
    if (rc < 0) {
        esdb_plan_close(p);
        return rc;
    }
    *out = p;
    return 0;
}

int esdb_plan_make(esdb *db, const struct esdb_retention *r, esdb_plan **out, struct esdb_error *err) {
    const int rc = es_cutoff_check(db, r->before_us, err);
    return rc == 0 ? make_plan(db, r, false, out, err) : rc;
}

int es_plan_make_for_size(esdb *db, const struct esdb_retention *r, const struct esdb_text *patterns, size_t count,
                          esdb_plan **out, struct esdb_error *err) {
    const struct esdb_retention all = {.streams = patterns,
                                       .stream_count = count,
                                       .before_version = UINT64_MAX,
                                       .keep = 0,
                                       .without_snapshot = r->without_snapshot,
                                       .ignore_subscriptions = r->ignore_subscriptions,
                                       .require_snapshot = r->require_snapshot,
                                       .to_directory = r->to_directory};
    assert(count > 0); /* none would mean all streams */
    return make_plan(db, &all, true, out, err);
}

void esdb_plan_close(esdb_plan *p) {
    if (!p)
        return;
    es_buffer_release(&p->cuts);
    es_buffer_release(&p->names);
    es_pool_release(&p->holders);
    es_holds_release(&p->holds);
    es_archive_policies_release(&p->archive_policies);
    es_last_locations_release(&p->last_locations);
    free(p->own_folder);
    free(p);
}

const struct esdb_cut *esdb_plan_cuts(const esdb_plan *p, size_t *count) {
    *count = count_of(p);
    return cuts_of(p);
}

/* ---- applying plans ---- */

/* Sets *deleted if events of the cut were deleted since the plan was made, although the stream still exists. */
static int deleted_since(struct maker *m, const struct esdb_cut *cut, bool *deleted, struct esdb_error *err) {
    struct es_stream_tombstones tombstones;
    int rc = es_tombstones_of(m->db, cut->stream_id, UINT64_MAX, &tombstones, err);
    *deleted = rc == 0 && tombstones.deleted_before > cut->from;
    return rc;
}

/* Returns whether a plan for size limits cuts a stream to which nothing applies any more. A plan that requires snapshots does not
 * say whether policies took part in it. */
static bool has_lost_its_limit(const struct maker *m, struct esdb_text stream) {
    return m->plan->by_size && !m->r->require_snapshot && es_is_data_stream(stream) && !has_size_limit(m, stream) &&
           !es_policy_of(&m->policies, stream);
}

/* Checks again how far a cut may go, since fewer events may be removable than when the plan was made. */
static int look_again(struct maker *m, struct esdb_cut *cut, struct esdb_error *err) {
    struct esdb_stream_info s;
    struct esdb_error gone = {0};
    int rc = esdb_stream_info(m->db, cut->stream_id, &s, &gone);
    if (rc == ESDB_ENOTFOUND) { /* deleted since */
        cut->before = cut->from;
        return 0;
    }
    if (rc < 0)
        return es_pass_on(err, rc, &gone);
    cut->held = ESDB_HELD_NOT;
    cut->holder = FMT_TEXT("");
    bool changed = s.first_version < cut->from; /* undeleted since: older events would be removed, too */
    if (s.first_version > cut->from && (rc = deleted_since(m, cut, &changed, err)) < 0)
        return rc;
    if (changed) {
        cut->before = cut->from;
        return 0;
    }
    cut->from = s.first_version;
    lower(cut, at_most(cut->wanted, s.last_version + 1));
    if (cut->before > cut->from && has_lost_its_limit(m, cut->stream_id))
        return es_fail(err, ESDB_ECONFLICT,
                       "%.*s: its size limit or policy was removed since the plan was made; make a new plan",
                       (int)cut->stream_id.len, cut->stream_id.at);
    return hold_back(m, cut, err);
}

/* Records the cuts. Empties those that were skipped because the stream was deleted or undeleted concurrently. */
static int truncate_all(esdb *db, esdb_plan *p, struct es_truncation *t, uint64_t *events, struct esdb_error *err) {
    struct esdb_error why = {0};
    size_t count = 0;
    for (size_t i = 0; i < count_of(p); i++) {
        const struct esdb_cut *cut = &cuts_of(p)[i];
        assert(cut->before == cut->from || (cut->from < cut->before && cut->before <= cut->wanted));
        if (cut->before > cut->from)
            t[count++] = (struct es_truncation){.stream = cut->stream_id,
                                                .from = cut->from,
                                                .before = cut->before,
                                                .archived = es_plan_location_of(p, cut->stream_id) != NULL,
                                                .in_store = es_plan_archives_in_store(p, cut->stream_id)};
    }
    int rc = es_streams_truncate(db, t, count, &why);
    if (es_is_full(rc) && es_delete_all_indexes(db)) {
        why = (struct esdb_error){0};
        rc = es_streams_truncate(db, t, count, &why);
    }
    for (size_t i = 0; rc == 0 && i < count_of(p); i++) {
        struct esdb_cut *cut = &cuts_of(p)[i];
        if (cut->before > cut->from && (t++)->passed)
            cut->before = cut->from;
        *events += cut->before - cut->from;
    }
    return es_pass_on(err, rc, &why);
}

int esdb_plan_apply(esdb *db, esdb_plan *p, struct esdb_error *err) {
    struct maker m = {.db = db, .r = &p->r, .plan = p, .by_policy = p->by_policy};
    struct es_truncation *t = calloc(count_of(p) + 1, sizeof *t);
    struct esdb_error refusal = {0}; /* of a stream that cannot be archived; the others are truncated first */
    uint64_t events = 0;
    struct esdb_span span = {.op = "scavenge", .store = db->path};
    esdb_span_start(&span);
    p->r.to_directory = false; /* only the actual locations count from here on */
    int rc = t ? es_plan_check_current(db, p, err) : es_fail(err, -ENOMEM, "%s", db->path);
    if (rc == 0)
        rc = load(&m, err);
    for (size_t i = 0; rc == 0 && i < count_of(p); i++)
        rc = look_again(&m, &cuts_of(p)[i], err);
    if (rc == 0)
        rc = hold_for_states(&m, err);
    if (rc == 0)
        rc = es_plan_write_archives(db, p, &refusal, err);
    if (rc == 0)
        rc = hold_back_after_archiving(&m, err);
    if (rc == 0)
        rc = truncate_all(db, p, t, &events, err);
    if (rc == 0)
        es_needs_warn_of_plan(db, p, false);
    es_plan_leave_archives(p, rc == 0);
    if (rc == 0)
        rc = es_pass_on(err, refusal.code, &refusal);
    free(t);
    es_holds_release(&p->holds);
    p->holds = m.holds;
    m.holds = (struct es_holds){0};
    release(&m);
    return esdb_span_end(&span, rc, ESDB_FIELDS(ES_COUNT("events", events)));
}
