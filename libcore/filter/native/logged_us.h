/* logged_us.h: the field .logged_us, the time that --log-time has found for an event.
 *
 * struct esdb_event cannot grow, so each thread remembers the time of the one event that it is working on. The filter notes
 * it. Whoever keeps an event for later, or hands it to another thread, keeps the time too, and notes it again. */
#ifndef ES_FILTER_NATIVE_LOGGED_US_H
#define ES_FILTER_NATIVE_LOGGED_US_H

#include "libcore/esdb.h"

/* 0 means that the event has no such time. That leaves the note of another event alone, such as that of an outer cursor. */
void es_logged_us_note(const struct esdb_event *e, uint64_t logged_us);
uint64_t es_logged_us(const struct esdb_event *e);

#endif
