/* append_input.h: appends events for esdb-append, once its options are known. */
#ifndef CMD_APPEND_INPUT_H
#define CMD_APPEND_INPUT_H

#include "cmd/common/cmd.h"
#include "libcore/base/buffer.h"
#include "libcore/import/importing.h"

struct cmd_append {
    struct esdb_import_options import; /* cmd_append() sets receipts, tell and context */
    struct es_dialect dialect;
    struct es_cursor_options cursor;
    struct esdb_text event; /* as JSON, instead of standard input; at == NULL: none */
    const char **seen;      /* files with conditions; owned */
    size_t seen_count;
    const char *cause; /* --caused-by; NULL: none */
    bool lacks_cause;  /* the store does not have it, so only a repeat can succeed */
    bool sorts;
    struct es_buffer sort_by; /* the template of --sort=PATH; empty: none */
    bool quiet;
    bool prompt; /* end a frame at once if its receipt is awaited */
    bool cut;    /* set by cmd_append(): a signal came before the end of the input */
};

/* Appends the event, or the events from standard input or --files. Returns an exit status, after the messages. db NULL:
 * the store is at an address (append_remote.h). */
int cmd_append(struct cmd_append *a, esdb *db);

/* Gives a new import what its options have no member for. */
void cmd_append_configure(const struct cmd_append *a, esdb_import *import);

/* Lets SIGINT and SIGTERM end the input. If SIGINT is ignored, as in background jobs of a shell, it stays ignored. */
void cmd_append_catch_signals(void);

/* Waits until standard input can be read. False: the time has passed, or a signal came. */
bool cmd_has_input(int timeout_ms);
#define CMD_INPUT_SLICE_MS 1000 /* maximum wait, in case a signal arrives between checking and waiting */

#endif
