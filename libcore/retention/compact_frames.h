/* compact_frames.h: rewrites a segment without some of its events, using thinned frames and holes. Works on bytes only;
 * the caller decides which events to remove. FORMAT.md section 4. */
#ifndef ES_RETENTION_COMPACT_FRAMES_H
#define ES_RETENTION_COMPACT_FRAMES_H

#include "format/event.h"
#include "format/segment_format.h"
#include "libcore/base/buffer.h"
#include "libcore/base/error.h"

enum es_fate { ES_KEEP, ES_BLANK /* keep only stream, version and time */, ES_REMOVE };

struct es_frame_compactor {
    /* Returns the fate of an event: an enum es_fate, or a negative error code, which aborts. */
    int (*fate)(void *context, const struct fmt_event *e);
    /* Receives each event that is removed or blanked, and the clock of its frame. An error aborts. */
    int (*leaves)(void *context, const struct fmt_event *e, uint64_t position, uint64_t clock_us);
    /* Receives the bytes of the new segment, in order. */
    int (*put)(void *context, const unsigned char *bytes, size_t len);
    /* The source before `offset` is no longer needed. May be NULL. */
    void (*passed)(void *context, size_t offset);
    void *context;
    /* As in fmt_walk, for a segment that is not entirely in memory. May be NULL. */
    const unsigned char *(*need)(void *context, size_t from, size_t to);
    void *need_context;
    uint64_t decision_index; /* newest frame whose decisions are applied */
    uint64_t next_index;     /* first frame of the next segment, which the walk must reach; 0: unknown */
    uint64_t rewritten_us;   /* for the new header */
    /* internal state and results */
    uint64_t events;   /* removed or blanked */
    struct fmt_walk w; /* at the end: the state that the next segment continues */
    struct es_buffer fates, frame;
    struct es_thin_run {
        unsigned frames, holes;
        bool removed; /* at least one frame had events, so the run becomes a hole */
        struct fmt_frame first;
        struct fmt_hole hole;
        uint8_t flags;
        size_t from, to; /* byte range of the run */
    } run;
};

/* Passes the new form of a segment of `size` bytes to put. ESDB_ECORRUPT: damaged, or of a newer format; error codes of
 * fate and put; -ENOMEM. Call es_thin_release in any case. */
int es_thin(struct es_frame_compactor *t, const unsigned char *base, size_t size, struct esdb_error *err);
void es_thin_release(struct es_frame_compactor *t);

#endif
