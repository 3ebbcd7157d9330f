/* bare_position.h: --from with a position, which unlike a bookmark does not say what its reader has seen. Events that
 * retention has removed after it are therefore worth a warning, and no more. */
#ifndef CMD_SELECT_BARE_POSITION_H
#define CMD_SELECT_BARE_POSITION_H

#include "libcore/esdb.h"

/* Returns ESDB_EINCOMPLETE, with the warning in err, if retention has removed events in the range of the query. */
int cmd_check_bare_position(esdb *db, const struct esdb_query *q, struct esdb_error *err);

/* Prints that warning. Other errors are left to the read that follows. */
void cmd_warn_of_removals(esdb *db, const struct esdb_query *q);

#endif
