/* zone_names.h: the well-known abbreviations of time zones. */
#ifndef ES_FILTER_ZONE_NAMES_H
#define ES_FILTER_ZONE_NAMES_H

#include "libcore/esdb.h"

/* Returns the word as a static string if it is such an abbreviation, and none of its meanings is that many seconds ahead of
 * UTC. Otherwise NULL. */
const char *es_zone_contradicting(struct esdb_text word, int64_t offset);

#endif
