/* esdb-trace: follows causation: causation_id, correlation_id and actor_id in the metadata. */
#include <stdio.h>
#include <string.h>

#include "cmd/common/cmd.h"
#include "cmd/options/action.h"
#include "cmd/trace/trace_run.h"
#include "libcore/options/tools.h"

static const struct cmd_tool tool = {
    .name = "esdb-trace",
    .synopsis = "effects [--all] [options] EVENT_ID\n"
                "cause|chain|ancestors [options] EVENT_ID\n"
                "path [options] EVENT_ID EVENT_ID\n"
                "correlated [options] CORRELATION_ID\n"
                "actor [options] ACTOR_ID\n"
                "graph|dot|tree|stats|topo|roots|leaves [options] ID",
    .summary = "show causes and effects of events",
    .main_options = "all by limit reverse output fields max store",
    .lists = "effects chain ancestors path correlated actor tree topo roots leaves",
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
        "  effects     the events whose causation_id is EVENT_ID; --all: also indirect effects\n"
        "  cause       the event that caused it\n"
        "  chain       all its causes, from the root to the event itself\n"
        "  ancestors   all its causes, without the event itself, in order of position\n"
        "  path A B    the events from A to B, if A caused B directly or indirectly\n"
        "  correlated  the events with a correlation_id, in order of position\n"
        "  actor       the events with an actor_id, in order of position\n"
        "The other commands show a graph: the events with a correlation_id, or all events with the same root as an "
        "event.\n"
        "  graph       nodes, edges and root, as JSON\n"
        "  dot         input for Graphviz\n"
        "  tree        a text drawing\n"
        "  stats       number of nodes, edges, roots and leaves, and the depth\n"
        "  topo        its events, causes first\n"
        "  roots       its events without a cause in the graph\n"
        "  leaves      its events without an effect\n"
        "With --output otlp, the events are printed as one request of OpenTelemetry spans, in JSON.\n"
        "Causes that are not in the store are reported on stderr. In that case, or if a cycle prevents a chain or an\n"
        "order, the exit status is 9. It is 4 if there is no such event, or no path from A to B.",
    .groups = es_trace_groups,
    .statuses = CMD_STATUS_SELECT | CMD_STATUS(9),
};

static const struct command {
    const char *name;
    int (*run)(struct cmd_trace_request *r, char **ids);
    enum cmd_trace_view view;
    int ids;
} commands[] = {
    {"effects", cmd_trace_effects, CMD_TRACE_EVENTS, 1}, {"cause", cmd_trace_causes, CMD_TRACE_DIRECT, 1},
    {"chain", cmd_trace_chain, CMD_TRACE_EVENTS, 1},     {"ancestors", cmd_trace_causes, CMD_TRACE_EVENTS, 1},
    {"path", cmd_trace_path, CMD_TRACE_EVENTS, 2},       {"correlated", cmd_trace_keyed, CMD_TRACE_EVENTS, 1},
    {"actor", cmd_trace_keyed, CMD_TRACE_ACTOR, 1},      {"graph", cmd_trace_graph, CMD_TRACE_JSON, 1},
    {"dot", cmd_trace_graph, CMD_TRACE_DOT, 1},          {"tree", cmd_trace_graph, CMD_TRACE_TREE, 1},
    {"stats", cmd_trace_graph, CMD_TRACE_STATS, 1},      {"topo", cmd_trace_graph, CMD_TRACE_TOPO, 1},
    {"roots", cmd_trace_graph, CMD_TRACE_ROOTS, 1},      {"leaves", cmd_trace_graph, CMD_TRACE_LEAVES, 1},
};

static void check(const struct command *c, const struct cmd_args *args) {
    const struct cmd_given *foreign = cmd_foreign_option(c->name);

    if (cmd_output_is_own() && cmd_output_is_shaped())
        cmd_usage_error("--output otlp cannot be combined with --fields, --jq or -0");
    if (!foreign && c->run == cmd_trace_keyed && !cmd_output_is_own()) /* these collect only spans in memory */
        foreign = cmd_first("max");
    if (foreign)
        cmd_usage_error("%s: invalid option %s", c->name, foreign->option);
    if (cmd_output_given() && !es_has_word(ES_TRACE_EVENT_ACTIONS, c->name))
        cmd_usage_error("%s: prints no events: cannot use --output, --fields, --jq or -0", c->name);
    cmd_refuse_both("json", "output");
    if (args->count - 1 < c->ids)
        cmd_usage_error(c->ids == 2 ? "%s: requires two IDs" : "%s: missing ID", c->name);
    if (args->count - 1 > c->ids)
        cmd_usage_error("%s: unexpected operand '%s'", c->name, args->operands[1 + c->ids]);
    for (int i = 1; i < args->count; i++)
        if (args->operands[i][0] == '\0')
            cmd_usage_error("%s: empty ID", c->name);
}

static void take_options(struct cmd_trace_request *r) {
    r->all = cmd_has("all");
    r->json = cmd_has("json");
    r->exit_status = cmd_has("exit-status");
    r->flags = cmd_flag("system", ESDB_WITH_SYSTEM) | cmd_flag("reverse", ESDB_REVERSE);
    r->max = cmd_number("max", 1000000);
    r->limit = cmd_number("limit", UINT64_MAX);
    for (const struct cmd_given *g = cmd_first("by"); g; g = cmd_next(g)) {
        if (!es_has_word("event correlation", g->value))
            cmd_usage_error("%s: invalid type '%s'; use event or correlation", g->option, g->value);
        r->by = strcmp(g->value, "event") == 0 ? CMD_TRACE_BY_EVENT : CMD_TRACE_BY_CORRELATION;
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
    struct cmd_trace_request r = {0};
    const struct command *c;
    struct esdb_error err = {0};
    struct cmd_args args;
    int status;

    cmd_output_allow("otlp");
    cmd_begin(&tool, &args, argc, argv);
    take_options(&r);
    c = &commands[CMD_FIND_ACTION(&args, commands)];
    r.view = c->view;
    check(c, &args);
    if (c->run == cmd_trace_effects && cmd_has("max") && !r.all && !cmd_output_is_own())
        cmd_usage_error("effects: --max requires --all");
    if (!r.json && es_has_word(ES_TRACE_EVENT_ACTIONS, c->name))
        cmd_print_for_people();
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
