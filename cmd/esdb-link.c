/* esdb-link: defines, runs and inspects links, which derive streams from other streams. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/common/cmd.h"
#include "cmd/link/link_actions.h"
#include "cmd/options/action.h"
#include "cmd/select/consistency.h"
#include "libcore/options/tools.h"

#define DAY_MS 86400000u

static const struct cmd_tool tool = {
    .name = "esdb-link",
    .synopsis = "create [options] NAME STREAM...|--all\n"
                "run [--once] [--lease TIME] [NAME...]\n"
                "start|stop NAME...\n"
                "list [--json]\n"
                "info [--json] [--skipped] NAME...\n"
                "delete [--with-stream] NAME...",
    .summary = "derive streams from other streams",
    .main_options = "jq from all type select once with-stream store",
    .lists = "list info",
    .examples = "# a stream of large orders, without the customers' addresses\n"
                "esdb-link create large 'order-*' -t Placed --select '.data.total > 100' \\\n"
                "    --jq 'del(.data.address)'\n"
                "# catch up and exit; without --once, keep all links up to date\n"
                "esdb-link run --once\n"
                "esdb-read --link large\n"
                "esdb-link info large\n"
                "# on which events did the program fail, and why?\n"
                "esdb-link info --skipped large\n"
                "esdb-link delete --with-stream large",
    .notes =
        "esdb-link run copies each selected event exactly once, in order, to the stream $link:NAME. The program gives\n"
        "one event or none. An event on which it fails is skipped and counted; run --once then exits 8.\n"
        "run --strict stops with status 9 instead, also at any other doubt, and saves no progress past it.\n"
        "A link without a program stores only its selection and copies nothing.\n"
        "A new link is started. Its definition cannot be changed: create another link.\n"
        "On a remote store, all actions need the grant admin/link, and run needs --once.",
    .groups = es_link_groups,
    .statuses = CMD_STATUS_SELECT | CMD_STATUS(3) | CMD_STATUS(9) | CMD_STATUS(10),
};

static const struct action {
    const char *name;
    int (*run)(esdb *db, const struct link_request *r);
    unsigned open_flags;
    int min, max; /* number of operands */
} actions[] = {
    [LINK_CREATE] = {"create", cmd_link_create, ESDB_APPEND, 1, INT_MAX},
    [LINK_RUN] = {"run", cmd_link_run, ESDB_APPEND, 0, INT_MAX},
    [LINK_START] = {"start", cmd_link_change, ESDB_APPEND, 1, INT_MAX},
    [LINK_STOP] = {"stop", cmd_link_change, ESDB_APPEND, 1, INT_MAX},
    [LINK_LIST] = {"list", cmd_link_list, ESDB_READ, 0, 0},
    [LINK_INFO] = {"info", cmd_link_info, ESDB_READ, 1, INT_MAX},
    [LINK_DELETE] = {"delete", cmd_link_change, ESDB_APPEND, 1, INT_MAX},
};

static void take_program(struct link_request *r, const char *program) {
    if (r->program)
        cmd_usage_error("a link has one program; give --jq or --jq-file once");
    r->program = program;
}

static const struct action *parse(struct link_request *r, struct cmd_args *args) {
    const struct action *a;

    for (const struct cmd_given *g = cmd_first("jq"); g; g = cmd_next(g))
        take_program(r, g->value);
    for (struct cmd_given *g = cmd_first("jq-file"); g; g = cmd_next(g))
        take_program(r, cmd_read_program(g));
    r->timeout_ms = cmd_milliseconds_in("jq-timeout", 1, DAY_MS, 0, "from 1ms to 24h");
    r->lease_ms = cmd_milliseconds_in("lease", 500, DAY_MS, 0, "from 500ms to 24h");
    r->from = cmd_from("from");
    r->once = cmd_has("once");
    r->json = cmd_records_wanted();
    r->skipped = cmd_has("skipped");
    r->with_stream = cmd_has("with-stream");
    r->action = (enum link_action)CMD_FIND_ACTION(args, actions);
    a = &actions[r->action];
    r->names = args->operands + 1;
    r->count = args->count - 1;
    if (cmd_foreign_option(a->name) || (r->action != LINK_CREATE && (cmd_selection_given(0) || cmd_range_given())))
        cmd_usage_error("%s does not take this option; see --help", a->name);
    if (r->count < a->min)
        cmd_usage_error("%s: missing NAME", a->name);
    if (r->count > a->max)
        cmd_usage_error("%s: too many arguments", a->name);
    if (r->timeout_ms > 0 && !r->program)
        cmd_usage_error("--jq-timeout needs --jq or --jq-file");
    if (cmd_has("no-archive") && !r->program)
        cmd_usage_error("--no-archive needs --jq or --jq-file; a link without a program copies nothing");
    esdb_query_init(&r->selection);
    if (r->action == LINK_CREATE) {
        cmd_intend_change();
        cmd_select(&r->selection, r->names + 1, r->count - 1);
        r->selection.flags |= cmd_has("no-archive") ? ESDB_NO_ARCHIVE : 0;
    }
    return a;
}

int main(int argc, char **argv) {
    struct link_request r = {0};
    struct cmd_args args;
    esdb *db;

    cmd_begin(&tool, &args, argc, argv);

    const struct action *a = parse(&r, &args);
    int status = cmd_open_store(a->open_flags, &db);

    if (status == 0) {
        status = a->run(db, &r);
        cmd_leave_store(db);
    }
    return cmd_finish(status);
}
