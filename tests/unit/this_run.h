/* this_run.h: what the environment says about this run of the unit tests. */
#ifndef TEST_THIS_RUN_H
#define TEST_THIS_RUN_H

#include <stdbool.h>
#include <stdint.h>

/* The seed of a program's random tests, which it also prints: $SEED, or else $RUN_SEED, or else one by chance. */
uint64_t test_choose_seed(void);

/* True in "make quick". */
bool test_run_is_quick(void);

/* Begins a test that takes seconds, so that "make quick" leaves it out. */
#define skip_if_quick()          \
    do {                         \
        if (test_run_is_quick()) \
            skip();              \
    } while (0)

#endif
