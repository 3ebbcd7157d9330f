/* sub_options.c: the options of esdb-sub. */
#include "libcore/options/tools.h"

static const struct es_option options[] = {
    {0, "json", NULL, "print JSON objects, even on a terminal and for actions that are otherwise silent",
     .flags = ES_BY_ADDRESS},
    {0},
};

const struct es_option es_sub_create_options[] = {
    {0, "from", "WHERE", "begin at start (default), end, a POSITION or a TIME", .flags = ES_REMOTE,
     .rest_help = "where a new one begins: start (default), end, a position or a time", .actions = "create",
     .other_names = "--start --offset --since"},
    {0, "group", NULL, "let several processes share it, with esdb-tail --group", .flags = ES_BY_ADDRESS,
     .actions = "create"},
    {0},
};

const struct es_option es_sub_start_options[] = {
    {0, "no-archive", NULL, "from there on, read only the log, and leave out archived events", .flags = ES_REMOTE,
     .actions = "create, seek"},
    {0},
};

const struct es_option es_sub_list_options[] = {
    {0, "exit-status", NULL, "exit with status 4 if the list is empty", .flags = ES_REMOTE,
     .rest_help = "404 if there is none", .actions = "list, parked"},
    {0},
};

const struct es_option es_sub_lag_options[] = {
    {0, "max", "N", "exit with status 9 (--nagios: 2) if a lag exceeds N events", .flags = ES_REMOTE,
     .rest_help = "409 if one has more than N events to go", .actions = "lag, check",
     .other_names = "--threshold --max-lag --critical"},
    {0, "warn", "N", "with check --nagios: warn if a lag exceeds N events", .flags = ES_BY_ADDRESS, .actions = "check"},
    {0, "nagios", NULL, "with check: act as a Nagios plugin", .flags = ES_BY_ADDRESS, .actions = "check"},
    {0},
};

const struct es_option es_sub_change_options[] = {
    {0, "force", NULL, "even if a process holds the subscription; that process then exits", .flags = ES_REMOTE,
     .rest_help = "even if another process holds it", .actions = "seek, remove", .other_names = "-f --yes -y"},
    {0, "dry-run", NULL, "with seek: say what it would skip or replay, and change nothing", .flags = ES_BY_ADDRESS,
     .actions = "seek"},
    {0},
};

const struct es_option es_sub_parked_options[] = {
    {0, "every", NULL, "all parked events, instead of a list of positions", .flags = ES_REMOTE,
     .rest_help = "all parked events", .actions = "parked"},
    {0},
};

static const struct es_option table_options[] = {ES_TABLE_OPTIONS("list, lag, parked"), {0}};

const struct es_option_group es_sub_groups[] = {{"Options for create", es_sub_create_options},
                                                {"Streams, for create", es_selection_options},
                                                ES_GROUP_PARSE,
                                                ES_GROUP_UPCAST,
                                                ES_GROUP_ERASURES,
                                                {"Filters, for create", es_filter_options},
                                                {"Options for create and seek", es_sub_start_options},
                                                {"Options for list and parked list", es_sub_list_options},
                                                {"Options for lag and check", es_sub_lag_options},
                                                {"Options for seek and remove", es_sub_change_options},
                                                {"Options for parked retry and parked drop", es_sub_parked_options},
                                                {"Options for all actions", options},
                                                ES_GROUP_CONSISTENT,
                                                ES_GROUP_ARGUMENTS,
                                                ES_GROUP_STORE,
                                                ES_GROUP_COLOR,
                                                {"Options for list, lag and parked", table_options},
                                                ES_GROUP_WARNINGS,
                                                {0}};
