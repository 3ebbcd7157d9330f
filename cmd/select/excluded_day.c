/* excluded_day.c: see excluded_day.h. */
#include "cmd/select/excluded_day.h"

#include <time.h>

#include "cmd/process/served.h"
#include "cmd/select/any_event.h"
#include "cmd/select/query_options.h"
#include "libcore/base/warning.h"

void cmd_warn_of_excluded_day(esdb *db, esdb_archive *only_archives, const struct esdb_query *q) {
    uint64_t midnight_us;
    const char *option = cmd_option_selecting_only_midnight(&midnight_us);

    if (!option || es_is_accepted(ES_WARN_DOUBTFUL_ARGUMENT))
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
    if (only_archives ? cmd_selects_any_archived_event(only_archives, &rest) : cmd_selects_any_event(db, &rest))
        es_failure(
            ES_WARN_DOUBTFUL_ARGUMENT,
            "the range begins and ends at 00:00, so later events of that day are left out; %s%s%s%s includes them",
            is_route ? "" : "--", option, is_route ? "=" : " ", end);
}
