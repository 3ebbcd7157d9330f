#include "libcore/replica/scrub.h"

#include <errno.h>
#include <fcntl.h>

#include "libcore/files/segment.h"
#include "libcore/os/calls.h"

#define STEP (1u << 20) /* bytes between calls of the pace */

struct scrub {
    const esdb *db;
    uint64_t name;
    const struct es_pace *pace;
    struct es_scrubbed found;
    struct fmt_walk walk;
    struct es_segment_file *compressed; /* NULL: it is plain */
    struct esdb_error *err;
};

static int damaged(const struct scrub *s, uint64_t offset, const char *what) {
    return es_fail_offset(s->err, ESDB_ECORRUPT, s->db, s->name, offset, "%s", what);
}

/* File systems with checksums of their own report damage as EIO, EBADMSG or EUCLEAN. */
static int as_damage(int rc, struct esdb_error *err) {
    if (rc != -EIO && rc != -EBADMSG && rc != -EUCLEAN)
        return rc;
    if (err && err->code == rc)
        err->code = ESDB_ECORRUPT;
    return ESDB_ECORRUPT;
}

static void note_decision(struct scrub *s, const struct fmt_frame *f) {
    struct fmt_hole hole;
    if (!fmt_frame_is_hole(f))
        return;
    fmt_hole_decode(s->walk.base + s->walk.offset + f->header_len, &hole);
    if (hole.decision_index > s->found.decision)
        s->found.decision = hole.decision_index;
}

static int scrub_frames(struct scrub *s) {
    struct fmt_walk *w = &s->walk;
    struct fmt_frame f;
    size_t forgotten = 0, paced = 0;
    int step;
    while ((step = fmt_walk_peek(w, &f)) == FMT_OK && (step = fmt_walk_check(w, &f)) == FMT_OK) {
        if (!f.synced_intact)
            return damaged(s, w->offset + 96, "checksum of synced_index is wrong");
        note_decision(s, &f);
        fmt_walk_pass(w, &f);
        if (w->offset - paced < STEP && !w->rolled)
            continue;
        if (s->compressed)
            es_segment_file_passed(s->compressed, &forgotten, w->offset);
        if (!s->pace->go_on(s->pace->context, w->offset - paced))
            return -ECANCELED;
        paced = w->offset;
    }
    if (step == FMT_BAD && w->newer)
        return es_fail_offset(s->err, ESDB_EUSAGE, s->db, s->name, w->fault_offset, "%s", w->fault);
    if (step == FMT_BAD)
        return damaged(s, w->fault_offset, w->fault);
    if (!w->rolled)
        return damaged(s, w->offset, "the segment ends too early");
    if (!fmt_walk_rest_is_zero(w))
        return damaged(s, w->offset, "bytes after the last frame");
    if (fmt_is_merged(&s->found.header) && s->found.header.next_index != w->index)
        return damaged(s, 0, "the merged segment does not end where its header says");
    s->found.next = w->index;
    s->found.last_epoch_us = w->last_epoch_us;
    s->found.last_term = w->term;
    s->found.end_position = w->position;
    s->found.checksum = w->prev_checksum;
    return 0;
}

static int scrub_plain(struct scrub *s, int fd, size_t size) {
    struct es_reader reader = {0};
    int rc = es_reader_set(&reader, s->name, fd, size);
    if (rc < 0)
        return es_fail_segment(s->err, rc, s->db, s->name, 0, "reading it");
    fmt_walk_init(&s->walk, &s->found.header, NULL, size);
    s->walk.need = es_reader_need;
    s->walk.context = &reader;
    rc = s->found.header.header_len < size ? scrub_frames(s) : damaged(s, size, "the segment ends too early");
    rc = es_reader_result(&reader, rc, s->err);
    es_reader_close(&reader);
    return rc;
}

static int scrub_compressed(struct scrub *s, int fd, size_t size) {
    struct es_segment_file file;
    const char *wrong = NULL;
    int rc = es_segment_file_open(fd, size, &file, &wrong);
    if (rc < 0)
        return es_fail_segment(s->err, rc, s->db, s->name, 0, "%s", wrong ? wrong : "reading it");
    s->compressed = &file;
    es_segment_file_walk(&file, &s->walk);
    wrong = fmt_compressed_table_check(&s->found.header, file.map, file.map_len);
    rc = wrong ? damaged(s, s->found.header.table_offset, wrong) : scrub_frames(s);
    s->compressed = NULL;
    es_segment_file_close(&file);
    return rc;
}

int es_scrub_file(const esdb *db, int fd, uint64_t name, const struct es_pace *pace, struct es_scrubbed *out,
                  struct esdb_error *err) {
    struct scrub s = {.db = db, .name = name, .pace = pace, .err = err};
    struct stat st;
    int rc = es_fstat(fd, &st);
    if (rc < 0)
        es_fail_segment(err, rc, db, name, 0, "reading it");
    if (rc == 0)
        rc = es_segment_read_header(db, fd, name, &s.found.header, err);
    if (rc == 0)
        rc = (fmt_is_compressed(&s.found.header) ? scrub_compressed : scrub_plain)(&s, fd, (size_t)st.st_size);
    if (rc == 0)
        *out = s.found;
    return as_damage(rc, err);
}

int es_scrub_segment(const esdb *db, uint64_t name, const struct es_pace *pace, struct es_scrubbed *out,
                     struct esdb_error *err) {
    struct stat st;
    int fd = -1, rc = es_segment_open_file(db, name, O_RDONLY, &fd, &st, err);
    if (rc == 0)
        rc = es_scrub_file(db, fd, name, pace, out, err);
    es_close(&fd);
    return as_damage(rc, err);
}

int es_scrub_header(const esdb *db, uint64_t name, struct fmt_segment *out, struct esdb_error *err) {
    struct stat st;
    int fd = -1, rc = es_segment_open_file(db, name, O_RDONLY, &fd, &st, err);
    if (rc == 0)
        rc = es_segment_read_header(db, fd, name, out, err);
    es_close(&fd);
    return as_damage(rc, err);
}

bool es_continues(const struct fmt_segment *header, const struct es_scrubbed *s) {
    return header->first_index == s->next && header->first_position == s->end_position &&
           header->prev_checksum == s->checksum;
}
