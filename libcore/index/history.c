#include "libcore/index/history.h"

#include <stdlib.h>

#include "libcore/files/segment.h"

/* Returns whether a frame after `at` has that incarnation. The log up to there is then the one that the incarnation had. */
static bool leads_to(esdb *db, const struct es_frame_at *at, uint64_t incarnation) {
    uint64_t *names;
    size_t count;
    bool found = false;
    if (es_segment_list(db, &names, &count, NULL) < 0)
        return false;
    for (size_t i = es_segments_before(names, count, at->segment); !found && i < count; i++) {
        struct es_segment *seg;
        struct fmt_frame f = {0};
        if (es_segment_open(db, names[i], &seg, NULL) < 0)
            break;
        for (uint64_t offset = seg->header.header_len; !found && es_segment_frame(db, seg, offset, &f);
             offset += f.frame_len)
            found = f.index > at->last_index && f.incarnation == incarnation;
        if (f.incarnation == db->settings.incarnation) /* no other one follows it */
            break;
    }
    free(names);
    return found;
}

/* Returns whether the log up to a position in a hole is known to be one that the store had in that incarnation. */
static bool fits_incarnation(esdb *db, const struct es_history_point *p, const struct es_frame_at *hole) {
    if (p->incarnation == db->settings.incarnation)
        return true;
    if (!db->settings.restored)
        return false;
    const bool is_unforked = hole->frame.flags & FMT_FRAME_UNFORKED || p->position <= db->settings.restored_position;
    return (is_unforked && p->incarnation == hole->frame.incarnation) || leads_to(db, hole, p->incarnation);
}

/* last_epoch_us never decreases along the log, so a frame of the hole lies between the frame before it and its end. */
static bool fits_time(esdb *db, const struct es_history_point *p, const struct es_frame_at *hole) {
    struct es_frame_at before;
    if (p->last_epoch_us == ES_TIME_UNKNOWN)
        return true;
    if (p->last_epoch_us > hole->frame.last_epoch_us)
        return false;
    const uint64_t index = hole->frame.index - 1;
    const bool is_found = index > 0 && es_frame_by_index(db, index, &before, NULL) == 0 && before.last_index == index;
    return !is_found || p->last_epoch_us >= before.frame.last_epoch_us;
}

enum es_history_verdict es_history_compare(esdb *db, const struct es_history_point *p, const struct es_frame_at *at) {
    if (at->last_index == p->index)
        return ((at->checksum ^ p->checksum) & ~p->unknown_bits) == 0 ? ES_HISTORY_SAME : ES_HISTORY_OTHER;
    const bool is_in_hole = fmt_frame_is_hole(&at->frame) && p->index >= at->frame.index && p->index < at->last_index &&
                            p->position <= at->end_position;
    return is_in_hole && fits_time(db, p, at) && fits_incarnation(db, p, at) ? ES_HISTORY_UNKNOWN : ES_HISTORY_OTHER;
}
