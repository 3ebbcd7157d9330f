/* unix_time_position.c: see unix_time_position.h. */
#include "libcore/ops/unix_time_position.h"

#include <string.h>

#include "format/text/compare.h"
#include "libcore/base/number.h"
#include "libcore/base/warning.h"
#include "libcore/os/clock.h"

#define BILLION UINT64_C(1000000000)
#define YEAR_SECONDS (366 * 86400)

void es_warn_of_unix_time_position(esdb *db, const char *option, const char *value) {
    uint64_t position, end;

    if (!value || !es_digits_parse(fmt_text(value), &position))
        return;

    uint64_t seconds = position;

    for (int unit = 0; unit < 2 && seconds >= 1000 * ES_UNIX_TIME_MIN; unit++)
        seconds /= 1000;
    /* A number that stands for "no limit" is round, or lies far in the future. */
    if (seconds < ES_UNIX_TIME_MIN || seconds % BILLION == 0 || seconds > es_clock_us() / 1000000 + YEAR_SECONDS ||
        esdb_end_position(db, &end, NULL) != 0 || position <= end)
        return;
    es_failure(ES_WARN_DOUBTFUL_ARGUMENT, "--%s: the store has no position %llu; for a time, use --%s @%llu", option,
               (unsigned long long)position, strcmp(option, "to") == 0 ? "until" : "since",
               (unsigned long long)seconds);
}
