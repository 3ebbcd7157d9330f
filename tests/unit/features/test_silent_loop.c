/* The hint to a handler of --exec-loop that does not answer, with a clock that the handler sets. */
#include "tests/unit/store_fixture.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "libcore/consumer/follower.h"

static time_t now_s = 1000;

/* Replaces the C library's. The monotonic clock stands still, except in ppoll(). */
int clock_gettime(clockid_t which, struct timespec *out) {
    if (which != CLOCK_MONOTONIC)
        return (int)syscall(SYS_clock_gettime, which, out);
    *out = (struct timespec){.tv_sec = now_s};
    return 0;
}

/* Likewise. Ten seconds pass when each of two files appears. A follower does not blame its handler for time between two polls. */
int ppoll(struct pollfd *fds, nfds_t count, const struct timespec *timeout, const sigset_t *mask) {
    struct timespec left = timeout ? *timeout : (struct timespec){0}; /* the kernel changes it */
    int ready = (int)syscall(SYS_ppoll, fds, count, timeout ? &left : NULL, mask, (size_t)NSIG / 8);
    int saved = errno;

    now_s = 1000 + 10 * (access("late", F_OK) == 0) + 10 * (access("later", F_OK) == 0);
    errno = saved;
    return ready;
}

static void take_hint(void *context, const char *text) {
    int *hints = context;

    assert_string_equal(text, "sh has not answered yet; it must flush its output after each 'ok'");
    assert_int_equal(access("late", F_OK), 0);
    ++*hints;
    test_file_write("hinted", "", 0);
}

static void a_loop_that_falls_silent_for_ten_seconds_gets_one_hint(void **state) {
    static char sh[] = "sh", c[] = "-c";
    static char script[] =
        "read -r _; echo ok\n"
        "read -r _; : >late; echo late >&2; while [ -e late ] && [ ! -e hinted ]; do sleep 0.01; done; echo ok\n"
        "read -r _; : >later; echo later >&2; echo ok";
    char *const argv[] = {sh, c, script, NULL};
    struct es_follower_options o = {
        .command = {.mode = ES_COMMAND_LOOP, .window = 1, .workers = 1, .stop_timeout_ms = TEST_HOUR_MS, .argv = argv}};
    struct esdb_text stream = test_text("s");
    struct test_store s;
    struct esdb_query q;
    int hints = 0;

    (void)state;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    for (int i = 0; i < 3; i++)
        test_append(&s, "s", "1");
    assert_int_equal(chdir(s.path), 0);
    esdb_query_init(&q);
    q.streams = &stream;
    q.stream_count = 1;
    esdb_consume_options_init(&o.consume);
    o.consume.name = "loop";
    o.consume.query = &q;
    o.consume.once = true;
    o.consume.tell = take_hint;
    o.consume.tell_context = &hints;

    struct es_follower *f = es_follower_open(s.db, &o);

    assert_non_null(f);
    test_must_not_hang();
    assert_int_equal(es_follower_run_commands(f), 0);
    test_did_not_hang();
    assert_int_equal(es_follower_state(f).settled, 3);
    assert_int_equal(hints, 1);
    es_follower_close(f);
    test_store_close(&s);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_loop_that_falls_silent_for_ten_seconds_gets_one_hint)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
