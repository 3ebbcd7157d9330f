/* indexes.h: compares with the log those indexes of which esdb_verify() checks at most the checksums, which a forger can
 * make too: the tables of the stream directory, and both forms of the newest segment's index. */
#ifndef ES_PROOF_INDEXES_H
#define ES_PROOF_INDEXES_H

#include "libcore/esdb.h"

/* ESDB_ECORRUPT: err names the first that differs. Events missing from a stream are left to whoever reads all streams. */
int es_indexes_check(esdb *db, struct esdb_error *err);

#endif
