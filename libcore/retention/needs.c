/* needs.c: see needs.h. */
#include "libcore/retention/needs.h"

#include <stdlib.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "libcore/base/each.h"
#include "libcore/index/link_stream.h"
#include "libcore/index/stream_names.h"
#include "libcore/query/link_snapshot.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/retention.h"
#include "libcore/retention/saved_projections.h"
#include "libcore/store/range_check.h"

struct question {
    esdb *db;
    const struct es_loss *loss;
    unsigned kinds;
    es_need_fn *fn;
    void *context;
};

/* Reports a reader that needs the stream from a version on, if the loss reaches that far. */
static void answer(const struct question *q, enum es_need_kind kind, struct esdb_text name, uint64_t version) {
    if (q->kinds & kind && version < q->loss->before)
        q->fn(q->context, &(struct es_need){kind, name, q->loss->stream, version, FMT_TEXT(""), false});
}

/* The same for one that has processed everything before a position. */
static int answer_from(const struct question *q, enum es_need_kind kind, struct esdb_text name, uint64_t position,
                       struct esdb_error *err) {
    int64_t last;
    const int rc = es_stream_version_before(q->db, q->loss->stream, position, &last, err);
    if (rc == 0)
        answer(q, kind, name, (uint64_t)(last + 1));
    return rc;
}

/* ---- what holds a removal back ---- */

/* A load of an aggregate cannot start from a fold's snapshot. Its own is of no use once the next event is gone. */
static int ask_aggregate(const struct question *q, struct esdb_error *err) {
    const uint64_t from = q->loss->from;
    struct esdb_snapshot s;
    const int rc = es_snapshot_find_aggregate(q->db, q->loss->stream, from > 0 ? from - 1 : 0, UINT64_MAX, &s, err);
    if (rc < 0)
        return rc == ESDB_ENOTFOUND ? 0 : rc;
    if (s.version + 1 < q->loss->before)
        q->fn(q->context, &(struct es_need){ES_NEED_NEWER_SNAPSHOT, FMT_TEXT(""), q->loss->stream, s.version + 1,
                                            FMT_TEXT(ES_KIND_OF_AGGREGATES), false});
    esdb_snapshot_release(&s);
    return 0;
}

static int ask_newest_snapshot(const struct question *q, struct esdb_error *err) {
    int64_t newest;
    bool ever;
    const int rc = es_newest_snapshot(q->db, q->loss->stream, &newest, &ever, err);
    if (rc != 0)
        return rc;
    if (newest < 0) {
        answer(q, ever ? ES_NEED_ANOTHER_SNAPSHOT : ES_NEED_FIRST_SNAPSHOT, FMT_TEXT(""), 0);
        return 0;
    }
    answer(q, ES_NEED_NEWER_SNAPSHOT, FMT_TEXT(""), (uint64_t)(newest + 1));
    return ask_aggregate(q, err);
}

static int ask_consumers(const struct question *q, const struct es_holds *holds, struct esdb_error *err) {
    struct esdb_text holder;
    assert(holds);
    const uint64_t position = es_holds_find(holds, q->loss->stream, &holder);
    return position == UINT64_MAX ? 0 : answer_from(q, ES_NEED_CONSUMER, holder, position, err);
}

/* ---- snapshots: each reader can only continue from its own kind ---- */

/* Selects either the snapshots that a loss erases, which readers may no longer see, or those that it keeps. */
struct selection {
    const struct es_loss *loss;
    struct esdb_text stream;
    bool of_erased;
    bool with_stale;
};

static int is_selected(const void *context, const struct esdb_event *e, const struct fmt_snapshot *s,
                       struct esdb_error *err) {
    const struct selection *selection = context;
    const struct es_loss *loss = selection->loss;
    bool is_erased = false;
    int rc = 0;
    if (!fmt_is_link_stream(selection->stream))
        is_erased = s->version >= loss->from;
    else if (loss->epoch_us <= e->epoch_us)
        rc = es_link_sources_include(s->sources, loss->stream, &is_erased, err);
    return rc < 0 ? rc : is_erased == selection->of_erased;
}

static int collect(esdb *db, const struct selection *selection, struct es_snapshot_kinds *out, struct esdb_error *err) {
    struct es_snapshot_walk w;
    int rc = selection->with_stale ? es_snapshot_walk_init_with_stale(&w, db, selection->stream, err)
                                   : es_snapshot_walk_init(&w, db, selection->stream, UINT64_MAX, err);
    out->db = db;
    out->as_of = UINT64_MAX;
    if (rc == 0)
        rc = es_snapshot_kinds_collect(out, &w, is_selected, selection, err);
    es_snapshot_walk_release(&w);
    return rc;
}

/* Returns the version with which the reader of a kind begins. A fold takes its snapshot only if the log has the next event, and if no
 * program has replaced it. */
static uint64_t start_of(const struct es_snapshot_kinds *all, const struct es_snapshot_kind *kind) {
    const bool takes_snapshot =
        kind->fold.len == 0 || (es_snapshot_is_followed(all, kind->fitting) && kind->correction.end == 0);
    return takes_snapshot ? MAX(kind->fitting.end, all->begin) : all->begin;
}

int es_kind_can_go_on(const struct es_snapshot_kinds *all, struct esdb_text stream, const struct es_snapshot_kind *kind,
                      bool *out, struct esdb_error *err) {
    return es_snapshot_kinds_have_events(all, stream, start_of(all, kind), out, err);
}

/* Finds the first version that a kind needs. A reader that lacks events already needs those with which its user can still bring it
 * back, such as by --keep-state. UINT64_MAX: none. */
static int find_first_needed(const struct question *q, const struct es_snapshot_kinds *all,
                             const struct es_snapshot_kind *kind, uint64_t *out, struct esdb_error *err) {
    bool can_compute;
    *out = start_of(all, kind);
    const int rc = es_snapshot_kinds_have_events(all, q->loss->stream, *out, &can_compute, err);
    if (can_compute)
        return rc;
    if (es_snapshot_is_followed(all, kind->latest))
        *out = kind->latest.end;
    else
        *out = es_snapshot_is_followed(all, kind->discarded) ? all->first : UINT64_MAX;
    return rc;
}

/* Archiving takes nothing from a program. A fold whose snapshot it passes starts over, for which it needs all events. */
static int ask_kind(const struct question *q, const struct es_snapshot_kinds *all, const struct es_snapshot_kind *kind,
                    struct esdb_error *err) {
    const struct es_loss *loss = q->loss;
    const bool is_archiving = loss->kind == ES_LOSS_ARCHIVING;
    bool can_start_over = false;
    uint64_t needed;
    if (kind->is_replaced || (is_archiving && kind->fold.len == 0))
        return 0;
    int rc = find_first_needed(q, all, kind, &needed, err);
    if (rc == 0 && needed < loss->before && is_archiving)
        rc = es_snapshot_kinds_have_events(all, loss->stream, all->begin, &can_start_over, err);
    if (rc != 0 || needed >= loss->before || can_start_over)
        return rc;
    const bool is_unfit = kind->fitting.end < kind->latest.end && needed < kind->latest.end;
    q->fn(q->context, &(struct es_need){is_unfit ? ES_NEED_UNFIT_SNAPSHOT : ES_NEED_SNAPSHOT, kind->fold, loss->stream,
                                        MAX(needed, loss->from), es_snapshot_name_of(kind), false});
    return 0;
}

static int ask_kinds(const struct question *q, struct es_snapshot_kinds *all, struct esdb_error *err) {
    all->db = q->db;
    all->as_of = UINT64_MAX;
    int rc = es_snapshot_kinds_load_all(all, q->loss->stream, err);
    if (q->loss->kind != ES_LOSS_EXPIRY) /* the events may have left the log already */
        all->first = MIN(all->first, q->loss->from);
    for (ES_EACH(es_snapshot_kind, kind, all->list))
        if (rc == 0)
            rc = ask_kind(q, all, kind, err);
    return rc;
}

/* Returns whether the log and the archives have all events of the stream from a version on. */
static bool can_read_from(esdb *db, struct esdb_text stream, const struct es_snapshot_kinds *k, uint64_t version) {
    struct esdb_query rest = es_stream_query(&stream, 0);
    rest.from_version = version;
    return version >= k->first || es_archives_complete(db, &rest);
}

/* Returns the version from which the reader of a kind must go on with the given snapshots. */
static uint64_t first_needed(const struct es_snapshot_kinds *k, const struct es_snapshot_kind *reader) {
    for (ES_EACH(es_snapshot_kind, own, k->list))
        if (own->is_aggregate == reader->is_aggregate && fmt_text_equal(own->fold, reader->fold))
            return start_of(k, own);
    return k->begin;
}

static int ask_erased_snapshots(const struct question *q, struct es_needs *n, struct esdb_text stream,
                                struct esdb_error *err) {
    int rc = collect(q->db, &(struct selection){q->loss, stream, true, !n->asks_first}, &n->erased, err);
    for (ES_EACH(es_snapshot_kind, kind, n->erased.list)) {
        struct es_need need = {ES_NEED_SNAPSHOT, kind->fold, stream, n->kept.first, es_snapshot_name_of(kind), false};
        const uint64_t needed = first_needed(&n->kept, kind);
        if (rc != 0 || kind->is_replaced || !can_read_from(q->db, stream, &n->erased, kind->latest.end) ||
            can_read_from(q->db, stream, &n->kept, needed))
            continue;
        rc = es_snapshot_kinds_have_events(&n->kept, stream, needed, &need.lacks_only_archives, err);
        q->fn(q->context, &need);
    }
    return rc;
}

static int ask_snapshots(const struct question *q, struct es_needs *n, struct esdb_text stream,
                         struct esdb_error *err) {
    struct es_stream_tombstones tombstones;
    int rc = es_tombstones_of(q->db, stream, UINT64_MAX, &tombstones, err);
    if (rc != 0)
        return rc;
    if (q->loss->kind != ES_LOSS_REMOVAL && tombstones.truncated_before <= es_stream_begin(stream, &tombstones))
        return 0; /* any state can be computed from the log */
    if (q->loss->kind != ES_LOSS_ERASURE)
        return ask_kinds(q, &n->kept, err);
    rc = collect(q->db, &(struct selection){q->loss, stream, false, false}, &n->kept, err);
    return rc == 0 ? ask_erased_snapshots(q, n, stream, err) : rc;
}

static int ask_snapshots_of_links(const struct question *q, struct es_needs *n, struct esdb_error *err) {
    int rc = n->has_links ? 0 : es_stream_names(q->db, FMT_TEXT(FMT_LINK_PREFIX), &n->links, &n->link_count, err);
    n->has_links = rc == 0;
    for (size_t i = 0; rc == 0 && i < n->link_count; i++)
        rc = ask_snapshots(q, n, n->links[i], err);
    return rc;
}

/* ---- projections ---- */

/* The log no longer has the positions of archived events, but the records of their removal do. */
static int ask_overtaken(const struct question *q, const struct es_saved_projection *p, struct esdb_error *err) {
    struct esdb_query unread = es_stream_query(&q->loss->stream, 0);
    struct es_range_check check = {.reason = ESDB_LACK_REMOVED};
    struct esdb_error why = {0};
    unread.from_position = p->made.passed;
    unread.from_version = q->loss->from;
    unread.to_version = q->loss->before - 1;
    const int rc = es_range_check(q->db, &unread, &check, &why);
    if (rc != ESDB_EINCOMPLETE)
        return es_pass_on(err, rc, &why);
    answer(q, ES_NEED_PROJECTION, fmt_text(p->name), q->loss->from);
    return 0;
}

/* A rebuild does not miss erased versions that leave the log. */
static int ask_rebuild(const struct question *q, const struct es_saved_projection *p, struct esdb_error *err) {
    struct es_stream_tombstones t;
    uint64_t needed = q->loss->from;
    const int rc = es_tombstones_of(q->db, q->loss->stream, UINT64_MAX, &t, err);
    if (rc != 0)
        return rc;
    if (q->loss->kind == ES_LOSS_REMOVAL)
        for (uint64_t from, to; t.erased.len > 0 && fmt_tombstone_next_erased(&t.erased, &from, &to);)
            if (from <= needed && needed <= to)
                needed = to + 1;
    answer(q, ES_NEED_REBUILD, fmt_text(p->name), needed);
    return 0;
}

/* The projection lacks events to be rebuilt after an erasure. */
static void answer_for_erased(const struct question *q, const struct es_saved_projection *p) {
    struct es_range_check check = {.reason = ESDB_LACK_REMOVED, .reads_archives = true, .opens_no_archives = true};
    if (q->kinds & ES_NEED_REBUILD)
        q->fn(q->context, &(struct es_need){ES_NEED_REBUILD, fmt_text(p->name), q->loss->stream, q->loss->from,
                                            FMT_TEXT(""), es_range_check(q->db, p->made.query, &check, NULL) == 0});
}

static int ask_projection(const struct question *q, struct es_saved_projection *p, struct esdb_error *err) {
    const struct es_loss *loss = q->loss;
    if (loss->kind == ES_LOSS_ERASURE) {
        if (es_projection_is_older(&p->made, loss->epoch_us) ||
            !es_projection_may_contain(q->db, &p->made, &p->streams, loss->stream, loss->from))
            return 0;
        int rc = es_saved_projection_check(q->db, p, err);
        bool lacks_events = p->lacks_events;
        if (lacks_events && loss->before == UINT64_MAX) /* a rebuild needs nothing of a stream that is gone */
            rc = es_saved_projection_lacks_others(q->db, p, loss->stream, &lacks_events, err);
        if (lacks_events)
            answer_for_erased(q, p);
        return rc;
    }
    if (!es_stream_filter_wants(&p->streams, loss->stream))
        return 0;
    if (p->must_rebuild)
        return ask_rebuild(q, p, err);
    if (loss->kind == ES_LOSS_EXPIRY)
        return ask_overtaken(q, p, err);
    return answer_from(q, ES_NEED_PROJECTION, fmt_text(p->name), p->made.passed, err);
}

static int ask_projections(const struct question *q, struct es_needs *n, struct esdb_error *err) {
    int rc = n->has_projections ? 0 : es_saved_projections_load(q->db, &n->projections, err);
    n->has_projections = rc == 0;
    if (rc != 0)
        es_saved_projections_release(&n->projections);
    for (ES_EACH(es_saved_projection, p, n->projections))
        if (rc == 0 && !(n->asks_first && q->loss->kind == ES_LOSS_ERASURE && p->is_discarded))
            rc = ask_projection(q, p, err);
    return rc;
}

/* ---- everybody ---- */

int es_needs_find(struct es_needs *n, const struct es_loss *loss, unsigned kinds, es_need_fn *fn, void *context,
                  struct esdb_error *err) {
    const struct question q = {n->db, loss, kinds, fn, context};
    int rc = 0;
    if (loss->from >= loss->before)
        return 0;
    if (loss->kind == ES_LOSS_ARCHIVING) /* projections go on from the archives */
        kinds &= ~(unsigned)(ES_NEED_PROJECTION | ES_NEED_REBUILD);
    else if (loss->kind != ES_LOSS_REMOVAL)
        kinds &= ES_NEEDS_OF_STATES;
    if (kinds & (ES_NEED_FIRST_SNAPSHOT | ES_NEED_ANOTHER_SNAPSHOT | ES_NEED_NEWER_SNAPSHOT))
        rc = ask_newest_snapshot(&q, err);
    if (rc == 0 && kinds & ES_NEED_CONSUMER)
        rc = ask_consumers(&q, n->holds, err);
    if (rc == 0 && kinds & ES_NEED_SNAPSHOT)
        rc = ask_snapshots(&q, n, loss->stream, err);
    if (rc == 0 && kinds & ES_NEED_SNAPSHOT && loss->kind == ES_LOSS_ERASURE)
        rc = ask_snapshots_of_links(&q, n, err);
    if (rc == 0 && kinds & (ES_NEED_PROJECTION | ES_NEED_REBUILD))
        rc = ask_projections(&q, n, err);
    return rc;
}

void es_needs_release(struct es_needs *n) {
    es_saved_projections_release(&n->projections);
    es_buffer_release(&n->noted);
    es_pool_release(&n->texts);
    es_snapshot_kinds_release(&n->kept);
    es_snapshot_kinds_release(&n->erased);
    free(n->links);
}
