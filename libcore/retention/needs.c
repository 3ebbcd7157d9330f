/* needs.c: see needs.h. */
#include "libcore/retention/needs.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/base/each.h"
#include "libcore/index/link_stream.h"
#include "libcore/index/stream_names.h"
#include "libcore/query/link_snapshot.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/retention.h"
#include "libcore/retention/saved_projections.h"
#include "libcore/snapshot/snapshot.h"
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
        q->fn(q->context, &(struct es_need){kind, name, q->loss->stream, version});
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
    answer(q, ES_NEED_NEWER_SNAPSHOT, FMT_TEXT(""), s.version + 1);
    esdb_snapshot_release(&s);
    return 0;
}

static int ask_newest_snapshot(const struct question *q, struct esdb_error *err) {
    int64_t newest;
    bool ever;
    const int rc = es_newest_snapshot(q->db, q->loss->stream, &newest, &ever, err);
    if (rc != 0)
        return rc;
    answer(q, ever ? ES_NEED_NEWER_SNAPSHOT : ES_NEED_FIRST_SNAPSHOT, FMT_TEXT(""), (uint64_t)(newest + 1));
    return newest >= 0 ? ask_aggregate(q, err) : 0;
}

static int ask_consumers(const struct question *q, const struct es_holds *holds, struct esdb_error *err) {
    struct esdb_text holder;
    assert(holds);
    const uint64_t position = es_holds_find(holds, q->loss->stream, &holder);
    return position == UINT64_MAX ? 0 : answer_from(q, ES_NEED_CONSUMER, holder, position, err);
}

/* ---- snapshots: each kind of fold can only continue from its own ---- */

struct saver {
    struct esdb_text signature; /* empty: programs */
    uint64_t kept_end;          /* its best snapshot that outlasts the loss covers the versions before this; 0: none */
    uint64_t erased_end;        /* likewise for those that are erased */
};

struct savers {
    struct esdb_text stream;
    struct es_buffer list; /* struct saver */
    struct es_pool texts;
};

/* NULL: out of memory. */
static struct saver *saver_of(struct savers *all, const struct fmt_snapshot *s) {
    const struct esdb_text json = fmt_json_get(s->metadata, "fold");
    struct saver added = {.signature = json.at ? json : FMT_TEXT("")};
    for (ES_EACH(saver, known, all->list))
        if (fmt_text_equal(known->signature, added.signature))
            return known;
    if (es_pool_keep(&all->texts, &added.signature) < 0 || es_buffer_add(&all->list, &added, sizeof added) < 0)
        return NULL;
    return (struct saver *)(void *)(all->list.at + all->list.len) - 1;
}

static int erases_snapshot(const struct es_loss *loss, struct esdb_text stream, const struct esdb_event *e,
                           const struct fmt_snapshot *s, bool *out, struct esdb_error *err) {
    *out = false;
    if (loss->kind != ES_LOSS_ERASURE)
        return 0;
    if (fmt_is_link_stream(stream))
        return loss->epoch_us <= e->epoch_us ? es_link_sources_include(s->sources, loss->stream, out, err) : 0;
    *out = s->version >= loss->from;
    return 0;
}

/* Notes either the snapshots that are erased, which readers may no longer see, or those that are kept. */
static int list_savers(const struct question *q, bool of_erased, struct savers *all, struct esdb_error *err) {
    struct es_snapshot_walk w;
    struct esdb_event e;
    struct fmt_snapshot s;
    int rc = of_erased ? es_snapshot_walk_init_with_stale(&w, q->db, all->stream, err)
                       : es_snapshot_walk_init(&w, q->db, all->stream, UINT64_MAX, err);
    while (rc == 0 && (rc = es_snapshot_walk_next(&w, &e, &s, err)) == 0) {
        struct saver *saver = saver_of(all, &s);
        bool is_erased = false;
        if (!saver) {
            rc = es_fail(err, -ENOMEM, "snapshots");
            break;
        }
        rc = erases_snapshot(q->loss, all->stream, &e, &s, &is_erased, err);
        if (is_erased)
            saver->erased_end = MAX(saver->erased_end, s.version + 1);
        else if (!of_erased)
            saver->kept_end = MAX(saver->kept_end, s.version + 1);
    }
    es_snapshot_walk_release(&w);
    return rc == ESDB_END ? 0 : rc;
}

/* The stream begins at version `begin`, and the log has it from `first` on. One that was stranded earlier is not reported again. */
static bool is_stranded(const struct es_loss *loss, const struct saver *s, uint64_t begin, uint64_t first) {
    const bool loses_next = loss->from <= s->kept_end && s->kept_end < loss->before;
    if (loss->kind == ES_LOSS_REMOVAL)
        return loses_next;
    if (s->kept_end >= first)
        return false;
    if (loss->kind == ES_LOSS_ERASURE)
        return s->erased_end >= first;
    return loses_next || (loss->from <= begin && begin < loss->before);
}

static int ask_snapshots(const struct question *q, struct esdb_text stream, struct esdb_error *err) {
    const bool erases = q->loss->kind == ES_LOSS_ERASURE;
    struct savers all = {.stream = stream};
    struct es_stream_tombstones tombstones;
    int rc = es_tombstones_of(q->db, stream, UINT64_MAX, &tombstones, err);
    if (rc != 0)
        return rc;
    const uint64_t begin = es_stream_begin(stream, &tombstones), first = tombstones.truncated_before;
    if (q->loss->kind != ES_LOSS_REMOVAL && first <= begin) /* any state can be computed from the log */
        return 0;
    rc = list_savers(q, false, &all, err);
    if (rc == 0 && erases)
        rc = list_savers(q, true, &all, err);
    for (ES_EACH(saver, s, all.list))
        if (rc == 0 && is_stranded(q->loss, s, begin, first))
            q->fn(q->context, &(struct es_need){ES_NEED_SNAPSHOT, s->signature, stream, erases ? first : s->kept_end});
    es_buffer_release(&all.list);
    es_pool_release(&all.texts);
    return rc;
}

static int ask_snapshots_of_links(const struct question *q, struct es_needs *n, struct esdb_error *err) {
    int rc = n->has_links ? 0 : es_stream_names(q->db, FMT_TEXT(FMT_LINK_PREFIX), &n->links, &n->link_count, err);
    n->has_links = rc == 0;
    for (size_t i = 0; rc == 0 && i < n->link_count; i++)
        rc = ask_snapshots(q, n->links[i], err);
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

static int ask_projection(const struct question *q, struct es_saved_projection *p, struct esdb_error *err) {
    const struct es_loss *loss = q->loss;
    if (loss->kind == ES_LOSS_ERASURE) {
        if (!es_projection_may_contain(q->db, &p->made, &p->streams, loss->stream, loss->from))
            return 0;
        const int rc = es_saved_projection_check(q->db, p, err);
        if (p->lacks_events)
            answer(q, ES_NEED_REBUILD, fmt_text(p->name), loss->from);
        return rc;
    }
    if (!es_stream_filter_wants(&p->streams, loss->stream))
        return 0;
    if (p->must_rebuild) {
        answer(q, ES_NEED_REBUILD, fmt_text(p->name), loss->from);
        return 0;
    }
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
        if (rc == 0)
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
    if (loss->kind != ES_LOSS_REMOVAL)
        kinds &= ES_NEEDS_OF_STATES;
    if (kinds & (ES_NEED_FIRST_SNAPSHOT | ES_NEED_NEWER_SNAPSHOT))
        rc = ask_newest_snapshot(&q, err);
    if (rc == 0 && kinds & ES_NEED_CONSUMER)
        rc = ask_consumers(&q, n->holds, err);
    if (rc == 0 && kinds & ES_NEED_SNAPSHOT)
        rc = ask_snapshots(&q, loss->stream, err);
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
    free(n->links);
}
