/* header_repair.h: restores damaged segment headers. A header holds no event, but without it none of the segment's
 * events can be read. FORMAT.md section 11. */
#ifndef ES_FILES_HEADER_REPAIR_H
#define ES_FILES_HEADER_REPAIR_H

#include "libcore/files/handle.h"

/* Restores every damaged header whose contents can be proven, and reports each (esdb_on_notice). Other segments stay as
 * they are. Append and sync lock held; no segment may be borrowed. */
int es_repair_headers(esdb *db, struct esdb_error *err);

#endif
