/* pager.c: see pager.h. */
#include "cmd/output/pager.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cmd/output/out.h"
#include "cmd/process/served.h"
#include "libcore/base/number.h"
#include "libcore/os/spawn.h"

extern char **environ;

static pid_t pager;
static unsigned threshold;

static bool is_turned_off(void) {
    const char *program = getenv("PAGER");

    return program && (!*program || strcmp(program, "cat") == 0);
}

void cmd_pager_expect(void) {
    threshold = 1;
}

unsigned cmd_pager_threshold(void) {
    const char *of_client = cmd_client_variable("PAGED");
    uint64_t lines;

    if (!cmd_is_served())
        return is_turned_off() ? 0 : threshold;
    return of_client && es_digits_parse(fmt_text(of_client), &lines) && lines <= UINT16_MAX ? (unsigned)lines : 0;
}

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
    if (is_turned_off() || pipe2(ends, O_CLOEXEC) != 0)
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

bool cmd_pager_is_running(void) {
    return pager > 0;
}

/* ---- only if the output is long ---- */

static struct {
    struct cmd_out *out; /* NULL: nothing is held back */
    struct es_buffer text;
    unsigned lines_left; /* until it fills the terminal, and leaves no line for the prompt */
} held;

static unsigned terminal_height(void) {
    struct winsize size;

    return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > 0 ? size.ws_row : 24;
}

static void print_held(void) {
    struct cmd_out *out = held.out;
    struct esdb_text text = cmd_buffer_text(&held.text);

    held.out = NULL;
    out->sink = NULL;
    cmd_out_add(out, text.at, text.len);
    cmd_out_flush(out);
    es_buffer_release(&held.text);
}

static void hold(const char *at, size_t len) {
    es_buffer_add(&held.text, at, len);
    for (size_t i = 0; i < len && held.lines_left > 0; i++)
        held.lines_left -= at[i] == '\n';
    if (held.lines_left > 0)
        return;
    cmd_pager_begin();
    print_held();
}

void cmd_page_if_long(void) {
    if (cmd_is_served() || !cmd_stdout()->terminal)
        return;
    held.out = cmd_stdout();
    held.out->sink = hold;
    held.lines_left = terminal_height();
    threshold = held.lines_left;
}

void cmd_pager_finish(void) {
    if (held.out)
        cmd_out_flush(held.out);
    if (held.out) /* that has not made it long */
        print_held();
}
