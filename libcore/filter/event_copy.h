/* event_copy.h: keeps an event after its cursor has moved on. */
#ifndef ES_FILTER_EVENT_COPY_H
#define ES_FILTER_EVENT_COPY_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

/* Adds a copy of an event and its texts to a buffer. The second finds the event there, and returns its end. */
void es_event_save(const struct esdb_event *e, struct es_buffer *b);
const char *es_event_restore(const char *at, struct esdb_event *out);

/* For whoever stores the texts in another way. The first lists them, and returns what kind of data the event has. The second gives
 * both back to an event, and leaves its numbers alone. */
#define ES_EVENT_TEXTS 7
uint8_t es_event_split(const struct esdb_event *e, struct esdb_text texts[ES_EVENT_TEXTS]);
void es_event_join(const struct esdb_text texts[ES_EVENT_TEXTS], uint8_t kind, struct esdb_event *out);

#endif
