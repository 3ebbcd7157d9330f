/* this_run.h: what the environment says about this run of the unit tests, and waiting without a clock. */
#ifndef TEST_THIS_RUN_H
#define TEST_THIS_RUN_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* The seed of a program's random tests, which it also prints: $SEED, or else 1. */
uint64_t test_choose_seed(void);

/* True in "make quick". */
bool test_run_is_quick(void);

/* Begins a test that takes seconds, so that "make quick" leaves it out. */
#define skip_if_quick()          \
    do {                         \
        if (test_run_is_quick()) \
            skip();              \
    } while (0)

/* Between these two, a minute ends the program. To show that a call does not wait for something, let that take an hour. */
#define TEST_HOUR_MS 3600000
void test_must_not_hang(void);
void test_did_not_hang(void);

/* Waits until a process or thread sleeps or has ended. */
void test_await_sleep(pid_t id);

/* How often the calling thread has gone to sleep so far. */
long test_count_sleeps(void);

#endif
