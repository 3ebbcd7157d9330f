/* logged_time.h: finds the time in a line of a log. */
#ifndef ES_BASE_LOGGED_TIME_H
#define ES_BASE_LOGGED_TIME_H

#include "libcore/esdb.h"

/* Remembers offsets of the local time zone, for which libc would take a lock. Threads may share it. All zero: empty. */
#define ES_OFFSET_SLOTS 256u
struct es_offset_cache {
    _Atomic uint64_t slots[ES_OFFSET_SLOTS]; /* the number of a minute in the upper half, its offset in the lower one */
    const char *_Atomic foreign_zone; /* the first well-known abbreviation that contradicted the local zone; static */
};

#define ES_LOGGED_TIME_REACH 100u /* the time must begin within so many bytes; a later one is part of the message */

/* Finds the time near the beginning of a log's line, as esdb-read(1) describes under "The log's own time". `order` is "DMY",
 * "MDY", "YMD" or NULL. A time without a zone is local, and one without a year gets it from `appended_us`. False: there is none. */
bool es_logged_time(struct esdb_text line, const char *order, uint64_t appended_us, struct es_offset_cache *offsets,
                    uint64_t *epoch_us);

#endif
