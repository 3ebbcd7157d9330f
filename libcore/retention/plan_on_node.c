#include "libcore/retention/plan_on_node.h"

#include "format/system_streams.h"
#include "libcore/append/remote.h"
#include "libcore/base/each.h"
#include "libcore/base/wait.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/retention.h"

/* With a longer time-out, the user has asked to wait for a daemon or a leader that is away. */
static int confirm_log(esdb *db, struct esdb_error *err) {
    const struct es_wait wait = es_wait_begin(ES_NODE_CATCH_UP_MS);
    if (db->settings.replicated && es_wait_is_lengthened(&wait))
        return esdb_confirm(db, ES_NODE_CATCH_UP_MS, err);
    return es_check_up_to_date(db, ES_NODE_CATCH_UP_MS, err);
}

void es_plan_confirm_log(esdb *db, esdb_plan *p) {
    struct esdb_error why = {0};
    if (db->flags & ESDB_APPEND)
        es_pass_on(&p->unconfirmed, confirm_log(db, &why), &why);
}

/* Returns the first cut that removes events of a matching stream, or NULL. */
static const struct esdb_cut *find_cut(const esdb_plan *p, struct esdb_text pattern) {
    for (ES_EACH(esdb_cut, cut, p->cuts))
        if (cut->wanted > cut->from && esdb_pattern_match(pattern, cut->stream_id))
            return cut;
    return NULL;
}

struct search {
    const esdb_plan *plan;
    const struct esdb_cut *outdated;
};

static int stop_if_outdated(void *context, const struct esdb_event *record) {
    struct search *s = context;
    s->outdated = find_cut(s->plan, fmt_name_after(record->stream_id, FMT_POLICY_PREFIX));
    return s->outdated ? ESDB_END : 0;
}

/* A saved plan may have been made while the node was away. */
static int check_limits_unchanged(esdb *db, const esdb_plan *p, struct esdb_error *err) {
    const struct esdb_text types[] = {FMT_TEXT("$stream-policy"), FMT_TEXT("$size-limit")};
    struct search s = {.plan = p};
    struct esdb_query q;
    esdb_query_init(&q);
    q.flags = ESDB_WITH_SYSTEM;
    q.streams = &FMT_TEXT(FMT_POLICY_PREFIX "*");
    q.stream_count = 1;
    q.types = types;
    q.type_count = sizeof types / sizeof *types;
    q.from_position = p->made.position;
    const int rc = es_each_event(db, &q, stop_if_outdated, &s, err);
    if (!s.outdated)
        return rc < 0 ? rc : 0;
    return es_fail(err, ESDB_ECONFLICT, "%.*s: its size limit or policy is newer than the plan; make a new plan",
                   (int)s.outdated->stream_id.len, s.outdated->stream_id.at);
}

int es_plan_check_current(esdb *db, const esdb_plan *p, struct esdb_error *err) {
    struct esdb_error why = p->unconfirmed;
    if (!db->settings.replicated || !find_cut(p, FMT_TEXT("*")))
        return 0;
    const int rc = why.code != 0 ? why.code : confirm_log(db, &why);
    if (rc < 0)
        return es_fail(err, rc, "no events are removed, because this node may not be up to date: %s", why.text);
    return p->by_policy || p->by_size ? check_limits_unchanged(db, p, err) : 0;
}
