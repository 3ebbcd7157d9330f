/* misspelt.h: suggests the nearest stream or type after an answer that was empty.
 *
 * Suggestions are given only at a terminal. A tool that a server has started has none, so it never names a stream that the client
 * may not read. Errors end the search in silence. */
#ifndef CMD_SELECT_MISSPELT_H
#define CMD_SELECT_MISSPELT_H

#include "libcore/esdb.h"

/* For a stream that does not exist. */
void cmd_suggest_stream(esdb *db, struct esdb_text name);

/* For a query that found no event: examines its types, and its patterns of the form CATEGORY-*. */
void cmd_suggest_for_empty(esdb *db, const struct esdb_query *q);

#endif
