/* excluded_day.c: see excluded_day.h. */
#include "cmd/select/excluded_day.h"

#include <time.h>

#include "cmd/process/served.h"
#include "cmd/select/archive_option.h"
#include "cmd/select/query_options.h"
#include "libcore/base/warning.h"

/* Errors count as no event, because the tool reports them when it reads the events itself. */
static bool selects_event(esdb *db, const struct esdb_query *q) {
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody);
    struct esdb_error err = {0};
    esdb_archive_cursor *merged = NULL;
    esdb_archive *archive = NULL;
    esdb_cursor *stored = NULL;
    struct esdb_query on_demand = *q;
    struct esdb_event e;
    int rc = esdb_cursor_resume(db, q, NULL, ESDB_IGNORE_FAILED_SELECT, &stored, &err);

    on_demand.flags |= ESDB_ON_DEMAND;
    if (rc == 0 && cmd_has("with-archive"))
        rc = cmd_archive_open_for_reader(db, cmd_archive_where("with-archive"), &archive, &err);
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

void cmd_warn_of_excluded_day(esdb *db, const struct esdb_query *q) {
    uint64_t midnight_us;
    const char *option = cmd_option_selecting_only_midnight(&midnight_us);

    if (!option || !es_wants_caution(ES_WARN_DOUBTFUL_ARGUMENT))
        return;

    const time_t midnight = (time_t)(midnight_us / 1000000);
    const bool is_route = cmd_client_variable("ROUTE");
    char end[sizeof "2025-01-31T23:59:59.999999"];
    struct esdb_query rest = *q;
    uint64_t end_us;
    struct tm day;

    if (!localtime_r(&midnight, &day) || strftime(end, sizeof end, "%FT23:59:59.999999", &day) == 0 ||
        es_parse_time(end, &end_us, NULL) != 0)
        return;
    rest.limit = 1;
    cmd_change_times(&rest, option, midnight_us + 1, end_us);
    if (selects_event(db, &rest))
        es_caution(
            ES_WARN_DOUBTFUL_ARGUMENT,
            "the range begins and ends at 00:00, so later events of that day are left out; %s%s%s%s includes them",
            is_route ? "" : "--", option, is_route ? "=" : " ", end);
}
