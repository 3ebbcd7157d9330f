/* query_init.c: the query without bounds, from which all others are made. */
#include "libcore/esdb.h"

void esdb_query_init(struct esdb_query *q) {
    *q = (struct esdb_query){.to_position = UINT64_MAX,
                             .to_version = UINT64_MAX,
                             .limit = UINT64_MAX,
                             .until_us = UINT64_MAX,
                             .as_of = UINT64_MAX};
}
