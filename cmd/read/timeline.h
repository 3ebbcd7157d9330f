/* timeline.h: takes events in any order, and gives them back by logged time or by position, in a fixed amount of memory.
 *
 * Of two events with the same time, the one with the lower position is the earlier. So a trace stays behind its line. */
#ifndef CMD_READ_TIMELINE_H
#define CMD_READ_TIMELINE_H

#include "libcore/base/sorter.h"

struct cmd_order {
    bool by_time; /* otherwise by position */
    bool reverse;
    uint64_t limit;    /* only so many of the first events are kept; at least 1 */
    bool needs_no_ids; /* events lose them, which saves a tenth of the room for the lines of a log */
};

#define CMD_TIMELINE_STREAMS 64u

struct cmd_last_line {
    uint64_t stream; /* the checksum of its name */
    uint64_t position, time_us;
};

/* All zero: it can only be released. */
struct cmd_timeline {
    struct cmd_order order;
    struct es_sorter *sorter; /* owned */
    bool has_given;           /* the sorter's first event was given, and may still be in use */
    bool is_context;          /* it was added as such */
    struct cmd_last_line last_lines[CMD_TIMELINE_STREAMS]; /* that were added, by the checksum of their stream */
};

/* `purpose` and `advice` are as in struct es_sorter_options. These functions return 0 or -errno. */
int cmd_timeline_init(struct cmd_timeline *t, struct cmd_order order, const char *purpose, const char *advice,
                      struct esdb_error *err);
void cmd_timeline_release(struct cmd_timeline *t);

/* Copies an event, with the logged time that is noted for it (logged_us.h). Without one, it stands at the time of its append. */
int cmd_timeline_add(struct cmd_timeline *t, const struct esdb_event *e, bool is_context, struct esdb_error *err);

/* Call once, after the last event. A lack of room shows here at the latest. */
int cmd_timeline_finish(struct cmd_timeline *t, struct esdb_error *err);

/* Gives the next event, which is valid until the next call, and notes its logged time again. ESDB_END: there is none. */
int cmd_timeline_next(struct cmd_timeline *t, struct esdb_event *out, struct esdb_error *err);

#endif
