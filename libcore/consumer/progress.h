/* progress.h: saves all that a consumer has settled, even if its answers came out of order.
 *
 * The checkpoint stays before the first event without an answer, and a record (subscription/recorded_answers.h) names the settled
 * events after it. An event counts as settled only if it was read and no longer waits, or if the earlier record says so.
 * Functions that return int: 0, or a code with the cause in `c.err`. */
#ifndef ES_CONSUMER_PROGRESS_H
#define ES_CONSUMER_PROGRESS_H

#include "libcore/consumer/pull.h"

/* Makes the answers so far durable with one append, and goes on. Not for partitions and groups. */
int es_progress_save(struct esdb_consumer *t);

/* Call when it takes no more events: saves the checkpoint, and then the record. A partition or a member of a group has no record,
 * and warns of the events that will come again. */
int es_progress_save_last(struct esdb_consumer *t);

/* Call before closing, once nothing renews the lease any more. Releases that, and repeats the record if a state was written after
 * it, so that it outlasts a scavenge. After a failure, the record that is there still counts until then. */
void es_progress_seal(struct esdb_consumer *t);

#endif
