/* fold_read.c: folds the events of a store, starting from snapshots, and saves the results. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "libcore/append/in_touch.h"
#include "libcore/filter/filter.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/fold/fold.h"
#include "libcore/index/link_stream.h"
#include "libcore/query/copies.h"
#include "libcore/query/cursor.h"
#include "libcore/query/format_check.h"
#include "libcore/query/one_event.h"
#include "libcore/query/selected_tombstones.h"
#include "libcore/snapshot/snapshot.h"

/* ---- reading ---- */

#define PROGRESS_EVENTS 512u /* between two calls of what esdb_fold_on_progress() was given */

/* Finds the snapshots of all streams that are wanted, by their names. */
static int begin_with_snapshots(esdb_fold *f, esdb *db, struct es_stream_filter *filter, const struct esdb_query *q,
                                struct esdb_error *err) {
    struct esdb_stream_info info;
    esdb_stream_list *list;
    int rc = esdb_stream_list_open(db, FMT_TEXT(FMT_SNAPSHOT_PREFIX "*"), ESDB_WITH_SYSTEM, &list, err);
    if (rc < 0)
        return rc;
    while ((rc = esdb_stream_list_next(list, &info, err)) == 0) {
        struct esdb_text stream = fmt_name_after(info.stream_id, FMT_SNAPSHOT_PREFIX);
        if (stream.len == 0 || stream.len > FMT_STREAM_ID_MAX || !es_is_data_stream(stream) ||
            !es_stream_filter_wants(filter, stream))
            continue;
        rc = es_fold_begin_with_snapshot(f, db, stream, q, err);
        if (rc < 0)
            break;
    }
    esdb_stream_list_close(list);
    return rc == ESDB_END ? 0 : rc;
}

/* Counts the versions from .. before - 1 that were not erased. */
static uint64_t not_erased(const struct es_tombstones *tombstones, struct esdb_text stream, uint64_t from,
                           uint64_t before) {
    size_t count;
    uint64_t n = before > from ? before - from : 0;
    for (const struct es_version_range *r = es_tombstones_ranges(tombstones, stream, &count); n > 0 && count-- > 0; r++)
        if (r->to >= from && r->from < before)
            n -= (r->to < before ? r->to + 1 : before) - (r->from > from ? r->from : from);
    return n;
}

static int note_lacking(esdb_fold *f, esdb *db, const struct es_tombstones *tombstones,
                        const struct es_tombstones_entry *e, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_text stream = es_tombstones_name(tombstones, e);
    if (es_fold_first_needed(f, stream) > 0) /* it starts from a snapshot */
        return 0;
    uint64_t begin = e->deleted_before;
    int rc = fmt_is_link_stream(stream) ? es_stream_find_begin(db, stream, f->end, &begin, err) : 0;
    if (rc < 0 || e->truncated_before <= begin)
        return rc;
    uint32_t s = es_fold_state_of(f, stream);
    if (s == UINT32_MAX)
        return es_fail(err, -ENOMEM, "fold");
    uint64_t before = q->to_version < e->truncated_before ? q->to_version + 1 : e->truncated_before;
    f->state[s].lacks = e->truncated_before;
    f->state[s].missing = not_erased(tombstones, stream, begin, before);
    return 0;
}

/* Finds incomplete states: the stream's first events were removed, and the state does not start from a snapshot. */
static int find_lacking(esdb_fold *f, esdb *db, struct es_stream_filter *filter, const struct esdb_query *q,
                        struct esdb_error *err) {
    struct es_tombstones *tombstones = NULL;
    int rc = es_tombstones_open_selected(db, filter, 0, f->end, &tombstones, err);
    for (size_t i = 0; rc == 0 && i < tombstones->slots; i++) {
        const struct es_tombstones_entry *e = &tombstones->slot[i];
        struct esdb_text stream = {(const char *)tombstones->names.at + e->name_at, e->name_len};
        if (!e->name_len || e->truncated_before <= e->deleted_before || e->first_version == UINT64_MAX ||
            !es_stream_filter_wants(filter, stream))
            continue;
        rc = note_lacking(f, db, tombstones, e, q, err);
    }
    es_tombstones_close(tombstones);
    return rc;
}

static int take_event(esdb_fold *f, const struct esdb_event *e, struct esdb_error *err) {
    if (f->copies.note && es_copies_are_in(e->stream_id)) {
        int rc = f->copies.note(f->copies.context, e, err);
        if (rc < 0)
            return rc;
    }
    uint32_t n = es_fold_state_of(f, e->stream_id);
    if (n == UINT32_MAX)
        return es_fail(err, -ENOMEM, "fold");
    struct es_fold_state *s = &f->state[n];
    s->missing -= s->missing > 0 && e->version < s->lacks;
    if (e->version < s->begin || (s->missing && !f->archive.source && !f->accepts_removals))
        return 0;
    if (es_fold_note_type(f, s, e->event_type) < 0)
        return es_fail(err, -ENOMEM, "fold");
    return es_fold_event(f, n, e, err);
}

static int fold_events(esdb_fold *f, const struct esdb_query *q, esdb_cursor *cursor, struct esdb_error *err) {
    struct esdb_error why = {0};
    struct esdb_event e = {.position = UINT64_MAX};
    int rc = 0;
    for (uint64_t n = 1; rc == 0; n++) {
        rc = esdb_cursor_next(cursor, &e, &why);
        if (rc == ESDB_EINVALID && f->archive.source && e.position == why.offset)
            es_fold_note_skipped(f, fmt_text(why.stream_id), e.version);
        if (rc == ESDB_ESELECT || rc == ESDB_EINVALID) {
            rc = es_fold_skip(f, why.text, err);
            why = (struct esdb_error){0};
            continue;
        }
        if (rc != 0) /* a gap or damage leaves no state */
            return rc == ESDB_END ? es_fold_finish(f, err) : es_pass_on(err, rc, &why);
        if (f->progress && n % PROGRESS_EVENTS == 0 && !(q->flags & ESDB_REVERSE))
            f->progress(f->context, e.position - q->from_position, f->end - q->from_position);
        rc = take_event(f, &e, err);
    }
    return rc;
}

static int put_stream_first(void *text, const struct esdb_event *e) {
    struct esdb_fold_skipped named;
    snprintf(named.text, sizeof named.text, "%.*s: %.389s", (int)MIN(e->stream_id.len, 120), e->stream_id.at,
             (char *)text);
    memcpy(text, named.text, sizeof named.text);
    return ESDB_END;
}

/* Events wait for jq without the names of their streams, so a state of several streams has to look that name up. */
static void name_invalid_event(const esdb_fold *f, esdb *db, char text[sizeof f->skipped.text]) {
    struct esdb_query q;
    if (f->unnamed_end == 0)
        return;
    esdb_query_init(&q);
    q.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    q.from_position = q.to_position = f->unnamed_end - 1;
    (void)es_each_event(db, &q, put_stream_first, text, NULL);
}

/* A missing archive is reported first, because a reducer might fail on what is left, and hide the cause. */
static int add_archives(esdb_fold *f, esdb *db, struct esdb_query q, esdb_cursor *cursor, struct esdb_error *err) {
    struct esdb_error what = {0};
    q.until_us = MIN(q.until_us, f->archive.until_us);
    int rc = esdb_cursor_add_archives(cursor, &q, f->archive.source, &what);
    if (rc == 0 && es_cursor_merged(cursor))
        rc = db->archive_access.reader->is_whole(es_cursor_merged(cursor), &what);
    if (rc == 1)
        return es_fold_refuse(f, &what, "--with-archive=WHERE reads the archives in the location WHERE", err);
    return es_pass_on(err, rc, &what);
}

static int read_events(esdb_fold *f, esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    esdb_cursor *stored;
    struct esdb_bookmark from = {.position = q->from_position};
    int rc = esdb_cursor_resume(db, q, es_fold_cursor_reports_removals(f) ? &from : NULL, 0, &stored, err);
    if (rc < 0)
        return rc;
    if (f->resumes)
        es_format_check_include_earlier(&stored->filter);
    if (f->archive.source)
        rc = add_archives(f, db, *q, stored, err);
    else if (es_fold_cursor_reports_removals(f) && f->archive.is_wanted && !(f->flags & ESDB_FOLD_NO_ARCHIVES))
        rc = esdb_cursor_add_archives(stored, q, NULL, err); /* the archived events of a deleted stream are no loss */
    if (rc == 0)
        rc = fold_events(f, q, stored, err);
    esdb_cursor_close(stored);
    if (f->skipped.count > 0)
        name_invalid_event(f, db, f->skipped.text);
    else if (rc == ESDB_EINVALID && err)
        name_invalid_event(f, db, err->text);
    return rc;
}

static int offer_ways_on(esdb_fold *f, esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    int rc = 0;
    for (const struct es_fold_state *s = f->state; rc == 0 && s < f->state + f->count; s++)
        if (s->missing)
            rc = es_fold_offer_kinds(f, db, es_fold_name(f, s), s->lacks, q, err);
    return rc;
}

/* Streams given by name have a state if they exist, even without visible events, and their version counts. */
static int complete(esdb_fold *f, esdb *db, const struct esdb_text *names, size_t count, struct esdb_error *err) {
    for (size_t i = 0; i < count; i++) {
        struct esdb_stream_info info;
        int rc = esdb_stream_info(db, names[i], &info, NULL);
        if (rc == ESDB_ENOTFOUND || (rc == 0 && info.count > 0))
            continue;
        uint32_t s = rc == 0 ? es_fold_state_of(f, names[i]) : UINT32_MAX;
        if (s == UINT32_MAX)
            return es_fail(err, rc < 0 ? rc : -ENOMEM, "fold");
        if (f->state[s].version < (int64_t)info.last_version)
            f->state[s].version = (int64_t)info.last_version;
    }
    return 0;
}

/* Counts the erased versions at the end of each stream: an append must expect the last of them. */
static int count_erased_after(esdb_fold *f, esdb *db, struct es_stream_filter *filter, uint64_t to_version,
                              struct esdb_error *err) {
    struct es_tombstones *tombstones = NULL;
    int rc = es_tombstones_open_selected(db, filter, 0, f->end, &tombstones, err);
    for (struct es_fold_state *s = f->state; rc == 0 && s < f->state + f->count; s++) {
        uint64_t next = (uint64_t)(s->version + 1);
        size_t count;
        for (const struct es_version_range *r = es_tombstones_ranges(tombstones, es_fold_name(f, s), &count);
             count-- > 0; r++)
            if (r->from <= next && next <= r->to && next <= to_version)
                next = (r->to < to_version ? r->to : to_version) + 1;
        s->erased_after = next - (uint64_t)(s->version + 1);
    }
    es_tombstones_close(tombstones);
    return rc;
}

int es_fold_refuse_snapshots(const char *action, struct esdb_error *err) {
    return es_fail(err, ESDB_EUSAGE,
                   "%s a snapshot requires all events of a stream: one stream, or each "
                   "stream of a pattern, without filters",
                   action);
}

static int read_all(esdb_fold *f, esdb *db, const struct esdb_query *q, struct es_stream_filter *filter,
                    const struct esdb_text *names, size_t count, struct esdb_error *err) {
    bool of_one = names && count == 1 && es_is_data_stream(names[0]), per_stream = f->flags & ESDB_FOLD_PER_STREAM;
    bool makes_state = f->kind == ESDB_FOLD_TAGGED || f->kind == ESDB_FOLD_REDUCE;
    bool takes_streams_whole = (per_stream || of_one) && es_query_takes_all(q);
    bool needs_all = makes_state && takes_streams_whole;
    bool resumable = needs_all && !(q->flags & ESDB_REVERSE);
    int rc = esdb_end_position(db, &f->begun, err);
    if (rc < 0)
        return rc;
    struct esdb_query now = *q; /* for a consistent view of snapshots, deletions and events */
    if (f->begun > 0 && now.as_of >= f->begun)
        now.as_of = f->begun - 1;
    f->end = now.as_of < UINT64_MAX ? now.as_of + 1 : UINT64_MAX;
    struct esdb_query rest = now;
    f->one = !per_stream;
    f->savable = resumable;
    f->accepts_removals =
        !f->is_projection && !(f->flags & ESDB_FOLD_WILL_SAVE) && es_is_accepted(ES_WARN_REMOVED_EVENTS);
    if (!resumable && (f->flags & ESDB_FOLD_WILL_SAVE || f->former_kind.at))
        return es_fold_refuse_snapshots(f->flags & ESDB_FOLD_WILL_SAVE ? "saving" : "continuing from", err);
    if (resumable && q->flags & ESDB_UPCAST)
        rc = esdb_schemas_open(db, now.as_of, &f->schemas, err); /* the same as the cursor's */
    if (rc < 0)
        return rc;
    if (f->one && es_fold_state_of(f, of_one ? names[0] : (struct esdb_text){"", 0}) == UINT32_MAX)
        return es_fail(err, -ENOMEM, "fold");
    if (resumable && es_fold_uses_snapshots(f)) {
        if (names)
            for (size_t i = 0; i < count && rc == 0; i++)
                rc = es_is_data_stream(names[i]) ? es_fold_begin_with_snapshot(f, db, names[i], &now, err) : 0;
        else
            rc = begin_with_snapshots(f, db, filter, &now, err);
    }
    const bool finds_lacks = needs_all && (!(f->flags & ESDB_FOLD_NO_SNAPSHOTS) || f->flags & ESDB_FOLD_WILL_SAVE);
    if (rc == 0 && finds_lacks)
        rc = find_lacking(f, db, filter, &now, err);
    if (of_one && f->count > 0)
        rest.from_version = f->state[0].begin > q->from_version ? f->state[0].begin : q->from_version;
    if (rc == 0)
        rc = es_fold_provide_events(f, db, &rest, names, count, finds_lacks, err);
    if (rc == 0 && rest.from_version <= rest.to_version)
        rc = read_events(f, db, &rest, err);
    if (rc == 0)
        es_fold_excuse_hidden_copies(f, db, &now);
    if (rc == 0 && names && (per_stream || of_one) && q->as_of == UINT64_MAX && q->to_version == UINT64_MAX)
        rc = complete(f, db, names, count, err);
    if (rc == 0 && takes_streams_whole && f->count > 0)
        rc = count_erased_after(f, db, filter, q->to_version, err);
    if (rc == 0 && !f->accepts_losses && !f->accepts_removals && f->archive.source)
        rc = es_fold_check_archives(f, db, &now, err);
    if (rc == 0 && !f->accepts_losses)
        rc = es_fold_check_losses(f, db, &now, err);
    return rc == 0 ? offer_ways_on(f, db, &now, err) : rc;
}

/* The query of a link leaves out the versions of earlier links. Where these are hidden anyway, it takes the whole stream. */
static int widen_link_query(esdb *db, struct esdb_text stream, struct esdb_query *q, struct esdb_error *err) {
    uint64_t begin;
    int rc = es_stream_find_begin(db, stream, q->as_of < UINT64_MAX ? q->as_of + 1 : UINT64_MAX, &begin, err);
    if (rc == 0 && q->from_version <= begin)
        q->from_version = 0;
    return rc;
}

int esdb_fold_read(esdb_fold *f, esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    struct es_stream_filter filter;
    struct esdb_text *names = NULL;
    size_t count = 0;
    if (f->count > 0)
        return es_fail(err, ESDB_EUSAGE, "this fold already has a state");
    if (q->flags & ESDB_WITH_ERASURES)
        return es_fail(err, ESDB_EUSAGE, "a fold takes no notices of erasures");
    es_fold_clear(f); /* an earlier read may have failed */
    int rc = es_begin_read(db, (struct esdb_text){0}, err);
    if (rc == 0)
        rc = es_stream_filter_init(&filter, q, err);
    if (rc < 0)
        return rc;
    rc = es_stream_filter_names(&filter, &names, &count);
    if (rc < 0)
        es_fail(err, rc, "fold");
    struct esdb_query whole = *q;
    whole.flags &= ~(unsigned)ESDB_WITH_ARCHIVES; /* a fold decides by itself which archives it needs */
    if (rc == 0 && names && count == 1 && fmt_is_link_stream(names[0]))
        rc = widen_link_query(db, names[0], &whole, err);
    if (rc == 0)
        rc = read_all(f, db, &whole, &filter, names, count, err);
    free(names);
    es_stream_filter_release(&filter);
    return rc;
}
