/* spawn.h: the one way to start a program, for the library and the tools. As in calls.h: 0, else -errno.
 *
 * The child has no blocked signals and none of our handlers. It ignores a signal only if we do and the signal comes from a
 * terminal, as under nohup(1). Of our descriptors it has those that it is given and those without close-on-exec.
 * If that leaves it without 0, 1 or 2, it gets /dev/null there. */
#ifndef ES_OS_SPAWN_H
#define ES_OS_SPAWN_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

#define ES_SPAWN_FDS_MAX 4

enum { ES_FD_OURS = -1, ES_FD_NULL = -2 }; /* our descriptor of that number; /dev/null */

enum es_spawn_group {
    ES_OUR_GROUP,   /* it may use the terminal, and gets its signals */
    ES_OWN_GROUP,   /* it can be signalled together with its children */
    ES_OWN_SESSION, /* the same, and it has no terminal */
};

struct es_spawn {
    const char *program; /* a path, or a name for es_find_program() */
    char *const *argv, *const *environment;
    const int *fds; /* become its descriptors 0, 1, ... */
    int fd_count;
    enum es_spawn_group group;
    bool ends_with_thread; /* it is killed when the calling thread ends */
};

/* After a failure there is no child, and *out is unchanged. */
int es_spawn(const struct es_spawn *s, pid_t *out);

/* Looks up a command as a shell does: a name without a slash in $PATH, whose directories are skipped if they cannot be
 * searched. -ENOENT: there is none; -EACCES: there is one, but it may not be executed. */
int es_find_program(const char *name, char out[PATH_MAX]);

/* About a failure of these two: whether a later attempt may succeed, as after a lack of resources; and the exit status
 * that reports it, as in a shell: 127 if there is no such program, else 126. */
bool es_spawn_may_pass(int rc);
int es_spawn_exit_status(int rc);

#endif
