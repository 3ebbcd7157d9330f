/* hidden.h: flags of struct esdb_query, and of struct esdb_lookup, that the library alone sets. */
#ifndef ES_HIDDEN_H
#define ES_HIDDEN_H

#include "libcore/esdb.h"

/* Also gives events that were deleted, truncated or erased, as long as the log has them. For one stream by name. */
#define ES_WITH_HIDDEN (1u << 31)

/* Returns the flags for a cursor that reads an event of this one again. */
unsigned es_cursor_flags_again(const esdb_cursor *c);

/* No ESDB_EINCOMPLETE when retention overtakes a scan: for readers that use only some of the streams they select. */
#define ES_MAY_SKIP (1u << 30)

#endif
