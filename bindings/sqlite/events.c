/* events.c: esdb_events(store, since, until, options). */
#include <stdio.h>
#include <string.h>

#include "bindings/sqlite/table.h"

enum { POSITION, STREAM, VERSION, ID, TYPE, EPOCH_US, DATA, METADATA, DATA_TYPE, METADATA_TYPE, COLUMNS };

struct events {
    esdb_cursor *cursor;
    struct esdb_event event;
    unsigned flags, ignore;
};

static int parse_options(struct events *s, const char *at, struct esdb_error *err) {
    char word[32];
    for (int len = 0; sscanf(at, "%31s%n", word, &len) == 1; at += len) {
        if (strcmp(word, "upcast") == 0)
            s->flags |= ESDB_UPCAST;
        else if (strcmp(word, "system") == 0)
            s->flags |= ESDB_WITH_SYSTEM;
        else if (strcmp(word, "erasures") == 0)
            s->flags |= ESDB_WITH_ERASURES;
        else if (strcmp(word, "ignore-removals") == 0)
            s->ignore |= ESDB_IGNORE_REMOVALS;
        else
            return SQL_FAIL(err, ESDB_EUSAGE, "unknown option '%s'; see esdb-sqlite(3)", word);
    }
    return 0;
}

static bool has(const struct sql_cursor *c, enum sql_argument a) {
    return c->arguments[a] && c->arguments[a][0];
}

/* Leaves *out alone if the argument is not given. */
static int take_bookmark(struct sql_cursor *c, enum sql_argument a, struct esdb_bookmark *out, struct esdb_error *err) {
    if (!has(c, a))
        return 0;
    int rc = esdb_bookmark_parse((struct esdb_text){c->arguments[a], strlen(c->arguments[a])}, out, err);
    if (rc == 0)
        rc = esdb_bookmark_check(c->db, out, err);
    if (rc == 0 && out->position > c->end) /* it was made after the store was opened, or on another node */
        rc = esdb_end_position(c->db, &c->end, err);
    if (rc == 0 && out->position > c->end)
        return SQL_FAIL(err, ESDB_EUNAVAILABLE, "%s: this node has not reached the bookmark yet", esdb_path(c->db));
    return rc;
}

static int begin(struct sql_cursor *c, struct esdb_error *err) {
    struct events *s = c->state;
    const struct sql_wanted *w = c->wanted;
    struct esdb_bookmark since = {0}, until = {.position = c->end};
    struct esdb_query q;
    int rc = has(c, SQL_OPTIONS) ? parse_options(s, c->arguments[SQL_OPTIONS], err) : 0;
    if (rc == 0)
        rc = take_bookmark(c, SQL_SINCE, &since, err);
    if (rc == 0)
        rc = take_bookmark(c, SQL_UNTIL, &until, err);
    if (rc == 0 && has(c, SQL_UNTIL) && until.position < since.position)
        rc = SQL_FAIL(err, ESDB_EUSAGE, "the second bookmark is before the first");
    c->wants_nothing |= until.position <= since.position || until.position <= w[POSITION].from;
    if (rc < 0 || c->wants_nothing)
        return rc;
    /* The library shows a system stream to whoever names it, but a condition must not add rows to a table. */
    for (size_t i = 0; i < w[STREAM].count && !(s->flags & ESDB_WITH_SYSTEM); i++)
        if (w[STREAM].texts[i].len > 0 && w[STREAM].texts[i].at[0] == '$')
            w[STREAM].texts[i].len = 0; /* the name of no stream */
    esdb_query_init(&q);
    q.flags = s->flags | (w[STREAM].count == 0 ? ESDB_ALL : 0) | (c->is_reversed ? ESDB_REVERSE : 0);
    q.streams = w[STREAM].texts;
    q.stream_count = w[STREAM].count;
    q.types = w[TYPE].texts;
    q.type_count = w[TYPE].count;
    q.ids = w[ID].texts;
    q.id_count = w[ID].count;
    q.from_position = w[POSITION].from;
    q.to_position = w[POSITION].to < until.position ? w[POSITION].to : until.position - 1;
    q.from_version = w[VERSION].from;
    q.to_version = w[VERSION].to;
    q.since_us = w[EPOCH_US].from;
    q.until_us = w[EPOCH_US].to;
    return esdb_cursor_resume(c->db, &q, has(c, SQL_SINCE) ? &since : NULL, s->ignore, &s->cursor, err);
}

static int next(struct sql_cursor *c, struct esdb_error *err) {
    struct events *s = c->state;
    return esdb_cursor_next(s->cursor, &s->event, err);
}

static int column(struct sql_cursor *c, int n, sqlite3_context *out) {
    const struct esdb_event *e = &((struct events *)c->state)->event;
    const uint64_t *numbers[COLUMNS] = {[POSITION] = &e->position, [VERSION] = &e->version, [EPOCH_US] = &e->epoch_us};
    const struct esdb_text *names[] = {[STREAM] = &e->stream_id, [ID] = &e->event_id, [TYPE] = &e->event_type};
    const struct esdb_text *contents[] = {&e->data, &e->metadata, &e->data_content_type, &e->metadata_content_type};
    if (n < DATA)
        return numbers[n] ? SQL_INTEGER(out, *numbers[n]) : SQL_TEXT(out, *names[n]);
    if (n != DATA || !e->binary)
        return SQL_TEXT(out, *contents[n - DATA]);
    sqlite3_result_blob(out, e->data.at, (int)e->data.len, SQLITE_TRANSIENT);
    return 0;
}

static void release(void *state) {
    esdb_cursor_close(((struct events *)state)->cursor);
}

const struct sql_table sql_events = {
    .name = "esdb_events",
    .schema = "CREATE TABLE x(position INTEGER, stream_id TEXT, version INTEGER, event_id TEXT, event_type TEXT,"
              "epoch_us INTEGER, data TEXT, metadata TEXT, data_content_type TEXT, metadata_content_type TEXT,"
              "esdb_store HIDDEN, esdb_since HIDDEN, esdb_until HIDDEN, esdb_options HIDDEN,"
              "PRIMARY KEY(position, esdb_store)) WITHOUT ROWID",
    .column_count = COLUMNS,
    .keys = {[POSITION] = {SQL_NUMBER, 1e-7, true},
             [STREAM] = {SQL_PATTERN, 1e-5, false},
             [VERSION] = {SQL_NUMBER, 0.4, false},
             [ID] = {SQL_NAME, 1e-6, false},
             [TYPE] = {SQL_PATTERN, 0.1, false},
             [EPOCH_US] = {SQL_NUMBER, 1e-5, true}},
    .state_size = sizeof(struct events),
    .methods = {begin, next, column, release}};
