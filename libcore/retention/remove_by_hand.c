/* remove_by_hand.c: see remove_by_hand.h. */
#include "libcore/retention/remove_by_hand.h"

#include "libcore/link/undelete.h"
#include "libcore/link/unreached.h"
#include "libcore/retention/needs.h"
#include "libcore/retention/stranded.h"
#include "libcore/stream/delete.h"
#include "libcore/stream/delete_reason.h"

static void warn_of_states(esdb *db, const struct es_loss *loss) {
    struct es_needs needs = {.db = db};
    es_needs_note(&needs, loss);
    es_needs_warn(&needs, false);
    es_needs_release(&needs);
}

int es_stream_delete_and_warn(esdb *db, struct esdb_text stream_id, int64_t expected, bool hard,
                              struct esdb_text reason, struct esdb_receipt *out, struct esdb_error *err) {
    const uint64_t first = hard ? 0 : es_first_visible(db, stream_id);
    const int rc = es_stream_delete_because(db, stream_id, expected, hard, reason, out, err);
    if (rc != 0)
        return rc;
    if (hard) /* links miss nothing, since their copies would be removed too */
        warn_of_states(db, &(struct es_loss){ES_LOSS_ERASURE, stream_id, 0, UINT64_MAX, 0});
    else
        es_warn_of_unreached(db, stream_id, first);
    return 0;
}

int es_stream_undelete_and_warn(esdb *db, struct esdb_text stream_id, int64_t expected, struct esdb_receipt *out,
                                struct esdb_error *err) {
    uint64_t end;
    int rc = esdb_end_position(db, &end, err);
    if (rc == 0)
        rc = es_stream_undelete_if(db, stream_id, expected, out, err);
    if (rc == 0 && end > 0)
        es_warn_of_stranded_by_undeletion(db, stream_id, end);
    return rc;
}

int es_stream_truncate_and_warn(esdb *db, struct esdb_text stream_id, uint64_t before, int64_t expected,
                                struct esdb_receipt *out, struct esdb_error *err) {
    const uint64_t first = es_first_visible(db, stream_id);
    const int rc = es_stream_truncate_if(db, stream_id, before, expected, out, err);
    if (rc != 0)
        return rc;
    es_warn_of_unreached(db, stream_id, first);
    warn_of_states(db, &(struct es_loss){ES_LOSS_REMOVAL, stream_id, first, es_first_visible(db, stream_id), 0});
    return 0;
}

int esdb_stream_delete(esdb *db, struct esdb_text stream_id, int64_t expected, bool hard, struct esdb_receipt *out,
                       struct esdb_error *err) {
    return es_stream_delete_and_warn(db, stream_id, expected, hard, FMT_TEXT(""), out, err);
}

int esdb_stream_undelete(esdb *db, struct esdb_text stream_id, struct esdb_receipt *out, struct esdb_error *err) {
    return es_stream_undelete_and_warn(db, stream_id, ESDB_ANY, out, err);
}

int esdb_stream_truncate(esdb *db, struct esdb_text stream_id, uint64_t before, struct esdb_receipt *out,
                         struct esdb_error *err) {
    return es_stream_truncate_and_warn(db, stream_id, before, ESDB_ANY, out, err);
}
