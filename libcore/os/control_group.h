/* control_group.h: finds the control groups of the process, and reads their files. /proc and /sys are below `root`. */
#ifndef ES_OS_CONTROL_GROUP_H
#define ES_OS_CONTROL_GROUP_H

#include <stdbool.h>

#define ES_KERNEL_TEXT_ROOM 8192 /* memory.stat has about 2 KiB */

enum es_cgroup_version { ES_CGROUP_NONE, ES_CGROUP_V1, ES_CGROUP_V2 };

/* Reads a small file of /proc or /sys as a string. False: it is empty, or cannot be read. */
bool es_kernel_text(const char *directory, const char *name, char text[ES_KERNEL_TEXT_ROOM]);

/* Returns which version has a controller, such as "memory". */
enum es_cgroup_version es_cgroup_version_of(const char *root, const char *controller);

/* Calls visit() for the process's group and for those above it. In a container only the topmost of them may exist. */
void es_cgroup_each(const char *root, const char *controller,
                    void (*visit)(void *context, const char *directory, enum es_cgroup_version version), void *context);

#endif
