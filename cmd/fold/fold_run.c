/* fold_run.c: events, or states from standard input, into states. */
#include "cmd/fold/fold_run.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/common/cmd.h"
#include "cmd/common/event_file.h"
#include "cmd/fold/fold_fields.h"
#include "cmd/fold/fold_rows.h"
#include "cmd/process/served.h"
#include "cmd/select/archive_option.h"
#include "cmd/select/link_option.h"
#include "cmd/select/misspelt.h"
#include "cmd/select/time_hints.h"
#include "format/text/encoding.h"
#include "format/text/json.h"
#include "libcore/base/each.h"
#include "libcore/base/shell_word.h"
#include "libcore/fold/fold_save.h"
#include "libcore/fold/keep_state.h"
#include "libcore/ops/reader_checks.h"

/* ---- printing ---- */

/* The text is valid until the next call. */
static struct esdb_text line_of_stream(const struct esdb_fold_result *result) {
    struct es_buffer *b = cmd_record();

    es_put_text(b, "stream_id", result->stream_id);
    es_put_signed(b, "version", result->version);
    es_put_number(b, "events", result->events);
    if (result->snapshot_version >= 0)
        es_put_signed(b, "snapshot_version", result->snapshot_version);
    es_put_json(b, "state", result->state);
    es_put_end(b);
    return cmd_buffer_text(b);
}

static void print_result(const struct cmd_fold_request *r, const struct esdb_fold_result *result) {
    const bool is_of_stream = r->options.flags & ESDB_FOLD_PER_STREAM;

    if (cmd_csv_is_chosen() && !cmd_fold_has_fields()) {
        cmd_fold_add_rows(result, is_of_stream);
        return;
    }
    const struct esdb_text json = is_of_stream ? line_of_stream(result) : result->state;

    if (cmd_fold_has_fields()) {
        cmd_fold_print_fields(json);
        return;
    }
    cmd_out_stored_json(cmd_stdout(), json);
    cmd_out_text(cmd_stdout(), "\n");
}

static int report_skipped(const esdb_fold *fold) {
    struct esdb_fold_skipped skipped;

    esdb_fold_get_skipped(fold, &skipped);
    if (skipped.count == 0)
        return 0;
    cmd_out_flush(cmd_stdout());
    cmd_message("%" PRIu64 " event%s left out (first: %s)", skipped.count, skipped.count == 1 ? " was" : "s were",
                skipped.text);
    return ES_EXIT_INVALID;
}

/* ---- events ---- */

#define STARTS_OVER "--change discards the state and starts over"

/* For a state that lacks its first events. */
static const char *other_remedy(const struct cmd_fold_request *r) {
    if (r->options.flags & ESDB_FOLD_ALL_EVENTS)
        return "snapshots need the grant snapshot/read; ";
    return r->options.flags & ESDB_FOLD_NO_ARCHIVES ? "without --no-archive, archived events are included; " : "";
}

/* A state that lacks events is never saved, so accepting the loss alone would be refused again. */
static bool is_told_to_save(const struct cmd_fold_request *r) {
    return r->options.flags & ESDB_FOLD_WILL_SAVE;
}

static void offer_kind(const struct es_former_kind *kind) {
    char versions[64], others[48] = "", time[CMD_TIME_ROOM];
    const bool is_of_program = strcmp(kind->name, ES_KIND_OF_PROGRAMS) == 0;

    if (kind->first_version == kind->last_version)
        snprintf(versions, sizeof versions, "version %" PRIu64, kind->last_version);
    else
        snprintf(versions, sizeof versions, "versions %" PRIu64 " to %" PRIu64, kind->first_version,
                 kind->last_version);
    if (kind->other_streams > 0)
        snprintf(others, sizeof others, "; also for %" PRIu64 " other stream%s", kind->other_streams,
                 kind->other_streams == 1 ? "" : "s");
    cmd_message("  --keep-state=%s (%s of %s, last saved %.*s%s)%s", ES_SHELL_WORD(kind->name), versions, kind->stream,
                (int)cmd_put_time(time, kind->saved_us), time, others,
                is_of_program ? ", only if the state that a program has saved suits this fold" : "");
}

/* Only the user knows whether one of them is an earlier form of this fold. */
static void offer_former_kinds(const struct cmd_fold_request *r, const esdb_fold *fold) {
    const struct es_buffer *kinds = es_fold_former_kinds(fold);

    if (kinds->len == 0)
        return;
    cmd_out_flush(cmd_stdout());
    if (cmd_has("as-of")) /* a snapshot that is saved now does not exist at that time */
        cmd_message("if this fold has changed, give the kind that it had at that time whenever you ask with --as-of:");
    else
        cmd_message("if this fold has changed, run it once %swith --save-snapshot and the kind that it had before:",
                    r->name ? "without --name, but " : "");
    for (ES_EACH(es_former_kind, kind, *kinds))
        offer_kind(kind);
}

static void advise_projection(const struct cmd_fold_request *r, int rc, const struct esdb_error *err) {
    if (rc == ESDB_EUSAGE && err->stream_id[0] && r->keeps_state)
        cmd_message("name the same streams as before; " STARTS_OVER);
    else if (rc == ESDB_EUSAGE && err->stream_id[0])
        cmd_message("use the same options as before, or --keep-state to continue with another program or other "
                    "filters; " STARTS_OVER);
}

/* The streams of a report that have neither a state nor any event in the log. There may be millions, so one message covers them. */
struct expired_streams {
    uint64_t count;
    char first[FMT_STREAM_NAME_MAX + 1];
};

static bool note_if_expired(esdb *db, const struct cmd_fold_request *r, const char *stream,
                            struct expired_streams *expired) {
    const struct esdb_query *q = &r->query;
    const bool is_only_stream = q->stream_count == 1 && fmt_text_is(q->streams[0], stream);
    struct esdb_stream_info info;

    if (!(r->options.flags & ESDB_FOLD_PER_STREAM) || is_only_stream ||
        esdb_stream_info(db, fmt_text(stream), &info, NULL) != 0 || info.count > 0)
        return false;
    if (expired->count++ == 0)
        snprintf(expired->first, sizeof expired->first, "%s", stream);
    return true;
}

static void report_expired(const struct cmd_fold_request *r, const struct expired_streams *expired) {
    if (expired->count == 0)
        return;
    cmd_out_flush(cmd_stdout());
    cmd_message("%" PRIu64
                " stream%s left out, because all events were removed from the log, and no snapshot of this fold covers "
                "them (first: %s)",
                expired->count, expired->count == 1 ? " was" : "s were", expired->first);
    cmd_message(
        "%sthis folds only the streams that still have events in the log, and so omits states that are kept only "
        "in snapshots or archives; fill in your pattern and options, and give -S to both tools:",
        other_remedy(r));
    cmd_message("%s", "esdb-stream list PATTERN | jq -r 'select(.count > 0).stream_id' | xargs -r -d '\\n' esdb-fold "
                      "OPTIONS --per-stream --literal --");
}

/* The default fold lets the fields of one stream overwrite those of another. */
static bool merges_category(const struct cmd_fold_request *r) {
    const struct esdb_query *q = &r->query;

    return r->options.kind == ESDB_FOLD_TAGGED && !(r->options.flags & (ESDB_FOLD_PER_STREAM | ESDB_FOLD_KEEP_TAGS)) &&
           !r->name && q->stream_count == 1 && !(q->flags & ESDB_LITERAL) && fmt_text_ends(q->streams[0], "*");
}

static int print_states(esdb *db, const struct cmd_fold_request *r, esdb_fold *fold) {
    struct esdb_error err = {0};
    struct esdb_fold_result result;
    struct expired_streams expired = {0};
    uint64_t folded = 0;
    int status = 0, rc;

    while (((rc = esdb_fold_next(fold, &result, &err)) == 0 || rc == ESDB_EINCOMPLETE) && !cmd_stdout()->failed) {
        if (rc == ESDB_EINCOMPLETE) {
            if (!note_if_expired(db, r, err.stream_id, &expired)) {
                cmd_out_flush(cmd_stdout());
                cmd_message("%s (%s%s%s leaves out the removed events, and folds the rest)", err.text, other_remedy(r),
                            r->name ? "--no-snapshot" : "--no-warn removed-events",
                            is_told_to_save(r) ? " without --save-snapshot" : "");
            }
            status = esdb_exit_status(rc);
            err = (struct esdb_error){0};
            continue;
        }
        folded += result.events + (result.snapshot_version >= 0);
        print_result(r, &result);
    }
    if (r->save_every > 0 && (rc >= 0 || rc == ESDB_EINCOMPLETE)) {
        err = (struct esdb_error){0};
        rc = es_fold_save_all(fold, db, r->save_every, &err);
    }
    report_expired(r, &expired);
    offer_former_kinds(r, fold);
    if (rc < 0) {
        cmd_out_flush(cmd_stdout());
        return cmd_report(rc, &err);
    }
    if (status == 0 && folded == 0 && !r->name) {
        cmd_out_flush(cmd_stdout());
        cmd_suggest_for_empty(db, &r->query);
    }
    if (status == 0 && !r->name && es_is_watched()) {
        cmd_out_flush(cmd_stdout());
        cmd_hint_at_times(db, &r->query, folded == 0);
    }
    if (status == 0 && folded > 0)
        cmd_fold_hint_at_fields();
    if (status == 0 && folded > 1 && merges_category(r))
        es_hint("all streams that match are merged into one state; for a state of each, add --per-stream");
    if (status == 0 && r->exit_status && folded == 0) /* "none" is an answer that --strict may doubt too */
        return cmd_finish_warnings(0) == 0 ? ES_EXIT_NOT_FOUND : ES_EXIT_INCOMPLETE;
    return status;
}

struct esdb_text cmd_fold_json(const struct cmd_given *g) {
    struct fmt_json_value value;
    struct fmt_json_error wrong;
    char *text;

    if (fmt_json_scan(g->value, strlen(g->value), &value, &wrong) != FMT_JSON_OK)
        cmd_usage_error("%s: byte %zu: %s", g->option, wrong.offset + 1, wrong.what);
    text = cmd_alloc(value.len + 1);
    return (struct esdb_text){text, fmt_json_strip(&value, text)};
}

/* Returns whether a stream that is given by name does not exist. */
static bool is_absent(esdb *db, const struct esdb_query *q, struct esdb_text stream) {
    struct esdb_stream_info info;
    bool is_pattern =
        !(q->flags & ESDB_LITERAL) && (memchr(stream.at, '*', stream.len) || memchr(stream.at, '?', stream.len));

    if (cmd_stream_was_absent())
        return true;
    return !is_pattern && !(q->flags & ESDB_REGEX) && esdb_stream_info(db, stream, &info, NULL) == ESDB_ENOTFOUND;
}

/* --absent: prints the initial state of each missing stream. Returns true if all are missing. */
static bool print_absent(esdb *db, const struct cmd_fold_request *r) {
    bool all = r->absent.at != NULL;

    for (size_t i = 0; r->absent.at && i < r->query.stream_count; i++) {
        struct esdb_fold_result first = {
            .stream_id = r->query.streams[i], .version = -1, .snapshot_version = -1, .state = r->absent};

        if (!is_absent(db, &r->query, first.stream_id))
            all = false;
        else if (r->options.flags & ESDB_FOLD_PER_STREAM || r->query.stream_count == 1)
            print_result(r, &first);
    }
    return all && r->query.stream_count > 0;
}

static void show_progress(void *context, uint64_t done, uint64_t total) {
    cmd_progress_update(context, done, total, false);
}

static int fold_all(esdb *db, struct cmd_fold_request *r, esdb_fold *fold, struct esdb_error *err) {
    int rc = r->name ? esdb_fold_continue(fold, db, fmt_text(r->name), r->selects ? &r->query : NULL, r->change, 0, err)
                     : esdb_fold_read(fold, db, &r->query, err);

    cmd_progress_end(&r->progress);
    return rc;
}

static int check_past(esdb *db, const struct cmd_fold_request *r, const esdb_fold *fold) {
    struct esdb_error err = {0};
    int rc = r->query.limit > 0 ? esdb_fold_past_is_whole(fold, db, &r->query, &err) : 0;

    if (rc != 1)
        return cmd_report(rc, &err);
    return cmd_refuse_incomplete_past(es_fold_locations(fold), &r->query, err.text);
}

static void provide_archives(const struct cmd_fold_request *r, esdb_fold *fold) {
    uint64_t as_of_us;
    const uint64_t until_us = cmd_as_of_time(&as_of_us) ? as_of_us : UINT64_MAX;

    if (r->archive)
        esdb_fold_use_archive(fold, r->archive, until_us);
    else
        esdb_fold_search_archives(fold, until_us);
}

int cmd_fold_events(esdb *db, struct cmd_fold_request *r) {
    struct esdb_error err = {0};
    esdb_fold *fold;
    int missing, skipped, status, past, rc;

    cmd_fold_fields_begin();
    if (r->options.flags & ESDB_FOLD_PER_STREAM && !cmd_fold_has_fields())
        cmd_records_begin(CMD_FOLD_STREAM_COLUMNS);
    if (print_absent(db, r))
        return 0;
    if (cmd_client_variable("NO_SNAPSHOTS"))
        r->options.flags |= ESDB_FOLD_ALL_EVENTS;
    cmd_progress_begin(&r->progress, "folded");
    rc = esdb_fold_open(&r->options, &fold, &err);
    if (rc != 0)
        return cmd_report(rc, &err);
    es_fold_advise_options(fold);
    if (r->keeps_state)
        es_fold_keep_state(fold, fmt_text(r->former_kind));
    esdb_fold_on_progress(fold, show_progress, &r->progress);
    provide_archives(r, fold);
    rc = fold_all(db, r, fold, &err);
    status = cmd_report(rc, &err);
    if (r->name)
        advise_projection(r, rc, &err);
    const bool prints_remainder = r->options.flags & ESDB_FOLD_NO_SNAPSHOTS;
    if (status == 0 && !prints_remainder)
        status = check_past(db, r, fold);
    if (status != 0) {
        esdb_fold_close(fold);
        return status;
    }
    missing = r->absent.at || r->name || cmd_link_selected() ? 0 : cmd_check_streams(db, &r->query, "no such stream");
    /* A single missing stream has no state. */
    status = missing && !(r->options.flags & ESDB_FOLD_PER_STREAM) ? missing : print_states(db, r, fold);
    if (status == ES_EXIT_NOT_FOUND && cmd_has("as-of"))
        cmd_hint_at_times(db, &r->query, true);
    skipped = report_skipped(fold);
    past = prints_remainder && (status == 0 || status == ES_EXIT_NOT_FOUND) ? check_past(db, r, fold) : 0;
    esdb_fold_close(fold);
    if (past || status)
        return past ? past : status;
    return missing ? missing : skipped;
}

/* ---- states ---- */

static int print_one(const struct cmd_fold_request *r, esdb_fold *fold) {
    struct esdb_fold_result result;
    struct esdb_error err = {0};
    int rc = esdb_fold_next(fold, &result, &err);

    if (rc != 0)
        return cmd_report(rc, &err);
    print_result(r, &result);
    return 0;
}

/* Merges one line into the fold; without a fold, finalizes and prints it. */
static int fold_line(const struct cmd_fold_request *r, esdb_fold *fold, struct esdb_text line, uint64_t number) {
    struct esdb_error err = {0};
    esdb_fold *own = NULL;
    size_t bom = fmt_bom(line.at, line.len);
    int status = 0, rc;

    rc = fold ? 0 : esdb_fold_open(&r->options, &own, &err);
    if (rc == 0)
        rc = esdb_fold_add(fold ? fold : own, (struct esdb_text){line.at + bom, line.len - bom}, &err);
    if (rc == ESDB_EINVALID) {
        cmd_out_flush(cmd_stdout());
        cmd_message("line %" PRIu64 ": %s", number, err.text);
        status = ES_EXIT_INVALID;
    } else if (rc != 0) {
        status = cmd_report(rc, &err);
    } else if (own) {
        status = print_one(r, own);
    }
    esdb_fold_close(own);
    return status;
}

static int fold_lines(const struct cmd_fold_request *r, esdb_fold *fold) {
    struct cmd_event_file input;
    struct esdb_text line;
    int status = cmd_event_file_open(&input, "-");

    while (status == 0 && !input.ended) {
        status = cmd_event_file_read(&input);
        while (status == 0 && cmd_event_file_line(&input, SIZE_MAX, &line))
            if (fmt_space(line.at, line.len) < line.len)
                status = fold_line(r, fold, line, input.line - 1);
    }
    cmd_event_file_close(&input);
    return status;
}

int cmd_fold_states(const struct cmd_fold_request *r) {
    struct esdb_error err = {0};
    esdb_fold *fold = NULL;
    int status = 0, rc = r->merge ? esdb_fold_open(&r->options, &fold, &err) : 0;

    if (rc != 0)
        return cmd_report(rc, &err);
    cmd_fold_fields_begin();
    if (isatty(0))
        cmd_message("reading states from the terminal; press Ctrl-D to end");
    status = fold_lines(r, fold);
    if (status == 0 && fold)
        status = print_one(r, fold);
    esdb_fold_close(fold);
    return status;
}
