/* spared.c: see spared.h. */
#include "libcore/snapshot/spared.h"

#include <errno.h>
#include <inttypes.h>

#include "libcore/base/each.h"
#include "libcore/base/shell_word.h"

int es_snapshots_spare(const struct es_snapshot_kinds *k, struct es_buffer *out) {
    for (ES_EACH(es_snapshot_kind, kind, k->list)) {
        const bool is_corrected = kind->correction.end > 0;
        const struct es_snapshot_place note = {.record = kind->discarded.record};
        if (kind->is_replaced)
            continue;
        if (kind->latest.end > 0)
            es_buffer_add(out, is_corrected ? &kind->correction : &kind->latest, sizeof kind->latest);
        if (!is_corrected && es_snapshot_is_followed(k, kind->fitting))
            es_buffer_add(out, &kind->fitting, sizeof kind->fitting);
        if (kind->is_discard_noted)
            es_buffer_add(out, &note, sizeof note);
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

/* ---- saving over them ---- */

static const struct es_snapshot_kind *find_fold_at(const struct es_snapshot_kinds *k, uint64_t version) {
    for (ES_EACH(es_snapshot_kind, kind, k->list))
        if (kind->fold.len > 0 && !kind->is_replaced && kind->correction.end == 0 &&
            (kind->latest.end == version + 1 || kind->fitting.end == version + 1))
            return kind;
    return NULL;
}

int es_snapshot_check_replacement(esdb *db, struct esdb_text stream, uint64_t version, struct esdb_error *err) {
    struct es_snapshot_kinds kinds = {.db = db, .as_of = UINT64_MAX};
    bool has_events = true;
    int rc = es_snapshot_kinds_load(&kinds, stream, err);
    const struct es_snapshot_kind *fold = rc == 0 ? find_fold_at(&kinds, version) : NULL;
    if (fold)
        rc = es_snapshot_kinds_have_events(&kinds, stream, kinds.begin, &has_events, err);
    if (rc == 0 && !has_events)
        rc = es_fail_stream(err, ESDB_EINCOMPLETE, stream,
                            "nothing was saved: a fold has the only copy of its state in a snapshot of version %" PRIu64
                            ". To save your program's state beside it, add -m kind=" ES_KIND_OF_PROGRAMS
                            "; to correct the fold's state, add -m fold=%s",
                            version, ES_SHELL_TEXT(es_snapshot_name_of(fold)));
    es_snapshot_kinds_release(&kinds);
    return rc;
}
