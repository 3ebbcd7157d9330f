/* trace_options.c: the options of esdb-trace. */
#include "libcore/request/trace_options.h"

const struct es_option es_trace_graph_options[] = {
    {0, "all", NULL, "effects: include indirect effects", OPT_ALL, .flags = ES_REMOTE,
     .rest_help = "include indirect effects"},
    {0, "by", "WHAT", "type of ID: event or correlation; default: event if one exists", OPT_BY, .flags = ES_REMOTE,
     .rest_help = "the kind of id: event or correlation"},
    {0, "json", NULL, "stats: one JSON object", OPT_JSON, .flags = ES_BY_ADDRESS},
    {0, "max", "N", "fail if more than N events are linked; default 1000000", OPT_MAX, .flags = ES_REMOTE},
    {0, "system", NULL, "include events of system streams ($...)", .id = OPT_SYSTEM},
    {0},
};

const struct es_option es_trace_list_options[] = {
    {'n', "limit", "N", "print at most N events", 'n', .flags = ES_REMOTE, .rest_help = "at most N events"},
    {'r', "reverse", NULL, "reverse the order", 'r', .flags = ES_REMOTE},
    {0, "exit-status", NULL, "exit with status 4 if no event was printed", OPT_EXIT_STATUS, .flags = ES_REMOTE,
     .rest_help = "404 if there is no event"},
    {0},
};

const struct es_option_group es_trace_groups[] = {{"Options", es_trace_graph_options},
                                                  {"Options for commands that print events", es_trace_list_options},
                                                  ES_GROUP_OUTPUT,
                                                  ES_GROUP_STORE,
                                                  {0}};
