/* pressure_files.h: reads memory usage and pressure stall information from the kernel. */
#ifndef ES_OS_PRESSURE_FILES_H
#define ES_OS_PRESSURE_FILES_H

#include "libcore/esdb.h"

/* Sets everything except level and changes. cgroup NULL: whichever is fullest of the process's control group, those
 * above it, and the machine. Returns false if `cgroup` is not the directory of a memory control group. */
bool es_pressure_read(const char *cgroup, struct esdb_memory *out);

/* Like es_pressure_read(), with /proc and /sys below the directory `root`. */
bool es_pressure_read_below(const char *root, const char *cgroup, struct esdb_memory *out);

/* Returns whether the mounted tree of control groups begins above the process's namespace, which hides its place in it. */
bool es_cgroup_is_hidden(const char *root);

/* Finds the process's memory control group, or the one above it, that has the least room. *limit: its limit plus the swap
 * that it may use; *held: what the kernel cannot reclaim there (anonymous and shared memory).
 * Returns false if there is no limit. */
bool es_cgroup_room(uint64_t *limit, uint64_t *held);

#endif
