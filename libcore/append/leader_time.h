/* leader_time.h: times that decide what is removed from a store. */
#ifndef ES_APPEND_LEADER_TIME_H
#define ES_APPEND_LEADER_TIME_H

#include "libcore/esdb.h"

/* Parses a time as esdb_time_parse() does. In a replicated store, a relative one counts from the leader's clock, which
 * gives the events their times; a notice says if that cannot be read. */
int es_leader_time_parse(esdb *db, const char *text, uint64_t *epoch_us, struct esdb_error *err);

#endif
