/* top_events.h: --top N --top-by PATH without groups, which keeps the N events with the largest numbers at PATH. Of equal
 * numbers, the one that was read first ranks higher. */
#ifndef CMD_READ_TOP_EVENTS_H
#define CMD_READ_TOP_EVENTS_H

#include "cmd/common/cmd.h"

/* Takes the two options. Exits 2 when they cannot be used. */
void cmd_top_events_begin(void);

/* Copies the event that the cursor has just returned, if it is among the largest so far. 0 or -ENOMEM. */
int cmd_top_events_add(const struct esdb_event *e, struct esdb_error *err);

/* Prints the events, the largest first, and frees them. */
void cmd_top_events_print(void);

#endif
