/* range_check.c: see range_check.h. */
#include "libcore/store/range_check.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "libcore/base/number.h"
#include "libcore/base/pool.h"
#include "libcore/filter/union.h"
#include "libcore/index/link_stream.h"
#include "libcore/index/stream_names.h"
#include "libcore/index/tombstones.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"
#include "libcore/query/hidden.h"
#include "libcore/query/lost_versions.h"
#include "libcore/query/one_event.h"
#include "libcore/query/removals.h"
#include "libcore/query/truncation_end.h"
#include "libcore/store/archive_deletions.h"
#include "libcore/store/selected_types.h"

#define MAY_BE_INCOMPLETE "so the result may be incomplete, if any of them matched the filters"
#define FEW_STREAMS 1000 /* a reader narrows a search of more records than this to at most so many streams */

struct search {
    esdb *db;
    struct es_range_check *check;
    struct es_stream_filter streams;
    struct es_selected_types types;
    struct esdb_query range; /* its as_of is a position of the store */
    bool has_deletions;
    struct es_buffer deletions; /* of archives */
};

static bool names_stream(const struct esdb_query *q, struct esdb_text stream) {
    for (size_t i = 0; i < q->stream_count; i++)
        if (fmt_text_equal(q->streams[i], stream))
            return true;
    return false;
}

/* The store knows at most the types of removed events, so it cannot tell whether they would have passed a filter. The user may
 * know that their stream has no such events. */
static const char *effect_on_result(const struct esdb_query *range, struct esdb_text stream) {
    if (!esdb_query_has_filter(range) && !(range->flags & ESDB_INVERT))
        return "so the result covers only the remaining ones";
    if (names_stream(range, stream))
        return MAY_BE_INCOMPLETE;
    return MAY_BE_INCOMPLETE "; to leave this stream out, name the streams that you need";
}

/* ---- the rule ---- */

bool es_question_may_be_refused(const struct es_question *question, uint64_t end_position) {
    return question->kind >= ES_MEASURES || question->start != ES_NO_START || question->until_us < UINT64_MAX ||
           question->to_position < end_position - MIN(end_position, 1);
}

/* What cannot be read may have been a snapshot. */
static bool is_ledger(esdb *db, struct esdb_text stream) {
    char room[FMT_NAME_ROOM];
    const struct esdb_text snapshots = fmt_name_join(room, FMT_SNAPSHOT_PREFIX, stream);
    int64_t version = -1;
    return snapshots.at && (es_stream_version_before(db, snapshots, UINT64_MAX, &version, NULL) < 0 || version >= 0);
}

/* Decides on destroyed events that the range would have selected. None of them follows `last`. */
static bool refuse_answer(const struct search *s, struct esdb_text stream, struct es_truncation_end last) {
    const struct es_question *asked = s->check->question;
    if (!asked || asked->kind >= ES_NEEDS_ALL || asked->start == ES_STARTS_LATER)
        return true;
    if (asked->to_position < last.position || asked->until_us < last.epoch_us)
        return true;
    return (asked->kind == ES_MEASURES || asked->start == ES_STARTS_AT_ZERO) && is_ledger(s->db, stream);
}

/* ---- what retention has removed ---- */

/* Deletions that cannot be read leave their events archived, which is the reading that refuses more. */
static const struct es_buffer *deletions_of(struct search *s) {
    if (!s->has_deletions && es_archive_deletions_load(s->db, &s->deletions, NULL) < 0)
        es_buffer_clear(&s->deletions);
    s->has_deletions = true;
    return &s->deletions;
}

static uint64_t hashed_name_of(const struct search *s, const struct es_removal *r) {
    return es_origin_name(s->db->settings.user.store_id, r->stream);
}

/* A summary may cover years of archives, of which only the oldest have expired. */
static struct es_truncation_end find_last_destroyed(struct search *s, const struct es_removal *r) {
    const struct es_truncation_end of_record = {r->last_position, r->last_epoch_us};
    struct es_truncation_end last = {0};
    size_t count = 0;
    if (!r->archived || !s->check->question)
        return of_record;
    for (auto d = es_archive_deletions_of(deletions_of(s), hashed_name_of(s, r), &count); count > 0; d++, count--) {
        if (d->to < r->first_version || d->from > r->last_version)
            continue;
        if (!d->has_expired)
            return of_record;
        last.position = MAX(last.position, MIN(d->last_position, r->last_position));
        last.epoch_us = MAX(last.epoch_us, MIN(d->last_epoch_us, r->last_epoch_us));
    }
    return last;
}

static int check_archive(const struct search *s, const struct es_removal *r, struct esdb_error *err) {
    const int rc = r->archived ? s->check->is_archive_deleted(s->check->context, r, &s->range, err) : 0;
    if (rc != 1)
        return rc;
    return es_fail_stream(err, ESDB_EINCOMPLETE, r->stream,
                          "events in the selected range were deleted with their archives, %s",
                          effect_on_result(&s->range, r->stream));
}

static bool is_still_archived(struct search *s, const struct es_removal *r) {
    if (!r->archived || !s->check->opens_no_archives)
        return r->archived;
    return !es_archive_deletions_cover(deletions_of(s), hashed_name_of(s, r), r->first_version, r->last_version);
}

static int check_removal(struct search *s, const struct es_removal *r, struct esdb_error *err) {
    struct es_stream_tombstones now;
    if (!es_selected_types_include(&s->types, &r->types))
        return 0;
    s->check->has_met_removal = true;
    if (!refuse_answer(s, r->stream, find_last_destroyed(s, r)))
        return 0;
    if (s->check->is_archive_deleted)
        return check_archive(s, r, err);
    if (is_still_archived(s, r) ? s->check->reads_archives : s->check->only_archived)
        return 0;
    int rc = es_tombstones_of(s->db, r->stream, s->range.as_of + 1, &now, err);
    if (rc < 0 || now.closed || r->last_version < now.deleted_before) /* they would not count anyway */
        return rc;
    return es_fail_stream(err, ESDB_EINCOMPLETE, r->stream, "retention has removed events in the selected range, %s",
                          effect_on_result(&s->range, r->stream));
}

/* ---- what was truncated on request ---- */

/* The result refers to *type. */
static struct esdb_query tombstones_query(const struct esdb_query *range, const struct esdb_text *type) {
    struct esdb_query records = es_erasures_query(range->from_position); /* a tombstone follows its events */
    records.types = type;
    records.type_count = 1;
    records.to_position = range->as_of;
    records.flags |= ES_WITH_HIDDEN; /* nothing hides a tombstone, so the cursor need not ask */
    return records;
}

static int each_record_since(esdb *db, struct esdb_query records, uint64_t since_us,
                             int (*fn)(void *context, const struct esdb_event *e, struct esdb_error *err),
                             void *context, bool *has_met_damage, struct esdb_error *err) {
    esdb_cursor *c = NULL;
    records.since_us = since_us;
    int rc = esdb_cursor_resume(db, &records, NULL, 0, &c, err);
    while (rc == 0) {
        struct esdb_error why = {0};
        struct esdb_event e;
        rc = esdb_cursor_next(c, &e, &why);
        *has_met_damage |= rc == ESDB_ECORRUPT;
        if (rc == 0)
            rc = fn(context, &e, err);
        else if (rc == ESDB_ECORRUPT)
            rc = 0;
        else if (rc < 0)
            rc = es_pass_on(err, rc, &why);
    }
    esdb_cursor_close(c);
    return rc < 0 ? rc : 0;
}

int es_range_each_tombstone(esdb *db, const struct esdb_query *q, enum fmt_tombstone_kind kind,
                            int (*fn)(void *context, const struct esdb_event *e, struct esdb_error *err), void *context,
                            struct esdb_error *err) {
    const struct esdb_text type = fmt_text(fmt_tombstone_type(kind));
    return each_record_since(db, tombstones_query(q, &type), q->since_us, fn, context, &(bool){false}, err);
}

static bool find_trace(esdb *db, struct esdb_text stream, uint64_t version, struct es_event_trace *out) {
    return es_stream_trace(db, stream, version, out, NULL) == 0 && out->checksum != 0;
}

/* Returns whether the range may include one of the versions first .. last, judging by the stream itself. After compaction, only
 * the event that follows them limits their positions and times. */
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

/* Lowers *before to what a truncation hides in archives, if it takes nothing more from the log. That is so if it ends among the
 * versions that were removed earlier, or if a restore has skipped versions with it, which it marks as erased. */
static int leave_out_earlier_removals(esdb *db, struct esdb_text stream, const struct esdb_event *e, uint64_t *before,
                                      struct esdb_error *err) {
    struct es_stream_tombstones earlier, own;
    int rc = es_tombstones_of(db, stream, e->position, &earlier, err);
    if (rc == 0)
        rc = es_tombstones_of(db, stream, e->position + 1, &own, err);
    if (rc < 0)
        return rc;
    uint64_t first_new = earlier.truncated_before;
    for (uint64_t from, to; own.erased.len > 0 && fmt_tombstone_next_erased(&own.erased, &from, &to);)
        if (from <= first_new && first_new <= to)
            first_new = to + 1;
    if (first_new >= *before)
        *before = MIN(*before, own.archived_from);
    return 0;
}

/* A truncation on request hides archived events too. One that does not is by the retention of version 0.1, whose records do not
 * say whether it has archived the events. */
static int check_truncation(struct search *s, const struct esdb_event *e, struct esdb_error *err) {
    const struct esdb_text stream = fmt_name_after(e->stream_id, FMT_META_PREFIX);
    struct es_stream_tombstones now;
    uint64_t before;
    int64_t passed = -1; /* the last version before the range */
    struct es_truncation_end end = {0};
    struct es_removed_types types;
    if (!es_json_number(e->data, "truncated_before", &before))
        return 0;
    if (es_truncation_end_read(e, &end) && (end.position < s->range.from_position || end.epoch_us < s->range.since_us))
        return 0;
    es_truncation_types_read(e, &types);
    if (!es_selected_types_include(&s->types, &types))
        return 0;
    int rc = leave_out_earlier_removals(s->db, stream, e, &before, err);
    if (rc == 0)
        rc = es_tombstones_of(s->db, stream, s->range.as_of + 1, &now, err);
    if (rc == 0 && s->range.from_position > 0)
        rc = es_stream_version_before(s->db, stream, s->range.from_position, &passed, err);
    if (rc < 0 || now.closed || before <= es_stream_begin(stream, &now) || before <= (uint64_t)(passed + 1) ||
        !may_reach(s->db, &s->range, stream, es_stream_begin(stream, &now), before - 1))
        return rc;
    s->check->has_met_removal = true;
    if ((s->check->only_archived && before <= now.archived_from) || !refuse_answer(s, stream, end))
        return 0;
    return es_fail_stream(err, ESDB_EINCOMPLETE, stream, "events before version %" PRIu64 " were truncated, %s", before,
                          effect_on_result(&s->range, stream));
}

/* ---- which records to search ---- */

/* Limits the query to the "$meta:" streams of a selection without patterns, and returns whether it has. The query then refers to
 * `memory` and `list`. */
static bool narrow_to_named(const struct search *s, struct esdb_query *records, struct es_pool *memory,
                            struct es_buffer *list) {
    const struct es_stream_filter *f = &s->streams;
    if (f->flags & (ESDB_ALL | ESDB_REGEX) || f->stream_count == 0)
        return false;
    for (size_t i = 0; i < f->stream_count; i++) {
        char room[FMT_NAME_ROOM];
        const struct es_pattern *p = &f->streams[i];
        struct esdb_text meta = fmt_name_join(room, FMT_META_PREFIX, (struct esdb_text){p->text, p->len});
        if (!p->literal || !meta.at || es_pool_keep(memory, &meta) != 0 ||
            es_buffer_add(list, &meta, sizeof meta) != 0) {
            es_buffer_clear(list);
            return false;
        }
    }
    records->streams = (const void *)list->at;
    records->stream_count = f->stream_count;
    records->flags |= ESDB_LITERAL;
    return true;
}

/* Adds the "$meta:" streams of the selected streams that begin like the pattern to an array of texts. False: that has failed. */
static bool list_meta_streams(struct search *s, struct esdb_text pattern, struct es_pool *memory,
                              struct es_buffer *list) {
    struct esdb_text prefix = {pattern.at, 0}, *names;
    char room[FMT_NAME_ROOM];
    size_t count;
    while (prefix.len < MIN(pattern.len, FMT_STREAM_ID_MAX) && !strchr("*?\\", prefix.at[prefix.len]))
        prefix.len++;
    if (es_stream_names(s->db, fmt_name_join(room, FMT_META_PREFIX, prefix), &names, &count, NULL) < 0)
        return false;
    bool is_listed = true;
    for (size_t i = 0; is_listed && i < count; i++) {
        if (!es_stream_filter_wants(&s->streams, fmt_name_after(names[i], FMT_META_PREFIX)))
            continue;
        is_listed = es_pool_keep(memory, &names[i]) == 0 && es_buffer_add(list, &names[i], sizeof *names) == 0;
    }
    free(names);
    return is_listed;
}

static int count_down(void *context, const struct esdb_event *e) {
    size_t *left = context;
    (void)e;
    return --*left == 0 ? ESDB_END : 0;
}

static bool has_at_least(esdb *db, const struct esdb_query *records, size_t count) {
    if (count > 0)
        (void)es_each_event(db, records, count_down, &count, NULL);
    return count == 0;
}

/* Limits the query to the "$meta:" streams of the selected streams, unless the whole store has fewer records than there are such
 * streams. Either way, the cost follows the selection. The query then refers to `memory` and `list`. */
static void narrow_to_selected(struct search *s, struct esdb_query *records, struct es_pool *memory,
                               struct es_buffer *list) {
    if (s->range.flags & (ESDB_ALL | ESDB_REGEX) ||
        (!s->check->is_for_append && !has_at_least(s->db, records, FEW_STREAMS)))
        return;
    for (size_t i = 0; i < s->range.stream_count; i++)
        if (!list_meta_streams(s, s->range.streams[i], memory, list))
            return;
    const size_t count = list->len / sizeof *records->streams;
    if ((!s->check->is_for_append && count > FEW_STREAMS) || !has_at_least(s->db, records, count))
        return;
    records->streams = (const void *)list->at;
    records->stream_count = count;
    records->flags |= ESDB_LITERAL;
}

/* ---- the question ---- */

static int check_record(void *context, const struct esdb_event *e, struct esdb_error *err) {
    struct search *s = context;
    struct es_removal r;
    if (es_removal_precedes(e, &s->range) ||
        !es_stream_filter_wants(&s->streams, fmt_name_after(e->stream_id, FMT_META_PREFIX)))
        return 0;
    if (!es_removal_read(e, &r))
        return s->check->is_archive_deleted ? 0 : check_truncation(s, e, err);
    if (s->check->only_truncations || !es_removal_concerns(&r, s->range.from_position, &s->range))
        return 0;
    return check_removal(s, &r, err);
}

static int search_truncations(struct search *s, struct esdb_error *err) {
    const struct esdb_text type = fmt_text(fmt_tombstone_type(FMT_TOMBSTONE_TRUNCATED));
    struct esdb_query records = tombstones_query(&s->range, &type);
    struct es_pool memory = {0};
    struct es_buffer list = {0};
    records.since_us = s->range.since_us;
    if (!narrow_to_named(s, &records, &memory, &list))
        narrow_to_selected(s, &records, &memory, &list);
    const int rc = records.stream_count > 0 ? each_record_since(s->db, records, s->range.since_us, check_record, s,
                                                                &s->check->has_met_damage, err)
                                            : 0;
    es_buffer_release(&list);
    es_pool_release(&memory);
    return rc;
}

/* The record of a removal only bounds the positions of its events, so those of other streams lie between them. */
static bool is_one_remaining_event(esdb *db, const struct esdb_query *q) {
    struct esdb_query one;
    esdb_query_init(&one);
    one.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    one.from_position = one.to_position = q->from_position;
    return q->from_position == q->to_position && has_at_least(db, &one, 1);
}

/* Any place outside the store is recorded in "$archives". */
static bool has_ever_archived(esdb *db) {
    int64_t version = -1;
    return es_fstatat(db->dir, "archive", &(struct stat){0}) == 0 ||
           (es_stream_version_before(db, FMT_TEXT(FMT_ARCHIVES_STREAM), UINT64_MAX, &version, NULL) == 0 &&
            version >= 0);
}

static int check_removed(esdb *db, const struct esdb_query *q, struct es_range_check *check, struct esdb_error *err) {
    struct search s = {.db = db, .check = check, .types = {.db = db, .query = q}, .range = *q};
    struct esdb_error why = {0};
    uint64_t end, tombstones_end, logged_since_us;
    int rc = esdb_end_position(db, &end, err);
    if (rc < 0)
        return rc;
    if (es_head_tombstones(db, 0, &tombstones_end)) /* the later events may have no index yet, and need no search */
        end = MIN(end, tombstones_end);
    if (end <= q->from_position || q->limit == 0)
        return 0;
    s.range.as_of = MIN(q->as_of, end - 1);
    /* A line is logged before it is appended, so what was appended before this time was not asked for. */
    if (es_json_number(es_union_log_time(q->match), "since_us", &logged_since_us))
        s.range.since_us = MAX(q->since_us, logged_since_us);
    rc = es_stream_filter_init(&s.streams, q, err);
    if (rc < 0)
        return rc;
    rc = search_truncations(&s, &why);
    check->has_met_damage = check->has_met_damage && has_ever_archived(db);
    rc = rc == ESDB_EINCOMPLETE && is_one_remaining_event(db, q) ? 0 : es_pass_on(err, rc, &why);
    es_buffer_release(&s.deletions);
    es_selected_types_release(&s.types);
    es_stream_filter_release(&s.streams);
    return rc;
}

static bool may_be_pattern(struct esdb_text name) {
    return memchr(name.at, '*', name.len) || memchr(name.at, '?', name.len) || memchr(name.at, '\\', name.len);
}

/* The usual case for a reader that continues at a version, which need not search the removals of all streams. */
static bool begins_within_stream(esdb *db, const struct esdb_query *q) {
    struct esdb_stream_info info;

    return q->from_version > 0 && q->stream_count == 1 && !(q->flags & (ESDB_ALL | ESDB_REGEX)) &&
           (q->flags & ESDB_LITERAL || !may_be_pattern(q->streams[0])) &&
           esdb_stream_info(db, q->streams[0], &info, NULL) == 0 && (uint64_t)info.first_version <= q->from_version;
}

/* A cursor reports removals before its first event, whatever its filters. */
static int check_unread(esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_query none = *q;
    struct esdb_event e;
    esdb_cursor *cursor;

    if (begins_within_stream(db, q))
        return 0;
    none.flags &= ~(unsigned)(ESDB_REVERSE | ESDB_UPCAST | ESDB_WITH_ARCHIVES);
    none.select = fmt_text(NULL);
    none.limit = 0;

    int rc = esdb_cursor_resume(db, &none, &(struct esdb_bookmark){0}, 0, &cursor, err);

    if (rc != 0)
        return rc;
    rc = esdb_cursor_next(cursor, &e, err);
    esdb_cursor_close(cursor);
    return rc < 0 ? rc : 0;
}

int es_range_check(esdb *db, const struct esdb_query *q, struct es_range_check *check, struct esdb_error *err) {
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody); /* the read itself warns of its query */
    int rc;
    if (check->reason == ESDB_LACK_REMOVED)
        rc = check_removed(db, q, check, err);
    else if (check->reason == ESDB_LACK_UNREAD)
        rc = check_unread(db, q, err);
    else if (check->reason == ESDB_LACK_LOST)
        rc = es_lost_versions_check(db, q, (struct es_needed_versions){0}, err);
    else
        rc = es_fail(err, ESDB_EUSAGE, "the reason is not one of enum esdb_lack");
    es_audience_swap(user);
    return rc;
}

int esdb_range_lacks(esdb *db, const struct esdb_query *q, enum esdb_lack reason, struct esdb_error *err) {
    struct es_range_check check = {.reason = reason,
                                   .only_archived = reason == ESDB_LACK_ARCHIVED,
                                   .reads_archives = reason == ESDB_LACK_DESTROYED};
    check.opens_no_archives = check.only_archived || check.reads_archives;
    if (check.opens_no_archives)
        check.reason = ESDB_LACK_REMOVED;
    const int rc = es_range_check(db, q, &check, err);
    return rc == ESDB_EINCOMPLETE ? 1 : rc;
}
