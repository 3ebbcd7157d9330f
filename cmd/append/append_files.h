/* append_files.h: esdb-append --files, which imports what is new in a set of files, once or with --follow. */
#ifndef CMD_APPEND_FILES_H
#define CMD_APPEND_FILES_H

#include "cmd/append/append_input.h"

/* Exits with a usage error if --files or --follow does not go with the rest of the command line. */
void cmd_append_files_check(const struct cmd_args *args);

/* Returns an exit status, after the messages. */
int cmd_append_files(struct cmd_append *a, esdb *db);

#endif
