/* link_edit.c: esdb-link create, start, stop and delete. */
#include "cmd/link/link_actions.h"
#include "cmd/select/time_hints.h"
#include "libcore/append/second_look.h"
#include "libcore/retention/parked_copies.h"

int cmd_link_create(esdb *db, const struct link_request *r) {
    struct esdb_link_definition d = {
        .selection = &r->selection, .program = fmt_text(r->program), .timeout_ms = (uint32_t)r->timeout_ms};
    struct esdb_error err = {0};
    int rc = es_confirm_before_look(db, &err);

    if (rc == 0)
        rc = cmd_find_from(db, &r->from, &d.start, &err);
    if (rc == 0)
        rc = esdb_link_create(db, fmt_text(r->names[0]), &d, &err);
    if (rc == 0)
        cmd_hint_at_start_time(db, &r->selection, r->from.epoch_us);
    if (rc == 1)
        rc = err.code = ESDB_EINCOMPLETE;
    return cmd_report(rc, &err);
}

static int change(esdb *db, const struct link_request *r, struct esdb_text name, struct esdb_error *err) {
    if (r->action == LINK_DELETE && r->with_stream)
        es_warn_of_all_parked_copies(db, name);
    if (r->action == LINK_DELETE)
        return esdb_link_delete(db, name, r->with_stream, err);
    return r->action == LINK_START ? esdb_link_start(db, name, err) : esdb_link_stop(db, name, err);
}

int cmd_link_change(esdb *db, const struct link_request *r) {
    int status = 0;

    for (int i = 0; i < r->count; i++) {
        struct esdb_error err = {0};
        int one = cmd_report(change(db, r, fmt_text(r->names[i]), &err), &err);

        status = status ? status : one;
    }
    return status;
}
