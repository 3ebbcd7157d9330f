/* overdue_events.c: see overdue_events.h. Each step lowers `before`, the version before which the stream could have been cut. */
#include "libcore/ops/overdue_events.h"

#include <sys/param.h>

#include "format/system_streams.h"
#include "libcore/append/store_clock.h"
#include "libcore/base/each.h"
#include "libcore/index/time_search.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/policy.h"
#include "libcore/retention/retention.h"
#include "libcore/snapshot/kinds.h"

/* The store at the earlier time. */
struct past {
    esdb *db;
    uint64_t time_us, end_position;
    struct es_holds holds;
    struct es_policies policies; /* those of today */
    struct es_time_cache times;
};

static int limit_to_position(const struct past *p, struct esdb_text stream, uint64_t position, uint64_t *before,
                             struct esdb_error *err) {
    int64_t version;
    const int rc = es_stream_version_before(p->db, stream, position, &version, err);
    if (rc == 0)
        *before = MIN(*before, (uint64_t)(version + 1));
    return rc;
}

/* A policy that was set or changed since has not had its time yet. */
static int was_in_force(const struct past *p, const struct esdb_policy *policy, bool *out, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    const struct esdb_text stream = fmt_name_join(room, FMT_POLICY_PREFIX, policy->pattern);
    int64_t then = -1, now = -1;
    int rc = es_stream_version_before(p->db, stream, p->end_position, &then, err);
    if (rc == 0)
        rc = es_stream_version_before(p->db, stream, UINT64_MAX, &now, err);
    *out = then == now;
    return rc;
}

static int limit_to_policy(struct past *p, const struct esdb_cut *cut, uint64_t *before, struct esdb_error *err) {
    const struct esdb_policy *policy = es_policy_of(&p->policies, cut->stream_id);
    uint64_t next = UINT64_MAX, expired = 0;
    bool applied = false;
    int rc = policy ? was_in_force(p, policy, &applied, err) : 0;
    if (rc == 0 && applied)
        rc = limit_to_position(p, cut->stream_id, p->end_position, &next, err);
    if (rc == 0 && applied && next > cut->from) {
        const struct esdb_stream_info then = {cut->stream_id, cut->from, next - 1, .count = next - cut->from};
        rc = es_policy_cut(p->db, policy, &then, p->time_us, &p->times, &expired, err);
    }
    *before = MIN(*before, expired);
    return rc;
}

static int limit_to_subscriptions(const struct past *p, struct esdb_text stream, uint64_t *before,
                                  struct esdb_error *err) {
    struct esdb_text holder;
    const uint64_t position = es_holds_find(&p->holds, stream, &holder);
    return position == UINT64_MAX ? 0 : limit_to_position(p, stream, position, before, err);
}

/* If the snapshot of that time is gone, or there was none yet, all events may have waited for a later one. */
static int limit_to_snapshot(const struct past *p, struct esdb_text stream, uint64_t *before, struct esdb_error *err) {
    const struct esdb_snapshot_query q = {.max_version = UINT64_MAX, .as_of = p->end_position - 1, .no_state = true};
    struct esdb_error why = {0};
    struct esdb_snapshot then;
    int64_t newest;
    bool ever;
    int rc = es_newest_snapshot(p->db, stream, &newest, &ever, err);
    if (rc < 0 || !ever)
        return rc;
    rc = es_snapshot_find(p->db, stream, &q, NULL, NULL, &then, &why);
    *before = rc == 0 ? MIN(*before, then.version + 1) : 0;
    if (rc == 0)
        esdb_snapshot_release(&then);
    return rc == ESDB_ENOTFOUND ? 0 : es_pass_on(err, rc, &why);
}

/* A rare fold may have released its events only since. */
static int limit_to_kinds(const struct past *p, struct esdb_text stream, uint64_t *before, struct esdb_error *err) {
    struct es_snapshot_kinds then = {.db = p->db, .as_of = p->end_position - 1};
    const int rc = es_snapshot_kinds_load(&then, stream, err);
    for (ES_EACH(es_snapshot_kind, kind, then.list))
        if (!kind->is_replaced &&
            (es_snapshot_is_followed(&then, kind->latest) || es_snapshot_is_followed(&then, kind->discarded)))
            *before = MIN(*before, kind->fitting.end);
    es_snapshot_kinds_release(&then);
    return rc;
}

static int add_cut(struct past *p, const struct esdb_cut *cut, struct es_overdue *out, struct esdb_error *err) {
    uint64_t before = cut->before;
    int rc = before > cut->from ? limit_to_policy(p, cut, &before, err) : 0;
    if (rc == 0 && before > cut->from)
        rc = limit_to_subscriptions(p, cut->stream_id, &before, err);
    if (rc == 0 && before > cut->from)
        rc = limit_to_snapshot(p, cut->stream_id, &before, err);
    if (rc == 0 && before > cut->from)
        rc = limit_to_kinds(p, cut->stream_id, &before, err);
    if (rc < 0 || before <= cut->from)
        return rc;
    out->streams++;
    if (before - cut->from > out->events) {
        out->stream_id = cut->stream_id;
        out->events = before - cut->from;
    }
    return 0;
}

static int load_past(struct past *p, uint64_t ago_us, struct esdb_error *err) {
    struct es_store_clock clock = {0};
    es_store_clock_read(&clock, p->db, false);
    const uint64_t now_us = es_store_clock_reached(&clock);
    p->time_us = now_us > ago_us ? now_us - ago_us : 0;
    int rc = es_find_time(p->db, p->time_us, &p->end_position, err);
    if (rc == 0)
        rc = es_policies_load(p->db, &p->policies, err);
    return rc == 0 ? es_holds_load_before(p->db, p->end_position, &p->holds, err) : rc;
}

int es_find_overdue(esdb *db, const esdb_plan *plan, uint64_t ago_us, struct es_overdue *out, struct esdb_error *err) {
    struct past p = {.db = db};
    size_t count;
    const struct esdb_cut *cuts = esdb_plan_cuts(plan, &count);
    *out = (struct es_overdue){0};
    int rc = count > 0 ? load_past(&p, ago_us, err) : 0;
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = add_cut(&p, &cuts[i], out, err);
    es_holds_release(&p.holds);
    es_policies_release(&p.policies);
    es_time_cache_release(&p.times);
    return rc;
}
