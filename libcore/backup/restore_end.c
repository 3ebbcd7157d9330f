/* restore_end.c: see restore_end.h. */
#include "libcore/backup/restore_end.h"

#include <assert.h>
#include <errno.h>

#include "format/bookkeeping.h"
#include "format/checksum.h"
#include "format/system_streams.h"
#include "libcore/os/calls.h"
#include "libcore/stream/delete.h"

static int fail(struct es_restore_end *x, int rc, const char *what) {
    return es_fail(x->err, rc, "%s: %s", x->path, what);
}

static int cannot_end(struct es_restore_end *x, uint64_t first, uint64_t end, const char *why) {
    return es_fail(x->err, ESDB_ENOTFOUND,
                   "%s: positions %llu to %llu %s; restore to the last of them, or to an earlier one", x->from->path,
                   (unsigned long long)first, (unsigned long long)end - 1, why);
}

/* Returns whether the first `keep` events of a frame end with a placeholder, or among the truncations that hide it. */
static bool exposes_placeholder(const unsigned char *bytes, const struct fmt_frame *f, uint32_t keep) {
    struct esdb_text stream = {0}; /* of a placeholder that only its tombstones have followed */
    struct fmt_event e;
    size_t at = f->header_len;
    for (uint32_t i = 0; i <= keep && !fmt_event_decode(bytes + at, f->frame_len - at, &e); i++, at += e.event_len) {
        if (!fmt_is_meta(e.stream_id) || !fmt_text_equal(fmt_name_after(e.stream_id, FMT_META_PREFIX), stream))
            stream = (struct esdb_text){0};
        if (i < keep && fmt_text_is(e.event_type, ES_PLACEHOLDER_TYPE))
            stream = e.stream_id;
    }
    return stream.len > 0;
}

/* Makes a frame with the first events of another one, up to position `stop`, in a buffer. */
static int cut_frame(struct es_restore_end *x, const unsigned char *bytes, struct fmt_frame f, struct es_buffer *out) {
    unsigned char header[FMT_FRAME_HEADER_SIZE];
    size_t at = f.header_len;
    uint64_t chain = 0;
    uint32_t keep = (uint32_t)(x->stop - f.first_position);
    struct fmt_event e;
    if (fmt_has_bookkeeping(f.flags, bytes, at, f.frame_len))
        return cannot_end(x, f.first_position, f.first_position + f.count,
                          "belong to one batch with its bookkeeping, as of a resumable import or a link");
    if (exposes_placeholder(bytes, &f, keep))
        return cannot_end(x, f.first_position, f.first_position + f.count, "were written together by a restore");
    for (uint32_t i = 0; i < keep; i++) { /* already checked with their frame */
        if (fmt_event_decode(bytes + at, f.frame_len - at, &e))
            return fail(x, ESDB_ECORRUPT, "an event of the frame to be cut");
        chain = fmt_fold(chain, e.checksum);
        f.last_epoch_us = e.epoch_us;
        at += e.event_len;
    }
    const struct esdb_text payload = {(const char *)bytes + f.header_len, at - f.header_len};
    f.flags = 0;
    f.count = keep;
    f.frame_len = (uint32_t)(FMT_FRAME_HEADER_SIZE + payload.len);
    f.incarnation = x->incarnation;
    f.payload_checksum = chain;
    fmt_frame_encode(&f, header);
    es_buffer_add(out, header, sizeof header);
    es_buffer_add_text(out, payload);
    x->end = (struct es_log_end){f.index, x->stop, f.checksum, f.last_epoch_us};
    return out->failed ? fail(x, -ENOMEM, "the last frame") : 0;
}

/* Adds the frame that closes a segment with a hole. */
static int add_barrier(struct es_restore_end *x, uint64_t term, struct es_buffer *out) {
    unsigned char header[FMT_FRAME_HEADER_SIZE];
    struct fmt_frame f = es_next_frame(&x->end, term ? term : 1, x->incarnation, es_clock_us());
    f.flags = FMT_FRAME_ROLLS;
    fmt_frame_encode(&f, header);
    x->end.index = f.index;
    x->end.checksum = f.checksum;
    return es_buffer_add(out, header, sizeof header);
}

/* Where the copied part of the segment ends, and what follows it. */
struct cut {
    uint64_t size;
    struct es_buffer tail; /* owned */
    uint64_t term;
    bool hole, closed;
};

static int find_cut(struct es_restore_end *x, struct es_segment *seg, struct cut *cut) {
    struct fmt_walk w;
    struct fmt_frame f;
    uint64_t size = seg->name == x->visible.segment ? x->visible.end_offset : seg->size;
    es_segment_walk(seg, &w);
    w.size = (size_t)(size < seg->size ? size : seg->size);
    x->end = es_log_end_of(&seg->header);
    cut->term = seg->header.last_term;
    cut->hole = fmt_is_merged(&seg->header); /* it cannot become the active segment either */
    int rc = FMT_OK;
    while ((!x->cuts || w.position < x->stop) && (rc = fmt_walk_peek(&w, &f)) == FMT_OK &&
           (rc = fmt_walk_check(&w, &f)) == FMT_OK) {
        const unsigned char *bytes = seg->map + w.offset;
        struct fmt_walk before = w;
        fmt_walk_pass(&w, &f);
        if (x->cuts && w.position > x->stop && fmt_frame_is_hole(&f))
            return cannot_end(x, before.position, w.position, "were compacted together");
        cut->term = w.term;
        if (x->cuts && w.position > x->stop) {
            cut->size = before.offset;
            return cut_frame(x, bytes, f, &cut->tail);
        }
        cut->hole |= fmt_frame_is_hole(&f);
        cut->closed = f.flags & FMT_FRAME_ROLLS;
    }
    cut->size = w.offset;
    if (rc == FMT_BAD)
        return es_fail_at(x->err, w.newer ? ESDB_EUSAGE : ESDB_ECORRUPT, "log", w.fault_offset,
                          "%s/log/%016llx.log, offset %zu: %s", x->from->path, (unsigned long long)seg->name,
                          w.fault_offset, w.fault);
    x->end = (struct es_log_end){w.index - 1, w.position, w.prev_checksum, w.last_epoch_us};
    return 0;
}

static int write_next(struct es_restore_end *x, uint64_t term) {
    unsigned char bytes[FMT_SEGMENT_HEADER_SIZE];
    char file[ES_NAME_SIZE];
    es_next_segment_header(x->from, &x->end, term ? term : 1, bytes);
    es_segment_name(x->end.index + 1, ES_NAME_LOG, file);
    x->r->segments++;
    return es_write_file(x->from, x->log, file, bytes, sizeof bytes);
}

/* The header of a merged segment says where it ends, and would hide the segments that the restored store writes. */
static int write_merged_end(const struct es_restore_end *x, struct fmt_segment header, int fd) {
    unsigned char bytes[FMT_SEGMENT_HEADER_SIZE];
    header.next_index = x->end.index + 1;
    fmt_segment_encode(&header, bytes);
    return es_pwrite(fd, bytes, sizeof bytes, 0);
}

static int write_last(struct es_restore_end *x, struct es_segment *seg, struct cut *cut) {
    char file[ES_NAME_SIZE];
    int fd = -1, rc = 0;
    bool closes = cut->hole && !cut->closed;
    es_segment_name(seg->name, ES_NAME_LOG, file);
    if (closes)
        rc = add_barrier(x, cut->term, &cut->tail);
    if (rc == 0)
        rc = es_copy_segment(x->from, seg, cut->size, x->log, file, &fd, x->err);
    if (rc == 0)
        rc = es_pwrite(fd, cut->tail.at, cut->tail.len, cut->size);
    if (rc == 0 && fmt_is_merged(&seg->header))
        rc = write_merged_end(x, seg->header, fd);
    if (rc == 0 && cut->hole)
        rc = es_set_mode(fd, x->from->mode & 0444);
    if (rc == 0)
        rc = es_fsync(fd);
    es_close(&fd);
    es_count_segment(x->r, ES_COPIED, cut->size + cut->tail.len);
    if (rc == 0 && (cut->hole || cut->closed)) /* a closed segment cannot be the last one */
        rc = write_next(x, cut->term);
    return rc < 0 ? fail(x, rc, file) : 0;
}

int es_restore_end(struct es_restore_end *x, uint64_t name) {
    struct es_segment *seg;
    struct cut cut = {0};
    uint64_t begins = x->end.checksum;
    assert(x->stop <= x->visible.end_position);
    int rc = es_segment_get_current(x->from, name, &seg, x->err);
    if (rc == 0 && seg->header.prev_checksum != begins)
        rc = fail(x, ESDB_ECORRUPT, "the segments of the backup are not consecutive");
    if (rc == 0)
        rc = find_cut(x, seg, &cut);
    if (rc == 0)
        rc = write_last(x, seg, &cut);
    es_buffer_release(&cut.tail);
    return rc;
}
