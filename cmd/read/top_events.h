/* top_events.h: --top N --top-by PATH without groups, which keeps the N events with the largest numbers at a path, or from an
 * expression. An event ranks by its largest number. Of equal numbers, the one that was read first ranks higher. */
#ifndef CMD_READ_TOP_EVENTS_H
#define CMD_READ_TOP_EVENTS_H

#include "cmd/common/cmd.h"

/* Takes the two options. Exits 2 when they cannot be used. */
void cmd_top_events_begin(void);

/* Copies the event that the cursor has just returned, if it may be among the largest. Errors as for esdb_jq_put(). */
int cmd_top_events_add(const struct esdb_event *e, struct esdb_error *err);

/* Prints the events, the largest first, and frees them. Returns an exit status. */
int cmd_top_events_print(void);

/* Ends jq, if it was started. */
void cmd_top_events_end(void);

#endif
