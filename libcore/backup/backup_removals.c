#include "libcore/backup/backup_removals.h"

#include "libcore/log/read_horizon.h"
#include "libcore/query/one_event.h"
#include "libcore/query/removals.h"
#include "libcore/retention/compact_system_streams.h"
#include "libcore/stream/delete.h"
#include "libcore/stream/origin.h"

int es_removal_check_init(struct es_removal_check *c, esdb *db, bool is_same_incarnation, struct esdb_error *err) {
    struct es_buffer keys = {0};
    struct es_horizon h;
    *c = (struct es_removal_check){.db = db, .is_same_incarnation = is_same_incarnation};
    int rc = es_horizon_all(db, &h, err);
    if (rc == 0)
        rc = es_tombstones_open(db, h.end_position, &c->tombstones, err);
    if (rc == 0)
        rc = es_pass_on(err, c->tombstones->damage.code, &c->tombstones->damage);
    /* A fault of the archives must not keep new events from being backed up, and the backup reports it later. */
    if (rc == 0 && is_same_incarnation && es_key_list_of_store(db, &keys, NULL) == 0)
        rc = es_coverage_add(&c->archived, db, es_buffer_text(&keys), err);
    es_buffer_release(&keys);
    return rc;
}

void es_removal_check_release(struct es_removal_check *c) {
    es_tombstones_close(c->tombstones);
    es_coverage_release(&c->archived);
    es_coverage_release(&c->one_version);
}

static void note_event(struct es_dated_event *out, const struct fmt_event *e) {
    fmt_name_join(out->stream, "", e->stream_id);
    out->version = e->version;
    out->epoch_us = e->epoch_us;
}

static void note_if_archived(struct es_removal_check *c, const struct fmt_event *e) {
    es_buffer_clear(&c->one_version.ranges);
    es_coverage_put(&c->one_version, es_origin_name(c->db->settings.user.store_id, e->stream_id), e->version,
                    e->version);
    if (!c->one_version.ranges.failed && es_coverage_includes(&c->archived, &c->one_version))
        note_event(&c->newest_archived, e);
}

/* Compaction removes a user's event only if a tombstone covers it. */
static bool covers_user_event(struct es_removal_check *c, const struct fmt_event *e) {
    struct es_stream_tombstones t;
    /* A placeholder has the time of its restore. Records and archives have that of the event for which it stands. */
    const bool is_dated = e->data.len > 0 || !fmt_text_is(e->event_type, ES_PLACEHOLDER_TYPE);
    if (is_dated)
        note_event(&c->newest, e);
    es_tombstones_find(c->tombstones, e->stream_id, &t);
    if (t.closed || es_tombstones_erased(c->tombstones, e->stream_id, e->version))
        return true;
    if (is_dated && c->archived.ranges.len > 0)
        note_if_archived(c, e);
    return e->version < t.truncated_before;
}

/* Compaction removes a record with its permanently deleted stream, or if a newer one replaces it. Of the tombstones, only
 * truncations are ever replaced. True after an error. */
static bool covers_record(struct es_removal_check *c, const struct fmt_event *e) {
    struct es_event_trace trace;
    struct esdb_error why = {0};
    int64_t last = -1;
    if (!c->is_same_incarnation || es_is_about_closed(c->tombstones, true, e->stream_id))
        return true;
    if (fmt_is_meta(e->stream_id) && !fmt_text_is(e->event_type, fmt_tombstone_type(FMT_TOMBSTONE_TRUNCATED)))
        return false;
    int rc = es_stream_version_before(c->db, e->stream_id, UINT64_MAX, &last, &why);
    if (rc == 0 && last <= (int64_t)e->version)
        return false;
    if (rc == 0)
        rc = es_stream_trace(c->db, e->stream_id, e->version, &trace, &why);
    if (rc != ESDB_ENOTFOUND)
        es_pass_on(&c->error, rc, &why);
    return rc != 0; /* otherwise the store has that version at another position */
}

static void check_event(void *context, const unsigned char *at, const struct fmt_event *e, uint32_t ordinal) {
    struct es_removal_check *c = context;
    (void)at;
    (void)ordinal;
    if (!c->is_refuted && !(e->flags & FMT_EVENT_ERASED))
        c->is_refuted = fmt_is_system(e->stream_id) ? !covers_record(c, e) : !covers_user_event(c, e);
}

int es_removal_check_frame(struct es_removal_check *c, const struct fmt_frame *f, const unsigned char *bytes,
                           struct esdb_error *err) {
    if (fmt_frame_has_events(f))
        fmt_frame_visit(f, bytes, check_event, c);
    return es_pass_on(err, c->error.code, &c->error);
}

static void compare_with_archive(struct es_removal_check *c) {
    const struct esdb_text stream = fmt_text(c->newest_archived.stream);
    struct esdb_query q = es_stream_query(&stream, ESDB_AS_SHOWN);
    esdb_archive_cursor *cursor = NULL;
    esdb_archive *own = NULL;
    struct esdb_event e;
    if (c->is_refuted || stream.len == 0)
        return;
    q.from_version = q.to_version = c->newest_archived.version;
    if (esdb_archive_open(c->db, NULL, ESDB_READ, &own, NULL) == 0 &&
        esdb_archive_cursor_open(own, &q, &cursor, NULL) == 0 && esdb_archive_cursor_next(cursor, &e, NULL) == 0)
        c->is_refuted = e.epoch_us != c->newest_archived.epoch_us;
    esdb_archive_cursor_close(cursor);
    esdb_archive_close(own);
    c->newest_archived.stream[0] = '\0';
}

/* A tombstone covers versions, and after a copy was put back, other events may have had them. A truncation records between which
 * times its events were, and an archive has the time of each. The newest event suffices, because two histories never agree again
 * once they have parted. */
void es_removal_check_times(struct es_removal_check *c) {
    const struct es_dated_event *e = &c->newest;
    /* A restore lowers the last times of records, so only the first ones can speak against a backup from before it. */
    const uint64_t earliest_us = c->is_same_incarnation ? e->epoch_us : 0;
    if (!c->is_refuted && e->stream[0])
        (void)es_removed_had_other_time(c->db, fmt_text(e->stream), e->version, earliest_us, e->epoch_us,
                                        &c->is_refuted, NULL);
    compare_with_archive(c);
}
