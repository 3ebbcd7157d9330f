/* size_records.h: measures the records of removals that a store keeps for ever.
 *
 * A cluster keeps every truncation, and a store with proofs also an entry for each removed event. These would take ever more of a size
 * limit, so their share of each sealed segment and its index does not count towards it. */
#ifndef ES_RETENTION_SIZE_RECORDS_H
#define ES_RETENTION_SIZE_RECORDS_H

#include "libcore/esdb.h"

/* Finds their disk space; 0 in a store that sums up its truncations. Damage ends the measuring of its segment, and is no error. */
int es_size_of_removal_records(esdb *db, uint64_t *size, struct esdb_error *err);

#endif
