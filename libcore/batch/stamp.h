/* stamp.h: sets one member in the metadata of all events of a batch, whatever they had under that name. */
#ifndef ES_BATCH_STAMP_H
#define ES_BATCH_STAMP_H

#include "libcore/esdb.h"

#define ES_STAMP_NEEDS_OBJECT "metadata must be an object, because the server stamps events"

/* Returns whether metadata is absent, null or an object. It is JSON without white space. */
bool es_can_stamp(struct esdb_text metadata);

/* Makes `key`, with the string `value`, the last member. Earlier members of that name are removed, in any case of letters, since
 * some readers ignore that; so stamping again changes nothing. Events of system streams are left alone.
 * After an error the batch is unchanged. ESDB_EINVALID: see es_can_stamp(). ESDB_EUSAGE: an event or the frame would be too large. */
int es_batch_stamp(esdb_batch *b, const char *key, const char *value, struct esdb_error *err);

#endif
