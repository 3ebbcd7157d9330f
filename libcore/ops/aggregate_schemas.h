/* aggregate_schemas.h: whether the state in a program's snapshot was made from events in the form that a load gives them. */
#ifndef ES_AGGREGATE_SCHEMAS_H
#define ES_AGGREGATE_SCHEMAS_H

#include "libcore/esdb.h"

/* upcasts: the load does so, with the current schemas. Returns 1 if the snapshot fits, 0 if it does not, or an error. */
int es_aggregate_snapshot_fits(esdb *db, const struct esdb_snapshot *s, bool upcasts, struct esdb_error *err);

#endif
