/* deciders STORE WRITERS ROUNDS: in each round, all writers read the same query, and then append on condition that its
 * result has not changed. Exactly one must succeed. Between reading and appending, each also appends an unrelated event
 * without a condition, so that these are written by other processes (libcore/append/flat_combining.h).
 * Prints the rounds and the bad ones. Status 0 when there is none. */
#include "check.h"

#include <pthread.h>
#include <sys/wait.h>

struct shared {
    pthread_barrier_t have_read, have_appended;
    _Atomic uint32_t winners[];
};

static struct esdb_text text_of(const char *s) {
    return (struct esdb_text){s, strlen(s)};
}

static uint64_t count_events(esdb *db, const struct esdb_query *q) {
    struct esdb_error err = {0};
    struct esdb_event e;
    esdb_cursor *c;
    uint64_t count = 0;
    int rc = esdb_cursor_open(db, q, &c, &err);
    while (rc == 0 && (rc = esdb_cursor_next(c, &e, &err)) == 0)
        count++;
    if (rc < 0)
        die(err.text);
    esdb_cursor_close(c);
    return count;
}

/* Returns false on a conflict. seen: NULL: no condition. */
static bool append(esdb *db, esdb_batch *b, const struct esdb_new_event *e, const char *seen) {
    struct esdb_error err = {0};
    struct esdb_receipt r;
    esdb_batch_clear(b);
    int rc = esdb_batch_add(b, e, &err);
    if (rc == 0 && seen)
        rc = esdb_batch_expect_seen(b, text_of(seen), &err);
    if (rc == 0)
        rc = esdb_append(db, b, 0, &r, &err);
    if (rc < 0 && (rc != ESDB_ECONFLICT || !seen))
        die(err.text);
    return rc == 0;
}

static void play_round(esdb *db, esdb_batch *b, struct shared *shared, long writer, long round) {
    char tag[32], metadata[64], stream[32], *seen;
    struct esdb_error err = {0};
    struct esdb_query q;
    snprintf(tag, sizeof tag, "seat:%ld", round);
    snprintf(metadata, sizeof metadata, "{\"tags\":[\"%s\"]}", tag);
    snprintf(stream, sizeof stream, "writer-%ld", writer);
    const struct esdb_text type = text_of("Booked"), tags = text_of(tag);
    esdb_query_init(&q);
    q.flags = ESDB_ALL;
    q.types = &type;
    q.tags = &tags;
    q.type_count = q.tag_count = 1;
    /* Searching all earlier rounds, too, would take quadratic time. */
    if (esdb_end_position(db, &q.from_position, &err) < 0 || esdb_seen(db, &q, &seen, &err) < 0)
        die(err.text);
    if (count_events(db, &q) != 0)
        die("the seat is booked before its round");
    pthread_barrier_wait(&shared->have_read);
    struct esdb_new_event e = {
        .stream_id = text_of(stream), .event_type = text_of("Viewed"), .metadata = text_of(metadata)};
    if ((writer + round) % 3 == 0)
        append(db, b, &e, NULL);
    e.event_type = type;
    shared->winners[round] += append(db, b, &e, seen);
    free(seen);
    pthread_barrier_wait(&shared->have_appended);
    if (writer == 0 && count_events(db, &q) != shared->winners[round])
        die("the store disagrees with the receipts");
}

static _Noreturn void play(const char *path, struct shared *shared, long writer, long rounds) {
    struct esdb_error err = {0};
    esdb_batch *b;
    esdb *db;
    if (esdb_open(path, ESDB_APPEND, &db, &err) < 0 || esdb_batch_open(&b) < 0)
        die(err.text);
    esdb_set_lock_timeout(db, 60000);
    for (long round = 0; round < rounds; round++)
        play_round(db, b, shared, writer, round);
    esdb_batch_close(b);
    esdb_close(db);
    _exit(0);
}

/* Waits for all writers. If one fails, the others would wait for it forever. */
static bool wait_for_all(pid_t *pids, long count) {
    bool good = true;
    int status;
    for (pid_t pid; (pid = wait(&status)) > 0;) {
        good = good && status == 0;
        for (long i = 0; i < count; i++)
            if (pids[i] == pid)
                pids[i] = 0;
            else if (!good && pids[i] > 0)
                kill(pids[i], SIGKILL);
    }
    return good;
}

int main(int argc, char **argv) {
    pid_t pids[64];
    pthread_barrierattr_t attr;
    long writers = argc == 4 ? strtol(argv[2], NULL, 10) : 0, rounds = argc == 4 ? strtol(argv[3], NULL, 10) : 0,
         bad = 0;
    if (writers < 1 || writers > 64 || rounds < 1)
        die("usage: deciders STORE WRITERS ROUNDS");
    struct shared *shared = mmap(NULL, sizeof *shared + (size_t)rounds * sizeof *shared->winners,
                                 PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (shared == MAP_FAILED)
        die("mmap");
    pthread_barrierattr_init(&attr);
    pthread_barrierattr_setpshared(&attr, PTHREAD_PROCESS_SHARED);
    pthread_barrier_init(&shared->have_read, &attr, (unsigned)writers);
    pthread_barrier_init(&shared->have_appended, &attr, (unsigned)writers);
    for (long i = 0; i < writers; i++) {
        if ((pids[i] = fork()) < 0)
            die("fork");
        if (pids[i] == 0)
            play(argv[1], shared, i, rounds);
    }
    bool finished = wait_for_all(pids, writers);
    for (long round = 0; round < rounds; round++)
        bad += shared->winners[round] != 1;
    printf("%ld %ld\n", rounds, bad);
    return !finished || bad > 0;
}
