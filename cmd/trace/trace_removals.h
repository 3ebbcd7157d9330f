/* trace_removals.h: nothing records which ids removed events had. A trace probably lacks some if one of its own streams has lost
 * events. It fails if those are archived, since it cannot read archives. If they were destroyed, that is a warning for a person
 * and for --strict. Removals from other streams, such as logs, only get a hint.
 *
 * The events of a correlation lie close together. So destroyed events only count for it if it has the oldest remaining event of a
 * stream, or if they precede it by no more than its duration plus an hour. */
#ifndef CMD_TRACE_REMOVALS_H
#define CMD_TRACE_REMOVALS_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

struct cmd_trace_removals {
    esdb *db;                   /* borrowed */
    struct esdb_query range;    /* where further events of the trace could be; the caller may narrow it */
    bool is_correlation;        /* set by the caller */
    bool is_at_border;          /* an event of the trace directly follows removed ones */
    uint64_t first_us, last_us; /* of the trace's events */
    bool is_wanted;             /* the store has removed events that could cause a failure or a message */
    void *names;                /* of the trace's streams, as a tree of tsearch(); owned */
    struct es_buffer streams;   /* the same as struct esdb_text */
};

void cmd_trace_removals_begin(struct cmd_trace_removals *r, esdb *db);
void cmd_trace_removals_add(struct cmd_trace_removals *r, struct esdb_text stream, uint64_t version, uint64_t epoch_us);

/* Gives the failure, the warning or the hint, and releases the memory. Returns an exit status. */
int cmd_trace_removals_end(struct cmd_trace_removals *r);

#endif
