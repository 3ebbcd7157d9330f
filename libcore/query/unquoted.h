/* unquoted.h: reading on behalf of somebody who may not see the events, such as to count a subscription's lag. */
#ifndef ES_QUERY_UNQUOTED_H
#define ES_QUERY_UNQUOTED_H

#include "libcore/esdb.h"

/* As esdb_cursor_next(), but the text of ESDB_ESELECT and ESDB_EINVALID has only the position: the messages of jq quote the
 * event. *why is cleared first. */
int es_cursor_next_unquoted(esdb_cursor *c, struct esdb_event *out, struct esdb_error *why);

#endif
