/* esdb-archive: lists, reads, verifies, restores and deletes archived events. */

#include "cmd/archive/archive_actions.h"
#include "cmd/options/action.h"
#include "cmd/select/archive_option.h"
#include "cmd/select/consistency.h"
#include "format/system_streams.h"
#include "libcore/options/argument_options.h"

static const struct es_option options[] = {
    {0, "archive", "WHERE", .help = "a directory, exec:CMD or file:URL; default: the store's directories"},
    {'q', "quiet", NULL, "verify, restore, delete, relocate: print nothing",
     .actions = "verify, restore, delete and relocate"},
    {0, "lost", NULL, "delete: record the KEYs, or the whole --archive location, as lost", .actions = "delete"},
    {0, "before", "TIME", "delete: the archives of STREAMs that end before TIME, such as -365d", .actions = "delete",
     .other_names = "--older-than"},
    {0, "dry-run", NULL, "delete --before: only list the archives", .actions = "delete"},
    {0, "no-require-snapshot", NULL, "delete: also the archives that a saved state needs", .actions = "delete"},
    {0, "ignore-subscriptions", NULL, "delete: also those that a subscription or link has not processed yet",
     .actions = "delete"},
    {0, "json", NULL, .help = "print JSON objects, one per line, even on a terminal"},
    {0},
};
static const struct es_option restore_options[] = {
    {0, "into", "STREAM", "restore into this stream instead of the original one", .actions = "restore"},
    {0, "new-times", NULL, "use the current time; required if the store has newer events", .actions = "restore"},
    {0, "erasures", "STORE", "skip events erased in STORE, which the archives came from", .actions = "restore"},
    {0},
};
static const struct es_option read_options[] = {
    {0, "from", "WHERE", "from this position of the store, or this TIME of the append, on", .actions = "read"},
    {0, "to", "WHERE", "up to this position, or this TIME of the append, inclusive", .actions = "read"},
    {0, "versions", "A..B", "only these versions of each stream, inclusive; A.., ..B, N", .actions = "read"},
    {'n', "limit", "N", "print at most N events", .actions = "read"},
    {'r', "reverse", NULL, "newest first", .actions = "read"},
    {0, "count", NULL, "print the number of events only", .actions = "read", .other_names = "-c"},
    {0, "exit-status", NULL, "exit with status 4 if nothing matched", .actions = "read"},
    {0},
};
static const struct es_option_group groups[] = {{"Options", options},
                                                {"Options for restore", restore_options},
                                                {"Options for read", read_options},
                                                ES_GROUP_SELECTION,
                                                ES_GROUP_FILTER,
                                                ES_GROUP_TIME,
                                                ES_GROUP_OUTPUT,
                                                ES_GROUP_ARGUMENTS,
                                                ES_GROUP_STORE,
                                                ES_GROUP_WARNINGS,
                                                {0}};
static const struct cmd_tool tool = {
    .name = "esdb-archive",
    .synopsis = "list [options] [STREAM...]\n"
                "read [options] STREAM...\n"
                "read [options] --all\n"
                "verify [options] [KEY...]\n"
                "restore [options] KEY...\n"
                "exists KEY...\n"
                "delete KEY...\n"
                "delete --before TIME [options] STREAM...\n"
                "delete --lost --archive WHERE\n"
                "relocate OLD NEW\n"
                "parse-key KEY...",
    .summary = "read, verify and restore archived events",
    .main_options = "archive into new-times all type since json store",
    .lists = "list read",
    .examples = "# events go into archives when they are scavenged\n"
                "esdb-scavenge --archive --before-version 2 --no-require-snapshot orders-1\n"
                "esdb-archive list\n"
                "esdb-archive read orders-1 --select '.data.total > 1'\n"
                "esdb-archive verify\n"
                "esdb-archive restore --into orders-1-before --new-times orders-1/0-1.archive\n"
                "esdb-archive parse-key a%2Fb/0-99.archive\n"
                "# delete the archives that are older than a year\n"
                "esdb-archive delete --before -365d 'orders-*'\n"
                "# without esdb\n"
                "tar -xOf \"$ESDB_STORE\"/archive/orders-1/0-1.archive events.jsonl | jq .data\n"
                "# stop expecting an archive of which no copy is left\n"
                "rm -f \"$ESDB_STORE\"/archive/orders-1/0-1.archive\n"
                "esdb-archive delete --lost orders-1/0-1.archive",
    .notes =
        "An archive holds a range of versions of one stream; esdb-scavenge --archive writes it. Its KEY is its path,\n"
        "STREAM/FROM-TO.archive, with special characters encoded as %XX.\n"
        "list prints key, stream_id, from and to. STREAM may be a pattern. verify checks the given archives, or all.\n"
        "Without KEYs, it also names archives that are missing; delete --lost records them as lost.\n"
        "read prints events like esdb-read; esdb-read merges them with those in the store.\n"
        "restore appends the events with their original versions. The stream must end just before them, or not\n"
        "exist; otherwise exit 3. exists only sets the exit status.\n"
        "relocate moves no file. After you have moved the archives, it verifies NEW and changes the policies.\n"
        "exec:CMD runs CMD put KEY, get KEY, list, delete KEY or exists KEY: see esdb-archive(1).",
    .groups = groups,
    .statuses = CMD_STATUS_SELECT | CMD_STATUS(3) | CMD_STATUS(9) | CMD_STATUS(10),
};

static const char *const actions[ACTIONS] = {"list",   "read",   "verify",   "restore",
                                             "exists", "delete", "relocate", "parse-key"};

static void refuse_filters(const char *reason) {
    const struct es_option *const filters[] = {es_filter_options, es_time_options};

    for (size_t i = 0; i < sizeof filters / sizeof *filters; i++)
        for (const struct es_option *o = filters[i]; o->name; o++)
            if (cmd_was_given(o->name))
                cmd_usage_error("%s, and cannot be used with --%s", reason, o->name);
}

static void check_delete_old(struct cmd_archive_request *r, char **streams, int count) {
    char stream[256];
    uint64_t from, to;
    (void)cmd_value("before", es_parse_cutoff, 0); /* it is parsed again by the store's clock */
    cmd_refuse_both("before", "lost");
    cmd_refuse_both("before", "link");
    refuse_filters("delete --before deletes whole archives");
    if (cmd_range_given())
        cmd_usage_error("delete --before selects only by stream");
    if (cmd_first("archive") && cmd_next(cmd_first("archive")))
        cmd_usage_error("delete --before takes one --archive; run it once for each location");
    for (int i = 0; i < count && !cmd_has("literal"); i++)
        if (esdb_archive_key_parse(fmt_text(streams[i]), stream, &from, &to, NULL) == 0)
            cmd_usage_error("delete --before takes streams, but '%s' is a KEY", streams[i]);
    cmd_select(&r->q, streams, count);
}

static void check_relocate(const struct cmd_archive_request *r, char **locations, int count) {
    if (count != 2 || !locations[0][0] || !locations[1][0])
        cmd_usage_error("relocate takes two locations: OLD NEW");
    if (r->archive || r->json || cmd_selection_given(0) || cmd_has("grep") || cmd_has("log-time"))
        cmd_usage_error("relocate cannot be used with --archive, --json or filters");
}

static void check(struct cmd_archive_request *r, struct cmd_args *args) {
    r->action = (enum cmd_archive_action)CMD_FIND_ACTION(args, actions);
    int count = args->count - 1;
    const char *name = actions[r->action];
    cmd_check_action_options(name);
    bool is_table = r->action == LIST && cmd_csv_is_chosen() && !cmd_output_is_shaped();
    if (r->action != READ && cmd_output_given() && !is_table)
        cmd_usage_error("an output option can only be used with read, not with %s", name);
    if (r->action == RELOCATE) {
        check_relocate(r, args->operands + 1, count);
        return;
    }
    if (r->before) {
        check_delete_old(r, args->operands + 1, count);
        return;
    }
    if (r->dry_run)
        cmd_usage_error("--dry-run needs --before");
    cmd_refuse_both("lost", "no-require-snapshot");
    cmd_refuse_both("lost", "ignore-subscriptions");
    if (r->json && (r->action == EXISTS || r->action == DELETE))
        cmd_usage_error("--json cannot be used with %s", name);
    cmd_refuse_both("json", "output");
    if (is_table)
        r->json = cmd_records_wanted();
    if (cmd_has("lost") && count == 0 && !r->archive)
        cmd_usage_error("delete --lost: missing KEY or --archive WHERE");
    if (r->action > VERIFY && count == 0 && !cmd_has("lost"))
        cmd_usage_error("%s: missing KEY", name);
    if (r->action > READ && cmd_selection_given(0))
        cmd_usage_error("%s takes KEYs and cannot be used with filters", name);
    if (r->action != READ && (cmd_has("grep") || cmd_has("exclude") || cmd_has("log-time")))
        cmd_usage_error("--grep, --exclude and --log-time can only be used with read, not with %s", name);
    if (r->action == LIST)
        refuse_filters("list selects only by stream, unlike read");
    if (r->count_only && cmd_output_given())
        cmd_usage_error("--count cannot be used with --output, --fields, --jq or -0");
    if (r->into && (r->into[0] == '\0' || fmt_is_system(fmt_text(r->into))))
        cmd_usage_error("--into: '%s' is empty or a system stream", r->into);
    if (r->action == READ || (r->action == LIST && (count > 0 || cmd_selection_given(count))))
        cmd_select(&r->q, args->operands + 1, count);
}

int main(int argc, char **argv) {
    struct cmd_args args;
    esdb *db;

    cmd_begin(&tool, &args, argc, argv);
    struct cmd_archive_request r = {
        .archive = cmd_archive_where("archive"),
        .into = cmd_text("into"),
        .erasures = cmd_text("erasures"),
        .before = cmd_text("before"),
        .dry_run = cmd_has("dry-run"),
        .consent = {.without_snapshot = cmd_has("no-require-snapshot"),
                    .ignore_subscriptions = cmd_has("ignore-subscriptions")},
        .new_times = cmd_has("new-times"),
        .quiet = cmd_has("quiet"),
        .json = cmd_has("json"),
        .count_only = cmd_has("count"),
        .exit_status = cmd_has("exit-status"),
    };
    esdb_query_init(&r.q);
    cmd_take_ranges(&r.q);
    check(&r, &args);
    r.json = r.json || !cmd_stdout()->terminal;
    if (r.action == PARSE_KEY)
        return cmd_finish(cmd_archive_parse_keys(&r, args.operands + 1, args.count - 1));
    if (r.action == RELOCATE)
        return cmd_finish(cmd_archive_relocate(&r, cmd_archive_operand("relocate", args.operands[1]),
                                               cmd_archive_operand("relocate", args.operands[2])));
    if (cmd_has("lost"))
        return cmd_finish(cmd_archive_give_up(&r, args.operands + 1, args.count - 1));
    if (r.action == READ) {
        if (!cmd_has("json"))
            cmd_print_for_people();
        cmd_print_begin();
    }
    const bool deletes = r.action == DELETE && !r.dry_run;
    cmd_set_needs_touch(r.action == READ); /* the other actions are about this node's files, or ask the leader */
    int status = cmd_open_store(r.action == RESTORE || (deletes && r.before) ? ESDB_APPEND : ESDB_READ, &db);
    if (status != 0)
        return cmd_finish(status);
    status = r.before ? cmd_archive_delete_old(db, &r) : cmd_archive_act(db, &r, args.operands + 1, args.count - 1);
    cmd_leave_store(db);
    return cmd_finish(status);
}
