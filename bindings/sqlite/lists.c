/* lists.c: esdb_streams(store), esdb_subscriptions(store) and esdb_end(store). */
#include <stdlib.h>

#include "bindings/sqlite/table.h"

struct streams {
    esdb_stream_list *list;
    struct esdb_stream_info info;
};

static int next_stream(struct sql_cursor *c, struct esdb_error *err) {
    struct streams *s = c->state;
    struct esdb_text pattern = c->wanted[0].count == 1 ? c->wanted[0].texts[0] : (struct esdb_text){0};
    if (pattern.len > 0 && pattern.at[0] == '$') /* system streams are not in this table, even by name */
        return ESDB_END;
    int rc = s->list ? 0 : esdb_stream_list_open(c->db, pattern, 0, &s->list, err);
    return rc == 0 ? esdb_stream_list_next(s->list, &s->info, err) : rc;
}

static int stream_column(struct sql_cursor *c, int n, sqlite3_context *out) {
    const struct esdb_stream_info *i = &((struct streams *)c->state)->info;
    const uint64_t numbers[] = {i->count, i->first_version, i->last_version};
    return n == 0 ? SQL_TEXT(out, i->stream_id) : SQL_INTEGER(out, numbers[n - 1]);
}

static void release_streams(void *state) {
    esdb_stream_list_close(((struct streams *)state)->list);
}

const struct sql_table sql_streams = {
    .name = "esdb_streams",
    .schema = "CREATE TABLE x(stream_id TEXT, count INTEGER, first_version INTEGER, last_version INTEGER,"
              "esdb_store HIDDEN, PRIMARY KEY(stream_id, esdb_store)) WITHOUT ROWID",
    .column_count = 4,
    .keys = {{SQL_PATTERN, 1e-5, false}},
    .state_size = sizeof(struct streams),
    .methods = {NULL, next_stream, stream_column, release_streams}};

enum { NAME, SELECTOR, CHECKPOINT, HELD, LAG, PARKED, SUBSCRIPTION_COLUMNS };

struct subscriptions {
    struct esdb_text *names;
    size_t count, taken;
    esdb_subscription *current;
};

static int next_subscription(struct sql_cursor *c, struct esdb_error *err) {
    struct subscriptions *s = c->state;
    int rc = s->names ? 0 : esdb_subscription_names(c->db, &s->names, &s->count, err);
    esdb_subscription_close(s->current);
    s->current = NULL;
    while (rc == 0 && s->taken < s->count) {
        int opened = esdb_subscription_open(c->db, s->names[s->taken++], 0, &s->current, err);
        if (opened != ESDB_ENOTFOUND)
            return opened;
        *err = (struct esdb_error){0}; /* it was removed meanwhile */
    }
    return rc < 0 ? rc : ESDB_END;
}

/* Lag and parked events take reading, so they are counted only for a statement that asks for them. */
static int subscription_column(struct sql_cursor *c, int n, sqlite3_context *out) {
    struct subscriptions *s = c->state;
    struct esdb_subscription_info info;
    struct esdb_subscription_lag lag = {0};
    struct esdb_parked_entry *entries = NULL;
    size_t parked = 0;
    int rc = esdb_subscription_info(s->current, &info, &c->err);
    if (rc == 0 && n == LAG)
        rc = esdb_subscription_lag(s->current, UINT64_MAX, &lag, &c->err);
    if (rc == 0 && n == PARKED)
        rc = esdb_parked_list(c->db, info.name, &entries, &parked, &c->err);
    free(entries);
    if (lag.damage.code == ESDB_ECORRUPT)
        rc = SQL_FAIL(&c->err, ESDB_ECORRUPT, "%s", lag.damage.text);
    if (rc < 0)
        return rc;
    const struct esdb_text texts[] = {[NAME] = info.name, [SELECTOR] = info.selector};
    const uint64_t numbers[] = {
        [CHECKPOINT] = info.position, [HELD] = info.held, [LAG] = lag.events, [PARKED] = parked};
    return n < CHECKPOINT ? SQL_TEXT(out, texts[n]) : SQL_INTEGER(out, numbers[n]);
}

static void release_subscriptions(void *state) {
    struct subscriptions *s = state;
    esdb_subscription_close(s->current);
    free(s->names);
}

const struct sql_table sql_subscriptions = {
    .name = "esdb_subscriptions",
    .schema = "CREATE TABLE x(name TEXT, selector TEXT, checkpoint INTEGER, held INTEGER, lag INTEGER, parked INTEGER,"
              "esdb_store HIDDEN, PRIMARY KEY(name, esdb_store)) WITHOUT ROWID",
    .column_count = SUBSCRIPTION_COLUMNS,
    .state_size = sizeof(struct subscriptions),
    .methods = {NULL, next_subscription, subscription_column, release_subscriptions}};

static int next_end(struct sql_cursor *c, struct esdb_error *err) {
    c->wants_nothing = true; /* after this row */
    return esdb_bookmark_make(c->db, c->end, c->state, err);
}

static int end_column(struct sql_cursor *c, int n, sqlite3_context *out) {
    char text[ESDB_BOOKMARK_SIZE];
    struct esdb_text bookmark = {text, esdb_bookmark_print(c->state, text)};
    return n == 0 ? SQL_INTEGER(out, c->end) : SQL_TEXT(out, bookmark);
}

const struct sql_table sql_end = {
    .name = "esdb_end",
    .schema = "CREATE TABLE x(position INTEGER, bookmark TEXT, esdb_store HIDDEN PRIMARY KEY) WITHOUT ROWID",
    .column_count = 2,
    .state_size = sizeof(struct esdb_bookmark),
    .methods = {NULL, next_end, end_column, NULL}};
