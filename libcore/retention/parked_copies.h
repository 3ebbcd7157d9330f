/* parked_copies.h: the record of a parked copy goes with that copy (query/copies.c), unlike that of any other event. */
#ifndef ES_RETENTION_PARKED_COPIES_H
#define ES_RETENTION_PARKED_COPIES_H

#include "libcore/esdb.h"

/* Warns of each subscription that loses parked events by this plan. Call it before the plan is applied. */
void es_warn_of_parked_copies(esdb *db, const esdb_plan *p);

/* The same before the stream of a link is deleted. */
void es_warn_of_all_parked_copies(esdb *db, struct esdb_text link);

#endif
