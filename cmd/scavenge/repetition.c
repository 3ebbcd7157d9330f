/* repetition.c: see repetition.h. */
#include "cmd/scavenge/repetition.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cmd/common/cmd.h"
#include "libcore/base/error.h"
#include "libcore/os/spawn.h"

#define RUN_VARIABLE "ESDB_SCAVENGE_RUN" /* tells a process that it is one of the runs */
#define EXIT_NO_STORE 100                /* only from a run to its parent, since status 2 also means a usage error */

static char **arguments, **environment;
static bool is_run;

/* Copies a list that ends with NULL, and adds `last` to it. */
static char **copy_list(char *const *list, char *last) {
    size_t count = 0;

    while (list[count])
        count++;
    char **copy = cmd_alloc((count + 2) * sizeof *copy);
    memcpy(copy, list, count * sizeof *copy);
    copy[count] = last;
    return copy;
}

void cmd_repetition_prepare(char *const *argv) {
    static char mark[] = RUN_VARIABLE "=1";

    is_run = getenv(RUN_VARIABLE) != NULL;
    unsetenv(RUN_VARIABLE);
    arguments = copy_list(argv, NULL);
    environment = copy_list(environ, mark);
}

int cmd_status_without_store(int status) {
    return is_run ? EXIT_NO_STORE : status;
}

/* The signals stay blocked, so none is lost between two waits. The kernel keeps blocked signals even for process 1. */
static void block_signals(sigset_t *signals) {
    sigemptyset(signals);
    sigaddset(signals, SIGTERM);
    sigaddset(signals, SIGINT);
    sigaddset(signals, SIGCHLD);
    pthread_sigmask(SIG_BLOCK, signals, NULL);
}

/* Returns whether the signal asks us to stop. `limit` may be NULL. */
static bool wait_for_signal(const sigset_t *signals, const struct timespec *limit) {
    const int number = sigtimedwait(signals, NULL, limit);

    return number == SIGTERM || number == SIGINT;
}

/* Returns the run's wait status, or exits if we are asked to stop. A scavenge may be interrupted at any point. */
static int wait_for_run(const sigset_t *signals, pid_t run) {
    int status;

    while (!wait_for_signal(signals, NULL))
        for (pid_t ended; (ended = waitpid(-1, &status, WNOHANG)) > 0;) /* process 1 inherits orphans too */
            if (ended == run)
                return status;
    kill(run, SIGTERM);
    waitpid(run, NULL, 0);
    exit(cmd_finish(0));
}

/* Exits if we are asked to stop. */
static void pause_for(const sigset_t *signals, uint64_t pause_us) {
    const uint64_t end_us = es_monotonic_us() + pause_us;

    for (uint64_t now_us; (now_us = es_monotonic_us()) < end_us;) {
        const uint64_t left_us = end_us - now_us;
        const struct timespec left = {.tv_sec = (time_t)(left_us / 1000000),
                                      .tv_nsec = (long)(left_us % 1000000) * 1000};

        while (waitpid(-1, NULL, WNOHANG) > 0)
            ;
        if (wait_for_signal(signals, &left))
            exit(cmd_finish(0));
    }
}

/* Reports a failed run, or exits if it is pointless to go on. Some usage errors show only once the store is open. After a run
 * has got past them, status 2 has a cause that can be mended while we wait, such as a mistake in the configuration. */
static void judge_run(int status, bool *is_usage_valid) {
    const char *every = cmd_text("every");

    if (WIFSIGNALED(status)) {
        if (WTERMSIG(status) == SIGPIPE)
            cmd_end_by_signal(SIGPIPE);
        cmd_message("the run was ended by signal %d; the next one begins in %s", WTERMSIG(status), every);
    } else if (WEXITSTATUS(status) == EXIT_NO_STORE) {
        cmd_message("the run could not open the store; the next one begins in %s", every);
    } else if (WEXITSTATUS(status) == ES_EXIT_USAGE && !*is_usage_valid) {
        exit(cmd_finish(ES_EXIT_USAGE));
    } else {
        *is_usage_valid = true;
        if (WEXITSTATUS(status) != 0)
            cmd_message("the run ended with status %d; the next one begins in %s", WEXITSTATUS(status), every);
    }
}

static void repeat(uint64_t pause_us) {
    char program[PATH_MAX] = "";
    const struct es_spawn spawn = {
        .program = program, .argv = arguments, .environment = environment, .ends_with_thread = true};
    bool is_usage_valid = false;
    sigset_t signals;

    block_signals(&signals);
    if (readlink("/proc/self/exe", program, sizeof program - 1) < 0) {
        cmd_message("/proc/self/exe: %s", strerror(errno));
        exit(cmd_finish(ES_EXIT_SYSTEM));
    }
    for (;;) {
        pid_t run;
        const int rc = es_spawn(&spawn, &run);

        if (rc == 0)
            judge_run(wait_for_run(&signals, run), &is_usage_valid);
        else
            cmd_message("%s: %s; the next run begins in %s", program, esdb_strerror(rc), cmd_text("every"));
        pause_for(&signals, pause_us);
    }
}

static int parse_pause(const char *text, uint64_t *us, struct esdb_error *err) {
    uint64_t number;

    if (cmd_parse_number(text, &number) || es_parse_age(text, us, NULL) != 0)
        return es_fail(err, ESDB_EUSAGE, "'%.200s' is not a positive time with a unit, such as 30s, 10min, 1h or 1d",
                       text);
    return 0;
}

static void require_store(void) {
    esdb *db;

    if (cmd_open_directory(ESDB_READ, &db) != 0)
        exit(cmd_finish(EXIT_NO_STORE));
    cmd_leave_store(db);
}

void cmd_repeat_if_asked(void) {
    static const char *const single[] = {"erase", "erase-selected", "plan", "apply", "dry-run"};
    const char *path;

    if (!cmd_has("every"))
        return;
    const uint64_t pause_us = cmd_value("every", parse_pause, 0);
    for (size_t i = 0; i < sizeof single / sizeof *single; i++)
        cmd_refuse_both("every", single[i]);
    if (cmd_store_is_remote())
        cmd_usage_error("--every needs the store's directory, not an address; run it on the store's host");
    const int status = cmd_store_path(&path);
    if (status != 0)
        exit(cmd_finish(status));
    if (!is_run)
        repeat(pause_us);
    if (cmd_has("link")) /* looking it up would report a missing store with status 2 */
        require_store();
}
