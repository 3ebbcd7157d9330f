/* schema_command.c: checks events with a command. The log only names it; the command is the first of these that exists:
 *
 *   $XDG_CONFIG_HOME/esdb/checks/NAME, else ~/.config/esdb/checks/NAME; /etc/esdb/checks/NAME
 *
 * If $ESDB_CONFIG_SYSTEM names the system's configuration file, its directory takes the place of /etc/esdb.
 * It reads events, one per line, prints one line for each, "true" or what is wrong, and exits 0. Anything else fails all
 * of its events: a command that crashes, or never looks at its input, lets nothing in. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "libcore/base/json_writer.h"
#include "libcore/os/c_locale.h"
#include "libcore/os/calls.h"
#include "libcore/os/child.h"
#include "libcore/os/exit_report.h"
#include "libcore/schema/schema.h"

#define TIMEOUT_MS 60000u      /* for a batch, including the start of an interpreter on a busy host */
#define OUTPUT_MAX (64u << 20) /* reasons may quote their events */
#define READ_SIZE (64u << 10)

static int find(struct esdb_text name, char path[PATH_MAX], struct esdb_error *err) {
    const char *base = secure_getenv("XDG_CONFIG_HOME"), *home = secure_getenv("HOME");
    const char *system = secure_getenv("ESDB_CONFIG_SYSTEM");
    char own[PATH_MAX] = "";
    if (!system || !*system)
        system = "/etc/esdb/config.yaml";
    const char *slash = strrchr(system, '/');
    if (base && base[0] == '/')
        snprintf(own, sizeof own, "%s/esdb/checks/%.*s", base, (int)name.len, name.at);
    else if (home && home[0] == '/')
        snprintf(own, sizeof own, "%s/.config/esdb/checks/%.*s", home, (int)name.len, name.at);
    if (own[0] && es_path_exists(own))
        memcpy(path, own, sizeof own);
    else
        snprintf(path, PATH_MAX, "%.*schecks/%.*s", slash ? (int)(slash + 1 - system) : 0, system, (int)name.len,
                 name.at);
    if (!es_path_exists(path))
        return es_fail(err, ESDB_EUSAGE, "check '%.*s' is not installed on this host: create %s%s%s", (int)name.len,
                       name.at, own, own[0] ? " or " : "", path);
    return 0;
}

/* The input is a file in memory, so that the command can read and write in any order. */
static int start(char *path, struct esdb_text lines, struct es_process *p, int *report) {
    char *argv[] = {path, NULL};
    int out[2] = {-1, -1}, in = es_memory_file("events");
    int rc = in < 0 ? in : es_pwrite(in, lines.at, lines.len, 0);
    if (rc == 0)
        rc = es_pipe(out);
    const struct es_spawn check = {.program = path,
                                   .argv = argv,
                                   .environment = environ,
                                   .fds = (const int[]){in, out[1]},
                                   .fd_count = 2,
                                   .group = ES_OWN_GROUP,
                                   .ends_with_thread = true};
    if (rc == 0)
        rc = es_spawn_reporting(&check, &p->pid, report);
    if (in >= 0)
        es_close(&in);
    es_close(&out[1]);
    p->fd = out[0];
    return rc;
}

/* Reads the output until it ends or exceeds OUTPUT_MAX. */
static int collect(int fd, uint64_t deadline, struct es_buffer *output) {
    while (output->len <= OUTPUT_MAX) {
        uint64_t now = es_monotonic_ms();
        int ready =
            now < deadline ? es_poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, (int)(deadline - now)) : 0;
        if (ready == -EINTR)
            continue;
        if (ready <= 0)
            return ready == 0 ? -ETIMEDOUT : ready;
        if (es_buffer_reserve(output, READ_SIZE) < 0)
            return -ENOMEM;
        ssize_t n = es_pipe_read(fd, output->at + output->len, READ_SIZE);
        if (n <= 0 && n != -EINTR)
            return (int)n;
        output->len += n > 0 ? (size_t)n : 0;
    }
    return 0;
}

static int execute(char *path, struct esdb_text lines, struct es_buffer *output, int *status, struct esdb_error *err) {
    struct es_process p = {.fd = -1, .pidfd = -1};
    int report = -1;
    int rc = start(path, lines, &p, &report);
    if (rc < 0) {
        es_close(&p.fd);
        return es_fail(err, ESDB_EUSAGE, "%s cannot be run: %s", path, es_strerror(-rc));
    }
    rc = collect(p.fd, es_monotonic_ms() + TIMEOUT_MS, output);
    if (rc < 0 || output->len > OUTPUT_MAX)
        es_command_kill(p.pid);
    es_close(&p.fd);
    int waited = es_process_wait(&p, TIMEOUT_MS, status);
    waited = es_take_exit_report(&report, waited, status);
    if (rc == -ETIMEDOUT)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s did not finish within %u s", path, TIMEOUT_MS / 1000);
    return rc < 0 || waited < 0 ? es_fail(err, rc < 0 ? rc : waited, "running %s", path) : 0;
}

/* Returns whether the output can be trusted; if not, `reason` says why. */
static bool answered(struct esdb_text name, int status, struct esdb_text output, uint32_t count, char reason[160]) {
    size_t lines = 0;
    for (; output.len > 0; lines++)
        es_take_line(&output);
    if (WIFSIGNALED(status))
        snprintf(reason, 160, "check '%.*s' was killed by signal %d", (int)name.len, name.at, WTERMSIG(status));
    else if (WEXITSTATUS(status) != 0)
        snprintf(reason, 160, "check '%.*s' exited with status %d", (int)name.len, name.at, WEXITSTATUS(status));
    else
        snprintf(reason, 160, "check '%.*s' must print one line per event, but printed %zu for %u", (int)name.len,
                 name.at, lines, count);
    return status == 0 && lines == count;
}

static int put_answer(struct es_buffer *answers, struct esdb_text line) {
    if (fmt_text_is(line, "true"))
        es_put_bool(answers, NULL, true);
    else
        es_put_text(answers, NULL,
                    line.len == 0 || fmt_text_is(line, "false") ? FMT_TEXT("the check yields false") : line);
    es_buffer_add_string(answers, "\n");
    return es_buffer_check(answers);
}

int es_schema_run_command(struct esdb_text name, struct esdb_text lines, uint32_t count, struct es_buffer *answers,
                          struct esdb_error *err) {
    char path[PATH_MAX], reason[160];
    struct es_buffer output = {0};
    int status = 0, rc = find(name, path, err);
    if (rc == 0)
        rc = execute(path, lines, &output, &status, err);
    struct esdb_text rest = es_buffer_text(&output);
    bool trusted = rc == 0 && answered(name, status, rest, count, reason);
    for (uint32_t i = 0; rc == 0 && i < count; i++)
        rc = put_answer(answers, trusted ? es_take_line(&rest) : fmt_text(reason));
    es_buffer_release(&output);
    return rc;
}
