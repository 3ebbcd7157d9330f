/* kinds.c: see kinds.h. Snapshots arrive in the order of a walk, the last one saved first. */
#include "libcore/snapshot/kinds.h"

#include <errno.h>

#include "format/system_streams.h"
#include "format/text/compare.h"
#include "libcore/base/each.h"
#include "libcore/index/link_stream.h"
#include "libcore/query/one_event.h"
#include "libcore/snapshot/snapshot_schemas.h"
#include "libcore/store/range_check.h"

static struct es_snapshot_kind *find(const struct es_snapshot_kinds *k, struct esdb_text fold, bool is_aggregate) {
    for (ES_EACH(es_snapshot_kind, kind, k->list))
        if (kind->is_aggregate == is_aggregate && fmt_text_equal(kind->fold, fold))
            return kind;
    return NULL;
}

/* Adds the kind unless it is known. 0 or -ENOMEM. */
static int add_kind(struct es_snapshot_kinds *k, struct es_snapshot_kind kind) {
    if (find(k, kind.fold, kind.is_aggregate))
        return 0;
    const int rc = es_pool_keep(&k->texts, &kind.fold);
    return rc < 0 ? rc : es_buffer_add(&k->list, &kind, sizeof kind);
}

static struct es_snapshot_place correction_of(const struct es_snapshot_kinds *k, struct es_snapshot_place s) {
    for (ES_EACH(es_snapshot_place, later, k->by_programs))
        if (later->end == s.end)
            return *later;
    return (struct es_snapshot_place){0};
}

/* Returns 1 if the reader that saved the snapshot would accept it with the schemas as they are, 0, or an error. */
static int fits_schemas(struct es_snapshot_kinds *k, const struct es_snapshot_identity *id,
                        const struct esdb_snapshot *s, struct esdb_error *err) {
    if (!id->upcasts)
        return 1;
    const int rc = k->schemas ? 0 : esdb_schemas_open(k->db, k->as_of, &k->schemas, err);
    if (rc < 0)
        return rc;
    if (id->saver == ES_SAVER_AGGREGATE)
        return es_aggregate_snapshot_fits_schemas(k->db, s, k->schemas, err);
    return es_snapshot_schemas_are_unchanged(k->schemas, id->schemas);
}

static struct es_snapshot_kind kind_of(const struct es_snapshot_identity *id, uint64_t saved_us) {
    return (struct es_snapshot_kind){.fold = id->fold.at ? id->fold : FMT_TEXT(""),
                                     .is_aggregate = id->saver == ES_SAVER_AGGREGATE,
                                     .saved_us = saved_us};
}

/* The record no longer counts if the kind has since saved, or was replaced. */
static int add_discarded(struct es_snapshot_kinds *k, const struct esdb_event *e, const struct fmt_snapshot *s,
                         struct esdb_error *err) {
    const struct es_snapshot_identity id = es_snapshot_identify(s->metadata);
    struct es_snapshot_kind kind = kind_of(&id, s->saved_us);
    kind.discarded = (struct es_snapshot_place){s->version + 1, e->version, e->position};
    kind.is_discard_noted = true;
    return add_kind(k, kind) < 0 ? es_fail(err, -ENOMEM, "snapshots") : 0;
}

/* A load of an aggregate looks only at the last snapshot that was saved for a version, even if that does not fit. The versions of a
 * walk usually fall, so the list is rarely searched far. */
static bool is_shadowed(const struct es_snapshot_kinds *k, uint64_t end) {
    const uint64_t *ends = (const void *)k->unfit.at;
    for (size_t i = k->unfit.len / sizeof *ends; i > 0 && end >= k->lowest_unfit; i--)
        if (ends[i - 1] == end)
            return true;
    return false;
}

/* 0 or -ENOMEM. */
static int note_unfit(struct es_snapshot_kinds *k, uint64_t end) {
    if (k->unfit.len == 0 || end < k->lowest_unfit)
        k->lowest_unfit = end;
    return es_buffer_add(&k->unfit, &end, sizeof end);
}

static int add_snapshot(struct es_snapshot_kinds *k, const struct esdb_event *e, const struct fmt_snapshot *s,
                        struct esdb_error *err) {
    const struct es_snapshot_place place = {s->version + 1, e->version, e->position};
    const struct es_snapshot_identity id = es_snapshot_identify(s->metadata);
    const struct es_snapshot_kind own = kind_of(&id, e->epoch_us);
    int rc = add_kind(k, own);
    if (rc == 0 && id.replaces.at)
        rc = add_kind(k, (struct es_snapshot_kind){.fold = id.replaces, .is_replaced = true});
    if (rc < 0)
        return es_fail(err, rc, "snapshots");

    struct es_snapshot_kind *kind = find(k, own.fold, own.is_aggregate);
    if (place.end > kind->latest.end) {
        kind->latest = place;
        kind->correction = correction_of(k, place);
        kind->overwritten = (struct es_snapshot_place){0};
    } else if (place.end == kind->latest.end && kind->overwritten.end == 0) {
        kind->overwritten = place;
    }
    if (id.saver == ES_SAVER_UNNAMED && es_buffer_add(&k->by_programs, &place, sizeof place) < 0)
        return es_fail(err, -ENOMEM, "snapshots");
    if (place.end <= kind->fitting.end || (kind->is_aggregate && is_shadowed(k, place.end)))
        return 0;
    rc = fits_schemas(k, &id, &(struct esdb_snapshot){.position = e->position, .metadata = s->metadata}, err);
    if (rc == 1)
        kind->fitting = place;
    else if (rc == 0 && kind->is_aggregate && note_unfit(k, place.end) < 0)
        return es_fail(err, -ENOMEM, "snapshots");
    return rc < 0 ? rc : 0;
}

static bool is_later(struct es_snapshot_place a, struct es_snapshot_place b) {
    return a.end != b.end ? a.end > b.end : a.record > b.record;
}

/* A program that does not load aggregates takes the latest snapshot, so an aggregate's supersedes its own. */
static void supersede_programs(struct es_snapshot_kinds *k) {
    struct es_snapshot_kind *programs = find(k, FMT_TEXT(""), false);
    const struct es_snapshot_kind *aggregates = find(k, FMT_TEXT(""), true);
    if (programs && aggregates && is_later(aggregates->latest, programs->latest) &&
        is_later(aggregates->latest, programs->discarded))
        programs->is_replaced = true;
}

int es_snapshot_kinds_collect(struct es_snapshot_kinds *k, struct es_snapshot_walk *w, es_snapshot_accept_fn *accept,
                              const void *context, struct esdb_error *err) {
    struct esdb_event e;
    struct fmt_snapshot s;
    int rc;
    k->list.len = k->by_programs.len = k->unfit.len = 0;
    es_pool_release(&k->texts);
    k->begin = es_stream_begin(w->stream, &w->tombstones);
    k->first = w->tombstones.truncated_before;
    w->gives_discarded = true;
    while ((rc = es_snapshot_walk_next(w, &e, &s, err)) == 0) {
        if (s.is_discarded)
            rc = add_discarded(k, &e, &s, err);
        else
            rc = accept ? accept(context, &e, &s, err) : 1;
        if (rc == 1)
            rc = add_snapshot(k, &e, &s, err);
        if (rc < 0)
            return rc;
    }
    supersede_programs(k);
    return rc == ESDB_END ? 0 : rc;
}

int es_snapshot_kinds_load(struct es_snapshot_kinds *k, struct esdb_text stream, struct esdb_error *err) {
    struct es_snapshot_walk w;
    int rc = es_snapshot_walk_init(&w, k->db, stream, k->as_of, err);
    if (rc == 0)
        rc = es_snapshot_kinds_collect(k, &w, NULL, NULL, err);
    es_snapshot_walk_release(&w);
    return rc;
}

/* `stored` is a kind as it would be without erasures. 0 or -ENOMEM. */
static int compare_with_stored(struct es_snapshot_kinds *k, const struct es_snapshot_kind *stored) {
    if (stored->is_replaced || stored->latest.end == 0 || stored->is_discard_noted)
        return 0;
    if (add_kind(k, (struct es_snapshot_kind){.fold = stored->fold, .is_aggregate = stored->is_aggregate}) < 0)
        return -ENOMEM;
    struct es_snapshot_kind *kind = find(k, stored->fold, stored->is_aggregate);
    if (kind->latest.end > 0 && kind->latest.record >= stored->latest.record)
        return 0;
    kind->discarded = stored->latest;
    kind->saved_us = stored->saved_us;
    kind->is_replaced = false;
    return 0;
}

static int add_unnoted(struct es_snapshot_kinds *k, struct esdb_text stream, struct esdb_error *err) {
    struct es_snapshot_kinds stored = {.db = k->db, .as_of = UINT64_MAX};
    struct es_snapshot_walk w;
    int rc = es_snapshot_walk_init_with_stale(&w, k->db, stream, err);
    if (rc == 0)
        rc = es_snapshot_kinds_collect(&stored, &w, NULL, NULL, err);
    for (ES_EACH(es_snapshot_kind, kind, stored.list))
        if (rc == 0 && compare_with_stored(k, kind) < 0)
            rc = es_fail(err, -ENOMEM, "snapshots");
    es_snapshot_walk_release(&w);
    es_snapshot_kinds_release(&stored);
    return rc;
}

int es_snapshot_kinds_load_all(struct es_snapshot_kinds *k, struct esdb_text stream, struct esdb_error *err) {
    struct es_snapshot_walk w;
    assert(k->as_of == UINT64_MAX);
    int rc = es_snapshot_walk_init(&w, k->db, stream, UINT64_MAX, err);
    const bool may_have_stale = w.stream_version >= 0 && (w.tombstones.erased.len > 0 || fmt_is_link_stream(stream));
    if (rc == 0)
        rc = es_snapshot_kinds_collect(k, &w, NULL, NULL, err);
    es_snapshot_walk_release(&w);
    return rc == 0 && may_have_stale ? add_unnoted(k, stream, err) : rc;
}

struct esdb_text es_snapshot_name_of(const struct es_snapshot_kind *kind) {
    const enum es_saver program = kind->is_aggregate ? ES_SAVER_AGGREGATE : ES_SAVER_UNNAMED;
    return es_snapshot_kind_name(
        &(struct es_snapshot_identity){.saver = kind->fold.len > 0 ? ES_SAVER_FOLD : program, .fold = kind->fold});
}

const struct es_snapshot_kind *es_snapshot_kinds_find(const struct es_snapshot_kinds *k, struct esdb_text name) {
    for (ES_EACH(es_snapshot_kind, kind, k->list))
        if (fmt_text_equal(es_snapshot_name_of(kind), name))
            return kind;
    return NULL;
}

const struct es_snapshot_kind *es_snapshot_kinds_newest(const struct es_snapshot_kinds *k) {
    const struct es_snapshot_kind *newest = NULL;
    for (ES_EACH(es_snapshot_kind, kind, k->list))
        if (!kind->is_replaced && kind->latest.end > 0 && (!newest || is_later(kind->latest, newest->latest)))
            newest = kind;
    return newest;
}

int es_snapshot_kinds_have_events(const struct es_snapshot_kinds *k, struct esdb_text stream, uint64_t version,
                                  bool *out, struct esdb_error *err) {
    struct es_range_check check = {.reason = ESDB_LACK_REMOVED, .reads_archives = true, .opens_no_archives = true};
    struct esdb_query events = es_stream_query(&stream, 0);
    struct esdb_error why = {0};
    events.from_version = version;
    events.to_version = k->first - 1;
    const int rc = version >= k->first ? 0 : es_range_check(k->db, &events, &check, &why);
    *out = rc == 0;
    return rc == ESDB_EINCOMPLETE ? 0 : es_pass_on(err, rc, &why);
}

void es_snapshot_kinds_release(struct es_snapshot_kinds *k) {
    es_buffer_release(&k->list);
    es_buffer_release(&k->by_programs);
    es_buffer_release(&k->unfit);
    es_pool_release(&k->texts);
    esdb_schemas_close(k->schemas);
    k->schemas = NULL;
}

bool es_snapshot_kinds_serve(const struct es_snapshot_kinds *k, const struct es_snapshot_kind *reader) {
    const struct es_snapshot_kind *own = find(k, reader->fold, reader->is_aggregate);
    return !es_snapshot_kinds_lack_events(k) || (own && es_snapshot_is_followed(k, own->fitting));
}
