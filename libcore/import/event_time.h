/* event_time.h: parses the times of events: epoch_us, and `time` of CloudEvents. */
#ifndef ES_IMPORT_EVENT_TIME_H
#define ES_IMPORT_EVENT_TIME_H

#include "libcore/base/printed_time.h"

#define ES_EVENT_TIME_ROOM 200u

/* Parses ISO 8601 with date, time and zone: "2025-11-23T15:04:05.123456Z". False: `wrong` is the text that follows the
 * field's name in a message. The second function is for a time that is not kept, which may be of any year. */
bool es_event_time(struct esdb_text text, uint64_t *epoch_us, char wrong[ES_EVENT_TIME_ROOM]);
bool es_event_time_check(struct esdb_text text, char wrong[ES_EVENT_TIME_ROOM]);

/* Finds the time of the store's newest event. False: there is none, or it cannot be read, which an append reports. */
bool es_newest_time(esdb *db, uint64_t *epoch_us);

/* The message for es_event_time_is_ahead(). */
#define ES_EVENT_TIME_AHEAD "is more than a day ahead of the clock (a number counts microseconds since 1970)"

#endif
