/* pressure_level.h: the decisions of esdb/pressure.h, without measuring. */
#ifndef ES_OBSERVE_PRESSURE_LEVEL_H
#define ES_OBSERVE_PRESSURE_LEVEL_H

#include "libcore/esdb.h"

#define ES_PRESSURE_LOOK_MS 1000u /* between two measurements, unless es_pressure_watch() says otherwise */
#define ES_PRESSURE_NAP_MS 100    /* of work that waits, before it asks again */

/* Returns the level for a measurement, given the level before it. */
enum esdb_memory_level es_pressure_level(const struct esdb_memory_settings *s, const struct esdb_memory *m,
                                         enum esdb_memory_level before);

/* Returns whether work waits when the level has been critical for that long. It gets a turn now and then: a store that is
 * always critical must still deliver its events and erase what it has to. */
bool es_pressure_defers(const struct esdb_memory_settings *s, uint64_t critical_ms);

/* esdb_memory_watch() with the time between two measurements. s NULL turns watching off. After success, the strings of
 * earlier settings are no longer used; after an error, those settings stay in effect. */
int es_pressure_watch(const struct esdb_memory_settings *s, uint64_t interval_ms, struct esdb_error *err);

/* Returns whether the last measurement is at most ten seconds old and found the normal level. A measurement takes two dozen system
 * calls, so followers that have caught up make do with this. */
bool es_pressure_was_low_lately(void);

/* Sleeps while esdb_memory_defers(), after a notice. */
void es_pressure_wait(void);

#endif
