/* table.h: what the tables of the SQLite extension share. Each is a table-valued function of a store's path.
 *
 * Conditions only narrow what is read: SQLite tests each of them again on every row. So narrowing may let too many rows
 * through, but never too few. LIMIT needs no help, since rows are read when SQLite asks for them. */
#ifndef SQL_TABLE_H
#define SQL_TABLE_H

#include "libcore/esdb.h"

#include <assert.h>
#include <sqlite3ext.h>
#include <string.h>
SQLITE_EXTENSION_INIT3

#define SQL_KEYS_MAX 6
enum sql_argument { SQL_STORE, SQL_SINCE, SQL_UNTIL, SQL_OPTIONS, SQL_ARGUMENTS_MAX };

/* What the words of SQL_OPTIONS ask for. */
struct sql_options {
    unsigned flags, ignore; /* as for esdb_cursor_resume() */
    bool is_consistent, is_strict;
};

/* A column by which the library can select. */
struct sql_key {
    enum { SQL_NO_KEY, SQL_NUMBER, SQL_NAME, SQL_PATTERN } kind;
    double share;           /* of the work that is left if its value is known: a guess, for the order of joins */
    bool ascends;           /* it never decreases from row to row, and the table can be read backwards */
    bool ascends_in_stream; /* the same among the rows of one stream */
    bool is_stream;         /* the column names that stream */
};

/* The values that a key may have. */
struct sql_wanted {
    uint64_t from, to;       /* inclusive */
    struct esdb_text *texts; /* owned; none: any */
    size_t count;
};

/* What a cursor has learnt about the removals in its store; see removals.c. */
struct sql_removals {
    unsigned checks, loss_checks;
    bool has_warned, is_accepted; /* about destroyed events */
    bool is_done_with_losses;
    uint64_t whole_from_position, whole_from_us;
};

struct sql_cursor {
    sqlite3_vtab_cursor base;
    const struct sql_table *table;
    struct sql_statement *statement;
    esdb *db;          /* its own, so that a statement reads the store that is at the path now */
    uint64_t end;      /* of the log when the statement first used the store: every round stops there */
    bool is_confirmed; /* `end` was found after esdb_confirm() */
    char *arguments[SQL_ARGUMENTS_MAX]; /* owned; NULL: not given */
    struct sql_removals removals;
    struct sql_options options;
    char *options_text;            /* from which they and the audience were made; owned; NULL: they were not yet */
    struct esdb_audience audience; /* of the thread while a method of this cursor runs */
    unsigned warnings;             /* that the audience has not accepted */
    struct sql_wanted wanted[SQL_KEYS_MAX];
    bool wants_nothing; /* no further row can match */
    bool is_reversed, has_ended;
    void *state; /* the table's; zeros before `begin` */
    struct esdb_error err;
};

/* The keys are the first columns, and the arguments follow the last. Functions return codes of the library. */
struct sql_table {
    const char *name, *schema;
    int column_count;
    bool shows_events; /* only such a table takes bookmarks, and the options about events */
    size_t state_size;
    struct {
        int (*begin)(struct sql_cursor *c, struct esdb_error *err); /* may be NULL */
        int (*next)(struct sql_cursor *c, struct esdb_error *err);
        int (*column)(struct sql_cursor *c, int column, sqlite3_context *out);
        void (*finish)(struct sql_cursor *c); /* after a round, which SQLite may have left early; may be NULL */
        void (*release)(void *state);         /* may be NULL */
    } methods;
    struct sql_key keys[SQL_KEYS_MAX];
};
extern const struct sql_table sql_events, sql_streams, sql_subscriptions, sql_end;

/* Returns the argument for which a hidden column stands. */
static inline enum sql_argument sql_argument_of(const struct sql_table *t, int column) {
    const int nth = column - t->column_count;
    assert(nth >= 0 && nth < SQL_ARGUMENTS_MAX);
    return nth == SQL_STORE || t->shows_events ? (enum sql_argument)nth : SQL_OPTIONS;
}

/* Chooses the conditions and the order to use, and later applies that plan to their values. Both return SQLite's codes. */
int sql_plan(const struct sql_table *t, sqlite3_index_info *info);
int sql_plan_apply(struct sql_cursor *c, const char *plan, int count, sqlite3_value **values);
void sql_plan_clear(struct sql_cursor *c);

/* The events that a round has passed. */
struct sql_range {
    struct esdb_query query;
    bool has_start;   /* the statement has a lower bound for positions, versions or times */
    bool only_losses; /* removals are ruled out, or reported in another way */
};

/* Fails if the statement must not go on without the range's missing events: they are archived, or they were destroyed although the
 * statement names a start. The second only tells whether the first would fail, or whether a strict table would. */
int sql_check_range(struct sql_cursor *c, const struct sql_range *range, struct esdb_error *err);
bool sql_range_is_doubtful(struct sql_cursor *c, const struct sql_range *range);

/* Warns if events of the range were destroyed or lost, once for each cursor. */
void sql_warn_of_range(struct sql_cursor *c, const struct sql_range *range);

/* Sets the text of an error, and evaluates to its code. */
#define SQL_FAIL(err, code, ...) (sqlite3_snprintf(sizeof((err)->text), (err)->text, __VA_ARGS__), (code))

/* Sets the value of a column to a copy of the text, or to NULL if the text is empty. */
static inline void sql_result_text(sqlite3_context *out, struct esdb_text text) {
    const char *at = text.len > 0 ? text.at : NULL;
    sqlite3_result_text(out, at, (int)text.len, SQLITE_TRANSIENT);
}

static inline void sql_result_integer(sqlite3_context *out, uint64_t n) {
    sqlite3_result_int64(out, (sqlite3_int64)n);
}

/* The library shows a system stream to whoever names it, but a condition must not add rows to a table. */
static inline bool sql_names_system_stream(struct esdb_text pattern) {
    return pattern.len > 0 && pattern.at[0] == '$';
}

static inline bool sql_names_one_stream(const struct esdb_query *q) {
    return q->stream_count == 1 && !memchr(q->streams[0].at, '*', q->streams[0].len);
}

/* Returns whether the range may have archived events, and the statement has not left them out. */
bool sql_range_needs_archives(struct sql_cursor *c, const struct esdb_query *q);

#endif
