/* log_only.h: for whatever cannot read archives. It must not act on a range with archived events, unless the query has
 * ESDB_NO_ARCHIVE. */
#ifndef ES_STORE_LOG_ONLY_H
#define ES_STORE_LOG_ONLY_H

#include "libcore/esdb.h"

/* ESDB_EINCOMPLETE: the query may select archived events from `start` on. `reader` completes "which ... cannot read", as
 * "a subscription" does. */
int es_refuse_archived_from(esdb *db, const struct esdb_query *q, uint64_t start, const char *reader,
                            struct esdb_error *err);

/* The same for the condition of an append, on a handle that appends. It also fails if the events were destroyed, unless the
 * audience accepts "removed-events". */
int es_refuse_blind_condition(esdb *db, const struct esdb_query *q, struct esdb_error *err);

#endif
