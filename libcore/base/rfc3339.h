/* rfc3339.h: prints times as RFC 3339 defines them. */
#ifndef ES_BASE_RFC3339_H
#define ES_BASE_RFC3339_H

#include <stddef.h>
#include <stdint.h>

#define ES_RFC3339_ROOM 40u
#define ES_RFC3339_LAST_US UINT64_C(253402300799999999) /* the end of the year 9999 */

/* The value is the number of digits after the point. The rest of the fraction is cut off. */
enum es_time_precision { ES_TO_SECONDS = 0, ES_TO_MILLISECONDS = 3, ES_TO_MICROSECONDS = 6 };

/* Writes a string like "2025-11-23T15:04:05.123456Z" and returns it. After ES_RFC3339_LAST_US, the year has more digits. */
const char *es_rfc3339(uint64_t epoch_us, enum es_time_precision precision, char out[ES_RFC3339_ROOM]);

/* The same for whole seconds since 1970. The string is empty if the year does not fit an int. */
const char *es_rfc3339_of_seconds(int64_t seconds, char out[ES_RFC3339_ROOM]);

/* Writes the local time, as in "2025-11-23T16:04:05.123456+01:00". Returns the length, or 0 after the year 9999. */
size_t es_rfc3339_local(uint64_t epoch_us, enum es_time_precision precision, char out[ES_RFC3339_ROOM]);

#endif
