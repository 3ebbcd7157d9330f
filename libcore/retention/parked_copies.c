/* parked_copies.c: see parked_copies.h. */
#include "libcore/retention/parked_copies.h"

#include <stdlib.h>

#include "format/system_streams.h"
#include "libcore/retention/retention.h"

static bool removes_copies(const struct esdb_cut *cut) {
    return cut->from < cut->before && fmt_is_link_stream(cut->stream_id);
}

static int check_subscription(esdb *db, const struct esdb_cut *cut, struct esdb_text name, struct esdb_error *err) {
    struct esdb_parked_entry *list = NULL;
    size_t count = 0, lost = 0;
    int rc = esdb_parked_list(db, name, &list, &count, err);
    for (size_t i = 0; rc >= 0 && i < count; i++) {
        struct esdb_parked p;
        char *texts;
        if ((rc = esdb_parked_get(db, name, &list[i], &p, &texts, err)) != 0)
            continue;
        lost += fmt_text_equal(p.stream_id, cut->stream_id) && p.version < cut->before;
        free(texts);
    }
    free(list);
    if (lost > 0)
        es_warn(ES_WARN_AFFECTED_CONSUMERS,
                "%.*s: removing these copies drops %zu parked event%s of the subscription %.*s",
                (int)cut->stream_id.len, cut->stream_id.at, lost, lost == 1 ? "" : "s", (int)name.len, name.at);
    return rc < 0 ? rc : 0;
}

static int check_cut(esdb *db, const struct esdb_cut *cut, struct esdb_error *err) {
    struct esdb_text *names;
    size_t count;
    int rc = esdb_subscription_names(db, &names, &count, err);
    if (rc != 0)
        return rc;
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = check_subscription(db, cut, names[i], err);
    free(names);
    return rc;
}

static void warn_of_cut(esdb *db, const struct esdb_cut *cut) {
    struct esdb_error why = {0};
    if (removes_copies(cut) && check_cut(db, cut, &why) != 0)
        es_warn(ES_WARN_AFFECTED_CONSUMERS, "%.*s: cannot tell whether a subscription has parked these copies: %s",
                (int)cut->stream_id.len, cut->stream_id.at, why.text);
}

void es_warn_of_parked_copies(esdb *db, const esdb_plan *p) {
    size_t count;
    const struct esdb_cut *cuts = esdb_plan_cuts(p, &count);
    if (!p->r.ignore_subscriptions) /* parked events hold the cuts back */
        return;
    for (size_t i = 0; i < count; i++)
        warn_of_cut(db, &cuts[i]);
}

void es_warn_of_all_parked_copies(esdb *db, struct esdb_text link) {
    char room[FMT_NAME_ROOM];
    const struct esdb_cut all = {.stream_id = fmt_name_join(room, FMT_LINK_PREFIX, link), .before = UINT64_MAX};
    if (all.stream_id.at)
        warn_of_cut(db, &all);
}
