/* common_options.c: see common_options.h. */
#include "libcore/options/common_options.h"

#include <stddef.h>

const struct es_option es_color_options[] = {
    {0, "color", "WHEN", "auto (at a terminal, unless $NO_COLOR is set), always, never", ES_OPT_COLOR,
     .flags = ES_BY_ADDRESS},
    {0},
};

const struct es_option es_output_options[] = {
    {'o', "output", "FORMAT", "json (default), data (the data alone), table (columns), csv, tsv, raw, cloudevents",
     ES_OPT_OUTPUT, .flags = ES_REMOTE | ES_BY_TOOL, .rest_help = "json (default), data, table or cloudevents",
     .other_names = "--output-format --csv --tsv --table --pretty --oneline --data --data-only --payload "
                    "--body --value-only --ocsv --opprint"},
    ES_CSV_OPTIONS(NULL),
    {0, "json", NULL, "same as --output json, even on a terminal", ES_OPT_JSON, .flags = ES_BY_ADDRESS,
     .other_names = "-J --jsonl --ndjson --ojson --compact-output"},
    {0, "fields", "NAMES", "print only these fields, in this order, like time,type,data.city", ES_OPT_FIELDS,
     .flags = ES_REMOTE | ES_BY_TOOL, .rest_help = "only these members, separated by commas",
     .other_names = "--columns --cols --output-fields --only --cut --pick --project"},
    {0, "jq", "PROGRAM", "print the output of this jq program for each event", ES_OPT_JQ,
     .flags = ES_REMOTE | ES_BY_TOOL | ES_ONCE, .rest_help = "what this jq program makes of each event",
     .other_names = "--template --transform --map --pluck --print"},
    {0, "jq-file", "FILE", "read the program of --jq from FILE", ES_OPT_JQ_FILE, .flags = ES_ONCE},
    {0, "jq-timeout", "TIME", "CPU time limit for one event; default 1s", ES_OPT_JQ_TIMEOUT,
     .flags = ES_REMOTE | ES_BY_TOOL, .rest_help = "processor time for one event; default 1s"},
    {'R', "raw-output", NULL, "with --jq or one field: print strings without quotes", ES_OPT_RAW_OUTPUT,
     .flags = ES_REMOTE | ES_BY_TOOL, .rest_help = "with jq or one field: strings without their quotes"},
    {'0', "null", NULL, "end each item with a NUL character instead of a newline", ES_OPT_NULL,
     .flags = ES_REMOTE | ES_BY_TOOL, .rest_help = "end each item with NUL instead of a newline",
     .other_names = "-z -Z --print0 --zero-terminated"},
    {0, "color", "WHEN", "auto (at a terminal, unless $NO_COLOR is set), always, never", ES_OPT_COLOR,
     .flags = ES_BY_ADDRESS},
    {0},
};

const struct es_option es_table_options[] = {ES_TABLE_OPTIONS(NULL), {0}};

const struct es_option es_store_options[] = {
    {'S', "store", "STORE", "the store: a directory, or a name from config.yaml; default $ESDB_STORE", ES_OPT_STORE,
     .flags = ES_ON_CLIENT,
     .other_names = "--db --database --dir --directory --data-dir --path --url --server --host --bootstrap-server"},
    {0},
};

#define CONSISTENT                                                    \
    {0,                                                               \
     "consistent",                                                    \
     NULL,                                                            \
     "include everything committed on any node; requires a majority", \
     .flags = ES_REMOTE,                                              \
     .rest_help = "in a cluster: with everything that was committed anywhere before now"}

const struct es_option es_consistent_option[] = {CONSISTENT, {0}};

const struct es_option es_consistency_options[] = {
    CONSISTENT,
    {0, "wait-for", "pos:N", "wait until this node has position N, as given in a receipt", .flags = ES_REMOTE,
     .rest_help = "wait until the event at this position is here", .rest_argument = "POSITION"},
    {0, "timeout", "TIME", "how long --consistent and --wait-for wait before exit status 6; default 5s",
     .flags = ES_REMOTE, .rest_help = "how long to wait for these; default 5s"},
    {0},
};

const struct es_option es_warning_options[] = {
    {0, "no-warn", "NAME", "silence the warning that ends with [NAME]; may be repeated", ES_OPT_NO_WARN,
     .flags = ES_REMOTE | ES_REPEATS, .rest_help = "silence the warning that ends with this name"},
    {0, "strict", NULL, "exit with status 9 after a warning that the result may be wrong or incomplete", ES_OPT_STRICT,
     .flags = ES_REMOTE, .rest_help = "fail if there is a warning that the result may be wrong or incomplete"},
    {0},
};
