/* write_behind.h: a thread that writes one buffer of output while the next one is filled. It reports no errors: what
 * one write() did not take is handed back, for the caller to write in the usual way. No signal interrupts it, so it is not
 * for tools that call cmd_catch_signals(). */
#ifndef CMD_PROCESS_WRITE_BEHIND_H
#define CMD_PROCESS_WRITE_BEHIND_H

#include <stdbool.h>

#include "libcore/esdb.h"

/* Begins to write to standard output. The bytes are borrowed until cmd_write_behind_wait(), which must come before any
 * other output. Returns false, and writes nothing, where a thread would not help or cannot be started. */
bool cmd_write_behind(struct esdb_text bytes);

/* Returns what was not written; nothing if no write was begun. */
struct esdb_text cmd_write_behind_wait(void);

#endif
