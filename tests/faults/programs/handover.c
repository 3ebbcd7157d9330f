/* handover STORE COUNT: passes tokens around circles of processes, by COUNT events in all.
 *
 * Each process sleeps until its token arrives, and then appends one for the next. Followers usually read once a second in any
 * case. Here that limit is stretched to a minute, and reaching it ends the run with status 1, so no lost wake-up goes unnoticed.
 * The processes select their tokens in all the ways that have channels. Prints how often they slept on one. */
#include <err.h>
#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "libcore/os/calls.h"

static int wait_for_long(const _Atomic uint32_t *futex, uint32_t value, uint32_t bits, int timeout_ms);

/* This copy takes the place of the library's. */
#define es_futex_wait wait_for_long
#include "libcore/query/cursor_wait.c" /* NOLINT(bugprone-suspicious-include) */
#undef es_futex_wait

enum way { BY_STREAM, BY_TYPE, BY_STREAM_PREFIX, BY_TYPE_PREFIX, BY_TWO_STREAMS, WAYS };
enum { CIRCLES = 4, MEMBERS = WAYS, STRETCHED_MS = 60000 };

static atomic_long *sleeps_on_channels;
static struct esdb_error error;

static int wait_for_long(const _Atomic uint32_t *futex, uint32_t value, uint32_t bits, int timeout_ms) {
    static unsigned calls;
    if (timeout_ms < WAIT_SLICE_MS)
        return es_futex_wait(futex, value, bits, timeout_ms);
    *sleeps_on_channels += (uintptr_t)futex % FMT_HEAD_SIZE >= FMT_CHANNELS_OFFSET;
    if (++calls % 8 == 0) /* widens the gap between the last look at the log and the sleep */
        usleep(calls % 300);
    const int rc = es_futex_wait(futex, value, bits, STRETCHED_MS);
    if (rc == -ETIMEDOUT)
        errx(1, "a wake-up was lost");
    return rc;
}

static int must(int rc) {
    if (rc < 0)
        errx(2, "%s", error.code ? error.text : esdb_strerror(rc));
    return rc;
}

/* A token has this as both its stream and its type. */
static struct esdb_text name_of(char room[32], int circle, int member, const char *end) {
    snprintf(room, 32, "circle-%d-%d-%s", circle, member, end);
    return fmt_text(room);
}

static esdb_cursor *open_tokens(esdb *db, int circle, enum way way) {
    char room[32];
    const bool is_prefix = way == BY_STREAM_PREFIX || way == BY_TYPE_PREFIX;
    const struct esdb_text names[] = {name_of(room, circle, way, is_prefix ? "*" : "token"), FMT_TEXT("quiet")};
    struct esdb_query q;
    esdb_cursor *cursor;
    esdb_query_init(&q);
    if (way == BY_TYPE || way == BY_TYPE_PREFIX) {
        q.flags = ESDB_ALL;
        q.types = names;
        q.type_count = 1;
    } else {
        q.streams = names;
        q.stream_count = way == BY_TWO_STREAMS ? 2 : 1;
    }
    must(esdb_cursor_open(db, &q, &cursor, &error));
    return cursor;
}

static void take_part(const char *path, int circle, int member, long laps) {
    char room[32];
    const struct esdb_text next = name_of(room, circle, (member + 1) % MEMBERS, "token");
    const struct esdb_new_event token = {.stream_id = next, .event_type = next};
    struct esdb_receipt receipt;
    struct esdb_event e;
    esdb_batch *batch;
    esdb *db;
    must(esdb_open(path, ESDB_APPEND, &db, &error));
    must(esdb_batch_open(&batch));
    esdb_cursor *cursor = open_tokens(db, circle, (enum way)member);
    for (long lap = 0; lap < laps; lap++) {
        const bool begins = member == 0 && lap == 0;
        while (!begins && must(esdb_cursor_next(cursor, &e, &error)) == ESDB_END)
            must(es_cursor_wait_for_own(cursor, -1, &error));
        esdb_batch_clear(batch);
        must(esdb_batch_add(batch, &token, &error));
        must(esdb_append(db, batch, 0, &receipt, &error));
    }
    esdb_cursor_close(cursor);
    esdb_batch_close(batch);
    esdb_close(db);
}

int main(int argc, char **argv) {
    const long laps = argc == 3 ? strtol(argv[2], NULL, 10) / ((long)CIRCLES * MEMBERS) : 0;
    const pid_t parent = getpid();
    int status;
    if (laps < 1)
        errx(2, "usage: handover STORE COUNT");
    sleeps_on_channels = mmap(NULL, sizeof(long), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (sleeps_on_channels == MAP_FAILED)
        err(2, "mmap");
    for (int i = 0; i < CIRCLES * MEMBERS; i++) {
        const pid_t pid = fork();
        if (pid < 0)
            err(2, "fork");
        if (pid > 0)
            continue;
        if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent)
            return 2;
        take_part(argv[1], i / MEMBERS, i % MEMBERS, laps);
        return 0;
    }
    while (wait(&status) > 0)
        if (status != 0)
            return WIFEXITED(status) ? WEXITSTATUS(status) : 2;
    printf("%ld\n", (long)*sleeps_on_channels);
    return 0;
}
