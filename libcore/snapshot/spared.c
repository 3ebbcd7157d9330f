/* spared.c: see spared.h. */
#include "libcore/snapshot/spared.h"

#include <errno.h>
#include <sys/param.h>

#include "format/checksum.h"
#include "format/text/json_path.h"
#include "libcore/base/each.h"
#include "libcore/index/link_stream.h"

#define PROGRAMS 0 /* the kind of the snapshots that no fold has saved */

struct spared {
    uint64_t kind; /* a checksum of the fold's signature */
    uint64_t version;
};

static int note(struct es_buffer *all, struct spared found, struct esdb_error *err) {
    for (ES_EACH(spared, known, *all))
        if (known->kind == found.kind) {
            known->version = MAX(known->version, found.version);
            return 0;
        }
    return es_buffer_add(all, &found, sizeof found) < 0 ? es_fail(err, -ENOMEM, "snapshots") : 0;
}

static int note_aggregate(esdb *db, struct esdb_text stream, struct es_buffer *all, struct esdb_error *err) {
    struct esdb_snapshot s;
    int rc = es_snapshot_find_aggregate(db, stream, 0, UINT64_MAX, &s, err);
    if (rc < 0)
        return rc == ESDB_ENOTFOUND ? 0 : rc;
    rc = note(all, (struct spared){PROGRAMS, s.version}, err);
    esdb_snapshot_release(&s);
    return rc;
}

/* A list of snapshots would not do, because it has only one for each version, and several folds may have saved that version. */
static int note_each_kind(esdb *db, struct esdb_text stream, struct es_buffer *all, struct esdb_error *err) {
    struct es_snapshot_walk w;
    struct esdb_event e;
    struct fmt_snapshot s;
    int rc = es_snapshot_walk_init(&w, db, stream, UINT64_MAX, err);
    const uint64_t first_left = w.tombstones.truncated_before;
    const bool lacks_events = first_left > es_stream_begin(stream, &w.tombstones);
    while (rc == 0 && lacks_events && (rc = es_snapshot_walk_next(&w, &e, &s, err)) == 0) {
        const struct esdb_text fold = fmt_json_get(s.metadata, "fold");
        if (s.version + 1 >= first_left)
            rc = note(all, (struct spared){fold.at ? fmt_checksum(fold.at, fold.len) : PROGRAMS, s.version}, err);
    }
    es_snapshot_walk_release(&w);
    return rc == ESDB_END ? 0 : rc;
}

static bool is_spared(const struct es_buffer *all, uint64_t version) {
    for (ES_EACH(spared, s, *all))
        if (s->version == version)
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
    int rc = note_aggregate(db, stream, &all, err);
    if (rc == 0)
        rc = note_each_kind(db, stream, &all, err);
    if (rc == 0)
        rc = narrow(&all, list, count, range);
    es_buffer_release(&all);
    return rc;
}
