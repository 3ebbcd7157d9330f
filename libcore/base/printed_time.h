/* printed_time.h: reads times as programs and spreadsheets print them. */
#ifndef ES_BASE_PRINTED_TIME_H
#define ES_BASE_PRINTED_TIME_H

#include "libcore/esdb.h"

#define ES_EVENT_TIME_LIKE "must be like 2025-11-23T15:04:05.123456Z (RFC 3339)"
#define ES_EVENT_TIME_EARLY "is not after the start of 1970, where the times of events begin"

/* Parses the forms that esdb-import(7) lists under TIMES. `from`: the path or template that gave the text. False: `wrong`, of
 * at least 100 bytes, is a whole message, with the template that would read the text if there is one. */
bool es_printed_time(struct esdb_text text, struct esdb_text from, uint64_t *epoch_us, char *wrong, size_t room);

/* Returns whether the time is so far ahead of this host's clock that it must be a mistake. Times never decrease with
 * the position, so every later event would get it, too. */
bool es_event_time_is_ahead(uint64_t epoch_us);

#endif
