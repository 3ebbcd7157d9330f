/* leader_time.c: see leader_time.h. */
#include "libcore/append/leader_time.h"

#include "format/system_streams.h"
#include "format/text/compare.h"
#include "libcore/append/store_clock.h"
#include "libcore/base/error.h"
#include "libcore/os/clock.h"

int es_leader_time_parse(esdb *db, const char *text, uint64_t *epoch_us, struct esdb_error *err) {
    uint64_t now_us = es_clock_us(), next_week_us;
    int rc = esdb_time_parse(fmt_text(text), now_us, epoch_us, err);
    if (rc < 0)
        return rc;
    bool is_absolute =
        esdb_time_parse(fmt_text(text), now_us + FMT_WEEK_US, &next_week_us, NULL) == 0 && next_week_us == *epoch_us;
    return is_absolute ? 0 : esdb_time_parse(fmt_text(text), es_store_now_for_ages(db), epoch_us, err);
}

static bool is_after_tomorrow(uint64_t epoch_us, uint64_t now_us) {
    const uint64_t hour_us = UINT64_C(3600000000);
    uint64_t tomorrow_us = 0, end_us = 0;
    if (epoch_us <= now_us)
        return false;
    (void)esdb_time_parse(FMT_TEXT("tomorrow"), now_us, &tomorrow_us, NULL);
    (void)esdb_time_parse(FMT_TEXT("tomorrow"), tomorrow_us + 12 * hour_us, &end_us, NULL);
    return epoch_us > end_us;
}

int es_cutoff_check(esdb *db, uint64_t before_us, struct esdb_error *err) {
    if (is_after_tomorrow(before_us, es_clock_us()) && is_after_tomorrow(before_us, es_store_now_for_ages(db)))
        return es_fail(err, ESDB_EUSAGE,
                       "the cutoff is later than tomorrow, so even the newest events would go; if you mean that, use "
                       "--before tomorrow");
    return 0;
}
