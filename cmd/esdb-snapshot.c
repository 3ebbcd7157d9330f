/* esdb-snapshot: saves and loads snapshots, the states of streams at a version. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/options/action.h"
#include "cmd/select/consistency.h"
#include "cmd/select/link_option.h"
#include "cmd/snapshot/snapshot_actions.h"
#include "format/text/utf8.h"
#include "libcore/base/json_object.h"
#include "libcore/base/shell_word.h"
#include "libcore/options/tools.h"
#include "libcore/options/value.h"

static const struct cmd_tool tool = {
    .name = "esdb-snapshot",
    .synopsis = "save --version N [options] STREAM <STATE\n"
                "load [--at VERSION | --upto VERSION] [options] STREAM\n"
                "list [options] STREAM\n"
                "exists [--at VERSION] STREAM\n"
                "delete [--at VERSION] STREAM\n"
                "delete --kind KIND [--no-require-snapshot] PATTERN\n"
                "prune --keep N STREAM",
    .summary = "save and load states of streams",
    .main_options = "version metadata raw at upto json keep store",
    .lists = "list",
    .examples = "echo '{\"total\":42}' | esdb-snapshot save --version 1 -m by=me orders-1\n"
                "esdb-snapshot load orders-1\n"
                "# version and state in one object\n"
                "esdb-snapshot load --json orders-1\n"
                "esdb-snapshot load --upto 1 orders-1\n"
                "# newest first\n"
                "esdb-snapshot list orders-1\n"
                "esdb-snapshot exists --at 1 orders-1 && echo there\n"
                "# all but the newest three are deleted\n"
                "esdb-snapshot prune --keep 3 orders-1\n"
                "esdb-snapshot delete orders-1",
    .notes =
        "save reads JSON, or any other bytes, from standard input. Exit 3: the stream has not reached the version;\n"
        "exit 4: no such stream. A later snapshot of the same version replaces the earlier one.\n"
        "The maximum size is 64 MiB, and 16 MiB as stored (compressed if that helps).\n"
        "load prints the state of the highest version: JSON on one line, other bytes unchanged; exit 4 if none.\n"
        "If a program saves snapshots of the stream, load and exists pass over those of folds, unless --at names one.\n"
        "list prints JSON objects, one per line, or a table on a terminal, highest version first.\n"
        "Each kind of snapshot holds its events back until it saves again or is deleted. KIND is the field fold of\n"
        "the metadata, aggregate for loaded aggregates, or program for all others.\n"
        "Snapshots and their deletions are events in $snapshot:STREAM, so deleted snapshots can still be read as\n"
        "of an earlier position. Deleting a stream also deletes its snapshots.",
    .groups = es_snapshot_groups,
    .statuses = CMD_STATUS_READ | CMD_STATUS(3) | CMD_STATUS(8) | CMD_STATUS(9) | CMD_STATUS(10),
};

static const char *const actions[SNAPSHOT_ACTIONS] = {
    [SAVE] = "save", [LOAD] = "load", [LIST] = "list", [EXISTS] = "exists", [DELETE] = "delete", [PRUNE] = "prune",
};

static void add_metadata(struct cmd_snapshot_request *r, const struct cmd_given *g) {
    struct esdb_error err = {0};
    struct esdb_text key, value;

    cmd_check_argument(g, es_parse_pair(g->value, &key, &value, &err), &err);
    if (!fmt_utf8_valid(g->value, strlen(g->value), NULL)) {
        cmd_message("%s: '%s' is not valid UTF-8", g->option, g->value);
        exit(cmd_finish(ES_EXIT_INVALID));
    }
    if (!es_object_add_text(&r->metadata, key, value))
        cmd_usage_error("%s: duplicate key '%.*s'", g->option, (int)key.len, key.at);
}

static void check(const struct cmd_snapshot_request *r, const struct cmd_args *args) {
    const char *name = actions[r->action];

    if (args->count < 2 && r->action == LIST)
        cmd_usage_error(
            "list: missing STREAM; to find those with snapshots, run: esdb-stream list --system '$snapshot:*'");
    if (args->count < 2 || args->operands[1][0] == '\0')
        cmd_usage_error("%s: missing STREAM", name);
    if (args->count > 2 && r->action == SAVE)
        cmd_usage_error(
            "save: only one STREAM is allowed; the state comes from standard input: save --version N STREAM <FILE");
    if (args->count > 2)
        cmd_usage_error("%s: only one STREAM is allowed; run the command once for each", name);
    if (r->action == SAVE && !cmd_has("version"))
        cmd_usage_error(
            "save: missing --version N; to compute the state and save it, run: esdb-fold --save-snapshot %s",
            ES_SHELL_WORD(args->operands[1]));
    if (r->action == PRUNE && !cmd_has("keep"))
        cmd_usage_error("prune: missing --keep N");
    if (cmd_has("keep") && r->keep == 0)
        cmd_usage_error("--keep: must be at least 1 (use delete to remove all)");
    if (r->without_snapshot && !r->kind)
        cmd_usage_error("--no-require-snapshot can only be used with --kind");
    cmd_refuse_both("at", "upto");
    cmd_refuse_both("at", "kind");
}

static void parse(struct cmd_snapshot_request *r, struct cmd_args *args) {
    r->version = cmd_number("version", 0);
    r->has_at = cmd_has("at");
    r->at = cmd_number("at", 0);
    r->has_upto = cmd_has("upto");
    r->upto = cmd_number("upto", 0);
    r->keep = cmd_number("keep", 0);
    r->history = cmd_text("history");
    r->kind = cmd_text("kind");
    r->without_snapshot = cmd_has("no-require-snapshot");
    r->raw = cmd_has("raw");
    r->json = cmd_records_wanted();
    r->quiet = cmd_has("quiet");
    for (const struct cmd_given *g = cmd_first("metadata"); g; g = cmd_next(g))
        add_metadata(r, g);
    r->action = (enum cmd_snapshot_action)CMD_FIND_ACTION(args, actions);
    if (cmd_has("version") && es_has_word(cmd_find_option("at")->actions, actions[r->action]))
        cmd_usage_error("--version can only be used with save, not with %s; use --at VERSION", actions[r->action]);
    cmd_check_action_options(actions[r->action]);
    if (r->action == SAVE || r->action == DELETE || r->action == PRUNE)
        cmd_intend_change();
    cmd_take_link_operand(args, 1);
    check(r, args);
    r->stream = fmt_text(args->operands[1]);
}

/* Resolves --as-of once the store is open. */
static int choose_time(esdb *db, struct cmd_snapshot_request *r, bool changes) {
    struct esdb_query q;
    int status;

    esdb_query_init(&q);
    cmd_select(&q, (char *const *)(const char *const[]){r->stream.at}, 1);
    status = cmd_select_as_of(db, &q);
    r->as_of = q.as_of;
    r->nothing_yet = q.limit == 0;
    if (status == 0 && (r->as_of < UINT64_MAX || r->nothing_yet) && changes)
        cmd_usage_error("--as-of can only be used with load, list and exists, not with %s", actions[r->action]);
    return status;
}

int main(int argc, char **argv) {
    struct cmd_args args;
    struct cmd_snapshot_request r = {0};
    bool changes;
    esdb *db;
    int status;

    cmd_begin(&tool, &args, argc, argv);
    parse(&r, &args);
    changes = r.action == SAVE || r.action == DELETE || r.action == PRUNE;
    if ((status = cmd_open_store(changes ? ESDB_APPEND : ESDB_READ, &db)) != 0 ||
        (status = choose_time(db, &r, changes)) != 0)
        return cmd_finish(status);
    switch (r.action) {
    case SAVE:
        status = cmd_snapshot_save(db, &r);
        break;
    case LIST:
        status = cmd_snapshot_list(db, &r);
        break;
    case DELETE:
    case PRUNE:
        status = cmd_snapshot_remove(db, &r);
        break;
    default:
        status = cmd_snapshot_load(db, &r);
    }
    es_buffer_release(&r.metadata);
    cmd_leave_store(db);
    return cmd_finish(status);
}
