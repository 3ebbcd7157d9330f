/* The erasure of a copy records all its originals in "$origins". So it is enough to start from those records and from
 * the erasures themselves, and to follow the copies. Every call examines all of them, which completes an interrupted one. */
#include "libcore/retention/erase_related.h"

#include <errno.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "libcore/index/stream_names.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/erased_event.h"
#include "libcore/query/one_event.h"
#include "libcore/query/removals.h"
#include "libcore/stream/delete.h"
#include "libcore/stream/origin.h"

struct walk {
    esdb *by, *db;
    struct esdb_text reason;
    const struct es_origin *records; /* of `db`, then of `by` */
    size_t record_count, own_count;
    struct esdb_text *names; /* of all streams in `db`, including deleted ones; owned; NULL: not loaded yet */
    uint64_t *hashes;        /* of the names; owned */
    size_t name_count;
    uint64_t count;
    bool changed;
    struct esdb_error *err;
};

/* An event, as far as "$origins" identifies it. */
struct target {
    uint64_t name, version;
    uint64_t first_epoch_us, last_epoch_us;
};

static int load_names(struct walk *w) {
    int rc = es_readable_stream_names(w->db, (struct esdb_text){"", 0}, &w->names, &w->name_count, w->err);
    if (rc < 0)
        return rc;
    w->hashes = calloc(w->name_count + 1, sizeof *w->hashes);
    if (!w->hashes)
        return es_fail(w->err, -ENOMEM, "%s", w->db->path);
    for (size_t i = 0; i < w->name_count; i++)
        w->hashes[i] = es_origin_name(w->db->settings.user.store_id, w->names[i]);
    return 0;
}

/* Sets *out if `by` has the whole event and has not erased it. Copies keep their ids, so it is a different event, from a
 * history whose times overlap. */
static int is_spared(struct walk *w, struct esdb_text stream, uint64_t version, uint64_t epoch_us, bool *out) {
    struct es_event_trace there;
    struct es_stream_tombstones tombstones;
    int rc = es_stream_trace(w->by, stream, version, &there, w->err);
    *out = false;
    if (rc < 0 || !there.checksum || there.epoch_us != epoch_us)
        return rc == ESDB_ENOTFOUND ? 0 : rc;
    rc = es_tombstones_of(w->by, stream, UINT64_MAX, &tombstones, w->err);
    *out = rc == 0 && !tombstones.closed && !es_tombstones_in_ranges(tombstones.erased, version);
    return rc;
}

static int erase_in(struct walk *w, struct esdb_text stream, const struct target *t) {
    struct es_stream_tombstones tombstones;
    struct es_event_trace there;
    bool spared = false;
    int rc = es_tombstones_of(w->db, stream, UINT64_MAX, &tombstones, w->err);
    if (rc < 0 || tombstones.closed || es_tombstones_in_ranges(tombstones.erased, t->version))
        return rc;
    rc = es_event_identity(w->db, stream, t->version, &there, w->err);
    if (rc == ESDB_ENOTFOUND) { /* a truncated event may have left snapshots and the like, or be in an archive */
        there.epoch_us = t->first_epoch_us == t->last_epoch_us ? t->first_epoch_us : 0;
        spared = t->version >= tombstones.truncated_before;
        rc = spared ? 0
                    : es_removed_had_other_time(w->db, stream, t->version, t->first_epoch_us, t->last_epoch_us, &spared,
                                                w->err);
    } else if (rc == 0 && (there.epoch_us < t->first_epoch_us || there.epoch_us > t->last_epoch_us)) {
        spared = true;
    } else if (rc == 0) {
        rc = is_spared(w, stream, t->version, there.epoch_us, &spared);
    }
    if (rc < 0 || spared)
        return rc;
    w->count += t->version >= tombstones.first_version;
    w->changed = true;
    return es_version_erase(w->db, stream, t->version, there.epoch_us, w->reason, w->err);
}

static int erase(struct walk *w, const struct target *t) {
    int rc = w->hashes ? 0 : load_names(w);
    for (size_t i = 0; rc == 0 && i < w->name_count; i++)
        if (w->hashes[i] == t->name && !fmt_is_system(w->names[i]))
            rc = erase_in(w, w->names[i], t);
    return rc;
}

/* Looks at the records from `first` on: a copy of a copy is recorded after it. */
static int erase_copies(struct walk *w, const struct target *t, size_t first) {
    int rc = 0;
    for (size_t i = first; rc == 0 && i < w->own_count; i++) {
        struct es_origin o = w->records[i];
        if (!o.into || o.origin != t->name || t->version < o.from || t->version > o.to)
            continue;
        const bool new_times = o.epoch_us != o.last_epoch_us;
        es_origin_narrow(&o, t->version);
        if (o.last_epoch_us < t->first_epoch_us || o.first_epoch_us > t->last_epoch_us)
            continue;
        struct target copy = {o.into, t->version, o.first_epoch_us, o.last_epoch_us};
        if (new_times)
            copy.first_epoch_us = copy.last_epoch_us = o.epoch_us;
        rc = erase(w, &copy);
        if (rc == 0)
            rc = erase_copies(w, &copy, i + 1);
    }
    return rc;
}

static int follow_originals(struct walk *w) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < w->record_count; i++) {
        const struct es_origin *o = &w->records[i];
        const struct target original = {o->origin, o->from, o->first_epoch_us, o->last_epoch_us};
        if (!o->into && (rc = erase(w, &original)) == 0)
            rc = erase_copies(w, &original, 0);
    }
    return rc;
}

static bool is_erased_original(const struct walk *w, const struct target *t) {
    for (size_t i = 0; i < w->record_count; i++)
        if (!w->records[i].into && w->records[i].origin == t->name && w->records[i].from == t->version)
            return true;
    return false;
}

static int follow_erasure(struct walk *w, const struct esdb_event *decision) {
    struct es_erased_event x;
    if (!es_erased_event_read(decision, &x))
        return 0;
    const struct esdb_text stream = fmt_name_after(decision->stream_id, FMT_META_PREFIX);
    struct target t = {es_origin_name(w->by->settings.user.store_id, stream), x.version, x.epoch_us, x.epoch_us};
    if (!x.epoch_us && is_erased_original(w, &t)) /* that record knows more about the time */
        return 0;
    if (!x.epoch_us)
        t.last_epoch_us = decision->epoch_us;
    return erase_copies(w, &t, 0);
}

static int follow_erasures(struct walk *w) {
    struct esdb_event e;
    esdb_cursor *c;
    int rc = es_open_erasures(w->by, 0, &c, w->err);
    if (rc < 0)
        return rc;
    while (rc == 0 && (rc = esdb_cursor_next(c, &e, w->err)) == 0)
        rc = follow_erasure(w, &e);
    esdb_cursor_close(c);
    return rc == ESDB_END ? 0 : rc;
}

int es_related_erase(esdb *by, esdb *db, struct esdb_text reason, uint64_t *count, bool *changed,
                     struct esdb_error *err) {
    struct walk w = {.by = by, .db = db, .reason = reason, .err = err};
    struct es_buffer origins = {0};
    int rc = es_origins_load(db, &origins, err);
    w.own_count = origins.len / sizeof *w.records;
    if (rc == 0 && by != db)
        rc = es_origins_load(by, &origins, err);
    w.records = (const struct es_origin *)(const void *)origins.at;
    w.record_count = origins.len / sizeof *w.records;
    if (rc == 0)
        rc = follow_originals(&w);
    if (rc == 0 && w.own_count > 0)
        rc = follow_erasures(&w);
    es_buffer_release(&origins);
    free(w.names);
    free(w.hashes);
    *count += w.count;
    *changed |= w.changed;
    return rc;
}
