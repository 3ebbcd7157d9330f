/* repetition.h: esdb-scavenge --every.
 *
 * Each run is a new process with the original command line and environment. It therefore reads the clock and the configuration
 * and opens the store as a run from cron would, and none of its locks or files outlive it. */
#ifndef CMD_SCAVENGE_REPETITION_H
#define CMD_SCAVENGE_REPETITION_H

/* Saves the arguments and the environment. Call before cmd_begin(), which changes both. */
void cmd_repetition_prepare(char *const *argv);

/* Returns only if this process is to scavenge: without --every, or as one of its runs. Otherwise it starts runs until
 * SIGTERM or SIGINT arrives, and exits. Call before anything opens the store. */
void cmd_repeat_if_asked(void);

/* Returns the exit status for a process that failed to open its store with `status`. */
int cmd_status_without_store(int status);

#endif
