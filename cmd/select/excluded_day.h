/* excluded_day.h: --since D --until D selects one instant, although it reads like a whole day. So does --from D --to D. */
#ifndef CMD_SELECT_EXCLUDED_DAY_H
#define CMD_SELECT_EXCLUDED_DAY_H

#include "libcore/esdb.h"

/* Warns a person, and --strict, if the query would select an event in the rest of that day. The tool has --with-archive. */
void cmd_warn_of_excluded_day(esdb *db, const struct esdb_query *q);

#endif
