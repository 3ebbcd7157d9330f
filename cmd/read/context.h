/* context.h: -A, -B and -C, which add to each match its neighbours in its stream.
 *
 * An event is context if it is no match, and its version is at most `before` below or `after` above that of a match in the same stream.
 * It is read with ordinary cursors, so what no reader may see leaves a gap. Matches that are near each other form a batch, for which
 * one cursor reads one range of versions. The work therefore grows with the matches, not with the streams. */
#ifndef CMD_READ_CONTEXT_H
#define CMD_READ_CONTEXT_H

#include "cmd/read/timeline.h"

struct cmd_context_request {
    uint64_t before, after;   /* each at most UINT32_MAX */
    struct esdb_query around; /* reads a stream without filters, once it is given the name */
};

/* Returns that query for the query of the matches. Its texts last as long as the process. */
struct esdb_query cmd_context_query(const struct esdb_query *q);

struct cmd_context;

/* The result has the order that is given, but no limit. `request` is borrowed. `has_archives`: the matches may be archived.
 * These functions return 0 or a code. */
int cmd_context_open(const struct cmd_context_request *request, esdb *db, bool has_archives, struct cmd_order order,
                     struct cmd_context **out, struct esdb_error *err);
void cmd_context_close(struct cmd_context *c); /* NULL is allowed */

/* Copies a match. A notice of an erasure is only passed on: it has no neighbours. */
int cmd_context_add(struct cmd_context *c, const struct esdb_event *e, bool is_notice, struct esdb_error *err);

/* After the last match: gives the matches and their context, like esdb_cursor_next(). The first call reads all context. */
int cmd_context_next(struct cmd_context *c, struct esdb_event *out, struct esdb_error *err);

/* About the event that was just given: whether it is context, and whether it is no neighbour of the one before it. */
bool cmd_context_gave_context(const struct cmd_context *c);
bool cmd_context_gave_gap(const struct cmd_context *c);

#endif
