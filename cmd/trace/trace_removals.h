/* trace_removals.h: what a trace lacks, since it reads only the log. It fails if one of its own streams has archived events, or if
 * archives have an event that belongs to it. Archives of other streams that are out of reach only fail a trace without events.
 *
 * Nothing records which ids destroyed events had. A trace probably lacks some if one of its own streams has lost events, which is
 * a warning for a person and for --strict. Removals from other streams, such as logs, only get a hint.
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
    struct esdb_where key;      /* set by the caller: what the metadata of those events would have, */
    const esdb_trace *graph;    /* or else: they would be effects of its nodes; borrowed */
    bool is_correlation;        /* set by the caller */
    bool is_at_border;          /* an event of the trace directly follows removed ones */
    uint64_t first_us, last_us; /* of the trace's events */
    bool is_wanted;             /* the store has removed events that could cause a failure or a message */
    void *names;                /* of the trace's streams, as a tree of tsearch(); owned */
    struct es_buffer streams;   /* the same as struct esdb_text */
};

void cmd_trace_removals_begin(struct cmd_trace_removals *r, esdb *db, unsigned flags); /* ESDB_WITH_SYSTEM counts */
void cmd_trace_removals_add(struct cmd_trace_removals *r, struct esdb_text stream, uint64_t version, uint64_t epoch_us);

/* Gives the failure, the warning or the hint, and releases the memory. Returns an exit status. */
int cmd_trace_removals_end(struct cmd_trace_removals *r);

/* For a cause that is not in the log. Returns false if it never was, like the id of a command, or if the user accepts its loss. */
bool cmd_trace_may_lack_cause(esdb *db, struct esdb_text id, uint64_t effect_position);

/* For an id that is not in the log. Returns 0 if no archived event has it either, or else an exit status after a message. */
int cmd_trace_refuse_archived_id(esdb *db, unsigned flags, const char *id);

#endif
