/* lost_selectors.h: a checkpoint of a subscription or projection refers to the earlier record that has its selector. Compaction
 * restates that record and removes the old one, so a store that is restored to a point before the restatement may have only the
 * checkpoint. It then gets the next record of the backup, with the position of its own checkpoint. */
#ifndef ES_BACKUP_LOST_SELECTORS_H
#define ES_BACKUP_LOST_SELECTORS_H

#include "libcore/esdb.h"

/* Names and counts in *losses those subscriptions whose next record is no mere restatement. */
int es_lost_selectors_restate(esdb *from, esdb *to, uint64_t *losses, struct esdb_error *err);

#endif
