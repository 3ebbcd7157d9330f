#include "cmd/cluster/cluster_alert.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "libcore/os/spawn.h"

#define COMMAND_MS 60000u /* a command that hangs must not suppress later alerts */
#define AGAIN_MS 10

/* A file in memory, so that it does not matter whether the command reads it. */
static struct cmd_out input;

struct cmd_out *cmd_cluster_alert_begin(const struct cluster_request *r) {
    static char room[8192];

    if (!r->command)
        return cmd_stdout();
    input = (struct cmd_out){
        .fd = memfd_create("report", MFD_CLOEXEC), .at = room, .room = sizeof room, .full = sizeof room};
    if (input.fd >= 0)
        return &input;
    cmd_message("cannot create the input of %s: %s", r->command[0], strerror(errno));
    exit(ES_EXIT_SYSTEM);
}

void cmd_cluster_print_record(struct cmd_out *out, struct es_buffer *record) {
    es_put_end(record);
    if (es_buffer_check(record) != 0)
        exit(cmd_report(-ENOMEM, NULL));
    cmd_out_stored_json(out, es_buffer_text(record));
    cmd_out_text(out, "\n");
}

/* Returns 0 or -errno. */
static int start(char *const *command, const struct cluster_alert *a, pid_t *pid) {
    if (lseek(input.fd, 0, SEEK_SET) < 0 || setenv("ESDB_NODE", a->node, 1) < 0 ||
        setenv("ESDB_STATE", a->state, 1) < 0 || setenv("ESDB_PREVIOUS_STATE", a->previous, 1) < 0)
        return -errno;
    const struct es_spawn alert = {.program = command[0],
                                   .argv = command,
                                   .environment = environ,
                                   .fds = &input.fd,
                                   .fd_count = 1,
                                   .group = ES_OWN_GROUP};

    return es_spawn(&alert, pid);
}

static void wait_for(const char *name, pid_t pid) {
    uint64_t end = es_monotonic_ms() + COMMAND_MS;
    int status = 0;

    while (waitpid(pid, &status, WNOHANG) == 0) {
        if (cmd_stopped || es_monotonic_ms() >= end)
            kill(-pid, SIGKILL);
        poll(NULL, 0, AGAIN_MS);
    }
    if (WIFEXITED(status) && WEXITSTATUS(status) != 0)
        cmd_message("%s: exit status %d", name, WEXITSTATUS(status));
    else if (WIFSIGNALED(status) && !cmd_stopped)
        cmd_message("%s: %s", name, es_monotonic_ms() >= end ? "killed after a minute" : strsignal(WTERMSIG(status)));
}

int cmd_cluster_alert_end(const struct cluster_request *r, const struct cluster_alert *a) {
    if (!r->command)
        return cmd_out_flush(cmd_stdout());
    pid_t pid = 0;
    int status = cmd_out_flush(&input);
    int rc = status == 0 ? start(r->command, a, &pid) : 0;

    close(input.fd);
    if (rc < 0) {
        cmd_message("%s: %s", r->command[0], strerror(-rc));
        return es_spawn_may_pass(rc) ? 0 : es_spawn_exit_status(rc);
    }
    if (status == 0)
        wait_for(r->command[0], pid);
    return status;
}
