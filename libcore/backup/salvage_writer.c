/* salvage_writer.c: writes a new log from encoded events and skipped positions; see salvage.h. */
#include <fcntl.h>

#include "format/checksum.h"
#include "libcore/backup/salvage.h"
#include "libcore/os/calls.h"

#define FRAME_BYTES (1u << 20)
#define TERM 1u

static int begin_segment(struct es_salvage_writer *w) {
    unsigned char bytes[FMT_SEGMENT_HEADER_SIZE];
    es_next_segment_header(w->like, &w->end, w->end.index ? TERM : 0, bytes);
    w->name = w->end.index + 1;
    return es_buffer_add(&w->segment, bytes, sizeof bytes);
}

static int write_segment(struct es_salvage_writer *w, bool sealed) {
    char file[ES_NAME_SIZE];
    assert(w->segment.len >= FMT_SEGMENT_HEADER_SIZE && w->count == 0); /* no frame is unfinished */
    es_segment_name(w->name, ES_NAME_LOG, file);
    int rc = es_write_file(w->like, w->log, file, w->segment.at, w->segment.len);
    if (rc == 0 && sealed) {
        int fd = es_openat(w->log, file, O_RDONLY, 0);
        rc = fd < 0 ? fd : es_set_mode(fd, w->like->mode & 0444);
        es_close(&fd);
    }
    es_count_segment(w->result, ES_COPIED, w->segment.len);
    w->segment.len = 0;
    return rc;
}

static struct fmt_frame next_frame(const struct es_salvage_writer *w) {
    return es_next_frame(&w->end, TERM, w->incarnation ? w->incarnation : w->like->settings.incarnation, w->clock_us);
}

/* Adds a frame that covers `positions` positions. */
static int put_frame(struct es_salvage_writer *w, struct fmt_frame *f, const void *payload, size_t len,
                     uint64_t positions) {
    unsigned char header[FMT_FRAME_HEADER_SIZE];
    int rc = w->segment.len == 0 ? begin_segment(w) : 0;
    f->frame_len = (uint32_t)(sizeof header + len);
    f->last_epoch_us = w->epoch_us;
    fmt_frame_encode(f, header);
    if (rc == 0)
        rc = es_buffer_add(&w->segment, header, sizeof header);
    w->end = (struct es_log_end){f->index, w->end.position + positions, f->checksum, w->epoch_us};
    return rc == 0 ? es_buffer_add(&w->segment, payload, len) : rc;
}

/* What was salvaged from a merged segment may span more positions than any other segment may. */
static void mark_if_merged(struct es_salvage_writer *w) {
    struct fmt_segment header;
    bool newer;
    if (!(w->like->settings.features_required & ES_FEATURE_MERGED) ||
        fmt_segment_decode(w->segment.at, w->segment.len, &header, &newer))
        return;
    header.rewritten_us = header.created_us;
    fmt_segment_set_merged(&header, w->end.index + 1);
    fmt_segment_encode(&header, w->segment.at);
}

static int close_segment(struct es_salvage_writer *w) {
    struct fmt_frame f = next_frame(w);
    f.flags = FMT_FRAME_ROLLS;
    int rc = put_frame(w, &f, NULL, 0, 0);
    if (rc == 0)
        mark_if_merged(w);
    return rc == 0 ? write_segment(w, true) : rc;
}

int es_salvage_end_frame(struct es_salvage_writer *w) {
    if (w->count == 0)
        return 0;
    struct fmt_frame f = next_frame(w);
    f.kind = FMT_FRAME_EVENTS;
    f.count = w->count;
    f.payload_checksum = w->chain;
    int rc = put_frame(w, &f, w->events.at, w->events.len, w->count);
    w->chain = w->events.len = w->count = 0;
    return rc == 0 && w->segment.len >= w->like->settings.user.segment_size ? close_segment(w) : rc;
}

int es_salvage_end_segment(struct es_salvage_writer *w) {
    int rc = es_salvage_end_frame(w);
    return rc == 0 && w->segment.len > 0 ? close_segment(w) : rc;
}

int es_salvage_end_log(struct es_salvage_writer *w) {
    int rc = es_salvage_end_segment(w);
    if (rc == 0)
        rc = begin_segment(w);
    return rc == 0 ? write_segment(w, false) : rc;
}

int es_salvage_put(struct es_salvage_writer *w, const unsigned char *bytes, const struct fmt_event *e) {
    /* The events of a thinned frame can be too large for one plain frame. */
    bool is_full = FMT_FRAME_HEADER_SIZE + w->events.len + e->event_len > FMT_FRAME_SIZE_MAX;
    int rc = is_full ? es_salvage_end_frame(w) : 0;
    if (rc < 0)
        return rc;
    w->count++;
    w->chain = fmt_fold(w->chain, e->checksum);
    w->epoch_us = e->epoch_us;
    return es_buffer_add(&w->events, bytes, e->event_len);
}

int es_salvage_put_blank(struct es_salvage_writer *w, struct esdb_text stream, uint64_t version) {
    static const unsigned char no_salt[FMT_SALT_SIZE];
    unsigned char bytes[FMT_EVENT_HEADER_SIZE + FMT_STREAM_NAME_MAX + 8];
    struct fmt_event e = {.salt = no_salt, .flags = FMT_EVENT_ERASED, .stream_id = stream};
    int rc = w->events.len >= FRAME_BYTES ? es_salvage_end_frame(w) : 0;
    e.epoch_us = w->epoch_us ? w->epoch_us : 1;
    e.event_len = (uint32_t)fmt_event_size(&e);
    fmt_event_encode(&e, bytes);
    e.checksum = fmt_event_seal(bytes, version, e.epoch_us);
    return rc == 0 ? es_salvage_put(w, bytes, &e) : rc;
}

int es_salvage_skip(struct es_salvage_writer *w, uint64_t count, uint64_t epoch_us, struct esdb_text entries) {
    unsigned char head[FMT_HOLE_SIZE];
    struct es_buffer payload = {0};
    int rc = count > 0 ? es_salvage_end_frame(w) : 0;
    if (rc < 0 || count == 0)
        return rc;
    if (epoch_us > w->epoch_us)
        w->epoch_us = epoch_us;
    struct fmt_frame f = next_frame(w);
    const struct fmt_hole hole = {.last_index = f.index,
                                  .last_term = TERM,
                                  .end_position = w->end.position + count,
                                  .carried_checksum = fmt_fold(w->end.checksum, count),
                                  .decision_index = f.index,
                                  .last_epoch_us = w->epoch_us};
    fmt_hole_encode(&hole, head);
    es_buffer_add(&payload, head, sizeof head);
    es_buffer_add_text(&payload, entries);
    f.has_entries = entries.len > 0;
    f.kind = FMT_FRAME_HOLE;
    f.payload_checksum = fmt_checksum(payload.at, payload.len);
    rc = payload.failed ? -ENOMEM : put_frame(w, &f, payload.at, payload.len, count);
    es_buffer_release(&payload);
    w->end.checksum = hole.carried_checksum;
    return rc;
}

void es_salvage_writer_release(struct es_salvage_writer *w) {
    es_buffer_release(&w->segment);
    es_buffer_release(&w->events);
}
