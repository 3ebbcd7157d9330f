#include "libcore/os/child.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "libcore/os/calls.h"
#include "libcore/os/descriptors.h"
#include "libcore/os/spawn.h"

#define SOCKET_ROOM (1 << 20) /* the kernel gives what it may: usually 208 KiB of payload and as much for its books */

/* ---- starting ---- */

/* The entry of the environment that names the time zone. NULL: UTC, which a process without files has by itself. */
static char *time_zone(void) {
    static char of_system[] = "TZ=:/etc/localtime";
    const char *zone = getenv("TZ");
    if (!zone)
        return of_system;
    return strcmp(zone, "UTC") == 0 ? NULL : (char *)(uintptr_t)zone - strlen("TZ=");
}

static int spawn(const char *path, int theirs, pid_t *pid) {
    const struct es_spawn helper = {.program = path,
                                    .argv = (char *[]){(char *)(uintptr_t)path, NULL},
                                    .environment = (char *[]){time_zone(), NULL},
                                    .fds = &theirs,
                                    .fd_count = 1,
                                    .group = ES_OWN_SESSION};
    return es_spawn(&helper, pid);
}

int es_process_start(const char *path, struct es_process *out) {
    int pair[2], room = SOCKET_ROOM;
    pid_t pid;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0)
        return -errno;
    int rc = es_pair_above_stdio(pair);
    if (rc < 0)
        return rc;
    setsockopt(pair[0], SOL_SOCKET, SO_SNDBUF, &room, sizeof room); /* failing costs speed only */
    setsockopt(pair[1], SOL_SOCKET, SO_SNDBUF, &room, sizeof room);
    rc = spawn(path, pair[1], &pid);
    es_close(&pair[1]);
    if (rc < 0) {
        es_close(&pair[0]);
        return rc;
    }
    fcntl(pair[0], F_SETFL, O_RDWR | O_NONBLOCK);
#ifdef SYS_pidfd_open
    int pidfd = es_above_stdio((int)syscall(SYS_pidfd_open, pid, 0));
#else
    int pidfd = -1;
#endif
    *out = (struct es_process){.pid = pid, .fd = pair[0], .pidfd = pidfd, .parent = getpid()};
    return 0;
}

/* ---- ending ---- */

static void kill_it(const struct es_process *p) {
#ifdef SYS_pidfd_send_signal
    if (p->pidfd >= 0) {
        syscall(SYS_pidfd_send_signal, p->pidfd, SIGKILL, NULL, 0);
        return;
    }
#endif
    kill(p->pid, SIGKILL);
}

int es_process_wait(struct es_process *p, int timeout_ms, int *status) {
    pid_t rc = -1;
    errno = ECHILD;
    if (p->pid > 0) {
        uint64_t until = es_monotonic_ms() + (uint64_t)timeout_ms;
        while ((rc = waitpid(p->pid, status, WNOHANG)) == 0 && es_monotonic_ms() < until) {
            struct pollfd ended = {.fd = p->pidfd, .events = POLLIN};
            poll(&ended, 1, p->pidfd >= 0 ? (int)(until - es_monotonic_ms()) : 1); /* without a pidfd: a short sleep */
        }
        if (rc == 0) {
            kill_it(p);
            rc = (pid_t)TEMP_FAILURE_RETRY(waitpid(p->pid, status, 0));
        }
    }
    int failed = rc < 0 ? -errno : 0;
    p->pid = 0;
    es_close(&p->pidfd);
    return failed;
}

bool es_process_is_ours(const struct es_process *p) {
    return p->pid > 0 && p->parent == getpid();
}

void es_process_release(struct es_process *p) {
    int status;
    es_close(&p->fd);
    if (es_process_is_ours(p)) {
        kill_it(p);
        (void)es_process_wait(p, 0, &status); /* it was killed, so its status says nothing */
    }
    p->pid = 0;
    es_close(&p->pidfd);
}

bool es_command_ended(pid_t pid, int *status) {
    return waitpid(pid, status, WNOHANG) != 0;
}

void es_command_kill(pid_t pid) {
    kill(-pid, SIGKILL);
}

/* ---- talking ---- */

int es_pipe(int fds[2]) {
    return pipe2(fds, O_CLOEXEC) == 0 ? es_pair_above_stdio(fds) : -errno;
}

ssize_t es_pipe_read(int fd, void *buf, size_t len) {
    ssize_t n = read(fd, buf, len);
    return n < 0 ? -errno : n;
}

ssize_t es_socket_send(int fd, const struct iovec *parts, int count) {
    struct msghdr m = {.msg_iov = (struct iovec *)(uintptr_t)parts, .msg_iovlen = (size_t)count};
    ssize_t n = TEMP_FAILURE_RETRY(sendmsg(fd, &m, MSG_NOSIGNAL | MSG_DONTWAIT));
    return n < 0 ? -errno : n;
}

ssize_t es_socket_receive(int fd, void *buf, size_t len) {
    ssize_t n = TEMP_FAILURE_RETRY(recv(fd, buf, len, MSG_DONTWAIT));
    return n < 0 ? -errno : n;
}

int es_poll(struct pollfd *fds, unsigned count, int timeout_ms) {
    int rc = poll(fds, count, timeout_ms);
    return rc < 0 ? -errno : rc;
}

/* ---- where we are ---- */

int es_cores(void) {
    cpu_set_t set;
    if (sched_getaffinity(0, sizeof set, &set) < 0)
        return 1;
    int n = CPU_COUNT(&set);
    return n > 0 ? n : 1;
}

bool es_path_exists(const char *path) {
    return access(path, F_OK) == 0;
}

bool es_can_execute(const char *path) {
    return access(path, X_OK) == 0;
}

int es_program_folder(char *out, size_t room) {
    ssize_t n = readlink("/proc/self/exe", out, room);
    if (n < 0)
        return -errno;
    if ((size_t)n >= room)
        return -ENAMETOOLONG;
    out[n] = '\0';
    char *slash = strrchr(out, '/');
    if (!slash)
        return -ENOENT;
    *slash = '\0';
    return 0;
}

bool es_process_exists(pid_t pid) {
    return kill(pid, 0) == 0 || errno != ESRCH;
}
