#include "cmd/select/bare_position.h"

#include "cmd/process/process.h"

/* A cursor reports removals before its first event, whatever its filters. */
int cmd_check_bare_position(esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_query none = *q;
    struct esdb_event e;
    esdb_cursor *cursor;

    none.flags &= ~(unsigned)(ESDB_REVERSE | ESDB_UPCAST);
    none.select = fmt_text(NULL);
    none.limit = 0;

    int rc = esdb_cursor_resume(db, &none, &(struct esdb_bookmark){0}, 0, &cursor, err);

    if (rc != 0)
        return rc;
    rc = esdb_cursor_next(cursor, &e, err);
    esdb_cursor_close(cursor);
    return rc < 0 ? rc : 0;
}

void cmd_warn_of_removals(esdb *db, const struct esdb_query *q) {
    struct esdb_error err = {0};

    if (cmd_check_bare_position(db, q, &err) == ESDB_EINCOMPLETE)
        cmd_message("warning: %s", err.text);
}
