/* doctor_ages.c: how long events have been in the store.
 *
 * An event's own time does not tell: an import may have preserved it, and after a clock was ahead, all events carry that time
 * until the clock has caught up. But each frame also records what the clock showed when it was written. */
#include <inttypes.h>

#include "cmd/doctor/doctor.h"
#include "libcore/base/error.h"
#include "libcore/ops/append_time.h"

int cmd_doctor_age_at(esdb *db, uint64_t position, uint64_t *age_us, struct esdb_error *err) {
    uint64_t clock_us;
    const int rc = es_append_time(db, position, &clock_us, err);
    if (rc != 0)
        return rc;
    if (clock_us > es_clock_us() + DOCTOR_CLOCK_TOLERANCE_US)
        return es_fail(err, ESDB_EUNAVAILABLE,
                       "cannot tell how long the event at position %" PRIu64 " has waited, because the clock has been "
                       "set back since",
                       position);
    *age_us = cmd_doctor_since(clock_us);
    return 0;
}

int cmd_doctor_first_event(esdb *db, const struct esdb_query *q, struct esdb_event *out, struct esdb_error *err) {
    esdb_cursor *c;
    int rc = esdb_cursor_resume(db, q, NULL, 0, &c, err);
    if (rc != 0)
        return rc;
    struct esdb_error why;
    do { /* events that a scavenge removes meanwhile need no backup or signature */
        why = (struct esdb_error){0};
        rc = esdb_cursor_next(c, out, &why);
    } while (rc == ESDB_EINCOMPLETE);
    esdb_cursor_close(c);
    return es_pass_on(err, rc, &why);
}

int cmd_doctor_age_from(esdb *db, uint64_t position, uint64_t *age_us, struct esdb_error *err) {
    struct esdb_query q;
    struct esdb_event e;
    esdb_query_init(&q);
    q.flags = ESDB_ALL;
    q.from_position = position;
    *age_us = 0;
    const int rc = cmd_doctor_first_event(db, &q, &e, err);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    return cmd_doctor_age_at(db, e.position, age_us, err);
}
