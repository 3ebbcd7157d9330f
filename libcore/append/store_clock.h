/* store_clock.h: the time of a store, where it differs from this machine's.
 *
 * The events of a replicated store get their times from the leader. Whatever removes data by its age must measure that
 * age on the same clock, or one host with a wrong clock would remove it for all. */
#ifndef ES_APPEND_STORE_CLOCK_H
#define ES_APPEND_STORE_CLOCK_H

#include "libcore/esdb.h"
#include "libcore/index/time_search.h"

/* The question for the daemon. The answer is epoch_us in decimal; ESDB_EUNAVAILABLE: ask again. */
#define ES_CLOCK_QUESTION "time"

/* ---- the leader's clock ---- */

/* Zero-initialized, it is this machine's clock. */
struct es_store_clock {
    bool was_read;
    int64_t ahead_us;   /* of this machine's clock */
    bool is_unknown;    /* there is no daemon or no leader */
    uint64_t newest_us; /* then: the time of the newest event, which some leader's clock has reached */
};

/* Asks the daemon of a replicated store, unless that was done before. waits: for an election to end. */
void es_store_clock_read(struct es_store_clock *c, esdb *db, bool waits);

/* Returns the best guess of the time. */
uint64_t es_store_clock_guess(const struct es_store_clock *c);

/* Returns a time that has surely come, for deciding that something is old enough to go. */
uint64_t es_store_clock_reached(const struct es_store_clock *c);

/* Reads the clock and returns that time, for an age that the user has set. If it is only a bound, a notice says so. */
uint64_t es_store_now_for_ages(esdb *db);

/* ---- a store whose time is ahead ---- */

#define ES_CLOCK_TEXT_SIZE 200u

/* Writes a difference between clocks, such as "365 days". Returns out. */
const char *es_clock_difference_text(uint64_t us, char out[ES_CLOCK_TEXT_SIZE]);

/* Returns whether the time of a receipt is far ahead of this machine's clock, and then writes the text for a warning. */
bool es_store_time_is_ahead(uint64_t epoch_us, char warning[ES_CLOCK_TEXT_SIZE]);

/* Gives that warning: once in a process, and then every hour. */
void es_store_time_check(const esdb *db, uint64_t epoch_us);

#endif
