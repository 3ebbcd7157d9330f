/* seen_files.h: esdb-append --seen FILE. */
#ifndef CMD_APPEND_SEEN_FILES_H
#define CMD_APPEND_SEEN_FILES_H

#include "cmd/common/cmd.h"

/* Adds the conditions in a file to an import. Call it at the end of the input: in a pipeline, the reader writes the file
 * just before it exits. If the file is unusable, sets err; the import then fails. */
void cmd_expect_seen(esdb_import *import, const char *path, struct esdb_error *err);

#endif
