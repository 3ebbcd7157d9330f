/* unix_time_position.h: notices a Unix time that was given where a bare number is a position. */
#ifndef ES_OPS_UNIX_TIME_POSITION_H
#define ES_OPS_UNIX_TIME_POSITION_H

#include "libcore/esdb.h"

#define ES_UNIX_TIME_MIN UINT64_C(1000000000) /* September 2001, in seconds; a smaller number is always a position */
#define ES_UNIX_TIME_WARNING_ROOM 200

/* `option` is "from" or "to", and `value` what was given for it, or NULL. Returns whether that is no position of the store, but
 * looks like a time in seconds, milliseconds or microseconds. Then `text` says so. */
bool es_is_unix_time_position(esdb *db, const char *option, const char *value, char text[ES_UNIX_TIME_WARNING_ROOM]);

#endif
