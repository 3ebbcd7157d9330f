/* matches.h: lets a scan go from one event of the selected streams to the next, through the index of its segment.
 *
 * The index is used only while that reads less than walking the log, and only while everything is in order. It reports nothing: at
 * a missing index, at damage and at any error, the scan walks on from where it is, so both ways give the same answer. */
#ifndef ES_QUERY_MATCHES_H
#define ES_QUERY_MATCHES_H

#include "libcore/filter/stream_filter.h"
#include "libcore/index/point_read.h"
#include "libcore/query/leaps.h"

/* The events of the selected streams and of their "$meta:" streams. All zero: the scan always walks. */
struct es_matches {
    struct es_stream_filter *streams; /* borrowed */
    bool reverse;
    uint64_t first_position, end_position; /* nothing is skipped outside of these */
    struct es_leaps *leaps;                /* borrowed; NULL: no zone is skipped */
    uint64_t segments;                     /* that were left to the index */

    uint64_t start;      /* the position at which the scan first asked */
    uint64_t asked;      /* the name of the segment for which it last asked (0: none), */
    uint64_t wait_until; /* and how many positions it must have passed since `start` before another try there */

    bool is_open;
    struct es_view view;
    const struct es_horizon *visible; /* borrowed */
    uint64_t returned;                /* events of this segment */
    struct fmt_table_header header;   /* of a sealed index */
    uint64_t from, to;                /* the ordinals that have yet to be passed */
    int64_t events_left, units_left;  /* until the walk is cheaper */
    uint64_t range, unit_share;       /* to - from and units_left, as they were at first */
    uint64_t long_units;              /* that the events read so far take beyond their first */
    struct es_buffer places;          /* from a sealed index: in the order of reading */
    size_t next, announced;           /* the places before these were read, and named to the kernel */
    struct es_live_walk *live;        /* with the live index; owned */
    uint8_t *units;                   /* a flag for each page or compressed block that is read; owned */
    uint64_t unit_count;
    struct es_window window;
};

/* Opens the matches of a segment from `position` on, or backwards before it. False: the scan must walk, and may ask again at any
 * later position. The segment and the horizon are borrowed while they are open. */
bool es_matches_open(struct es_matches *m, esdb *db, struct es_segment *seg, const struct es_horizon *visible,
                     uint64_t position);

/* Returns the next event, which is valid until the next call. False: they are closed, and the scan goes on by itself from
 * *position, or backwards before it. */
bool es_matches_next(struct es_matches *m, struct fmt_event *out, uint64_t *position);

void es_matches_release(struct es_matches *m);

#endif
