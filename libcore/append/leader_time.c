/* leader_time.c: see leader_time.h. */
#include "libcore/append/leader_time.h"

#include "format/system_streams.h"
#include "format/text/compare.h"
#include "libcore/append/store_clock.h"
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
