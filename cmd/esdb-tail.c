/* esdb-tail: prints the newest events, then every new one as it is appended. */
#include <stdio.h>

#include "cmd/options/long_running.h"
#include "cmd/options/memory_settings.h"
#include "cmd/process/notify.h"
#include "cmd/process/served.h"
#include "cmd/process/unit_instance.h"
#include "cmd/select/consistency.h"
#include "cmd/select/link_option.h"
#include "cmd/tail/tail.h"
#include "libcore/ops/scanning.h"
#include "libcore/options/tools.h"

#define HEARTBEAT_MS 10000
#define STOP_TIMEOUT_MS 10000
#define MAX_QUEUE 1000
#define LEASE_MIN_MS 1000 /* elections take half of it */
#define LEASE_MAX_MS 3600000
#define MAX_QUEUE_MAX 1000000 /* 64 MB */

static const struct cmd_tool tool = {
    .name = "esdb-tail",
    .synopsis = "[options] STREAM...\n[options] --all\n[options] STREAM...|--all --exec -- COMMAND [ARGUMENT...]",
    .summary = "follow streams: print the last events, then new ones",
    .main_options = "all type lines from limit once name exec",
    .examples = "esdb-tail orders-1\n"
                "esdb-tail 'orders-*' --type OrderPlaced -n 0\n"
                "# Run a command for each new event\n"
                "esdb-tail 'orders-*' -n 0 --exec -- ./send-mail {stream_id}\n"
                "# Give it only the data, of up to 100 events at a time\n"
                "esdb-tail 'orders-*' -n 0 --jq .data --exec --batch 100 -- cat\n"
                "# Everything from the beginning, then live, without gap or repeat\n"
                "esdb-tail --all --from start | jq .event_type\n"
                "# What happened in the last hour, then live\n"
                "esdb-tail --all --since -1h\n"
                "# Include notices of erased events\n"
                "esdb-tail 'orders-*' --from start --erasures --once\n"
                "# See what a subscription would get, without consuming it\n"
                "esdb-tail --name mailer 'orders-*' --dry-run\n"
                "# Catch up and end\n"
                "esdb-tail --all --from 5000 --once\n"
                "# Wait for one event, for at most a second\n"
                "timeout 1 esdb-tail --all --from start --limit 1",
    .notes = "Past and new events come in order of positions, without gaps or duplicates.\n"
             "A stream that does not exist yet is waited for (with --once and no --name: exit 4).\n"
             "The marker line of --heartbeat is {\"heartbeat\":true,\"position\":N,\"epoch_us\":NOW}: every matching\n"
             "event before position N was printed.\n"
             "The tool stops when its output is closed, and exits with status 0 on SIGINT and SIGTERM;\n"
             "with --once or --limit and no --name, it ends by the signal.\n"
             "With --name or --cursor-file, an event in a pipe counts as delivered when the reader has taken it.\n"
             "With --exec, exit status 0 acknowledges the event. Arguments may contain {position}, {stream_id},\n"
             "{version}, {event_id}, {event_type}, {epoch_us}, {correlation_id}, {attempt}, {subscription} and\n"
             "{source}; the environment has the same as ESDB_POSITION and so on. In the script of sh -c, use\n"
             "those variables: an event whose value the shell would interpret fails.\n"
             "--jq, --output, --fields and -0 determine what the command reads on its standard input.\n"
             "Damaged parts of the log are reported, with status 5. A subscription stops there; others skip them.\n"
             "--strict exits 9 at a warning that the result may be wrong, and saves no progress past it.\n"
             "\n"
             "STORE may be the address of esdb-httpd, or several: https://a/shop,https://b/shop\n"
             "They are tried in this order; prefix the list with random: to balance the load.",
    .groups = es_tail_groups,
    .statuses = CMD_STATUS_SELECT | CMD_STATUS(3) | CMD_STATUS(9) | CMD_STATUS(10) | CMD_STATUS_DELIVERY,
};

/* Parses "500" as a number of events, and "500ms" or "2s" as a time. */
static void take_ack_every(struct tail *t, const struct cmd_given *g) {
    if (cmd_parse_number(g->value, &t->o.consume.save_events)) {
        if (t->o.consume.save_events == 0)
            cmd_usage_error("%s: must be at least 1", g->option);
        return;
    }
    t->o.consume.save_ms = cmd_value_of(g, es_parse_duration);
}

static void take_heartbeat(struct tail *t, const struct cmd_given *g) {
    t->heartbeat = true;
    if (g->value && (!cmd_parse_number(g->value, &t->heartbeat_ms) || t->heartbeat_ms == 0 || t->heartbeat_ms > 86400))
        cmd_usage_error("%s: '%s' is not a number of seconds (1 .. 86400)", g->option, g->value);
    t->heartbeat_ms = g->value ? t->heartbeat_ms * 1000 : HEARTBEAT_MS;
}

static void take_named_options(struct tail *t) {
    const struct cmd_given *first = cmd_first_of(es_tail_named_options);

    if (!first)
        return;
    t->name = t->o.consume.name = cmd_text("name");
    t->o.consume.change = cmd_has("change");
    t->o.consume.wait = cmd_has("wait");
    t->o.consume.group = cmd_has("group");
    t->o.is_dry_run = cmd_has("dry-run");
    t->o.consume.once |= t->o.is_dry_run;
    t->if_free = cmd_has("if-free");
    t->exit_status = cmd_has("exit-status");
    t->pull = cmd_has("pull");
    t->acks_by_stdin = cmd_choice("ack", "auto, stdin") == 1;
    t->o.has_queue_max = cmd_has("max-queue");
    t->o.queue.max = cmd_number_in("max-queue", 1, MAX_QUEUE_MAX, t->o.queue.max);
    t->o.queue.overflow = (enum es_overflow)cmd_choice("overflow", "block, drop-oldest, drop-newest, error");
    t->o.queue.warn_at = cmd_number_in("warn-at", 1, MAX_QUEUE_MAX, 0);
    for (const struct cmd_given *g = cmd_first("lease"); g; g = cmd_next(g)) {
        t->o.consume.lease_ms = cmd_value_of(g, es_parse_duration);
        if (t->o.consume.lease_ms < LEASE_MIN_MS || t->o.consume.lease_ms > LEASE_MAX_MS)
            cmd_usage_error("%s: '%s' is out of range (1s .. 1h)", g->option, g->value);
    }
    for (const struct cmd_given *g = cmd_first("ack-every"); g; g = cmd_next(g))
        take_ack_every(t, g);
    if (!t->name && (t->exit_status || t->o.consume.wait))
        cmd_usage_error(
            "%s requires --name; to stop at the end, use --once; to wait for a new event, use -n 0 --limit 1",
            first->option);
    if (!t->name)
        cmd_usage_error("%s requires --name NAME, under which the store saves the progress", first->option);
    t->instance = cmd_is_served() ? NULL : cmd_unit_instance_with_hyphens(t->name);
}

/* Rejects options that cannot be used with --name. */
static void check_named(const struct tail *t, bool has_lines) {
    if (has_lines)
        cmd_usage_error("-n cannot be used with --name: use --limit N to stop after N events, or --from to set where a "
                        "subscription begins");
    if (t->until_end)
        cmd_usage_error("--until-end cannot be used with --name: --once does the same");
    if (t->heartbeat || t->cursor_file)
        cmd_usage_error("--heartbeat and --cursor-file cannot be used with --name, which saves the progress in the "
                        "store; leave them out");
    if (t->exit_status && !t->o.consume.once)
        cmd_usage_error("-e requires --once");
    if (t->executes && (t->acks_by_stdin || t->pull))
        cmd_usage_error(
            "with --exec the command acknowledges: --ack stdin and --pull cannot be used with it; leave them out");
    if (t->if_free && (t->o.consume.wait || t->o.consume.group))
        cmd_usage_error("--if-free cannot be used with --wait or --group; leave out --if-free");
    if (t->o.limit > 0 && t->o.consume.group)
        cmd_usage_error("--limit cannot be used with --group; use --once to stop at the end");
    cmd_refuse_both("group", "partition");
    if (t->o.consume.partitions > ESDB_GROUP_PARTS)
        cmd_usage_error("--partition: a subscription has at most %u partitions", ESDB_GROUP_PARTS);
}

/* A drop-in without its quotes leaves a unit without its command, and the events would count as handled once they are printed. */
static void refuse_journal(const struct tail *t) {
    if (t->executes || t->acks_by_stdin || t->pull || t->o.is_dry_run || cmd_output_given() || !cmd_prints_to_journal())
        return;
    cmd_usage_error("%s has no command, so its events would only be printed to the journal; check the unit's settings "
                    "and their quotes, or add --output json if you want that",
                    t->name);
}

/* Without a name or a beginning, the command gets the last ten events. */
static void check_default_start(const struct tail *t) {
    if (cmd_has("once"))
        cmd_usage_error("--once with a command needs a beginning: --name NAME to continue after the last run, --from "
                        "start for all events, or -n N for the last N");
    if (es_is_watched() && !cmd_is_served())
        cmd_message("running the command for the last %llu events first; use -n 0 for new events only, or --name to "
                    "save progress",
                    (unsigned long long)t->last);
}

/* Comes before the selection, since --link reads the store. */
static void choose_waits(const struct tail *t) {
    /* A client with other addresses would rather begin at one of those. */
    if (cmd_tail_follows(t) && !cmd_client_variable("MAY_MOVE"))
        cmd_wait_long();
    else
        cmd_wait_as_configured();
    if (t->name && t->o.consume.once && !t->o.is_dry_run)
        cmd_require_leader();
}

static void parse(struct tail *t, struct cmd_args *args) {
    bool has_lines = cmd_has("lines");

    t->last = cmd_number("lines", 10);
    t->from = cmd_from("from");
    t->has_from = cmd_has("from");
    t->o.limit = cmd_number_in("limit", 1, UINT64_MAX, 0);
    t->o.consume.once = cmd_has("once");
    t->until_end = cmd_has("until-end") || (cmd_has("once") && !cmd_has("name"));
    if (cmd_has("cursor-file"))
        t->cursor_file = cmd_text("cursor-file");
    t->from_last = !t->has_from && (has_lines || !t->cursor_file);
    for (const struct cmd_given *g = cmd_first("heartbeat"); g; g = cmd_next(g))
        take_heartbeat(t, g);
    take_named_options(t);
    if (has_lines && t->has_from)
        cmd_usage_error("-n and --from both say where to begin; to stop after N events, use --limit N");
    cmd_exec_options(t, args);
    choose_waits(t);
    t->o.consume.partition = cmd_selection()->partition;
    t->o.consume.partitions = cmd_selection()->partitions;
    if (!t->name || cmd_selection_given(args->count)) {
        cmd_select(&t->q, args->operands, args->count);
        t->o.consume.query = &t->q;
    } else {
        t->q.since_us = cmd_selection()->since_us;
    }
    if (t->name) {
        check_named(t, has_lines);
        refuse_journal(t);
    }
    cmd_refuse_both("since", "from");
    if (t->q.since_us > 0 && !has_lines)
        t->from_last = false;
    if (t->executes && !t->name && t->from_last && !has_lines)
        check_default_start(t);
    if (t->name && t->q.since_us > 0) {
        t->has_from = true;
        t->from = (struct es_from){.epoch_us = t->q.since_us};
        t->q.since_us = 0;
    }
    if (t->heartbeat && !cmd_output_is_json())
        cmd_usage_error("--heartbeat requires --output json without --fields");
    if (t->executes && t->cursor_file)
        cmd_usage_error("--cursor-file cannot be used with --exec: use --name to save the command's progress");
    if (t->executes && t->heartbeat)
        cmd_usage_error("--heartbeat cannot be used with --exec or --exec-loop; leave out --heartbeat");
    if (t->o.command.mode == ES_COMMAND_LOOP && cmd_output_given())
        cmd_usage_error("--exec-loop passes one line of JSON for each answer: use --exec, perhaps with --batch, for "
                        "--jq, --output, --fields and -0");
    if (t->o.is_dry_run) /* it takes the command line of the real run, and prints what that would deliver */
        t->executes = t->acks_by_stdin = t->pull = false;
}

static void tell(void *context, const char *text) {
    (void)context;
    cmd_message("%s", text);
}

static bool saves_what_it_prints(const struct tail *t) {
    return (t->name || t->cursor_file) && !t->executes && !t->acks_by_stdin && !t->o.is_dry_run;
}

/* A signal is the normal end of a follower, and a subscription continues at its checkpoint. But whoever asked for all events up to
 * the end or a limit must not take a part for the whole. Returns the exit status. */
static int conclude(const struct tail *t, int status) {
    bool has_end = t->until_end || t->o.is_dry_run || (t->o.limit > 0 && !t->name);

    if (has_end && cmd_stopped && cmd_is_served() && status == 0) {
        cmd_message("stopped before the end");
        return cmd_finish(ES_EXIT_UNAVAILABLE);
    }
    status = cmd_finish(status); /* the signal may come while the last output is written */
    if (cmd_pipe_has_lost_reader())
        cmd_end_by_signal(SIGPIPE);
    if (has_end && cmd_stopped && !cmd_is_served() && (status == 0 || status == ES_EXIT_UNAVAILABLE))
        cmd_end_by_signal(cmd_stopped);
    return status;
}

int main(int argc, char **argv) {
    struct tail t = {.o = {.command = {.batch = 1, .window = 1, .workers = 1, .stop_timeout_ms = STOP_TIMEOUT_MS},
                           .queue.max = MAX_QUEUE,
                           .backoff_max_ms = ES_BACKOFF_MAX_MS}};
    struct cmd_args args;
    int status;
    esdb *db = NULL;

    cmd_begin(&tool, &args, argc, argv);
    esdb_query_init(&t.q);
    esdb_consume_options_init(&t.o.consume);
    t.o.consume.stop = CMD_STOP_FLAG;
    t.o.consume.tell = tell;
    if (cmd_is_served())
        t.cursor_file = cmd_client_variable("CURSOR_FILE"); /* only for messages */
    parse(&t, &args);
    t.o.ignores_archives = cmd_has("no-archive");
    t.q.flags |= t.o.ignores_archives ? ESDB_NO_ARCHIVE : 0;
    es_audience()->follows = true;
    if (!t.heartbeat && !t.pull && !t.acks_by_stdin) /* these are meant for programs */
        cmd_print_for_people();
    if (t.executes && cmd_output_given())
        cmd_exec_format_begin(&t);
    else
        cmd_print_begin();
    cmd_set_needs_touch(false); /* that wait comes once signals are caught */
    if (!cmd_store_is_remote() &&
        (status = cmd_open_store(t.name && !t.o.is_dry_run ? ESDB_APPEND : ESDB_READ, &db)) != 0)
        return cmd_finish(status);
    t.db = db;
    if (db && !cmd_is_served()) /* servers have their own */
        es_use_threads_for_all_archives(db);
    if (db && cmd_tail_follows(&t))
        esdb_set_lock_timeout(db, cmd_first_timeout_ms());
    if (db)
        cmd_watch_memory();
    cmd_catch_signals();
    if (saves_what_it_prints(&t) && !cmd_is_served())
        t.pipe = cmd_pipe_begin(cmd_tail_follows(&t) || t.o.consume.wait);
    if (!t.executes && !t.pipe)
        cmd_watch_stdout();
    if (!db)
        status = cmd_tail_remote(&t);
    else if ((status = cmd_tail_await_node(db, &t)) == 0)
        status = t.name ? cmd_tail_named(db, &t) : cmd_tail_follow(db, &t);
    cmd_leave_store(db);
    return conclude(&t, status != 0 ? status : cmd_link_stop_status());
}
