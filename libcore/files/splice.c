#include "libcore/files/splice.h"

#include <assert.h>
#include <errno.h>

#include "format/bytes.h"
#include "format/checksum.h"
#include "format/event.h"
#include "libcore/esdb.h"
#include "libcore/files/compressed_segment.h"
#include "libcore/os/calls.h"

#define WRITE_SIZE (256u << 10)

static int fail(struct es_splice *s, int code, const char *fault) {
    s->fault = fault;
    return code;
}

/* Adds room for bytes that are encoded later. */
static void add_zeros(struct es_splice *s, size_t len) {
    static const unsigned char zeros[2 * FMT_FRAME_HEADER_SIZE];
    assert(len <= sizeof zeros);
    es_buffer_add(&s->out, zeros, len);
}

static int flush(struct es_splice *s) {
    assert(!s->has_open_hole);
    int rc = es_buffer_check(&s->out);
    if (rc == 0 && s->written + s->out.len > FMT_SEGMENT_FILE_MAX)
        rc = fail(s, ESDB_ECONFLICT, "the frames are too large for one segment");
    if (rc == 0)
        rc = es_pwrite(s->fd, s->out.at, s->out.len, s->written);
    s->written += s->out.len;
    s->out.len = 0;
    return rc;
}

/* ---- versions ---- */

struct stream {
    uint64_t hash, next_version;
    uint64_t after_gap; /* the first version after its last gap; 0: it has none */
    unsigned source;    /* in which it was last seen */
};

static struct stream *find_stream(const struct es_splice *s, uint64_t hash) {
    uint32_t number;
    for (uint32_t at = (uint32_t)hash; es_hash_index_next(&s->by_name, (uint32_t)hash, &at, &number);) {
        struct stream *known = (struct stream *)(void *)s->streams.at + number;
        if (known->hash == hash)
            return known;
    }
    return NULL;
}

bool es_splice_is_before_gap(const struct es_splice *s, const struct fmt_event *e) {
    const struct stream *known = find_stream(s, fmt_checksum(e->stream_id.at, e->stream_id.len));
    return known && e->version < known->after_gap;
}

/* An index knows only the first version of a stream and a count, so a gap between two files must stay between two files. */
static int note_version(struct es_splice *s, const struct fmt_event *e) {
    struct stream seen = {
        .hash = fmt_checksum(e->stream_id.at, e->stream_id.len), .next_version = e->version + 1, .source = s->sources};
    struct stream *known = find_stream(s, seen.hash);
    if (known) {
        const bool has_gap = known->source != seen.source && known->next_version != e->version;
        if (has_gap && !s->is_mixed)
            return fail(s, ESDB_ECONFLICT, "the versions of a stream have a gap");
        seen.after_gap = has_gap ? e->version : known->after_gap;
        *known = seen;
        return 0;
    }
    if (es_hash_index_reserve(&s->by_name) < 0 || es_buffer_add(&s->streams, &seen, sizeof seen) < 0)
        return -ENOMEM;
    es_hash_index_add(&s->by_name, (uint32_t)seen.hash, s->by_name.count);
    return 0;
}

static int note_versions(struct es_splice *s, const struct fmt_frame *f, const unsigned char *frame) {
    struct fmt_frame_events events;
    struct fmt_event e;
    int rc = 0;
    (void)fmt_frame_find_events(f, frame, &events); /* already checked */
    for (size_t at = events.at; rc == 0 && at < f->frame_len; at += e.event_len) {
        (void)fmt_event_decode(frame + at, f->frame_len - at, &e);
        rc = note_version(s, &e);
    }
    return rc;
}

/* ---- holes ---- */

/* Narrows a hole to the wanted range. False: the headers at the ends of the range contradict it. */
static bool clip(const struct es_splice *s, struct fmt_frame *f, struct fmt_hole *h) {
    if (f->index < s->at.index) {
        if (s->at.position < f->first_position)
            return false;
        f->index = s->at.index;
        f->first_position = s->at.position;
        f->prev_checksum = s->at.prev_checksum;
        if (f->term < s->at.term)
            f->term = s->at.term;
    }
    if (h->last_index >= s->next.first_index) {
        if (s->next.first_position > h->end_position)
            return false;
        h->last_index = s->next.first_index - 1;
        h->end_position = s->next.first_position;
        h->carried_checksum = s->next.prev_checksum;
        h->last_epoch_us = s->next.last_epoch_us;
        h->last_term = s->next.last_term > f->term ? s->next.last_term : f->term;
    }
    return f->first_position <= h->end_position && f->term <= h->last_term;
}

static void close_hole(struct es_splice *s) {
    if (s->has_open_hole && !s->out.failed)
        fmt_hole_frame_encode(&s->hole_first, &s->hole, s->out.at + s->hole_at, s->out.len - s->hole_at);
    s->has_open_hole = false;
}

/* Adds a hole or a barrier to the open hole, or begins a new one with it. */
static void add_to_hole(struct es_splice *s, const struct fmt_frame *f, struct fmt_hole h, struct esdb_text entries) {
    const bool is_full = entries.len > 0 && s->out.len + entries.len > s->hole_at + FMT_HOLE_ENTRIES_MAX;
    if (is_full || f->incarnation != s->hole_first.incarnation)
        close_hole(s);
    if (!s->has_open_hole) {
        s->has_open_hole = true;
        s->hole_at = s->out.len;
        s->hole_first = *f;
        add_zeros(s, FMT_FRAME_HEADER_SIZE + FMT_HOLE_SIZE);
    } else if (h.decision_index < s->hole.decision_index) {
        h.decision_index = s->hole.decision_index;
    }
    s->hole = h;
    s->hole_first.flags = f->flags;
    if (f->kind == FMT_FRAME_BARRIER)
        s->hole_first.flags |= FMT_FRAME_UNFORKED;
    for (size_t at = 0; at < entries.len; at += FMT_KEPT_ENTRY_SIZE) {
        const uint64_t position = fmt_get64(entries.at + at);
        if (position >= f->first_position && position < h.end_position)
            es_buffer_add(&s->out, entries.at + at, FMT_KEPT_ENTRY_SIZE);
    }
}

/* ---- frames ---- */

/* The checksum of a frame covers its flags. Only a thinned frame, which carries its original checksum, can change them. */
static int add_with_new_flags(struct es_splice *s, struct fmt_frame f, const struct fmt_hole *h,
                              const unsigned char *frame) {
    if (!fmt_frame_has_events(&f))
        return fail(s, ESDB_ECONFLICT, "the last frame of a segment cannot be rewritten");
    const size_t begin = s->out.len;
    const size_t added = FMT_FRAME_HEADER_SIZE + (f.kind == FMT_FRAME_EVENTS ? fmt_thinned_head_size(1) : 0);
    add_zeros(s, added);
    es_buffer_add(&s->out, frame + f.header_len, f.frame_len - f.header_len);
    if (s->out.failed)
        return -ENOMEM;
    unsigned char *made = s->out.at + begin;
    f.frame_len = (uint32_t)(s->out.len - begin);
    if (f.kind == FMT_FRAME_EVENTS) {
        f.kind = FMT_FRAME_THINNED;
        fmt_thinned_run(made + FMT_FRAME_HEADER_SIZE, 0, 0, 0);
        f.payload_checksum = fmt_thinned_head_seal(h, 1, (struct esdb_text){0}, made + FMT_FRAME_HEADER_SIZE);
        for (size_t at = added; at < f.frame_len; at += fmt_event_len(made + at))
            f.payload_checksum = fmt_fold(f.payload_checksum, fmt_get64(made + at));
    }
    fmt_frame_encode(&f, made);
    return 0;
}

/* A damaged synced_index becomes 0, which proves nothing. */
static int add_copy(struct es_splice *s, struct fmt_frame f, const unsigned char *frame) {
    const int rc = es_buffer_add(&s->out, frame, f.frame_len);
    if (rc == 0 && !f.synced_intact && f.header_len == FMT_FRAME_HEADER_SIZE)
        fmt_frame_encode(&f, s->out.at + s->out.len - f.frame_len);
    return rc;
}

static int add_frame(struct es_splice *s, const struct fmt_frame *original, const unsigned char *frame) {
    struct fmt_frame f = *original;
    struct fmt_hole h = fmt_hole_of(&f, frame);
    if (f.kind == FMT_FRAME_HOLE && !clip(s, &f, &h))
        return fail(s, ESDB_ECORRUPT, "a hole does not fit the segments next to it");
    const char *misfit = fmt_walk_misfit(&s->at, &f);
    if (misfit)
        return fail(s, ESDB_ECORRUPT, misfit);
    s->at = (struct fmt_walk){.index = h.last_index + 1,
                              .position = h.end_position,
                              .prev_checksum = h.carried_checksum,
                              .last_epoch_us = h.last_epoch_us,
                              .term = h.last_term};
    f.flags &= (uint8_t)~FMT_FRAME_ROLLS;
    if (s->at.index == s->next.first_index)
        f.flags |= FMT_FRAME_ROLLS;

    const bool is_unchanged = f.flags == original->flags && f.index == original->index &&
                              h.last_index == fmt_hole_of(original, frame).last_index;
    if ((f.kind == FMT_FRAME_HOLE || f.kind == FMT_FRAME_BARRIER) && !(s->is_mixed && is_unchanged)) {
        add_to_hole(s, &f, h, fmt_frame_entries(original, frame));
        return es_buffer_check(&s->out);
    }
    close_hole(s);
    int rc = is_unchanged ? add_copy(s, f, frame) : add_with_new_flags(s, f, &h, frame);
    if (rc == 0 && fmt_frame_has_events(original))
        rc = note_versions(s, original, frame);
    return rc == 0 && s->out.len >= WRITE_SIZE ? flush(s) : rc;
}

int es_splice_add_frame(struct es_splice *s, const struct fmt_frame *f, const unsigned char *frame,
                        bool is_other_file) {
    assert(s->is_mixed);
    s->sources += is_other_file;
    return add_frame(s, f, frame);
}

static int add_frames(struct es_splice *s, struct es_segment_file *file) {
    struct fmt_walk w;
    size_t forgotten = 0;
    int rc = 0;
    es_segment_file_walk(file, &w);
    while (rc == 0 && !w.rolled && s->at.index < s->next.first_index) {
        struct fmt_frame f;
        int step = fmt_walk_peek(&w, &f);
        const bool is_wanted = step == FMT_OK && fmt_hole_of(&f, w.base + w.offset).last_index >= s->at.index;
        if (is_wanted)
            step = fmt_walk_check(&w, &f);
        if (step != FMT_OK)
            return fail(s, ESDB_ECORRUPT, step == FMT_BAD ? w.fault : "the segment ends too early");
        if (is_wanted)
            rc = add_frame(s, &f, w.base + w.offset);
        fmt_walk_pass(&w, &f);
        es_segment_file_passed(file, &forgotten, w.offset);
    }
    if (rc == 0 && w.rolled && !fmt_walk_rest_is_zero(&w))
        return fail(s, ESDB_ECORRUPT, "bytes after the last frame");
    return rc;
}

/* ---- files ---- */

static void begin(struct es_splice *s, int fd, const struct fmt_segment *header, const struct fmt_segment *next) {
    unsigned char bytes[FMT_SEGMENT_HEADER_SIZE];
    assert(header->first_index < next->first_index && !fmt_is_compressed(header));
    *s = (struct es_splice){.fd = fd, .next = *next};
    fmt_segment_encode(header, bytes);
    fmt_walk_init(&s->at, header, NULL, 0);
    es_buffer_add(&s->out, bytes, sizeof bytes);
}

void es_splice_init(struct es_splice *s, int fd, const struct fmt_segment *first, const struct fmt_segment *next) {
    struct fmt_segment header = fmt_compressed_plain(first);
    assert(first->rewritten_us != 0);
    fmt_segment_set_merged(&header, next->first_index);
    begin(s, fd, &header, next);
}

void es_splice_init_mixed(struct es_splice *s, int fd, const struct fmt_segment *first,
                          const struct fmt_segment *next) {
    const struct fmt_segment header = fmt_compressed_plain(first);
    begin(s, fd, &header, next);
    s->is_mixed = true;
}

int es_splice_add(struct es_splice *s, int source) {
    struct es_segment_file file;
    struct stat st;
    const char *wrong = NULL;
    int rc = es_fstat(source, &st);
    if (rc == 0)
        rc = es_segment_file_open(source, (uint64_t)st.st_size, &file, &wrong);
    if (rc != 0)
        return wrong ? fail(s, ESDB_ECORRUPT, wrong) : rc;
    s->sources++;
    rc = add_frames(s, &file);
    es_segment_file_close(&file);
    return rc;
}

int es_splice_finish(struct es_splice *s) {
    if (s->at.index != s->next.first_index)
        return fail(s, ESDB_ECORRUPT, "frames are missing");
    close_hole(s);
    return flush(s);
}

void es_splice_release(struct es_splice *s) {
    es_buffer_release(&s->out);
    es_buffer_release(&s->streams);
    es_hash_index_release(&s->by_name);
}
