/* seen_option.h: --seen FILE for tools that read: saves the condition that esdb-append --seen checks. */
#ifndef CMD_SELECT_SEEN_OPTION_H
#define CMD_SELECT_SEEN_OPTION_H

#include "cmd/options/arguments.h"

/* Call after the other options were checked. Empties the file, so that a failed read leaves no older condition behind. Exits 1 if
 * that is impossible, and 2 if the option names no file. */
void cmd_seen_clear(void);

/* Returns whether --seen was given: here, to a remote client, or as the parameter of a route. */
bool cmd_seen_is_given(void);

/* Call just before reading. Returns 0, or an exit status after a message. */
int cmd_seen_begin(esdb *db, const struct esdb_query *q);

/* Call with the exit status after the last output. Writes the file if the result was complete (0, or 4: nothing was
 * found) and has left the process. Returns the status, or 1 if the file could not be written. */
int cmd_seen_end(int status);

/* Writes a condition to the file. Returns 0, or 1 after a message. */
int cmd_seen_write(struct esdb_text text);

#endif
