/* keep_state.c: see keep_state.h. */
#include "libcore/fold/keep_state.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "libcore/base/each.h"
#include "libcore/fold/fold.h"
#include "libcore/snapshot/snapshot.h"

void es_fold_keep_state(esdb_fold *f, struct esdb_text kind) {
    f->keeps_state = true;
    f->former_kind = kind;
}

/* ---- the kinds of a stream's snapshots ---- */

static struct es_former_kind *find_kind(const struct es_buffer *kinds, struct esdb_text name) {
    for (ES_EACH(es_former_kind, kind, *kinds))
        if (fmt_text_is(name, kind->name))
            return kind;
    return NULL;
}

/* Snapshots come newest first. A user may correct a state under any version, so only one that the fold itself has computed lets
 * lower ones count. A second snapshot of a version is a correction too, except that a fold which upcasts saves a version again after
 * its schemas have changed. is_replaced: by one that names no fold. */
static void add_version(struct es_former_kind *kind, uint64_t version, const struct es_snapshot_identity *id,
                        bool is_replaced) {
    const bool is_overwritten = version == kind->first_version && !id->schemas.at;
    const bool is_computed = id->computed_end == version + 1;
    const bool is_floor = is_replaced || is_overwritten || !is_computed;
    if (is_floor)
        kind->first_version = kind->has_floor ? MAX(kind->first_version, version) : version;
    else if (!kind->has_floor)
        kind->first_version = MIN(kind->first_version, version);
    kind->last_version = MAX(kind->last_version, version);
    kind->is_corrected |= is_overwritten || (is_computed && kind->has_floor && !kind->has_replaced);
    kind->has_floor |= is_floor;
    kind->has_replaced |= is_replaced;
}

struct listing {
    struct esdb_text stream;
    struct es_buffer *kinds; /* struct es_former_kind */
    struct es_buffer
        unnamed; /* struct es_snapshot_range: the versions of the snapshots so far whose saver is unnamed */
};

static bool was_replaced(const struct listing *l, uint64_t version) {
    for (ES_EACH(es_snapshot_range, unnamed, l->unnamed))
        if (unnamed->first == version)
            return true;
    return false;
}

/* 0 or -ENOMEM. */
static int note_snapshot(struct listing *l, const struct fmt_snapshot *s, uint64_t saved_us) {
    const struct es_snapshot_identity id = es_snapshot_identify(s->metadata);
    const struct es_snapshot_range only = {s->version, s->version};
    struct es_former_kind added = {.name = ES_KIND_OF_PROGRAMS, .first_version = UINT64_MAX, .saved_us = saved_us};
    if (id.saver == ES_SAVER_FOLD) {
        const size_t len = fmt_text_begins(id.fold, "\"") ? fmt_json_decode(id.fold, added.name, sizeof added.name) : 0;
        if (len == 0 || len >= sizeof added.name)
            return 0;
        added.name[len] = '\0';
    }
    if (id.saver == ES_SAVER_UNNAMED && es_buffer_add(&l->unnamed, &only, sizeof only) < 0)
        return -ENOMEM;
    struct es_former_kind *known = find_kind(l->kinds, fmt_text(added.name));
    add_version(known ? known : &added, s->version, &id, id.saver == ES_SAVER_FOLD && was_replaced(l, s->version));
    if (known)
        return 0;
    snprintf(added.stream, sizeof added.stream, "%.*s", (int)l->stream.len, l->stream.at);
    return es_buffer_add(l->kinds, &added, sizeof added);
}

/* Adds the kinds of the wanted snapshots to an empty array of struct es_former_kind, the most recently saved first. */
static int list_kinds(esdb *db, struct esdb_text stream, const struct esdb_snapshot_query *wanted,
                      struct es_buffer *kinds, struct esdb_error *err) {
    struct listing l = {.stream = stream, .kinds = kinds};
    struct es_snapshot_walk w;
    struct esdb_event e;
    struct fmt_snapshot s;
    int rc = es_snapshot_walk_init(&w, db, stream, wanted->as_of, err);
    while (rc == 0 && (rc = es_snapshot_walk_next(&w, &e, &s, err)) == 0) {
        if (s.version >= wanted->min_version && s.version <= wanted->max_version &&
            note_snapshot(&l, &s, e.epoch_us) < 0)
            rc = es_fail(err, -ENOMEM, "snapshots");
    }
    es_snapshot_walk_release(&w);
    es_buffer_release(&l.unnamed);
    return rc == ESDB_END ? 0 : rc;
}

/* ---- the snapshot to continue from ---- */

static bool is_of_kind(struct esdb_text name, const struct es_snapshot_identity *id) {
    return id->saver == ES_SAVER_FOLD ? fmt_json_string_equal(id->fold, name) : fmt_text_is(name, ES_KIND_OF_PROGRAMS);
}

static bool is_of_kind_or_replacement(void *name, const struct es_snapshot_identity *id) {
    return id->saver == ES_SAVER_UNNAMED || is_of_kind(*(const struct esdb_text *)name, id);
}

/* Returns ESDB_END if a program has replaced the first snapshot of the kind, or a salvage has left a gap after it. */
static int load_first(esdb *db, struct esdb_text stream, const struct es_former_kind *kind, uint64_t as_of,
                      struct esdb_snapshot *out, struct esdb_error *err) {
    const struct esdb_snapshot_query one = {
        .min_version = kind->first_version, .max_version = kind->first_version, .as_of = as_of};
    struct esdb_text name = fmt_text(kind->name);
    int rc = es_fold_check_no_gap(db, stream, kind->first_version + 1, kind->last_version, err);
    if (rc == 0)
        rc = es_snapshot_find(db, stream, &one, is_of_kind_or_replacement, &name, out, err);
    if (rc != 0)
        return rc;
    const struct es_snapshot_identity id = es_snapshot_identify(out->metadata);
    if (is_of_kind(name, &id))
        return 0;
    esdb_snapshot_release(out);
    return ESDB_END;
}

/* Finds the oldest that counts, so that a mended program folds again as many events as it can. */
int es_former_snapshot_find(esdb *db, struct esdb_text stream, struct esdb_snapshot_query wanted, struct esdb_text name,
                            struct esdb_snapshot *out, bool *is_preferred, struct esdb_error *err) {
    struct es_buffer kinds = {0};
    int rc = ESDB_END;
    while (rc == ESDB_END) {
        es_buffer_clear(&kinds);
        rc = list_kinds(db, stream, &wanted, &kinds, err);
        const struct es_former_kind *kind = find_kind(&kinds, name);
        if (rc == 0 && !kind)
            rc = ESDB_ENOTFOUND;
        if (rc != 0)
            break;
        rc = load_first(db, stream, kind, wanted.as_of, out, err);
        *is_preferred = kind->is_corrected || fmt_text_is(name, ES_KIND_OF_PROGRAMS);
        wanted.min_version = kind->first_version + 1;
    }
    es_buffer_release(&kinds);
    return rc;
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
    struct es_former_kind *known = find_kind(&f->offered_kinds, fmt_text(kind->name));
    if (known)
        known->other_streams++;
    if (known || f->offered_kinds.len >= ES_FORMER_KINDS_MAX * sizeof *kind)
        return 0;
    return es_buffer_add(&f->offered_kinds, kind, sizeof *kind);
}

/* Offers a kind unless programs have replaced all its snapshots that count. */
static int offer_if_usable(esdb_fold *f, esdb *db, const struct esdb_snapshot_query *usable,
                           const struct es_former_kind *kind, struct esdb_error *err) {
    struct esdb_snapshot s = {0};
    bool is_preferred;
    const int rc = kind->has_replaced ? es_former_snapshot_find(db, fmt_text(kind->stream), *usable,
                                                                fmt_text(kind->name), &s, &is_preferred, err)
                                      : 0;
    if (rc < 0)
        return rc == ESDB_ENOTFOUND ? 0 : rc;
    esdb_snapshot_release(&s);
    return offer(f, kind) < 0 ? es_fail(err, -ENOMEM, "fold") : 0;
}

int es_fold_offer_kinds(esdb_fold *f, esdb *db, struct esdb_text stream, uint64_t removed_before,
                        const struct esdb_query *q, struct esdb_error *err) {
    const struct esdb_snapshot_query usable = {
        .min_version = removed_before - 1, .max_version = q->to_version, .as_of = q->as_of};
    struct es_buffer kinds = {0};
    if (!f->advises_options || !f->savable || !es_fold_uses_snapshots(f) || es_snapshot_check_name(stream, NULL) < 0)
        return 0;
    int rc = list_kinds(db, stream, &usable, &kinds, err);
    for (ES_EACH(es_former_kind, kind, kinds))
        if (rc == 0)
            rc = offer_if_usable(f, db, &usable, kind, err);
    es_buffer_release(&kinds);
    return rc;
}

const struct es_buffer *es_fold_former_kinds(const esdb_fold *f) {
    return &f->offered_kinds;
}
