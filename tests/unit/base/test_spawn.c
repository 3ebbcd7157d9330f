/* What a program gets from es_spawn(). */
#include "tests/unit/store_fixture.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "libcore/os/spawn.h"

static int run(char *const *argv, const int *fds, int fd_count) {
    const struct es_spawn s = {
        .program = argv[0], .argv = argv, .environment = environ, .fds = fds, .fd_count = fd_count};
    pid_t pid;
    int status;
    assert_int_equal(es_spawn(&s, &pid), 0);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    return status;
}

static int run_shell(char *script, const int *fds, int fd_count) {
    return run((char *[]){"sh", "-c", script, NULL}, fds, fd_count);
}

static void a_descriptor_arrives_though_its_number_is_given_to_another(void **state) {
    (void)state;
    int ends[2], kept = fcntl(0, F_DUPFD_CLOEXEC, 10);
    char got[8] = "";
    assert_int_equal(pipe2(ends, O_CLOEXEC), 0);
    assert_int_equal(dup3(ends[1], 0, O_CLOEXEC), 0);
    close(ends[1]);
    assert_int_equal(run_shell("cat && printf a", (int[]){ES_FD_NULL, 0}, 2), 0);
    assert_int_equal(run_shell("printf b >&0", (int[]){0}, 1), 0);
    assert_int_equal(dup2(kept, 0), 0);
    assert_int_equal(read(ends[0], got, sizeof got), 2);
    assert_string_equal(got, "ab");
    close(ends[0]);
    close(kept);
}

static void only_signals_of_a_terminal_stay_ignored_and_none_blocked(void **state) {
    (void)state;
    sigset_t all, before;
    sigfillset(&all);
    signal(SIGHUP, SIG_IGN);
    signal(SIGPIPE, SIG_IGN);
    sigprocmask(SIG_SETMASK, &all, &before);
    int hung_up = run_shell("kill -HUP $$", NULL, 0);
    int broken = run_shell("kill -PIPE $$", NULL, 0);
    int blocked = run((char *[]){"grep", "-q", "^SigBlk:.0*$", "/proc/self/status", NULL}, NULL, 0);
    sigprocmask(SIG_SETMASK, &before, NULL);
    signal(SIGHUP, SIG_DFL);
    signal(SIGPIPE, SIG_DFL);
    assert_int_equal(hung_up, 0);
    assert_int_equal(WTERMSIG(broken), SIGPIPE);
    assert_int_equal(blocked, 0);
}

static void a_failure_leaves_no_child_and_has_the_status_of_a_shell(void **state) {
    (void)state;
    static const struct {
        char *program;
        int rc, status;
    } cases[] = {{"", -ENOENT, 127},
                 {"esdb-no-such-program", -ENOENT, 127},
                 {"/dev/null/x", -ENOTDIR, 127},
                 {"/", -EACCES, 126}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct es_spawn s = {.program = cases[i].program, .argv = (char *[]){"x", NULL}, .environment = environ};
        pid_t pid = 0;
        int rc = es_spawn(&s, &pid);
        assert_int_equal(rc, cases[i].rc);
        assert_false(es_spawn_may_pass(rc));
        assert_int_equal(es_spawn_exit_status(rc), cases[i].status);
        assert_int_equal(pid, 0);
        assert_int_equal(waitpid(-1, NULL, WNOHANG), -1);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_descriptor_arrives_though_its_number_is_given_to_another),
        cmocka_unit_test(only_signals_of_a_terminal_stay_ignored_and_none_blocked),
        cmocka_unit_test(a_failure_leaves_no_child_and_has_the_status_of_a_shell),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
