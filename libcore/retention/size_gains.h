/* size_gains.h: estimates how much disk space the store would gain if it lost the events of some streams up to a position. */
#ifndef ES_RETENTION_SIZE_GAINS_H
#define ES_RETENTION_SIZE_GAINS_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

/* How readily an event goes. The gain of a tier includes those of the tiers before it. */
enum es_size_tier {
    ES_TIER_HIDDEN, /* the next compaction removes it anyway */
    ES_TIER_FREE,   /* it may be removed */
    ES_TIER_HELD,   /* a snapshot or a subscription keeps it */
    ES_TIERS        /* it stays */
};

struct es_size_stream {
    struct esdb_text name;
    uint64_t before[ES_TIERS]; /* lower versions are in that tier, or in an earlier one */
    bool is_charged[ES_TIERS]; /* used by the scan: the record of its truncation was deducted from that gain */
};

/* What goes before a position. A gain may be negative, because a removal leaves records behind. */
struct es_size_mark {
    uint64_t position;
    int64_t gain[ES_TIERS];
    bool ends_segment;
};

struct es_size_gains {
    /* The request. */
    struct es_size_stream *streams; /* borrowed; in byte order of their names */
    size_t stream_count;
    uint64_t step;  /* bytes of the log between two marks */
    int64_t enough; /* the scan ends with the segment in which the gain of ES_TIER_FREE reaches this */

    /* The result. */
    struct es_buffer marks; /* struct es_size_mark, ascending; the first is at position 0. The caller releases it */
    size_t sealed_marks;    /* the others are in the active segment, and are gained only once that is closed */
    uint64_t others;        /* disk space of the events that stay in users' streams and links */
};

/* Raises *spare to what closing the active segment gains without any removal: it has room to grow, and a larger index. That is
 * negative for a segment that is nearly empty. */
int es_size_raise_spare(esdb *db, int64_t *spare, struct esdb_error *err);

/* Reads the log from its start. ESDB_ECORRUPT: a segment is damaged. */
int es_size_gains_scan(esdb *db, struct es_size_gains *g, struct esdb_error *err);

#endif
