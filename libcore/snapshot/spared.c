/* spared.c: see spared.h. */
#include "libcore/snapshot/spared.h"

#include <errno.h>

#include "libcore/base/each.h"

/* An aggregate takes the latest snapshot of any program if it cannot continue from its own. */
static bool is_loaded_as_aggregate(const struct es_snapshot_kinds *k, const struct es_snapshot_kind *kind) {
    if (!kind->is_aggregate)
        return false;
    for (ES_EACH(es_snapshot_kind, other, k->list))
        if (other->fold.len == 0 && other->latest.end > kind->latest.end)
            return es_snapshot_is_followed(k, kind->latest);
    return true;
}

int es_snapshots_spare(const struct es_snapshot_kinds *k, struct es_buffer *out) {
    const bool lacks_events = es_snapshot_kinds_lack_events(k);
    for (ES_EACH(es_snapshot_kind, kind, k->list)) {
        const bool is_corrected = kind->correction.end > 0;
        if (kind->is_replaced)
            continue;
        if (is_loaded_as_aggregate(k, kind) || (lacks_events && es_snapshot_is_followed(k, kind->latest)))
            es_buffer_add(out, is_corrected ? &kind->correction : &kind->latest, sizeof kind->latest);
        if (lacks_events && !is_corrected && es_snapshot_is_followed(k, kind->fitting))
            es_buffer_add(out, &kind->fitting, sizeof kind->fitting);
    }
    return es_buffer_check(out);
}

/* ---- pruning, which deletes all snapshots of a version or none ---- */

static bool is_spared(const struct es_buffer *all, uint64_t version) {
    for (ES_EACH(es_snapshot_place, s, *all))
        if (s->end == version + 1)
            return true;
    return false;
}

static int narrow(const struct es_buffer *all, const struct esdb_snapshot *list, size_t count,
                  struct es_snapshot_range *range) {
    size_t i = 0;
    while (i < count && (list[i].version > range->last || is_spared(all, list[i].version)))
        i++;
    if (i == count)
        return ESDB_END;
    range->last = list[i].version;
    while (i < count && !is_spared(all, list[i].version))
        i++;
    if (i < count)
        range->first = list[i].version + 1;
    return 0;
}

int es_snapshot_narrow_pruning(esdb *db, struct esdb_text stream, const struct esdb_snapshot *list, size_t count,
                               struct es_snapshot_range *range, struct esdb_error *err) {
    struct es_buffer all = {0};
    struct es_snapshot_kinds kinds = {.db = db, .as_of = UINT64_MAX};
    int rc = es_snapshot_kinds_load(&kinds, stream, err);
    if (rc == 0 && es_snapshots_spare(&kinds, &all) < 0)
        rc = es_fail(err, -ENOMEM, "snapshots");
    es_snapshot_kinds_release(&kinds);
    if (rc == 0)
        rc = narrow(&all, list, count, range);
    es_buffer_release(&all);
    return rc;
}
