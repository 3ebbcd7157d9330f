/* link_options.c: the options of esdb-link. */
#include "libcore/options/tools.h"

static const struct es_option create_options[] = {
    {0, "jq", "PROGRAM", "copy the event that this jq program makes of each selected event", .flags = ES_BY_ADDRESS,
     .actions = "create", .other_names = "--map --transform"},
    {0, "jq-file", "FILE", "the same, with the program in this file", .actions = "create"},
    {0, "jq-timeout", "TIME", "processor time for one event, as 500ms, 2s; default 1s", .flags = ES_BY_ADDRESS,
     .actions = "create"},
    {0, "from", "WHERE", "begin at start (the default), end, pos:N or a TIME", .flags = ES_BY_ADDRESS,
     .actions = "create", .other_names = "--start --offset"},
    {0, "no-archive", NULL, "with a program: read only the log, and leave out archived events", .flags = ES_BY_ADDRESS,
     .actions = "create"},
    {0},
};

static const struct es_option run_options[] = {
    {0, "once", NULL, "process the events that exist now, then exit", .flags = ES_BY_ADDRESS, .actions = "run"},
    {0, "lease", "TIME", "in a cluster, how long other nodes wait for a silent runner; default 15s", .actions = "run"},
    {0},
};

static const struct es_option show_options[] = {
    {0, "json", NULL, "print JSON lines, at a terminal too", .flags = ES_BY_ADDRESS, .actions = "list info"},
    ES_TABLE_OPTIONS("list"),
    {0, "skipped", NULL, "info: list the skipped events with their reasons, as JSON lines", .flags = ES_BY_ADDRESS,
     .actions = "info"},
    {0},
};

static const struct es_option delete_options[] = {
    {0, "with-stream", NULL, "delete the link's copies too", .flags = ES_BY_ADDRESS, .actions = "delete"},
    {0},
};

const struct es_option_group es_link_groups[] = {{"Options of create", create_options},
                                                 ES_GROUP_SELECTION,
                                                 ES_GROUP_FILTER,
                                                 ES_GROUP_UPCAST,
                                                 {"Options of run", run_options},
                                                 {"Options of list and info", show_options},
                                                 {"Options of delete", delete_options},
                                                 ES_GROUP_ARGUMENTS,
                                                 ES_GROUP_STORE,
                                                 ES_GROUP_WARNINGS,
                                                 {0}};
