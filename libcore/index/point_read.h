/* point_read.h: reads single events from a segment. Mapping a segment and accessing one of its pages costs several
 * times as much as reading a few thousand bytes, so streams with a few events in each of many segments are read. */
#ifndef ES_INDEX_POINT_READ_H
#define ES_INDEX_POINT_READ_H

#include "libcore/base/buffer.h"
#include "libcore/index/segment_view.h"

/* The bytes read last. Initialise as {0}; release with es_window_release. */
struct es_window {
    uint64_t segment; /* 0: none */
    uint64_t at;      /* offset of the bytes in the segment */
    struct es_buffer bytes;
    bool lone;       /* the next event that is wanted is not close after this one */
    bool never_maps; /* a whole segment, which would count towards the memory of a long read */
};
void es_window_release(struct es_window *w);

/* Announces that `next` of the same segment will be read after `at`, which determines how much to read at a time.
 * Optional. */
void es_window_expect(struct es_window *w, struct es_event_place at, struct es_event_place next);

/* Like es_view_event, but *out points into the window and is valid until the next call with that window. After many
 * reads of a segment, events come from a mapping instead. */
int es_view_read(struct es_view *v, uint32_t ordinal, struct es_window *w, struct fmt_event *out,
                 struct esdb_error *err);

/* The same for an event whose place is known. */
int es_view_read_at(struct es_view *v, struct es_event_place place, struct es_window *w, struct fmt_event *out,
                    struct esdb_error *err);

#endif
