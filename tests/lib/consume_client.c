/* consume NAME [WORD...]: esdb_consume() for tests: prints the id of each event of $ESDB_STORE. One of the type Bad fails until
 * there is a file "mended", and Stop stops it. */
#include <esdb.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
static volatile sig_atomic_t stop;
static void on_signal(int number) {
    stop = number;
}
static void tell(void *context, const char *text) {
    fprintf(context, "%s\n", text);
}
static bool is(const struct esdb_event *e, const char *type) {
    return e->event_type.len == strlen(type) && memcmp(e->event_type.at, type, e->event_type.len) == 0;
}
static enum esdb_handled handle(void *context, const struct esdb_event *e, char reason[ESDB_REASON_SIZE]) {
    ++*(int *)context;
    if (is(e, "Stop"))
        return ESDB_STOP;
    if (is(e, "Bad") && access("mended", F_OK) != 0) {
        snprintf(reason, ESDB_REASON_SIZE, "attempt %d", *(int *)context);
        return ESDB_FAILED;
    }
    printf("%.*s\n", (int)e->event_id.len, e->event_id.at);
    return fflush(stdout) == 0 ? ESDB_HANDLED : ESDB_STOP;
}
int main(int argc, char **argv) {
    struct esdb_consume_options o;
    struct esdb_error err = {0};
    struct esdb_text type = {"Other", 5};
    struct esdb_query q;
    int rc, calls = 0;
    esdb *db;
    signal(SIGTERM, on_signal);
    esdb_query_init(&q);
    q.flags = ESDB_ALL;
    esdb_consume_options_init(&o);
    o.name = argv[1];
    o.query = &q;
    o.stop = &stop;
    o.tell = tell;
    o.tell_context = stderr;
    o.retries = 2;
    o.backoff_ms = 10;
    for (int i = 2; i < argc; i++) {
        o.once |= strcmp(argv[i], "once") == 0;
        o.group |= strcmp(argv[i], "group") == 0;
        if (strcmp(argv[i], "end") == 0)
            o.from_position = ESDB_FROM_END;
        if (strcmp(argv[i], "recorded") == 0)
            o.query = NULL;
        if (strcmp(argv[i], "other") == 0)
            q.types = &type, q.type_count = 1;
        if (strcmp(argv[i], "lease") == 0)
            o.lease_ms = 2000;
    }
    if ((rc = esdb_open(getenv("ESDB_STORE"), ESDB_APPEND, &db, &err)) == 0) {
        rc = esdb_consume(db, &o, handle, &calls, &err);
        esdb_close(db);
    }
    if (rc != 0)
        fprintf(stderr, "%s\n", err.text);
    return esdb_exit_status(rc);
}
