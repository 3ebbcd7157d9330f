/* recreated.h: a link that takes the name of a deleted one names the readers that will get its sources a second time, and those
 * that have saved a selection which the name no longer stands for. */
#ifndef ES_LINK_RECREATED_H
#define ES_LINK_RECREATED_H

#include "libcore/esdb.h"

/* Returns whether the new link may copy an event that an earlier one of its name has copied. */
bool es_link_may_copy_again(const esdb_link *earlier, const struct esdb_link_definition *d);

/* Call it after a creation. `earlier` is what es_link_load() gave just before, and `selector` is d->selection as JSON. */
void es_warn_of_recreated_link(const esdb_link *earlier, const struct esdb_link_definition *d,
                               struct esdb_text selector);

#endif
