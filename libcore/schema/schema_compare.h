/* schema_compare.h: whether a change of schemas matters to a reader that upcasts.
 *
 * It matters only if a type that the reader can select, by any of its names, has got other names or steps. */
#ifndef ES_SCHEMA_COMPARE_H
#define ES_SCHEMA_COMPARE_H

#include "libcore/esdb.h"

/* Returns whether both sets upcast events of the type in the same way. A set is NULL where nothing is upcast. */
bool es_schemas_upcast_alike(const esdb_schemas *a, const esdb_schemas *b, struct esdb_text type);

/* Finds out whether the schemas have changed since the store ended at end_position, in a way that matters to the query. */
int es_schemas_compare(esdb *db, const struct esdb_query *q, uint64_t end_position, bool *differ,
                       struct esdb_error *err);

#endif
