/* reader_checks.c: see reader_checks.h. */
#include "libcore/ops/reader_checks.h"

#include <stdio.h>
#include <string.h>

#include "format/system_streams.h"
#include "format/text/compare.h"
#include "libcore/base/shell_word.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/fold/fold.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/clock.h"

#define WATCH_MS 1000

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
int es_check_bare_position(esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_query none = *q;
    struct esdb_event e;
    esdb_cursor *cursor;

    if (begins_within_stream(db, q))
        return 0;
    none.flags &= ~(unsigned)(ESDB_REVERSE | ESDB_UPCAST);
    none.select = fmt_text(NULL);
    none.limit = 0;

    int rc = esdb_cursor_resume(db, &none, &(struct esdb_bookmark){0}, 0, &cursor, err);

    if (rc != 0)
        return rc;
    rc = esdb_cursor_next(cursor, &e, err);
    esdb_cursor_close(cursor);
    return rc < 0 ? rc : 0;
}

static bool lacks_program(esdb *db, struct esdb_text name) {
    struct esdb_link_info info;
    esdb_link *link;

    if (esdb_link_open(db, name, &link, NULL) != 0)
        return false;
    esdb_link_info(link, &info);
    esdb_link_close(link);
    return info.state == ESDB_LINK_VIEW;
}

bool es_names_absent_link_stream(esdb *db, const struct esdb_query *q, char text[ES_LINK_WARNING_ROOM]) {
    for (size_t i = 0; i < q->stream_count; i++) {
        if (!fmt_is_link_stream(q->streams[i]))
            continue;

        struct esdb_text name = fmt_name_after(q->streams[i], FMT_LINK_PREFIX);

        if (lacks_program(db, name)) {
            snprintf(text, ES_LINK_WARNING_ROOM,
                     "warning: link %.*s has no program, and therefore no stream; use --link %s", (int)name.len,
                     name.at, ES_SHELL_TEXT(name));
            return true;
        }
    }
    return false;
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

bool es_fold_take_warning(esdb_fold *f, char text[ES_FOLD_WARNING_ROOM]) {
    if (f->warning.what.code == 0)
        return false;
    snprintf(text, ES_FOLD_WARNING_ROOM, "%s (%s)", f->warning.what.text, f->warning.advice);
    f->warning.what.code = 0;
    return true;
}

/* Returns ESDB_EINCOMPLETE with the warning that a count of the query's range would give. */
static int check_range(esdb *db, const struct esdb_query *q, esdb_archive *archive, struct esdb_error *err) {
    struct es_stream_filter streams;
    esdb_fold *f = NULL;
    uint64_t tombstones_end;
    int rc = es_stream_filter_init(&streams, q, err);

    if (rc < 0)
        return rc;
    rc = esdb_fold_open(&(struct esdb_fold_options){.kind = ESDB_FOLD_TAGGED}, &f, err); /* this kind starts no jq */
    if (rc == 0 && archive)
        esdb_fold_use_archive(f, archive, UINT64_MAX);
    if (rc == 0)
        rc = esdb_end_position(db, &f->end, err);
    if (rc == 0 && es_head_tombstones(db, 0, &tombstones_end) && tombstones_end < f->end)
        f->end = tombstones_end; /* so that the later events, which may have no index yet, are not searched */
    if (rc == 0 && f->end > q->from_position)
        rc = es_fold_check_removals(f, db, &streams, q, err);
    if (rc == 0)
        rc = es_fold_check_losses(f, db, q, err);
    if (rc == 0 && f->warning.what.code != 0) {
        *err = f->warning.what;
        rc = ESDB_EINCOMPLETE;
    }
    esdb_fold_close(f);
    es_stream_filter_release(&streams);
    return rc;
}

/* Returns whether the query has enough events for its limit. Then its range ends at the last of them. */
static bool narrow_to_limit(esdb *db, struct esdb_query *q) {
    struct esdb_event e;
    esdb_cursor *cursor;
    uint64_t found = 0;

    q->step_max = 0;
    if (q->limit == UINT64_MAX || esdb_cursor_resume(db, q, NULL, ESDB_IGNORE_FAILED_SELECT, &cursor, NULL) != 0)
        return false;
    while (found < q->limit && esdb_cursor_next(cursor, &e, NULL) == 0)
        if (++found == q->limit)
            *(q->flags & ESDB_REVERSE ? &q->from_position : &q->to_position) = e.position;
    esdb_cursor_close(cursor);
    return found == q->limit;
}

bool es_decision_lacks_events(esdb *db, const struct esdb_query *q, esdb_archive *archive, bool only_counts,
                              char text[ES_FOLD_WARNING_ROOM]) {
    struct esdb_query covered = *q;
    struct esdb_error why = {0};
    int rc = check_range(db, q, archive, &why);

    /* The newest event is the right one without the oldest. Only a store that lacks events pays for this second read. */
    if (rc == ESDB_EINCOMPLETE && narrow_to_limit(db, &covered)) {
        why = (struct esdb_error){0};
        rc = only_counts ? 0 : check_range(db, &covered, archive, &why);
    }
    if (rc == ESDB_EINCOMPLETE)
        snprintf(text, ES_FOLD_WARNING_ROOM,
                 "warning: %s (a decision may be wrong; if they do not matter, select other streams or a later range)",
                 why.text);
    else if (rc != 0)
        snprintf(text, ES_FOLD_WARNING_ROOM, "warning: cannot tell whether events were removed: %s", why.text);
    return rc != 0;
}
