/* leader_time.h: times that decide what is removed from a store. */
#ifndef ES_APPEND_LEADER_TIME_H
#define ES_APPEND_LEADER_TIME_H

#include "libcore/esdb.h"

/* Parses a time as esdb_time_parse() does. In a replicated store, a relative one counts from the leader's clock, which
 * gives the events their times; a notice says if that cannot be read. */
int es_leader_time_parse(esdb *db, const char *text, uint64_t *epoch_us, struct esdb_error *err);

/* ESDB_EUSAGE: the time before which events are to be removed is later than tomorrow, by this machine's clock and by the leader's. */
int es_cutoff_check(esdb *db, uint64_t before_us, struct esdb_error *err);

#endif
