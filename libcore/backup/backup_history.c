/* If the store still has the checksum of the backup's last frame, that decides. Otherwise the frame is in a hole:
 *
 *   store    1  2  3 [ hole       ]  9  10
 *   backup   1  2  3  4  5  6
 *
 * The backup has whole frames, so the two are compared at the newest frame that both still have: here, 3. That says nothing about
 * frames 4 to 6. So the store must also account for each of their events (backup_removals.h). If it does not, it has never had
 * that event, and the backup may be the only place that has it.
 *
 * Even that is no proof: a copy that was put back may have given the same versions to other events, and truncated those. Such a
 * copy does not remember making the backup (backup_ends.h). */
#include "libcore/backup/backup_history.h"

#include "libcore/backup/backup_removals.h"
#include "libcore/backup/intact_frames.h"
#include "libcore/index/history.h"
#include "libcore/log/read_horizon.h"

struct comparison {
    esdb *db;
    struct es_backup_reader *backup;
    struct es_removal_check *removals; /* NULL: they are not checked */
    struct esdb_error *err;
};

static struct es_history_point point_of(const struct es_backup_reader *b, struct es_log_end end) {
    return (struct es_history_point){.incarnation = b->settings.incarnation,
                                     .index = end.index,
                                     .position = end.position,
                                     .checksum = end.checksum,
                                     .unknown_bits = b->dir < 0 && !b->unpack ? ~ES_CHAIN(UINT64_MAX) : 0,
                                     .last_epoch_us = end.last_epoch_us};
}

/* Checks the backup's intact frames from `index` up to `last`. *first is the one that has `index`, or all zero if that is
 * damaged. */
static int check_removed_frames(struct comparison *c, uint64_t index, uint64_t last, struct fmt_frame *first) {
    const uint64_t *names = (const void *)c->backup->segments.at;
    const size_t count = c->backup->segments.len / sizeof *names;
    const uint64_t from = index, first_segment = es_backup_segment_of(c->backup, index);
    struct es_intact_frames frames = {0};
    int rc = 0;
    *first = (struct fmt_frame){0};
    for (size_t i = es_segments_before(names, count, first_segment); rc == 0 && i < count && names[i] <= last; i++) {
        rc = es_frames_of_backup(&frames, c->backup, names[i], c->err);
        while (rc == 0 && index <= last && es_frames_seek(&frames, index) && frames.frame.index <= last) {
            if (frames.frame.index <= from)
                *first = frames.frame;
            if (c->removals)
                rc = es_removal_check_frame(c->removals, &frames.frame, frames.bytes, c->err);
            index = frames.end.last_index + 1;
        }
    }
    es_frames_release(&frames);
    if (rc == 0 && c->removals)
        es_removal_check_times(c->removals);
    return rc;
}

/* Goes back from a hole until a checksum decides. One step suffices unless the backup has holes of its own there. */
static int compare_from(struct comparison *c, struct es_frame_at at, bool *is_same) {
    struct es_history_point point = point_of(c->backup, c->backup->end);
    enum es_history_verdict verdict;
    while ((verdict = es_history_compare(c->db, &point, &at)) == ES_HISTORY_UNKNOWN) {
        struct fmt_frame first;
        int rc = check_removed_frames(c, at.frame.index, point.index, &first);
        if (rc < 0)
            return rc;
        if ((c->removals && c->removals->is_refuted) || point.position < at.frame.first_position) {
            verdict = ES_HISTORY_OTHER;
            break;
        }
        if (first.index <= 1) /* nothing earlier can be compared */
            break;
        assert(first.index <= point.index);
        point = point_of(c->backup, (struct es_log_end){first.index - 1, first.first_position, first.prev_checksum,
                                                        ES_TIME_UNKNOWN});
        rc = es_frame_by_index(c->db, point.index, &at, c->err);
        if (rc == 0 && at.last_index < point.index)
            rc = es_fail_segment(c->err, ESDB_ECORRUPT, c->db, at.segment, 0, "frames are missing or unreadable");
        if (rc < 0)
            return rc;
    }
    *is_same = verdict != ES_HISTORY_OTHER;
    return 0;
}

int es_compare_frames_with_backup(esdb *db, struct es_backup_reader *b, const struct es_frame_at *at, bool *is_same,
                                  struct esdb_error *err) {
    struct esdb_error why = {0};
    const int rc = compare_from(&(struct comparison){.db = db, .backup = b, .err = &why}, *at, is_same);
    if (rc != ESDB_ECORRUPT)
        return es_pass_on(err, rc, &why);
    *is_same = true; /* nothing that is intact speaks against it, and a repair takes only frames that fit the chain */
    return 0;
}

/* It matters only if the backup has a user's event that could not be compared. */
static bool is_forgotten(const struct comparison *c) {
    const struct es_backup_reader *b = c->backup;
    return c->removals->newest.stream[0] && b->is_end_listed &&
           es_backup_end_is_lost(c->db, (struct es_listed_end){b->end.index, b->end.checksum});
}

bool es_restore_may_have_dropped(const esdb *db, const struct es_frame_at *at) {
    return db->settings.restored && fmt_frame_is_hole(&at->frame) && !fmt_frame_has_events(&at->frame) &&
           at->frame.incarnation != db->settings.incarnation;
}

int es_compare_with_backup(esdb *db, struct es_backup_reader *b, enum es_backup_relation *out, struct esdb_error *err) {
    struct es_removal_check removals = {0};
    struct comparison c = {.db = db, .backup = b, .removals = &removals, .err = err};
    struct es_frame_at at = {0};
    struct es_horizon h;
    bool is_same = false;
    *out = ES_BACKUP_OF_OTHER_STORE;
    if (memcmp(b->settings.user.store_id, db->settings.user.store_id, sizeof db->settings.user.store_id) != 0)
        return 0;
    *out = ES_BACKUP_AHEAD;
    int rc = es_horizon_all(db, &h, err);
    if (rc < 0 || b->end.index > h.index)
        return rc;
    if (b->end.index > 0)
        rc = es_frame_by_index(db, b->end.index, &at, err);
    if (rc == 0 && at.last_index < b->end.index)
        rc = es_fail_segment(err, ESDB_ECORRUPT, db, at.segment, 0, "frames are missing or unreadable");
    const bool is_same_incarnation = b->settings.incarnation == db->settings.incarnation;
    const bool may_have_dropped =
        !is_same_incarnation && at.last_index == b->end.index && es_restore_may_have_dropped(db, &at);
    if (rc == 0 && (at.last_index > b->end.index || may_have_dropped))
        rc = es_removal_check_init(&removals, db, is_same_incarnation, err);
    if (rc == 0)
        rc = compare_from(&c, at, &is_same);
    *out = is_same ? ES_BACKUP_OF_STORE : ES_BACKUP_OF_OTHER_HISTORY;
    if (is_same && is_forgotten(&c))
        *out = ES_BACKUP_FORGOTTEN;
    if (is_same && may_have_dropped) {
        rc = check_removed_frames(&c, at.frame.index, at.last_index, &(struct fmt_frame){0});
        *out = removals.is_refuted ? ES_BACKUP_OF_OTHER_HISTORY : ES_BACKUP_OF_STORE;
    }
    es_removal_check_release(&removals);
    return rc;
}

int es_compare_with_backup_at(esdb *db, const struct es_target *t, enum es_backup_relation *out,
                              struct esdb_error *err) {
    struct es_backup_reader b;
    int rc = es_backup_reader_init(&b, t, false, err);
    if (rc == 0)
        rc = es_backup_reader_choose(&b, t->history, err);
    if (rc == 0)
        rc = es_compare_with_backup(db, &b, out, err);
    es_backup_reader_release(&b);
    return rc;
}

bool es_store_confirms_end(esdb *db, struct es_listed_end end) {
    struct es_frame_at at;
    struct es_horizon h;
    if (end.index == 0)
        return true;
    if (es_horizon_all(db, &h, NULL) < 0 || end.index > h.index || es_frame_by_index(db, end.index, &at, NULL) < 0)
        return false;
    if (es_restore_may_have_dropped(db, &at))
        return false;
    if (at.last_index == end.index)
        return at.checksum == end.checksum;
    return at.last_index > end.index && es_backup_end_is_listed(db, end);
}

int es_refuse_backup(const char *where, enum es_backup_relation relation, const char *kind, struct esdb_error *err) {
    static const char *const reasons[] = {
        [ES_BACKUP_AHEAD] = "is ahead of the store, so it is a backup of another history",
        [ES_BACKUP_FORGOTTEN] =
            "the store does not remember making this backup, as after it went back to an older state",
        [ES_BACKUP_OF_OTHER_HISTORY] = "is a backup of another history, not of this store",
    };
    assert(relation != ES_BACKUP_OF_STORE);
    if (relation == ES_BACKUP_OF_OTHER_STORE)
        return es_fail(err, ESDB_ECONFLICT, "%s: is a backup of another store", where);
    return es_fail(err, ESDB_ECONFLICT,
                   "%s: %s; it may have events that the store has lost, so keep it, and back up to another %s", where,
                   reasons[relation], kind);
}
