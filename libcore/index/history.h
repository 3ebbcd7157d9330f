/* history.h: tells whether a point that a reader or a backup remembers is in this store's log. FORMAT.md section 4.
 *
 * The checksum of a frame covers the whole log up to there, so it settles the question. But a frame that compaction has removed
 * together with later ones leaves no checksum. Its hole can then refute a point, and never confirm it: a copy of the store that
 * was put back has the same incarnation, and may have written other events to the same positions. */
#ifndef ES_INDEX_HISTORY_H
#define ES_INDEX_HISTORY_H

#include "libcore/index/bookmark.h"
#include "libcore/index/bookmark_time.h"

/* What is remembered of a frame. */
struct es_history_point {
    uint64_t incarnation; /* of the store at that time */
    uint64_t index;
    uint64_t position;      /* up to which the events are meant; at most the end of the frame */
    uint64_t checksum;      /* as the frame was originally written */
    uint64_t unknown_bits;  /* of that checksum */
    uint64_t last_epoch_us; /* or ES_TIME_UNKNOWN */
};

enum es_history_verdict { ES_HISTORY_SAME, ES_HISTORY_OTHER, ES_HISTORY_UNKNOWN };

/* `at` is the frame of the store that should be that of the point, or the hole that should have replaced it. */
enum es_history_verdict es_history_compare(esdb *db, const struct es_history_point *point,
                                           const struct es_frame_at *at);

#endif
