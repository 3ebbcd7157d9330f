/* consistency.h: options for tools that read a store which may be a replica on this host: how current it must be. */
#ifndef CMD_SELECT_CONSISTENCY_H
#define CMD_SELECT_CONSISTENCY_H

#include "cmd/options/arguments.h"

/* Takes these options. Exits 2 if they are invalid. */
void cmd_consistency_options(void);

/* Call when the store is open: waits as requested. Returns 0, or an exit status after a message. */
int cmd_consistency_wait(esdb *db);

#endif
