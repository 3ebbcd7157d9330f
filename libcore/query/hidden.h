/* hidden.h: flags of struct esdb_query, and of struct esdb_lookup, that are not public. */
#ifndef ES_QUERY_HIDDEN_H
#define ES_QUERY_HIDDEN_H

#include "libcore/esdb.h"

/* Also gives events that were deleted, truncated or erased, and stale copies, as long as the log has them.
 * Archives then leave out the events of another history. */
#define ES_WITH_HIDDEN (1u << 31)

/* Begins a query that reads events of this cursor again, in the same form. It borrows from the cursor, which may be NULL. */
void es_cursor_query_again(const esdb_cursor *c, struct esdb_query *q);

/* Returns whether it has ESDB_WITH_ERASURES. Otherwise, an event with the type of a notice is an ordinary one. */
bool es_cursor_gives_notices(const esdb_cursor *c);

/* Returns the salt of the event that was just returned, valid as long as that. Not with `select`, upcasting or threads. */
const unsigned char *es_cursor_salt(const esdb_cursor *c);

/* No ESDB_EINCOMPLETE when retention overtakes a scan: for readers that use only some of the streams they select. */
#define ES_MAY_SKIP (1u << 30)

/* ESDB_ESELECT for each event on which `select` fails. */
#define ES_REPORTS_SELECT (1u << 29)

/* No warning of lines that --parse does not match, nor of appended events that have the type of a notice. For cursors that
 * deliver nothing, or nothing new. */
#define ES_OMITS_SILENTLY (1u << 28)

/* As a follower does, the cursor ends with ESDB_ECORRUPT before an event that an unreadable part of the log may have deleted. */
#define ES_STOPS_BEFORE_DOUBT (1u << 27)

/* No failure for a mistake in the filters (mistakes.h): the caller looks for them itself, or did when it recorded them. */
#define ES_ALLOWS_MISTAKES (1u << 26)

/* It does not matter which events fill the limit, so the log may spare a cursor its archives. */
#define ES_ONLY_COUNTS (1u << 25)

/* Returns `checked` of esdb_cursor_bookmark(), for checkpoints in the log. It also holds for lower positions, down to
 * the one at which the cursor began. */
uint64_t es_cursor_checked(const esdb_cursor *c);

#endif
