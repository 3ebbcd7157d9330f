/* common_options.h: the groups of options that many tools share, other than those of selection.h. */
#ifndef ES_REQUEST_COMMON_OPTIONS_H
#define ES_REQUEST_COMMON_OPTIONS_H

#include "libcore/request/option.h"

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
    ES_OPT_RAW_OUTPUT
};

/* The values of --output, in the same order, for the tools and for the setting defaults.output. */
enum es_output { ES_OUTPUT_JSON, ES_OUTPUT_DATA, ES_OUTPUT_TABLE, ES_OUTPUT_CLOUDEVENTS, ES_OUTPUTS };
#define ES_OUTPUT_NAMES "json, data, table, cloudevents"

extern const struct es_option es_store_options[], es_color_options[], es_output_options[], es_consistency_options[];
extern const struct es_option es_consistent_option[]; /* only the first of those */

#define ES_GROUP_STORE \
    { "Store", es_store_options }
#define ES_GROUP_COLOR \
    { "Output", es_color_options }
#define ES_GROUP_OUTPUT \
    { "Output", es_output_options }
#define ES_GROUP_FRESH \
    { "Replicated stores", es_consistency_options }
#define ES_GROUP_CONSISTENT \
    { "Replicated stores", es_consistent_option }

#endif
