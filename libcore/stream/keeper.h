/* keeper.h: tells the records of erasures and permanent deletions which saved states to keep (query/kept_states.h).
 *
 * One erasure reaches its events in many ways: in the log, in archives, and through their copies. So whoever runs it sets
 * db->keeper for that time, and each record asks there before it is written. */
#ifndef ES_STREAM_KEEPER_H
#define ES_STREAM_KEEPER_H

#include "libcore/base/buffer.h"
#include "libcore/query/erased_event.h"

struct es_keeper {
    /* Writes the list as JSON to the empty buffer `out`, or nothing. event == NULL: the whole stream goes. */
    int (*list)(void *context, struct esdb_text stream, const struct es_erased_event *event, struct es_buffer *out,
                struct esdb_error *err);
    void *context;
};

#endif
