/* esdb-stream: lists, describes, deletes and truncates streams. */
#include <string.h>

#include "cmd/common/cmd.h"
#include "cmd/options/action.h"
#include "cmd/select/archive_option.h"
#include "cmd/select/consistency.h"
#include "cmd/select/link_option.h"
#include "cmd/stream/stream_actions.h"
#include "libcore/base/shell_word.h"
#include "libcore/options/tools.h"

static const struct cmd_tool tool = {
    .name = "esdb-stream",
    .synopsis = "list [options] [PATTERN...]\n"
                "info [options] STREAM...\n"
                "version [--at TIME] STREAM\n"
                "exists STREAM...\n"
                "delete [options] STREAM\n"
                "undelete STREAM\n"
                "truncate --before VERSION [options] STREAM\n"
                "set [options] [PATTERN]\n"
                "partition [--json] STREAM... N\n"
                "hash [--seed N] [--json] STREAM...",
    .summary = "list, describe, delete and truncate streams",
    .main_options = "count json expect hard before max-age max-count store",
    .lists = "list info set",
    .examples = "esdb-stream list\n"
                "esdb-stream list 'orders-*'\n"
                "esdb-stream info orders-1\n"
                "# the version to pass to --expect for the next append\n"
                "esdb-stream version orders-1\n"
                "# using the exit status\n"
                "esdb-stream exists orders-1 && echo there\n"
                "# delete the stream unless it has changed since version 1, and undelete it\n"
                "esdb-stream delete --expect 1 --reason 'entered twice' orders-1\n"
                "esdb-stream undelete orders-1\n"
                "# keep only versions from 1 on\n"
                "esdb-stream truncate --before 1 orders-1\n"
                "# set what esdb-scavenge may remove, then print all such policies\n"
                "esdb-stream set --max-age 90d --max-count 1000 'orders-*'\n"
                "esdb-stream set --update --max-age 30d 'orders-*'\n"
                "esdb-stream set --max-size 20G --archive 'logs-*'\n"
                "esdb-stream set --remove 'orders-*'\n"
                "esdb-stream set\n"
                "# which of 4 partitions the stream belongs to\n"
                "esdb-stream partition orders-1 4\n"
                "# hashes of its name; the partition is xxh3 modulo 4, plus 1\n"
                "esdb-stream hash orders-1",
    .notes =
        "list prints streams in byte order of their names. In a PATTERN, * matches any characters and ? matches one.\n"
        "The output is a table on a terminal, otherwise a JSON object per line: stream_id, count, first_version, "
        "last_version.\n"
        "info adds positions and times of the first and last event.\n"
        "version prints the version of the last event. If the stream does not exist: exit 4. exists prints nothing.\n"
        "delete hides all events. Appending to the stream again continues its versions, with only the new events "
        "visible.\n"
        "Such an append can expect no-stream or the last version, but not exists. undelete makes all events visible "
        "again.\n"
        "truncate permanently hides older events; the stream continues to exist.\n"
        "Exit 9, and nothing changes: a stopped subscription or a saved state needs the events of truncate, or\n"
        "delete --hard would destroy the only copy of a state.\n"
        "All three append events to $meta:STREAM, so the hidden events can still be read as of an earlier position.",
    .groups = es_stream_groups,
    .statuses = CMD_STATUS_READ | CMD_STATUS(3) | CMD_STATUS(8) | CMD_STATUS(9) | CMD_STATUS(10),
};

static const struct {
    const char *name;
    int min, max; /* number of operands; max 0: unlimited */
} actions[STREAM_ACTIONS] = {
    [LIST] = {"list", 0, 0},         [INFO] = {"info", 1, 0},     [VERSION] = {"version", 1, 1},
    [EXISTS] = {"exists", 1, 0},     [DELETE] = {"delete", 1, 1}, [UNDELETE] = {"undelete", 1, 1},
    [TRUNCATE] = {"truncate", 1, 1}, [SET] = {"set", 0, 1},       [PARTITION] = {"partition", 2, 0},
    [HASH] = {"hash", 1, 0},
};

static bool has_setting(const struct cmd_stream_request *r) {
    return r->has_max_age || r->has_max_count || r->has_max_size || r->archive || r->no_archive || r->declares_logs ||
           r->removes;
}

/* Checks for options and operands that the action requires. */
static void check(const struct cmd_stream_request *r, const struct cmd_args *args, const char *confirm) {
    int count = args->count - 1;
    const char *name = actions[r->action].name, *stream = count > 0 ? args->operands[1] : "";
    if (count < actions[r->action].min)
        cmd_usage_error(count == 1 ? "%s: missing N, the number of partitions" : "%s: missing STREAM", name);
    const char *after = r->archive ? cmd_last("archive")->operand_after : NULL;
    if (after && (after[0] == '/' || (count > 1 && strchr(after, '/'))))
        cmd_usage_error("set: write --archive=%s for a directory, or put a PATTERN like this before --archive",
                        ES_SHELL_WORD(after));
    if (r->action == TRUNCATE && !r->has_before)
        cmd_usage_error("truncate: missing --before VERSION");
    if (actions[r->action].max && count > actions[r->action].max)
        cmd_usage_error("%s: only one %s is allowed; run the command once for each", name,
                        r->action == SET ? "PATTERN" : "STREAM");
    if (r->action == SET && has_setting(r) != (count > 0))
        cmd_usage_error(count > 0 ? "set: missing --max-age, --max-count, --max-size, --archive or --remove"
                                  : "set: missing PATTERN; '*' means all streams");
    if (cmd_has("output") && (r->count || (r->action == SET && count > 0)))
        cmd_usage_error("--output is for a list: it cannot be used with %s; leave out --output",
                        r->count ? "--count" : "set PATTERN");
    if (r->hard && !confirm)
        cmd_usage_error("--hard is permanent and requires --confirm=%s", ES_SHELL_WORD(stream));
    cmd_require("confirm", "hard");
    cmd_require("keep-state", "hard");
    if (r->action == DELETE)
        cmd_require("no-require-snapshot", "hard");
    if (confirm && strcmp(confirm, stream) != 0)
        cmd_usage_error("--confirm=%s does not match STREAM %s: nothing was deleted; give the same name twice", confirm,
                        stream);
}

static void parse(struct cmd_stream_request *r, struct cmd_args *args) {
    struct esdb_error err = {0};
    r->json = cmd_records_wanted();
    r->flags = cmd_flag("system", ESDB_WITH_SYSTEM) | cmd_flag("literal", ESDB_LITERAL) | cmd_flag("regex", ESDB_REGEX);
    r->count = cmd_has("count");
    r->only_archived = cmd_has("archived");
    r->exit_status = cmd_has("exit-status");
    r->hard = cmd_has("hard");
    r->reason = fmt_text(cmd_text("reason"));
    r->update = cmd_has("update");
    r->has_at = cmd_has("at");
    r->at_us = cmd_value("at", es_parse_time, 0);
    r->has_before = cmd_has("before");
    r->before = cmd_number("before", 0);
    r->has_max_age = cmd_has("max-age");
    r->max_age_us = cmd_value("max-age", es_parse_removal_age, 0);
    r->has_max_count = cmd_has("max-count");
    r->max_count = cmd_number("max-count", 0);
    r->has_max_size = cmd_has("max-size");
    r->max_size = cmd_value("max-size", es_parse_size, 0);
    r->archive = cmd_has("archive");
    r->directory = cmd_archive_where("archive");
    r->no_archive = cmd_has("no-archive");
    r->removes = cmd_has("remove");
    r->seed = cmd_number("seed", 0);
    r->expected = ESDB_ANY;
    for (const struct cmd_given *g = cmd_first("expect"); g; g = cmd_next(g))
        cmd_check_argument(g, es_parse_expected(g->value, &r->expected, &err), &err);
    r->action = (enum cmd_stream_action)CMD_FIND_ACTION_WITH_HINT(
        args, actions, " (esdb-append creates a stream, and esdb-read prints its events)");
    if (r->action == TRUNCATE && (r->has_max_age || r->has_max_count || r->has_max_size))
        cmd_usage_error("truncate takes --before VERSION; a limit can only be used with set, and the events then stay "
                        "until you run esdb-scavenge");
    cmd_check_action_options(actions[r->action].name);
    r->declares_logs = r->action == SET && cmd_has("no-require-snapshot");
    if (r->removes && (r->has_max_age || r->has_max_count || r->has_max_size || r->declares_logs || r->update))
        cmd_usage_error("--remove drops all limits of the PATTERN; set new ones with another command");
    cmd_refuse_both("archive", "no-archive");
    cmd_refuse_both("regex", "literal");
    if (r->flags & ESDB_REGEX && args->count == 1)
        cmd_usage_error("--regex needs a PATTERN: the expression");
    if (has_setting(r) || r->action == DELETE || r->action == UNDELETE || r->action == TRUNCATE)
        cmd_intend_change();
    cmd_take_link_operand(args, 1);
    check(r, args, cmd_text("confirm"));
}

int main(int argc, char **argv) {
    struct cmd_args args;
    struct cmd_stream_request r = {0};
    esdb *db;

    cmd_begin(&tool, &args, argc, argv);
    parse(&r, &args);
    if (r.action == PARTITION)
        return cmd_finish(cmd_stream_partition(&r, args.operands + 1, args.count - 2, args.operands[args.count - 1]));
    if (r.action == HASH)
        return cmd_finish(cmd_stream_hash(&r, args.operands + 1, args.count - 1));
    const bool changes = cmd_intends_change();
    int status = cmd_open_store(changes ? ESDB_APPEND : ESDB_READ, &db);
    if (status != 0)
        return cmd_finish(status);
    r.json = r.json || !cmd_stdout()->terminal;
    if (r.action == SET)
        status = cmd_stream_policy(db, &r, args.count > 1 ? args.operands[1] : NULL);
    else if (changes)
        status = cmd_stream_change(db, &r, args.operands[1]);
    else if (r.action == LIST)
        status = cmd_stream_list(db, &r, args.operands + 1, args.count - 1);
    else
        status = cmd_stream_about(db, &r, args.operands + 1, args.count - 1);
    cmd_leave_store(db);
    return cmd_finish(status);
}
