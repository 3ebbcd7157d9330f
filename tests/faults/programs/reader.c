/* reader.c: a program that gets events through the library, for tests/matrix. It prints them, and exits as a tool would.
 *
 *   reader cursor|consume NAME once|follow STREAMS stored|upcast|erasures SELECT
 *
 * cursor keeps a bookmark in the file NAME, and stops at the first report. consume holds the subscription NAME. After an
 * event with "gate" in its id, both wait until the file `gate` is not locked. */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "libcore/esdb.h"

static volatile int stopped;

static void stop(int signal) {
    stopped = signal;
}

static void tell(void *context, const char *text) {
    (void)context;
    fprintf(stderr, "%s\n", text);
}

static struct esdb_text text_of(const char *s) {
    return (struct esdb_text){*s ? s : NULL, strlen(s)};
}

static void print(const struct esdb_event *e) {
    char *line = malloc(esdb_event_json_room(e));
    if (!line)
        abort();
    printf("%.*s\n", (int)esdb_event_json(e, line), line);
    fflush(stdout);
    free(line);
    if (memmem(e->event_id.at, e->event_id.len, "gate", 4)) {
        int gate = open("gate", O_RDONLY);
        flock(gate, LOCK_SH);
        close(gate);
    }
}

static enum esdb_handled handle(void *context, const struct esdb_event *e, char reason[ESDB_REASON_SIZE]) {
    (void)context;
    (void)reason;
    print(e);
    return ESDB_HANDLED;
}

static int consume(esdb *db, const char *name, bool once, struct esdb_error *err) {
    struct esdb_consume_options o;
    esdb_consume_options_init(&o);
    o.name = name;
    o.once = once;
    o.lease_ms = 2000;
    o.stop = &stopped;
    o.tell = tell;
    return esdb_consume(db, &o, handle, NULL, err);
}

/* ESDB_END: there is no file yet. */
static int load(const char *path, struct esdb_bookmark *b, struct esdb_error *err) {
    char text[ESDB_BOOKMARK_SIZE];
    FILE *file = fopen(path, "r");
    if (!file)
        return ESDB_END;
    size_t len = fread(text, 1, sizeof text, file);
    fclose(file);
    return esdb_bookmark_parse((struct esdb_text){text, len}, b, err);
}

static void save(const char *path, esdb_cursor *c) {
    char text[ESDB_BOOKMARK_SIZE];
    struct esdb_bookmark b;
    esdb_cursor_bookmark(c, &b);
    FILE *file = fopen(path, "w");
    if (!file || fwrite(text, esdb_bookmark_print(&b, text), 1, file) != 1 || fclose(file) != 0)
        abort();
}

static int follow(esdb *db, const char *path, const struct esdb_query *q, bool once, struct esdb_error *err) {
    struct esdb_bookmark b;
    struct esdb_event e;
    esdb_cursor *c;
    int rc = load(path, &b, err);
    if (rc >= 0)
        rc = esdb_cursor_resume(db, q, rc == 0 ? &b : NULL, 0, &c, err);
    if (rc < 0)
        return rc;
    while (rc >= 0 && !stopped) {
        rc = esdb_cursor_next(c, &e, err);
        if (rc == 0)
            print(&e);
        if (rc != ESDB_END)
            continue;
        save(path, c);
        if (once)
            break;
        do
            rc = esdb_cursor_wait(c, 1000, err);
        while (rc == ESDB_END && !stopped);
    }
    if (rc == ESDB_EINCOMPLETE || rc == ESDB_ESELECT || rc == ESDB_EINVALID)
        save(path, c);
    esdb_cursor_close(c);
    return rc;
}

int main(int argc, char **argv) {
    struct esdb_error err = {0};
    struct esdb_query q;
    esdb *db = NULL;
    if (argc != 7)
        return 2;
    const struct esdb_text streams = text_of(argv[4]);
    bool once = strcmp(argv[3], "once") == 0, consumes = strcmp(argv[1], "consume") == 0;
    esdb_query_init(&q);
    q.streams = &streams;
    q.stream_count = 1;
    q.flags = strcmp(argv[5], "upcast") == 0 ? ESDB_UPCAST : 0;
    q.flags |= strcmp(argv[5], "erasures") == 0 ? ESDB_WITH_ERASURES : 0;
    q.select = text_of(argv[6]);
    sigaction(SIGTERM, &(struct sigaction){.sa_handler = stop}, NULL);
    int rc = esdb_open(getenv("ESDB_STORE"), consumes ? ESDB_APPEND : ESDB_READ, &db, &err);
    if (rc == 0)
        rc = consumes ? consume(db, argv[2], once, &err) : follow(db, argv[2], &q, once, &err);
    if (rc < 0)
        tell(NULL, err.text);
    esdb_close(db);
    return rc < 0 ? esdb_exit_status(rc) : 0;
}
