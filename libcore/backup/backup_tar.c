/* esdb_backup_tar: writes a backup as a tar stream, for pipes. Each segment is checked before it is written. The
 * manifest comes last, so a truncated stream is not a backup. Derived files are omitted; esdb-backup restore rebuilds
 * them. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "format/checksum.h"
#include "libcore/archive/archive.h"
#include "libcore/backup/backup_archives.h"
#include "libcore/backup/backup_history.h"
#include "libcore/base/tar.h"
#include "libcore/index/bookmark.h"
#include "libcore/os/calls.h"
#include "libcore/os/clock.h"

#define SETTINGS_SIZE 1024
#define PIECE (1u << 20)
#define NAME_MAX_TAR 60u /* of the directory, so that paths fit into a tar header */

struct stream {
    struct es_backup_source from;
    const struct es_backup_request *request;
    const char *name;
    struct es_tar tar;
    uint64_t mtime;
    struct esdb_error *err;
};

static int put_header(struct stream *s, const char *file, unsigned mode, uint64_t size) {
    char path[ES_TAR_PATH_MAX + 1];
    snprintf(path, sizeof path, "%s/%s", s->name, file);
    const int rc = es_tar_file(&s->tar, path, mode, s->mtime, size);
    return rc < 0 ? es_fail(s->err, rc, "writing the archive") : 0;
}

static int put_piece(void *context, const void *bytes, size_t len) {
    struct stream *s = context;
    const int rc = es_tar_bytes(&s->tar, bytes, len);
    return rc < 0 ? es_fail(s->err, rc, "writing the archive") : 0;
}

static int put_file(struct stream *s, const char *file, unsigned mode, const void *bytes, uint64_t size) {
    int rc = put_header(s, file, mode, size);
    for (uint64_t at = 0; rc == 0 && at < size; at += PIECE)
        rc = put_piece(s, (const char *)bytes + at, size - at < PIECE ? (size_t)(size - at) : PIECE);
    return rc;
}

static int put_directory(struct stream *s, const char *folder) {
    char path[ES_TAR_NAME_MAX + 1];
    snprintf(path, sizeof path, "%s/%s", s->name, folder);
    int rc = es_tar_directory(&s->tar, path, 0700, s->mtime);
    return rc < 0 ? es_fail(s->err, rc, "writing the archive") : 0;
}

static int put_segment(struct stream *s, uint64_t name) {
    struct es_backup_source *from = &s->from;
    char path[ES_NAME_SIZE], where[4096];
    struct es_segment *seg;
    int rc = es_segment_get_current(from->db, name, &seg, s->err);
    if (rc < 0)
        return rc;
    uint64_t size = name == from->visible.segment ? from->visible.end_offset : seg->size;
    const unsigned char *file = seg->map;
    struct fmt_walk w;
    es_segment_path(name, ES_NAME_LOG, path);
    snprintf(where, sizeof where, "%s/%s", from->db->path, path);
    if (size > seg->size)
        return es_fail_at(s->err, ESDB_ECORRUPT, path, seg->size, "%s: the segment ends too early", where);
    es_segment_walk(seg, &w);
    w.size = (size_t)size;
    rc = es_check_segment(&seg->header, &w, name, from->db->settings.user.store_id, where, &from->start, &from->end,
                          s->err);
    if (seg->is_compressed) { /* write it as it is, compressed */
        file = seg->compressed.map;
        size = seg->compressed.map_len;
    }
    if (rc == 0)
        rc = put_file(s, path, 0440, file, size);
    if (rc < 0)
        return rc;
    struct es_backup_segment m = {name, size, fmt_checksum(file, (size_t)size), from->end.checksum,
                                  (uint64_t)seg->inode};
    es_count_segment(&from->r, ES_COPIED, size);
    rc = es_backup_add(from, &m);
    return rc < 0 ? es_fail(s->err, rc, "%s", where) : 0;
}

static int put_segments(struct stream *s) {
    const struct es_backup_source *from = &s->from;
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < from->count; i++) {
        bool was_open = es_segment_is_open(from->db, from->names[i]);
        rc = put_segment(s, from->names[i]);
        if (!was_open) /* there may be any number of them */
            es_segment_close(from->db, from->names[i]);
    }
    if (rc == 0 && from->end.index != from->visible.index)
        rc = es_fail_at(s->err, ESDB_ECORRUPT, "log", 0, "%s/log: ends before frame %" PRIu64, from->db->path,
                        from->visible.index);
    return rc;
}

static int put_archive(void *context, const char *key, int fd, const struct es_backup_archive *a) {
    char file[sizeof ES_ARCHIVE_FOLDER + FMT_ARCHIVE_KEY_ROOM];
    static_assert(NAME_MAX_TAR + sizeof file <= ES_TAR_PATH_MAX, "every key fits");
    snprintf(file, sizeof file, ES_ARCHIVE_FOLDER "/%s", key);
    const int rc = a->size < ES_TAR_SIZE_MAX ? put_header(context, file, 0600, a->size) : -EFBIG;
    return rc == 0 ? es_file_each_piece(fd, a->size, put_piece, context) : rc;
}

static uint64_t room(void *context) {
    const struct es_backup_request *request = ((const struct stream *)context)->request;
    return request->room ? request->room(request->o.context) : UINT64_MAX;
}

static int put_manifest(struct stream *s) {
    struct es_buffer text = {0};
    int rc = es_backup_manifest(&s->from, &text);
    rc = rc < 0 ? es_fail(s->err, rc, "the manifest") : put_file(s, ES_BACKUP_MANIFEST, 0600, text.at, text.len);
    es_buffer_release(&text);
    return rc;
}

/* If the store has gained a feature meanwhile, a second store.yaml replaces the first on extraction. */
static int update_settings(struct stream *s, const char *written) {
    char text[SETTINGS_SIZE];
    size_t len = es_backup_settings(&s->from, text, sizeof text);
    return strcmp(text, written) == 0 ? 0 : put_file(s, "store.yaml", 0600, text, len);
}

/* The notes tell a later run what the archive holds, so that it need not read as far as the manifest. */
static int put_settings(struct stream *s, const char *settings) {
    char text[ES_END_NOTE_SIZE + ES_OPTION_NOTE_SIZE + SETTINGS_SIZE];
    struct es_frame_at end = {0};
    const uint64_t index = s->from.visible.index;
    const int rc = index > 0 ? es_frame_by_index(s->from.db, index, &end, s->err) : 0;
    if (rc < 0)
        return rc;
    snprintf(text, sizeof text, ES_END_NOTE ES_OPTION_NOTE "%s", index, end.checksum, s->from.manifest.no_archive != 0,
             settings);
    return put_file(s, "store.yaml", 0600, text, strlen(text));
}

static int put_all(struct stream *s) {
    char text[SETTINGS_SIZE];
    es_backup_choose_archives(&s->from, NULL);
    es_backup_settings(&s->from, text, sizeof text);
    int rc = put_directory(s, "");
    if (rc == 0)
        rc = put_settings(s, text);
    if (rc == 0)
        rc = put_directory(s, "log/");
    if (rc == 0)
        rc = put_segments(s);
    if (rc == 0)
        rc = es_backup_archives(&s->from, &(struct es_archive_sink){.put = put_archive, .room = room, .context = s},
                                s->err);
    if (rc == 0)
        rc = update_settings(s, text);
    if (rc == 0)
        rc = put_manifest(s);
    if (rc == 0 && (rc = es_tar_end(&s->tar)) < 0)
        es_fail(s->err, rc, "writing the archive");
    return rc;
}

int es_backup_tar(esdb *db, const char *name, int (*write)(void *context, const void *bytes, size_t len),
                  const struct es_backup_request *request, struct esdb_backup_result *out, struct esdb_error *err) {
    struct stream s = {.request = request, .name = name, .err = err, .mtime = es_clock_us() / 1000000};
    size_t len = strlen(name);
    if (len == 0 || len > NAME_MAX_TAR || strchr(name, '/') || strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
        return es_fail(err, ESDB_EUSAGE, "'%s' is not a valid directory name for the archive", name);
    s.tar = (struct es_tar){.write = write, .context = request->o.context};
    int rc = es_backup_begin(&s.from, db, request, err);
    if (rc == 0)
        rc = put_all(&s);
    if (rc == 0 && s.from.gaps.len > 0 && request->on_gaps)
        request->on_gaps(request->o.context, &s.from);
    return es_backup_finish(&s.from, rc, out, err);
}

int esdb_backup_tar(esdb *db, const char *name, int (*write)(void *context, const void *bytes, size_t len),
                    const struct esdb_backup_options *o, struct esdb_backup_result *out, struct esdb_error *err) {
    return es_backup_tar(db, name, write, &(struct es_backup_request){.o = *o}, out, err);
}
