/* esdb-read: prints events. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/common/cmd.h"
#include "cmd/options/program_arguments.h"
#include "cmd/output/pager.h"
#include "cmd/process/served.h"
#include "cmd/read/count_by.h"
#include "cmd/read/doubts.h"
#include "cmd/read/reading.h"
#include "cmd/read/top_events.h"
#include "cmd/remote/remote_run.h"
#include "cmd/select/archive_option.h"
#include "cmd/select/excluded_day.h"
#include "cmd/select/link_option.h"
#include "cmd/select/misspelt.h"
#include "cmd/select/seen_option.h"
#include "cmd/select/time_hints.h"
#include "libcore/archive/cursor/archive_read.h"
#include "libcore/filter/jq_transform.h"
#include "libcore/filter/log_time.h"
#include "libcore/filter/native/logged_us.h"
#include "libcore/filter/native/path.h"
#include "libcore/fold/tally.h"
#include "libcore/ops/access_path.h"
#include "libcore/ops/reader_checks.h"
#include "libcore/ops/scanning.h"
#include "libcore/options/tools.h"
#include "libcore/query/hidden.h"

static const struct cmd_tool tool = {
    .name = "esdb-read",
    .synopsis = "[options] STREAM...\n[options] --all",
    .summary = "print events",
    .main_options = "type grep since limit count count-by fields jq",
    .examples = "# The last ten events of the store, newest first\n"
                "esdb-read --all -r -n 10 -o table\n"
                "esdb-read 'orders-*' --select '.data.total > 100'\n"
                "esdb-read 'orders-*' --top 3 --top-by data.total\n"
                "# How many lines match a regular expression\n"
                "esdb-read web -c -E --grep 'timeout|refused'\n"
                "esdb-read web --grep ERROR --exclude /health\n"
                "# Every stream that begins with orders-, one type\n"
                "esdb-read 'orders-*' --type OrderPlaced\n"
                "# The orders of one shop together with all closings\n"
                "esdb-read --all -t Placed --tag shop:7 --union -t Closed\n"
                "# What was added since position 5000, into another store\n"
                "esdb-read --all --from 5000 | esdb-append -S copy --preserve\n"
                "esdb-read orders-1 --versions 10..19 --fields version,data\n"
                "# Yesterday's large orders of a shop\n"
                "esdb-read 'orders-*' --since yesterday --until today --where shop=7 \\\n"
                "    --select '.data.total > 1000'\n"
                "# Sales per day and type\n"
                "esdb-read 'orders-*' --count-by day,type --sum .data.total\n"
                "# The median and the slowest request of every five minutes\n"
                "esdb-read web --count-by 5min --percentile 50 .data.ms --max .data.ms\n"
                "# The five paths that are slowest on average\n"
                "esdb-read web --count-by .data.path --mean .data.ms --top 5 --top-by mean\n"
                "# The three hours in which a text log reported the most timeouts\n"
                "esdb-read --all --grep timeout -i --log-time .data --count-by hour --top 3\n"
                "# One request in several logs, in the order of their times, with context\n"
                "esdb-read 'log-*' --log-time .data --grep req-4711 -C 3\n"
                "# The last hour of a log whose lines begin with their time, without guessing\n"
                "esdb-read --all --log-time .data --log-time-format '%F %T' \\\n"
                "    --log-time-only --since -1h\n"
                "# For a spreadsheet\n"
                "esdb-read 'orders-*' --fields time,data.customer,data.total --output csv\n"
                "# On one host of a cluster, what was appended on another one\n"
                "esdb-read --consistent orders-1\n"
                "# The store as it was an hour ago\n"
                "esdb-read --all --as-of -1h --count",
    .notes =
        "STREAM is a name, or a pattern: * matches any characters, ? matches one, and \\ escapes them.\n"
        "\n"
        "TIME is 2025-11-23, 2025-11-23T15:04:05.123456 followed by Z, +hh:mm or nothing (local time),\n"
        "@SECONDS since 1970, epoch_us (15 to 17 digits), now, today, yesterday, tomorrow (midnight), or a\n"
        "span: -2h, +5min, '1h30min ago' (us ms s min h d w month y). Both bounds are inclusive instants.\n"
        "\n"
        "Events come in the order of their positions or, with --log-time, in that of their logged times.\n"
        "Each event is a line of JSON: position, stream_id, version, event_id, event_type,\n"
        "epoch_us, data, metadata, data_content_type, metadata_content_type. Absent fields are omitted;\n"
        "binary data is data_base64. --output data prints the data alone: text without quotes, binary data unchanged.\n"
        "A line feed follows, unless binary data has a content type such as image/png.\n"
        "\n"
        "--output csv and tsv print a header and rows. Text that a spreadsheet would run, like =1+1, gets an\n"
        "apostrophe, unless --exact is given. --fields also takes time, and paths like data.customer.\n"
        "With csv and tsv, --fields 'time,data[]' makes a column of each field of the data.\n"
        "--count-by also takes category, second, minute, week (ISO 8601), month, year, a period like 5min\n"
        "or 6h, and several keys: day,type.\n"
        "Statistics such as --sum and --max can be repeated and combined, with or without --count-by.\n"
        "For a name with spaces or signs, leave out the first dot: --count-by 'data.Payment Kind'\n"
        "Keys, statistics and --top-by may be jq expressions: --count-by 'day,.data | split(\" \")[8]'\n"
        "\n"
        "Archived events are included. The exit status is 9 if an archive is away, or if the range begins or ends\n"
        "among events that retention has destroyed. A sum also needs them if its stream has had snapshots.\n"
        "The exit status is 4 if a stream does not exist, but 0 if a range or filter matches nothing.\n"
        "Events on which --select fails are counted on stderr, and the exit status is 8.\n"
        "Damaged parts of the log are reported and skipped, and the exit status is 5.\n"
        "\n"
        "STORE may be the address of esdb-httpd, or several: https://a/shop,https://b/shop\n"
        "They are tried in this order; prefix the list with random: to balance the load.",
    .groups = es_read_groups,
    .statuses = CMD_STATUS_SELECT | CMD_STATUS(9),
};

#define PROGRESS_EVENTS 65536 /* between two checks of the clock */
#define THREADS_MAX 256

/* What to do with the events. */
struct answer {
    bool count_only, any, exit_status;
    bool ranks_events; /* --top without groups */
    bool no_pager;
    struct cmd_arrangement arrangement;
    esdb_tally *tally; /* --count-by and statistics; owned */
    struct cmd_progress progress;
    uint64_t end;          /* of the store, for the progress; 0: none is shown */
    uint64_t progress_due; /* at this count */
    bool explains, explains_in_json;
    unsigned threads; /* 0: the default */
    uint64_t count, last_position, begin_us;
    int past_status;                    /* of the check that --as-of lacks no events */
    bool is_cut;                        /* the limit of an order by time has left events out */
    struct es_scan_transform transform; /* what the threads do for --jq */
};

/* Returns whether events are not printed as they are found. */
static bool is_silent(const struct answer *a) {
    return a->count_only || a->any || a->tally || a->ranks_events;
}

static void check_top(struct answer *a) {
    if (cmd_has("count-by") || (!cmd_has("top") && !cmd_has("top-by")))
        return;
    if (!cmd_has("top-by"))
        cmd_usage_error("--top needs --count-by KEYS for the largest groups, or --top-by PATH for the events with the "
                        "largest numbers; for the first events, use -n");
    if (cmd_prints_groups() || a->count_only || a->any)
        cmd_usage_error(
            "--top-by needs --count-by to rank groups; to rank events, leave out --count, --any and statistics");
    if (!cmd_has("top"))
        cmd_usage_error("--top-by needs --count-by, or the number of events, as in: --top 10 --top-by .data.ms");
    cmd_top_events_begin();
    a->ranks_events = true;
}

static void check_count_by(struct answer *a) {
    const char *option = cmd_has("count-by") ? "--count-by" : "a statistic";

    if (!cmd_prints_groups())
        return;
    if (a->any || a->count_only)
        cmd_usage_error("%s cannot be used with --count or --any; leave out %s, since the result includes the count",
                        option, a->any ? "--any" : "--count");
    if (cmd_has("fields") || !(cmd_output_is_json() || cmd_csv_is_chosen()))
        cmd_usage_error("%s prints groups as json, csv or tsv: other formats, --fields and --jq cannot be used with "
                        "it; use -o tsv for columns, or pipe the groups to jq",
                        option);
    a->tally = cmd_count_by_begin();
    cmd_count_by_rank(a->tally);
    if (es_tally_uses_time(a->tally))
        cmd_select_counts_by_period();
    cmd_note_tally(a->tally);
}

/* Over HTTP, clients continue after a position, so they must ask for another order. */
static bool wants_order_by_time(void) {
    const bool is_time = cmd_has("order") ? cmd_choice("order", "time, position") == 0 : !cmd_client_variable("ROUTE");

    return is_time && cmd_has("log-time"); /* the times of appends never decrease */
}

/* The order decides which events are within a limit, but not how many, nor what is computed from all events. */
static void check_order(const struct esdb_query *q, struct answer *a) {
    const bool takes_all = q->limit == UINT64_MAX;

    if (!wants_order_by_time() || a->any || a->count_only)
        return;
    a->arrangement.order.by_time = !takes_all || !(a->tally || a->ranks_events);
    if (cmd_has("last"))
        es_tally_order_by_time(a->tally);
    if (cmd_has("last") || a->arrangement.order.by_time)
        cmd_select_orders_by_time();
}

static void check_context(struct answer *a) {
    const uint64_t both = cmd_number_in("context", 0, UINT32_MAX, 0);

    a->arrangement.has_context = cmd_has("context") || cmd_has("before-context") || cmd_has("after-context");
    a->arrangement.context.before = cmd_number_in("before-context", 0, UINT32_MAX, both);
    a->arrangement.context.after = cmd_number_in("after-context", 0, UINT32_MAX, both);
    if (a->arrangement.has_context && is_silent(a))
        cmd_usage_error("-A, -B and -C print the events around each match, so they cannot be used with --count, --any, "
                        "--top or statistics; leave them out");
    if (a->arrangement.has_context && cmd_has("seen"))
        cmd_usage_error("--seen records only what the filters select, so it cannot be used with -A, -B or -C");
}

/* To order by time, the cursors must give all events, which they do fastest forwards. */
static void arrange(struct esdb_query *q, struct answer *a) {
    struct cmd_order *order = &a->arrangement.order;

    if (a->arrangement.has_context)
        a->arrangement.context.around = cmd_context_query(q);
    order->reverse = q->flags & ESDB_REVERSE;
    order->limit = q->limit;
    order->needs_no_ids = cmd_output_is_data() && !is_silent(a);
    order->by_time &= q->limit > 0;
    if (order->by_time) {
        q->flags &= ~(unsigned)ESDB_REVERSE;
        q->limit = UINT64_MAX;
    }
}

static void parse(struct esdb_query *q, struct answer *a, struct cmd_args *args) {
    const struct cmd_given *reverse = cmd_last("reverse");
    bool first = cmd_has("first"), has_limit = cmd_has("limit");

    a->count_only = cmd_has("count");
    a->any = cmd_has("any");
    a->exit_status = cmd_has("exit-status");
    a->no_pager = cmd_has("no-pager");
    cmd_refuse_both("with-archive", "no-archive");
    (void)cmd_archive_where("with-archive"); /* refuses an invalid URL */
    a->explains = cmd_has("explain");
    a->explains_in_json = cmd_choice("explain", "text, json") == 1;
    a->threads = (unsigned)cmd_number_in("threads", 1, THREADS_MAX, cmd_is_served()); /* servers have their own */
    a->begin_us = a->explains ? es_monotonic_us() : 0;
    if (reverse && strcmp(reverse->option, "-r") == 0 && cmd_transform_wanted() && !cmd_output_is_raw())
        es_hint("-r is --reverse, newest first; jq's -r is -R here: strings without quotes");
    cmd_take_ranges(q);
    if (first && has_limit)
        cmd_usage_error("--first and -n are mutually exclusive; for the first N events, use -n N alone");
    if (a->any && (a->count_only || first || has_limit))
        cmd_usage_error("--any cannot be used with --count, --first or -n; with those, use --exit-status");
    if ((a->any || a->count_only) && cmd_output_given())
        cmd_usage_error("%s prints no events: --output, --fields, --jq and -0 cannot be used with it; leave them out",
                        a->any ? "--any" : "--count");
    check_top(a);
    check_count_by(a);
    if (first || a->any)
        q->limit = 1;
    check_order(q, a);
    check_context(a);
    cmd_print_for_people();
    cmd_select(q, args->operands, args->count);
    if (a->tally)
        es_tally_use_log_time(a->tally, cmd_log_time());
    if (a->explains) /* JSON on standard error is for a program */
        es_audience()->is_watched = !a->explains_in_json;
}

static void explain_json(const struct esdb_explain *x, const char *reason, uint64_t zones_skipped, uint64_t us) {
    char visible[4 * sizeof x->failure];
    size_t len = cmd_make_visible(x->failure, strlen(x->failure), "", visible); /* stderr may be a terminal */
    struct es_buffer *b = cmd_record();

    es_put_string(b, "path", x->path);
    es_put_string(b, "key", x->key);
    es_put_string(b, "select", x->select);
    es_put_number(b, "segments", x->segments);
    es_put_number(b, "segments_read", x->segments_read);
    es_put_number(b, "segments_skipped", x->segments - x->segments_read);
    es_put_number(b, "zones_skipped", zones_skipped);
    es_put_number(b, "events_read", x->events_read);
    es_put_number(b, "events", x->events);
    es_put_number(b, "asked_jq", x->asked_jq);
    es_put_number(b, "failed", x->failed);
    if (x->failed > 0) {
        es_put_number(b, "failed_position", x->failed_position);
        es_put_text(b, "failure", (struct esdb_text){visible, len});
    }
    es_put_fraction(b, "milliseconds", (double)us / 1000, 3);
    es_put_string(b, "reason", reason);
    es_put_end(b);
    fprintf(stderr, "%.*s\n", (int)b->len, cmd_buffer_text(b).at);
}

static void explain(const struct answer *a, const esdb_cursor *cursor) {
    uint64_t us = es_monotonic_us() - a->begin_us;
    struct esdb_explain x;
    char reason[ES_REASON_SIZE];
    uint64_t zones, zones_skipped = es_cursor_skipped_zones(cursor, &zones);

    esdb_cursor_explain(cursor, &x);
    es_cursor_reason(cursor, reason);
    cmd_print_flush(cmd_stdout());
    cmd_out_flush(cmd_stdout());
    if (a->explains_in_json) {
        explain_json(&x, reason, zones_skipped, us);
        return;
    }
    cmd_message("path: %s%s%s", x.path, x.key[0] ? ", by " : "", x.key);
    cmd_message("reason: %s", reason);
    if (x.select[0])
        cmd_message("select: %s, jq was asked about %" PRIu64 " events", x.select, x.asked_jq);
    cmd_message("segments: %" PRIu64 " read, %" PRIu64 " skipped", x.segments_read, x.segments - x.segments_read);
    if (zones > 0)
        cmd_message("zones: %" PRIu64 " of %" PRIu64 " skipped", zones_skipped, zones);
    if (es_cursor_merged(cursor))
        cmd_message("archives: read too, but only their matches are counted here; " CMD_LEAVE_OUT_ARCHIVES);
    cmd_message("events: %" PRIu64 " looked at, %" PRIu64 " matched, %.1f ms", x.events_read, x.events,
                (double)us / 1000);
}

/* Shows progress while nothing is printed, or the output goes to a file. For this, the cursor pauses regularly. */
static void begin_progress(esdb *db, struct esdb_query *q, struct answer *a) {
    cmd_progress_begin(&a->progress, "read");
    if (a->progress.off || esdb_end_position(db, &a->end, NULL) != 0)
        return;
    q->step_max = PROGRESS_EVENTS;
    if (q->to_position < a->end)
        a->end = q->to_position + 1;
}

static void show_progress(struct answer *a, const struct esdb_query *q, const esdb_cursor *c) {
    const esdb_archive_cursor *merged = es_cursor_merged(c);
    uint64_t position;
    struct stat st;

    a->progress_due = a->count + PROGRESS_EVENTS;
    if (a->count > 0 && !is_silent(a) && (fstat(STDOUT_FILENO, &st) != 0 || !S_ISREG(st.st_mode)))
        return;
    if (!merged && q->flags & ESDB_REVERSE)
        return;
    if (!merged || !es_archive_cursor_position(merged, &position))
        position = q->flags & ESDB_REVERSE ? q->from_position : esdb_cursor_position(c);
    cmd_progress_of_read(&a->progress, q, position, a->end);
}

/* A pager or a command such as head may never read to the end, so the hints about times and fields come first there. */
static void take_first_event(esdb *db, const struct esdb_query *q, struct answer *a, const struct esdb_event *e) {
    const bool may_lack_fields = a->tally && cmd_has("parse"); /* it makes only those that the tally reads */

    if (!(q->flags & ESDB_REVERSE) && !may_lack_fields)
        cmd_note_first_event(e);
    if (a->tally)
        cmd_hint_at_text_data(e);
    if (is_silent(a))
        return;
    cmd_note_found_event(e);
    cmd_progress_end(&a->progress);
    if (cmd_output_is_for_people() && !a->no_pager && !cmd_is_served())
        cmd_pager_begin();
    if (cmd_pager_is_running() || (!cmd_stdout()->terminal && !cmd_is_served())) {
        const uint64_t logged_us = es_logged_us(e); /* the hints may read this event again */

        cmd_hint_at_times(db, q, false);
        cmd_suggest_for_found(db, q);
        es_logged_us_note(e, logged_us);
    }
}

/* Returns what threads have made of the event; len 0: nothing. */
static struct esdb_text find_prepared(const struct cmd_reading *r, const struct esdb_event *e) {
    const esdb_archive_cursor *merged = es_cursor_merged(r->cursor);

    if (cmd_reading_holds_back(r))
        return (struct esdb_text){0};

    const struct esdb_text archived = merged ? es_archive_cursor_prepared(merged, e) : (struct esdb_text){0};

    return archived.len > 0 ? archived : es_cursor_prepared(r->cursor, e);
}

static int take_event(struct answer *a, struct cmd_reading *r, const struct esdb_event *e, struct esdb_error *err) {
    const struct esdb_text prepared = find_prepared(r, e);

    a->last_position = e->position;
    a->count++;
    if (a->tally) {
        const bool may_count_ahead = !cmd_reading_holds_back(r);
        int rc = cmd_count_by_add(a->tally, e, prepared, err);

        return rc == 0 && may_count_ahead ? es_cursor_count_ahead(r->cursor, e, a->tally, &a->count, err) : rc;
    }
    if (a->ranks_events)
        return cmd_top_events_add(e, err);
    if (r->context)
        cmd_print_in_context(cmd_stdout(), e, cmd_context_gave_context(r->context), cmd_context_gave_gap(r->context));
    else if (prepared.len > 0 && !a->transform.jq)
        cmd_print_prepared(cmd_stdout(), prepared);
    else if (prepared.len > 0 && es_jq_is_idle(a->transform.jq))
        cmd_print_transformed(cmd_stdout(), e, prepared);
    else if (!is_silent(a))
        cmd_print_event(cmd_stdout(), e);
    return 0;
}

static void use_threads_for_events(const struct answer *a, esdb_cursor *c) {
    es_cursor_use_threads(c, a->threads, ES_SCAN_EVENTS, NULL);
    es_cursor_use_threads_for_archives(c, a->threads, ES_SCAN_EVENTS, NULL);
}

static void use_threads_for_answer(struct answer *a, esdb_cursor *c) {
    const struct cmd_out *out = cmd_stdout();
    enum es_scan_purpose purpose = ES_SCAN_EVENTS;
    const void *subject = NULL;

    a->transform = (struct es_scan_transform){cmd_native_transform(), cmd_log_time()};
    if (a->tally) {
        purpose = ES_SCAN_TALLY;
        subject = a->tally;
    } else if (a->transform.jq && !a->ranks_events) {
        purpose = ES_SCAN_JQ;
        subject = &a->transform;
    }
    /* These format nothing, because a prepared line would double the room that an open archive takes. */
    es_cursor_use_threads_for_archives(c, a->threads, purpose, subject);
    if (!is_silent(a) && cmd_fields_preparer()) {
        purpose = ES_SCAN_CUSTOM;
        subject = cmd_fields_preparer();
    } else if (!is_silent(a) && cmd_output_is_json() && !cmd_output_is_shaped() && !out->terminal && !out->color) {
        purpose = ES_SCAN_JSON;
    }
    es_cursor_use_threads(c, a->threads, purpose, subject);
}

/* Returns whether the read continues after this error. If events are missing, those that were held back must still be printed. */
static bool can_continue(int rc, const struct esdb_query *q, const struct cmd_reading *r) {
    return rc == ESDB_ECORRUPT || rc == ESDB_EHISTORY || (rc == ESDB_EINVALID && q->flags & ESDB_UPCAST) ||
           (rc == ESDB_EINCOMPLETE && cmd_reading_holds_back(r));
}

static struct es_question question_of(const struct esdb_query *q, const struct answer *a) {
    enum es_question_kind kind = a->count_only || a->tally ? ES_COUNTS : ES_LISTS;

    if (a->tally && es_tally_has_statistics(a->tally))
        kind = ES_MEASURES;
    if (cmd_seen_is_given())
        kind = ES_DECIDES;
    return es_question_of(q, kind, cmd_text("since"), cmd_text("from"), cmd_text("versions"));
}

/* The position at the time of --as-of may be among removed events, so archives are limited by the time itself. */
static struct esdb_query with_archives(esdb *db, struct esdb_query q) {
    uint64_t as_of_us;

    q.flags |= cmd_select_archives(db);
    if (cmd_as_of_time(&as_of_us))
        q.until_us = MIN(q.until_us, as_of_us);
    return q;
}

static int open_reading(struct cmd_reading *r, esdb *db, const struct esdb_query *q, const struct answer *a,
                        struct esdb_error *err) {
    struct esdb_query whole = with_archives(db, *q);

    whole.flags |= a->any || a->count_only ? ES_ONLY_COUNTS : 0;
    return cmd_reading_open(r, db, &whole, &a->arrangement, err);
}

/* The events beyond a limit that was reached were not asked for. */
static int check_past(esdb *db, struct esdb_query q, const struct answer *a, const esdb_cursor *c) {
    if (a->count > 0 && a->count == q.limit && !a->arrangement.has_context)
        *(q.flags & ESDB_REVERSE ? &q.from_position : &q.to_position) = a->last_position;
    return cmd_check_past_archived(db, es_cursor_locations(c), &q);
}

static bool lacks_events(esdb *db, struct esdb_query q, const struct answer *a, const esdb_cursor *c) {
    q.flags |= a->any || a->count_only ? ES_ONLY_COUNTS : 0;
    return es_cursor_check_missing(db, c, &q, question_of(&q, a)) != 0;
}

static int read_events(esdb *db, struct esdb_query *q, struct answer *a) {
    struct esdb_error err = {0};
    struct cmd_out *out = cmd_stdout();
    struct esdb_event e;
    struct cmd_reading r;
    int status = 0, failed, rc;

    out->writes_behind = true;
    begin_progress(db, q, a);
    rc = open_reading(&r, db, q, a, &err);
    if (rc != 0 || lacks_events(db, *q, a, r.cursor)) {
        cmd_reading_close(&r);
        return rc != 0 ? cmd_report(rc, &err) : cmd_stop_after_failure();
    }
    if (cmd_reading_holds_back(&r))
        use_threads_for_events(a, r.cursor);
    else
        use_threads_for_answer(a, r.cursor);
    for (;;) {
        rc = cmd_reading_next(&r, &e, &err);
        if (rc == ESDB_END || out->failed)
            break;
        if (rc >= 0 && (rc == ESDB_PAUSED || a->count >= a->progress_due))
            show_progress(a, q, r.cursor);
        if (rc == 0 && a->count == 0)
            take_first_event(db, q, a, &e);
        if (rc == ESDB_PAUSED || (rc == 0 && (rc = take_event(a, &r, &e, &err)) == 0))
            continue;
        cmd_progress_end(&a->progress);
        cmd_print_flush(out);
        cmd_out_flush(out); /* so that messages appear where the damage is */
        status = cmd_report(rc, &err);
        if (!can_continue(rc, q, &r))
            break;
        err = (struct esdb_error){0};
    }
    cmd_progress_end(&a->progress);
    const bool has_result =
        status == 0 || status == ES_EXIT_DAMAGED || (status == ES_EXIT_INCOMPLETE && es_cursor_merged(r.cursor));
    if (a->ranks_events && has_result && (failed = cmd_top_events_print()) != 0)
        status = failed;
    if (a->tally && has_result && (failed = cmd_count_by_print(a->tally)) != 0)
        status = failed;
    if (a->tally && status == 0)
        cmd_hint_at_absent_keys(a->tally);
    if (a->count_only)
        cmd_out_printf(out, "%" PRIu64 "\n", a->count);
    if (a->explains)
        explain(a, r.cursor);
    if (es_cursor_merged(r.cursor))
        cmd_hint_at_archives(q, es_archive_cursor_unpacked(es_cursor_merged(r.cursor)));
    failed = cmd_report_select(r.cursor);
    a->past_status = check_past(db, *q, a, r.cursor);
    a->is_cut = r.collected > a->arrangement.order.limit;
    cmd_reading_close(&r);
    cmd_top_events_end();
    return status != 0 ? status : failed;
}

/* Finds the columns of --fields data[]. It reports no errors or warnings, because printing the events meets them again. */
static void survey_events(esdb *db, const struct esdb_query *q, struct answer *a) {
    struct esdb_error err = {0};
    struct esdb_event e;
    struct cmd_reading r;
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody);
    int rc = open_reading(&r, db, q, a, &err);

    if (rc == 0)
        use_threads_for_events(a, r.cursor);
    for (bool has_more = rc == 0; has_more; has_more = rc == 0 || rc == ESDB_PAUSED || can_continue(rc, q, &r)) {
        rc = cmd_reading_next(&r, &e, &err);
        if (rc == 0)
            cmd_print_survey(&e);
    }
    cmd_reading_close(&r);
    es_audience_swap(user);
}

/* Reads twice, up to the same position, so that an event which is appended meanwhile cannot bring a new column. */
static int read_spread_events(esdb *db, const struct esdb_query *q, struct answer *a) {
    struct esdb_query so_far = *q;
    uint64_t end;

    if (esdb_end_position(db, &end, NULL) == 0 && end > q->from_position) {
        so_far.to_position = MIN(q->to_position, end - 1);
        a->arrangement.context.around.to_position = end - 1;
    }
    survey_events(db, &so_far, a);
    cmd_print_prepare_header();
    return read_events(db, &so_far, a);
}

/* Call it when a stream is missing: the word after one of these switches may have been meant as its value. */
static void explain_missing_stream(const struct cmd_args *args) {
    const char *last = args->count > 1 ? args->operands[args->count - 1] : "";

    if (cmd_has("first") && es_parse_number(last, &(uint64_t){0}, NULL) == 0)
        cmd_message("--first takes no number; use -n %s", last);
    if (cmd_has("count") && es_path_parse_option(fmt_text(last), &(struct es_path){0}, NULL) == 0)
        cmd_message("--count takes no field; use --count-by %s", last);
}

int main(int argc, char **argv) {
    struct answer a = {0};
    struct esdb_query q;
    struct cmd_args args;
    int status, past, missing = 0;
    esdb *db;

    cmd_begin(&tool, &args, argc, argv);
    esdb_query_init(&q);
    parse(&q, &a, &args);
    cmd_seen_clear();
    cmd_output_allow_spread();
    cmd_print_begin();
    if (cmd_output_is_for_people() && !a.no_pager && !is_silent(&a)) {
        cmd_pager_expect();
        cmd_before_remote_output = cmd_pager_begin;
    }
    if (cmd_output_is_for_people() && !a.no_pager && (a.tally || a.ranks_events))
        cmd_page_if_long();
    if ((status = cmd_open_store(ESDB_READ, &db)) != 0 || (status = cmd_select_as_of(db, &q)) != 0 ||
        (status = cmd_seen_begin(db, &q)) != 0)
        return cmd_finish(status);
    arrange(&q, &a);
    a.arrangement.context.around = with_archives(db, a.arrangement.context.around);
    cmd_warn_of_unix_time(db, "from");
    cmd_warn_of_unix_time(db, "to");
    cmd_warn_of_constant_statistics();
    if ((status = cmd_stop_after_failure()) != 0)
        return cmd_finish(status);
    cmd_warn_of_excluded_day(db, NULL, &q);
    cmd_check_append_time(db, &q);
    status = cmd_output_is_spread() ? read_spread_events(db, &q, &a) : read_events(db, &q, &a);
    cmd_out_flush(cmd_stdout());
    past = a.past_status;
    /* An event of the only stream proves that it exists. After damage, the check would only repeat it. */
    if (status != ES_EXIT_DAMAGED && past == 0 && !a.any && !cmd_link_selected() &&
        (a.count == 0 || q.stream_count > 1)) {
        cmd_out_flush(cmd_stdout());
        missing = cmd_check_streams(db, &q, NULL);
    }
    if (missing == ES_EXIT_NOT_FOUND)
        explain_missing_stream(&args);
    if (status == 0)
        status = past ? past : missing;
    if (status == 0 || (status == ES_EXIT_NOT_FOUND && cmd_has("as-of")))
        cmd_hint_at_times(db, &q, a.count == 0 && !cmd_wants_only_hints(&q));
    if (status == 0)
        cmd_hint_at_result(db, &q);
    if (status == 0 && a.count > 0 && a.count == q.limit)
        cmd_hint_if_limit_cuts(db, &q, a.last_position);
    if (status == 0 && a.is_cut)
        cmd_hint_at_limit(a.arrangement.order.limit);
    if (status == 0)
        cmd_hint_at_names(db, &q, a.count);
    if (status == 0 && (a.exit_status || a.any) && a.count == 0) /* "none" is an answer that --strict may doubt too */
        status = cmd_finish_warnings(0) == 0 ? ES_EXIT_NOT_FOUND : ES_EXIT_INCOMPLETE;
    cmd_count_by_end(a.tally);
    cmd_leave_store(db);
    return cmd_finish(cmd_seen_end(status));
}
