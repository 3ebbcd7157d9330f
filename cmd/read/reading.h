/* reading.h: the events that esdb-read answers with, in the order that was asked for.
 *
 * In the order of positions, they come straight from the cursor. In that of logged times, any event may be the first, so all of
 * them pass through a timeline. If context is wanted, it is added after that, so a limit counts only matches. */
#ifndef CMD_READ_READING_H
#define CMD_READ_READING_H

#include "cmd/read/context.h"

struct cmd_arrangement {
    struct cmd_order
        order; /* only by time does it apply to the query, which must then read forwards and have no limit */
    bool has_context;
    struct cmd_context_request context;
};

struct cmd_reading {
    esdb_cursor *cursor;
    struct cmd_timeline by_time;
    enum {
        CMD_PASSING,
        CMD_COLLECTING,
        CMD_GIVING
    } matches;                   /* straight from the cursor; or into `by_time`, then out of it */
    uint64_t collected;          /* including those that the limit of the order leaves out */
    struct cmd_context *context; /* owned; NULL: none is wanted */
    uint64_t passed_to_context;
    bool has_passed_all;
};

/* All arguments are borrowed. Close *r even after a failure. */
int cmd_reading_open(struct cmd_reading *r, esdb *db, const struct esdb_query *q, const struct cmd_arrangement *how,
                     struct esdb_error *err);
void cmd_reading_close(struct cmd_reading *r);

/* Returns whether events come only after the cursor has ended. */
static inline bool cmd_reading_holds_back(const struct cmd_reading *r) {
    return r->matches != CMD_PASSING || r->context;
}

/* Like esdb_cursor_next(). While it holds events back, it returns ESDB_PAUSED now and then. */
int cmd_reading_next(struct cmd_reading *r, struct esdb_event *out, struct esdb_error *err);

#endif
