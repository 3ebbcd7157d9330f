/* statement.h: what the uses of tables in one statement share: where each store ends, and whether a warning was given.
 *
 * SQLite does not say to which statement a cursor belongs, but it keeps a statement's cursors open until the statement ends.
 * So the cursors that are opened while only one statement of the connection runs all belong to that statement. The others
 * cannot be told apart. They share their warning, but no end, which might be older than their statement. */
#ifndef SQL_STATEMENT_H
#define SQL_STATEMENT_H

#include "bindings/sqlite/table.h"

struct sql_statement {
    size_t cursors; /* the rest is forgotten when the last one is closed */
    bool is_alone;
    bool has_warned;
    struct sql_store_end *ends; /* owned */
};

struct sql_connection {
    sqlite3 *db;
    struct sql_statement alone, overlapping;
};

/* For a cursor that is opened, and closed. */
struct sql_statement *sql_statement_join(struct sql_connection *connection);
void sql_statement_leave(struct sql_statement *s);

/* Moves the end that a cursor has just found back to the one that its statement found first. 0 or -errno. */
int sql_statement_share_end(struct sql_cursor *c);

/* Gives the warning of a statement, which must not have had one. */
void sql_statement_warn(struct sql_cursor *c, const char *text);

#endif
