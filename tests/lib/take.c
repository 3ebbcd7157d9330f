/* take NAME [once|group]: esdb_consumer_take() and the like for tests: runs commands from stdin on the subscription NAME of
 * $ESDB_STORE, and prints the results. Commands, one per line: take|handled|failed|refused|stop|lease|wait|poll and its numbers. */
#include <esdb.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *const answers[] = {"handled", "failed", "stop", "refused"};

static void print(int rc, const struct esdb_error *err) {
    printf("%s\n", rc == 0 ? "ok" : rc == ESDB_END ? "end" : err->text);
}

static void take(esdb_consumer *c, uint64_t client, uint64_t lease_ms) {
    struct esdb_error err = {0};
    struct esdb_event e;
    int rc = esdb_consumer_take(c, client, lease_ms ? lease_ms : UINT64_MAX, &e, &err);

    if (rc != 0)
        print(rc, &err);
    else
        printf("%" PRIu64 " %.*s\n", e.position, (int)e.data.len, e.data.at);
}

static void answer(esdb_consumer *c, const char *word, uint64_t client, uint64_t position) {
    struct esdb_error err = {0};

    for (int i = 0; i < 4; i++)
        if (strcmp(word, answers[i]) == 0)
            print(esdb_consumer_answer(c, client, position, (enum esdb_handled)i, "no reason", &err), &err);
}

static void wait_for_more(esdb_consumer *c, const char *word, uint64_t ms) {
    struct esdb_error err = {0};
    struct pollfd p = {esdb_consumer_fd(c, &err), POLLIN, 0};

    if (strcmp(word, "wait") == 0)
        print(esdb_consumer_wait(c, (int)ms, &err), &err);
    else if (poll(&p, 1, (int)ms) == 1)
        print(esdb_consumer_wait(c, 0, &err), &err);
    else
        printf("nothing\n");
}

int main(int argc, char **argv) {
    struct esdb_consume_options o;
    struct esdb_error err = {0};
    struct esdb_query q;
    esdb_consumer *c = NULL;
    uint64_t a = 0, b = 0;
    char word[16];
    int rc;
    esdb *db;

    esdb_query_init(&q);
    q.flags = ESDB_ALL;
    esdb_consume_options_init(&o);
    o.name = argv[1];
    o.query = &q;
    o.once = argc > 2 && strcmp(argv[2], "once") == 0;
    o.group = argc > 2 && strcmp(argv[2], "group") == 0;
    o.retries = 1;
    o.backoff_ms = 50;
    if ((rc = esdb_open(getenv("ESDB_STORE"), ESDB_APPEND, &db, &err)) == 0)
        rc = esdb_consumer_open(db, &o, &c, &err);
    for (char line[64]; rc == 0 && fgets(line, sizeof line, stdin); fflush(stdout)) {
        if (sscanf(line, "%15s %" SCNu64 " %" SCNu64, word, &a, &b) < 3)
            b = 0;
        if (strcmp(word, "take") == 0)
            take(c, a, b);
        else if (strcmp(word, "lease") == 0)
            esdb_consumer_lease(c, a, b);
        else if (strcmp(word, "wait") == 0 || strcmp(word, "poll") == 0)
            wait_for_more(c, word, a);
        else
            answer(c, word, a, b);
    }
    if (rc == 0)
        rc = esdb_consumer_close(c, &err);
    esdb_close(db);
    if (rc != 0)
        fprintf(stderr, "%s\n", err.text);
    return esdb_exit_status(rc);
}
