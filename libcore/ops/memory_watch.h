/* memory_watch.h: esdb_memory_watch() for tools, whose settings have an interval and can change. */
#ifndef ES_OPS_MEMORY_WATCH_H
#define ES_OPS_MEMORY_WATCH_H

#include "libcore/esdb.h"

/* interval_ms 0: the default. s NULL turns watching off. After success, the strings of earlier settings are no longer
 * used; after an error, those settings stay in effect. */
int es_memory_watch_every(const struct esdb_memory_settings *s, uint64_t interval_ms, struct esdb_error *err);

#endif
