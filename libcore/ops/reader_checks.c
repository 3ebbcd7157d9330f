/* reader_checks.c: see reader_checks.h. */
#include "libcore/ops/reader_checks.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "format/text/compare.h"
#include "libcore/archive/archive.h"
#include "libcore/archive/locations/locations.h"
#include "libcore/base/advice.h"
#include "libcore/base/shell_word.h"
#include "libcore/filter/union.h"
#include "libcore/fold/fold.h"
#include "libcore/index/replaced_files.h"
#include "libcore/os/clock.h"
#include "libcore/query/lost_versions.h"
#include "libcore/schema/schema_compare.h"
#include "libcore/store/range_check.h"

#define WATCH_MS 1000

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

static bool has_heard_of_removals(void) {
    return es_audience()->heard & ES_WARNING_BIT(ES_WARN_REMOVED_EVENTS);
}

int es_warn_if_overtaken(esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc = has_heard_of_removals() ? 0 : esdb_range_lacks(db, q, ESDB_LACK_UNREAD, &why);

    if (rc != 1)
        return es_pass_on(err, rc, &why);
    es_warn(ES_WARN_REMOVED_EVENTS, "%s", why.text);
    return 0;
}

/* Returns whether the query has enough events for its limit. Then its range ends at the last of them. */
static bool narrow_to_limit(esdb *db, esdb_archive *archive, struct esdb_query *q) {
    struct esdb_event e;
    esdb_cursor *cursor = NULL;
    esdb_archive_cursor *merged = NULL;
    uint64_t found = 0;

    if (q->limit == UINT64_MAX)
        return false;
    q->step_max = 0;

    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody);
    struct esdb_query archived = *q;
    int rc = esdb_cursor_resume(db, q, NULL, ESDB_IGNORE_FAILED_SELECT, &cursor, NULL);

    archived.flags |= ESDB_ON_DEMAND;
    if (rc == 0 && archive)
        rc = esdb_archive_cursor_merge(archive, &archived, cursor, &merged, NULL);
    while (rc == 0 && found < q->limit &&
           (merged ? esdb_archive_cursor_next(merged, &e, NULL) : esdb_cursor_next(cursor, &e, NULL)) == 0)
        if (++found == q->limit)
            *(q->flags & ESDB_REVERSE ? &q->from_position : &q->to_position) = e.position;
    esdb_archive_cursor_close(merged);
    esdb_cursor_close(cursor);
    es_audience_swap(user);
    return found == q->limit;
}

static const char *advise_archives(esdb *db, const struct es_range_check *check) {
    if (check->found == ES_ARCHIVED_ELSEWHERE && es_locations_need_naming(db))
        return "--with-archive=WHERE includes archived events from the location WHERE; ";
    return check->found == ES_NOT_ARCHIVED ? "" : "--with-archive includes archived events; ";
}

static const char *advise_range(const struct esdb_query *q) {
    if (!es_union_log_time(q->match).at)
        return "--since selects a later range";
    return "their logged times are unknown; if they are too old to matter, add --no-warn removed-events, or "
           "--from TIME to begin with what was appended then";
}

bool es_wants_mention_of_removals(void) {
    return (es_audience()->is_strict || es_is_watched()) && !es_is_accepted(ES_WARN_REMOVED_EVENTS) &&
           !has_heard_of_removals();
}

static void tell_of_lack(struct es_read_purpose purpose, enum es_warning w, const char *text) {
    if (purpose.takes_what_is_left && !es_audience()->is_strict)
        es_hint("%s", text);
    else
        es_warn(w, "%s", text);
}

void es_mention_removal(const char *text) {
    tell_of_lack((struct es_read_purpose){.takes_what_is_left = true}, ES_WARN_REMOVED_EVENTS, text);
}

static void warn_with_advice(esdb *db, const struct esdb_query *q, struct es_read_purpose purpose,
                             const struct es_range_check *check, enum es_warning w, const char *lack) {
    const bool needs_read = purpose.follows && check->found != ES_NOT_ARCHIVED;
    char text[ES_WARNING_ROOM];

    if (purpose.decides)
        snprintf(text, sizeof text, "%s (" ES_DECISION_ADVICE ")", lack);
    else
        snprintf(text, sizeof text, "%s (%s%s%s)", lack, needs_read ? "following omits archives, but a read with " : "",
                 ES_ADVICE(advise_archives(db, check)), ES_ADVICE(advise_range(q)));
    tell_of_lack(purpose, w, text);
}

/* An archive that is missing although nobody deleted it is left to the read, which fails. */
static int check_range(esdb *db, const struct esdb_query *q, esdb_archive *archive, struct es_range_check *check,
                       struct esdb_error *why) {
    int rc = es_range_check(db, q, check, why);

    if (rc != 0 || !archive || check->reason != ESDB_LACK_REMOVED)
        return rc;
    rc = es_archive_check_deleted(archive, q, &(struct es_needed_versions){0}, why);
    return rc == ESDB_EINCOMPLETE && esdb_archive_is_whole(archive, q, NULL) == 1 ? 0 : rc;
}

/* Of several removals, the warning names one that was archived, because the reader can still get those events. */
static void prefer_archived(esdb *db, const struct esdb_query *q, struct es_range_check *check,
                            struct esdb_error *why) {
    struct es_range_check archived = {.reason = ESDB_LACK_REMOVED, .only_archived = true};
    struct esdb_error other = {0};

    if (check->reason != ESDB_LACK_REMOVED || check->reads_archives || check->found != ES_NOT_ARCHIVED)
        return;
    if (es_range_check(db, q, &archived, &other) == ESDB_EINCOMPLETE) {
        *check = archived;
        *why = other;
    }
}

static bool warn_of_lack(esdb *db, const struct esdb_query *q, struct es_read_purpose purpose, enum esdb_lack reason) {
    const enum es_warning w = reason == ESDB_LACK_LOST ? ES_WARN_LOST_EVENTS : ES_WARN_REMOVED_EVENTS;
    struct es_range_check check = {.reason = reason, .reads_archives = purpose.archive != NULL};
    struct esdb_query covered = *q;
    struct esdb_error why = {0};
    int rc = check_range(db, q, purpose.archive, &check, &why);

    /* The newest event is the right one without the oldest. Only a store that lacks events pays for this second read. */
    if (rc == ESDB_EINCOMPLETE && narrow_to_limit(db, purpose.archive, &covered)) {
        why = (struct esdb_error){0};
        rc = purpose.only_counts ? 0 : check_range(db, &covered, purpose.archive, &check, &why);
    }
    if (rc == ESDB_EINCOMPLETE) {
        prefer_archived(db, &covered, &check, &why);
        warn_with_advice(db, q, purpose, &check, w, why.text);
    } else if (rc != 0) {
        char text[ES_WARNING_ROOM];

        snprintf(text, sizeof text, "cannot tell whether events were removed: %s", why.text);
        tell_of_lack(purpose, w, text);
    }
    return rc != 0;
}

bool es_warn_of_missing_events(esdb *db, const struct esdb_query *q, struct es_read_purpose purpose) {
    warn_of_lack(db, q, purpose, ESDB_LACK_LOST);
    return warn_of_lack(db, q, purpose, ESDB_LACK_REMOVED);
}

bool es_query_has_range(const struct esdb_query *q) {
    const struct esdb_text logged = es_union_log_time(q->match);

    if (q->from_position > 0 || q->from_version > 0 || q->since_us > 0)
        return true;
    if (q->to_position < UINT64_MAX || q->to_version < UINT64_MAX || q->until_us < UINT64_MAX)
        return true;
    return logged.at && (fmt_json_get(logged, "since_us").at || fmt_json_get(logged, "until_us").at);
}

void es_mention_removals_in_range(esdb *db, const struct esdb_query *q, struct es_read_purpose purpose) {
    purpose.takes_what_is_left = true;
    if (es_wants_mention_of_removals())
        warn_of_lack(db, q, purpose, ESDB_LACK_REMOVED);
}

void es_mention_removals_to_follower(esdb *db, const struct esdb_query *q, uint64_t from_position, uint64_t from_us,
                                     uint64_t last) {
    struct esdb_query range = *q;

    range.from_position = from_us > 0 ? 0 : from_position;
    range.since_us = MAX(q->since_us, from_us);
    if (last < UINT64_MAX) {
        range.from_position = 0;
        range.flags |= ESDB_REVERSE;
        range.limit = last;
    }
    if (range.from_position != ESDB_FROM_END && es_query_has_range(&range))
        es_mention_removals_in_range(db, &range, (struct es_read_purpose){.follows = true});
}

void es_hint_at_archives(esdb *db, const struct esdb_query *q) {
    struct es_range_check check = {.reason = ESDB_LACK_REMOVED, .only_archived = true};

    if (es_range_check(db, q, &check, NULL) == ESDB_EINCOMPLETE)
        es_hint("older events were archived; %s%s includes them", ES_ADVICE("--with-archive"),
                check.found == ES_ARCHIVED_ELSEWHERE && es_locations_need_naming(db) ? "=WHERE" : "");
}

void es_hint_at_past_schemas(esdb *db, const struct esdb_query *q) {
    bool schemas_differ;

    if (q->as_of == UINT64_MAX || !es_is_watched())
        return;
    if (es_schemas_compare(db, q, q->as_of + 1, &schemas_differ, NULL) == 0 && schemas_differ)
        es_hint("events are upcast with the schemas of that time, which have changed since; %s",
                ES_ADVICE("for today's schemas, use --until TIME instead of --as-of"));
}

bool es_has_removed_until(esdb *db, uint64_t epoch_us) {
    struct es_range_check check = {.reason = ESDB_LACK_REMOVED};
    struct esdb_query all;

    esdb_query_init(&all);
    all.flags |= ESDB_ALL;
    all.until_us = epoch_us;
    return es_range_check(db, &all, &check, NULL) != 0;
}
