/* unclear_time.c: see unclear_time.h. */
#include "libcore/options/unclear_time.h"

#include "libcore/base/rfc3339.h"
#include "libcore/base/timespec.h"
#include "libcore/base/warning.h"
#include "libcore/options/option.h"
#include "libcore/os/clock.h"

void es_warn_of_unclear_time(const char *name, const char *value) {
    char utc[ES_RFC3339_ROOM];
    uint64_t epoch_us;

    if (!value || !name || !es_has_word("since until as-of at before from to expires not-before", name) ||
        !es_time_is_unclear(value, es_clock_us(), &epoch_us))
        return;
    es_warn(ES_WARN_TIME_ZONE,
            "--%s: a change of the clocks repeats or skips the local time %s, so it is taken as %s; add an "
            "offset to choose",
            name, value, es_rfc3339(epoch_us, ES_TO_SECONDS, utc));
}
