/* append_time.c: see append_time.h. */
#include "libcore/ops/append_time.h"

#include "libcore/index/bookmark.h"
#include "libcore/os/clock.h"

int es_append_time(esdb *db, uint64_t position, uint64_t *clock_us, struct esdb_error *err) {
    struct es_frame_at at;
    const int rc = es_frame_at(db, position, &at, err);
    if (rc == 0)
        *clock_us = at.frame.kind == FMT_FRAME_HOLE ? es_clock_us() : at.frame.clock_us;
    return rc;
}
