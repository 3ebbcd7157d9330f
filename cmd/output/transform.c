/* transform.c: --jq: passes events through a jq program before they are printed. See events.h. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cmd/options/parser.h"
#include "cmd/options/program_arguments.h"
#include "cmd/output/transform.h"
#include "libcore/options/common_options.h"

#define REASON_MAX 255 /* bytes of jq's message, which may quote a whole event */

static const char *program;
static uint64_t timeout_ms;
static esdb_jq *jq; /* stopped but not closed: threads may run ahead with it */
static bool is_running, reports_failures;
static int status; /* exit status of the tool, because of the program */
static void (*on_nothing)(void *context, uint64_t position);
static void *on_nothing_context;

void cmd_transform_option(struct cmd_given *g) {
    if (g->row->id == ES_OPT_JQ_TIMEOUT)
        timeout_ms = cmd_milliseconds_in("jq-timeout", 1, 86400000, 0, "from 1ms to 24h");
    if (g->row->id != ES_OPT_JQ && g->row->id != ES_OPT_JQ_FILE)
        return;
    cmd_refuse_both("jq", "jq-file");
    program = g->row->id == ES_OPT_JQ_FILE ? cmd_read_program(g) : g->value;
}

bool cmd_transform_wanted(void) {
    return program != NULL;
}

/* Reports a failure and stops the program, which gives no more output. */
static void fail(struct cmd_out *out, int rc, const struct esdb_error *err) {
    cmd_out_flush(out);
    status = cmd_report(rc, err);
    es_jq_stop(jq);
    is_running = false;
    out->failed = true; /* drop all further output */
}

static int finish(void) {
    struct esdb_jq_failures failures = {0};

    cmd_print_flush(cmd_stdout());
    if (!is_running)
        return status;
    esdb_jq_get_failures(jq, &failures);
    es_jq_stop(jq);
    is_running = false;
    if (failures.count > 0) {
        cmd_out_flush(cmd_stdout());
        cmd_message("--jq: the program failed on %" PRIu64 " event%s (first at position %" PRIu64 ": %s)",
                    failures.count, failures.count == 1 ? "" : "s", failures.position, failures.text);
        status = ES_EXIT_INVALID;
    }
    return status;
}

void cmd_transform_begin(void) {
    struct esdb_jq_options o = {.timeout_ms = (uint32_t)timeout_ms, .timeout_option = "--jq-timeout"};
    struct esdb_error err = {0};
    int rc;

    if (timeout_ms > 0 && !program && !cmd_prints_groups() && !cmd_was_given("top-by"))
        cmd_usage_error("--jq-timeout needs --jq or --jq-file");
    if (!program)
        return;
    if (!cmd_output_is_plain())
        cmd_usage_error("--jq cannot be used with --output or --fields; let the program format its result, as in: -R "
                        "--jq '[.event_type, .data.total] | @csv'");
    rc = esdb_jq_open(fmt_text(program), &o, &jq, &err);
    if (rc != 0)
        exit(cmd_finish(cmd_report(rc, &err)));
    is_running = true;
    cmd_before_finish = finish;
}

void cmd_transform_keep_failures(void) {
    if (is_running)
        es_jq_keep_failed(jq);
}

void cmd_transform_report_failures(void) {
    cmd_transform_keep_failures();
    reports_failures = true;
}

int cmd_transform_pass_failures(cmd_failure_handler handle, void *context) {
    struct es_jq_failed_event failed;

    while (is_running && es_jq_oldest_failed(jq, &failed)) {
        int len = failed.reason.len < REASON_MAX ? (int)failed.reason.len : REASON_MAX;
        char reason[2 * REASON_MAX];

        snprintf(reason, sizeof reason, "--jq: the program failed at position %" PRIu64 "%s%.*s", failed.event.position,
                 len > 0 ? ": " : "", len, failed.reason.at);
        failed.reason = fmt_text(reason);

        int rc = handle(context, &failed);

        if (rc != 0)
            return rc;
        es_jq_drop_oldest_failed(jq);
    }
    return 0;
}

static int report_failure(void *out, const struct es_jq_failed_event *failed) {
    cmd_out_flush(out);
    cmd_message("%.*s", (int)failed->reason.len, failed->reason.at);
    return 0;
}

static void take(struct cmd_out *out, bool all) {
    struct esdb_error err = {0};
    const uint64_t *silent;
    struct esdb_text text;
    int rc = esdb_jq_take(jq, all, &text, &err);

    if (rc != 0) {
        fail(out, rc, &err);
        return;
    }
    cmd_print_lines(out, text);
    for (size_t n = esdb_jq_without_output(jq, &silent); on_nothing && n > 0; n--)
        on_nothing(on_nothing_context, *silent++);
    if (reports_failures)
        cmd_transform_pass_failures(report_failure, out);
}

void cmd_print_on_nothing(void (*fn)(void *context, uint64_t position), void *context) {
    on_nothing = fn;
    on_nothing_context = context;
}

esdb_jq *cmd_native_transform(void) {
    return is_running && es_jq_is_native(jq) && !on_nothing ? jq : NULL;
}

static void put(struct cmd_out *out, const struct esdb_event *e) {
    struct esdb_error err = {0};
    int rc = esdb_jq_put(jq, e, &err);

    if (rc != 0)
        fail(out, rc, &err);
    else
        take(out, false);
}

void cmd_print_transformed(struct cmd_out *out, const struct esdb_event *e, struct esdb_text lines) {
    if (!is_running)
        return;
    if (!lines.at || !es_jq_is_idle(jq))
        put(out, e);
    else if (lines.len > 1)
        cmd_print_lines(out, lines);
}

void cmd_transform_event(struct cmd_out *out, const struct esdb_event *e) {
    char room[ES_JQ_ROOM];
    bool is_next = cmd_native_transform() && es_jq_is_idle(jq);

    cmd_print_transformed(out, e, is_next ? es_jq_at_once(jq, e, room, sizeof room) : (struct esdb_text){NULL, 0});
}

bool cmd_transform_is_busy(void) {
    return is_running && !es_jq_is_idle(jq);
}

void cmd_print_flush(struct cmd_out *out) {
    if (is_running)
        take(out, true);
}

int cmd_print_written(void) {
    struct cmd_out *out = cmd_stdout();

    cmd_print_flush(out);
    cmd_out_flush(out);
    return out->failed;
}
