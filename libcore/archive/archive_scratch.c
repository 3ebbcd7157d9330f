/* archive_scratch.c: unnamed temporary files; see archive.h.
 *
 * An archive is drafted on the file system that will keep it, unless that is short of room and $TMPDIR has more. $TMPDIR is
 * often on the full disk that a scavenge is to free. But a draft is not compressed, so it may not fit where its archive does. */
#include <errno.h>

#include "libcore/archive/archive.h"
#include "libcore/os/archive_calls.h"
#include "libcore/os/calls.h"

#define TAIL_SIZE (1u << 20)
#define AMPLE_ROOM (2 * (uint64_t)ES_ARCHIVE_SIZE_MAX) /* for the lines and the packed file */
#define FUSE_ROOM (16u << 20) /* many FUSE file systems cannot read a file without a name, so they are a last resort */

static uint64_t room_of(int fd) {
    struct statfs fs;
    if (fd < 0 || es_os.fstatfs(fd, &fs) != 0)
        return 0;
    return (uint64_t)fs.f_bavail * (uint64_t)fs.f_frsize;
}

static bool is_fit_for_drafts(int dir) {
    uint64_t room = room_of(dir);
    if (room > FUSE_ROOM && es_fs_of(dir) == ES_FS_FUSE)
        room = FUSE_ROOM;
    if (room >= AMPLE_ROOM)
        return true;
    int temporary = es_scratch_file();
    const bool has_most_room = room >= room_of(temporary);
    es_close(&temporary);
    return has_most_room;
}

static int create_file(struct es_scratch *s) {
    if (s->place && s->place->dir >= 0 && is_fit_for_drafts(s->place->dir)) {
        const int fd = es_scratch_file_in(s->place->dir);
        if (fd >= 0) /* a user may be allowed to write only to the folders of the streams */
            return fd;
    }
    s->place = NULL;
    return es_scratch_file();
}

int es_scratch_fail(const struct es_scratch *s, int rc, struct esdb_error *err) {
    if (!s->place)
        return es_fail(err, rc, "a temporary file ($TMPDIR)");
    return es_fail_at(err, rc, s->place->own ? ES_ARCHIVE_FOLDER : NULL, 0, "%s: a temporary file", s->place->where);
}

int es_scratch_flush(struct es_scratch *s, struct esdb_error *err) {
    if (s->fd < 0 && (s->fd = create_file(s)) < 0) {
        int rc = s->fd;
        s->fd = -1;
        return es_scratch_fail(s, rc, err);
    }
    int rc = es_pwrite(s->fd, s->tail.at, s->tail.len, s->len - s->tail.len);
    if (rc < 0)
        return es_scratch_fail(s, rc, err);
    s->tail.len = 0;
    return 0;
}

int es_scratch_add(struct es_scratch *s, const void *bytes, size_t len, struct esdb_error *err) {
    if (es_buffer_add(&s->tail, bytes, len) < 0)
        return es_scratch_fail(s, -ENOMEM, err);
    s->len += len;
    return s->tail.len >= TAIL_SIZE ? es_scratch_flush(s, err) : 0;
}

int es_scratch_event(struct es_scratch *s, uint64_t at, uint32_t len, struct esdb_event *out, struct esdb_error *err) {
    assert(s->tail.len == 0 && at + len <= s->len);
    if (es_buffer_reserve(&s->line, len) < 0)
        return es_fail(err, -ENOMEM, "an archive");
    ssize_t n = es_pread(s->fd, s->line.at, len, at);
    const char *wrong =
        n == (ssize_t)len ? es_archive_line((struct esdb_text){s->line.chars, len}, &s->room, out) : "truncated";
    return wrong ? es_fail(err, n < 0 ? (int)n : -EIO, "a temporary file: %s", wrong) : 0;
}

void es_scratch_release(struct es_scratch *s) {
    es_close(&s->fd);
    es_buffer_release(&s->tail);
    es_buffer_release(&s->line);
    es_buffer_release(&s->room);
    s->len = 0;
}
