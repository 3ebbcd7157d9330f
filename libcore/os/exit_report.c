#include "libcore/os/exit_report.h"

#include <assert.h>
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>

#include "libcore/os/calls.h"
#include "libcore/os/child.h"

#define REPORT_FD 3
#define SCRIPT "\"$0\" \"$@\" 3>&-; echo $? >&3"
#define WORDS_MAX 16

static bool are_statuses_discarded(void) {
    struct sigaction now;
    return sigaction(SIGCHLD, NULL, &now) == 0 && (now.sa_handler == SIG_IGN || now.sa_flags & SA_NOCLDWAIT);
}

static int spawn_under_shell(const struct es_spawn *s, int report, pid_t *pid) {
    char path[PATH_MAX];
    int rc = es_find_program(s->program, path);
    if (rc < 0)
        return rc;

    char *argv[WORDS_MAX + 1] = {"sh", "-c", SCRIPT, path};
    size_t count = 4;
    for (char *const *word = s->argv + 1; *word; word++) {
        assert(count < WORDS_MAX);
        argv[count++] = *word;
    }
    int fds[] = {ES_FD_OURS, ES_FD_OURS, ES_FD_OURS, [REPORT_FD] = report};
    for (int i = 0; i < s->fd_count; i++)
        fds[i] = s->fds[i];

    struct es_spawn shell = *s;
    shell.program = "/bin/sh";
    shell.argv = argv;
    shell.fds = fds;
    shell.fd_count = REPORT_FD + 1;
    return es_spawn(&shell, pid);
}

int es_spawn_reporting(const struct es_spawn *s, pid_t *pid, int *report) {
    assert(s->fd_count <= REPORT_FD);
    if (!are_statuses_discarded()) {
        *report = -1;
        return es_spawn(s, pid);
    }
    int ends[2];
    int rc = es_pipe(ends);
    if (rc < 0)
        return rc;
    rc = spawn_under_shell(s, ends[1], pid);
    es_close(&ends[1]);
    if (rc < 0)
        es_close(&ends[0]);
    *report = ends[0];
    return rc;
}

/* A shell that has written nothing was killed. Reading must not wait then, since a fork of the program may hold the pipe open. */
static int read_status(int report) {
    char text[8] = "";
    struct pollfd written = {.fd = report, .events = POLLIN};
    if (es_poll(&written, 1, 0) <= 0 || es_pipe_read(report, text, sizeof text - 1) <= 0)
        return W_EXITCODE(0, SIGKILL);
    return W_EXITCODE((int)strtol(text, NULL, 10), 0);
}

int es_take_exit_report(int *report, int waited, int *status) {
    const bool is_reported = *report >= 0 && (waited == 0 || waited == -ECHILD);
    if (is_reported)
        *status = read_status(*report);
    es_close(report);
    return is_reported ? 0 : waited;
}
