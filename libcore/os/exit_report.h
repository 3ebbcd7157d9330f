/* exit_report.h: learns how a command has ended, even if the program that uses the library ignores SIGCHLD.
 *
 * The kernel discards the statuses of such a program's children, and a library must not change how signals are handled. In that
 * case the command runs under a shell, which writes the status to a pipe. The shell reports signal N as exit status 128 + N, and
 * ends_with_thread ends only the shell. */
#ifndef ES_OS_EXIT_REPORT_H
#define ES_OS_EXIT_REPORT_H

#include "libcore/os/spawn.h"

/* As es_spawn(), with at most three descriptors. On success, *report is the pipe, or -1 if none is needed. */
int es_spawn_reporting(const struct es_spawn *s, pid_t *pid, int *report);

/* Call this after waiting for the process, with the result of that: 0 or -errno. If the wait status was discarded, it sets *status
 * and returns 0; otherwise it returns `waited`. It closes *report. */
int es_take_exit_report(int *report, int waited, int *status);

#endif
