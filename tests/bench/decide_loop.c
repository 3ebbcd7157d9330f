/* decide_loop STORE COUNT: appends single events, alternately with and without a condition on a type and a tag. The
 * condition is taken before the plain append, so there is always a newer event to examine. Prints the median time of
 * each kind in microseconds, with the condition first. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "libcore/esdb.h"

static struct esdb_error err;

static void must(int rc) {
    if (rc >= 0)
        return;
    fprintf(stderr, "decide_loop: %s\n", err.code ? err.text : esdb_strerror(rc));
    exit(1);
}

static double now_us(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec * 1e6 + (double)t.tv_nsec / 1e3;
}

static double timed_append(esdb *db, esdb_batch *b, const char *metadata, const char *seen) {
    const struct esdb_new_event e = {
        .stream_id = {"course-1", 8}, .event_type = {"Enrolled", 8}, .metadata = {metadata, strlen(metadata)}};
    struct esdb_receipt r;
    double begin = now_us();
    esdb_batch_clear(b);
    must(esdb_batch_add(b, &e, &err));
    if (seen)
        must(esdb_batch_expect_seen(b, (struct esdb_text){seen, strlen(seen)}, &err));
    must(esdb_append(db, b, 0, &r, &err));
    return now_us() - begin;
}

static int compare(const void *a, const void *b) {
    double x = *(const double *)a, y = *(const double *)b;
    return (x > y) - (x < y);
}

static double median(double *times, size_t count) {
    qsort(times, count, sizeof *times, compare);
    return times[count / 2];
}

int main(int argc, char **argv) {
    static const struct esdb_text type = {"Enrolled", 8}, tag = {"course:1", 8};
    size_t count = argc == 3 ? strtoul(argv[2], NULL, 10) : 0;
    double *times = count > 0 ? calloc(2 * count, sizeof *times) : NULL;
    struct esdb_query q;
    esdb_batch *b;
    esdb *db;
    if (!times) {
        fputs("usage: decide_loop STORE COUNT\n", stderr);
        return 2;
    }
    must(esdb_open(argv[1], ESDB_APPEND, &db, &err));
    must(esdb_batch_open(&b));
    esdb_query_init(&q);
    q.flags = ESDB_ALL;
    q.types = &type;
    q.tags = &tag;
    q.type_count = q.tag_count = 1;
    for (size_t i = 0; i < count; i++) {
        char *seen;
        must(esdb_seen(db, &q, &seen, &err));
        times[count + i] = timed_append(db, b, "{\"tags\":[\"course:2\"]}", NULL);
        times[i] = timed_append(db, b, "{\"tags\":[\"course:1\"]}", seen);
        free(seen);
    }
    printf("%.1f %.1f\n", median(times, count), median(times + count, count));
    esdb_batch_close(b);
    esdb_close(db);
    free(times);
    return 0;
}
