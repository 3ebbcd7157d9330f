/*
 * writers: durable appends of processes that each own a stream. Prints events per second.
 *
 *   writers LOAD PATH PROCESSES EVENTS
 *
 *   plain     single events, to the store PATH
 *   paced     the same, 10,000 a second in all
 *   expect    single events, each with its expected version
 *   load      the same after reading the last ten events of the stream, as a command handler does
 *   batch     64 events at a time, with their expected version
 *   ceiling   what the machine allows without a store: records of an event's size go to the file PATH. Each process puts
 *             its record into shared memory and sleeps; one of them writes all, syncs, and wakes the others.
 *
 * The processes open PATH before they start together. Each run has streams of its own.
 */
#include <err.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/futex.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "libcore/esdb.h"
#include "libcore/os/clock.h"

enum load { PLAIN, PACED, EXPECT, LOAD, BATCH, CEILING, LOADS };
enum { PROCESSES_MAX = 500, BATCH_EVENTS = 64, LOADED_EVENTS = 10, RECORD_SIZE = 320, PACE_US = 100 };

static enum load load;
static const char *path;
static long processes, appends; /* of each process */
static int ready[2], go[2];     /* pipes whose end of file is the signal */
static struct timespec started;
static struct esdb_error error;

static void await_end(int pipe_ends[2]) {
    char byte;

    close(pipe_ends[1]);
    if (read(pipe_ends[0], &byte, 1) != 0)
        err(1, "waiting for the start");
}

static void await_start(void) {
    close(ready[1]);
    await_end(go);
}

/* ---- esdb ---- */

static int must(int rc) {
    if (rc < 0)
        errx(1, "%s", error.code ? error.text : esdb_strerror(rc));
    return rc;
}

static void load_stream(esdb *db, const struct esdb_text *stream) {
    struct esdb_query q;
    struct esdb_event event;
    esdb_cursor *cursor;

    esdb_query_init(&q);
    q.streams = stream;
    q.stream_count = 1;
    q.flags = ESDB_REVERSE;
    q.limit = LOADED_EVENTS;
    must(esdb_cursor_open(db, &q, &cursor, &error));
    while (must(esdb_cursor_next(cursor, &event, &error)) == 0)
        continue;
    esdb_cursor_close(cursor);
}

static void append_events(long number) {
    char name[64], data[256];
    const int name_len = snprintf(name, sizeof name, "account-%lx%08lx-%ld", started.tv_sec, started.tv_nsec, number);
    const int data_len = snprintf(data, sizeof data, "{\"pad\":\"%0200ld\"}", number);
    const struct esdb_new_event event = {
        .stream_id = {name, (size_t)name_len}, .event_type = {"Deposited", 9}, .data = {data, (size_t)data_len}};
    const long events = load == BATCH ? BATCH_EVENTS : 1;
    struct esdb_receipt receipt;
    esdb_batch *batch;
    esdb *db;

    must(esdb_open(path, ESDB_APPEND, &db, &error));
    must(esdb_batch_open(&batch));
    await_start();
    const uint64_t begin_us = es_monotonic_us();
    for (long i = 0; i < appends; i++) {
        const long early_us = load == PACED ? i * processes * PACE_US - (long)(es_monotonic_us() - begin_us) : 0;
        if (early_us > 0)
            usleep((useconds_t)early_us);
        if (load == LOAD && i > 0)
            load_stream(db, &event.stream_id);
        esdb_batch_clear(batch);
        for (long n = 0; n < events; n++)
            must(esdb_batch_add(batch, &event, &error));
        if (load != PLAIN && load != PACED)
            must(esdb_batch_expect(batch, event.stream_id, i * events - 1, &error));
        must(esdb_append(db, batch, 0, &receipt, &error));
    }
    esdb_batch_close(batch);
    esdb_close(db);
}

/* ---- the ceiling ---- */

enum state { IDLE, WAITING, TAKEN };

static struct {
    atomic_bool writing;
    _Atomic uint32_t syncs; /* the futex */
    off_t end;
    struct {
        _Alignas(64) _Atomic enum state state;
        char record[RECORD_SIZE];
    } slots[PROCESSES_MAX];
} *shared;
static int file;

static void make_file(void) {
    shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    file = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (shared == MAP_FAILED || file < 0 || fallocate(file, 0, 0, processes * appends * RECORD_SIZE) != 0 ||
        fsync(file) != 0)
        err(1, "%s", path);
}

static void write_waiting_records(void) {
    static char records[PROCESSES_MAX * RECORD_SIZE];
    ssize_t len = 0;

    for (long i = 0; i < processes; i++)
        if (shared->slots[i].state == WAITING) {
            shared->slots[i].state = TAKEN;
            memcpy(records + len, shared->slots[i].record, RECORD_SIZE);
            len += RECORD_SIZE;
        }
    if (len > 0 && (pwrite(file, records, (size_t)len, shared->end) != len || fdatasync(file) != 0))
        err(1, "%s", path);
    shared->end += len;
    for (long i = 0; i < processes; i++)
        if (shared->slots[i].state == TAKEN)
            shared->slots[i].state = IDLE;
    shared->writing = false;
    shared->syncs++;
    syscall(SYS_futex, &shared->syncs, FUTEX_WAKE, INT_MAX, NULL, NULL, 0);
}

static void append_records(long number) {
    await_start();
    for (long i = 0; i < appends; i++) {
        memset(shared->slots[number].record, (int)i, RECORD_SIZE);
        shared->slots[number].state = WAITING;
        for (uint32_t syncs = shared->syncs; shared->slots[number].state != IDLE; syncs = shared->syncs)
            if (atomic_exchange(&shared->writing, true))
                syscall(SYS_futex, &shared->syncs, FUTEX_WAIT, syncs, NULL, NULL, 0);
            else
                write_waiting_records();
    }
}

/* ---- the processes ---- */

static void start_process(long number) {
    pid_t parent = getpid(), pid = fork();

    if (pid < 0)
        err(1, "fork");
    if (pid > 0)
        return;
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent)
        _exit(1);
    (load == CEILING ? append_records : append_events)(number);
    _exit(0);
}

static double seconds_of_run(void) {
    struct timespec begin, end;
    int status;

    await_end(ready);
    clock_gettime(CLOCK_MONOTONIC, &begin);
    close(go[1]);
    while (wait(&status) > 0)
        if (status != 0)
            errx(1, "a writer has failed");
    clock_gettime(CLOCK_MONOTONIC, &end);
    return (double)(end.tv_sec - begin.tv_sec) + (double)(end.tv_nsec - begin.tv_nsec) / 1e9;
}

int main(int argc, char **argv) {
    static const char *const names[LOADS] = {"plain", "paced", "expect", "load", "batch", "ceiling"};

    while (argc == 5 && load < LOADS && strcmp(argv[1], names[load]) != 0)
        load++;
    processes = argc == 5 ? strtol(argv[3], NULL, 10) : 0;
    if (load == LOADS || processes < 1 || processes > PROCESSES_MAX)
        errx(2, "usage: writers plain|paced|expect|load|batch|ceiling PATH PROCESSES EVENTS");
    const long events_a_turn = processes * (load == BATCH ? BATCH_EVENTS : 1);

    path = argv[2];
    appends = strtol(argv[4], NULL, 10) / events_a_turn;
    if (appends < 1)
        errx(2, "%s events are too few for %ld processes", argv[4], processes);
    if (load == CEILING)
        make_file();
    if (pipe(ready) != 0 || pipe(go) != 0)
        err(1, "pipe");
    clock_gettime(CLOCK_REALTIME, &started);
    for (long i = 0; i < processes; i++)
        start_process(i);
    printf("%.1f\n", (double)(appends * events_a_turn) / seconds_of_run());
    return 0;
}
