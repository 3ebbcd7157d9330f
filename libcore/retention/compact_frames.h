/* compact_frames.h: rewrites the frames of a segment without the events that a compaction removes, using thinned frames and
 * holes. FORMAT.md section 4. */
#ifndef ES_RETENTION_COMPACT_FRAMES_H
#define ES_RETENTION_COMPACT_FRAMES_H

#include "libcore/proof/slots.h"
#include "libcore/retention/compact_choice.h"
#include "libcore/retention/compact_ids.h"

struct es_frame_compactor {
    struct es_compaction *c;
    /* Receives the bytes of the new segment, in order. */
    int (*put)(void *context, const unsigned char *bytes, size_t len);
    void *context;
    struct es_leaving_ids ids; /* of the events that are removed or blanked; the caller flushes them */
    /* internal state and results */
    uint64_t events;   /* removed or blanked */
    struct fmt_walk w; /* at the end: the state that the next segment continues */
    struct es_buffer fates, frame;
    struct es_buffer entries, run_entries; /* struct fmt_kept_entry: of the current frame, and of the run */
    struct es_preimages preimage;
    struct es_thin_run {
        unsigned frames, holes;
        bool removed; /* at least one frame had events, so the run becomes a hole */
        struct fmt_frame first;
        struct fmt_hole hole;
        uint8_t flags;
        size_t from, to; /* byte range of the run */
    } run;
};

/* Passes the new form of a segment to put. `next`: the first frame of the next segment. ESDB_ECORRUPT: damaged, or of a
 * newer format. Call es_thin_release in any case. */
int es_thin(struct es_frame_compactor *t, struct es_segment_file *old, uint64_t next, struct esdb_error *err);
void es_thin_release(struct es_frame_compactor *t);

#endif
