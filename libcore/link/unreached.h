/* unreached.h: what links and subscriptions lose when events are deleted or truncated by hand. */
#ifndef ES_LINK_UNREACHED_H
#define ES_LINK_UNREACHED_H

#include "libcore/esdb.h"

/* Returns the lowest version that is neither deleted nor truncated; 0 also if that is unknown. */
uint64_t es_first_visible(esdb *db, struct esdb_text stream);

/* Call it after a truncation, or a deletion that is not permanent; `first` is what es_first_visible() returned before. Warns of
 * each link and subscription that had yet to process one of the events. */
void es_warn_of_unreached(esdb *db, struct esdb_text stream, uint64_t first);

#endif
