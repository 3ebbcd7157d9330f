/* parts.c: see parts.h. */
#include "libcore/batch/parts.h"

#include <assert.h>
#include <string.h>

#include "format/frame.h"
#include "format/system_streams.h"

bool es_batch_may_share(const esdb_batch *b) {
    if (esdb_batch_count(b) == 0 || es_batch_streams(b) > FMT_REQUEST_STREAMS || b->seen.len > 0 || b->names_meta)
        return false;
    for (uint32_t i = 0; i < es_batch_streams(b); i++) {
        const struct es_batch_stream *s = es_batch_stream_at(b, i);
        if (s->begins || (s->events > 0 && fmt_is_system(es_batch_name(b, s))))
            return false;
    }
    for (uint32_t i = 0; i < esdb_batch_count(b); i++)
        if (es_batch_event_at(b, i)->epoch_us != 0)
            return false;
    return true;
}

bool es_batch_merge(esdb_batch *b, const esdb_batch *from) {
    struct es_part p = {
        .first = esdb_batch_count(b), .count = esdb_batch_count(from), .streams = es_batch_streams(from)};
    size_t shift = b->frame.len - FMT_FRAME_HEADER_SIZE, len = from->frame.len - FMT_FRAME_HEADER_SIZE;
    if (!es_batch_may_share(from) || es_buffer_reserve(&b->frame, len) < 0 ||
        es_buffer_reserve(&b->events, from->events.len) < 0 || es_buffer_reserve(&b->parts, sizeof p) < 0)
        return false;
    for (uint32_t i = 0; i < p.streams; i++) {
        const struct es_batch_stream *s = es_batch_stream_at(from, i);
        p.stream[i] = (struct es_part_stream){.events = s->events, .expected = s->expected, .expects = s->expects};
        if (es_batch_find_stream(b, es_batch_name(from, s), &p.stream[i].number) < 0)
            return false;
    }
    for (uint32_t i = 0; i < p.count; i++) {
        const struct es_batch_event *e = es_batch_event_at(from, i);
        struct es_batch_event moved = {.offset = (uint32_t)(e->offset + shift), .stream = p.stream[e->stream].number};
        es_buffer_add(&b->events, &moved, sizeof moved);
        es_batch_stream_at(b, moved.stream)->events++;
    }
    es_buffer_add(&b->frame, from->frame.at + FMT_FRAME_HEADER_SIZE, len);
    es_buffer_add(&b->parts, &p, sizeof p);
    return true;
}

void es_batch_drop_parts(esdb_batch *b) {
    uint32_t kept = 0;
    b->frame.len = FMT_FRAME_HEADER_SIZE;
    for (uint32_t i = 0; i < es_batch_parts(b); i++) {
        struct es_part *p = es_batch_part_at(b, i);
        uint32_t first = p->first;
        p->first = kept;
        for (uint32_t k = first; k < first + p->count; k++)
            es_batch_sift(b, k, p->verdict == ES_PART_ADMITTED, &kept);
    }
    b->events.len = kept * sizeof(struct es_batch_event);
}
