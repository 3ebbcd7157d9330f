/* any_event.h: looks beyond the end of a range, to learn whether that end has left anything out. */
#ifndef CMD_SELECT_ANY_EVENT_H
#define CMD_SELECT_ANY_EVENT_H

#include "libcore/esdb.h"

/* Returns whether the query selects an event, and gives no warnings. The tool's --with-archive and --no-archive apply. */
bool cmd_selects_any_event(esdb *db, const struct esdb_query *q);

/* The same for the archives alone. */
bool cmd_selects_any_archived_event(esdb_archive *a, const struct esdb_query *q);

#endif
