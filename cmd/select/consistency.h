/* consistency.h: options for tools that read a store which may be a replica on this host: how current it must be. */
#ifndef CMD_SELECT_CONSISTENCY_H
#define CMD_SELECT_CONSISTENCY_H

#include "cmd/options/arguments.h"

/* For cmd_begin(): takes those of the options that the tool has. Exits 2 if they are invalid. */
void cmd_consistency_options(void);

/* For cmd_open_store(): waits as requested. Returns 0, or an exit status after a message. */
int cmd_consistency_wait(esdb *db, bool appends);

bool cmd_wants_consistency(void); /* --consistent was given */
uint64_t cmd_consistency_timeout_ms(void);

#endif
