/* this_run.c: what the environment says about this run of the unit tests. */
#include "tests/unit/this_run.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

/* NULL if it is unset or empty. */
static const char *setting(const char *name) {
    const char *text = getenv(name);
    return text && *text ? text : NULL;
}

uint64_t test_choose_seed(void) {
    const char *text = setting("SEED") ? setting("SEED") : setting("RUN_SEED");
    uint64_t seed = text ? strtoull(text, NULL, 10) : (uint64_t)time(NULL) * 2654435761u + (uint64_t)getpid();

    printf("SEED=%" PRIu64 "\n", seed);
    fflush(stdout);
    return seed;
}

bool test_run_is_quick(void) {
    return setting("QUICK") != NULL;
}
