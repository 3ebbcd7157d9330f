/* rivals STORE WRITERS APPENDS: WRITERS processes each append APPENDS events to one of two streams, with expected
 * versions, and through a combiner from their second append on (libcore/append/flat_combining.h). Prints the position of
 * each acknowledged event, for powerloss.c. */
#include "check.h"

#include <limits.h>
#include <sys/wait.h>

#include "libcore/files/handle.h"

static _Noreturn void write_events(const char *path, long writer, long appends) {
    struct esdb_error err = {0};
    esdb_batch *b;
    esdb *db;
    if (esdb_open(path, ESDB_APPEND, &db, &err) < 0 || esdb_batch_open(&b) < 0)
        die(err.text);
    esdb_set_lock_timeout(db, 60000);
    db->contentions = UINT_MAX / 2;
    int64_t expected = ESDB_NO_STREAM;
    for (long done = 0; done < appends;) {
        char data[512];
        struct esdb_receipt r;
        int len =
            snprintf(data, sizeof data, "{\"g\":\"r%ld.%ld\",\"i\":0,\"of\":1,\"f\":\"%0300d\"}", writer, done, 0);
        struct esdb_new_event e = {
            .stream_id = {writer % 2 ? "one" : "two", 3}, .event_type = {"T", 1}, .data = {data, (size_t)len}};
        err = (struct esdb_error){0};
        esdb_batch_clear(b);
        if (esdb_batch_add(b, &e, &err) < 0 || esdb_batch_expect(b, e.stream_id, expected, &err) < 0)
            die(err.text);
        int rc = esdb_append(db, b, 0, &r, &err);
        if (rc < 0 && rc != ESDB_ECONFLICT)
            die(err.text);
        expected = rc == 0 ? (int64_t)r.streams[0].last_version : err.actual;
        if (rc == 0) {
            dprintf(STDOUT_FILENO, "{\"position\":%" PRIu64 "}\n", r.last_position);
            done++;
        }
    }
    _exit(db->requests ? 0 : 1);
}

int main(int argc, char **argv) {
    if (argc != 4) {
        fprintf(stderr, "usage: rivals STORE WRITERS APPENDS\n");
        return 2;
    }
    int failed = 0;
    for (long i = 0; i < strtol(argv[2], NULL, 10); i++)
        if (fork() == 0)
            write_events(argv[1], i, strtol(argv[3], NULL, 10));
    for (int status; wait(&status) > 0;)
        failed |= status != 0;
    return failed;
}
