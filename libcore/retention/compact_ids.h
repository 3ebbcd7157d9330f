/* compact_ids.h: records the derived ids of the events that a rewritten segment loses (append/removed_ids.h). Every
 * removal ends in such a rewrite, whoever decided it. The records are committed before the new file replaces the old
 * one, so every copy of the log that lacks an event has its record. */
#ifndef ES_RETENTION_COMPACT_IDS_H
#define ES_RETENTION_COMPACT_IDS_H

#include "format/event.h"
#include "libcore/append/store_clock.h"
#include "libcore/files/handle.h"

/* Zero-initialized, except for db. */
struct es_leaving_ids {
    esdb *db;
    esdb_batch *batch;       /* records that were not appended yet; owned */
    struct fmt_mark visible; /* the end of the log when the batch was opened */
    struct es_store_clock clock;
    struct esdb_error failure; /* why records could not be appended */
};

/* Call for each event that goes. Errors as for esdb_append. */
int es_leaving_ids_add(struct es_leaving_ids *l, const struct fmt_event *e, uint64_t position, uint64_t clock_us);

/* Appends the remaining records. Errors as for esdb_append. */
int es_leaving_ids_flush(struct es_leaving_ids *l);

void es_leaving_ids_release(struct es_leaving_ids *l);

#endif
