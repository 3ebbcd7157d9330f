/* indexes.h: checks that the indexes agree with the log.
 *
 * Readers find events through indexes, so a forged index could hide an event although the log matches its checkpoint.
 * Of some indexes, esdb_verify() checks at most the checksums, which a forger can compute too. Those are compared with
 * the log here: the tables of the stream directory, and both the file and the live index of the newest segment. */
#ifndef ES_PROOF_INDEXES_H
#define ES_PROOF_INDEXES_H

#include "libcore/esdb.h"

/* ESDB_ECORRUPT: err names the first that differs. Events missing from a stream are left to whoever reads all streams. */
int es_indexes_check(esdb *db, struct esdb_error *err);

#endif
