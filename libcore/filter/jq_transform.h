/* jq_transform.h: esdb_jq for a caller that prints: the output for one event, without the copies of esdb_jq_take(). */
#ifndef ES_FILTER_JQ_TRANSFORM_H
#define ES_FILTER_JQ_TRANSFORM_H

#include "libcore/esdb.h"
#include "libcore/filter/jq_native.h"

/* Returns whether the program has a native form. */
bool es_jq_is_native(const esdb_jq *jq);

/* Returns whether no event that was put is still to be processed. */
bool es_jq_is_idle(const esdb_jq *jq);

/* Returns the lines that a native program outputs for an event, in `room`. Absent: the event needs esdb_jq_put(). Any
 * thread may call it at any time. */
struct esdb_text es_jq_at_once(esdb_jq *jq, const struct esdb_event *e, char *room, size_t size);

/* An event on which the program has failed. The texts are valid until the next call with the handle. */
struct es_jq_failed_event {
    struct esdb_event event; /* without data and metadata */
    struct esdb_text reason; /* jq's message */
    bool has_output;         /* from before the failure */
};

/* Makes the handle keep such events until they are dropped; esdb_jq_without_output() then leaves them out. Call it before
 * the first event is put. */
void es_jq_keep_failed(esdb_jq *jq);
bool es_jq_oldest_failed(const esdb_jq *jq, struct es_jq_failed_event *out); /* false: there is none */
void es_jq_drop_oldest_failed(esdb_jq *jq);

/* Ends the helpers. Afterwards only es_jq_at_once() and esdb_jq_close() may be called. */
void es_jq_stop(esdb_jq *jq);

#endif
