/* table.c: the entry point, and the methods that SQLite calls on a virtual table.
 *
 *   open_cursor --> filter --> has_ended, column, next, ... --> close_cursor
 *                     ^                    |
 *                     +--------------------+ the next round of a join
 *
 * Each round begins with a cleared state. The store stays open as long as its path is the same, so that all rounds stop
 * at the same end of the log. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bindings/sqlite/statement.h"

SQLITE_EXTENSION_INIT1

#define OLDEST_SQLITE 3040000   /* 3.40.0 */
#define CONFIRM_TIMEOUT_MS 5000 /* as in the tools */
#define NO_WARN "no-warn="

static const struct sql_table *const tables[] = {&sql_events, &sql_streams, &sql_subscriptions, &sql_end};
#define TABLE_COUNT (sizeof tables / sizeof *tables)

/* The extension in one connection. SQLite drops the module of each table by itself, and the last one frees this. */
struct extension {
    struct sql_connection connection;
    size_t users;
    struct module {
        const struct sql_table *table;
        struct extension *extension;
    } modules[TABLE_COUNT];
};

struct connected {
    sqlite3_vtab base;
    const struct sql_table *table;
    struct sql_connection *connection;
};

/* Always SQLITE_ERROR: a program would take SQLITE_CORRUPT or SQLITE_IOERR to be about its own database. */
static int report(struct sql_cursor *c, int rc) {
    if (rc >= 0)
        return SQLITE_OK;
    const char *text = c->err.text[0] ? c->err.text : esdb_strerror(rc);
    sqlite3_free(c->base.pVtab->zErrMsg);
    c->base.pVtab->zErrMsg = sqlite3_mprintf("%s: %s (status %d)", c->table->name, text, esdb_exit_status(rc));
    return SQLITE_ERROR;
}

static int connect_table(sqlite3 *db, void *data, int argc, const char *const *argv, sqlite3_vtab **out, char **why) {
    const struct module *module = data;
    const struct sql_table *table = module->table;
    (void)argc;
    (void)argv;
    (void)why;
    int rc = sqlite3_declare_vtab(db, table->schema);
    if (rc == SQLITE_OK) /* the views and triggers of a database file must not read its user's stores */
        rc = sqlite3_vtab_config(db, SQLITE_VTAB_DIRECTONLY);
    if (rc != SQLITE_OK)
        return rc;
    struct connected *t = calloc(1, sizeof *t);
    if (!t)
        return SQLITE_NOMEM;
    t->table = table;
    t->connection = &module->extension->connection;
    *out = &t->base;
    return SQLITE_OK;
}

static int disconnect_table(sqlite3_vtab *vtab) {
    free(vtab);
    return SQLITE_OK;
}

static int best_index(sqlite3_vtab *vtab, sqlite3_index_info *info) {
    return sql_plan(((struct connected *)vtab)->table, info);
}

static int open_cursor(sqlite3_vtab *vtab, sqlite3_vtab_cursor **out) {
    const struct sql_table *t = ((struct connected *)vtab)->table;
    struct sql_cursor *c = calloc(1, sizeof *c + t->state_size);
    if (!c)
        return SQLITE_NOMEM;
    *c = (struct sql_cursor){.table = t, .state = c + 1};
    c->statement = sql_statement_join(((struct connected *)vtab)->connection);
    *out = &c->base;
    return SQLITE_OK;
}

static void clear(struct sql_cursor *c) {
    struct esdb_audience *previous = esdb_audience_swap(&c->audience);
    if (c->table->methods.finish)
        c->table->methods.finish(c);
    if (c->table->methods.release)
        c->table->methods.release(c->state);
    esdb_audience_swap(previous);
    memset(c->state, 0, c->table->state_size);
    sql_plan_clear(c);
}

static int close_cursor(sqlite3_vtab_cursor *base) {
    struct sql_cursor *c = (struct sql_cursor *)base;
    clear(c);
    esdb_close(c->db);
    sql_statement_leave(c->statement);
    sqlite3_free(c->options_text);
    free(c);
    return SQLITE_OK;
}

/* Adds the names of all words "no-warn=" to `no_warn`. */
static int parse_options(struct sql_cursor *c, const char *at, sqlite3_str *no_warn, struct esdb_error *err) {
    struct sql_options *o = &c->options;
    char word[1024];
    *o = (struct sql_options){0};
    for (int len = 0; sscanf(at, "%1023s%n", word, &len) == 1; at += len) {
        if (strcmp(word, "consistent") == 0)
            o->is_consistent = true;
        else if (strcmp(word, "strict") == 0)
            o->is_strict = true;
        else if (strncmp(word, NO_WARN, strlen(NO_WARN)) == 0)
            sqlite3_str_appendf(no_warn, "%s,", word + strlen(NO_WARN));
        else if (!c->table->shows_events)
            return SQL_FAIL(err, ESDB_EUSAGE,
                            "unknown option '%.31s'; this table takes only 'consistent', 'strict' and 'no-warn=NAME'",
                            word);
        else if (strcmp(word, "upcast") == 0)
            o->flags |= ESDB_UPCAST;
        else if (strcmp(word, "system") == 0)
            o->flags |= ESDB_WITH_SYSTEM;
        else if (strcmp(word, "erasures") == 0)
            o->flags |= ESDB_WITH_ERASURES;
        else if (strcmp(word, "no-archive") == 0)
            o->flags |= ESDB_NO_ARCHIVE;
        else if (strcmp(word, "ignore-removals") == 0)
            o->ignore |= ESDB_IGNORE_REMOVALS;
        else
            return SQL_FAIL(err, ESDB_EUSAGE, "unknown option '%.31s'; see esdb-sqlite(3)", word);
    }
    return 0;
}

/* The rounds of a join share an audience as long as their options are the same. */
static int take_options(struct sql_cursor *c, struct esdb_error *err) {
    const char *text = c->arguments[SQL_OPTIONS] ? c->arguments[SQL_OPTIONS] : "";
    if (c->options_text && strcmp(c->options_text, text) == 0)
        return 0;
    sqlite3_str *no_warn = sqlite3_str_new(NULL);
    int rc = parse_options(c, text, no_warn, err);
    if (rc == 0 && sqlite3_str_errcode(no_warn) != SQLITE_OK)
        rc = -ENOMEM;
    if (rc == 0)
        rc = esdb_audience_init(&c->audience, sqlite3_str_value(no_warn), c->options.is_strict, sql_statement_warn, c,
                                err);
    sqlite3_free(sqlite3_str_finish(no_warn));
    sqlite3_free(c->options_text);
    c->options_text = rc == 0 ? sqlite3_mprintf("%s", text) : NULL;
    c->removals = (struct sql_removals){0};
    return rc;
}

/* For a message in which the library names the option of the tools. */
static void add_spelling(struct esdb_error *err, const char *what) {
    const size_t len = strlen(err->text);
    sqlite3_snprintf((int)(sizeof err->text - len), err->text + len, "; SQL spells %s " NO_WARN "NAME", what);
}

static int check_audience(struct sql_cursor *c) {
    const int rc = esdb_audience_check(&c->err);
    if (rc != 0 && !c->options.is_strict)
        add_spelling(&c->err, "that");
    return rc;
}

static int wait_in_touch(esdb *db, struct esdb_error *err) {
    const int rc = esdb_wait_in_touch(db, CONFIRM_TIMEOUT_MS, err);
    if (rc != 0)
        add_spelling(err, "the option");
    return rc;
}

/* Ends a call of the library: gives the thread its previous audience back, and fails if its own refuses what it has heard. */
static int conclude(struct sql_cursor *c, struct esdb_audience *previous, int rc) {
    if (rc >= 0)
        rc = check_audience(c);
    esdb_audience_swap(previous);
    return report(c, rc);
}

static int open_store(struct sql_cursor *c, struct esdb_error *err) {
    const char *path = c->arguments[SQL_STORE];
    if (!path || !*path || strstr(path, "://"))
        return SQL_FAIL(err, ESDB_EUSAGE, "the first argument must be the directory of a store");
    if (c->db && strcmp(esdb_path(c->db), path) == 0)
        return 0;
    esdb_close(c->db);
    c->db = NULL;
    c->is_confirmed = false;
    c->removals = (struct sql_removals){0};
    int rc = esdb_open(path, ESDB_READ, &c->db, err);
    if (rc == 0 && !c->options.is_consistent) /* that waits for more */
        rc = wait_in_touch(c->db, err);
    if (rc == 0)
        rc = esdb_end_position(c->db, &c->end, err);
    return rc == 0 ? sql_statement_share_end(c) : rc;
}

/* Moves the end past all that any node has committed. Once is enough for all rounds of a join. */
static int confirm(struct sql_cursor *c, struct esdb_error *err) {
    int rc = esdb_confirm(c->db, CONFIRM_TIMEOUT_MS, err);
    if (rc == 0)
        rc = esdb_end_position(c->db, &c->end, err);
    c->is_confirmed = rc == 0;
    return rc == 0 ? sql_statement_share_end(c) : rc;
}

static int next(sqlite3_vtab_cursor *base) {
    struct sql_cursor *c = (struct sql_cursor *)base;
    if (c->wants_nothing) {
        c->has_ended = true;
        return SQLITE_OK;
    }
    assert(c->db);
    struct esdb_audience *previous = esdb_audience_swap(&c->audience);
    int rc = c->table->methods.next(c, &c->err);
    c->has_ended = rc != 0;
    return conclude(c, previous, rc);
}

static int filter(sqlite3_vtab_cursor *base, int is_reversed, const char *plan, int count, sqlite3_value **values) {
    struct sql_cursor *c = (struct sql_cursor *)base;
    clear(c);
    c->is_reversed = is_reversed;
    int applied = sql_plan_apply(c, plan, count, values);
    if (applied != SQLITE_OK)
        return applied;
    int rc = take_options(c, &c->err);
    struct esdb_audience *previous = esdb_audience_swap(&c->audience);
    if (rc == 0)
        rc = open_store(c, &c->err);
    if (rc == 0 && c->options.is_consistent && !c->is_confirmed)
        rc = confirm(c, &c->err);
    if (rc == 0 && c->table->methods.begin)
        rc = c->table->methods.begin(c, &c->err);
    const int begun = conclude(c, previous, rc);
    return begun == SQLITE_OK ? next(base) : begun;
}

static int has_ended(sqlite3_vtab_cursor *base) {
    return ((struct sql_cursor *)base)->has_ended;
}

static int argument_column(struct sql_cursor *c, int n, sqlite3_context *out) {
    const char *value = c->arguments[sql_argument_of(c->table, n)];
    const int nth = n - c->table->column_count;
    if (!value) /* beyond 16 conditions SQLite tests arguments again, and NULL would drop every row */
        return SQL_FAIL(&c->err, ESDB_EUSAGE, "this statement needs a value for argument %d; '' means none", nth + 1);
    sqlite3_result_text(out, value, -1, SQLITE_TRANSIENT);
    return 0;
}

static int column(sqlite3_vtab_cursor *base, sqlite3_context *out, int n) {
    struct sql_cursor *c = (struct sql_cursor *)base;
    if (n >= c->table->column_count)
        return report(c, argument_column(c, n, out));
    if (c->table->shows_events) /* the row has been read, and there may be millions */
        return report(c, c->table->methods.column(c, n, out));
    struct esdb_audience *previous = esdb_audience_swap(&c->audience);
    return conclude(c, previous, c->table->methods.column(c, n, out));
}

static void drop_module(void *data) {
    struct extension *extension = ((struct module *)data)->extension;
    assert(extension->users > 0);
    if (--extension->users == 0)
        free(extension);
}

ESDB_API int sqlite3_extension_init(sqlite3 *db, char **why, const sqlite3_api_routines *api);
int sqlite3_extension_init(sqlite3 *db, char **why, const sqlite3_api_routines *api) {
    static const sqlite3_module module = {.xConnect = connect_table,
                                          .xDisconnect = disconnect_table,
                                          .xBestIndex = best_index,
                                          .xOpen = open_cursor,
                                          .xClose = close_cursor,
                                          .xFilter = filter,
                                          .xNext = next,
                                          .xEof = has_ended,
                                          .xColumn = column};
    SQLITE_EXTENSION_INIT2(api)
    if (sqlite3_libversion_number() < OLDEST_SQLITE) {
        *why = sqlite3_mprintf("esdb needs SQLite 3.40 or newer, not %s", sqlite3_libversion());
        return SQLITE_ERROR;
    }
    struct extension *extension = calloc(1, sizeof *extension);
    if (!extension)
        return SQLITE_NOMEM;
    extension->connection.db = db;
    int rc = SQLITE_OK;
    for (size_t i = 0; rc == SQLITE_OK && i < TABLE_COUNT; i++) {
        extension->modules[i] = (struct module){tables[i], extension};
        extension->users++; /* SQLite also drops a module that it fails to create */
        rc = sqlite3_create_module_v2(db, tables[i]->name, &module, &extension->modules[i], drop_module);
    }
    return rc;
}
