/* link_copier.h: runs one link. History and live events come from the same cursor.
 *
 *   cursor --> batches, evaluated natively or in libjq --> frame: copies, skipped events, checkpoint --> esdb_append
 *
 * After an error a copier can only be closed. A new one continues at the stored checkpoint, which is right even if it
 * is unknown whether the last frame was written. */
#ifndef ES_LINK_COPIER_H
#define ES_LINK_COPIER_H

#include "libcore/link/link_watch.h"

struct es_link_copier;

/* Claims a started link with a checkpoint that names this process; the caller holds its lock byte. `l` and `watch` are
 * borrowed, and l->checkpoint follows what is saved. node and lease_ms: 0 if the store is not replicated.
 * ESDB_ECONFLICT, here and below: the link was changed, or another runner has written. */
int es_link_copier_open(esdb_link *l, struct es_link_watch *watch, uint64_t node, uint64_t lease_ms,
                        struct es_link_copier **out, struct esdb_error *err);
void es_link_copier_close(struct es_link_copier *c); /* NULL is allowed */

/* Processes a limited number of events, so that other links get their turn, and saves what is due. Call it at least
 * four times per lease. */
int es_link_copier_step(struct es_link_copier *c, struct esdb_error *err);

/* Returns the position before which everything was processed. */
uint64_t es_link_copier_position(const struct es_link_copier *c);

/* Saves the progress that was not due yet, and gives up the lease. */
int es_link_copier_finish(struct es_link_copier *c, struct esdb_error *err);

#endif
