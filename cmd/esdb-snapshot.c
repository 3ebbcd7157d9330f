/* esdb-snapshot: saves and loads snapshots, the states of streams at a version. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/options/action.h"
#include "cmd/snapshot/snapshot_actions.h"
#include "format/text/utf8.h"
#include "libcore/base/json_object.h"
#include "libcore/request/snapshot_options.h"
#include "libcore/request/value.h"

static const struct cmd_tool tool = {
    .name = "esdb-snapshot",
    .synopsis = "save --version N [options] STREAM <STATE\n"
                "load [--at VERSION | --upto VERSION] [options] STREAM\n"
                "list [options] STREAM\n"
                "exists [--at VERSION] STREAM\n"
                "delete [--at VERSION] STREAM\n"
                "prune --keep N STREAM",
    .summary = "save and load states of streams",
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
        "list prints JSON objects, one per line, or a table on a terminal, highest version first.\n"
        "Snapshots and their deletions are events in $snapshot:STREAM, so deleted snapshots can still be read as\n"
        "of an earlier position. Deleting a stream also deletes its snapshots.",
    .groups = es_snapshot_groups,
    .statuses = CMD_STATUS_READ | CMD_STATUS(3) | CMD_STATUS(8) | CMD_STATUS(9) | CMD_STATUS(10),
};

static const char *const actions[SNAPSHOT_ACTIONS] = {
    [SAVE] = "save", [LOAD] = "load", [LIST] = "list", [EXISTS] = "exists", [DELETE] = "delete", [PRUNE] = "prune",
};

/* The actions that accept an option, one bit each. */
static unsigned actions_of(int option) {
    switch (option) {
    case OPT_VERSION_N:
    case OPT_RAW:
    case OPT_HISTORY:
    case 'm':
        return 1u << SAVE;
    case OPT_AT:
        return 1u << LOAD | 1u << EXISTS | 1u << DELETE;
    case OPT_UPTO:
        return 1u << LOAD | 1u << EXISTS;
    case OPT_JSON:
        return 1u << LOAD | 1u << LIST;
    case OPT_KEEP:
        return 1u << PRUNE;
    default:
        return 1u << SAVE | 1u << DELETE | 1u << PRUNE;
    }
}

/* Rejects options of other actions. */
static void refuse_foreign(enum cmd_snapshot_action action, int option, const char *name) {
    char owners[64] = "";
    unsigned its = actions_of(option);
    size_t len = 0;

    if (its & 1u << action)
        return;
    for (int i = 0; i < SNAPSHOT_ACTIONS; i++)
        if (its & 1u << i)
            len += (size_t)snprintf(owners + len, sizeof owners - len, "%s%s", len ? " and " : "", actions[i]);
    cmd_usage_error("%s can only be used with %s, not with %s", name, owners, actions[action]);
}

static void add_metadata(struct cmd_snapshot_request *r, const struct cmd_args *args) {
    struct esdb_error err = {0};
    struct esdb_text key, value;

    if (es_parse_pair(args->value, &key, &value, &err) != 0)
        cmd_usage_error("%s: %s", args->option, err.text);
    if (!fmt_utf8_valid(args->value, strlen(args->value), NULL)) {
        cmd_message("%s: '%s' is not valid UTF-8", args->option, args->value);
        exit(cmd_finish(ES_EXIT_INVALID));
    }
    if (!es_object_add_text(&r->metadata, key, value))
        cmd_usage_error("%s: duplicate key '%.*s'", args->option, (int)key.len, key.at);
}

static void take(struct cmd_snapshot_request *r, const struct cmd_args *args, int id) {
    switch (id) {
    case OPT_VERSION_N:
        r->has_version = true;
        r->version = cmd_number(args);
        break;
    case OPT_AT:
        r->has_at = true;
        r->at = cmd_number(args);
        break;
    case OPT_UPTO:
        r->has_upto = true;
        r->upto = cmd_number(args);
        break;
    case OPT_KEEP:
        r->has_keep = true;
        r->keep = cmd_number(args);
        break;
    case OPT_HISTORY:
        r->history = args->value;
        break;
    case 'm':
        add_metadata(r, args);
        break;
    default:
        r->raw |= id == OPT_RAW;
        r->json |= id == OPT_JSON;
        r->quiet |= id == 'q';
    }
}

static void check(const struct cmd_snapshot_request *r, const struct cmd_args *args) {
    const char *name = actions[r->action];

    if (args->count < 2 || args->operands[1][0] == '\0')
        cmd_usage_error("%s: missing STREAM", name);
    if (args->count > 2)
        cmd_usage_error("%s: only one STREAM is allowed", name);
    if (r->action == SAVE && !r->has_version)
        cmd_usage_error("save: missing --version N");
    if (r->action == PRUNE && !r->has_keep)
        cmd_usage_error("prune: missing --keep N");
    if (r->has_keep && r->keep == 0)
        cmd_usage_error("--keep: must be at least 1 (use delete to remove all)");
    if (r->has_at && r->has_upto)
        cmd_usage_error("--at and --upto are mutually exclusive");
}

static char *copy_of(const char *text) {
    size_t size = strlen(text) + 1;

    return memcpy(cmd_grow(NULL, size), text, size);
}

static void parse(struct cmd_snapshot_request *r, struct cmd_args *args) {
    char *given[OPT_END] = {NULL};
    int id;

    while ((id = cmd_next_option(args)) != 0) {
        if (!given[id]) /* the name in args is only valid during this option */
            given[id] = copy_of(args->option);
        take(r, args, id);
    }
    r->action = (enum cmd_snapshot_action)CMD_FIND_ACTION(args, actions);
    for (int i = 0; i < OPT_END; i++) {
        if (given[i])
            refuse_foreign(r->action, i, given[i]);
        free(given[i]);
    }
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
