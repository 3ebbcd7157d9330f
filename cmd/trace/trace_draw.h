/* trace_draw.h: output formats of esdb-trace for graphs. */
#ifndef CMD_TRACE_DRAW_H
#define CMD_TRACE_DRAW_H

#include "cmd/common/cmd.h"

/* One JSON object: root, roots, nodes, edges, missing, outside, cycle. */
void cmd_draw_json(esdb_trace *t);

/* Call after an object in a cmd_record(): prints what there is if that is much, so that memory stays bounded. */
void cmd_draw_part(struct es_buffer *record);

/* The DOT language of Graphviz. `name` becomes the name of the graph. */
void cmd_draw_dot(struct cmd_out *out, esdb_trace *t, struct esdb_text name);

/* A tree for each root, with line-drawing characters if the locale has them. */
void cmd_draw_tree(struct cmd_out *out, esdb_trace *t);

/* Statistics, one per line, or as a JSON object. */
void cmd_draw_stats(struct cmd_out *out, esdb_trace *t, bool json);

/* Writes "a -> b -> a" for the cycle of a cyclic graph, truncated if it does not fit. */
void cmd_draw_cycle(esdb_trace *t, char *text, size_t room);

#endif
