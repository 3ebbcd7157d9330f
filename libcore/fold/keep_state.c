/* keep_state.c: see keep_state.h. */
#include "libcore/fold/keep_state.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "libcore/archive/locations/locations.h"
#include "libcore/base/each.h"
#include "libcore/fold/fold.h"
#include "libcore/snapshot/snapshot.h"
#include "libcore/store/range_check.h"

void es_fold_keep_state(esdb_fold *f, struct esdb_text kind) {
    f->keeps_state = true;
    f->former_kind = kind;
}

/* ---- the kinds of a stream's snapshots ---- */

struct es_former_kind *es_former_kind_find(const struct es_buffer *kinds, struct esdb_text name) {
    for (ES_EACH(es_former_kind, kind, *kinds))
        if (fmt_text_is(name, kind->name))
            return kind;
    return NULL;
}

/* Snapshots come newest first. A user corrects a state by saving another under its version, with or without naming the fold.
 * A fold that upcasts also saves a version again, after its schemas have changed. is_replaced: by one that names no fold. */
static void add_older(struct es_former_kind *kind, const struct fmt_snapshot *s, bool is_replaced) {
    if (is_replaced || (s->version == kind->first_version && !es_snapshot_identify(s->metadata).schemas.at))
        kind->is_corrected = true;
    if (kind->is_corrected)
        return;
    kind->first_version = MIN(kind->first_version, s->version);
    kind->last_version = MAX(kind->last_version, s->version);
}

static int note_kind(struct es_buffer *kinds, struct esdb_text stream, const struct fmt_snapshot *s, uint64_t saved_us,
                     bool is_replaced) {
    const struct esdb_text json = es_snapshot_identify(s->metadata).fold;
    struct es_former_kind found = {
        .first_version = s->version, .last_version = s->version, .saved_us = saved_us, .is_corrected = is_replaced};
    const size_t len = fmt_text_begins(json, "\"") ? fmt_json_decode(json, found.name, sizeof found.name) : 0;
    if (len == 0 || len >= sizeof found.name)
        return 0;
    struct es_former_kind *known = es_former_kind_find(kinds, fmt_text(found.name));
    if (known) {
        add_older(known, s, is_replaced);
        return 0;
    }
    snprintf(found.stream, sizeof found.stream, "%.*s", (int)stream.len, stream.at);
    return es_buffer_add(kinds, &found, sizeof found);
}

int es_former_kinds_list(esdb *db, struct esdb_text stream, const struct esdb_snapshot_query *wanted,
                         struct es_buffer *kinds, struct esdb_error *err) {
    struct es_snapshot_walk w;
    struct esdb_event e;
    struct fmt_snapshot s;
    uint64_t replaced_version = UINT64_MAX;
    int rc = es_snapshot_walk_init(&w, db, stream, wanted->as_of, err);
    while (rc == 0 && (rc = es_snapshot_walk_next(&w, &e, &s, err)) == 0) {
        if (s.version < wanted->min_version || s.version > wanted->max_version)
            continue;
        if (es_snapshot_identify(s.metadata).saver == ES_SAVER_UNNAMED)
            replaced_version = s.version;
        else if (note_kind(kinds, stream, &s, e.epoch_us, s.version == replaced_version) < 0)
            rc = es_fail(err, -ENOMEM, "snapshots");
    }
    es_snapshot_walk_release(&w);
    return rc == ESDB_END ? 0 : rc;
}

/* ---- the state of another kind ---- */

int es_fold_convert(esdb_fold *f, struct esdb_text kind, struct esdb_text state, struct es_buffer *out,
                    struct es_tagged_why *why) {
    const bool was_deep = fmt_text_begins(kind, "tagged deep"), is_deep = f->flags & ESDB_FOLD_DEEP;
    const bool reads_tags = f->kind == ESDB_FOLD_TAGGED && is_deep == was_deep;
    struct es_tagged tagged = {0};
    why->text[0] = '\0';
    if (reads_tags || !fmt_text_begins(kind, "tagged"))
        return es_buffer_add_text(out, state);
    const int rc = es_fold_add_tagged(f, &tagged, state, was_deep, why);
    if (rc == 0)
        es_tagged_put(out, NULL, &f->keys, &tagged, true);
    es_tagged_release(&tagged);
    return rc == 0 ? es_buffer_check(out) : rc;
}

/* ---- advice ---- */

static int offer(esdb_fold *f, const struct es_former_kind *kind) {
    struct es_former_kind *known = es_former_kind_find(&f->offered_kinds, fmt_text(kind->name));
    if (known)
        known->other_streams++;
    if (known || f->offered_kinds.len >= ES_FORMER_KINDS_MAX * sizeof *kind)
        return 0;
    return es_buffer_add(&f->offered_kinds, kind, sizeof *kind);
}

int es_fold_offer_kinds(esdb_fold *f, esdb *db, struct esdb_text stream, uint64_t removed_before,
                        const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_snapshot_query wanted = {.max_version = q->to_version, .as_of = q->as_of, .no_state = true};
    struct es_buffer kinds = {0};
    struct esdb_snapshot own;
    if (!f->advises_options || !f->savable || !es_fold_uses_snapshots(f) || es_snapshot_check_name(stream, NULL) < 0)
        return 0;
    int rc = es_snapshot_find(db, stream, &wanted, es_fold_is_own, f, &own, err);
    if (rc == 0) /* this fold has not changed, but fallen behind, so the other snapshots are those of other folds */
        esdb_snapshot_release(&own);
    if (rc != ESDB_ENOTFOUND)
        return rc;
    wanted.min_version = removed_before - 1;
    rc = es_former_kinds_list(db, stream, &wanted, &kinds, err);
    for (ES_EACH(es_former_kind, kind, kinds))
        if (rc == 0 && offer(f, kind) < 0)
            rc = es_fail(err, -ENOMEM, "fold");
    es_buffer_release(&kinds);
    return rc;
}

void es_fold_offer_archives(esdb_fold *f, esdb *db, const struct esdb_query *q) {
    struct es_range_check check = {.reason = ESDB_LACK_REMOVED, .only_archived = true};
    if (!f->advises_options || f->archive.source || es_range_check(db, q, &check, NULL) != ESDB_EINCOMPLETE)
        return;
    if (check.found == ES_ARCHIVED_ELSEWHERE && es_locations_need_naming(db))
        f->archive_advice = "--with-archive=WHERE includes archived events from the location WHERE; ";
    else
        f->archive_advice = "--with-archive includes archived events; ";
}

const struct es_buffer *es_fold_former_kinds(const esdb_fold *f) {
    return &f->offered_kinds;
}

const char *es_fold_archive_advice(const esdb_fold *f) {
    return f->archive_advice ? f->archive_advice : "";
}
