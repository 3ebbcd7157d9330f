/* plan_hints.c: what only a person is told about a plan; see needs.h. */
#include <stdlib.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "libcore/base/each.h"
#include "libcore/base/warning.h"
#include "libcore/files/segment.h"
#include "libcore/index/stream_names.h"
#include "libcore/log/read_horizon.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/needs.h"
#include "libcore/retention/policy.h"
#include "libcore/retention/retention.h"
#include "libcore/retention/size_limit.h"

struct survey {
    struct es_policies policies;
    struct esdb_size_limit *limits;
    struct esdb_text *saved; /* the streams that have had snapshots, sorted */
    size_t limit_count, saved_count;
    bool *has_saved; /* for each policy, and then for each limit: one of those streams is under it */
};

/* Returns whether a policy or limit of this stream is marked in has_saved. With `marks`, it marks them first. */
static bool visit_rules(struct survey *s, struct esdb_text stream, bool marks) {
    const struct esdb_policy *policy = es_policy_of(&s->policies, stream);
    bool is_marked = false;
    if (policy) {
        s->has_saved[policy - s->policies.all] |= marks;
        is_marked = s->has_saved[policy - s->policies.all];
    }
    for (size_t i = 0; i < s->limit_count; i++)
        if (es_size_limit_matches(&s->limits[i], stream)) {
            s->has_saved[s->policies.count + i] |= marks;
            is_marked |= s->has_saved[s->policies.count + i];
        }
    return is_marked;
}

static bool load(struct survey *s, esdb *db, const esdb_plan *p) {
    if (es_stream_names(db, FMT_TEXT(FMT_SNAPSHOT_PREFIX), &s->saved, &s->saved_count, NULL) != 0 ||
        s->saved_count == 0 || es_policies_load(db, &s->policies, NULL) != 0)
        return false;
    if (p->by_size && esdb_size_limits(db, &s->limits, &s->limit_count, NULL) != 0)
        return false;
    s->has_saved = calloc(s->policies.count + s->limit_count + 1, sizeof *s->has_saved);
    for (size_t i = 0; s->has_saved && i < s->saved_count; i++) {
        s->saved[i] = fmt_name_after(s->saved[i], FMT_SNAPSHOT_PREFIX);
        visit_rules(s, s->saved[i], true);
    }
    return s->has_saved != NULL;
}

static void find_unsaved(struct survey *s, const esdb_plan *p, struct es_few_streams *out) {
    for (ES_EACH(esdb_cut, cut, p->cuts))
        if (cut->before > cut->from && visit_rules(s, cut->stream_id, false) &&
            !bsearch(&cut->stream_id, s->saved, s->saved_count, sizeof *s->saved, fmt_text_order))
            es_few_streams_add(out, cut->stream_id);
}

void es_hint_at_unsaved_streams(esdb *db, const esdb_plan *p, bool is_dry_run) {
    struct survey s = {0};
    struct es_few_streams unsaved = {0};
    char names[ES_WARNING_ROOM];
    if (!es_is_watched() || !(p->by_policy || p->by_size) || p->r.without_snapshot || p->cuts.len == 0)
        return;
    if (load(&s, db, p))
        find_unsaved(&s, p, &unsaved);
    if (unsaved.count > 0)
        es_hint("%s: events %s removed without a snapshot, although other streams under the same policy have "
                "snapshots; --require-snapshot keeps the events of a stream until it has one",
                es_few_streams_print(&unsaved, names), is_dry_run ? "would be" : "were");
    es_policies_release(&s.policies);
    free(s.limits);
    free(s.saved);
    free(s.has_saved);
}

uint64_t es_plan_count_hidden(esdb *db, const esdb_plan *p, bool will_compact) {
    struct es_horizon visible;
    struct es_segment *active;
    uint64_t hidden = 0;
    if (es_horizon(db, &visible, NULL) != 0 || es_segment_open(db, visible.segment, &active, NULL) != 0)
        return 0;
    const uint64_t sealed_end = will_compact ? active->header.first_position : 0;
    for (ES_EACH(esdb_cut, cut, p->cuts)) {
        int64_t sealed = -1; /* the last version before the active segment */
        if (cut->before > cut->from &&
            (sealed_end == 0 || es_stream_version_before(db, cut->stream_id, sealed_end, &sealed, NULL) == 0))
            hidden += cut->before - MIN(cut->before, MAX(cut->from, (uint64_t)(sealed + 1)));
    }
    return hidden;
}
