/* spans.h: telemetry (esdb/telemetry.h) inside the library. Every op and key that is used belongs in the tables of
 * docs/operating/observing.md, which a test compares with the lines. Never pass event data, metadata, error texts or arguments. */
#ifndef ES_OBSERVE_SPANS_H
#define ES_OBSERVE_SPANS_H

#include "libcore/esdb.h"

#define ES_COUNT(key, n) {(key), (uint64_t)(n), NULL}
#define ES_WORD(key, text) {(key), 0, (text)}

/* The variable that passes a span's id to child processes. */
#define ES_PARENT_VARIABLE "ESDB_TRACE_PARENT"
#define ES_SPAN_ID_ROOM 17
void es_span_id_text(uint64_t id, char out[ES_SPAN_ID_ROOM]);

/* Like esdb_span_end() for a process, which has failed unless its exit status is 0. */
void es_span_exited(struct esdb_span *s, int status, const struct esdb_field *fields);

#endif
