#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "libcore/base/os_child.h"

struct command {
    const char *path;
    char *const *argv, *const *environment;
    const int *fds;
    pid_t parent;
};

/* What this process handles or, of these, ignores is not for the command. */
static void reset_signals(void) {
    struct sigaction now, standard = {.sa_handler = SIG_DFL};
    sigset_t none;

    for (int i = 1; i < NSIG; i++)
        if (sigaction(i, NULL, &now) == 0 && now.sa_handler != SIG_DFL &&
            (now.sa_handler != SIG_IGN || i == SIGPIPE || i == SIGXFSZ || i == SIGCHLD))
            sigaction(i, &standard, NULL);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
}

/* In the child, whose memory is the parent's until it executes the command. Returns why it cannot. */
static int execute(const struct command *c) {
    if (setpgid(0, 0) != 0 || prctl(PR_SET_PDEATHSIG, SIGKILL) != 0)
        return errno;
    if (getppid() != c->parent) /* it has just died */
        return ECHILD;
    for (int i = 0; i < 3; i++)
        if (c->fds[i] == i ? fcntl(i, F_SETFD, 0) != 0 : c->fds[i] >= 0 && dup2(c->fds[i], i) < 0)
            return errno;
    reset_signals();
    execve(c->path, c->argv, c->environment);
    return errno;
}

int es_command_start(const char *path, char *const *argv, char *const *environment, const int fds[3], pid_t *out) {
    const struct command c = {path, argv, environment, fds, getpid()};
    volatile int failed = 0;
    sigset_t all, before;
    pid_t pid;

    sigfillset(&all); /* no handler of ours may run in the child */
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pid = vfork();
    if (pid == 0) {
        failed = execute(&c);
        _exit(127);
    }
    if (pid < 0)
        failed = errno;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (pid > 0 && failed)
        waitpid(pid, NULL, 0);
    else if (pid > 0)
        *out = pid;
    return -failed;
}

void es_command_kill(pid_t pid) {
    kill(-pid, SIGKILL);
}

bool es_path_exists(const char *path) {
    return access(path, F_OK) == 0;
}

int es_pipe(int fds[2]) {
    return pipe2(fds, O_CLOEXEC) == 0 ? 0 : -errno;
}

ssize_t es_pipe_read(int fd, void *buf, size_t len) {
    ssize_t n = read(fd, buf, len);
    return n < 0 ? -errno : n;
}
