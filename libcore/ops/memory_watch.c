/* memory_watch.c: see memory_watch.h. */
#include "libcore/ops/memory_watch.h"

#include "libcore/observe/pressure_level.h"

int es_memory_watch_every(const struct esdb_memory_settings *s, uint64_t interval_ms, struct esdb_error *err) {
    return es_pressure_watch(s, interval_ms ? interval_ms : ES_PRESSURE_LOOK_MS, err);
}
