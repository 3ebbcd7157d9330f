/* kept_states.h: the saved states that outlast an erasure or a permanent deletion. FORMAT.md, "Kept states".
 *
 * A state that the member "kept" of such a record names is judged as if the record did not exist. */
#ifndef ES_QUERY_KEPT_STATES_H
#define ES_QUERY_KEPT_STATES_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

#define ES_KEPT_KEY "kept"

/* A projection, or the snapshots of one kind in one stream. */
struct es_saved_state {
    struct esdb_text stream; /* len 0: it is a projection */
    struct esdb_text name; /* of the projection, or the member "fold" of the snapshots as JSON; len 0: they have none */
};

/* Returns the list of a tombstone, as JSON that points into the event. len 0: it keeps no state. */
struct esdb_text es_kept_states_of(const struct esdb_event *record);

bool es_kept_states_include(struct esdb_text list, struct es_saved_state state);

/* Writes one element of a list. */
void es_kept_state_put(struct es_saved_state state, struct es_buffer *out);

#endif
