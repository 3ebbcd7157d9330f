/* seen.c: makes the condition for a query. append/condition.c checks it. */
#include "libcore/append/condition.h"

int esdb_seen(esdb *db, const struct esdb_query *q, char **out, struct esdb_error *err) {
    struct esdb_query stored = *q;
    esdb_upcaster *upcaster = NULL;
    uint64_t end;
    int rc = esdb_end_position(db, &end, err);
    if (rc == 0 && q->flags & ESDB_UPCAST) /* conditions apply to events as they are stored */
        rc = esdb_upcaster_open(db, q, &stored, &upcaster, err);
    if (rc == 0)
        rc = es_condition_write(db, &stored, q->as_of < end ? q->as_of + 1 : end, out, err);
    esdb_upcaster_close(upcaster);
    return rc;
}
