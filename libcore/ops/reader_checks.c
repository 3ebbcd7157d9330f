/* reader_checks.c: see reader_checks.h. */
#include "libcore/ops/reader_checks.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "format/text/compare.h"
#include "libcore/archive/archive.h"
#include "libcore/base/advice.h"
#include "libcore/base/shell_word.h"
#include "libcore/filter/union.h"
#include "libcore/fold/fold.h"
#include "libcore/index/replaced_files.h"
#include "libcore/index/tombstones.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/clock.h"
#include "libcore/query/erasure_notice.h"
#include "libcore/query/hidden.h"
#include "libcore/query/lost_versions.h"
#include "libcore/schema/schema_compare.h"
#include "libcore/store/range_check.h"

#define WATCH_MS 1000
#define SHORT_READ 100 /* so many events are read faster than the records of removals are searched */

static bool lacks_program(esdb *db, struct esdb_text name) {
    struct esdb_link_info info;
    esdb_link *link;

    if (esdb_link_open(db, name, &link, NULL) != 0)
        return false;
    esdb_link_info(link, &info);
    esdb_link_close(link);
    return info.state == ESDB_LINK_VIEW;
}

void es_warn_of_absent_link_stream(esdb *db, const struct esdb_query *q) {
    for (size_t i = 0; i < q->stream_count; i++) {
        if (!fmt_is_link_stream(q->streams[i]))
            continue;

        struct esdb_text name = fmt_name_after(q->streams[i], FMT_LINK_PREFIX);

        if (lacks_program(db, name))
            es_warn(ES_WARN_DOUBTFUL_ARGUMENT, "link %.*s has no program, and therefore no stream; use --link %s",
                    (int)name.len, name.at, ES_SHELL_TEXT(name));
    }
}

int es_link_open_to_keep(esdb *db, struct esdb_text name, esdb_link **out, struct esdb_error *err) {
    int rc = esdb_link_open(db, name, out, err);

    es_release_log(db);
    return rc;
}

uint64_t es_link_created_us(const esdb_link *link) {
    struct esdb_link_info info;

    esdb_link_info(link, &info);
    return info.created_us;
}

int es_link_check_reader(const esdb_link *link, uint64_t read_us, struct esdb_error *err) {
    struct esdb_link_info info;

    *err = (struct esdb_error){0};
    if (!link || read_us == 0 || read_us == es_link_created_us(link))
        return 0;
    esdb_link_info(link, &info);
    err->code = info.program.at ? 0 : ESDB_EINCOMPLETE;
    snprintf(err->text, sizeof err->text, "has read an earlier link, and %s the present %.*s",
             info.program.at ? "continues with" : "would miss events of", (int)info.name.len, info.name.at);
    return err->code;
}

struct es_followed_link es_followed_link_of(const char *name, const esdb_link *link) {
    return (struct es_followed_link){.name = name, .created_us = link ? es_link_created_us(link) : 0};
}

int es_followed_link_check(struct es_followed_link *w, esdb *store, struct esdb_error *err) {
    struct esdb_error why = {0};
    esdb_link *now = NULL;

    if (!w->name || es_monotonic_ms() < w->next_ms)
        return 0;
    w->next_ms = es_monotonic_ms() + WATCH_MS;
    es_release_replaced(store); /* the handle may be used for nothing else */

    int rc = esdb_link_open(store, fmt_text(w->name), &now, &why);
    bool is_same = rc == 0 && es_link_created_us(now) == w->created_us;

    esdb_link_close(now);
    if (is_same)
        return 0;
    if (rc == 0 || rc == ESDB_ENOTFOUND) {
        why = (struct esdb_error){.code = ESDB_EINCOMPLETE};
        snprintf(why.text, sizeof why.text, "%s: the link was deleted%s", w->name, rc == 0 ? " and created again" : "");
    }
    *err = why;
    return why.code;
}

void es_fold_advise_options(esdb_fold *f) {
    f->advises_options = true;
}

esdb_archive *es_fold_locations(const esdb_fold *f) {
    return f->archive.source;
}

bool es_cursor_gave_notice(const esdb_cursor *c, const struct esdb_event *e) {
    return es_cursor_gives_notices(c) && es_is_notice_type(e->event_type);
}

/* ---- removed events ---- */

/* Marks the ids of the query that an event has, and returns whether all are marked. */
static bool mark_id(const struct esdb_query *q, const struct esdb_event *e, bool *is_found, size_t *count) {
    for (size_t i = 0; i < q->id_count; i++) {
        if (!is_found[i] && fmt_text_equal(q->ids[i], e->event_id)) {
            is_found[i] = true;
            ++*count;
        }
    }
    return *count == q->id_count;
}

/* Reads the events of a query, with those of `archive` unless that is NULL. Returns whether they settle its answer. Otherwise, if
 * they fill its limit, the range of *q ends at the last of them. */
static bool is_settled(esdb *db, esdb_archive *archive, struct esdb_query *q) {
    const bool wants_ids = q->id_count > 0 && !(q->flags & ESDB_INVERT);

    if (q->limit == UINT64_MAX && !wants_ids)
        return false;

    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody);
    struct esdb_event e;
    esdb_cursor *cursor = NULL;
    bool *is_found = calloc(q->id_count + 1, sizeof *is_found), has_ids = false;
    size_t id_count = 0;
    uint64_t found = 0;
    int rc = is_found ? esdb_cursor_resume(db, q, NULL, ESDB_IGNORE_FAILED_SELECT, &cursor, NULL) : -ENOMEM;

    if (rc == 0 && archive)
        rc = esdb_cursor_add_archives(cursor, q, archive, NULL);
    while (rc == 0 && !has_ids && found < q->limit && (q->step_max == 0 || found < q->step_max) &&
           esdb_cursor_next(cursor, &e, NULL) == 0) {
        has_ids = wants_ids && mark_id(q, &e, is_found, &id_count);
        if (++found == q->limit)
            *(q->flags & ESDB_REVERSE ? &q->from_position : &q->to_position) = e.position;
    }
    esdb_cursor_close(cursor);
    free(is_found);
    es_audience_swap(user);
    return has_ids || (found == q->limit && q->flags & ES_ONLY_COUNTS);
}

/* An archive that is missing although nobody deleted it is left to the read, which fails. */
static int check_range(esdb *db, const struct esdb_query *q, esdb_archive *archive, struct es_range_check *check,
                       struct esdb_error *why) {
    int rc = es_range_check(db, q, check, why);

    if (rc == 0 && check->only_archived && !check->opens_no_archives && check->has_met_damage)
        return es_fail(why, ESDB_EINCOMPLETE, "a damaged record may be that of archived events");
    if (rc != 0 || !archive || check->reason != ESDB_LACK_REMOVED)
        return rc;
    rc = es_archive_check_deleted(archive, q, &(struct es_needed_versions){.question = check->question}, why);
    return rc == ESDB_EINCOMPLETE && esdb_archive_is_whole(archive, q, NULL) == 1 ? 0 : rc;
}

/* Returns whether a read backwards fills its limit before it meets any tombstone. A cursor over those events need not load the
 * tombstones, which takes most of the time of such a read in a store with many. */
static bool ends_after_tombstones(esdb *db, const struct esdb_query *q) {
    struct esdb_query newest = *q;
    uint64_t end;

    if (!(q->flags & ESDB_REVERSE) || !es_head_tombstones(db, 0, &end) || end <= q->from_position ||
        end > q->to_position)
        return false;
    newest.from_position = end;
    newest.flags |= ES_ONLY_COUNTS;
    return is_settled(db, NULL, &newest);
}

static bool is_surely_visible(esdb *db, const struct esdb_event *e, uint64_t tombstones_end) {
    struct es_stream_tombstones now;

    if (e->position >= tombstones_end)
        return true;
    return !fmt_is_system(e->stream_id) && es_tombstones_of(db, e->stream_id, UINT64_MAX, &now, NULL) == 0 &&
           e->version >= now.first_version && !es_tombstones_in_ranges(now.erased, e->version);
}

/* Ends the range of a short read backwards at its last event, if the log surely fills its limit. This asks for the tombstones
 * of those few events, because loading all of them takes most of the time of such a read. */
static void narrow_to_newest(esdb *db, struct esdb_query *q) {
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody);
    struct esdb_query newest = *q;
    struct esdb_event e;
    esdb_cursor *cursor = NULL;
    uint64_t end = UINT64_MAX, left = q->limit;

    newest.flags |= ES_WITH_HIDDEN;
    if ((!es_head_tombstones(db, 0, &end) || end > q->from_position) &&
        esdb_cursor_resume(db, &newest, NULL, 0, &cursor, NULL) == 0) {
        while (esdb_cursor_next(cursor, &e, NULL) == 0 && is_surely_visible(db, &e, end))
            if (--left == 0)
                q->from_position = e.position;
    }
    esdb_cursor_close(cursor);
    es_audience_swap(user);
}

/* The newest event is the right one without the oldest. Only a short read, or a range that lacks events, pays for a second read. */
static int check_answer(esdb *db, const struct esdb_query *query, esdb_archive *archive, struct es_range_check *check,
                        struct esdb_error *why) {
    const bool asks_of_removals = check->reason == ESDB_LACK_REMOVED;
    const bool is_short = query->limit <= SHORT_READ && !esdb_query_has_filter(query);
    struct esdb_query q = *query;

    q.flags &= ~(unsigned)(ESDB_WITH_ARCHIVES | ESDB_FOLLOW | ES_STOPS_BEFORE_DOUBT);
    if (asks_of_removals && is_short && q.flags & ESDB_REVERSE && q.as_of == UINT64_MAX)
        narrow_to_newest(db, &q);

    const int rc = check_range(db, &q, archive, check, why);
    struct esdb_query covered = q;

    if (rc == 0 || (asks_of_removals && !is_short && ends_after_tombstones(db, &q)) ||
        is_settled(db, archive, &covered))
        return 0;
    if (covered.from_position == q.from_position && covered.to_position == q.to_position)
        return rc;
    *why = (struct esdb_error){0};
    return check_range(db, &covered, archive, check, why);
}

static const struct es_range_check archived_events = {.reason = ESDB_LACK_REMOVED, .only_archived = true};

/* With a logged time, the first lines in the log may inherit theirs from archived lines outside the range. */
static bool may_inherit_from_archives(esdb *db, const struct esdb_query *q) {
    struct es_range_check check = archived_events;
    struct esdb_query streams;

    if (!es_union_log_time(q->match).at || q->limit == 0)
        return false;
    esdb_query_init(&streams);
    streams.streams = q->streams;
    streams.stream_count = q->stream_count;
    streams.flags = q->flags & (ESDB_ALL | ESDB_WITH_SYSTEM | ESDB_LITERAL | ESDB_REGEX);
    streams.as_of = q->as_of;
    return es_range_check(db, &streams, &check, NULL) != 0;
}

/* What was archived after as_of is read from the log, until compaction removes it there. */
enum es_archive_need es_find_archive_need(esdb *db, const struct esdb_query *q) {
    struct es_range_check check = archived_events;
    struct esdb_error why = {0};

    if (may_inherit_from_archives(db, q) || check_answer(db, q, NULL, &check, &why) != 0 ||
        (q->limit > 0 && esdb_past_is_whole(db, q, NULL) == 1))
        return ES_NEEDS_ARCHIVES;
    return check.has_met_removal ? ES_NEEDS_ONLY_LOG : ES_LACKS_NOTHING;
}

struct es_question es_question_of(const struct esdb_query *q, enum es_question_kind kind, const char *since,
                                  const char *from, const char *versions) {
    struct es_question question = {
        .kind = versions ? MAX(kind, ES_NEEDS_ALL) : kind, .to_position = q->to_position, .until_us = q->until_us};

    if (since || from)
        question.start =
            since || (strcmp(from, "0") != 0 && strcmp(from, "pos:0") != 0) ? ES_STARTS_LATER : ES_STARTS_AT_ZERO;
    return question;
}

static const char *advise_range(const struct esdb_query *q, const struct es_question *question, enum es_warning w) {
    if (question->kind == ES_DECIDES)
        return ES_DECISION_ADVICE;
    if (w == ES_WARN_REMOVED_EVENTS && es_union_log_time(q->match).at)
        return "their logged times are unknown; --from TIME begins with what was appended then";
    if (w == ES_WARN_REMOVED_EVENTS && question->kind == ES_MEASURES && question->start == ES_NO_START)
        return "the stream has had snapshots, from which esdb-fold computes its whole state; or select a later range";
    return "select a later range";
}

static int fail_on_lack(esdb *db, const struct esdb_query *q, const struct es_question *question, esdb_archive *archive,
                        enum esdb_lack reason) {
    const enum es_warning w = reason == ESDB_LACK_LOST ? ES_WARN_LOST_EVENTS : ES_WARN_REMOVED_EVENTS;
    struct es_range_check check = {
        .reason = reason, .question = question, .reads_archives = true, .opens_no_archives = !archive};
    struct esdb_error why = {0};
    const int rc = es_is_accepted(w) ? 0 : check_answer(db, q, archive, &check, &why);

    if (rc == ESDB_EINCOMPLETE)
        return es_failure(w, "%s (%s)", why.text, ES_ADVICE(advise_range(q, question, w)));
    return rc == 0 ? 0 : es_failure(w, "cannot tell whether events are missing: %s", why.text);
}

static void note_what_is_left(esdb *db, const struct esdb_query *q, esdb_archive *archive) {
    struct es_range_check check = {.reason = ESDB_LACK_REMOVED, .reads_archives = true, .opens_no_archives = !archive};
    struct esdb_error why = {0};

    if (!es_is_accepted(ES_WARN_REMOVED_EVENTS) && check_answer(db, q, archive, &check, &why) != 0)
        es_warn(ES_WARN_REMOVED_EVENTS, "%s", why.text);
}

int es_check_missing_events(esdb *db, const struct esdb_query *q, struct es_question question, esdb_archive *archive,
                            bool lacks_no_removed) {
    const bool needs_all = question.kind >= ES_NEEDS_ALL || question.start != ES_NO_START;
    struct esdb_query at_once = *q;
    uint64_t end = UINT64_MAX;
    int removed = 0;

    at_once.step_max = 0;
    if (question.to_position < UINT64_MAX)
        (void)esdb_end_position(db, &end, NULL); /* the read reports a failure */

    const int lost = needs_all ? fail_on_lack(db, &at_once, &question, archive, ESDB_LACK_LOST) : 0;

    if (!lacks_no_removed && es_question_may_be_refused(&question, end))
        removed = fail_on_lack(db, &at_once, &question, archive, ESDB_LACK_REMOVED);
    if (!lacks_no_removed && removed == 0 && question.kind != ES_LISTS && question.kind < ES_NEEDS_ALL &&
        es_audience()->is_strict)
        note_what_is_left(db, &at_once, archive);
    return lost != 0 ? lost : removed;
}

void es_hint_at_past_schemas(esdb *db, const struct esdb_query *q) {
    bool schemas_differ;

    if (q->as_of == UINT64_MAX || !es_is_watched())
        return;
    if (es_schemas_compare(db, q, q->as_of + 1, &schemas_differ, NULL) == 0 && schemas_differ)
        es_hint("events are upcast with the schemas of that time, which have changed since; %s",
                ES_ADVICE("for today's schemas, use --until TIME instead of --as-of"));
}

static int refuse_any(void *unused, const struct esdb_event *e, struct esdb_error *err) {
    (void)unused, (void)e, (void)err;
    return ESDB_EINCOMPLETE;
}

/* Deletions and erasures do not record where their events were, so any of them counts. */
bool es_may_have_destroyed_before(esdb *db, uint64_t position) {
    static const enum fmt_tombstone_kind kinds[] = {FMT_TOMBSTONE_DELETED, FMT_TOMBSTONE_CLOSED, FMT_TOMBSTONE_ERASED};
    struct esdb_query all;

    esdb_query_init(&all);
    all.flags = ESDB_ALL;
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
        if (es_range_each_tombstone(db, &all, kinds[i], refuse_any, NULL, NULL) != 0)
            return true;
    all.to_position = position;
    return esdb_range_lacks(db, &all, ESDB_LACK_DESTROYED, NULL) != 0 ||
           esdb_range_lacks(db, &all, ESDB_LACK_LOST, NULL) != 0;
}

bool es_has_removed_until(esdb *db, uint64_t epoch_us) {
    struct es_range_check check = {.reason = ESDB_LACK_REMOVED};
    struct esdb_query all;

    esdb_query_init(&all);
    all.flags |= ESDB_ALL;
    all.until_us = epoch_us;
    return es_range_check(db, &all, &check, NULL) != 0;
}
