/* long_running.h: how long a tool waits, and what a signal does to its waits (libcore/base/wait.h). */
#ifndef CMD_OPTIONS_LONG_RUNNING_H
#define CMD_OPTIONS_LONG_RUNNING_H

#include <stdbool.h>
#include <stdint.h>

/* From now on, a configured time-out lengthens shorter waits, and a person is told about long ones. A signal that the tool catches ends
 * a wait once that has lasted five seconds, which leaves time to save its work. Does nothing after one of the functions below. */
void cmd_wait_as_configured(void);

/* For monitoring, which must report an outage in time: the same, but nothing is lengthened. */
void cmd_keep_own_limits(void);

/* For an import whose store has a time-out from the user: after a signal it says that it waits on, until a second one. */
void cmd_wait_until_second_signal(void);

/* From now on, waits last ten minutes, or as long as the environment or the configuration says. While the calling thread waits, it
 * feeds the watchdog of the service manager. */
void cmd_wait_long(void);

/* The same with another limit. The store must keep the usual time-out. */
void cmd_wait_up_to(uint64_t timeout_ms);

/* Returns the time-out that such a tool gives to its store: the usual one, unless a shorter one is configured. */
int cmd_first_timeout_ms(void);

/* Waits last ten minutes if standard input still has a writer when the usual time-out is over. They continue to do so after that
 * writer has left, because its lines are still to be stored. */
void cmd_wait_long_for_pipe(void);

/* A socket counts too, since some programs start their children with one. */
bool cmd_input_is_pipe(void);

#endif
