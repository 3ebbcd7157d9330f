/* erase_inherited.h: lets a restored store continue the unfinished erasures of the store that it replaces.
 *
 * The backup may have the very archive that such an erasure has missed, or still have its events in the log. */
#ifndef ES_RETENTION_ERASE_INHERITED_H
#define ES_RETENTION_ERASE_INHERITED_H

#include "libcore/esdb.h"

/* Erases their events from the log of `to`, adds their number to *count, and records there that all archives are yet to be
 * searched. Sets *changed if `to` must be compacted, which searches its own. Warns of the erasures that must be repeated. */
int es_unfinished_erasures_take(esdb *from, esdb *to, uint64_t *count, bool *changed, struct esdb_error *err);

#endif
