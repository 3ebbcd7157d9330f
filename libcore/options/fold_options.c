/* fold_options.c: the options of esdb-fold. */
#include "libcore/options/tools.h"

const struct es_option es_fold_how_options[] = {
    {0, "right", NULL, "fold the newest event first, so the oldest plain value wins", .flags = ES_REMOTE,
     .rest_help = "newest event first", .other_names = "--reverse -r"},
    {0, "init", "JSON", "the initial state; default: {}, or null with --reduce", .flags = ES_REMOTE | ES_ONCE,
     .rest_help = "the state to begin with", .other_names = "--initial --initial-state --seed --state --start"},
    {0, "deep", NULL, "merge nested objects instead of replacing them", .flags = ES_REMOTE,
     .rest_help = "fold nested objects field by field"},
    {0, "no-finalize", NULL, "keep $sum and $overwrite in the state, for --merge", .flags = ES_REMOTE,
     .rest_help = "keep the tags of the state"},
    {0, "skip-invalid", NULL, "skip events that cannot be folded, then exit 8", .flags = ES_REMOTE,
     .rest_help = "leave out events that cannot be folded"},
    {0, "keep-state", "[KIND]", "continue from the state of a changed fold: a snapshot of KIND, or with --name",
     .flags = ES_REMOTE | ES_ONCE,
     .rest_help = "continue from a snapshot of this former kind of fold; for a changed projection, without a value"},
    {0, "per-stream", NULL, "one state per stream, with stream_id, version and events", .flags = ES_REMOTE,
     .rest_help = "a line for each stream, with its version and state",
     .other_names = "--each --by-stream --group-by --by --with-version --show-version"},
    {0, "absent", "JSON", "the state of a stream that does not exist, at version -1; else exit 4", .flags = ES_REMOTE,
     .rest_help = "the state of a stream that does not exist", .other_names = "--default"},
    {0, "with-archive", "[WHERE]", "read archives (the default); WHERE: a directory, exec:CMD or file:URL",
     .flags = ES_BARE_BY_ADDRESS | ES_REST | ES_BY_TOOL, .rest_help = "include archived events, which is the default"},
    {0, "no-archive", NULL, "read only the log, and leave out archived events", .flags = ES_REMOTE},
    {0, "exit-status", NULL, "exit with status 4 if there was nothing to fold", .flags = ES_REMOTE,
     .rest_help = "404 if there was nothing to fold"},
    {0, "seen", "FILE", "record in FILE what was read, for esdb-append --seen", .flags = ES_ON_CLIENT | ES_ONCE},
    {0},
};

const struct es_option es_fold_instead_options[] = {
    {0, "reduce", "PROGRAM", "a jq program: . and $state are the state, $event the event", .flags = ES_REMOTE,
     .rest_help = "a jq program: . is the state, $event the event",
     .other_names = "--jq --reducer --expr --program --script --exec --with -e"},
    {0, "reduce-file", "FILE", "the same, with the program in this file",
     .other_names = "--jq-file --from-file --file -f"},
    {0, "sum", "PATH", "sum the numbers at a path such as .data.total", .flags = ES_REMOTE,
     .rest_help = "the sum of the numbers there"},
    {0, "count", "EXPR", "count the events for which this jq expression is true", .flags = ES_REMOTE,
     .rest_help = "the number of events for which this jq expression is true"},
    {0, "stats", NULL, "counts of events, types and fields of the data", .flags = ES_REMOTE},
    {0, "merge", NULL, .help = "merge --no-finalize states from standard input, one per line"},
    {0, "finalize-only", NULL, .help = "unwrap $sum and $overwrite in states on standard input, one per line"},
    {0, "jq-timeout", "TIME", "processor time for one event; default 1s", .flags = ES_REMOTE},
    {0},
};

const struct es_option es_fold_named_options[] = {
    {0, "name", "NAME", "store the state under this name; the next run folds only new events", .flags = ES_BY_ADDRESS,
     .other_names = "--projection"},
    {0, "change", NULL, "with --name: start over, with other streams or another program", .flags = ES_REMOTE,
     .rest_help = "begin again, with other streams or another program", .other_names = "--reset --rebuild"},
    {0},
};

const struct es_option es_fold_snapshot_options[] = {
    {0, "upto", "VERSION", "fold up to this version of the stream, inclusive", .flags = ES_REMOTE,
     .rest_help = "fold up to this version, inclusive", .rest_argument = "N",
     .other_names = "--version --versions --to --to-version --at-version --until-version --max-version --revision "
                    "--limit -n"},
    {0, "save-snapshot", "[N]", "save the state if it has no snapshot, or at least N events (default 1) follow that",
     .flags = ES_REMOTE | ES_REQUIRED, .rest_help = "save the state if at least N events came after the last snapshot",
     .rest_argument = "N", .other_names = "--snapshot --cache"},
    {0, "no-snapshot", NULL, "ignore snapshots, and accept that removed events are left out", .flags = ES_REMOTE,
     .rest_help = "fold all events that are left, from the first one on", .other_names = "--no-cache --from-scratch"},
    {0},
};

static const struct es_option output_options[] = {
    {0, "fields", "NAMES", "print only these members of the state, like status,address.city", .flags = ES_BY_ADDRESS,
     .other_names = "--columns --cols --only --pick"},
    {'o', "output", "FORMAT", "json, or csv or tsv with a header; with --fields also table or raw",
     .flags = ES_BY_ADDRESS, .other_names = "--csv --tsv"},
    {'R', "raw-output", NULL, "with one field: print its value, a string without quotes", .flags = ES_BY_ADDRESS},
    ES_CSV_OPTIONS(NULL),
    {0},
};

const struct es_option_group es_fold_groups[] = {
    {"Folding", es_fold_how_options},
    {"Instead of the default fold", es_fold_instead_options},
    {"Projections: one state of many streams", es_fold_named_options},
    {"Snapshots", es_fold_snapshot_options},
    ES_GROUP_SELECTION,
    ES_GROUP_FILTER,
    ES_GROUP_UPCAST,
    ES_GROUP_TIME,
    ES_GROUP_FRESH,
    ES_GROUP_ARGUMENTS,
    ES_GROUP_STORE,
    {"Output", output_options},
    ES_GROUP_COLOR,
    ES_GROUP_WARNINGS,
    {0},
};
