/* hidden.h: a flag of struct esdb_query, and of struct esdb_lookup, that the library alone sets. */
#ifndef ES_HIDDEN_H
#define ES_HIDDEN_H

#include "libcore/esdb.h"

/* Also gives events that were deleted, truncated or erased, as long as the log has them. For one stream by name. */
#define ES_WITH_HIDDEN (1u << 31)

/* Returns the flags for a cursor that reads an event of this one again. */
unsigned es_cursor_flags_again(const esdb_cursor *c);

#endif
