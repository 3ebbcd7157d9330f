/* link_edit.c: esdb-link create, start, stop and delete. */
#include "cmd/link/link_actions.h"

int cmd_link_create(esdb *db, const struct link_request *r) {
    struct esdb_link_definition d = {
        .selection = &r->selection, .program = fmt_text(r->program), .timeout_ms = (uint32_t)r->timeout_ms};
    struct esdb_error err = {0};
    int rc = cmd_find_from(db, &r->from, &d.start, &err);

    if (rc == 0)
        rc = esdb_link_create(db, fmt_text(r->names[0]), &d, &err);
    if (rc == 1)
        rc = err.code = ESDB_EINCOMPLETE;
    return cmd_report(rc, &err);
}

static int change_each(esdb *db, const struct link_request *r,
                       int (*change)(esdb *db, struct esdb_text name, struct esdb_error *err)) {
    int status = 0;

    for (int i = 0; i < r->count; i++) {
        struct esdb_error err = {0};
        int one = cmd_report(change(db, fmt_text(r->names[i]), &err), &err);

        status = status ? status : one;
    }
    return status;
}

int cmd_link_start(esdb *db, const struct link_request *r) {
    return change_each(db, r, esdb_link_start);
}

int cmd_link_stop(esdb *db, const struct link_request *r) {
    return change_each(db, r, esdb_link_stop);
}

static int delete_alone(esdb *db, struct esdb_text name, struct esdb_error *err) {
    return esdb_link_delete(db, name, false, err);
}

static int delete_with_stream(esdb *db, struct esdb_text name, struct esdb_error *err) {
    return esdb_link_delete(db, name, true, err);
}

int cmd_link_delete(esdb *db, const struct link_request *r) {
    return change_each(db, r, r->with_stream ? delete_with_stream : delete_alone);
}
