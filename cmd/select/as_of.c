/* as_of.c: see as_of.h. */
#include "cmd/select/as_of.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cmd/output/out.h"
#include "cmd/process/served.h"
#include "cmd/select/misspelt.h"
#include "cmd/select/query_options.h"
#include "format/system_streams.h"
#include "libcore/base/pattern.h"
#include "libcore/base/shell_word.h"
#include "libcore/ops/reader_checks.h"
#include "libcore/ops/unix_time_position.h"
#include "libcore/subscription/foreign_names.h"

static uint64_t as_of_end = UINT64_MAX; /* --as-of: the position after the newest event at that time */

bool cmd_stream_was_absent(void) {
    const char *version = cmd_client_variable("VERSION");

    return version && strcmp(version, "-1") == 0;
}

/* The answer of a route must fit the ETag that the server has made before it started the tool. */
void cmd_keep_to_tagged_version(struct esdb_query *q) {
    const char *text = cmd_client_variable("VERSION");
    uint64_t version;

    if (cmd_stream_was_absent())
        q->limit = 0;
    else if (text && cmd_parse_number(text, &version) && version < q->to_version)
        q->to_version = version;
}

/* A bare number is a position. But if it is as large as a Unix time, and the store has no such position, then it was meant
 * as a time, and reading up to it would show the present. Returns an exit status. */
static int refuse_unix_time(esdb *db, uint64_t position) {
    struct esdb_error err = {0};
    uint64_t end;

    if (position < ES_UNIX_TIME_MIN || !cmd_was_given("as-of") || fmt_begins(cmd_text("as-of"), "pos:"))
        return 0;

    int rc = esdb_end_position(db, &end, &err);

    if (rc != 0 || position < end)
        return cmd_report(rc, &err);
    cmd_message("--as-of: the store has no position %" PRIu64 "; for a time in seconds since 1970, write @%s", position,
                position < 10 * ES_UNIX_TIME_MIN ? cmd_text("as-of") : "SECONDS");
    return ES_EXIT_USAGE;
}

static int find_as_of(esdb *db, struct esdb_query *q) {
    struct esdb_error err = {0};
    uint64_t us;
    int rc;

    if (!cmd_as_of_time(&us)) {
        as_of_end = q->as_of < UINT64_MAX ? q->as_of + 1 : UINT64_MAX;
        return refuse_unix_time(db, q->as_of);
    }
    if ((rc = esdb_position_at(db, us + 1, &as_of_end, &err)) != 0)
        return cmd_report(rc, &err);
    if (as_of_end > 0)
        q->as_of = as_of_end - 1;
    else
        q->limit = 0; /* the store was still empty */
    return 0;
}

int cmd_select_as_of(esdb *db, struct esdb_query *q) {
    cmd_keep_to_tagged_version(q);

    const int status = find_as_of(db, q);

    if (status == 0)
        es_hint_at_past_schemas(db, q);
    return status;
}

/* An archive that is missing is not destroyed, so accepting removed events does not accept that. */
static bool lacks_archives(struct esdb_archive *a, const struct esdb_query *q) {
    struct esdb_query today = *q;

    today.to_position = MIN(q->to_position, q->as_of);
    today.as_of = UINT64_MAX;
    return a && esdb_archive_is_whole(a, &today, NULL) != 0;
}

int cmd_refuse_incomplete_past(struct esdb_archive *a, const struct esdb_query *q, const char *text) {
    if (es_is_accepted(ES_WARN_REMOVED_EVENTS) && !lacks_archives(a, q))
        return 0;
    cmd_out_flush(cmd_stdout());
    cmd_message("--as-of: %s", text);
    return ES_EXIT_INCOMPLETE;
}

int cmd_check_past_archived(esdb *db, struct esdb_archive *a, const struct esdb_query *q) {
    struct esdb_error err = {0};
    int rc = q->limit > 0 ? esdb_past_is_whole_archived(db, a, q, &err) : 0;

    if (rc != 1)
        return rc < 0 ? cmd_report(rc, &err) : 0;
    return cmd_refuse_incomplete_past(a, q, err.text);
}

int cmd_report_failed_select(const struct esdb_explain *x) {
    if (x->failed == 0)
        return 0;
    cmd_message("--select: the expression failed on %" PRIu64 " event%s (first at position %" PRIu64 ": %s)", x->failed,
                x->failed == 1 ? "" : "s", x->failed_position, x->failure);
    return ES_EXIT_INVALID;
}

int cmd_report_select(const esdb_cursor *cursor) {
    struct esdb_explain x;

    esdb_cursor_explain(cursor, &x);
    return cmd_report_failed_select(&x);
}

/* Returns whether the query's stream `i` is exactly one stream. Then *name is its name, without escapes, and is to be
 * released. */
static bool is_single(const struct esdb_query *q, size_t i, struct es_pattern *name) {
    if (q->flags & ESDB_REGEX)
        return false;
    if (es_pattern_init(name, q->streams[i], q->flags & ESDB_LITERAL) != 0)
        exit(cmd_report(-ENOMEM, NULL));
    if (name->literal)
        return true;
    es_pattern_release(name);
    return false;
}

/* Returns ESDB_ENOTFOUND with the reason if the stream does not exist, or did not exist at --as-of. */
static int find_stream(esdb *db, struct esdb_text name, struct esdb_error *err) {
    struct esdb_query then;
    struct esdb_stream_info info;
    int64_t version;
    int rc;

    esdb_query_init(&then);
    then.flags = ESDB_LITERAL;
    then.streams = &name;
    then.stream_count = 1;
    then.to_version = 0;
    then.as_of = as_of_end - 1;
    if (as_of_end == UINT64_MAX) {
        rc = esdb_stream_info(db, name, &info, err);
        if (rc != 0 || !cmd_stream_was_absent())
            return rc;
        snprintf(err->text, sizeof err->text, "%.*s: no such stream", (int)name.len, name.at);
        return ESDB_ENOTFOUND;
    }
    rc = esdb_stream_version_at(db, name, as_of_end, &version, err);
    if (rc == 0 && version < 0 && (as_of_end == 0 || (rc = esdb_past_is_whole(db, &then, err)) == 0)) {
        snprintf(err->text, sizeof err->text, "%.*s: no such stream then", (int)name.len, name.at);
        rc = ESDB_ENOTFOUND;
    }
    return rc == 1 ? 0 : rc; /* 1: unknown, because events were removed */
}

/* Names the equivalent of a system stream of EventStoreDB, or else a stream with a similar name. */
static void suggest(esdb *db, struct esdb_text name) {
    char advice[ES_FOREIGN_ADVICE_ROOM];

    if (es_explain_foreign_name(name, advice))
        cmd_message("%s", advice);
    else
        cmd_suggest_stream(db, name);
}

/* A backslash before an ordinary character was probably meant as a part of the name. */
static bool has_needless_escape(struct esdb_text pattern) {
    for (size_t i = 0; i + 1 < pattern.len; i++) {
        if (pattern.at[i] != '\\')
            continue;
        i++;
        if (!strchr("*?\\", pattern.at[i]))
            return true;
    }
    return false;
}

int cmd_check_streams(esdb *db, const struct esdb_query *q, const char *text) {
    int status = 0;

    for (size_t i = 0; i < q->stream_count; i++) {
        struct esdb_error err = {0};
        struct es_pattern single;

        if (!is_single(q, i, &single))
            continue;

        struct esdb_text name = {single.text, single.len};
        int rc = find_stream(db, name, &err);

        if (rc == ESDB_ENOTFOUND) {
            if (text)
                cmd_message("%.*s: %s", (int)name.len, name.at, text);
            else
                cmd_message("%s", err.text);
            suggest(db, name);
            if (has_needless_escape(q->streams[i]))
                cmd_message("a backslash escapes the next character; if it is part of the name, use --literal");
            status = ES_EXIT_NOT_FOUND;
        } else if (rc != 0 && status == 0) {
            status = cmd_report(rc, &err);
        }
        es_pattern_release(&single);
    }
    if (status == ES_EXIT_NOT_FOUND)
        es_warn_of_absent_link_stream(db, q);
    return status;
}

/* The named streams of a query of which no archive was found yet. */
struct missing {
    struct es_pattern *names;
    size_t count;
};

static int note_archived(void *context, const char *key, struct esdb_text stream, uint64_t from, uint64_t to) {
    struct missing *m = context;
    size_t kept = 0;

    (void)key;
    (void)from;
    (void)to;
    for (size_t i = 0; i < m->count; i++)
        if (es_pattern_matches(&m->names[i], stream))
            es_pattern_release(&m->names[i]);
        else
            m->names[kept++] = m->names[i];
    m->count = kept;
    return 0;
}

int cmd_check_archived(struct esdb_archive *place, const struct esdb_query *q) {
    struct missing m = {cmd_alloc((q->stream_count + 1) * sizeof *m.names), 0};
    struct esdb_error err = {0};

    for (size_t i = 0; i < q->stream_count; i++)
        if (is_single(q, i, &m.names[m.count]))
            m.count++;

    int rc = m.count > 0 ? esdb_archive_list(place, q, note_archived, &m, &err) : 0;

    for (size_t i = 0; i < m.count; i++) {
        if (rc == 0)
            cmd_message("%.*s: no archived events", (int)m.names[i].len, m.names[i].text);
        es_pattern_release(&m.names[i]);
    }
    free(m.names);
    if (rc < 0)
        return cmd_report(rc, &err);
    return rc == 0 && m.count > 0 ? ES_EXIT_NOT_FOUND : 0;
}

void cmd_warn_of_unix_time(esdb *db, const char *option) {
    if (cmd_was_given(option))
        es_warn_of_unix_time_position(db, option, cmd_text(option));
}
