/* common_options.h: the groups of options that many tools share, other than those of selection.h. */
#ifndef ES_OPTIONS_COMMON_OPTIONS_H
#define ES_OPTIONS_COMMON_OPTIONS_H

#include "libcore/options/option.h"

enum {
    ES_OPT_STORE = 2000,
    ES_OPT_COLOR,
    ES_OPT_OUTPUT,
    ES_OPT_JSON,
    ES_OPT_FIELDS,
    ES_OPT_NULL,
    ES_OPT_JQ,
    ES_OPT_JQ_FILE,
    ES_OPT_JQ_TIMEOUT,
    ES_OPT_RAW_OUTPUT,
    ES_OPT_LIST_OUTPUT,
    ES_OPT_EXACT,
    ES_OPT_NO_WARN,
    ES_OPT_STRICT,
    ES_OPT_NO_HEADER
};

/* The values of --output, in the same order. The setting defaults.output has the first ones. */
enum es_output {
    ES_OUTPUT_JSON,
    ES_OUTPUT_DATA,
    ES_OUTPUT_TABLE,
    ES_OUTPUT_CLOUDEVENTS,
    ES_OUTPUT_CSV,
    ES_OUTPUT_TSV,
    ES_OUTPUTS
};
#define ES_TERMINAL_OUTPUT_NAMES "json, data, table, cloudevents"
#define ES_OUTPUT_NAMES ES_TERMINAL_OUTPUT_NAMES ", csv, tsv"

/* Rows for the actions that print lists or states. */
/* clang-format off */
#define ES_CSV_OPTIONS(for_actions)                                                                               \
    {0, "exact", NULL, "with --output csv or tsv: write values unchanged, for programs rather than spreadsheets", \
     ES_OPT_EXACT, .flags = ES_REMOTE | ES_BY_TOOL, .actions = (for_actions),                          \
     .rest_help = "with output=csv or tsv: values unchanged, for programs rather than spreadsheets"},             \
    {0, "no-header", NULL, "with --output csv or tsv: leave out the line that names the columns",                 \
     ES_OPT_NO_HEADER, .flags = ES_BY_ADDRESS, .actions = (for_actions),                           \
     .other_names = "--no-headers --noheader --no-heading --noheadings --headerless-csv-output"}
#define ES_TABLE_OPTIONS(for_actions)                                                \
    {'o', "output", "FORMAT", "json, or csv or tsv with a header", ES_OPT_LIST_OUTPUT, \
     .flags = ES_REMOTE | ES_BY_TOOL, .actions = (for_actions),           \
     .other_names = "--csv --tsv"},                                                  \
    ES_CSV_OPTIONS(for_actions)
/* clang-format on */

extern const struct es_option es_table_options[]; /* the same for routes */
extern const struct es_option es_store_options[], es_color_options[], es_output_options[], es_consistency_options[];
extern const struct es_option es_consistent_option[]; /* only the first of those */
extern const struct es_option es_warning_options[];

#define ES_GROUP_STORE {"Store", es_store_options}
#define ES_GROUP_COLOR {"Output", es_color_options}
#define ES_GROUP_OUTPUT {"Output", es_output_options}
#define ES_GROUP_FRESH {"Replicated stores", es_consistency_options}
#define ES_GROUP_CONSISTENT {"Replicated stores", es_consistent_option}
#define ES_GROUP_WARNINGS {"Warnings", es_warning_options}

#endif
