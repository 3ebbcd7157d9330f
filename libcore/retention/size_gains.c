/* size_gains.c: follows what compaction would do to each frame (compact_frames.c), in bytes of the segment's content. At the
 * end of a segment, these become shares of the disk space of its files. */
#include "libcore/retention/size_gains.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "libcore/append/removed_ids.h"
#include "libcore/base/each.h"
#include "libcore/files/active_segment.h"
#include "libcore/files/compress.h"
#include "libcore/index/link_stream.h"
#include "libcore/index/tombstones.h"
#include "libcore/log/read_horizon.h"
#include "libcore/os/calls.h"
#include "libcore/retention/size_limit.h"

/* Typical sizes on disk. */
#define INDEX_ENTRY_SIZE 32 /* of an event in a sealed index */
#define TRUNCATION_SIZE 640 /* the record, with its index entries and the stream's last event */
#define REMOVED_ID_SIZE 320 /* a record of append/removed_ids.h, with its index entries */
#define NEW_SEGMENT_SIZE (ES_ALLOCATE_MIN + (48 << 10)) /* with its live index, and the base of the closed one's */

#define INDEX_BASE_SIZE (20u << 10) /* of any sealed index, whose sections take whole blocks */
#define MERGED_SHARE 5u             /* segments of at most 1/MERGED_SHARE of the full size will be merged */

#define HOLE_FRAME_SIZE (FMT_FRAME_HEADER_SIZE + FMT_HOLE_SIZE)

/* What a tier takes out of a segment. */
struct loss {
    int64_t content, events;
    int64_t left_behind; /* bytes that do not shrink with compression */
};

struct segment_mark {
    uint64_t position;
    struct loss loss[ES_TIERS];
};

/* Events of a compressed segment, which tell how well their kind compresses. */
struct sample {
    struct es_buffer bytes;
    uint64_t total; /* of all events of that kind */
};

struct segment_tally {
    struct segment_mark now;
    struct es_buffer marks; /* struct segment_mark */
    uint64_t unmarked;      /* bytes since the last mark */
    uint64_t events, other_events, other_bytes;
    bool is_compressed;
    struct sample going, staying;
    bool is_in_hole[ES_TIERS]; /* nothing is left of the previous frame */
};

struct scan {
    esdb *db;
    struct es_size_gains *g;
    struct es_horizon visible;
    struct es_tombstones *tombstones; /* owned */
    uint64_t now_us;
    struct es_size_mark last; /* at the end of the previous segment */
    struct segment_tally t;
    struct fmt_frame frame;
    uint32_t lost[ES_TIERS]; /* events of that frame */
};

/* ---- events and frames ---- */

static int by_name(const void *name, const void *stream) {
    return fmt_text_compare(*(const struct esdb_text *)name, ((const struct es_size_stream *)stream)->name);
}

static enum es_size_tier tier_of(const struct scan *s, const struct fmt_event *e, const struct es_size_stream *stream) {
    struct es_stream_tombstones tombstones;
    enum es_size_tier tier = ES_TIER_HIDDEN;
    if (e->flags & FMT_EVENT_ERASED) /* only its place is left */
        return ES_TIERS;
    es_tombstones_find(s->tombstones, e->stream_id, &tombstones);
    if (tombstones.closed || e->version < tombstones.truncated_before)
        return ES_TIER_HIDDEN;
    while (tier < ES_TIERS && (!stream || e->version >= stream->before[tier]))
        tier++;
    return tier;
}

static int64_t left_behind_by(const struct scan *s, const struct fmt_event *e) {
    const bool keeps_id = es_removed_id_is_needed(e) && s->frame.clock_us + FMT_WEEK_US > s->now_us;
    return keeps_id ? REMOVED_ID_SIZE : 0;
}

static void add_to_sample(struct sample *sample, const unsigned char *at, size_t len) {
    sample->total += len;
    es_buffer_add(&sample->bytes, at, MIN(len, FMT_COMPRESSED_BLOCK - sample->bytes.len));
}

static void tally_event(void *context, const unsigned char *at, const struct fmt_event *e, uint32_t ordinal) {
    struct scan *s = context;
    struct segment_tally *t = &s->t;
    struct es_size_stream *stream =
        bsearch(&e->stream_id, s->g->streams, s->g->stream_count, sizeof *s->g->streams, by_name);
    const enum es_size_tier tier = tier_of(s, e, stream);

    if (t->unmarked >= s->g->step) {
        t->now.position = s->frame.first_position + ordinal;
        es_buffer_add(&t->marks, &t->now, sizeof t->now);
        t->unmarked = 0;
    }
    t->unmarked += e->event_len;
    t->events++;
    if (tier == ES_TIERS && es_is_data_stream(e->stream_id)) {
        t->other_events++;
        t->other_bytes += e->event_len;
    }
    if (t->is_compressed)
        add_to_sample(tier == ES_TIERS ? &t->staying : &t->going, at, e->event_len);
    for (size_t i = tier; i < ES_TIERS; i++) {
        struct loss *loss = &t->now.loss[i];
        s->lost[i]++;
        loss->events++;
        loss->content += e->event_len;
        loss->left_behind += left_behind_by(s, e);
        if (tier != ES_TIER_HIDDEN && stream && !stream->is_charged[i]) {
            stream->is_charged[i] = true;
            loss->left_behind += TRUNCATION_SIZE;
        }
    }
}

/* Neighbouring frames that lose all their events become one hole. A frame that loses some gets a longer head. */
static void tally_frame_head(struct scan *s) {
    const struct fmt_frame *f = &s->frame;
    const int64_t head = fmt_frame_is_hole(f) ? HOLE_FRAME_SIZE : FMT_FRAME_HEADER_SIZE;
    for (size_t i = 0; i < ES_TIERS; i++) {
        const bool is_empty = s->lost[i] == f->count;
        struct loss *loss = &s->t.now.loss[i];
        if (is_empty && s->t.is_in_hole[i])
            loss->content += head;
        else if (s->lost[i] > 0)
            loss->content += head - HOLE_FRAME_SIZE;
        s->t.is_in_hole[i] = is_empty;
        s->lost[i] = 0;
    }
}

static int tally_frames(struct scan *s, uint64_t name, struct es_segment_file *file, struct esdb_error *err) {
    struct fmt_walk w;
    size_t forgotten = 0;
    int step;
    es_segment_file_walk(file, &w);
    while ((step = fmt_walk_peek(&w, &s->frame)) == FMT_OK) {
        fmt_walk_need(&w, w.offset, s->frame.frame_len);
        if (fmt_frame_has_events(&s->frame) && !fmt_frame_visit(&s->frame, w.base + w.offset, tally_event, s))
            return es_fail_offset(err, ESDB_ECORRUPT, s->db, name, w.offset, "a frame is damaged");
        tally_frame_head(s);
        fmt_walk_pass(&w, &s->frame);
        es_segment_file_passed(file, &forgotten, w.offset);
    }
    if (step == FMT_BAD)
        return es_fail_offset(err, ESDB_ECORRUPT, s->db, name, w.fault_offset, "%s", w.fault);
    s->t.now.position = w.position;
    es_buffer_add(&s->t.marks, &s->t.now, sizeof s->t.now);
    return s->t.marks.failed || s->t.going.bytes.failed || s->t.staying.bytes.failed ? -ENOMEM : 0;
}

/* ---- from content to disk space ---- */

/* Bytes on disk for one of the content, and for the index entries of one event. */
struct rates {
    double going, staying, index;
    uint64_t index_base; /* does not depend on the events */
};

static int compress_sample(struct es_block_encoder *encoder, const struct sample *sample, double *ratio) {
    struct es_buffer stored = {0};
    const int rc = sample->bytes.len > 0 ? es_block_encode(encoder, sample->bytes.at, sample->bytes.len, &stored) : 0;
    *ratio = sample->bytes.len > 0 ? (double)stored.len / (double)sample->bytes.len : 0;
    es_buffer_release(&stored);
    return rc;
}

/* Logs often compress far better than the events between them, so each kind gets its own share of the file. */
static int rate_compressed(const struct segment_tally *t, const struct es_segment_file *file, struct rates *r) {
    struct es_block_encoder encoder = {.codec = es_codec_of(&file->compressed.header)};
    int rc = compress_sample(&encoder, &t->going, &r->going);
    if (rc == 0)
        rc = compress_sample(&encoder, &t->staying, &r->staying);
    es_block_encoder_release(&encoder);
    if (rc < 0 || t->events == 0)
        return rc;
    const double events = (double)(t->going.total + t->staying.total);
    const double ratio = (r->going * (double)t->going.total + r->staying * (double)t->staying.total) / events;
    const double correction = (double)file->map_len / (double)file->size / ratio;
    r->going *= correction;
    r->staying *= correction;
    return 0;
}

/* What an index takes regardless of its events is gained only if the segment becomes small enough to share one. */
static int64_t gain_by_merging(const struct scan *s, const struct loss *l, uint64_t content, const struct rates *r) {
    const double share = (double)((int64_t)content - l->content) / (double)s->db->settings.user.segment_size;
    return l->events > 0 && share * MERGED_SHARE <= 1 ? (int64_t)((double)r->index_base * (1 - share)) : 0;
}

static int add_marks(struct scan *s, uint64_t content, const struct rates *r) {
    const struct es_size_mark start = s->last;
    for (ES_EACH(segment_mark, m, s->t.marks)) {
        s->last = (struct es_size_mark){.position = m->position, .ends_segment = m->position == s->t.now.position};
        for (size_t i = 0; i < ES_TIERS; i++) {
            const struct loss *l = &m->loss[i];
            const double space = (double)l->content * r->going + (double)l->events * r->index;
            s->last.gain[i] = start.gain[i] + (int64_t)space - l->left_behind;
            if (s->last.ends_segment)
                s->last.gain[i] += gain_by_merging(s, l, content, r);
        }
        es_buffer_add(&s->g->marks, &s->last, sizeof s->last);
    }
    s->g->others += (uint64_t)((double)s->t.other_bytes * r->staying + (double)s->t.other_events * r->index);
    return s->g->marks.failed ? -ENOMEM : 0;
}

static int account_for_segment(struct scan *s, uint64_t name, const struct es_segment_file *file) {
    struct rates r = {.going = 1, .staying = 1, .index = INDEX_ENTRY_SIZE};
    uint64_t index;
    const uint64_t log = es_size_of_segment(s->db, name, &index);
    const bool is_active = name == s->visible.segment;
    r.index_base = is_active ? 0 : MIN(index, INDEX_BASE_SIZE);
    if (!is_active && s->t.events > 0)
        r.index = (double)(index - r.index_base) / (double)s->t.events;
    int rc = s->t.is_compressed ? rate_compressed(&s->t, file, &r) : 0;
    if (!is_active && log < file->map_len / 2) { /* the file system compresses */
        r.going *= (double)log / (double)file->map_len;
        r.staying *= (double)log / (double)file->map_len;
    }
    if (rc == 0)
        rc = add_marks(s, file->size, &r);
    if (!is_active)
        s->g->sealed_marks = s->g->marks.len / sizeof s->last;
    return rc;
}

/* ---- segments ---- */

static int scan_segment(struct scan *s, uint64_t name, struct esdb_error *err) {
    struct es_segment_file file;
    struct stat st;
    const char *wrong = NULL;
    int fd, rc = es_segment_open_file(s->db, name, O_RDONLY, &fd, &st, err);
    if (rc < 0)
        return rc;
    uint64_t size = (uint64_t)st.st_size;
    if (name == s->visible.segment)
        size = MIN(size, s->visible.end_offset);
    rc = es_segment_file_open(fd, size, &file, &wrong);
    es_close(&fd);
    if (rc < 0)
        return es_fail_segment(err, rc, s->db, name, 0, "%s", wrong ? wrong : "measuring it");
    s->t = (struct segment_tally){.is_compressed = file.memory != NULL};
    rc = tally_frames(s, name, &file, err);
    if (rc == 0)
        rc = account_for_segment(s, name, &file);
    es_buffer_release(&s->t.marks);
    es_buffer_release(&s->t.going.bytes);
    es_buffer_release(&s->t.staying.bytes);
    es_segment_file_close(&file);
    return rc;
}

int es_size_raise_spare(esdb *db, int64_t *spare, struct esdb_error *err) {
    struct es_horizon visible;
    struct es_segment *active;
    uint64_t index;
    int rc = es_horizon(db, &visible, err);
    if (rc == 0)
        rc = es_segment_open(db, visible.segment, &active, err);
    if (rc != 0)
        return rc;
    const uint64_t log = es_size_of_segment(db, active->name, &index);
    const uint64_t events = visible.end_position - active->header.first_position;
    const uint64_t when_sealed = visible.end_offset + events * INDEX_ENTRY_SIZE + NEW_SEGMENT_SIZE;
    *spare = MAX(*spare, (int64_t)(log + index) - (int64_t)when_sealed);
    return 0;
}

int es_size_gains_scan(esdb *db, struct es_size_gains *g, struct esdb_error *err) {
    struct scan s = {.db = db, .g = g, .now_us = es_clock_us()};
    uint64_t *names = NULL;
    size_t count = 0;
    assert(g->marks.len == 0 && g->step > 0);
    g->sealed_marks = 1;
    int rc = es_buffer_add(&g->marks, &s.last, sizeof s.last);
    if (rc == 0)
        rc = es_horizon(db, &s.visible, err);
    if (rc == 0)
        rc = es_tombstones_open(db, s.visible.end_position, &s.tombstones, err);
    if (rc == 0 && s.tombstones->damage.code != 0) /* hidden events would be taken for ones that stay */
        rc = es_pass_on(err, s.tombstones->damage.code, &s.tombstones->damage);
    if (rc == 0)
        rc = es_segment_list_until(db, s.visible.segment, &names, &count, err);
    for (size_t i = 0; rc == 0 && i < count && s.last.gain[ES_TIER_FREE] < g->enough; i++)
        rc = scan_segment(&s, names[i], err);
    free(names);
    es_tombstones_close(s.tombstones);
    return rc < 0 ? es_fail(err, rc, "%s: measuring the log", db->path) : 0;
}
