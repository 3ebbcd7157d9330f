/* time_limit.h: ends the process with ES_JQ_EXIT_TIMEOUT if one piece of work takes too much processor time.
 *
 * Setting a timer would take longer than most events do. So one timer ticks all the time that the process is computing, and
 * work is timed from the first tick that falls into it. It is never stopped early, and at most two ticks late. */
#ifndef CMD_HELPERS_JQ_TIME_LIMIT_H
#define CMD_HELPERS_JQ_TIME_LIMIT_H

#include <stdbool.h>
#include <stdint.h>

/* Starts the timer, without a limit. Call it before entering the sandbox. */
void time_limit_init(void);

/* Begins a new piece of work, which may take this long. */
void time_limit_set(uint64_t ms);

/* Returns true once for about every tenth of a second of processor time. */
bool time_limit_is_report_due(void);

#endif
