/* cursor_options.h: the options of esdb-append for a source that continues after a cursor. */
#ifndef CMD_APPEND_CURSOR_OPTIONS_H
#define CMD_APPEND_CURSOR_OPTIONS_H

#include "cmd/common/cmd.h"
#include "libcore/import/importing.h"

/* Returns the checked options; their path is NULL without --cursor. Exits after a usage error. */
struct es_cursor_options cmd_cursor_options(const struct esdb_import_options *import);

/* Does all of --print-cursor. Returns an exit status, after the messages. */
int cmd_print_cursor(const struct cmd_args *args);

#endif
