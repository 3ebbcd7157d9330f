/* joined_types.h: fails a type such as "warn,error" that was meant as several. */
#ifndef ES_OPS_JOINED_TYPES_H
#define ES_OPS_JOINED_TYPES_H

#include "libcore/esdb.h"

/* Fails if no event has such a type, but each of its parts exists. Reads any stream. Returns what es_failure() does, or 0. */
int es_check_joined_types(esdb *db, const struct esdb_query *q);

#endif
