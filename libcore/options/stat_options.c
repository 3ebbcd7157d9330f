/* stat_options.c: the options of esdb-stat. */
#include "libcore/options/tools.h"

static const struct es_option options[] = {
    {0, "json", NULL, "one JSON object, sizes in bytes, times in microseconds since 1970", .flags = ES_BY_ADDRESS},
    {0, "watch", "[TIME]", "print a line at this interval, with the lag of subscriptions; default 2s",
     .flags = ES_BY_ADDRESS, .other_names = "--follow -f -w"},
    {'n', "limit", "N", "with --watch: stop after N samples", .flags = ES_BY_ADDRESS},
    {0, "prometheus", "[FILE]", "print metrics for Prometheus, or replace FILE with them atomically",
     .flags = ES_BARE_BY_ADDRESS, .other_names = "--metrics"},
    {0, "memory", "[CGROUP]", .help = "show memory pressure instead; of this process, or a control group's directory"},
    {0},
};

const struct es_option_group es_stat_groups[] = {
    {"Options", options}, ES_GROUP_STORE, ES_GROUP_COLOR, ES_GROUP_WARNINGS, {0}};
