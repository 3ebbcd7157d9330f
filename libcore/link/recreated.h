/* recreated.h: a link that takes the name of a deleted one names the sources that neither link copies, the readers that will
 * get its sources a second time or have lost copies, and those that have saved a selection which the name no longer stands for. */
#ifndef ES_LINK_RECREATED_H
#define ES_LINK_RECREATED_H

#include "libcore/esdb.h"

/* Returns whether the new link may copy an event that an earlier one of its name has copied. */
bool es_link_may_copy_again(const esdb_link *earlier, const struct esdb_link_definition *d);

/* Returns the position from which the earlier link may have had sources left that the new one passes over, or else d->start. */
uint64_t es_link_first_left_out(const esdb_link *earlier, const struct esdb_link_definition *d);

/* Returns 0 if copies that `selection` may select, at or after the position `from`, were deleted with their link; ESDB_END if none
 * were; or an error. *source: none of their sources is before this position. */
int es_link_find_deleted_copy(const esdb_link *l, const struct esdb_query *selection, uint64_t from, uint64_t *source,
                              struct esdb_error *err);

/* Returns whether the link begins with that source, as es_warn_of_recreated_link() advises. The reader then gets each event once. */
bool es_link_begins_with(const esdb_link *l, uint64_t source);

/* Call it after a creation. `earlier` is what es_link_load() gave just before, and `selector` is d->selection as JSON. */
void es_warn_of_recreated_link(const esdb_link *earlier, const struct esdb_link_definition *d,
                               struct esdb_text selector);

#endif
