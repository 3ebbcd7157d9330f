/* remove_by_hand.c: see remove_by_hand.h. */
#include "libcore/retention/remove_by_hand.h"

#include "format/system_streams.h"
#include "libcore/files/handle.h"
#include "libcore/link/undelete.h"
#include "libcore/link/unreached.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/erase_ids.h"
#include "libcore/retention/only_copies.h"
#include "libcore/retention/stranded.h"
#include "libcore/retention/truncation_check.h"
#include "libcore/stream/delete.h"
#include "libcore/stream/delete_reason.h"

static void warn_of_states(esdb *db, const struct es_loss *loss, struct esdb_text kept) {
    struct es_needs needs = {.db = db, .spared = kept};
    es_needs_note(&needs, loss);
    es_needs_warn(&needs, false);
    es_needs_release(&needs);
}

/* Finds the last version of the stream, on a node after it has caught up with the readers' checkpoints. ESDB_END: the change
 * will fail by itself, with a more useful message than a refusal. */
static int find_last(esdb *db, struct esdb_text stream, int64_t expected, uint64_t *out, struct esdb_error *err) {
    bool is_closed = false;
    int64_t last = -1;
    if (!(db->flags & ESDB_APPEND) || stream.len == 0 || stream.len > FMT_STREAM_ID_MAX || fmt_is_system(stream))
        return ESDB_END;
    int rc = es_erasure_catch_up(db, err);
    if (rc == 0)
        rc = es_stream_version_before(db, stream, UINT64_MAX, &last, err);
    if (rc == 0)
        rc = es_version_is_gone(db, stream, UINT64_MAX, &is_closed, err);
    *out = (uint64_t)last;
    return rc == 0 && (last < 0 || is_closed || (expected >= 0 && expected < last)) ? ESDB_END : rc;
}

/* ---- deleting ---- */

/* Links miss nothing, since their copies are removed too. */
int es_stream_close_and_warn(esdb *db, struct esdb_text stream_id, int64_t expected, struct esdb_text reason,
                             struct esdb_receipt *out, struct esdb_error *err) {
    const struct es_loss loss = {ES_LOSS_ERASURE, stream_id, 0, UINT64_MAX, 0};
    char meta[FMT_NAME_ROOM];
    struct esdb_event record;
    esdb_cursor *c = NULL;
    const int rc = es_stream_delete_because(db, stream_id, expected, true, reason, out, err);
    if (rc != 0)
        return rc;
    const bool has_record =
        es_one_event(db, fmt_name_join(meta, FMT_META_PREFIX, stream_id), -1, &c, &record, NULL) == 0;
    warn_of_states(db, &loss, has_record ? es_kept_states_of(&record) : FMT_TEXT(""));
    if (has_record)
        esdb_cursor_close(c);
    return 0;
}

static int close_stream(esdb *db, struct esdb_text stream_id, int64_t expected, struct esdb_text reason,
                        const struct esdb_consent *consent, struct esdb_receipt *out, struct esdb_error *err) {
    struct es_state_guard guard;
    uint64_t last;
    int rc = es_state_guard_open(&guard, db, consent, err);
    if (rc == 0 && es_state_guard_has_work(&guard) && (rc = find_last(db, stream_id, expected, &last, err)) == 0) {
        es_state_guard_ask(&guard, stream_id, NULL);
        rc = es_state_guard_check(&guard, err);
    }
    if (rc >= 0)
        rc = es_stream_close_and_warn(db, stream_id, expected, reason, out, err);
    es_state_guard_close(&guard);
    return rc;
}

int es_stream_delete_by_hand(esdb *db, struct esdb_text stream_id, int64_t expected, bool hard, struct esdb_text reason,
                             const struct esdb_consent *consent, struct esdb_receipt *out, struct esdb_error *err) {
    if (hard)
        return close_stream(db, stream_id, expected, reason, consent, out, err);
    const uint64_t first = es_first_visible(db, stream_id);
    const int rc = es_stream_delete_because(db, stream_id, expected, false, reason, out, err);
    if (rc != 0)
        return rc;
    es_warn_of_unreached(db, stream_id, first);
    es_warn_of_stranded_by_deletion(db, stream_id);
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

/* ---- truncating ---- */

int es_stream_truncate_by_hand(esdb *db, struct esdb_text stream_id, uint64_t before, int64_t expected,
                               const struct esdb_consent *consent, struct esdb_receipt *out, struct esdb_error *err) {
    uint64_t last;
    int rc = find_last(db, stream_id, expected, &last, err);
    if (rc == 0 && before <= last + 1)
        rc = es_truncation_check(db, stream_id, before, consent, err);
    if (rc < 0)
        return rc;
    const uint64_t first = es_first_visible(db, stream_id);
    rc = es_stream_truncate_if(db, stream_id, before, expected, out, err);
    if (rc != 0)
        return rc;
    es_warn_of_unreached(db, stream_id, first);
    warn_of_states(db, &(struct es_loss){ES_LOSS_REMOVAL, stream_id, first, es_first_visible(db, stream_id), 0},
                   FMT_TEXT(""));
    return 0;
}

/* ---- the public functions ---- */

int esdb_stream_delete(esdb *db, struct esdb_text stream_id, int64_t expected, bool hard, struct esdb_receipt *out,
                       struct esdb_error *err) {
    return es_stream_delete_by_hand(db, stream_id, expected, hard, FMT_TEXT(""), NULL, out, err);
}

int esdb_stream_delete_with(esdb *db, struct esdb_text stream_id, int64_t expected, const struct esdb_consent *consent,
                            struct esdb_receipt *out, struct esdb_error *err) {
    return close_stream(db, stream_id, expected, FMT_TEXT(""), consent, out, err);
}

int esdb_stream_undelete(esdb *db, struct esdb_text stream_id, struct esdb_receipt *out, struct esdb_error *err) {
    return es_stream_undelete_and_warn(db, stream_id, ESDB_ANY, out, err);
}

int esdb_stream_truncate(esdb *db, struct esdb_text stream_id, uint64_t before, struct esdb_receipt *out,
                         struct esdb_error *err) {
    return esdb_stream_truncate_with(db, stream_id, before, NULL, out, err);
}

int esdb_stream_truncate_with(esdb *db, struct esdb_text stream_id, uint64_t before, const struct esdb_consent *consent,
                              struct esdb_receipt *out, struct esdb_error *err) {
    return es_stream_truncate_by_hand(db, stream_id, before, ESDB_ANY, consent, out, err);
}
