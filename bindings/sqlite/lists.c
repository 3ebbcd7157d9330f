/* lists.c: esdb_streams, esdb_subscriptions and esdb_end, whose arguments are the store and the options.
 *
 * A list is opened when its first row is asked for, so a round whose conditions exclude every row reads nothing. */
#include <stdlib.h>

#include "bindings/sqlite/table.h"

/* ---- esdb_streams ---- */

enum { STREAM, COUNT, FIRST_VERSION, LAST_VERSION, STREAM_COLUMNS };

struct streams {
    esdb_stream_list *list;
    struct esdb_stream_info info;
};

static int next_stream(struct sql_cursor *c, struct esdb_error *err) {
    struct streams *s = c->state;
    if (!s->list) {
        /* The library takes one pattern. If several are wanted, SQLite picks them from all streams. */
        struct esdb_text pattern = {0};
        if (c->wanted[STREAM].count == 1)
            pattern = c->wanted[STREAM].texts[0];
        if (sql_names_system_stream(pattern))
            return ESDB_END;
        int rc = esdb_stream_list_open(c->db, pattern, 0, &s->list, err);
        if (rc != 0)
            return rc;
    }
    return esdb_stream_list_next(s->list, &s->info, err);
}

static int stream_column(struct sql_cursor *c, int n, sqlite3_context *out) {
    const struct streams *s = c->state;
    switch (n) {
    case STREAM:
        sql_result_text(out, s->info.stream_id);
        break;
    case COUNT:
        sql_result_integer(out, s->info.count);
        break;
    case FIRST_VERSION:
        sql_result_integer(out, s->info.first_version);
        break;
    case LAST_VERSION:
        sql_result_integer(out, s->info.last_version);
        break;
    }
    return 0;
}

static void release_streams(void *state) {
    struct streams *s = state;
    esdb_stream_list_close(s->list);
}

const struct sql_table sql_streams = {
    .name = "esdb_streams",
    .schema = "CREATE TABLE x(stream_id TEXT, count INTEGER, first_version INTEGER, last_version INTEGER,"
              "esdb_store HIDDEN, esdb_options HIDDEN, PRIMARY KEY(stream_id, esdb_store)) WITHOUT ROWID",
    .column_count = STREAM_COLUMNS,
    .keys = {[STREAM] = {.kind = SQL_PATTERN, .share = 1e-5}},
    .state_size = sizeof(struct streams),
    .methods = {.next = next_stream, .column = stream_column, .release = release_streams},
};

/* ---- esdb_subscriptions ---- */

enum { NAME, SELECTOR, CHECKPOINT, HELD, LAG, PARKED, SUBSCRIPTION_COLUMNS };

struct subscriptions {
    struct esdb_text *names;
    size_t count, taken;
    esdb_subscription *current;
};

static int next_subscription(struct sql_cursor *c, struct esdb_error *err) {
    struct subscriptions *s = c->state;
    if (!s->names) {
        int rc = esdb_subscription_names(c->db, &s->names, &s->count, err);
        if (rc < 0)
            return rc;
    }
    esdb_subscription_close(s->current);
    s->current = NULL;
    while (s->taken < s->count) {
        const struct esdb_text name = s->names[s->taken++];
        int rc = esdb_subscription_open(c->db, name, 0, &s->current, err);
        if (rc != ESDB_ENOTFOUND)
            return rc;
        *err = (struct esdb_error){0}; /* it was removed meanwhile */
    }
    return ESDB_END;
}

static int lag_column(esdb_subscription *subscription, sqlite3_context *out, struct esdb_error *err) {
    struct esdb_subscription_lag lag = {0};
    int rc = esdb_subscription_lag(subscription, UINT64_MAX, &lag, err);
    if (lag.damage.code == ESDB_ECORRUPT)
        return SQL_FAIL(err, ESDB_ECORRUPT, "%s", lag.damage.text);
    if (rc < 0)
        return rc;
    sql_result_integer(out, lag.events);
    return 0;
}

static int parked_column(esdb *db, struct esdb_text name, sqlite3_context *out, struct esdb_error *err) {
    struct esdb_parked_entry *entries = NULL;
    size_t count = 0;
    int rc = esdb_parked_list(db, name, &entries, &count, err);
    free(entries);
    if (rc < 0)
        return rc;
    sql_result_integer(out, count);
    return 0;
}

/* Lag and parked events take reading, so they are counted only for a statement that asks for them. */
static int subscription_column(struct sql_cursor *c, int n, sqlite3_context *out) {
    struct subscriptions *s = c->state;
    struct esdb_subscription_info info;
    int rc = esdb_subscription_info(s->current, &info, &c->err);
    if (rc < 0)
        return rc;
    switch (n) {
    case NAME:
        sql_result_text(out, info.name);
        break;
    case SELECTOR:
        sql_result_text(out, info.selector);
        break;
    case CHECKPOINT:
        sql_result_integer(out, info.position);
        break;
    case HELD:
        sql_result_integer(out, info.held);
        break;
    case LAG:
        return lag_column(s->current, out, &c->err);
    case PARKED:
        return parked_column(c->db, info.name, out, &c->err);
    }
    return 0;
}

static void release_subscriptions(void *state) {
    struct subscriptions *s = state;
    esdb_subscription_close(s->current);
    free(s->names);
}

const struct sql_table sql_subscriptions = {
    .name = "esdb_subscriptions",
    .schema = "CREATE TABLE x(name TEXT, selector TEXT, checkpoint INTEGER, held INTEGER, lag INTEGER, parked INTEGER,"
              "esdb_store HIDDEN, esdb_options HIDDEN, PRIMARY KEY(name, esdb_store)) WITHOUT ROWID",
    .column_count = SUBSCRIPTION_COLUMNS,
    .state_size = sizeof(struct subscriptions),
    .methods = {.next = next_subscription, .column = subscription_column, .release = release_subscriptions},
};

/* ---- esdb_end ---- */

enum { POSITION, BOOKMARK, END_COLUMNS };

static int next_end(struct sql_cursor *c, struct esdb_error *err) {
    c->wants_nothing = true; /* after this row */
    return esdb_bookmark_make(c->db, c->end, c->state, err);
}

static int end_column(struct sql_cursor *c, int n, sqlite3_context *out) {
    if (n == POSITION) {
        sql_result_integer(out, c->end);
        return 0;
    }
    char text[ESDB_BOOKMARK_SIZE];
    const size_t len = esdb_bookmark_print(c->state, text);
    sql_result_text(out, (struct esdb_text){.at = text, .len = len});
    return 0;
}

const struct sql_table sql_end = {
    .name = "esdb_end",
    .schema = "CREATE TABLE x(position INTEGER, bookmark TEXT,"
              "esdb_store HIDDEN PRIMARY KEY, esdb_options HIDDEN) WITHOUT ROWID",
    .column_count = END_COLUMNS,
    .state_size = sizeof(struct esdb_bookmark),
    .methods = {.next = next_end, .column = end_column},
};
