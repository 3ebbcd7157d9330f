/* excluded_day.h: --since D --until D selects one instant, although it reads like a whole day. So does --from D --to D. */
#ifndef CMD_SELECT_EXCLUDED_DAY_H
#define CMD_SELECT_EXCLUDED_DAY_H

#include "libcore/esdb.h"

/* Gives a failure if the query would select an event in the rest of that day. The tool has --with-archive,
 * or reads `only_archives`; NULL: it reads the store. */
void cmd_warn_of_excluded_day(esdb *db, esdb_archive *only_archives, const struct esdb_query *q);

#endif
