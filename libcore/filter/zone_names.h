/* zone_names.h: the names and the well-known abbreviations of time zones. */
#ifndef ES_FILTER_ZONE_NAMES_H
#define ES_FILTER_ZONE_NAMES_H

#include "libcore/esdb.h"

bool es_zone_is_abbreviation(struct esdb_text word);

/* Returns the word as a static string if it is such an abbreviation, and none of its meanings is that many seconds ahead of
 * UTC. Otherwise NULL. */
const char *es_zone_contradicting(struct esdb_text word, int64_t offset);

/* The same for a name that is certainly that of a zone. If it is no such abbreviation, the result is "a named zone", unless it is
 * the place of the local one. */
const char *es_zone_unconfirmed(struct esdb_text name, int64_t offset);

/* Returns whether the text begins with the name of a zone, such as Europe/Berlin, that is not the name of the local one. */
bool es_begins_with_other_place(struct esdb_text text);

#endif
