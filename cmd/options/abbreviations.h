/* abbreviations.h: notices an option of one tool that another tool takes for an abbreviation of its own.
 *
 * The abbreviation itself must keep working, so only the word after it can show what was meant. */
#ifndef CMD_OPTIONS_ABBREVIATIONS_H
#define CMD_OPTIONS_ABBREVIATIONS_H

#include "libcore/esdb.h"

/* Returns whether the command line has an abbreviation that is an option of another tool. */
bool cmd_has_namesake(void);

/* Returns 2 after a message if the other tool's option was meant, and warns if it may have been. Otherwise returns 0.
 * `db` is NULL for a store at an address. */
int cmd_check_abbreviations(esdb *db);

/* Returns the operand that may have been meant as the time of another tool's option, or NULL. */
const char *cmd_time_as_stream(void);

#endif
