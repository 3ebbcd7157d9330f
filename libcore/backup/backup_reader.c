#include "libcore/backup/backup_reader.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "libcore/archive/archive_cluster.h"
#include "libcore/base/number.h"
#include "libcore/os/calls.h"
#include "libcore/os/child.h"
#include "libcore/store/set_aside.h"
#include "libcore/store/store.h"

#define ATTEMPTS 10 /* to read a backup that keeps changing */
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
    es_close(&b->dir);
    b->dir = dir;
    return 0;
}

/* Returns 1, and turns to the new directory, if another one has taken the backup's name. */
static int follow_directory(struct es_backup_reader *b, struct esdb_error *err) {
    struct stat held, named;
    int rc = es_fstat(b->dir, &held);
    if (rc == 0)
        rc = open_directory(b, err);
    if (rc == 0)
        rc = es_fstat(b->dir, &named);
    return rc < 0 ? es_fail(err, rc, "%s", b->where) : held.st_ino != named.st_ino;
}

/* Leaves *m empty. */
static void take_manifest(struct es_backup_reader *b, struct es_backup_manifest *m) {
    b->end = (struct es_log_end){m->end_index, m->end_position, m->end_checksum, m->last_epoch_us};
    b->is_end_listed = m->end_listed > 0;
    for (size_t i = 0; i < es_manifest_count(m); i++)
        es_buffer_add(&b->segments, &es_manifest_segment(m, i)->name, sizeof(uint64_t));
    es_manifest_release(&b->contents);
    b->contents = *m;
    *m = (struct es_backup_manifest){0};
}

static int read_directory(struct es_backup_reader *b, struct esdb_error *err) {
    struct es_backup_manifest m = {0};
    int rc = es_manifest_load(b->dir, b->where, &m, err);
    if (rc == 0)
        rc = es_settings_load(b->dir, b->where, &b->settings, err);
    if (rc == 0 && (memcmp(m.store_id, b->settings.user.store_id, sizeof m.store_id) != 0 ||
                    m.incarnation != b->settings.incarnation))
        rc = es_fail(err, ESDB_ECORRUPT, "%s/store.yaml: does not match the backup's manifest", b->where);
    if (rc == 0)
        take_manifest(b, &m);
    es_manifest_release(&m);
    return rc;
}

/* A file of the backup, and the temporary copy of it. */
struct copy {
    const char *path;
    int fd;
};

static int copy_file(struct es_backup_reader *b, void *context, struct esdb_error *err) {
    struct copy *c = context;
    int fd = es_openat(b->dir, c->path, O_RDONLY, 0);
    const bool is_missing = fd == -ENOENT;
    if (fd < 0 && !is_missing)
        return es_fail_open(err, fd, b->where, c->path);
    es_close(&c->fd);
    c->fd = es_readable_copy(fd, err);
    es_close(&fd);
    if (c->fd < 0)
        return c->fd;
    return is_missing ? ES_MISSING : 0;
}

static int list_archive_folder(const struct es_backup_reader *b, struct es_buffer *out, struct esdb_error *err) {
    esdb *backup;
    if (es_fstatat(b->dir, ES_ARCHIVE_FOLDER, &(struct stat){0}) == -ENOENT)
        return 0;
    int rc = es_open(b->where, ESDB_EXAMINE, &backup, err);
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

/* ---- an ordinary backup in a tar archive ---- */

int es_backup_reader_init_packed(struct es_backup_reader *b, const char *where, struct esdb_text manifest,
                                 es_backup_unpack *unpack, void *context, struct esdb_error *err) {
    *b = (struct es_backup_reader){.where = where, .dir = -1, .unpack = unpack, .context = context, .held_fd = -1};
    struct es_backup_manifest m;
    const char *wrong = es_manifest_parse(manifest.at, manifest.len, &m);
    if (wrong)
        return es_fail(err, ESDB_ECORRUPT, "%s: " ES_BACKUP_MANIFEST ": %s", where, wrong);
    memcpy(b->settings.user.store_id, m.store_id, sizeof m.store_id);
    b->settings.incarnation = m.incarnation;
    take_manifest(b, &m);
    return b->segments.failed ? es_fail(err, -ENOMEM, "%s", where) : 0;
}

static int unpack_file(struct es_backup_reader *b, const char *path, struct esdb_error *err) {
    int copy = es_scratch_file();
    const int rc = copy < 0 ? copy : b->unpack(b->context, path, copy);
    if (rc == 0)
        return copy;
    es_close(&copy);
    return es_fail_temporary(rc, err);
}

/* ---- a continuous backup ---- */

static int furthest_first(const void *a, const void *b) {
    const struct es_object *x = a, *y = b;
    const int order = es_by_number(&y->end.index, &x->end.index);
    return order != 0 ? order : es_by_number(&y->stamp_us, &x->stamp_us);
}

/* The objects of a history are next to each other in the listing. */
static int find_furthest_objects(const struct es_backup_reader *b, struct es_buffer *out) {
    struct es_object *furthest = NULL;
    for (ES_EACH(es_object, o, b->listing)) {
        if (o->kind == ES_PIECE)
            continue;
        if (!furthest || furthest->history != o->history) {
            if (es_buffer_add(out, o, sizeof *o) < 0)
                return -ENOMEM;
            furthest = (struct es_object *)(void *)(out->at + out->len) - 1;
        }
        if (furthest_first(o, furthest) < 0)
            *furthest = *o;
    }
    if (furthest)
        qsort(out->at, out->len / sizeof *furthest, sizeof *furthest, furthest_first);
    return 0;
}

int es_backup_read_manifest(struct es_backup_reader *b, uint64_t history, struct esdb_error *err) {
    assert(b->dir < 0);
    b->target.history = history;
    return es_target_manifest_get(&b->target, b->listing, history, UINT64_MAX, &b->manifest, err);
}

/* Returns 0 if the history has no manifest. */
static uint64_t newest_manifest_stamp(struct es_buffer listing, uint64_t history) {
    uint64_t stamp_us = 0;
    for (ES_EACH(es_object, o, listing))
        if (o->history == history && o->kind == ES_MANIFEST)
            stamp_us = o->stamp_us;
    return stamp_us;
}

/* Returns 1, and turns to the new listing and manifest, if the chosen history has a new manifest. */
static int follow_target(struct es_backup_reader *b, struct esdb_error *err) {
    const uint64_t history = b->target.history;
    struct es_buffer fresh = {0};
    int rc = es_target_list(&b->target, !b->lists_pieces, &fresh, err);
    if (rc < 0 || newest_manifest_stamp(fresh, history) == newest_manifest_stamp(b->listing, history)) {
        es_buffer_release(&fresh);
        return rc;
    }
    es_buffer_release(&b->listing);
    b->listing = fresh;
    rc = es_backup_read_manifest(b, history, err);
    return rc < 0 ? rc : 1;
}

static int find_manifest(struct es_backup_reader *b, void *context, struct esdb_error *err) {
    (void)context;
    (void)err;
    return b->manifest.now.id ? 0 : ES_MISSING;
}

static int read_history(struct es_backup_reader *b, uint64_t history, struct esdb_error *err) {
    const struct es_target_manifest *m = &b->manifest;
    int rc = es_backup_read_manifest(b, history, err);
    if (rc == 0)
        rc = es_backup_read(b, find_manifest, NULL, err);
    if (rc == ES_MISSING)
        return es_fail(err, ESDB_ECORRUPT, "%s: the manifest of history %" PRIx64 " is lost or damaged", b->where,
                       history);
    if (rc < 0)
        return rc;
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

static int fetch_file(struct es_backup_reader *b, void *context, struct esdb_error *err) {
    struct copy *c = context;
    const struct es_file_part *version = newest_version(&b->manifest, c->path);
    struct es_buffer content = {0};
    bool has_fault = false;
    es_close(&c->fd);
    c->fd = es_scratch_file();
    int rc = c->fd < 0 ? c->fd : 0;
    for (ES_EACH(es_file_part, p, b->manifest.parts)) {
        if (rc < 0 || !version || p->file != version->file)
            continue;
        rc = es_target_get(&b->target, &p->object, true, &content, err);
        if (p->object.fault)
            has_fault = true;
        else if (rc == 0)
            rc = es_pwrite(c->fd, content.at, content.len, p->object.offset);
    }
    es_buffer_release(&content);
    if (rc < 0)
        return es_fail_temporary(rc, err);
    return has_fault ? ES_MISSING : 0;
}

/* ---- either kind ---- */

bool es_is_continuous(const char *where) {
    bool is_ordinary = es_path_exists(where); /* a directory may have any name */
    return (es_target_is_command(where) && !is_ordinary) || es_target_is_directory(where);
}

int es_backup_reader_init(struct es_backup_reader *b, const struct es_target *t, bool lists_pieces,
                          struct esdb_error *err) {
    *b = (struct es_backup_reader){
        .where = t->where, .target = *t, .dir = -1, .lists_pieces = lists_pieces, .held_fd = -1};
    return es_is_continuous(t->where) ? es_target_list(t, !lists_pieces, &b->listing, err) : open_directory(b, err);
}

void es_backup_reader_release(struct es_backup_reader *b) {
    es_close(&b->dir);
    es_close(&b->held_fd);
    es_buffer_release(&b->segments);
    es_manifest_release(&b->contents);
    es_buffer_release(&b->listing);
    es_target_manifest_release(&b->manifest);
}

int es_backup_histories(const struct es_backup_reader *b, struct es_buffer *out, struct esdb_error *err) {
    struct es_buffer furthest = {0};
    const int rc =
        b->dir >= 0 ? es_buffer_add(out, &(uint64_t){0}, sizeof(uint64_t)) : find_furthest_objects(b, &furthest);
    for (ES_EACH(es_object, o, furthest))
        es_buffer_add(out, &o->history, sizeof o->history);
    es_buffer_release(&furthest);
    if (rc < 0 || out->failed)
        return es_fail(err, -ENOMEM, "%s", b->where);
    return out->len > 0 ? 0 : es_fail(err, ESDB_EUSAGE, "%s: holds no backup", b->where);
}

int es_backup_reader_choose(struct es_backup_reader *b, uint64_t history, struct esdb_error *err) {
    es_close(&b->held_fd);
    es_buffer_clear(&b->segments);
    const int rc = b->dir >= 0 ? read_directory(b, err) : read_history(b, history, err);
    return rc == 0 && b->segments.failed ? es_fail(err, -ENOMEM, "%s", b->where) : rc;
}

int es_backup_read(struct es_backup_reader *b, es_backup_attempt *attempt, void *context, struct esdb_error *err) {
    for (int attempts = 0; attempts < ATTEMPTS; attempts++) {
        int rc = attempt(b, context, err);
        if (rc != ES_MISSING)
            return rc;
        rc = b->dir >= 0 ? follow_directory(b, err) : follow_target(b, err);
        if (rc <= 0)
            return rc < 0 ? rc : ES_MISSING;
    }
    return es_fail(err, ESDB_EUNAVAILABLE,
                   "%s: is damaged, or changes faster than it can be read; stop its %s and try again", b->where,
                   b->dir >= 0 ? "timer" : "follower");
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

const char *es_backup_archive_key_of(const struct es_backup_reader *b, const char *path) {
    if (!fmt_begins(path, ARCHIVES))
        return NULL;
    const char *key = path + strlen(ARCHIVES);
    return es_manifest_find_archive(&b->contents, key) ? key : NULL;
}

static int get_file(struct es_backup_reader *b, const char *path, struct esdb_error *err) {
    struct copy c = {path, -1};
    const int rc = es_backup_read(b, b->dir >= 0 ? copy_file : fetch_file, &c, err);
    if (rc >= 0)
        return c.fd;
    es_close(&c.fd);
    return rc;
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
    b->held_fd = b->unpack ? unpack_file(b, path, err) : get_file(b, path, err);
    return b->held_fd;
}
