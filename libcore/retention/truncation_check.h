/* truncation_check.h: a truncation by hand takes no events from a saved state, or from a reader that is not running, unless the
 * user says so. A running reader is ahead of its checkpoint, and may itself be truncating what it has handled, so it needs
 * only the events that are parked or on record as failing, other than the last one that is to go. */
#ifndef ES_RETENTION_TRUNCATION_CHECK_H
#define ES_RETENTION_TRUNCATION_CHECK_H

#include "libcore/esdb.h"

/* ESDB_ENEEDED: somebody needs versions below `before`, or that is unknown. `consent` may be NULL. */
int es_truncation_check(esdb *db, struct esdb_text stream, uint64_t before, const struct esdb_consent *consent,
                        struct esdb_error *err);

#endif
