/* kept_copies.c: see kept_copies.h. */
#include "libcore/retention/kept_copies.h"

#include "format/text/compare.h"
#include "libcore/base/each.h"
#include "libcore/base/number.h"
#include "libcore/files/handle.h"
#include "libcore/query/one_event.h"
#include "libcore/snapshot/kinds.h"

static int choose_of_projection(esdb *db, struct esdb_text name, struct es_kept_copies *out, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    struct esdb_event e;
    esdb_cursor *cursor;
    const int rc = es_one_event(db, fmt_name_join(room, FMT_FOLD_PREFIX, name), -1, &cursor, &e, err);
    if (rc != 0)
        return rc;
    (void)es_json_number(e.data, "position", &out->since);
    esdb_cursor_close(cursor);
    return 0;
}

static void choose_of_kind(const struct es_snapshot_kind *kind, struct es_kept_copies *out) {
    const bool is_corrected = kind->correction.end > 0;
    if (kind->latest.end > 0)
        out->records[out->record_count++] = is_corrected ? kind->correction.record : kind->latest.record;
    if (!is_corrected && kind->fitting.end > 0 && kind->fitting.record != kind->latest.record)
        out->records[out->record_count++] = kind->fitting.record;
}

static int choose_snapshots(esdb *db, struct es_saved_state state, struct es_kept_copies *out, struct esdb_error *err) {
    struct es_snapshot_kinds kinds = {.db = db, .as_of = UINT64_MAX};
    struct es_snapshot_walk w;
    int rc = es_snapshot_walk_init(&w, db, state.stream, UINT64_MAX, err);
    if (rc == 0) {
        out->since = (uint64_t)(w.stream_version + 1);
        rc = es_snapshot_kinds_collect(&kinds, &w, NULL, NULL, err);
    }
    for (ES_EACH(es_snapshot_kind, kind, kinds.list))
        if (kind->is_aggregate == state.is_aggregate && fmt_text_equal(kind->fold, state.name))
            choose_of_kind(kind, out);
    es_snapshot_walk_release(&w);
    es_snapshot_kinds_release(&kinds);
    return rc;
}

int es_kept_copies_choose(esdb *db, struct es_saved_state state, struct es_kept_copies *out, struct esdb_error *err) {
    struct esdb_error why = {0};
    *out = (struct es_kept_copies){.since = INT64_MAX};
    const int rc = state.stream.len == 0 ? choose_of_projection(db, state.name, out, &why)
                                         : choose_snapshots(db, state, out, &why);
    return es_is_shortage(rc) ? es_pass_on(err, rc, &why) : 0;
}
