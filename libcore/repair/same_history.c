/* same_history.c: decides whether the log of a backup is the beginning of the log of a damaged store.
 *
 * Frames that fit are not enough. A backup that went another way later may have removed events that this store must keep,
 * and its holes would fit as well. So its last frame is looked for in the store: its checksum covers all before it. */
#include <stdlib.h>

#include "libcore/backup/backup_history.h"
#include "libcore/backup/intact_frames.h"
#include "libcore/index/bookmark.h"
#include "libcore/log/shared_head.h"
#include "libcore/repair/repair_steps.h"

enum relation { SAME, OTHER, AHEAD, IN_HOLE };

bool es_last_acknowledged(const esdb *db, struct fmt_mark *out) {
    struct fmt_mark synced;
    if (!es_head_newest(db, out))
        return false;
    if (es_mark_find(db->head->synced_mark, es_head_synced(db), &synced))
        *out = synced;
    return true;
}

static enum relation by_checksum(const struct es_backup_reader *b, uint64_t checksum) {
    return ES_CHAIN(checksum) == ES_CHAIN(b->end.checksum) ? SAME : OTHER;
}

/* For a last frame that is damaged here. `later` is the first intact frame from there on, or NULL. */
static enum relation by_incarnation(const esdb *db, const struct es_backup_reader *b,
                                    const struct es_intact_frames *later) {
    const struct es_settings *own = &db->settings;
    if (later && (b->end.position > later->end.end_position || b->end.last_epoch_us > later->end.last_epoch_us))
        return OTHER;
    if (b->settings.incarnation == own->incarnation || (later && b->settings.incarnation == later->frame.incarnation))
        return SAME;
    return own->restored && b->end.position <= own->restored_position ? SAME : OTHER;
}

/* For a backup that ends after the last intact frame of the store's newest segment. */
static enum relation beyond_the_end(const esdb *db, const struct es_backup_reader *b, struct es_intact_frames *newest) {
    struct fmt_mark acknowledged = {0};
    if (es_last_acknowledged(db, &acknowledged) && acknowledged.index == b->end.index)
        return by_checksum(b, acknowledged.checksum);
    if (by_incarnation(db, b, NULL) == OTHER)
        return OTHER;
    const bool ends_in_damage = b->end.index == newest->walk.index && !fmt_walk_rest_is_zero(&newest->walk);
    const bool may_lag = db->settings.replicated;
    return acknowledged.index > b->end.index || ends_in_damage || may_lag ? SAME : AHEAD;
}

/* `own` is the last segment that begins no later than the frame after the backup. */
static enum relation relate(const esdb *db, const struct es_backup_reader *b, struct es_intact_frames *own,
                            bool is_newest) {
    const uint64_t last = b->end.index;
    if (last == 0)
        return SAME;
    if (own->has_header && own->name == last + 1)
        return by_checksum(b, own->file.header.prev_checksum);
    if (!es_frames_seek(own, last))
        return is_newest ? beyond_the_end(db, b, own) : by_incarnation(db, b, NULL);
    if (own->end.last_index == last)
        return by_checksum(b, own->end.carried_checksum);
    if (own->frame.index == last + 1)
        return by_checksum(b, own->frame.prev_checksum);
    return own->frame.index <= last ? IN_HOLE : by_incarnation(db, b, own);
}

static int relate_to_hole(esdb *db, struct es_backup_reader *b, const struct es_intact_frames *own, enum relation *out,
                          struct esdb_error *err) {
    const struct es_frame_at hole = {own->frame, own->end.last_index, own->end.carried_checksum, own->end.end_position,
                                     own->name};
    bool is_same = true;
    const int rc = es_compare_frames_with_backup(db, b, &hole, &is_same, err);
    *out = is_same ? SAME : OTHER;
    return rc;
}

int es_check_history(esdb *db, struct es_backup_reader *b, struct esdb_error *err) {
    struct es_intact_frames own = {0};
    uint64_t *names;
    size_t count;
    if (memcmp(b->settings.user.store_id, db->settings.user.store_id, sizeof db->settings.user.store_id) != 0)
        return es_fail(err, ESDB_ECONFLICT, "%s: is a backup of another store; nothing was changed", b->where);
    int rc = es_segment_list(db, &names, &count, err);
    if (rc < 0)
        return rc;
    const size_t begun = es_segments_before(names, count, b->end.index + 2);
    rc = es_frames_of_store(&own, db, begun > 0 ? names[begun - 1] : 1, err);
    free(names);
    enum relation relation = rc == 0 ? relate(db, b, &own, begun == count) : SAME;
    if (relation == IN_HOLE)
        rc = relate_to_hole(db, b, &own, &relation, err);
    es_frames_release(&own);
    if (relation == OTHER)
        return es_fail(err, ESDB_ECONFLICT,
                       "%s: is a backup of another history of this store, as after a restore; nothing was changed",
                       b->where);
    if (relation == AHEAD)
        return es_fail(err, ESDB_ECONFLICT,
                       "%s: is ahead of the store, so it may be of another history; nothing was changed. If the store "
                       "has lost its end, make a new one: esdb-backup restore BACKUP NEW",
                       b->where);
    return rc;
}
