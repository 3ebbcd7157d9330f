/* fold_warning.c: results that are a fair answer for some users and a wrong one for others, which the fold cannot tell apart. */
#include <inttypes.h>
#include <stdio.h>

#include "format/system_streams.h"
#include "libcore/base/number.h"
#include "libcore/base/shell_word.h"
#include "libcore/filter/union.h"
#include "libcore/fold/fold.h"
#include "libcore/index/link_stream.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/lost_versions.h"
#include "libcore/query/one_event.h"
#include "libcore/query/removals.h"

#define IF_INTENDED "if that is intended, add --no-snapshot"

void es_fold_warn_of_init(esdb_fold *f, struct esdb_text stream, uint64_t removed_before) {
    struct es_fold_warning *w = &f->warning;
    if (w->what.code != 0)
        return;
    es_fail_stream(&w->what, ESDB_EINCOMPLETE, stream,
                   "events before version %" PRIu64 " were removed; the initial state takes their place",
                   removed_before);
    snprintf(w->advice, sizeof w->advice, IF_INTENDED);
}

void es_fold_check_origin(esdb_fold *f, struct esdb_text stream, const struct esdb_snapshot *s) {
    struct es_fold_warning *w = &f->warning;
    char room[ES_FOLD_SIGNATURE_ROOM], pair[sizeof "fold=" + ES_FOLD_SIGNATURE_ROOM];
    if (w->what.code != 0 || !es_fold_is_from_program(s->metadata))
        return;
    es_fail_stream(&w->what, ESDB_EINCOMPLETE, stream,
                   "the fold starts from the snapshot of version %" PRIu64
                   ", which %sa program saved, and which may hold a different kind of state",
                   s->version, fmt_json_get(s->metadata, "fold").at ? "goes back to one that " : "");
    snprintf(pair, sizeof pair, "fold=%s", es_fold_signature(f, room).at);
    snprintf(w->advice, sizeof w->advice, "--no-snapshot ignores it; if it suits this fold, save it with -m %.100s",
             ES_SHELL_WORD(pair));
}

void es_fold_warn_of_unused_archive(esdb_fold *f, struct esdb_text name) {
    struct es_fold_warning *w = &f->warning;
    if (w->what.code != 0)
        return;
    es_fail_stream(
        &w->what, ESDB_EINCOMPLETE, name,
        "the saved state was computed without events that had been removed, and archives do not add them to it");
    snprintf(w->advice, sizeof w->advice, "--change --with-archive starts over; " IF_INTENDED);
}

/* ---- what retention has removed ---- */

struct removal_search {
    esdb_fold *fold;
    esdb *db;
    struct es_stream_filter *streams;
    const struct esdb_query *range;
    struct esdb_error *err;
};

/* The store does not know what removed events contained, so it cannot tell whether they would have passed a filter. */
static const char *effect_on_result(const struct esdb_query *range) {
    if (esdb_query_has_filter(range) || range->flags & ESDB_INVERT)
        return "so the result may be incomplete, if any of them matched the filters";
    return "so the result covers only the remaining ones";
}

/* A projection takes no range, and keeps its state unless it is told to start over. */
static void advise_on_removal(const struct removal_search *search, const struct es_removal *archived) {
    const esdb_fold *f = search->fold;
    struct es_fold_warning *w = &search->fold->warning;
    char archive[104] = "";
    if (archived) { /* the record does not name a location outside the store */
        bool is_own = archived->own_from <= archived->first_version && archived->own_before > archived->last_version;
        snprintf(archive, sizeof archive, "%s--with-archive%s %sincludes archived events%s; ",
                 f->is_projection ? "--change " : "", is_own ? "" : "=WHERE",
                 f->is_projection ? "starts over and " : "", is_own ? "" : " from the location WHERE");
    }
    snprintf(w->advice, sizeof w->advice, "%s%s--no-snapshot accepts the result without this warning", archive,
             f->is_projection ? "" : "--since selects a later range; ");
}

/* Returns ESDB_END after a warning. */
static int warn_of_removal(void *context, const struct es_removal *r, struct esdb_error *err) {
    const struct removal_search *search = context;
    esdb_fold *f = search->fold;
    struct es_stream_tombstones tombstones;
    if (r->archived && f->archive.source) /* the fold has failed if the archives lack them */
        return 0;
    int rc = es_tombstones_of(search->db, r->stream, f->end, &tombstones, err);
    if (rc < 0 || tombstones.closed || r->last_version < tombstones.deleted_before) /* they would not count anyway */
        return rc;
    es_fail_stream(&f->warning.what, ESDB_EINCOMPLETE, r->stream,
                   "retention has removed events in the selected range, %s", effect_on_result(search->range));
    advise_on_removal(search, r->archived ? r : NULL);
    return ESDB_END;
}

/* ---- what was truncated or deleted on request ---- */

/* Calls fn for the tombstones of one kind that can concern events of the range: a tombstone follows its events. */
static int each_tombstone(struct removal_search *search, enum fmt_tombstone_kind kind,
                          int (*fn)(const struct removal_search *search, const struct esdb_event *e)) {
    const struct esdb_text type = fmt_text(fmt_tombstone_type(kind));
    struct esdb_query records = es_erasures_query(search->range->from_position);
    if (search->fold->warning.what.code != 0)
        return 0;
    records.types = &type;
    records.type_count = 1;
    records.since_us = search->range->since_us;
    records.to_position = search->fold->end - 1;
    esdb_cursor *c = NULL;
    int rc = esdb_cursor_resume(search->db, &records, NULL, 0, &c, search->err);
    while (rc == 0) {
        struct esdb_error why = {0};
        struct esdb_event e;
        rc = esdb_cursor_next(c, &e, &why);
        if (rc == 0)
            rc = fn(search, &e);
        else if (rc == ESDB_ECORRUPT) /* the fold has reported damage that concerns it */
            rc = 0;
        else if (rc < 0)
            rc = es_pass_on(search->err, rc, &why);
    }
    esdb_cursor_close(c);
    return rc < 0 ? rc : 0;
}

static bool find_trace(esdb *db, struct esdb_text stream, uint64_t version, struct es_event_trace *out) {
    return es_stream_trace(db, stream, version, out, NULL) == 0 && out->checksum != 0;
}

/* Returns whether the range may include one of the versions first .. last. A truncation does not record where they were,
 * so after compaction only the event that follows them limits their positions and times. */
static bool may_reach(esdb *db, const struct esdb_query *q, struct esdb_text stream, uint64_t first, uint64_t last) {
    struct es_event_trace t;
    if (last < q->from_version || first > q->to_version)
        return false;
    if (find_trace(db, stream, first, &t) && (t.position > q->to_position || t.epoch_us > q->until_us))
        return false;
    if (find_trace(db, stream, last, &t))
        return t.position >= q->from_position && t.epoch_us >= q->since_us;
    return !find_trace(db, stream, last + 1, &t) || (t.position > q->from_position && t.epoch_us >= q->since_us);
}

/* Returns ESDB_END after a warning. */
static int warn_of_truncation(const struct removal_search *search, const struct esdb_event *e) {
    const struct esdb_text stream = fmt_name_after(e->stream_id, FMT_META_PREFIX);
    struct es_fold_warning *w = &search->fold->warning;
    struct es_stream_tombstones now;
    struct es_removal by_retention;
    uint64_t before;
    int64_t passed = -1; /* the last version before the range */
    if (es_removal_read(e, &by_retention) || !es_json_number(e->data, "truncated_before", &before) ||
        !es_stream_filter_wants(search->streams, stream))
        return 0;
    int rc = es_tombstones_of(search->db, stream, search->fold->end, &now, search->err);
    if (rc == 0 && search->range->from_position > 0)
        rc = es_stream_version_before(search->db, stream, search->range->from_position, &passed, search->err);
    if (rc < 0 || now.closed || before <= es_stream_begin(stream, &now) || before <= (uint64_t)(passed + 1) ||
        !may_reach(search->db, search->range, stream, es_stream_begin(stream, &now), before - 1))
        return rc;
    es_fail_stream(&w->what, ESDB_EINCOMPLETE, stream, "events before version %" PRIu64 " were truncated, %s", before,
                   effect_on_result(search->range));
    advise_on_removal(search, NULL);
    return ESDB_END;
}

/* Returns whether the filters of a projection may have let an event of the stream pass before the range. `last`: the
 * stream's version at that point. */
static bool may_have_folded(const struct removal_search *search, struct esdb_text stream, uint64_t last) {
    struct esdb_query past = *search->range;
    struct es_event_trace trace;
    struct esdb_event e;
    esdb_cursor *c;
    past.flags = (past.flags & ~(unsigned)(ESDB_ALL | ESDB_REGEX)) | ESDB_LITERAL;
    past.streams = &stream;
    past.stream_count = 1;
    past.as_of = past.from_position - 1;
    past.from_position = 0;
    if (!find_trace(search->db, stream, last, &trace) || esdb_cursor_resume(search->db, &past, NULL, 0, &c, NULL) < 0)
        return true;
    const bool may = esdb_cursor_next(c, &e, NULL) != ESDB_END;
    esdb_cursor_close(c);
    return may;
}

/* Returns ESDB_END after a warning. */
static int warn_of_deletion(const struct removal_search *search, const struct esdb_event *e) {
    const struct esdb_text stream = fmt_name_after(e->stream_id, FMT_META_PREFIX);
    struct es_fold_warning *w = &search->fold->warning;
    struct es_stream_tombstones then, now;
    int64_t last = -1;
    if (!es_stream_filter_wants(search->streams, stream))
        return 0;
    int rc = es_tombstones_of(search->db, stream, search->range->from_position, &then, search->err);
    if (rc == 0)
        rc = es_tombstones_of(search->db, stream, search->fold->end, &now, search->err);
    if (rc == 0)
        rc = esdb_stream_version_at(search->db, stream, search->range->from_position, &last, search->err);
    if (rc < 0 || now.deleted_before <= then.deleted_before || last < 0 ||
        !may_have_folded(search, stream, (uint64_t)last))
        return rc;
    es_fail_stream(&w->what, ESDB_EINCOMPLETE, stream,
                   "was deleted, but the projection's state still includes its events");
    snprintf(w->advice, sizeof w->advice, "--change rebuilds the state without them; " IF_INTENDED);
    return ESDB_END;
}

/* ---- the checks ---- */

static uint64_t first_needed(const void *fold, struct esdb_text stream) {
    return es_fold_first_needed(fold, stream);
}

int es_fold_check_losses(esdb_fold *f, esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc = es_lost_versions_check(db, q, (struct es_needed_versions){first_needed, f}, &why);
    if (rc != ESDB_EINCOMPLETE)
        return es_pass_on(err, rc, &why);
    f->warning.what = why;
    snprintf(f->warning.advice, sizeof f->warning.advice, "the result covers only the remaining events; " IF_INTENDED);
    return 0;
}

int es_fold_check_removals(esdb_fold *f, esdb *db, struct es_stream_filter *streams, const struct esdb_query *q,
                           struct esdb_error *err) {
    struct esdb_query range = *q;
    struct removal_search search = {f, db, streams, &range, err};
    uint64_t logged_since_us;
    if (f->warning.what.code != 0 || q->limit == 0)
        return 0;
    /* A line is logged before it is appended, so what was appended before this time was not asked for. */
    if (es_json_number(es_union_log_time(q->match), "since_us", &logged_since_us) && logged_since_us > range.since_us)
        range.since_us = logged_since_us;
    int rc = es_removals_each(db, streams, &range, 0, f->end - 1, warn_of_removal, &search, err);
    return rc < 0 ? rc : each_tombstone(&search, FMT_TOMBSTONE_TRUNCATED, warn_of_truncation);
}

int es_fold_check_continued(esdb_fold *f, esdb *db, const struct esdb_query *q, uint64_t passed,
                            struct esdb_error *err) {
    struct es_stream_filter streams;
    struct esdb_query range = *q;
    struct removal_search search = {f, db, &streams, &range, err};
    int rc = es_stream_filter_init(&streams, q, err);
    if (rc < 0)
        return rc;
    range.from_position = passed;
    rc = each_tombstone(&search, FMT_TOMBSTONE_TRUNCATED, warn_of_truncation);
    if (rc == 0)
        rc = each_tombstone(&search, FMT_TOMBSTONE_DELETED, warn_of_deletion);
    es_stream_filter_release(&streams);
    return rc;
}
