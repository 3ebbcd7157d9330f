/* trace_removals.h: nothing records which ids removed events had. A trace probably lacks some if one of its own streams has lost
 * events, so that is a warning for a person and for --strict. Removals from other streams, such as logs, only get a hint. */
#ifndef CMD_TRACE_REMOVALS_H
#define CMD_TRACE_REMOVALS_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

struct cmd_trace_removals {
    struct esdb_query range;  /* where further events of the trace could be; the caller may narrow it */
    bool is_wanted;           /* the store has lost events, and somebody would hear of it */
    void *names;              /* of the trace's streams, as a tree of tsearch(); owned */
    struct es_buffer streams; /* the same as struct esdb_text */
};

void cmd_trace_removals_begin(struct cmd_trace_removals *r, esdb *db);
void cmd_trace_removals_add(struct cmd_trace_removals *r, struct esdb_text stream);

/* Gives the warning or the hint, and releases the memory. */
void cmd_trace_removals_end(struct cmd_trace_removals *r, esdb *db);

#endif
