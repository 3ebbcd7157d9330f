/* preparer.h: work on single events that threads do ahead of a cursor, such as parsing them. */
#ifndef ES_QUERY_PREPARER_H
#define ES_QUERY_PREPARER_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

struct es_preparer {
    /* Adds its result to `out`, or nothing. It has no other effect, since the cursor may withhold the event after all.
     * `state` belongs to the calling thread, and is zero at first. NULL: events need no preparation. */
    void (*prepare)(const void *context, void *state, const struct esdb_event *e, struct es_buffer *out);
    const void *context;
    size_t state_size;
    /* Adds what was just prepared to a summary (chunk.h), which is empty at first. False: the event must be taken alone.
     * NULL: there are no summaries. */
    bool (*summarize)(void *state, struct esdb_text prepared, struct es_buffer *summary);
};

#endif
