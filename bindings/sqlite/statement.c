/* statement.c: see statement.h. */
#include "bindings/sqlite/statement.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>

struct sql_store_end {
    struct sql_store_end *next;
    dev_t device; /* of the directory, since its path can be spelt in many ways */
    ino_t inode;
    bool is_confirmed; /* a consistent read cannot use an end that was found without confirming it */
    uint64_t position;
};

static int count_running(sqlite3 *db) {
    int count = 0;
    for (sqlite3_stmt *s = sqlite3_next_stmt(db, NULL); s; s = sqlite3_next_stmt(db, s))
        count += sqlite3_stmt_busy(s) != 0;
    return count;
}

struct sql_statement *sql_statement_join(struct sql_connection *connection) {
    const bool is_alone = count_running(connection->db) == 1;
    struct sql_statement *s = is_alone ? &connection->alone : &connection->overlapping;
    s->is_alone = is_alone;
    s->cursors++;
    return s;
}

void sql_statement_leave(struct sql_statement *s) {
    assert(s->cursors > 0);
    if (--s->cursors > 0)
        return;
    while (s->ends) {
        struct sql_store_end *end = s->ends;
        s->ends = end->next;
        free(end);
    }
    sqlite3_free(s->warned);
    s->warned = NULL;
}

int sql_statement_share_end(struct sql_cursor *c) {
    struct sql_statement *s = c->statement;
    struct stat directory;
    if (!s->is_alone)
        return 0;
    if (stat(esdb_path(c->db), &directory) != 0)
        return -errno;
    for (const struct sql_store_end *end = s->ends; end; end = end->next) {
        if (end->device == directory.st_dev && end->inode == directory.st_ino && end->is_confirmed == c->is_confirmed) {
            c->end = MIN(c->end, end->position);
            return 0;
        }
    }
    struct sql_store_end *end = malloc(sizeof *end);
    if (!end)
        return -ENOMEM;
    *end = (struct sql_store_end){s->ends, directory.st_dev, directory.st_ino, c->is_confirmed, c->end};
    s->ends = end;
    return 0;
}

/* SQLite's log alone would reach hardly anyone: it is off in the shell, and Python cannot turn it on. */
void sql_statement_warn(void *cursor, const char *text) {
    struct sql_cursor *c = cursor;
    struct sql_statement *s = c->statement;
    c->warnings++;
    const char *bracket = strrchr(text, '[');
    const char *name = bracket ? bracket : text;
    if (s->warned && strstr(s->warned, name))
        return;
    s->warned = sqlite3_mprintf("%z%s", s->warned, name);
    sqlite3_log(SQLITE_WARNING, "%s:%s", c->table->name, strchr(text, ' ')); /* the code replaces the first word */
    fprintf(stderr, "%s: %s\n", c->table->name, text);
}
