/* hidden.h: flags of struct esdb_query, and of struct esdb_lookup, that the library alone sets. */
#ifndef ES_QUERY_HIDDEN_H
#define ES_QUERY_HIDDEN_H

#include "libcore/esdb.h"

/* Also gives events that were deleted, truncated or erased, and stale copies, as long as the log has them. For streams
 * by name, or forwards. Archives then leave out the events of another history. */
#define ES_WITH_HIDDEN (1u << 31)

/* Returns the flags for a cursor that reads an event of this one again. */
unsigned es_cursor_flags_again(const esdb_cursor *c);

/* Returns the salt of the event that was just returned, valid as long as that. Not with `select`, upcasting or threads. */
const unsigned char *es_cursor_salt(const esdb_cursor *c);

/* No ESDB_EINCOMPLETE when retention overtakes a scan: for readers that use only some of the streams they select. */
#define ES_MAY_SKIP (1u << 30)

/* ESDB_ESELECT for each event on which `select` fails. */
#define ES_REPORTS_SELECT (1u << 29)

/* With ESDB_WITH_ERASURES: no warning of appended events that have the type of a notice. For cursors that deliver nothing. */
#define ES_OMITS_SILENTLY (1u << 28)

/* Returns `checked` of esdb_cursor_bookmark(), for checkpoints in the log. It also holds for lower positions, down to
 * the one at which the cursor began. */
uint64_t es_cursor_checked(const esdb_cursor *c);

#endif
