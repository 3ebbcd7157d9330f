/* jq_search.h: gives the data of events to the searches of -E (native/search.h), which run in the helper. */
#ifndef ES_FILTER_LIBJQ_JQ_SEARCH_H
#define ES_FILTER_LIBJQ_JQ_SEARCH_H

#include "libcore/filter/libjq/jq_child.h"

/* Starts a helper that runs only the searches of a condition. The time limit is for a batch. Otherwise like es_jq_open(). */
int es_jq_search_open(struct esdb_text condition, uint32_t timeout_ms, struct es_jq **out, struct esdb_error *err);

/* Ends a line with the data of an event. If nothing precedes it in that line, the searches alone decide. */
void es_jq_search_put(struct es_buffer *lines, const struct esdb_event *e);

#endif
