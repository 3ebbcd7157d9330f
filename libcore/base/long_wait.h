/* long_wait.h: when the usual five seconds for a lock, a leader or a server are over, a process that runs for long says so once, and
 * waits on until its limit or a signal.
 *
 * Each place that waits asks es_wait_longer() before it gives up, so no caller has to repeat its work. Only tools allow long waits
 * (cmd/options/long_running.h). For all other processes the answer is no. */
#ifndef ES_BASE_LONG_WAIT_H
#define ES_BASE_LONG_WAIT_H

#include <stdbool.h>
#include <stdint.h>

#define ES_USUAL_WAIT_MS 5000
#define ES_LONG_WAIT_MS 600000

/* Applies to the whole process. A thread that waits calls is_wanted() again and again, and gives up when it returns false. */
void es_allow_long_waits(uint64_t limit_ms, bool (*is_wanted)(void));

struct es_wait {
    uint64_t began_ms;   /* es_monotonic_ms() */
    uint64_t timeout_ms; /* any other than the usual one was chosen on purpose, and is not extended */
};

/* Returns whether to go on although the time-out is over. Ask again soon, so that a signal is noticed. The text is for the notice:
 * it names the store and what is waited for. */
bool es_wait_longer(const struct es_wait *w, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Returns the time until the limit of long waits. */
uint64_t es_long_wait_left_ms(const struct es_wait *w);

#endif
