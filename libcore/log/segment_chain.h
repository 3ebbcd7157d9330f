/* segment_chain.h: checks that log/ is complete and of a single history. Copies can be incomplete, or put over another
 * store: then each segment is valid by itself, and only the links between them show what is missing. */
#ifndef ES_LOG_SEGMENT_CHAIN_H
#define ES_LOG_SEGMENT_CHAIN_H

#include "libcore/log/tail_scan.h"

/* Returns whether the scanned segment is the last one present, but was not the last one. Either an intact head page,
 * wherever it was copied from, knows a later segment; or the segment is closed, which happens once the next one exists.
 * A head page that ends with this segment disproves the latter: earlier versions closed a segment first. */
bool es_next_is_missing(const esdb *db, const struct es_tail_scan *s);

/* Needs no lock, as it reads only sealed segments. ESDB_ECORRUPT if the log does not begin with its first segment, or if a
 * segment does not continue the previous one. In a store at its original place, reads only segments that look as if
 * they had been the last one; in a copy, all. */
int es_check_chain(esdb *db, struct esdb_error *err);

/* Reads a sealed segment, and sets *is_intact if all its frames are intact and lead to a segment that exists. Otherwise its
 * index and its table must be kept: only they still know which streams the damage affects, and without that knowledge
 * no stream's version is certain. ESDB_ECORRUPT: the header is damaged. */
int es_check_sealed(esdb *db, uint64_t name, bool *is_intact, struct esdb_error *err);

#endif
