#include "libcore/query/erasure_watch.h"

#include <stdlib.h>

#include "format/checksum.h"
#include "format/system_streams.h"
#include "libcore/files/segment.h"
#include "libcore/index/copy_source.h"
#include "libcore/log/read_horizon.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"
#include "libcore/query/one_event.h"

#define LOOK_MS 100

void es_erasure_watch_init(struct es_erasure_watch *w, esdb *db, uint64_t known_end) {
    *w = (struct es_erasure_watch){.db = db, .known_end = known_end, .copies = {.db = db}};
}

void es_erasure_watch_release(struct es_erasure_watch *w) {
    es_copies_release(&w->copies);
}

/* Returns a word that changes before an erasure becomes visible; never 0. Without a head page nothing is written. With one of
 * another mount, every commit may bring an erasure. */
static uint64_t stamp_of(struct es_erasure_watch *w) {
    const struct fmt_head *head = w->db->head;
    uint64_t word = head ? atomic_load(&head->tombstones_end) : 0;
    if (word != 0 && (word == w->stamp || !es_head_of_other_mount(w->db)))
        return word;
    if (es_monotonic_ms() >= w->look_ms) {
        w->look_ms = es_monotonic_ms() + LOOK_MS;
        es_head_look_again(w->db);
    }
    return w->db->head ? 1 + es_head_committed(w->db) : 1;
}

/* Returns the hash of the stream that an event of a "$meta:" stream is about. */
static uint64_t hash_of_subject(struct esdb_text meta) {
    char digits[17] = "";
    if (meta.len == FMT_CLOSED_LEN && fmt_text_begins(meta, FMT_CLOSED_PREFIX)) {
        memcpy(digits, fmt_name_after(meta, FMT_CLOSED_PREFIX).at, 16);
        return strtoull(digits, NULL, 16);
    }
    struct esdb_text stream = fmt_name_after(meta, FMT_META_PREFIX);
    return fmt_checksum(stream.at, stream.len);
}

/* Damage is left to whoever reads that part of the log. */
static int note_erasures(struct es_erasure_watch *w, struct esdb_error *err) {
    struct esdb_error why = {0};
    struct esdb_event e;
    esdb_cursor *c;
    int rc = es_open_erasures(w->db, w->known_end, &c, &why);
    if (rc < 0)
        return rc == ESDB_ECORRUPT ? 0 : es_pass_on(err, rc, &why);
    while (rc == 0 || rc == ESDB_ECORRUPT) {
        why.code = 0;
        rc = esdb_cursor_next(c, &e, &why);
        if (rc == 0) {
            uint64_t bit = hash_of_subject(e.stream_id) % ES_ERASURE_WATCH_BITS;
            w->streams[bit / 8] |= (uint8_t)(1u << bit % 8);
            w->count++;
            es_copies_release(&w->copies);
        }
    }
    esdb_cursor_close(c);
    return rc == ESDB_END ? 0 : es_pass_on(err, rc, &why);
}

/* Returns whether a frame is intact and has no event of a "$meta:" stream. */
static bool lacks_tombstones(const struct fmt_frame *f, const unsigned char *bytes) {
    struct fmt_event e;
    size_t bad, at = f->header_len;
    if (fmt_frame_check(f, bytes, &bad))
        return false;
    for (uint32_t i = 0; i < f->count; i++, at += e.event_len)
        if (fmt_event_decode(bytes + at, f->frame_len - at, &e) || fmt_is_meta(e.stream_id))
            return false;
    return true;
}

/* With a head page of another mount there is no live index, so a query would index the whole active segment after each commit.
 * This reads only the new frames. In any doubt it returns true. */
static bool may_have_new_erasures(struct es_erasure_watch *w, const struct es_horizon *v) {
    struct es_segment *seg;
    struct fmt_frame f;
    if (!es_head_of_other_mount(w->db) || es_segment_get_current(w->db, v->segment, &seg, NULL) < 0 ||
        seg->is_compressed || seg->header.rewritten_us != 0 || seg->size < v->end_offset ||
        seg->header.first_position > w->known_end)
        return true;
    if (w->segment != v->segment) {
        w->segment = v->segment;
        w->offset = seg->header.header_len;
    }
    for (; w->offset < v->end_offset; w->offset += f.frame_len) {
        const unsigned char *bytes = seg->map + w->offset;
        const size_t room = (size_t)(v->end_offset - w->offset);
        if (fmt_frame_decode(bytes, room, &f) || f.frame_len > room ||
            (f.first_position + f.count > w->known_end && !lacks_tombstones(&f, bytes)))
            return true;
    }
    return false;
}

static int catch_up(struct es_erasure_watch *w, uint64_t stamp, struct esdb_error *err) {
    struct es_horizon v;
    uint64_t tombstones_end = 0;
    bool is_known = es_head_tombstones(w->db, 0, &tombstones_end);
    bool may_be_in_use = es_head_valid(w->db) || es_head_of_other_mount(w->db); /* else a writer makes it valid first */
    if (is_known ? tombstones_end <= w->known_end : !may_be_in_use) {
        w->stamp = stamp;
        return 0;
    }
    int rc = es_horizon(w->db, &v, err);
    if (rc == 0 && v.end_position > w->known_end && may_have_new_erasures(w, &v))
        rc = note_erasures(w, err);
    if (rc < 0)
        return rc;
    if (v.end_position > w->known_end)
        w->known_end = v.end_position;
    if (tombstones_end <= v.end_position) /* otherwise such an event is being written, or is not committed yet */
        w->stamp = stamp;
    return 0;
}

static int look_up(const struct es_erasure_watch *w, struct esdb_text stream, uint64_t version, bool *gone,
                   struct esdb_error *err) {
    uint64_t bit = fmt_checksum(stream.at, stream.len) % ES_ERASURE_WATCH_BITS;
    return w->streams[bit / 8] & 1u << bit % 8 ? es_version_is_gone(w->db, stream, version, gone, err) : 0;
}

int es_erasure_watch_look(struct es_erasure_watch *w, struct esdb_error *err) {
    uint64_t stamp = stamp_of(w);
    return stamp == w->stamp ? 0 : catch_up(w, stamp, err);
}

/* The reader may hold a segment that compaction has replaced, together with what proved the copy stale. */
static int is_blanked(esdb *db, const struct esdb_event *e, bool *gone, struct esdb_error *err) {
    struct esdb_event now;
    esdb_cursor *c;
    int rc = es_stored_event(db, e->stream_id, e->version, &c, &now, err);
    if (rc == 0)
        esdb_cursor_close(c);
    *gone = rc == ESDB_END;
    return rc < 0 ? rc : 0;
}

static int ask_of_copy(struct es_erasure_watch *w, const struct esdb_event *e, bool *gone, struct esdb_error *err) {
    int rc = es_erasure_watch_look(w, err);
    if (rc == 0)
        rc = es_shown_copy_is_stale(&w->copies, e, gone, err);
    return rc == 0 && !*gone && w->count > 0 ? is_blanked(w->db, e, gone, err) : rc;
}

int es_erasure_watch_ask(struct es_erasure_watch *w, const struct esdb_event *e, bool *gone, struct esdb_error *err) {
    struct es_copy_source source;
    bool is_system = fmt_is_system(e->stream_id);
    *gone = false;
    if (is_system && !fmt_is_link_stream(e->stream_id)) /* readers hide the copies of links like users' events */
        return es_copies_are_in(e->stream_id) ? ask_of_copy(w, e, gone, err) : 0;
    int rc = es_erasure_watch_look(w, err);
    if (rc < 0 || w->count == 0)
        return rc;
    if (!is_system)
        return look_up(w, e->stream_id, e->version, gone, err);
    if (es_copy_source_of(e->stream_id, e->metadata, &source))
        return look_up(w, es_copy_source_stream(&source), source.version, gone, err);
    return 0;
}
