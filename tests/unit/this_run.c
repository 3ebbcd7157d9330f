/* this_run.c: see this_run.h. */
#include "tests/unit/this_run.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

/* NULL if it is unset or empty. */
static const char *setting(const char *name) {
    const char *text = getenv(name);
    return text && *text ? text : NULL;
}

uint64_t test_choose_seed(void) {
    const char *text = setting("SEED");
    uint64_t seed = text ? strtoull(text, NULL, 10) : 1;

    printf("SEED=%" PRIu64 "\n", seed);
    fflush(stdout);
    return seed;
}

bool test_run_is_quick(void) {
    return setting("QUICK") != NULL;
}

void test_must_not_hang(void) {
    alarm(60);
}

void test_did_not_hang(void) {
    alarm(0);
}

static bool is_awake(pid_t id) {
    char path[32], state = 'Z';

    snprintf(path, sizeof path, "/proc/%d/stat", (int)id);
    FILE *file = fopen(path, "r");
    if (!file)
        return false;
    int found = fscanf(file, "%*d (%*[^)]) %c", &state);
    fclose(file);
    return found == 1 && state != 'S' && state != 'Z';
}

void test_await_sleep(pid_t id) {
    while (is_awake(id))
        usleep(1000); /* sleep: between two looks */
}

long test_count_sleeps(void) {
    struct rusage usage = {0};

    getrusage(RUSAGE_THREAD, &usage);
    return usage.ru_nvcsw;
}
