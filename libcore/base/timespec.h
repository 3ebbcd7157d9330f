/* timespec.h: what esdb_time_parse() does not tell about a time. */
#ifndef ES_BASE_TIMESPEC_H
#define ES_BASE_TIMESPEC_H

#include <stdbool.h>
#include <stdint.h>

/* Returns whether the text is a local time that a change of the clocks repeats or skips. *epoch_us is then what it is taken for. */
bool es_time_is_unclear(const char *text, uint64_t now_us, uint64_t *epoch_us);

/* Returns whether the text is a relative time with a number that has no unit, and so counts as seconds. */
bool es_time_lacks_unit(const char *text);

#endif
