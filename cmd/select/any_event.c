/* any_event.c: see any_event.h. */
#include "cmd/select/any_event.h"

#include "cmd/options/arguments.h"
#include "cmd/select/archive_option.h"
#include "libcore/base/warning.h"
#include "libcore/query/hidden.h"

/* Errors count as no event, because the tool reports them when it reads the events itself. */
bool cmd_selects_any_event(esdb *db, const struct esdb_query *q) {
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody);
    struct esdb_query any = *q;
    esdb_cursor *cursor = NULL;
    struct esdb_event e;

    any.flags |= cmd_select_archives(db) | ES_ONLY_COUNTS;
    any.step_max = 0;

    const bool is_found = esdb_cursor_resume(db, &any, NULL, ESDB_IGNORE_FAILED_SELECT, &cursor, NULL) == 0 &&
                          esdb_cursor_next(cursor, &e, NULL) == 0;

    esdb_cursor_close(cursor);
    es_audience_swap(user);
    return is_found;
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
