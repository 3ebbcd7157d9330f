/* any_event.c: see any_event.h. */
#include "cmd/select/any_event.h"

#include "cmd/options/arguments.h"
#include "cmd/select/archive_option.h"
#include "libcore/base/warning.h"

/* Errors count as no event, because the tool reports them when it reads the events itself. */
bool cmd_selects_any_event(esdb *db, const struct esdb_query *q) {
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody);
    struct esdb_error err = {0};
    esdb_archive_cursor *merged = NULL;
    esdb_archive *archive = NULL;
    esdb_cursor *stored = NULL;
    struct esdb_query on_demand = *q;
    struct esdb_event e;
    int rc = esdb_cursor_resume(db, q, NULL, ESDB_IGNORE_FAILED_SELECT, &stored, &err);

    on_demand.flags |= ESDB_ON_DEMAND;
    if (rc == 0)
        rc = cmd_archive_open_if_needed(db, q, &(struct es_read_purpose){.only_counts = true}, &archive, &err);
    if (archive)
        rc = esdb_archive_cursor_merge(archive, &on_demand, stored, &merged, &err);
    if (rc == 0)
        rc = merged ? esdb_archive_cursor_next(merged, &e, &err) : esdb_cursor_next(stored, &e, &err);
    esdb_archive_cursor_close(merged);
    esdb_cursor_close(stored);
    esdb_archive_close(archive);
    es_audience_swap(user);
    return rc == 0;
}

bool cmd_selects_any_archived_event(esdb_archive *a, const struct esdb_query *q) {
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody);
    struct esdb_query on_demand = *q;
    esdb_archive_cursor *c = NULL;
    struct esdb_error err = {0};
    struct esdb_event e;

    on_demand.flags |= ESDB_ON_DEMAND;

    const bool is_found =
        esdb_archive_cursor_open(a, &on_demand, &c, &err) == 0 && esdb_archive_cursor_next(c, &e, &err) == 0;

    esdb_archive_cursor_close(c);
    es_audience_swap(user);
    return is_found;
}
