/* kept_states.h: the saved states that outlast an erasure or a permanent deletion. FORMAT.md, "Kept states".
 *
 * The member "kept" of such a record names the states, and the copies of each from which its reader goes on. Those are judged as if the
 * record did not exist. Earlier copies are not, since they may hold what the user has since removed from the state. */
#ifndef ES_QUERY_KEPT_STATES_H
#define ES_QUERY_KEPT_STATES_H

#include "format/system_streams.h"
#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

#define ES_KEPT_KEY "kept"

/* A projection, or the snapshots of one kind in one stream. */
struct es_saved_state {
    struct esdb_text stream; /* len 0: it is a projection */
    struct esdb_text name; /* of the projection, or the member "fold" of the snapshots as JSON; len 0: they have none */
    bool is_aggregate;
};

/* Returns the kind of a snapshot. The name points into its metadata. */
struct es_saved_state es_state_of_snapshot(struct esdb_text stream, struct esdb_text metadata);

/* Copies of a state. A snapshot is known by its version in "$snapshot:STREAM", and the state of a projection by its `position`. */
struct es_kept_copies {
    uint64_t records[2]; /* snapshots; one that has corrected the state is of another kind */
    size_t record_count;
    uint64_t since; /* and all copies from this one on */
};

/* Returns the list of a tombstone, as JSON that points into the event. len 0: it keeps no state. */
struct esdb_text es_kept_states_of(const struct esdb_event *record);

bool es_kept_states_include(struct esdb_text list, struct es_saved_state state);
bool es_kept_states_include_copy(struct esdb_text list, struct es_saved_state state, uint64_t copy);

/* Write and read one element of a list. The state points into it or into `room`. False: it names none. */
void es_kept_state_put(struct es_saved_state state, const struct es_kept_copies *copies, struct es_buffer *out);
bool es_kept_state_read(struct esdb_text element, char room[FMT_NAME_ROOM], struct es_saved_state *out);

#endif
