#include "libcore/os/spawn.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

/* ---- finding ---- */

static int check_executable(const char *path) {
    struct stat st;
    if (stat(path, &st) != 0)
        return -errno;
    if (S_ISDIR(st.st_mode))
        return -EACCES;
    return access(path, X_OK) == 0 ? 0 : -errno;
}

static bool is_file(const char *path) {
    struct stat st;
    return stat(path, &st) == 0 && !S_ISDIR(st.st_mode);
}

static int search(const char *directories, const char *name, char out[PATH_MAX]) {
    int rc = -ENOENT;
    for (const char *at = directories;; at++) {
        int len = (int)strcspn(at, ":");
        int n = len > 0 ? snprintf(out, PATH_MAX, "%.*s/%s", len, at, name) : snprintf(out, PATH_MAX, "./%s", name);
        int tried = n < PATH_MAX ? check_executable(out) : -ENAMETOOLONG;
        if (tried == 0)
            return 0;
        if (tried == -EACCES && is_file(out))
            rc = -EACCES;
        at += len;
        if (*at == '\0')
            return rc;
    }
}

int es_find_program(const char *name, char out[PATH_MAX]) {
    const char *directories = getenv("PATH");
    if (*name == '\0')
        return -ENOENT;
    if (!strchr(name, '/'))
        return search(directories ? directories : "/usr/bin:/bin", name, out);
    if (snprintf(out, PATH_MAX, "%s", name) >= PATH_MAX)
        return -ENAMETOOLONG;
    return check_executable(name);
}

/* ---- in the child, whose memory is the parent's until it executes the program ---- */

static bool is_of_terminal(int number) {
    return number == SIGHUP || number == SIGINT || number == SIGQUIT || number == SIGTSTP || number == SIGTTIN ||
           number == SIGTTOU;
}

static void reset_signals(void) {
    struct sigaction now, standard = {.sa_handler = SIG_DFL};
    sigset_t none;
    for (int i = 1; i < NSIG; i++) {
        if (is_of_terminal(i) && sigaction(i, NULL, &now) == 0 && now.sa_handler == SIG_IGN)
            continue;
        sigaction(i, &standard, NULL);
    }
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
}

/* A source that is also a target is moved first: it could be overwritten, or keep close-on-exec. */
static int arrange_descriptors(const int *fds, int count) {
    int sources[ES_SPAWN_FDS_MAX];
    for (int i = 0; i < count; i++) {
        int fd = fds[i] == ES_FD_NULL ? open("/dev/null", O_RDWR | O_CLOEXEC) : fds[i];
        if (fd >= 0 && fd < count)
            fd = fcntl(fd, F_DUPFD_CLOEXEC, count);
        if (fd < 0 && fds[i] != ES_FD_OURS)
            return -errno;
        sources[i] = fd;
    }
    for (int i = 0; i < count; i++)
        if (sources[i] >= 0 && dup2(sources[i], i) < 0)
            return -errno;
    return 0;
}

/* Without one of its standard descriptors, a program would fail when it prints, or print into the first file that it opens. This
 * puts /dev/null in the place of those that are closed, or have one of the flags. */
static void fill_standard_descriptors(int lost_flags) {
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        const int flags = fcntl(fd, F_GETFD);
        if (flags >= 0 && !(flags & lost_flags))
            continue;
        close(fd);
        if (open("/dev/null", O_RDWR) < 0) /* it takes the lowest free number */
            return;
    }
}

/* Returns only if it fails. */
static int execute(const struct es_spawn *s, const char *path, pid_t parent) {
    if (s->group == ES_OWN_GROUP && setpgid(0, 0) != 0)
        return -errno;
    if (s->group == ES_OWN_SESSION && setsid() < 0)
        return -errno;
    if (s->ends_with_thread && prctl(PR_SET_PDEATHSIG, SIGKILL) != 0)
        return -errno;
    if (s->ends_with_thread && getppid() != parent) /* it has just died */
        return -ECHILD;
    fill_standard_descriptors(0); /* one of them may be a source */
    int rc = arrange_descriptors(s->fds, s->fd_count);
    if (rc < 0)
        return rc;
    fill_standard_descriptors(FD_CLOEXEC);
    reset_signals();
    execve(path, s->argv, s->environment);
    return -errno;
}

/* ---- starting ---- */

static int start(const struct es_spawn *s, const char *path, pid_t *out) {
    const pid_t parent = getpid();
    volatile int rc = 0;
    sigset_t all, before;
    sigfillset(&all); /* no handler of ours may run in the child */
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pid_t pid = vfork();
    if (pid == 0) {
        rc = execute(s, path, parent);
        _exit(127);
    }
    if (pid < 0)
        rc = -errno;
    else if (rc < 0)
        waitpid(pid, NULL, 0);
    else
        *out = pid;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return rc;
}

int es_spawn(const struct es_spawn *s, pid_t *out) {
    char path[PATH_MAX];
    assert(s->fd_count <= ES_SPAWN_FDS_MAX);
    if (strchr(s->program, '/'))
        return start(s, s->program, out);
    int rc = es_find_program(s->program, path);
    return rc < 0 ? rc : start(s, path, out);
}

bool es_spawn_may_pass(int rc) {
    return rc == -EAGAIN || rc == -ENOMEM || rc == -EMFILE || rc == -ENFILE || rc == -ENOSPC || rc == -ETXTBSY ||
           rc == -EIO || rc == -EINTR || rc == -EFBIG || rc == -E2BIG;
}

int es_spawn_exit_status(int rc) {
    return rc == -ENOENT || rc == -ENOTDIR ? 127 : 126;
}
