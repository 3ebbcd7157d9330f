/* as_of.c: see as_of.h. */
#include "cmd/select/as_of.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/select/query_options.h"
#include "libcore/ops/reader_checks.h"

static uint64_t as_of_end = UINT64_MAX; /* --as-of: the position after the newest event at that time */

int cmd_select_as_of(esdb *db, struct esdb_query *q) {
    struct esdb_error err = {0};
    uint64_t us;
    int rc;

    if (!cmd_as_of_time(&us)) {
        as_of_end = q->as_of < UINT64_MAX ? q->as_of + 1 : UINT64_MAX;
        return 0;
    }
    if ((rc = esdb_position_at(db, us + 1, &as_of_end, &err)) != 0)
        return cmd_report(rc, &err);
    if (as_of_end > 0)
        q->as_of = as_of_end - 1;
    else
        q->limit = 0; /* the store was still empty */
    return 0;
}

int cmd_check_past(esdb *db, const struct esdb_query *q) {
    return cmd_check_past_archived(db, NULL, q);
}

int cmd_check_past_archived(esdb *db, struct esdb_archive *a, const struct esdb_query *q) {
    struct esdb_error err = {0};
    int rc = q->limit > 0 ? esdb_past_is_whole_archived(db, a, q, &err) : 0;

    if (rc != 1)
        return rc < 0 ? cmd_report(rc, &err) : 0;
    cmd_message("--as-of: %s", err.text);
    return 9;
}

int cmd_report_failed_select(const struct esdb_explain *x) {
    if (x->failed == 0)
        return 0;
    cmd_message("--select: the expression failed on %" PRIu64 " event%s (first at position %" PRIu64 ": %s)", x->failed,
                x->failed == 1 ? "" : "s", x->failed_position, x->failure);
    return 8;
}

int cmd_report_select(const esdb_cursor *cursor) {
    struct esdb_explain x;

    esdb_cursor_explain(cursor, &x);
    return cmd_report_failed_select(&x);
}

/* Returns true if `name` selects exactly one stream. Then *out is its name, without escaping backslashes. */
static bool is_single(const struct esdb_query *q, struct esdb_text name, char *room, struct esdb_text *out) {
    size_t len = 0;

    *out = name;
    if (q->flags & ESDB_REGEX)
        return false;
    if (q->flags & ESDB_LITERAL ||
        (!memchr(name.at, '*', name.len) && !memchr(name.at, '?', name.len) && !memchr(name.at, '\\', name.len)))
        return true;
    for (size_t i = 0; i < name.len; i++) {
        if (name.at[i] == '*' || name.at[i] == '?')
            return false;
        if (name.at[i] == '\\' && i + 1 < name.len)
            i++;
        room[len++] = name.at[i];
    }
    *out = (struct esdb_text){room, len};
    return true;
}

/* Returns ESDB_ENOTFOUND with the reason if the stream does not exist, or did not exist at --as-of. */
static int find_stream(esdb *db, struct esdb_text name, struct esdb_error *err) {
    struct esdb_query then = {.flags = ESDB_LITERAL, .streams = &name, .stream_count = 1, .as_of = as_of_end - 1};
    struct esdb_stream_info info;
    int64_t version;
    int rc;

    if (as_of_end == UINT64_MAX)
        return esdb_stream_info(db, name, &info, err);
    rc = esdb_stream_version_at(db, name, as_of_end, &version, err);
    if (rc == 0 && version < 0 && (as_of_end == 0 || (rc = esdb_past_is_whole(db, &then, err)) == 0)) {
        snprintf(err->text, sizeof err->text, "%.*s: no such stream then", (int)name.len, name.at);
        rc = ESDB_ENOTFOUND;
    }
    return rc == 1 ? 0 : rc; /* 1: unknown, because events were removed */
}

/* Names the equivalent of a system stream of EventStoreDB. */
static void suggest(struct esdb_text name) {
    if (name.len == 4 && memcmp(name.at, "$all", 4) == 0)
        cmd_message("for all streams, use --all");
    else if (name.len > 4 && memcmp(name.at, "$ce-", 4) == 0)
        cmd_message("for a category, use the pattern '%.*s-*'", (int)name.len - 4, name.at + 4);
    else if (name.len > 4 && memcmp(name.at, "$et-", 4) == 0)
        cmd_message("for an event type, use --all --type %.*s", (int)name.len - 4, name.at + 4);
}

int cmd_check_streams(esdb *db, const struct esdb_query *q, const char *text) {
    int status = 0;

    for (size_t i = 0; i < q->stream_count; i++) {
        char *room = cmd_alloc(q->streams[i].len + 1);
        struct esdb_error err = {0};
        struct esdb_text name;

        if (is_single(q, q->streams[i], room, &name)) {
            int rc = find_stream(db, name, &err);

            if (rc == ESDB_ENOTFOUND) {
                if (text)
                    cmd_message("%.*s: %s", (int)name.len, name.at, text);
                else
                    cmd_message("%s", err.text);
                suggest(name);
                status = 4;
            } else if (rc != 0 && status == 0) {
                status = cmd_report(rc, &err);
            }
        }
        free(room);
    }
    if (status == 4)
        cmd_warn_of_absent_link_stream(db, q);
    return status;
}

/* The named streams of a query, and whether archives of them were found. */
struct archived {
    const struct esdb_query *q;
    bool *found; /* one flag per stream */
};

static int note_archived(void *context, const char *key, struct esdb_text stream, uint64_t from, uint64_t to) {
    struct archived *a = context;

    (void)key;
    (void)from;
    (void)to;
    for (size_t i = 0; i < a->q->stream_count; i++) {
        char *room = cmd_alloc(a->q->streams[i].len + 1);
        struct esdb_text name;

        a->found[i] |= !is_single(a->q, a->q->streams[i], room, &name) ||
                       (name.len == stream.len && memcmp(name.at, stream.at, name.len) == 0);
        free(room);
    }
    return 0;
}

int cmd_check_archived(struct esdb_archive *place, const struct esdb_query *q) {
    struct archived a = {q, cmd_alloc(q->stream_count + 1)};
    struct esdb_error err = {0};
    int status = 0, rc;

    memset(a.found, 0, q->stream_count);
    rc = esdb_archive_list(place, q, note_archived, &a, &err);
    if (rc < 0)
        status = cmd_report(rc, &err);
    for (size_t i = 0; rc == 0 && i < q->stream_count; i++) {
        char *room = cmd_alloc(q->streams[i].len + 1);
        struct esdb_text name;

        if (!a.found[i] && is_single(q, q->streams[i], room, &name)) {
            cmd_message("%.*s: no archived events", (int)name.len, name.at);
            status = 4;
        }
        free(room);
    }
    free(a.found);
    return status;
}

void cmd_warn_of_removals(esdb *db, const struct esdb_query *q) {
    struct esdb_error err = {0};

    if (es_check_bare_position(db, q, &err) == ESDB_EINCOMPLETE)
        cmd_message("warning: %s", err.text);
}

void cmd_warn_of_absent_link_stream(esdb *db, const struct esdb_query *q) {
    char text[ES_LINK_WARNING_ROOM];

    if (es_names_absent_link_stream(db, q, text))
        cmd_message("%s", text);
}
