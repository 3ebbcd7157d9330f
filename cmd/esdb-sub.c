/* esdb-sub: lists, inspects and manages durable subscriptions. */
#include <limits.h>
#include <string.h>

#include "cmd/options/action.h"
#include "cmd/options/long_running.h"
#include "cmd/select/consistency.h"
#include "cmd/sub/sub.h"
#include "libcore/options/tools.h"

static const struct cmd_tool tool = {
    .name = "esdb-sub",
    .synopsis = "create [options] NAME STREAM...|--all\n"
                "list [options]\n"
                "info [options] NAME...\n"
                "lag [options] [NAME...]\n"
                "check [options] [NAME...]\n"
                "exists NAME...\n"
                "ack NAME POSITION\n"
                "seek [--force] [--dry-run] NAME start|end|pos:N|TIME\n"
                "remove [--force] NAME...\n"
                "parked list|show|retry|drop [options] NAME [POSITION...]",
    .summary = "create, inspect and manage durable subscriptions",
    .main_options = "from all type max force every json store",
    .lists = "list info lag parked",
    .time_action = "seek",
    .examples = "# Subscribe to new orders; esdb-tail --name mailer delivers them\n"
                "esdb-sub create mailer 'orders-*' --type OrderPlaced --from end\n"
                "esdb-sub list\n"
                "esdb-sub info mailer\n"
                "# Check that all subscriptions keep up\n"
                "esdb-sub lag --max 1000 || echo lagging\n"
                "esdb-sub check --nagios --warn 100 --max 1000\n"
                "# See what a replay of the last hour would deliver again\n"
                "esdb-sub seek --dry-run mailer -1h\n"
                "# Process today's events again\n"
                "esdb-sub seek mailer today\n"
                "# Mark all events up to position 41 as processed\n"
                "esdb-sub ack mailer 41\n"
                "# List the events that failed, then retry them\n"
                "esdb-sub parked list mailer\n"
                "esdb-sub parked retry mailer --every",
    .notes = "The first esdb-tail --name also creates a subscription. All events before its checkpoint have been\n"
             "processed or parked. Its lag is the number of matching events after the checkpoint.\n"
             "At a terminal, list also shows the lag and the number of parked events.\n"
             "\n"
             "ack only moves forward (otherwise exit status 3); use seek to move back. If a process holds the\n"
             "subscription, seek and remove fail with status 6, unless --force is given.\n"
             "After parked retry, the current or next holder delivers the event again.",
    .groups = es_sub_groups,
    .statuses = CMD_STATUS_SELECT | CMD_STATUS(3) | CMD_STATUS(9) | CMD_STATUS(10),
};

static const struct action {
    const char *name;
    int (*run)(esdb *db, const struct sub_request *r, char **operands, int count);
    int min, max;      /* number of operands after it */
    const char *needs; /* the first `min` of them */
} actions[] = {
    [CREATE] = {"create", cmd_sub_create, 1, INT_MAX, "NAME"},
    [LIST] = {"list", cmd_sub_show, 0, 0, NULL},
    [INFO] = {"info", cmd_sub_show, 1, INT_MAX, "NAME"},
    [LAG] = {"lag", cmd_sub_show, 0, INT_MAX, NULL},
    [CHECK] = {"check", cmd_sub_show, 0, INT_MAX, NULL},
    [EXISTS] = {"exists", cmd_sub_exists, 1, INT_MAX, "NAME"},
    [ACK] = {"ack", cmd_sub_ack, 2, 2, "NAME and POSITION"},
    [SEEK] = {"seek", cmd_sub_seek, 2, 2, "NAME and POSITION or TIME, or start or end"},
    [REMOVE] = {"remove", cmd_sub_remove, 1, INT_MAX, "NAME"},
    [PARKED] = {"parked", cmd_sub_parked, 2, INT_MAX, "action (list, show, retry, drop) and NAME"},
};

static void check(const struct sub_request *r, int count) {
    const struct action *a = &actions[r->action];

    cmd_check_action_options(a->name);
    if (r->action == PARKED && cmd_has("all"))
        cmd_usage_error("parked: --all selects streams; use --every for all parked events");
    if (r->action != CREATE && (cmd_selection_given(0) || cmd_range_given()))
        cmd_usage_error("streams and filters can only be used with create, not with %s", a->name);
    if (count < a->min)
        cmd_usage_error("%s: missing %s", a->name, a->needs);
    if (count > a->max && r->action == LIST)
        cmd_usage_error("list: too many arguments; use info NAME for one subscription");
    if (count > a->max)
        cmd_usage_error("%s: too many arguments; give only %s", a->name, a->needs);
    if (r->action == CHECK && r->has_warn && r->has_max && r->warn > r->max)
        cmd_usage_error("--warn is greater than --max; swap them");
    if (r->has_warn && !cmd_has("nagios"))
        es_warn(ES_WARN_IGNORED_OPTION, "--warn has no effect without --nagios");
}

static void parse(struct sub_request *r, struct cmd_args *args) {
    r->json = cmd_records_wanted();
    r->force = cmd_has("force");
    r->no_archive = cmd_has("no-archive");
    r->dry_run = cmd_has("dry-run");
    r->all = cmd_has("every");
    r->nagios = cmd_has("nagios");
    r->exit_status = cmd_has("exit-status");
    r->group = cmd_has("group");
    r->from = cmd_from("from");
    r->has_max = cmd_has("max");
    r->max = cmd_number("max", 0);
    r->has_warn = cmd_has("warn");
    r->warn = cmd_number("warn", 0);
    r->action =
        (enum sub_action)CMD_FIND_ACTION_WITH_HINT(args, actions, " (esdb-tail --name NAME delivers the events)");
    check(r, args->count - 1);
    if (r->action != CREATE)
        return;
    cmd_intend_change();
    esdb_query_init(&r->query);
    cmd_select(&r->query, args->operands + 2, args->count - 2);
    r->query.flags |= r->no_archive ? ESDB_NO_ARCHIVE : 0;
    if (r->group && r->query.partitions > 0) /* which may be those of a link */
        cmd_usage_error("--group and --partition are mutually exclusive; use only one of them");
}

/* Returns whether this is a call of a Nagios plugin, even if it is otherwise invalid. */
static bool is_plugin(int argc, char **argv) {
    bool checks = false, nagios = false;

    for (int i = 1; i < argc; i++) {
        checks |= strcmp(argv[i], "check") == 0;
        nagios |= strcmp(argv[i], "--nagios") == 0;
    }
    return checks && nagios;
}

int main(int argc, char **argv) {
    struct sub_request r = {0};
    struct cmd_args args;
    esdb *db;

    if (is_plugin(argc, argv))
        cmd_be_plugin();
    cmd_begin(&tool, &args, argc, argv);
    parse(&r, &args);

    char **operands = args.operands + 1;
    int count = args.count - 1;
    bool changes = r.action == CREATE || r.action == ACK || (r.action == SEEK && !r.dry_run) || r.action == REMOVE ||
                   (r.action == PARKED && strcmp(operands[0], "list") != 0 && strcmp(operands[0], "show") != 0);
    if (r.action == CHECK || r.action == LAG)
        cmd_keep_own_limits();
    if (r.action == CHECK) /* it asks a majority, and reports what it knows in any case */
        cmd_set_needs_touch(false);
    int status = cmd_open_store(changes ? ESDB_APPEND : ESDB_READ, &db);

    if (status != 0)
        return cmd_finish(r.nagios ? NAGIOS_UNKNOWN : status);
    if (!changes && r.action != EXISTS) /* the others print nothing unless --json is given */
        r.json = r.json || !cmd_stdout()->terminal;
    status = actions[r.action].run(db, &r, operands, count);
    cmd_leave_store(db);
    return cmd_finish(status);
}
