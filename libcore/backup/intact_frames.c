#include "libcore/backup/intact_frames.h"

#include <fcntl.h>

#include "libcore/os/calls.h"

/* ---- one file ---- */

/* Frames are found without the header's help, so any valid one can take the place of a damaged one. Its store_id is zero. */
static int put_any_header(int copy, uint64_t name) {
    unsigned char bytes[FMT_SEGMENT_HEADER_SIZE];
    fmt_segment_encode(&(struct fmt_segment){.version = FMT_VERSION, .first_index = name}, bytes);
    return es_pwrite(copy, bytes, sizeof bytes, 0);
}

static int map_copy(int copy, struct es_segment_file *out, const char **wrong) {
    struct stat st;
    const int rc = es_fstat(copy, &st);
    return rc < 0 ? rc : es_segment_file_open(copy, (uint64_t)st.st_size, out, wrong);
}

static int open_copy(struct es_intact_frames *s, int copy, uint64_t name, const unsigned char store_id[16],
                     const char *where, struct esdb_error *err) {
    const char *wrong = NULL;
    int rc = map_copy(copy, &s->file, &wrong);
    const bool is_damaged = rc == ESDB_ECORRUPT;
    if (is_damaged)
        rc = put_any_header(copy, name);
    if (is_damaged && rc == 0)
        rc = map_copy(copy, &s->file, &wrong);
    if (rc < 0)
        return es_fail(err, rc, "%s/log/%016llx.log: %s", where, (unsigned long long)name,
                       wrong ? wrong : "reading it");
    const struct fmt_segment *header = &s->file.header;
    s->name = name;
    s->has_header =
        !is_damaged && header->first_index == name && memcmp(header->store_id, store_id, sizeof header->store_id) == 0;
    s->is_open = true;
    s->has_more = true;
    es_segment_file_walk(&s->file, &s->walk);
    return 0;
}

int es_frames_of_store(struct es_intact_frames *s, const esdb *db, uint64_t name, struct esdb_error *err) {
    struct esdb_error why = {0};
    struct stat st;
    int fd = -1;
    es_frames_release(s);
    int rc = es_segment_open_file(db, name, O_RDONLY, &fd, &st, &why);
    if (rc < 0 && rc != ESDB_ECORRUPT)
        return es_pass_on(err, rc, &why);
    int copy = es_readable_copy(fd, err);
    es_close(&fd);
    if (copy < 0)
        return copy;
    rc = open_copy(s, copy, name, db->settings.user.store_id, db->path, err);
    es_close(&copy);
    return rc;
}

int es_frames_of_backup(struct es_intact_frames *s, struct es_backup_reader *b, uint64_t name, struct esdb_error *err) {
    es_frames_release(s);
    const int copy = es_backup_get_segment(b, name, err);
    return copy < 0 ? copy : open_copy(s, copy, name, b->settings.user.store_id, b->where, err);
}

void es_frames_release(struct es_intact_frames *s) {
    if (s->is_open)
        es_segment_file_close(&s->file);
    *s = (struct es_intact_frames){0};
}

static bool advance(struct es_intact_frames *s) {
    struct fmt_walk *w = &s->walk;
    struct fmt_frame f;
    es_segment_file_passed(&s->file, &s->forgotten, w->offset);
    if (fmt_walk_peek(w, &f) != FMT_OK || fmt_walk_check(w, &f) != FMT_OK) {
        const size_t found = fmt_walk_resync(w, w->offset, w->index, &f);
        if (found == 0)
            return false;
        fmt_walk_resume(w, found, &f);
    }
    s->frame = f;
    s->offset = w->offset;
    s->bytes = w->base + w->offset;
    s->end = fmt_hole_of(&f, s->bytes);
    fmt_walk_pass(w, &f);
    return true;
}

bool es_frames_seek(struct es_intact_frames *s, uint64_t index) {
    assert(index > 0);
    while (s->has_more && s->end.last_index < index)
        s->has_more = advance(s);
    return s->has_more;
}

/* ---- the store and the backup ---- */

static bool can_continue(struct es_intact_frames *s, const struct fmt_walk *log) {
    if (!es_frames_seek(s, log->index))
        return false;
    return s->frame.index < log->index || !fmt_walk_misfit(log, &s->frame);
}

static int turn_to(struct es_frame_sources *s, uint64_t index, struct esdb_error *err) {
    const uint64_t name = es_backup_segment_of(s->reader, index);
    return name == 0 || name == s->backup.name ? 0 : es_frames_of_backup(&s->backup, s->reader, name, err);
}

int es_sources_find(struct es_frame_sources *s, const struct fmt_walk *log, const struct es_intact_frames **out,
                    struct esdb_error *err) {
    *out = can_continue(&s->own, log) ? &s->own : NULL;
    if (*out || log->index > s->reader->end.index)
        return 0;
    const int rc = turn_to(s, log->index, err);
    if (rc == 0 && can_continue(&s->backup, log))
        *out = &s->backup;
    return rc;
}

int es_sources_header(struct es_frame_sources *s, uint64_t name, struct fmt_segment *out, struct esdb_error *err) {
    const struct es_intact_frames *source = &s->own;
    if (source->name != name || !source->has_header) {
        const int rc = turn_to(s, name, err);
        if (rc < 0)
            return rc;
        source = &s->backup;
    }
    if (source->name != name || !source->has_header)
        return 0;
    *out = source->file.header;
    return 1;
}

const char *es_sources_excuse(const struct es_frame_sources *s, const esdb *db, uint64_t index) {
    if (index > s->reader->end.index)
        return "the backup ends before it";
    if (es_backup_shares_segment(s->reader, db, s->own.name))
        return "the backup has the same damage, because its file is a hard link to this one";
    return "the backup has no intact copy that fits";
}

void es_sources_release(struct es_frame_sources *s) {
    es_frames_release(&s->own);
    es_frames_release(&s->backup);
}
