/* archive_calls.h: the system calls for archives: temporary files and the commands that keep archives. As in calls.h. */
#ifndef ES_OS_ARCHIVE_CALLS_H
#define ES_OS_ARCHIVE_CALLS_H

#include <signal.h>
#include <stdint.h>
#include <sys/stat.h>

/* A command with limits has no terminal. It is killed with its children at the time-out, or when *stop is set. */
struct es_command_limits {
    uint64_t timeout_ms;
    const volatile sig_atomic_t *stop;
};

int es_fstat_with_times(int fd, struct stat *out);
int es_fstatat_with_times(int dir, const char *path, struct stat *out); /* does not follow links */

/* A file without a name, for reading and writing, in $TMPDIR, /var/tmp or /tmp: gone when it is closed. Its descriptor. */
int es_scratch_file(void);
int es_scratch_file_in(int dir); /* the same in an open directory */

/* Opens the directory `name` in `dir`. A symbolic link there is followed when root or the caller has made it: -ELOOP else. */
int es_open_trusted(int dir, const char *name);

/* Runs `command`, a line of the shell, with two more arguments, in the environment of this process; key NULL: one. in, out:
 * its descriptors 0 and 1, read and written from their beginnings; -1: /dev/null. *status: a wait status. `limits` may be
 * NULL; -ETIMEDOUT, -EINTR: they have ended it. `program` (NULL: none) is put before the command, as one word. */
int es_run_command(const char *program, const char *command, const struct es_command_limits *limits, const char *verb,
                   const char *key, int in, int out, int *status);

#endif
