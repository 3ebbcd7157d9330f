#include "libcore/repair/backup_reader.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "libcore/archive/archive_cluster.h"
#include "libcore/backup/continuous/continuous_backup.h"
#include "libcore/base/number.h"
#include "libcore/os/calls.h"
#include "libcore/store/set_aside.h"

#define COMMAND_TIMEOUT_MS 600000 /* for one object; generous, since no option raises it */
#define FETCH_ATTEMPTS 10         /* a follower may delete the objects that it has merged while we read */
#define ARCHIVES ES_ARCHIVE_FOLDER "/"

/* ---- temporary copies ---- */

int es_fail_temporary(int rc, struct esdb_error *err) {
    return es_fail(err, rc, "writing a temporary file (TMPDIR chooses its directory)");
}

int es_readable_copy(int fd, struct esdb_error *err) {
    unsigned char block[64 << 10];
    struct stat st = {0};
    int copy = es_scratch_file();
    if (copy < 0)
        return es_fail_temporary(copy, err);
    int rc = fd < 0 ? 0 : es_fstat(fd, &st);
    const uint64_t size = (uint64_t)st.st_size;
    for (uint64_t at = 0; rc == 0 && at < size; at += sizeof block) {
        const size_t len = size - at < sizeof block ? (size_t)(size - at) : sizeof block;
        es_read_good_sectors(fd, block, len, at);
        rc = es_pwrite(copy, block, len, at);
    }
    if (rc == 0)
        return copy;
    es_close(&copy);
    return es_fail_temporary(rc, err);
}

/* ---- an ordinary backup ---- */

static int open_directory(struct es_backup_reader *b, struct esdb_error *err) {
    const int dir = es_open_directory(b->where);
    if (dir == -ENOTDIR)
        return es_fail(err, ESDB_EUSAGE,
                       "%s: is not a directory; unpack a tar file with tar -xf, and name the directory that appears",
                       b->where);
    if (dir == -ENOENT)
        return es_fail(err, ESDB_EUSAGE, "%s: no such backup", b->where);
    if (dir < 0)
        return es_fail(err, dir, "%s", b->where);
    b->dir = dir;
    b->history_count = 1;
    return 0;
}

static int read_directory(struct es_backup_reader *b, struct esdb_error *err) {
    struct es_backup_manifest m = {0};
    int rc = es_manifest_load(b->dir, b->where, &m, err);
    if (rc == 0)
        rc = es_settings_load(b->dir, b->where, &b->settings, err);
    if (rc == 0 && (memcmp(m.store_id, b->settings.user.store_id, sizeof m.store_id) != 0 ||
                    m.incarnation != b->settings.incarnation))
        rc = es_fail(err, ESDB_ECORRUPT, "%s/store.yaml: does not match the backup's manifest", b->where);
    b->end = (struct es_log_end){m.end_index, m.end_position, m.end_checksum, m.last_epoch_us};
    for (size_t i = 0; rc == 0 && i < es_manifest_count(&m); i++)
        es_buffer_add(&b->segments, &es_manifest_segment(&m, i)->name, sizeof(uint64_t));
    es_manifest_release(&m);
    return rc;
}

static int copy_file(const struct es_backup_reader *b, const char *path, struct esdb_error *err) {
    int fd = es_openat(b->dir, path, O_RDONLY, 0);
    if (fd < 0 && fd != -ENOENT)
        return es_fail_open(err, fd, b->where, path);
    const int copy = es_readable_copy(fd, err);
    es_close(&fd);
    return copy;
}

static int list_archive_folder(const struct es_backup_reader *b, struct es_buffer *out, struct esdb_error *err) {
    esdb *backup;
    if (es_fstatat(b->dir, ES_ARCHIVE_FOLDER, &(struct stat){0}) == -ENOENT)
        return 0;
    int rc = esdb_open(b->where, ESDB_EXAMINE, &backup, err);
    if (rc < 0)
        return rc;
    rc = es_key_list_of_store(backup, out, err);
    esdb_close(backup);
    return rc;
}

bool es_backup_shares_segment(const struct es_backup_reader *b, const esdb *db, uint64_t name) {
    char path[ES_NAME_SIZE];
    struct stat own, other;
    es_segment_path(name, ES_NAME_LOG, path);
    return b->dir >= 0 && es_fstatat(b->dir, path, &other) == 0 && es_fstatat(db->dir, path, &own) == 0 &&
           own.st_dev == other.st_dev && own.st_ino == other.st_ino;
}

/* ---- a continuous backup ---- */

static int furthest_first(const void *a, const void *b) {
    const struct es_object *x = a, *y = b;
    const int order = es_by_number(&y->end.index, &x->end.index);
    return order != 0 ? order : es_by_number(&y->stamp_us, &x->stamp_us);
}

/* The objects of a history are next to each other in the listing. */
static int list_histories(struct es_backup_reader *b, struct esdb_error *err) {
    struct es_object *furthest = NULL;
    int rc = es_target_list(&b->target, true, &b->listing, err);
    if (rc < 0)
        return rc;
    for (ES_EACH(es_object, o, b->listing)) {
        if (o->kind == ES_PIECE)
            continue;
        if (!furthest || furthest->history != o->history) {
            if (es_buffer_add(&b->histories, o, sizeof *o) < 0)
                return es_fail(err, -ENOMEM, "%s", b->where);
            furthest = (struct es_object *)(void *)b->histories.at + b->history_count++;
        }
        if (furthest_first(o, furthest) < 0)
            *furthest = *o;
    }
    if (!furthest)
        return es_fail(err, ESDB_EUSAGE, "%s: holds no backup", b->where);
    qsort(b->histories.at, b->history_count, sizeof *furthest, furthest_first);
    return 0;
}

static int get_manifest(struct es_backup_reader *b, struct esdb_error *err) {
    return es_target_manifest_get(&b->target, b->listing, b->target.history, UINT64_MAX, &b->manifest, err);
}

static int get_newer_manifest(struct es_backup_reader *b, struct esdb_error *err) {
    es_buffer_release(&b->listing);
    const int rc = es_target_list(&b->target, true, &b->listing, err);
    return rc < 0 ? rc : get_manifest(b, err);
}

static int read_history(struct es_backup_reader *b, size_t nth, struct esdb_error *err) {
    const struct es_target_manifest *m = &b->manifest;
    b->target.history = ((const struct es_object *)(const void *)b->histories.at)[nth].history;
    int rc = get_manifest(b, err);
    if (rc == 0 && !m->now.id) /* a follower may just have replaced it */
        rc = get_newer_manifest(b, err);
    if (rc < 0)
        return rc;
    if (!m->now.id)
        return es_fail(err, ESDB_ECORRUPT, "%s: the manifest of history %" PRIx64 " is lost or damaged", b->where,
                       b->target.history);
    b->end = m->now.end;
    for (ES_EACH(es_file_part, p, m->parts))
        if (p->segment && p->object.offset == 0 && ES_STATE_HAS(&m->now, p))
            es_buffer_add(&b->segments, &p->segment, sizeof p->segment);
    if (b->segments.len > 0)
        qsort(b->segments.at, b->segments.len / sizeof(uint64_t), sizeof(uint64_t), es_by_number);
    return es_settings_parse((const unsigned char *)m->settings, strlen(m->settings), b->where, &b->settings, err);
}

/* Returns a part of the newest version of a file, or NULL. */
static const struct es_file_part *newest_version(const struct es_target_manifest *m, const char *path) {
    const struct es_file_part *newest = NULL;
    for (ES_EACH(es_file_part, p, m->parts))
        if ((!newest || p->last > newest->last) && strcmp(ES_PATH(m, p), path) == 0)
            newest = p;
    return newest;
}

/* Returns ES_MISSING if a part is lost or damaged. */
static int fetch_parts(struct es_backup_reader *b, const char *path, int fd, struct esdb_error *err) {
    const struct es_file_part *version = newest_version(&b->manifest, path);
    struct es_buffer content = {0};
    bool has_fault = false;
    int rc = es_ftruncate(fd, 0);
    for (ES_EACH(es_file_part, p, b->manifest.parts)) {
        if (rc < 0 || !version || p->file != version->file)
            continue;
        rc = es_target_get(&b->target, &p->object, true, &content, err);
        if (p->object.fault)
            has_fault = true;
        else if (rc == 0)
            rc = es_pwrite(fd, content.at, content.len, p->object.offset);
    }
    es_buffer_release(&content);
    if (rc < 0)
        return es_fail_temporary(rc, err);
    return has_fault ? ES_MISSING : 0;
}

/* A fault counts only if no newer manifest explains it. */
static int fetch_file(struct es_backup_reader *b, const char *path, struct esdb_error *err) {
    int fd = es_scratch_file();
    if (fd < 0)
        return es_fail_temporary(fd, err);
    int rc = fetch_parts(b, path, fd, err);
    for (int attempt = 1; rc == ES_MISSING && attempt < FETCH_ATTEMPTS; attempt++) {
        const uint64_t known = b->manifest.key.stamp_us;
        rc = get_newer_manifest(b, err);
        if (rc == 0 && b->manifest.key.stamp_us != known)
            rc = fetch_parts(b, path, fd, err);
    }
    if (rc >= 0)
        return fd;
    es_close(&fd);
    return rc;
}

/* ---- either kind ---- */

int es_backup_reader_init(struct es_backup_reader *b, const char *where, struct esdb_error *err) {
    static const volatile sig_atomic_t never = 0;
    *b = (struct es_backup_reader){.where = where, .dir = -1, .held_fd = -1};
    b->target = (struct es_target){.where = where, .limits = {.timeout_ms = COMMAND_TIMEOUT_MS, .stop = &never}};
    return es_is_continuous(where) ? list_histories(b, err) : open_directory(b, err);
}

void es_backup_reader_release(struct es_backup_reader *b) {
    es_close(&b->dir);
    es_close(&b->held_fd);
    es_buffer_release(&b->segments);
    es_buffer_release(&b->listing);
    es_buffer_release(&b->histories);
    es_target_manifest_release(&b->manifest);
}

int es_backup_reader_choose(struct es_backup_reader *b, size_t nth, struct esdb_error *err) {
    assert(nth < b->history_count);
    es_close(&b->held_fd);
    es_buffer_clear(&b->segments);
    const int rc = b->dir >= 0 ? read_directory(b, err) : read_history(b, nth, err);
    return rc == 0 && b->segments.failed ? es_fail(err, -ENOMEM, "%s", b->where) : rc;
}

uint64_t es_backup_segment_of(const struct es_backup_reader *b, uint64_t index) {
    const uint64_t *names = (const uint64_t *)(const void *)b->segments.at;
    const size_t count = es_segments_before(names, b->segments.len / sizeof *names, index + 1);
    return count > 0 ? names[count - 1] : 0;
}

int es_backup_archive_keys(const struct es_backup_reader *b, struct es_buffer *out, struct esdb_error *err) {
    if (b->dir >= 0)
        return list_archive_folder(b, out, err);
    for (ES_EACH(es_file_part, p, b->manifest.parts))
        if (p->object.offset == 0 && fmt_begins(ES_PATH(&b->manifest, p), ARCHIVES))
            es_buffer_printf(out, "%s\n", ES_PATH(&b->manifest, p) + strlen(ARCHIVES));
    return out->failed ? es_fail(err, -ENOMEM, "%s", b->where) : 0;
}

static int get_file(struct es_backup_reader *b, const char *path, struct esdb_error *err) {
    return b->dir >= 0 ? copy_file(b, path, err) : fetch_file(b, path, err);
}

int es_backup_get_archive(struct es_backup_reader *b, const char *key, struct esdb_error *err) {
    char path[sizeof ARCHIVES + FMT_ARCHIVE_KEY_ROOM];
    snprintf(path, sizeof path, ARCHIVES "%s", key);
    return get_file(b, path, err);
}

int es_backup_get_segment(struct es_backup_reader *b, uint64_t name, struct esdb_error *err) {
    char path[ES_NAME_SIZE];
    if (b->held_fd >= 0 && b->held == name)
        return b->held_fd;
    es_close(&b->held_fd);
    es_segment_path(name, ES_NAME_LOG, path);
    b->held = name;
    b->held_fd = get_file(b, path, err);
    return b->held_fd;
}
