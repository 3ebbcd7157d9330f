/* healed_segments.h: a handle that has met damage keeps the damaged file open, and indexes that list the damage. */
#ifndef ES_INDEX_HEALED_SEGMENTS_H
#define ES_INDEX_HEALED_SEGMENTS_H

#include "libcore/files/handle.h"

/* Closes what healing may have outdated, if this process has met damage in a replicated store. No segment may be
 * borrowed. */
void es_close_healed(esdb *db);

#endif
