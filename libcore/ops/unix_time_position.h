/* unix_time_position.h: notices a Unix time that was given where a bare number is a position. */
#ifndef ES_OPS_UNIX_TIME_POSITION_H
#define ES_OPS_UNIX_TIME_POSITION_H

#include "libcore/esdb.h"

#define ES_UNIX_TIME_MIN UINT64_C(1000000000) /* September 2001, in seconds; a smaller number is always a position */

/* `option` is "from" or "to", and `value` what was given for it, or NULL. Warns if that is no position of the store, but
 * looks like a time in seconds, milliseconds or microseconds. */
void es_warn_of_unix_time_position(esdb *db, const char *option, const char *value);

#endif
