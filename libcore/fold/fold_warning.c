/* fold_warning.c: why a result is refused, or may not be what was asked for. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/system_streams.h"
#include "libcore/base/advice.h"
#include "libcore/base/shell_word.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/filter/union.h"
#include "libcore/fold/fold.h"
#include "libcore/index/link_stream.h"
#include "libcore/index/stream_names.h"
#include "libcore/index/tombstones.h"
#include "libcore/link/link.h"
#include "libcore/link/readers.h"
#include "libcore/link/recreated.h"
#include "libcore/query/lost_versions.h"
#include "libcore/query/one_event.h"
#include "libcore/query/projection.h"
#include "libcore/snapshot/snapshot.h"
#include "libcore/store/range_check.h"

#define IF_INTENDED "if that is intended, add --no-snapshot"
#define ADVICE_ROOM ES_ADVICE_ROOM

/* A fold of many streams gives each warning only for the first. */
static void warn(esdb_fold *f, enum es_warning w, const struct esdb_error *what, const char *advice) {
    if (f->warned & ES_WARNING_BIT(w))
        return;
    f->warned |= ES_WARNING_BIT(w);
    if (f->advises_options)
        es_warn(w, "%s (%s)", what->text, ES_ADVICE(advice));
    else
        es_warn(w, "%s", what->text);
}

bool es_fold_is_refused(void) {
    return es_audience_check(es_audience(), NULL) != 0;
}

/* The advice matters more than the end of a long text. */
static int refuse_with(const struct esdb_error *what, const char *advice, struct esdb_error *err) {
    if (!err)
        return ESDB_EINCOMPLETE;
    es_pass_on(err, ESDB_EINCOMPLETE, what);
    const size_t len = strnlen(err->text, sizeof err->text - sizeof " ()" - strlen(advice));
    snprintf(err->text + len, sizeof err->text - len, " (%s)", advice);
    return ESDB_EINCOMPLETE;
}

int es_fold_refuse(esdb_fold *f, const struct esdb_error *what, const char *advice, struct esdb_error *err) {
    if (!f->advises_options || f->has_advised)
        return es_pass_on(err, ESDB_EINCOMPLETE, what);
    f->has_advised = err != NULL;
    return refuse_with(what, ES_ADVICE(advice), err);
}

/* ---- where a state begins ---- */

static bool is_own_takeover(void *fold, const struct es_snapshot_identity *id) {
    return id->replaces.at && !es_fold_is_without_zone(fold, id->replaces) && es_fold_is_own(fold, id);
}

static void warn_of_takeover(esdb_fold *f, struct esdb_text stream, struct esdb_text metadata) {
    const struct es_snapshot_identity id = es_snapshot_identify(metadata);
    const struct esdb_text own = fmt_json_body(id.fold), replaced = id.replaces;
    struct esdb_error what = {0};
    char pair[sizeof "fold=" + ES_FOLD_SIGNATURE_ROOM], advice[ADVICE_ROOM];
    if (fmt_json_string_equal(replaced, f->former_kind))
        return;
    es_fail_stream(
        &what, ESDB_EINCOMPLETE, stream,
        "the fold goes on from its own snapshot, because it has already taken over the state of the kind %.*s",
        (int)replaced.len, replaced.at);
    snprintf(pair, sizeof pair, "fold=%.*s", (int)own.len, own.at);
    snprintf(
        advice, sizeof advice,
        "if that was the wrong kind, let its fold save again; then run the right former fold with --per-stream, and "
        "give that state and version to esdb-snapshot save -m %.90s",
        ES_SHELL_WORD(pair));
    warn(f, ES_WARN_SAVED_STATE, &what, advice);
}

int es_fold_check_takeover(esdb_fold *f, esdb *db, struct esdb_text stream, const struct esdb_query *q,
                           struct esdb_error *err) {
    const struct esdb_snapshot_query wanted = {.max_version = q->to_version, .as_of = q->as_of, .no_state = true};
    struct esdb_snapshot s;
    if (!f->former_kind.at)
        return 0;
    const int rc = es_snapshot_find(db, stream, &wanted, is_own_takeover, f, &s, err);
    if (rc < 0)
        return rc == ESDB_ENOTFOUND ? 0 : rc;
    warn_of_takeover(f, stream, s.metadata);
    esdb_snapshot_release(&s);
    return 0;
}

void es_fold_hint_at_init(const esdb_fold *f, struct esdb_text name, const char *saved, bool is_kept) {
    char own[ES_FOLD_CHECKSUM_ROOM];
    es_fold_init_checksum(f, own);
    if (!saved[0] || strcmp(saved, own) == 0)
        return;
    if (!is_kept)
        es_hint("%.*s: the state was rebuilt from a different initial state than before; %s", (int)name.len, name.at,
                ES_ADVICE("to start from the earlier one, use --change --init JSON"));
    else if (f->given_init.len > 0)
        es_hint("%.*s: the saved state began with a different initial state, so %s", (int)name.len, name.at,
                ES_ADVICE("--init has no effect; --change discards the state and starts over"));
}

/* ---- events that are missing ---- */

/* A projection takes no range. With --log-time, a later --since does not help, since the logged times of removed events are
 * unknown. */
static int refuse_removal(esdb_fold *f, const struct esdb_query *q, const struct esdb_error *what,
                          struct esdb_error *err) {
    char advice[ADVICE_ROOM];
    if (!f->advises_options)
        return refuse_with(what, "accept the warning removed-events to leave them out", err);
    snprintf(advice, sizeof advice, "%s%s accepts that removed events are left out",
             f->is_projection || es_union_log_time(q->match).at ? "" : "--since selects a later range; ",
             f->is_projection ? "--no-snapshot" : "--no-warn removed-events");
    return es_fold_refuse(f, what, advice, err);
}

static int check_range(esdb_fold *f, esdb *db, const struct esdb_query *q, struct es_range_check check,
                       struct esdb_error *err) {
    struct esdb_error what = {0};
    const int rc = es_range_check(db, q, &check, &what);
    return rc == ESDB_EINCOMPLETE ? refuse_removal(f, q, &what, err) : es_pass_on(err, rc, &what);
}

int es_fold_check_removals(esdb_fold *f, esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    const bool wants_only_log = f->flags & ESDB_FOLD_NO_ARCHIVES && !f->is_projection; /* whose later runs would not */
    const struct es_range_check check = {.reason = ESDB_LACK_REMOVED,
                                         .reads_archives = f->archive.source || wants_only_log};
    return check_range(f, db, q, check, err);
}

static uint64_t first_needed(const void *fold, struct esdb_text stream) {
    return es_fold_first_needed(fold, stream);
}

int es_fold_check_archives(esdb_fold *f, esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_error what = {0};
    struct esdb_query then = *q;
    for (size_t i = 0; i < f->count; i++)
        if (f->state[i].missing > 0) /* the fold fails for the same reason */
            return 0;
    if (f->archive.until_us < then.until_us)
        then.until_us = f->archive.until_us;
    const int rc = db->archive_access.reader->check_deleted(
        f->archive.source, &then, &(struct es_needed_versions){.first = first_needed, .context = f}, &what);
    return rc == ESDB_EINCOMPLETE ? refuse_removal(f, q, &what, err) : es_pass_on(err, rc, &what);
}

/* Returns 1 if a state has a gap, 0, or an error. */
static int mark_gaps(esdb_fold *f, esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    int marked = 0;
    for (struct es_fold_state *s = f->state; s < f->state + f->count; s++) {
        const struct esdb_text stream = es_fold_name(f, s);
        struct esdb_query one = *q;
        struct esdb_error why = {0};
        one.flags = (one.flags & ~(unsigned)(ESDB_ALL | ESDB_REGEX)) | ESDB_LITERAL;
        one.streams = &stream;
        one.stream_count = 1;
        const int rc =
            es_lost_versions_check(db, &one, (struct es_needed_versions){.first = first_needed, .context = f}, &why);
        if (rc < 0 && rc != ESDB_EINCOMPLETE)
            return es_pass_on(err, rc, &why);
        s->has_gap = rc == ESDB_EINCOMPLETE;
        marked |= s->has_gap;
    }
    return marked;
}

int es_fold_check_losses(esdb_fold *f, esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_error what = {0};
    int rc = es_lost_versions_check(db, q, (struct es_needed_versions){.first = first_needed, .context = f}, &what);
    if (rc != ESDB_EINCOMPLETE)
        return es_pass_on(err, rc, &what);
    rc = f->one ? 0 : mark_gaps(f, db, q, err);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    return es_fold_refuse(f, &what, "--no-snapshot accepts that lost and removed events are left out", err);
}

/* ---- streams that were deleted after a projection had folded them ---- */

static void note_flaw(struct es_fold_flaw *flaw, int kind, struct esdb_text stream) {
    flaw->kind = kind;
    snprintf(flaw->stream, sizeof flaw->stream, "%.*s", (int)stream.len, stream.at);
}

struct deletion_search {
    esdb *db;
    struct es_stream_filter streams;
    const struct esdb_query *range;
    struct es_fold_flaw *flaw;
};

/* Returns whether the filters of a projection may have let an event of the stream pass before the range. `last`: the
 * stream's version at that point. */
static bool may_have_folded(const struct deletion_search *search, struct esdb_text stream, uint64_t last) {
    struct esdb_query past = *search->range;
    struct es_event_trace trace;
    struct esdb_event e;
    esdb_cursor *c;
    past.flags = (past.flags & ~(unsigned)(ESDB_ALL | ESDB_REGEX)) | ESDB_LITERAL;
    past.streams = &stream;
    past.stream_count = 1;
    past.as_of = past.from_position - 1;
    past.from_position = 0;
    if (es_stream_trace(search->db, stream, last, &trace, NULL) != 0 || trace.checksum == 0 ||
        esdb_cursor_resume(search->db, &past, NULL, 0, &c, NULL) < 0)
        return true;
    const bool may = esdb_cursor_next(c, &e, NULL) != ESDB_END;
    esdb_cursor_close(c);
    return may;
}

/* Once a compaction has taken the first events of a stream, nothing shows whether they came before the range. */
static bool has_lost_beginning(esdb *db, struct esdb_text stream, const struct es_stream_tombstones *then,
                               const struct es_stream_tombstones *now) {
    struct es_event_trace trace;
    return now->truncated_before > then->first_version &&
           es_stream_trace(db, stream, then->first_version, &trace, NULL) != 0;
}

static int check_deletion(void *context, const struct esdb_event *e, struct esdb_error *err) {
    struct deletion_search *search = context;
    const struct esdb_text stream = fmt_name_after(e->stream_id, FMT_META_PREFIX);
    struct es_stream_tombstones then, now;
    int64_t last = -1;
    if (search->flaw->kind != ES_NO_FLAW || !es_stream_filter_wants(&search->streams, stream))
        return 0;
    int rc = es_tombstones_of(search->db, stream, search->range->from_position, &then, err);
    if (rc == 0)
        rc = es_tombstones_of(search->db, stream, search->range->as_of + 1, &now, err);
    if (rc == 0)
        rc = esdb_stream_version_at(search->db, stream, search->range->from_position, &last, err);
    if (rc < 0 || now.deleted_before <= then.deleted_before)
        return rc;
    const bool had_left_log =
        then.truncated_before > es_stream_begin(stream, &then); /* it may have read their archives */
    if (had_left_log || has_lost_beginning(search->db, stream, &then, &now) ||
        (last >= 0 && may_have_folded(search, stream, (uint64_t)last)))
        note_flaw(search->flaw, ES_FLAW_DELETED_STREAM, stream);
    return 0;
}

int es_fold_find_deletion(esdb *db, const struct esdb_query *range, struct es_fold_flaw *flaw, struct esdb_error *err) {
    struct deletion_search search = {.db = db, .range = range, .flaw = flaw};
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody); /* it reads the events of earlier runs */
    int rc = es_stream_filter_init(&search.streams, range, err);
    if (rc == 0) {
        rc = es_range_each_tombstone(db, range, FMT_TOMBSTONE_DELETED, check_deletion, &search, err);
        es_stream_filter_release(&search.streams);
    }
    es_audience_swap(user);
    return rc;
}

int es_fold_check_continued(esdb_fold *f, esdb *db, const struct esdb_query *q, uint64_t passed,
                            struct es_fold_flaw *flaw, struct esdb_error *err) {
    const struct es_range_check check = {.reason = ESDB_LACK_REMOVED,
                                         .reads_archives = f->archive.source != NULL,
                                         .only_truncations = es_fold_cursor_reports_removals(f)};
    struct esdb_query range = *q;
    range.from_position = passed;
    range.as_of = f->end - 1;
    const int rc = check_range(f, db, &range, check, err);
    return rc < 0 ? rc : es_fold_find_deletion(db, &range, flaw, err);
}

/* ---- links that were deleted with their copies while a projection read them ---- */

#define LINK_ADVICE "create the link again with an earlier --from; " IF_INTENDED

/* Returns whether the copies of this link can take the place of all earlier ones. */
static bool copies_all_sources(const esdb_link *l) {
    struct es_range_check check = {
        .reason = ESDB_LACK_REMOVED, .reads_archives = l->checkpoint.reads_archives, .opens_no_archives = true};
    return l->record.start == 0 && es_range_check(l->db, esdb_selector_query(l->selector), &check, NULL) == 0;
}

/* A gap or a repetition does no harm until the state is saved, and later runs could not tell of it after that. */
static int judge_link(esdb_fold *f, const esdb_link *l, const struct esdb_query *q, const struct es_fold_run *run,
                      struct es_fold_flaw *flaw, struct esdb_error *err) {
    const bool has_gap = es_link_exists(l) && l->checkpoint.leaves_gap;
    const bool may_repeat = es_link_exists(l) && es_link_may_repeat(l);
    const char *effect = NULL,
               *advice =
                   "--change starts over from the copies that exist now, and leaves out the removed ones; " IF_INTENDED;
    struct esdb_error what = {0};
    uint64_t source = 0;
    const int rc = es_link_find_deleted_copy(l, q, run->passed, &source, err);
    if (rc < 0 || es_link_begins_with(l, source))
        return rc < 0 ? rc : 0;
    if (rc == 0 && !may_repeat) {
        effect = "the projection misses events whose copies were deleted before it had folded them";
        advice = LINK_ADVICE;
    } else if (run->will_save && has_gap) {
        effect = "was created again, and the projection misses events that the earlier link had not copied";
        advice = LINK_ADVICE;
    } else if (run->will_save && run->has_copies && may_repeat && copies_all_sources(l)) {
        note_flaw(flaw, ES_FLAW_REPEATED_COPIES, l->stream[ES_LINK_COPIES]);
    } else if (run->will_save && run->has_copies && may_repeat) {
        effect = "was created again, so the projection may count its sources twice";
    } else if (run->will_save && run->has_copies && !es_link_exists(l)) {
        effect = "was deleted, but the projection's state still includes its copies";
    }
    if (!effect)
        return 0;
    es_fail_stream(&what, ESDB_EINCOMPLETE, l->stream[ES_LINK_COPIES], "%s", effect);
    return es_fold_refuse(f, &what, advice, err);
}

static int check_link(esdb_fold *f, esdb *db, struct esdb_text stream, const struct esdb_query *q,
                      const struct es_fold_run *run, struct es_fold_flaw *flaw, struct esdb_error *err) {
    esdb_link *l;
    uint64_t earlier_begin, begin;
    int rc = es_stream_find_begin(db, stream, run->saved, &earlier_begin, err);
    if (rc == 0)
        rc = es_stream_find_begin(db, stream, f->end, &begin, err);
    if (rc != 0 || earlier_begin >= begin)
        return rc;
    rc = es_link_load(db, fmt_name_after(stream, FMT_LINK_PREFIX), &l, err);
    if (rc != 0)
        return rc;
    rc = judge_link(f, l, q, run, flaw, err);
    esdb_link_close(l);
    return rc;
}

int es_fold_check_links(esdb_fold *f, esdb *db, const struct esdb_query *q, const struct es_fold_run *run,
                        struct es_fold_flaw *flaw, struct esdb_error *err) {
    struct esdb_text *streams;
    size_t count;
    if (!run->has_copies && !es_may_select_system(q))
        return 0;
    int rc = es_stream_names(db, FMT_TEXT(FMT_LINK_DEFINITION_PREFIX), &streams, &count, err);
    if (rc < 0)
        return rc;
    for (size_t i = 0; rc >= 0 && i < count; i++) {
        char room[FMT_NAME_ROOM];
        const struct esdb_text name = fmt_name_after(streams[i], FMT_LINK_DEFINITION_PREFIX);
        const struct esdb_text copies = fmt_name_join(room, FMT_LINK_PREFIX, name);
        rc = es_find_selected_stream(q, copies, err);
        if (rc == 0)
            rc = check_link(f, db, copies, q, run, flaw, err);
    }
    free(streams);
    return rc < 0 ? rc : 0;
}
