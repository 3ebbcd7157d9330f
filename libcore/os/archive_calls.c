#include "libcore/os/archive_calls.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "libcore/os/calls.h"
#include "libcore/os/child.h"
#include "libcore/os/descriptors.h"
#include "libcore/os/exit_report.h"

static int scratch_in(const char *folder) {
    char path[4096];
    int fd = es_above_stdio(open(folder, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600));
    if (fd >= 0)
        return fd;
    if (errno != EOPNOTSUPP && errno != EISDIR && errno != EINVAL)
        return -errno;
    int n = snprintf(path, sizeof path, "%s/esdb-XXXXXX", folder); /* a file system without such files */
    if (n < 0 || (size_t)n >= sizeof path)
        return -ENAMETOOLONG;
    fd = mkostemp(path, O_CLOEXEC);
    if (fd >= 0)
        unlink(path);
    fd = es_above_stdio(fd);
    return fd < 0 ? -errno : fd;
}

int es_scratch_file(void) {
    const char *given = secure_getenv("TMPDIR");
    if (given && *given)
        return scratch_in(given);
    int fd = scratch_in("/var/tmp");
    return fd < 0 ? scratch_in("/tmp") : fd;
}

int es_scratch_file_in(int dir) {
    char path[32];
    snprintf(path, sizeof path, "/proc/self/fd/%d", dir); /* mkostemp() takes no descriptor */
    return scratch_in(path);
}

int es_open_trusted(int dir, const char *name) {
    char target[4096];
    struct stat st;
    int fd = es_opendirat(dir, name);
    if (fd != -ELOOP)
        return fd;
    /* The link is opened so that its owner and its target are those of the same link. */
    int link = es_above_stdio(openat(dir, name, O_PATH | O_NOFOLLOW | O_CLOEXEC));
    if (link < 0)
        return -errno;
    int rc = es_fstat(link, &st);
    if (rc == 0 && st.st_uid != 0 && st.st_uid != es_uid())
        rc = -ELOOP;
    ssize_t len = rc == 0 ? readlinkat(link, "", target, sizeof target - 1) : 0;
    if (len < 0)
        rc = -errno;
    close(link);
    if (rc < 0)
        return rc;
    target[len] = '\0';
    fd = es_above_stdio(openat(dir, target, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    return fd < 0 ? -errno : fd;
}

int es_fstat_with_times(int fd, struct stat *out) {
    return fstat(fd, out) == 0 ? 0 : -errno;
}

int es_fstatat_with_times(int dir, const char *path, struct stat *out) {
    return fstatat(dir, path, out, AT_SYMLINK_NOFOLLOW) == 0 ? 0 : -errno;
}

static int start(const char *const *argv, bool is_limited, int in, int out, pid_t *pid, int *report) {
    const int fds[] = {in < 0 ? ES_FD_NULL : in, out < 0 ? ES_FD_NULL : out};
    const struct es_spawn shell = {.program = "/bin/sh",
                                   .argv = (char **)(uintptr_t)argv,
                                   .environment = environ,
                                   .fds = fds,
                                   .fd_count = 2,
                                   .group = is_limited ? ES_OWN_SESSION : ES_OUR_GROUP,
                                   .ends_with_thread = is_limited};
    return es_spawn_reporting(&shell, pid, report);
}

/* The thread that waits need not be the one that takes signals. */
static bool is_stopped(const struct es_command_limits *limits) {
    return __atomic_load_n(limits->stop, __ATOMIC_RELAXED) != 0;
}

static int wait_within(pid_t pid, const struct es_command_limits *limits, int *status) {
    for (uint64_t begin = es_monotonic_ms(), waited = 0; waited < limits->timeout_ms && !is_stopped(limits);
         waited = es_monotonic_ms() - begin) {
        pid_t ended = waitpid(pid, status, WNOHANG);
        if (ended != 0)
            return ended < 0 ? -errno : 0;
        es_sleep_ms(waited < 1000 ? 1 + (int)waited / 20 : 50);
    }
    es_command_kill(pid);
    TEMP_FAILURE_RETRY(waitpid(pid, status, 0));
    return is_stopped(limits) ? -EINTR : -ETIMEDOUT;
}

int es_run_command(const char *program, const char *command, const struct es_command_limits *limits, const char *verb,
                   const char *key, int in, int out, int *status) {
    char *script;
    pid_t pid;
    int report;
    if ((in >= 0 && lseek(in, 0, SEEK_SET) < 0) || (out >= 0 && lseek(out, 0, SEEK_SET) < 0))
        return -errno;
    if (asprintf(&script, "%s%s \"$@\"", program ? "\"$0\" " : "", command) < 0)
        return -ENOMEM;
    const char *argv[] = {"sh", "-c", script, program ? program : "esdb-archive", verb, key, NULL};
    int failed = start(argv, limits != NULL, in, out, &pid, &report);
    free(script);
    if (failed < 0)
        return failed;
    int waited;
    if (limits)
        waited = wait_within(pid, limits, status);
    else
        waited = TEMP_FAILURE_RETRY(waitpid(pid, status, 0)) < 0 ? -errno : 0;
    return es_take_exit_report(&report, waited, status);
}
