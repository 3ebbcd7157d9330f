/* read_options.c: the options of esdb-read. */
#include "libcore/options/read_options.h"

#include "libcore/options/tools.h"

#define STATISTIC (ES_REMOTE | ES_BY_TOOL | ES_REPEATS)

const struct es_option es_read_range_options[] = {
    {0, "from", "WHERE", "from this position of the store, or this TIME of the append, on", .flags = ES_REMOTE,
     .rest_help = "from this position or time of the append on; when following also start or end",
     .other_names =
         "--offset --start --begin --from-position --from-offset --position --skip --after-cursor --from-beginning"},
    {0, "to", "WHERE", "up to this position, or this TIME of the append, inclusive", .flags = ES_REMOTE,
     .other_names = "--end --stop --to-position --to-offset"},
    {0, "versions", "A..B", "only these versions of each stream, inclusive; A.., ..B, N", .flags = ES_REMOTE,
     .rest_help = "only these versions of each stream, inclusive; also A.., ..B, N",
     .other_names = "--from-version --to-version --start-version --end-version --since-version --after-version "
                    "--min-version --max-version --at-version --revision --from-revision --upto --range --version"},
    {'n', "limit", "N", "print at most N events", .flags = ES_REMOTE, .rest_help = "at most N events",
     .other_names = "-m -l --head --lines --max-count --max-messages --max-events --number --num --take --rows"},
    {0, "with-archive", "[WHERE]", "include archived events (default), or those in a directory, exec:CMD or file:URL",
     .flags = ES_BARE_BY_ADDRESS | ES_REST | ES_BY_TOOL,
     .rest_help = "include archived events, from the directories that the server knows; this is the default",
     .other_names = "--archive --archives --archived --include-archived"},
    {0, "no-archive", NULL, "read only the log, and leave out archived events", .flags = ES_REMOTE},
    {0, "first", NULL, "print only the first event, like -n 1", .flags = ES_REMOTE, .rest_help = "the first event only",
     .other_names = "--oldest --earliest --one"},
    {'r', "reverse", NULL, "newest first", .flags = ES_REMOTE,
     .other_names = "--backwards --backward --desc --descending --newest --newest-first --latest --recent"},
    {0, "order", "WHAT", "time: by the time of --log-time, as is the default with it; position: as appended",
     .flags = ES_REMOTE | ES_BY_TOOL, .rest_help = "time: by the time of log-time; position (default): as appended",
     .other_names = "--chronological --timeline --no-sort --unsorted"},
    {'A', "after-context", "N", "also print the N events that follow each match in its stream",
     .flags = ES_REMOTE | ES_BY_TOOL, .rest_help = "also the N events that follow each match in its stream"},
    {'B', "before-context", "N", "also print the N events that precede each match in its stream",
     .flags = ES_REMOTE | ES_BY_TOOL, .rest_help = "also the N events that precede each match in its stream"},
    {'C', "context", "N", "also print the N events before and after each match", .flags = ES_REMOTE | ES_BY_TOOL,
     .rest_help = "also the N events before and after each match in its stream",
     .other_names = "--around --surrounding"},
    {0},
};

const struct es_option es_read_result_options[] = {
    {'c', "count", NULL, "print the number of events only", .flags = ES_REMOTE | ES_BY_TOOL,
     .rest_help = "the number of events only", .other_names = "--total --length --wc --count-only"},
    {0, "count-by", "KEYS", "count by type, stream, hour, day, data.city, ...",
     .flags = ES_REMOTE | ES_BY_TOOL | ES_ONCE,
     .rest_help = "count by type, stream, category, day, hour, month, year, or a path",
     .other_names = "--groupby --group --by --per --histogram --bucket --interval --uniq --unique "
                    "--frequency --tally --stats --aggregate --summary"},
    {0, "sum", "PATH", "add up the numbers at PATH, like .data.total, for each group or for all events",
     .flags = STATISTIC, .rest_help = "the sum of the numbers there, for each group or for all events; may be repeated",
     .other_names = "--add --sum-by"},
    {0, "min", "PATH", "the smallest number or string at PATH; time: the first time", .flags = STATISTIC,
     .other_names = "--minimum --smallest --lowest"},
    {0, "max", "PATH", "the largest number or string at PATH; time: the last time", .flags = STATISTIC,
     .other_names = "--maximum --highest"},
    {0, "mean", "PATH", "the mean of the numbers at PATH, or the share of a condition", .flags = STATISTIC,
     .other_names = "--average"},
    {0, "distinct", "PATH", "the number of different values at PATH", .flags = STATISTIC,
     .other_names = "--count-distinct --cardinality"},
    {0, "last", "PATH", "the value at PATH in the last event that has one", .flags = STATISTIC},
    {0, "percentile", "N PATH", "the smallest number at PATH that at least N % do not exceed", .flags = STATISTIC,
     .rest_argument = "N=PATH", .other_names = "--median --quantile --p50 --p75 --p90 --p95 --p99"},
    {0, "top", "N", "only the N largest groups of --count-by, or events of --top-by", .flags = ES_REMOTE | ES_BY_TOOL,
     .rest_help = "only the N largest groups of count-by, or events of top-by"},
    {0, "top-by", "COLUMN",
     "with --top: rank events by a path like .data.ms; with --count-by: rank groups by a column like mean",
     .flags = ES_REMOTE | ES_BY_TOOL | ES_ONCE,
     .rest_help = "with top: rank events by a path like .data.ms; with count-by: rank groups by a column like mean",
     .other_names = "--sort --sort-by --order-by --rank --largest --slowest"},
    {0, "any", NULL, "print nothing; exit with status 0 if an event matches, otherwise 4",
     .flags = ES_REMOTE | ES_BY_TOOL, .rest_help = "no events; 404 if none matches",
     .other_names = "-q --quiet --silent --exists"},
    {0, "exit-status", NULL, "exit with status 4 if nothing matched", .flags = ES_REMOTE | ES_BY_TOOL,
     .rest_help = "404 if nothing matched", .other_names = "--fail --exit-code"},
    {0, "seen", "FILE", "record in FILE what was read, for esdb-append --seen", .flags = ES_ON_CLIENT | ES_ONCE},
    {0, "no-pager", NULL, "do not use $PAGER on a terminal", .flags = ES_ON_CLIENT},
    {0, "threads", "N", "scan with up to N threads (default: by cores and limits)", .flags = ES_ON_CLIENT,
     .other_names = "-j --jobs --parallel"},
    {0, "explain", "[FORM]", "report on stderr how the events were found: text (default) or json",
     .flags = ES_REMOTE | ES_BY_TOOL,
     .rest_help = "how the events were found, in the header Esdb-Message: text or json",
     .other_names = "--verbose --debug --plan"},
    {0},
};

bool es_option_makes_groups(const struct es_option *o) {
    return o->name && es_has_word("count-by sum min max mean distinct last percentile", o->name) &&
           o == es_option_find(es_read_result_options, o->name);
}

const struct es_option_group es_read_groups[] = {
    ES_GROUP_SELECTION,
    ES_GROUP_FILTER,
    ES_GROUP_PARSE,
    ES_GROUP_UPCAST,
    ES_GROUP_ERASURES,
    ES_GROUP_TIME,
    {"Ranges", es_read_range_options},
    {"Results", es_read_result_options},
    ES_GROUP_OUTPUT,
    ES_GROUP_FRESH,
    ES_GROUP_ARGUMENTS,
    ES_GROUP_STORE,
    ES_GROUP_WARNINGS,
    {0},
};
