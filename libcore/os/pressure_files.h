/* pressure_files.h: reads memory usage and pressure stall information from the kernel. */
#ifndef ES_OS_PRESSURE_FILES_H
#define ES_OS_PRESSURE_FILES_H

#include "libcore/esdb.h"

/* Sets everything except level and changes. cgroup NULL: whichever is fullest of the process's control group, those
 * above it, and the machine. Returns false if `cgroup` is not the directory of a memory control group. */
bool es_pressure_read(const char *cgroup, struct esdb_memory *out);

/* Like es_pressure_read(), with /proc and /sys below the directory `root`. */
bool es_pressure_read_below(const char *root, const char *cgroup, struct esdb_memory *out);

/* Finds the process's memory control group, or the one above it, that has the least room. *limit: its limit plus the swap
 * that it may use; *held: what the kernel cannot reclaim there (anonymous and shared memory).
 * Returns false if there is no limit. */
bool es_cgroup_room(uint64_t *limit, uint64_t *held);

/* A monotonic clock of low resolution, cheap enough to read for each event. */
uint64_t es_coarse_ms(void);

/* Starts "/bin/sh -c command" with these NAME=VALUE variables added to the environment, and with its output on standard
 * error. Returns its process id, which is also that of its process group, or -errno. */
int es_shell_start(const char *command, char *const *variables, size_t count);

/* Collects the process if it has ended. Returns whether it has; *status is its wait status, or 0 if that is unknown. */
bool es_shell_ended(int pid, int *status);

#endif
