/* transform.h: what events.c and transform.c, which runs the program of --jq, need of each other. */
#ifndef CMD_OUTPUT_TRANSFORM_H
#define CMD_OUTPUT_TRANSFORM_H

#include "cmd/output/events.h"

void cmd_transform_option(struct cmd_given *g);

void cmd_transform_begin(void); /* for cmd_print_begin() */

/* With --jq, events are passed to cmd_transform_event(), and the program's output to cmd_print_lines(). */
void cmd_transform_event(struct cmd_out *out, const struct esdb_event *e);
bool cmd_output_is_plain(void); /* neither --fields nor a format other than JSON was requested */

#endif
