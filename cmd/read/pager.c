/* pager.c: see pager.h. */
#include "cmd/read/pager.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cmd/common/cmd.h"
#include "libcore/os/spawn.h"

extern char **environ;

static pid_t pager;

/* The user has quit the pager, which is not a failure. Waits for it, because it still owns the terminal. */
static void on_end(int signal) {
    int kept = errno;

    if (waitpid(pager, NULL, signal == SIGPIPE ? 0 : WNOHANG) == pager)
        _exit(0);
    errno = kept;
}

static void wait_for_end(void) {
    struct sigaction usual = {.sa_handler = SIG_DFL};

    sigaction(SIGCHLD, &usual, NULL);
    close(STDOUT_FILENO);
    close(STDERR_FILENO);
    while (waitpid(pager, NULL, 0) < 0 && errno == EINTR)
        ;
}

/* Starts the program of $PAGER, which may have arguments, with `in` as its input. False: there is none. */
static bool start(const char *program, int in) {
    static char sh[] = "sh", c[] = "-c", less[] = "less";
    char command[4096]; /* if the program is not found, cat shows the input */
    char *shell[] = {sh, c, command, NULL}, *usual[] = {less, NULL};
    char **argv = program ? shell : usual;

    if (program && snprintf(command, sizeof command, "%s\n[ $? -ne 127 ] || exec cat", program) >= (int)sizeof command)
        return false;
    setenv("LESS", "FRX", 0); /* as in git: quit if one screen, show colours, do not clear */
    setenv("LESSCHARSET", "utf-8", 0);
    const struct es_spawn s = {.program = argv[0], .argv = argv, .environment = environ, .fds = &in, .fd_count = 1};

    return es_spawn(&s, &pager) == 0;
}

void cmd_pager_begin(void) {
    struct sigaction end = {.sa_handler = on_end, .sa_flags = SA_RESTART}, ignore = {.sa_handler = SIG_IGN};
    const char *program = getenv("PAGER");
    int ends[2];

    cmd_stdout(); /* it remembers that this is a terminal, and how wide */
    if ((program && (!*program || strcmp(program, "cat") == 0)) || pipe2(ends, O_CLOEXEC) != 0)
        return;
    if (start(program, ends[0])) {
        sigaction(SIGPIPE, &end, NULL);
        sigaction(SIGCHLD, &end, NULL);
        sigaction(SIGINT, &ignore, NULL); /* the pager's */
        sigaction(SIGQUIT, &ignore, NULL);
        dup2(ends[1], STDOUT_FILENO);
        if (isatty(STDERR_FILENO))
            dup2(ends[1], STDERR_FILENO);
        atexit(wait_for_end);
    }
    close(ends[0]);
    close(ends[1]);
}
