/* together STORE WRITERS KILLS SECONDS: WRITERS processes append single events synchronously, so that their appends
 * are combined (libcore/append/flat_combining.h). Meanwhile they are stopped for longer than the lock timeout, or
 * killed and replaced. Each acknowledged event must appear exactly once, where its receipt says; an event reported
 * as not written must be absent; any other may appear at most once. Every other append expects a version, and gets the
 * next one or a conflict that names a later one. Prints the number of appends, kills and errors.
 * Exits 0 if there were no errors. */
#include "check.h"

#include <sys/wait.h>

#define WRITERS_MAX 64
#define STREAMS 5
#define EVENTS_MAX 200000 /* of a writer */
#define ABSENT UINT64_MAX /* reported as not written */
#define LOCK_MS 30

struct writer {
    _Atomic uint32_t tried;
    uint64_t told[EVENTS_MAX]; /* position + 1; 0: no result, or outcome unknown */
    uint8_t seen[EVENTS_MAX];
};

struct shared {
    _Atomic bool stop;
    struct writer writer[];
};

static int append_one(esdb *db, esdb_batch *b, long writer, uint32_t n, int64_t expected, struct esdb_receipt *r,
                      struct esdb_error *err) {
    char data[64], stream[16];
    int len = snprintf(data, sizeof data, "{\"w\":%ld,\"n\":%" PRIu32 ",\"e\":%" PRId64 "}", writer, n, expected);
    int name = snprintf(stream, sizeof stream, "s-%" PRIu32, n / 4 % STREAMS);
    struct esdb_new_event e = {
        .stream_id = {stream, (size_t)name}, .event_type = {"Appended", 8}, .data = {data, (size_t)len}};
    esdb_batch_clear(b);
    int rc = esdb_batch_add(b, &e, err);
    if (rc == 0 && expected != ESDB_ANY)
        rc = esdb_batch_expect(b, e.stream_id, expected, err);
    return rc < 0 ? rc : esdb_append(db, b, 0, r, err);
}

static _Noreturn void write_events(const char *path, struct shared *shared, long number) {
    struct writer *w = &shared->writer[number];
    struct esdb_error err = {0};
    struct esdb_receipt r;
    esdb_batch *b;
    esdb *db;
    if (esdb_open(path, ESDB_APPEND, &db, &err) < 0 || esdb_batch_open(&b) < 0)
        die(err.text);
    esdb_set_lock_timeout(db, LOCK_MS);
    for (int64_t version = -1; !shared->stop && w->tried + 1 < EVENTS_MAX;) {
        uint32_t n = ++w->tried;
        int64_t expected = n % 2 == 1 && version >= 0 ? version : ESDB_ANY; /* of the append before, to this stream */
        err = (struct esdb_error){0};
        int rc = append_one(db, b, number, n, expected, &r, &err);
        bool conflicts = rc == ESDB_ECONFLICT && expected >= 0 && err.actual > expected;
        if (rc < 0 && rc != ESDB_EUNKNOWN && rc != ESDB_EUNAVAILABLE && !conflicts)
            die(err.text);
        w->told[n] = rc == 0 ? r.first_position + 1 : rc == ESDB_EUNKNOWN ? 0 : ABSENT;
        version = rc == 0 ? (int64_t)r.streams[0].last_version : -1;
    }
    esdb_close(db);
    _exit(0);
}

static pid_t start(const char *path, struct shared *shared, long number) {
    pid_t pid = fork();
    if (pid < 0)
        die("fork");
    if (pid == 0)
        write_events(path, shared, number);
    return pid;
}

/* Checks that an event in the log was attempted, is not a duplicate, has the expected version, and is where its receipt says. */
static bool is_right(struct shared *shared, long writers, const struct esdb_event *e) {
    long w = -1;
    uint32_t n = 0;
    int64_t expected = 0;
    char data[64] = "";
    memcpy(data, e->data.at, e->data.len < sizeof data ? e->data.len : sizeof data - 1);
    if (sscanf(data, "{\"w\":%ld,\"n\":%" SCNu32 ",\"e\":%" SCNd64 "}", &w, &n, &expected) != 3 || w < 0 ||
        w >= writers || n > shared->writer[w].tried || (expected != ESDB_ANY && e->version != (uint64_t)expected + 1))
        return false;
    uint64_t told = shared->writer[w].told[n];
    return ++shared->writer[w].seen[n] == 1 && (told == 0 || told == e->position + 1);
}

static uint64_t check_log(const char *path, struct shared *shared, long writers, uint64_t *events) {
    struct esdb_error err = {0};
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *c;
    esdb *db;
    uint64_t bad = 0;
    esdb_query_init(&q);
    q.flags = ESDB_ALL;
    if (esdb_open(path, 0, &db, &err) < 0 || esdb_cursor_open(db, &q, &c, &err) < 0)
        die(err.text);
    int rc;
    for (*events = 0; (rc = esdb_cursor_next(c, &e, &err)) == 0; ++*events)
        bad += !is_right(shared, writers, &e);
    if (rc != ESDB_END)
        die(err.text);
    esdb_cursor_close(c);
    esdb_close(db);
    for (long w = 0; w < writers; w++)
        for (uint32_t n = 0; n <= shared->writer[w].tried; n++)
            bad +=
                shared->writer[w].told[n] != 0 && shared->writer[w].told[n] != ABSENT && shared->writer[w].seen[n] == 0;
    return bad;
}

int main(int argc, char **argv) {
    if (argc != 5) {
        fprintf(stderr, "usage: together STORE WRITERS KILLS SECONDS\n");
        return 2;
    }
    long writers = strtol(argv[2], NULL, 10), kills = strtol(argv[3], NULL, 10), killed = 0, ended = 0;
    double end = seconds_now() + strtod(argv[4], NULL);
    pid_t pid[WRITERS_MAX];
    if (writers < 1 || writers > WRITERS_MAX)
        return 2;
    struct shared *shared = mmap(NULL, sizeof *shared + (size_t)writers * sizeof *shared->writer,
                                 PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (shared == MAP_FAILED)
        die("mmap");
    for (long i = 0; i < writers; i++)
        pid[i] = start(argv[1], shared, i);
    srandom((unsigned)time(NULL));
    while (killed < kills && seconds_now() < end) {
        long i = random() % writers;
        int status;
        usleep((useconds_t)(random() % 6000));
        if (random() % 8 == 0) {
            kill(pid[i], SIGSTOP);
            usleep((useconds_t)(random() % (3 * LOCK_MS * 1000)));
            kill(pid[i], SIGCONT);
            continue;
        }
        kill(pid[i], SIGKILL);
        waitpid(pid[i], &status, 0);
        killed++;
        ended += !WIFSIGNALED(status) && WEXITSTATUS(status) != 0;
        pid[i] = start(argv[1], shared, i);
    }
    shared->stop = true;
    for (int status; wait(&status) > 0;)
        ended += status != 0;
    uint64_t events, bad = check_log(argv[1], shared, writers, &events) + (uint64_t)ended;
    printf("%" PRIu64 " appends %ld kills %" PRIu64 " bad\n", events, killed, bad);
    return bad != 0;
}
