/* file_names.h: a pattern without quotes becomes the names of files, and a subscription that stores those waits for ever. */
#ifndef CMD_SELECT_FILE_NAMES_H
#define CMD_SELECT_FILE_NAMES_H

#include "libcore/esdb.h"

/* Gives a hint if a new subscription names a stream that does not exist, while a file of that name does. */
void cmd_hint_at_file_names(esdb *db, const struct esdb_query *q);

/* For the variable FILES of a served tool: the first operands that are files, each after a line feed and before one. NULL: there are
 * none, or nobody is watching. The text is static. */
const char *cmd_file_operands(void);

#endif
