/* undelete.h: brings back a deleted stream, and names the readers that are past its events. */
#ifndef ES_LINK_UNDELETE_H
#define ES_LINK_UNDELETE_H

#include "libcore/esdb.h"

/* Returns the position at which the stream was last deleted; 0: never, or that is unknown. */
uint64_t es_last_deletion(esdb *db, struct esdb_text stream);

/* Undeletes the stream if it is as expected: see esdb_batch_expect(). */
int es_stream_undelete_if(esdb *db, struct esdb_text stream_id, int64_t expected, struct esdb_receipt *out,
                          struct esdb_error *err);

#endif
