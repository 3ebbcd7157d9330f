/* compact_ids.c: see compact_ids.h. */
#include "libcore/retention/compact_ids.h"

#include "format/system_streams.h"
#include "libcore/append/idempotent.h"
#include "libcore/append/removed_ids.h"
#include "libcore/base/error.h"
#include "libcore/log/read_horizon.h"

#define FRAME_RECORDS 4096u /* less than 1 MiB, the reserve of a full disk */

static int begin(struct es_leaving_ids *l, struct esdb_error *err) {
    struct es_horizon now;
    int rc = es_horizon(l->db, &now, err);
    if (rc < 0)
        return rc;
    l->visible = (struct fmt_mark){.segment = now.segment, .end_position = now.end_position};
    rc = esdb_batch_open(&l->batch);
    return rc < 0 ? es_fail(err, rc, "%s", l->db->path) : 0;
}

int es_leaving_ids_add(struct es_leaving_ids *l, const struct fmt_event *e, uint64_t position, uint64_t clock_us) {
    struct esdb_error *err = &l->failure;
    bool remembered = false;
    if (!es_removed_id_is_needed(e))
        return 0;
    es_store_clock_read(&l->clock, l->db, true);
    if (clock_us + FMT_WEEK_US <= es_store_clock_reached(&l->clock))
        return 0;
    int rc = l->batch ? 0 : begin(l, err);
    if (rc == 0) /* by another node, or by a compaction that was interrupted */
        rc = es_find_remembered(l->db, &l->visible, e, &remembered, err);
    if (rc < 0 || remembered)
        return rc;
    rc = es_removed_id_add(l->batch, e, position, clock_us, err);
    return rc == 0 && esdb_batch_count(l->batch) == FRAME_RECORDS ? es_leaving_ids_flush(l) : rc;
}

int es_leaving_ids_flush(struct es_leaving_ids *l) {
    struct esdb_receipt receipt;
    int rc = 0;
    if (l->batch && esdb_batch_count(l->batch) > 0) {
        rc = es_removed_ids_end(l->batch, &l->failure);
        if (rc == 0) /* sealing would index the segment that is being replaced */
            rc = esdb_append(l->db, l->batch, ESDB_USE_RESERVE | ESDB_NO_SEAL, &receipt, &l->failure);
    }
    es_leaving_ids_release(l);
    return rc;
}

void es_leaving_ids_release(struct es_leaving_ids *l) {
    esdb_batch_close(l->batch);
    l->batch = NULL;
}
