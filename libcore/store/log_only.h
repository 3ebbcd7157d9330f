/* log_only.h: the condition of an append opens no archive, because other writers would have to wait for that. */
#ifndef ES_STORE_LOG_ONLY_H
#define ES_STORE_LOG_ONLY_H

#include "libcore/esdb.h"

/* For a handle that appends. ESDB_EINCOMPLETE: the query may select archived events, and lacks ESDB_NO_ARCHIVE; or destroyed ones,
 * and the audience does not accept "removed-events". */
int es_refuse_blind_condition(esdb *db, const struct esdb_query *q, struct esdb_error *err);

#endif
