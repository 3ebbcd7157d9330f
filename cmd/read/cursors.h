/* cursors.h: the events of a query from the log and, if it needs them, from archives, in the order of their positions. */
#ifndef CMD_READ_CURSORS_H
#define CMD_READ_CURSORS_H

#include "libcore/ops/reader_checks.h"

/* What all cursors of a read share. */
struct cmd_sources {
    esdb *db;
    esdb_archive *archive; /* owned; NULL: no cursor has needed any so far */
    struct es_read_purpose purpose;
};

/* All zero: closed. */
struct cmd_cursors {
    esdb_cursor *stored;
    esdb_archive_cursor *merged; /* reads `stored` too; NULL: there are no archives to read */
};

/* The texts of the query are borrowed. Events on which --select fails are only counted. Close *c even after a failure. */
int cmd_cursors_open(struct cmd_cursors *c, struct cmd_sources *sources, const struct esdb_query *q,
                     struct esdb_error *err);
void cmd_cursors_close(struct cmd_cursors *c);

static inline int cmd_cursors_next(struct cmd_cursors *c, struct esdb_event *out, struct esdb_error *err) {
    return c->merged ? esdb_archive_cursor_next(c->merged, out, err) : esdb_cursor_next(c->stored, out, err);
}

#endif
