/* esdb-fold: folds events into state. */
#include <string.h>

#include "cmd/common/cmd.h"
#include "cmd/fold/fold_fields.h"
#include "cmd/fold/fold_run.h"
#include "cmd/select/archive_option.h"
#include "cmd/select/consistency.h"
#include "cmd/select/excluded_day.h"
#include "cmd/select/seen_option.h"
#include "cmd/select/time_hints.h"
#include "libcore/options/tools.h"

static const struct cmd_tool tool = {
    .name = "esdb-fold",
    .synopsis = "[options] STREAM...\n"
                "[options] --all\n"
                "--merge | --finalize-only [options] <STATES",
    .summary = "fold events into state",
    .main_options = "init per-stream reduce sum upto save-snapshot type store",
    .examples = "esdb-fold orders-1\n"
                "# the state of each stream, with the version that an append can expect\n"
                "esdb-fold --per-stream 'orders-*'\n"
                "# a reducer of your own\n"
                "esdb-fold --reduce '.n += 1 | .last = $event.event_type' orders-1\n"
                "esdb-fold --sum '.data.total' 'orders-*' -t OrderPlaced\n"
                "esdb-fold --count '.data.total > 10' --all\n"
                "# some members of each state\n"
                "esdb-fold --per-stream 'orders-*' --fields stream,total -o table\n"
                "# an earlier state\n"
                "esdb-fold --upto 0 orders-1\n"
                "# fold each stream, then merge the states\n"
                "esdb-fold --per-stream --no-finalize 'o-*' | jq -c .state | esdb-fold --merge\n"
                "# a projection: each run continues where the last one stopped\n"
                "esdb-fold --name totals --reduce '.[$event.stream_id] += $event.data.total' \\\n"
                "  'order-*'\n"
                "# next time only newer events are read\n"
                "esdb-fold --save-snapshot=1000 orders-1\n"
                "esdb-fold --save-snapshot --upcast --init '{\"total\":0}' orders-1\n"
                "# a new program continues from the default fold's snapshot of removed events\n"
                "esdb-fold --reduce '.n += 1' --keep-state=tagged --save-snapshot orders-1",
    .notes =
        "The data of each event is folded into the state, field by field:\n"
        "  {\"$sum\": N}        adds N to a number, null or nothing; to anything else it is an error\n"
        "  {\"$overwrite\": V}  replaces the previous value\n"
        "  V                  likewise; an object is replaced whole, too, unless --deep\n"
        "Missing fields and events without data change nothing. Numbers are added exactly, as decimals of up to\n"
        "38 digits: 0.1 and 0.2 are 0.3. With --reduce, numbers that jq would round are refused.\n"
        "\n"
        "One stream, or each one with --per-stream, starts from the latest snapshot of the same kind of fold; not "
        "with\n"
        "filters, --right, --since and --until. With --init or --upcast, it must have been saved with the same "
        "initial\n"
        "state and schemas. If no snapshot fits and the first events are gone, the fold lists the kinds of snapshot\n"
        "from which --keep-state can continue. The kind of those that name no fold is program.",
    .groups = es_fold_groups,
    .statuses = CMD_STATUS_SELECT | CMD_STATUS(9) | CMD_STATUS(3) | CMD_STATUS(10),
};

/* Takes a program, path or expression. Only one of these options is allowed, once. */
static void take_kind(struct cmd_fold_request *r, const char *name, enum esdb_fold_kind kind) {
    for (const struct cmd_given *g = cmd_first(name); g; g = cmd_next(g)) {
        if (r->has_kind)
            cmd_usage_error("--reduce, --reduce-file, --sum, --count and --stats are mutually exclusive and cannot be "
                            "repeated; for several statistics, use esdb-read --sum PATH --max PATH");
        r->has_kind = true;
        r->options.kind = kind;
        r->options.program = fmt_text(g->value);
    }
}

static void take_options(struct cmd_fold_request *r) {
    take_kind(r, "reduce", ESDB_FOLD_REDUCE);
    take_kind(r, "reduce-file", ESDB_FOLD_REDUCE);
    take_kind(r, "sum", ESDB_FOLD_SUM);
    take_kind(r, "count", ESDB_FOLD_COUNT);
    take_kind(r, "stats", ESDB_FOLD_STATS);
    if (cmd_has("reduce-file"))
        r->options.program = fmt_text(cmd_read_program(cmd_first("reduce-file")));
    r->options.init = fmt_text(cmd_text("init"));
    r->options.timeout_ms = (uint32_t)cmd_milliseconds_in("jq-timeout", 1, 86400000, 0, "from 1ms to 24h");
    r->options.flags = cmd_flag("deep", ESDB_FOLD_DEEP) | cmd_flag("no-finalize", ESDB_FOLD_KEEP_TAGS) |
                       cmd_flag("skip-invalid", ESDB_FOLD_SKIP_INVALID) | cmd_flag("per-stream", ESDB_FOLD_PER_STREAM) |
                       cmd_flag("no-snapshot", ESDB_FOLD_NO_SNAPSHOTS) |
                       cmd_flag("save-snapshot", ESDB_FOLD_WILL_SAVE) | cmd_flag("no-archive", ESDB_FOLD_NO_ARCHIVES);
    r->query.flags |= cmd_flag("right", ESDB_REVERSE);
    if (cmd_has("upto") && cmd_text("upto")[strspn(cmd_text("upto"), "0123456789")] != '\0')
        cmd_add_usage_note(FMT_TEXT("for the state at a time, use --as-of TIME"));
    r->query.to_version = cmd_number("upto", r->query.to_version);
    cmd_fold_take_output_options();
    r->has_upto = cmd_has("upto");
    r->name = cmd_text("name");
    r->change = cmd_has("change");
    r->keeps_state = cmd_has("keep-state");
    r->former_kind = cmd_text("keep-state");
    r->merge = cmd_has("merge");
    r->finalize_only = cmd_has("finalize-only");
    r->exit_status = cmd_has("exit-status");
    r->records_seen = cmd_has("seen");
    r->with_archive = cmd_has("with-archive");
    r->where = cmd_archive_where("with-archive");
    for (const struct cmd_given *g = cmd_first("absent"); g; g = cmd_next(g))
        r->absent = cmd_fold_json(g);
    for (const struct cmd_given *g = cmd_first("save-snapshot"); g; g = cmd_next(g)) {
        r->save_every = 1;
        if (g->value && (!cmd_parse_number(g->value, &r->save_every) || r->save_every == 0))
            cmd_usage_error("%s: '%s' is not a number of events", g->option, g->value);
    }
}

/* Rejects options that contradict each other, or would have no effect. */
static void check(const struct cmd_fold_request *r) {
    enum esdb_fold_kind kind = r->options.kind;
    unsigned flags = r->options.flags;
    bool reverse = r->query.flags & ESDB_REVERSE;

    if (kind != ESDB_FOLD_TAGGED && flags & (ESDB_FOLD_DEEP | ESDB_FOLD_KEEP_TAGS))
        cmd_usage_error("--deep and --no-finalize only apply to tagged values; leave them out");
    if (kind != ESDB_FOLD_TAGGED && kind != ESDB_FOLD_REDUCE && (r->options.init.at || r->save_every || reverse))
        cmd_usage_error("--init, --right and --save-snapshot only apply to tagged values and --reduce; leave them out");
    if (r->options.timeout_ms && kind != ESDB_FOLD_REDUCE && kind != ESDB_FOLD_COUNT)
        cmd_usage_error("--jq-timeout requires --reduce or --count");
    if ((kind == ESDB_FOLD_SUM || kind == ESDB_FOLD_COUNT) && cmd_fold_has_fields() && !(flags & ESDB_FOLD_PER_STREAM))
        cmd_usage_error("--sum and --count print one number, which has no members; leave out --fields");
    cmd_refuse_both("right", "save-snapshot");
    cmd_refuse_both("with-archive", "no-archive");
}

static void check_named(const struct cmd_fold_request *r) {
    cmd_require("change", "name");
    if (!r->name)
        return;
    if (r->options.flags & ESDB_FOLD_PER_STREAM)
        cmd_usage_error("--name keeps one state; --per-stream --save-snapshot keeps one for each stream");
    if (r->save_every || r->has_upto || r->query.flags & ESDB_REVERSE || r->options.kind == ESDB_FOLD_STATS)
        cmd_usage_error("--save-snapshot, --upto, --right and --stats cannot be used with --name; name the streams, "
                        "and leave out --name");
    if (cmd_range_given())
        cmd_usage_error("--since, --until, --as-of and --partition cannot be used with --name: it folds all events; "
                        "name the streams, and leave out --name");
}

static void check_keeping(const struct cmd_fold_request *r) {
    if (!r->keeps_state)
        return;
    cmd_refuse_both("keep-state", "change");
    if (r->name && r->former_kind)
        cmd_usage_error("a projection has only one state, so with --name, --keep-state takes no kind");
    if (r->name)
        return;
    cmd_refuse_both("keep-state", "no-snapshot");
    if (!r->former_kind || !r->former_kind[0])
        cmd_usage_error(
            "without --name, write --keep-state=KIND, where KIND is the field fold of the former snapshots; "
            "without that option, the fold lists the kinds that it could continue from");
    if (r->options.kind != ESDB_FOLD_TAGGED && r->options.kind != ESDB_FOLD_REDUCE)
        cmd_usage_error("--sum, --count and --stats use no snapshots; leave out --keep-state");
}

/* Checks the options of --merge and --finalize-only, which read states from standard input. */
static void check_input(const struct cmd_fold_request *r, int operands) {
    const char *name = r->merge ? "--merge" : "--finalize-only";

    cmd_refuse_both("merge", "finalize-only");
    if (operands > 0 || r->query.flags || r->name || r->absent.at || r->has_upto || r->save_every || r->has_kind ||
        r->exit_status || r->with_archive || r->keeps_state || r->records_seen || cmd_has("consistent") ||
        cmd_has("wait-for") || r->options.flags & ~(unsigned)(ESDB_FOLD_DEEP | ESDB_FOLD_KEEP_TAGS))
        cmd_usage_error("%s reads states from standard input, and can only be combined with --deep%s", name,
                        r->merge ? ", --init and --no-finalize" : "");
    if (r->finalize_only && (r->options.init.at || r->options.flags & ESDB_FOLD_KEEP_TAGS))
        cmd_usage_error("--finalize-only cannot be used with --init or --no-finalize; leave them out");
}

/* Checks what depends on the selected events, which may be those of a link. */
static void check_selection(const struct cmd_fold_request *r) {
    if (r->records_seen && !r->selects)
        cmd_usage_error("--seen with --name needs the streams and filters of the projection");
    if (r->name && r->query.from_position > 0)
        cmd_usage_error(
            "--name folds all events: it cannot be used with a link that was created with --from; leave out --name");
}

int main(int argc, char **argv) {
    static struct cmd_fold_request r = {.options = {.timeout_option = "--jq-timeout"}}; /* owns texts until the exit */
    struct cmd_args args;
    esdb *db;
    int status;

    cmd_begin(&tool, &args, argc, argv);
    esdb_query_init(&r.query);
    take_options(&r);
    if (r.merge || r.finalize_only) {
        check_input(&r, args.count);
        return cmd_finish(cmd_fold_states(&r));
    }
    check(&r);
    check_named(&r);
    check_keeping(&r);
    if (r.name)
        cmd_require_leader();
    r.selects = !r.name || cmd_selection_given(args.count);
    if (r.selects)
        cmd_select(&r.query, args.operands, args.count);
    check_selection(&r);
    cmd_seen_clear();
    cmd_set_needs_touch(true); /* it prints a state even if it saves none */
    if ((status = cmd_open_store(r.save_every || r.name ? ESDB_APPEND : ESDB_READ, &db)) != 0 ||
        (status = cmd_select_as_of(db, &r.query)) != 0 || (status = cmd_seen_begin(db, &r.query)) != 0)
        return cmd_finish(status);
    cmd_warn_of_excluded_day(db, NULL, &r.query);
    cmd_check_append_time(db, &r.query);
    if (r.where) {
        struct esdb_error err = {0};
        const int rc = cmd_archive_open_for_reader(db, r.where, &r.archive, &err);
        status = cmd_report(rc, &err);
    }
    if (status == 0)
        status = cmd_fold_events(db, &r);
    esdb_archive_close(r.archive);
    cmd_leave_store(db);
    return cmd_finish(cmd_seen_end(status));
}
