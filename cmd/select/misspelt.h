/* misspelt.h: hints at what may have been meant, after an answer that was empty.
 *
 * Names are sought in the whole store, so they are suggested only to a client that may read all streams. Errors end the search
 * in silence. */
#ifndef CMD_SELECT_MISSPELT_H
#define CMD_SELECT_MISSPELT_H

#include "libcore/esdb.h"

/* For a stream that does not exist. */
void cmd_suggest_stream(esdb *db, struct esdb_text name);

/* For a query that found no event: examines its filters, and its patterns of the form CATEGORY-*. */
void cmd_suggest_for_empty(esdb *db, const struct esdb_query *q);

#endif
