/* tools.h: the options of the tools that a server runs, or whose work it does. The tables are for its routes. The other tools
 * keep their rows beside their main. */
#ifndef ES_OPTIONS_TOOLS_H
#define ES_OPTIONS_TOOLS_H

#include "libcore/options/argument_options.h"
#include "libcore/options/common_options.h"
#include "libcore/options/selection.h"

extern const struct es_option_group es_read_groups[];
extern const struct es_option es_read_range_options[], es_read_result_options[];

extern const struct es_option_group es_tail_groups[];
extern const struct es_option es_tail_follow_options[], es_tail_named_options[], es_tail_exec_options[];

extern const struct es_option_group es_fold_groups[];
extern const struct es_option es_fold_how_options[], es_fold_instead_options[], es_fold_named_options[],
    es_fold_snapshot_options[];

extern const struct es_option_group es_stream_groups[];
extern const struct es_option es_stream_list_options[], es_stream_version_options[], es_stream_delete_options[],
    es_stream_truncate_options[], es_stream_loss_options[], es_stream_set_options[];

extern const struct es_option_group es_snapshot_groups[];
extern const struct es_option es_snapshot_save_options[], es_snapshot_choice_options[];

extern const struct es_option_group es_sub_groups[];
extern const struct es_option es_sub_create_options[], es_sub_start_options[], es_sub_list_options[],
    es_sub_lag_options[], es_sub_change_options[], es_sub_parked_options[];

extern const struct es_option_group es_trace_groups[];
extern const struct es_option es_trace_graph_options[], es_trace_list_options[];
#define ES_TRACE_EVENT_ACTIONS \
    "effects cause chain ancestors path correlated actor topo roots leaves" /* print events */

extern const struct es_option_group es_stat_groups[];

extern const struct es_option_group es_schema_groups[];
extern const struct es_option es_schema_definition_options[];

extern const struct es_option_group es_link_groups[];

extern const struct es_option_group es_scavenge_groups[];
enum { ES_OPT_REQUIRE_SNAPSHOT = 256, ES_OPT_NO_REQUIRE_SNAPSHOT };

extern const struct es_option_group es_append_groups[];
extern const struct es_option es_append_event_options[], es_append_input_options[], es_append_frame_options[];

/* Returns the groups of a tool that a client can run by address, such as "esdb-read"; otherwise NULL. */
const struct es_option_group *es_served_tool(const char *name);

/* Returns whether a client may pass this option to such a tool, as --NAME or --NAME=VALUE. */
bool es_allows_by_address(const struct es_option_group *tool, const char *name, bool has_value);

#endif
