/* notify.h: reports the state of this process to the service manager. It uses the protocol of sd_notify(3), so that a
 * unit can have Type=notify and WatchdogSec=. Does nothing without $NOTIFY_SOCKET. */
#ifndef CMD_PROCESS_NOTIFY_H
#define CMD_PROCESS_NOTIFY_H

#include <stdbool.h>

/* Sends assignments, one per line: "READY=1", "STOPPING=1", "STATUS=...". They are sent unchanged, and lost if the
 * manager does not accept them within a second. The first call of any function here takes the socket's address out of
 * the environment, so that children cannot report for this process. Not thread-safe. */
void cmd_notify(const char *state);

/* Sends "WATCHDOG=1" when it is due (after each third of $WATCHDOG_USEC), and lowers *timeout_ms to the time until it
 * is due again. Call it once in each round of the loop that would stop if the process hung. */
void cmd_notify_alive(int *timeout_ms);

/* Returns whether standard output is a stream to the journal. */
bool cmd_prints_to_journal(void);

#endif
