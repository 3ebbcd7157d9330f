/* esdb-trace: follows causation: causation_id, correlation_id and actor_id in the metadata. */
#include <stdio.h>
#include <string.h>

#include "cmd/common/cmd.h"
#include "cmd/options/action.h"
#include "cmd/trace/trace_run.h"
#include "libcore/request/trace_options.h"

static const struct cmd_tool tool = {
    .name = "esdb-trace",
    .synopsis = "effects [--all] [options] EVENT_ID\n"
                "cause|chain|ancestors [options] EVENT_ID\n"
                "path [options] EVENT_ID EVENT_ID\n"
                "correlated [options] CORRELATION_ID\n"
                "actor [options] ACTOR_ID\n"
                "graph|dot|tree|stats|topo|roots|leaves [options] ID",
    .summary = "show causes and effects of events",
    .examples = "# what an event led to, and what led to it\n"
                "esdb-trace effects --all 0192f7a0-5b1e-7cc3-98c4-dc0c0c07398f\n"
                "esdb-trace chain 0192f7a0-5b1e-7cc3-98c4-dc0c0c07398f\n"
                "# everything that belongs to a request, as a tree and as a picture\n"
                "esdb-trace tree request-17\n"
                "esdb-trace dot request-17 | dot -Tsvg >request-17.svg\n"
                "# the same request in Jaeger or Tempo\n"
                "esdb-trace correlated request-17 --output otlp |\n"
                "    curl --json @- localhost:4318/v1/traces\n"
                "# the last ten events triggered by a user\n"
                "esdb-trace actor alice -r -n 10 --output table",
    .notes =
        "effects     the events whose causation_id is EVENT_ID; --all: also indirect effects\n"
        "cause       the event that caused it\n"
        "chain       all its causes, from the root to the event itself\n"
        "ancestors   all its causes, without the event itself, in order of position\n"
        "path A B    the events from A to B, if A caused B directly or indirectly\n"
        "correlated  the events with a correlation_id, in order of position\n"
        "actor       the events with an actor_id, in order of position\n"
        "The other commands show a graph: the events with a correlation_id, or all events with the same root as an "
        "event.\n"
        "graph       nodes, edges and root, as JSON\n"
        "dot         input for Graphviz\n"
        "tree        a text drawing\n"
        "stats       number of nodes, edges, roots and leaves, and the depth\n"
        "topo        its events, causes first\n"
        "roots       its events without a cause in the graph\n"
        "leaves      its events without an effect\n"
        "With --output otlp, the events are printed as one request of OpenTelemetry spans, in JSON.\n"
        "Causes that are not in the store are reported on stderr. In that case, or if a cycle prevents a chain or an\n"
        "order, the exit status is 9. It is 4 if there is no such event, or no path from A to B.",
    .groups = es_trace_groups,
    .statuses = CMD_STATUS_SELECT | CMD_STATUS(9),
};

enum allowed { EVENTS = 1, ALL = 2, BY = 4, MAX = 8, JSON = 16 };

static const struct command {
    const char *name;
    int (*run)(struct cmd_trace_request *r, char **ids);
    enum cmd_trace_view view;
    unsigned allowed; /* enum allowed */
    int ids;
} commands[] = {
    {"effects", cmd_trace_effects, CMD_TRACE_EVENTS, EVENTS | ALL | MAX, 1},
    {"cause", cmd_trace_causes, CMD_TRACE_DIRECT, EVENTS | MAX, 1},
    {"chain", cmd_trace_chain, CMD_TRACE_EVENTS, EVENTS | MAX, 1},
    {"ancestors", cmd_trace_causes, CMD_TRACE_EVENTS, EVENTS | MAX, 1},
    {"path", cmd_trace_path, CMD_TRACE_EVENTS, EVENTS | MAX, 2},
    {"correlated", cmd_trace_keyed, CMD_TRACE_EVENTS, EVENTS, 1},
    {"actor", cmd_trace_keyed, CMD_TRACE_ACTOR, EVENTS, 1},
    {"graph", cmd_trace_graph, CMD_TRACE_JSON, BY | MAX, 1},
    {"dot", cmd_trace_graph, CMD_TRACE_DOT, BY | MAX, 1},
    {"tree", cmd_trace_graph, CMD_TRACE_TREE, BY | MAX, 1},
    {"stats", cmd_trace_graph, CMD_TRACE_STATS, BY | MAX | JSON, 1},
    {"topo", cmd_trace_graph, CMD_TRACE_TOPO, EVENTS | BY | MAX, 1},
    {"roots", cmd_trace_graph, CMD_TRACE_ROOTS, EVENTS | BY | MAX, 1},
    {"leaves", cmd_trace_graph, CMD_TRACE_LEAVES, EVENTS | BY | MAX, 1},
};

/* Rejects options of other commands. `used` holds the name of an option for each bit of enum allowed. */
static void check(const struct command *c, const struct cmd_args *args, char (*used)[16]) {
    unsigned allowed = c->allowed | (cmd_output_is_own() ? MAX : 0); /* spans are collected in memory */

    if (cmd_output_is_own() && cmd_output_is_shaped())
        cmd_usage_error("--output otlp cannot be combined with --fields, --jq or -0");
    for (unsigned bit = 0; bit < 5; bit++)
        if (*used[bit] && !(allowed & 1u << bit))
            cmd_usage_error("%s: invalid option %s", c->name, used[bit]);
    if (cmd_output_given() && !(c->allowed & EVENTS))
        cmd_usage_error("%s: prints no events: cannot use --output, --fields, --jq or -0", c->name);
    if (args->count - 1 < c->ids)
        cmd_usage_error(c->ids == 2 ? "%s: requires two IDs" : "%s: missing ID", c->name);
    if (args->count - 1 > c->ids)
        cmd_usage_error("%s: unexpected operand '%s'", c->name, args->operands[1 + c->ids]);
    for (int i = 1; i < args->count; i++)
        if (args->operands[i][0] == '\0')
            cmd_usage_error("%s: empty ID", c->name);
}

static int take_by(const struct cmd_args *args) {
    if (strcmp(args->value, "event") == 0)
        return CMD_TRACE_BY_EVENT;
    if (strcmp(args->value, "correlation") == 0)
        return CMD_TRACE_BY_CORRELATION;
    cmd_usage_error("%s: invalid type '%s'; use event or correlation", args->option, args->value);
}

/* The kind of commands an option applies to: the number of a bit in enum allowed; -1: all. */
static int take_option(struct cmd_trace_request *r, const struct cmd_args *args, int id) {
    switch (id) {
    case OPT_ALL:
        r->all = true;
        return 1;
    case OPT_BY:
        r->by = take_by(args);
        return 2;
    case OPT_MAX:
        r->max = cmd_number(args);
        return 3;
    case OPT_JSON:
        r->json = true;
        return 4;
    case OPT_SYSTEM:
        r->flags |= ESDB_WITH_SYSTEM;
        return -1;
    case 'n':
        r->limit = cmd_number(args);
        return 0;
    case 'r':
        r->flags |= ESDB_REVERSE;
        return 0;
    default:
        r->exit_status = true;
        return 0;
    }
}

/* Like other formats, prints what was found despite damage (5) or missing causes (9). */
static int run_as_spans(const struct command *c, struct cmd_trace_request *r, char **ids) {
    struct cmd_otlp otlp = {0};
    int status;

    r->otlp = &otlp;
    status = c->run(r, ids);
    r->otlp = NULL;
    if (status == 0 || status == ES_EXIT_DAMAGED || status == ES_EXIT_INCOMPLETE)
        cmd_otlp_print(&otlp, r->db);
    cmd_otlp_release(&otlp);
    return status;
}

int main(int argc, char **argv) {
    struct cmd_trace_request r = {.limit = UINT64_MAX, .max = 1000000};
    char used[5][16] = {""};
    const struct command *c;
    struct esdb_error err = {0};
    struct cmd_args args;
    int id, status;

    cmd_begin(&tool, &args, argc, argv);
    cmd_output_allow("otlp");
    while ((id = cmd_next_option(&args)) != 0) {
        int bit = take_option(&r, &args, id);

        if (bit >= 0)
            snprintf(used[bit], sizeof used[bit], "%s", args.option);
    }
    c = &commands[CMD_FIND_ACTION(&args, commands)];
    r.view = c->view;
    check(c, &args, used);
    if (c->run == cmd_trace_effects && *used[3] && !r.all && !cmd_output_is_own())
        cmd_usage_error("effects: --max requires --all");
    cmd_print_begin();
    if ((status = cmd_open_store(ESDB_READ, &r.db)) != 0)
        return cmd_finish(status);
    status = cmd_report(esdb_lookup_open(r.db, r.flags & ESDB_WITH_SYSTEM, &r.lookup, &err), &err);
    if (status == 0)
        status = cmd_output_is_own() ? run_as_spans(c, &r, args.operands + 1) : c->run(&r, args.operands + 1);
    if (status == 0 && r.exit_status && r.printed == 0)
        status = ES_EXIT_NOT_FOUND;
    esdb_lookup_close(r.lookup);
    cmd_leave_store(r.db);
    return cmd_finish(status);
}
