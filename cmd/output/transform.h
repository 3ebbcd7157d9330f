/* transform.h: runs the program of --jq for events.c, and tells followers of the events on which it fails. */
#ifndef CMD_OUTPUT_TRANSFORM_H
#define CMD_OUTPUT_TRANSFORM_H

#include "cmd/output/events.h"
#include "libcore/filter/jq_transform.h"

void cmd_transform_option(struct cmd_given *g);

void cmd_transform_begin(void); /* for cmd_print_begin() */

/* With --jq, events are passed to cmd_transform_event(), and the program's output to cmd_print_lines(). */
void cmd_transform_event(struct cmd_out *out, const struct esdb_event *e);
bool cmd_transform_is_busy(void); /* the output for some of those events has yet to come */
bool cmd_output_is_plain(void);   /* neither --fields nor a format other than JSON was requested */

/* ---- events on which the program fails ---- */

/* They are always summed up when the tool ends. A follower calls one of these before it prints the first event: to name each
 * in a message as well, or to keep them for cmd_transform_pass_failures(). Without --jq, they do nothing. */
void cmd_transform_report_failures(void);
void cmd_transform_keep_failures(void);

/* Passes the kept events to `handle`, oldest first, each with a reason for people. A result other than 0 is returned at once,
 * and the next call begins with the same event. */
typedef int (*cmd_failure_handler)(void *context, const struct es_jq_failed_event *failed);
int cmd_transform_pass_failures(cmd_failure_handler handle, void *context);

#endif
