/* statement.h: what the uses of tables in one statement share: where each store ends, and which warnings were given.
 *
 * SQLite does not say to which statement a cursor belongs, but it keeps a statement's cursors open until the statement ends.
 * So the cursors that are opened while only one statement of the connection runs all belong to that statement. The others
 * cannot be told apart. They share their warnings, but no end, which might be older than their statement. */
#ifndef SQL_STATEMENT_H
#define SQL_STATEMENT_H

#include "bindings/sqlite/table.h"

struct sql_statement {
    size_t cursors; /* the rest is forgotten when the last one is closed */
    bool is_alone;
    char *warned;               /* the names of its warnings, or the texts of those without one; owned */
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

/* Shows a warning for the audience of a struct sql_cursor, unless its statement has had one of that name. */
void sql_statement_warn(void *cursor, const char *text);

#endif
