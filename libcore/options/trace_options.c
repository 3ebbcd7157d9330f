/* trace_options.c: the options of esdb-trace. */
#include "libcore/options/tools.h"

const struct es_option es_trace_graph_options[] = {
    {0, "all", NULL, "effects: include indirect effects", .flags = ES_REMOTE, .rest_help = "include indirect effects",
     .actions = "effects"},
    {0, "by", "WHAT", "type of ID: event or correlation; default: event if one exists", .flags = ES_REMOTE,
     .rest_help = "the kind of id: event or correlation", .actions = "graph dot tree stats topo roots leaves"},
    {0, "json", NULL, "stats: one JSON object", .flags = ES_BY_ADDRESS, .actions = "stats " ES_TRACE_EVENT_ACTIONS},
    {0, "max", "N", "fail if more than N events are connected; default 1000000", .flags = ES_REMOTE,
     .other_names = "--depth"},
    {0, "no-archive", NULL, "accept a trace that may leave out archived events", .flags = ES_REMOTE},
    {0, "system", NULL, .help = "include events of system streams ($...)"},
    {0},
};

const struct es_option es_trace_list_options[] = {
    {'n', "limit", "N", "print at most N events", .flags = ES_REMOTE, .rest_help = "at most N events",
     .actions = ES_TRACE_EVENT_ACTIONS},
    {'r', "reverse", NULL, "reverse the order", .flags = ES_REMOTE, .actions = ES_TRACE_EVENT_ACTIONS},
    {0, "exit-status", NULL, "exit with status 4 if no event was printed", .flags = ES_REMOTE,
     .rest_help = "404 if there is no event", .actions = ES_TRACE_EVENT_ACTIONS},
    {0},
};

const struct es_option_group es_trace_groups[] = {{"Options", es_trace_graph_options},
                                                  {"Options for commands that print events", es_trace_list_options},
                                                  ES_GROUP_OUTPUT,
                                                  ES_GROUP_FRESH,
                                                  ES_GROUP_ARGUMENTS,
                                                  ES_GROUP_STORE,
                                                  ES_GROUP_WARNINGS,
                                                  {0}};
