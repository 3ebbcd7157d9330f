/* A backup is made in these steps:
 *
 *   committed end       es_horizon: the copy ends there, even if events are appended meanwhile
 *   target              new, or an earlier backup, every frame of which must be in this log
 *   sealed segments     taken from the earlier backup if the store's file has not changed since; otherwise from the
 *                       store, and then read and checked. Each backup also rereads some of the kept ones, in rotation,
 *                       and takes damaged ones from the store again
 *   last segment        always copied up to the committed end, because a file with two names must never be written to
 *   archives            those in all the store's directories, or only in its own folder (backup_archives.h)
 *   store.yaml          says that the directory is a backup
 *   backup.manifest     written last
 *
 * Everything is written to a new directory, which then replaces the target atomically (new_directory.h). */
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "libcore/backup/backup_archives.h"
#include "libcore/backup/backup_history.h"
#include "libcore/backup/kept_backup.h"
#include "libcore/backup/restore.h"
#include "libcore/files/file_names.h"
#include "libcore/files/known_place.h"
#include "libcore/files/new_directory.h"
#include "libcore/files/seams.h"
#include "libcore/index/history.h"
#include "libcore/index/replaced_files.h"
#include "libcore/log/tail_scan.h"
#include "libcore/os/calls.h"

#define ATTEMPTS 20 /* a backup starts over if compaction overtakes it */
#define TRIES 3     /* compaction may rewrite a segment while it is copied */

struct backup {
    esdb *db;
    struct es_backup_source from;
    struct es_new_directory place;
    int log, tables;  /* folders in it */
    int old, old_log; /* the earlier backup; -1: none */
    struct es_backup_manifest was;
    size_t reread, rereads; /* segments of the earlier backup to reread: the first, and how many */
    struct esdb_error *err;
};

static int fail(struct backup *b, int rc, const char *what) {
    return es_fail(b->err, rc, "%s: %s", b->place.path, what);
}

/* ---- the target ---- */

struct foreign {
    struct backup *b;
    const char *folder;
};

static int refuse_foreign(void *context, const char *name) {
    const struct foreign *f = context;
    if (es_is_restored_file(f->folder, name) || es_is_deleted_file(name))
        return 0;
    return es_fail(f->b->err, ESDB_EUSAGE, "%s: holds '%s%s%s', which is not part of a backup and would be lost",
                   f->b->place.path, f->folder, f->folder[0] ? "/" : "", name);
}

/* Refuses a target that contains files not made by esdb, since replacing it would delete them. */
static int refuse_foreign_files(struct backup *b) {
    static const char *const folders[] = {"", "log", "tables"};
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < sizeof folders / sizeof *folders; i++) {
        struct foreign f = {b, folders[i]};
        rc = es_list_all(b->old, folders[i][0] ? folders[i] : ".", refuse_foreign, &f);
        rc = rc == -ENOENT ? 0 : rc;
    }
    return rc;
}

static int refuse_unknown_segment(void *context, const char *name) {
    struct backup *b = context;
    uint64_t segment;
    if (strlen(name) != 20 || strcmp(name + 16, ".log") != 0 || !es_index_parse(name, &segment) ||
        es_manifest_find(&b->was, segment))
        return 0;
    return es_fail(b->err, ESDB_ECONFLICT, "%s/log/%s: is not in the manifest of that backup", b->place.path, name);
}

/* The last segment stays open, so that its file is still there if compaction replaces it. */
static int end_before(struct backup *b, uint64_t name, struct es_log_end *out) {
    struct es_segment *seg;
    int rc = name == b->from.visible.segment ? es_segment_open(b->db, name, &seg, b->err) : 0;
    return rc == 0 ? es_log_end_before(b->db, name, out, b->err) : rc;
}

static int refuse(struct backup *b, enum es_backup_relation relation) {
    return es_refuse_backup(b->place.path, relation, "directory", b->err);
}

/* Checks that every frame of the earlier backup is in this log. The checksum chain covers all frames before the
 * compared one: the last segment is compared by its last frame, the others by the headers of the segments after
 * them. */
static int check_history(struct backup *b) {
    size_t n = es_manifest_count(&b->was);
    if (memcmp(b->was.store_id, b->db->settings.user.store_id, sizeof b->was.store_id) != 0)
        return refuse(b, ES_BACKUP_OF_OTHER_STORE);
    if (b->was.end_index > b->from.visible.index)
        return refuse(b, ES_BACKUP_AHEAD);
    for (size_t i = 0; i < n; i++) {
        const struct es_backup_segment *s = es_manifest_segment(&b->was, i);
        size_t nth = es_segments_before(b->from.names, b->from.count, s->name);
        if (nth == b->from.count || b->from.names[nth] != s->name) {
            if (es_segment_is_covered(b->db, s->name))
                continue;
            return refuse(b, ES_BACKUP_OF_OTHER_HISTORY);
        }
        struct es_log_end before;
        int rc = end_before(b, s->name, &before);
        if (rc < 0)
            return rc;
        if (i > 0 && before.checksum != es_manifest_segment(&b->was, i - 1)->checksum)
            return refuse(b, ES_BACKUP_OF_OTHER_HISTORY);
    }
    struct es_frame_at end;
    int rc = es_frame_by_index(b->db, b->was.end_index, &end, b->err);
    if (rc < 0)
        return rc;
    const struct es_history_point point = {.incarnation = b->was.incarnation,
                                           .index = b->was.end_index,
                                           .position = b->was.end_position,
                                           .checksum = b->was.end_checksum,
                                           .last_epoch_us = b->was.last_epoch_us};
    const enum es_history_verdict verdict = es_history_compare(b->db, &point, &end);
    enum es_backup_relation relation = verdict == ES_HISTORY_SAME ? ES_BACKUP_OF_STORE : ES_BACKUP_OF_OTHER_HISTORY;
    /* Only then is more than the manifest needed, so a damaged backup can be replaced. */
    if (verdict == ES_HISTORY_UNKNOWN || (verdict == ES_HISTORY_SAME && es_restore_may_have_dropped(b->db, &end)))
        rc = es_compare_with_backup_at(b->db, &(struct es_target){.where = b->place.path}, &relation, b->err);
    return rc < 0 || relation == ES_BACKUP_OF_STORE ? rc : refuse(b, relation);
}

/* Selects the segments of the earlier backup to reread, continuing after those of the last time. */
static void choose_reread(struct backup *b) {
    size_t n = es_manifest_count(&b->was), at = 0;
    uint64_t total = 0, bytes = 0;
    for (size_t i = 0; i < n; i++)
        total += es_manifest_segment(&b->was, i)->size;
    while (at < n && es_manifest_segment(&b->was, at)->name <= b->was.checked)
        at++;
    b->reread = at % n;
    while (b->rereads < n && (bytes < ES_REREAD_MIN || bytes < total / ES_REREAD_SHARE)) {
        const struct es_backup_segment *s = es_manifest_segment(&b->was, (b->reread + b->rereads++) % n);
        bytes += s->size;
        b->from.manifest.checked = s->name;
    }
}

static int stop_at_backup_of_store(void *context, const char *name) {
    const struct backup *b = context;
    struct es_backup_manifest m = {0};
    int dir = es_opendirat(b->place.parent, name);
    if (dir < 0)
        return 0;
    const bool is_of_store = es_manifest_load(dir, name, &m, NULL) == 0 &&
                             memcmp(m.store_id, b->db->settings.user.store_id, sizeof m.store_id) == 0;
    es_manifest_release(&m);
    es_close(&dir);
    return is_of_store ? ESDB_END : 0;
}

/* A job that keeps several generations renames the earlier backup before it makes the next one. */
static bool has_backup_beside(struct backup *b) {
    return es_list_all(b->place.parent, ".", stop_at_backup_of_store, b) == ESDB_END;
}

static int judge_empty_place(struct backup *b) {
    const int memory = es_known_place_judge(b->db, b->place.path, "its backup", b->err);
    if (memory == ES_PLACE_EMPTIED && !has_backup_beside(b))
        es_warn(ES_WARN_REPLACED_BACKUP, "%s: the earlier backup is no longer there; making a new one", b->place.path);
    return memory < 0 ? memory : 0;
}

/* Loads the manifest of the earlier backup, and refuses a directory that must not be replaced, whatever its history. */
static int open_earlier(struct backup *b) {
    int rc = es_known_place_check_mounted(b->db, b->place.path, "its backup", b->err);
    if (rc == 0)
        rc = es_manifest_load(b->old, b->place.path, &b->was, b->err);
    if (rc == 0 && es_manifest_count(&b->was) == 0)
        rc = fail(b, ESDB_ECORRUPT, "the manifest lists no segments");
    if (rc == 0)
        rc = refuse_foreign_files(b);
    if (rc == 0 && (b->old_log = es_opendirat(b->old, "log")) < 0)
        rc = fail(b, b->old_log, "log");
    return rc == 0 ? es_list_dir(b->old, "log", refuse_unknown_segment, b) : rc;
}

int es_check_backup_replaceable(esdb *db, const char *path, struct esdb_error *err) {
    struct backup b = {.db = db, .place.path = path, .old = es_open_directory(path), .old_log = -1, .err = err};
    int rc = b.old < 0 ? es_fail(err, b.old, "%s", path) : open_earlier(&b);
    if (rc == 0)
        rc = es_refuse_unknown_archives(b.old, &b.was, path, err);
    es_manifest_release(&b.was);
    es_close(&b.old_log);
    es_close(&b.old);
    return rc;
}

static int look_at_place(struct backup *b) {
    b->old = es_new_directory_existing(&b->place, b->err);
    if (b->old == -ENOENT)
        return judge_empty_place(b);
    if (b->old < 0)
        return b->old;
    b->from.r.incremental = true;
    int rc = open_earlier(b);
    if (rc == 0)
        rc = check_history(b);
    if (rc == 0)
        choose_reread(b);
    return rc;
}

/* ---- segments ---- */

/* Returns whether a file of the earlier backup matches its manifest. Reads it only if its turn has come, or if it was
 * modified since: a program that writes to the store's file also changes a hard link to it. */
static bool is_whole(const struct backup *b, const char *file, const struct es_backup_segment *s,
                     const struct stat *st) {
    size_t n = es_manifest_count(&b->was), nth = (size_t)(s - es_manifest_segment(&b->was, 0));
    uint64_t digest = 0;
    if ((nth + n - b->reread) % n >= b->rereads && (uint64_t)st->st_mtime < b->was.made_us / 1000000)
        return true;
    int fd = es_openat(b->old_log, file, O_RDONLY, 0), rc = fd < 0 ? fd : es_file_digest(fd, s->size, &digest);
    es_close(&fd);
    return rc == 0 && digest == s->digest;
}

/* Keeps a segment of the earlier backup if the store's file is still the one that was checked then, and returns 1. 0:
 * the segment must be taken from the store. */
static int keep_segment(struct backup *b, const char *file, uint64_t name, const struct es_log_end *next) {
    struct stat now, then;
    enum es_taken how;
    const struct es_backup_segment *s = b->old_log >= 0 ? es_manifest_find(&b->was, name) : NULL;
    if (!s || s->checksum != next->checksum || es_fstatat(b->db->log, file, &now) < 0 ||
        es_fstatat(b->old_log, file, &then) < 0 || (uint64_t)now.st_ino != s->inode ||
        (uint64_t)now.st_size != s->size || (uint64_t)then.st_size != s->size || !is_whole(b, file, s, &then))
        return 0;
    if (b->from.o->copy && then.st_dev == now.st_dev && then.st_ino == now.st_ino) /* a hard link to the store's file */
        return 0;
    int rc = es_take_file(b->db, b->old_log, file, b->log, false, &how);
    if (rc < 0)
        return rc == -ENOENT ? 0 : fail(b, rc, file);
    b->from.end = *next;
    b->from.r.kept++;
    b->from.r.segments++;
    b->from.r.bytes += s->size;
    rc = es_backup_add(&b->from, s);
    return rc < 0 ? fail(b, rc, file) : 1;
}

static int take_segment(struct backup *b, const char *file, uint64_t name) {
    for (int tries = 1;; tries++) {
        struct stat before, after;
        struct es_log_end end = b->from.end;
        struct es_backup_segment s = {0};
        struct esdb_error why = {0};
        enum es_taken how = ES_COPIED;
        int rc = es_fstatat(b->db->log, file, &before);
        if (rc == 0)
            rc = es_take_file(b->db, b->db->log, file, b->log, b->from.o->copy, &how);
        if (rc < 0)
            es_fail(&why, rc, "%s/log/%s", b->db->path, file);
        if (rc == 0)
            rc = es_check_segment_file(b->log, b->db->path, b->db->settings.user.store_id, name, &b->from.start, &end,
                                       &s, &why);
        bool same = es_fstatat(b->db->log, file, &after) == 0 && after.st_ino == before.st_ino;
        if (rc == 0 && same) {
            s.inode = (uint64_t)before.st_ino;
            b->from.end = end;
            es_count_segment(&b->from.r, how, s.size);
            return es_backup_add(&b->from, &s);
        }
        (void)es_unlinkat(b->log, file);
        if (tries == TRIES || (rc < 0 && same))
            return rc < 0 ? es_fail_at(b->err, rc, why.file, why.offset, "%s", why.text)
                          : fail(b, ESDB_EUNAVAILABLE, "a segment keeps being rewritten; try again");
    }
}

static int take_sealed(struct backup *b, uint64_t name, uint64_t next_name) {
    char file[ES_NAME_SIZE];
    struct es_log_end end;
    es_segment_name(name, ES_NAME_LOG, file);
    int rc = end_before(b, next_name, &end);
    if (rc < 0)
        return rc;
    int kept = keep_segment(b, file, name, &end);
    if (kept < 0)
        return kept;
    if (!kept) {
        rc = take_segment(b, file, name);
        if (rc < 0)
            return es_fail(b->err, rc, "%s/log/%s", b->place.path, file);
        if (b->from.end.index != end.index || b->from.end.checksum != end.checksum)
            return es_fail_at(b->err, ESDB_ECORRUPT, file, 0, "%s/log/%s: the next segment does not continue it",
                              b->db->path, file);
    }
    es_take_index(b->db, b->db->log, name, b->log, b->from.o->copy);
    return 0;
}

/* Copies the last segment. Visible bytes never change, so the copy is intact even if more is appended meanwhile. */
static int take_last(struct backup *b) {
    char file[ES_NAME_SIZE];
    struct es_segment *seg;
    struct es_backup_segment s;
    int fd = -1;
    es_segment_name(b->from.visible.segment, ES_NAME_LOG, file);
    int rc = es_segment_open(b->db, b->from.visible.segment, &seg, b->err);
    if (rc < 0)
        return rc;
    rc = es_copy_segment(b->db, seg, b->from.visible.end_offset, b->log, file, &fd, b->err);
    if (rc == 0)
        rc = es_set_mode(fd, b->db->mode & 0444);
    if (rc == 0)
        rc = es_fsync(fd);
    es_close(&fd);
    if (rc < 0)
        return fail(b, rc, file);
    rc = es_check_segment_file(b->log, b->db->path, b->db->settings.user.store_id, b->from.visible.segment,
                               &b->from.start, &b->from.end, &s, b->err);
    if (rc < 0)
        return rc;
    if (b->from.end.index != b->from.visible.index)
        return es_fail_at(b->err, ESDB_ECORRUPT, file, b->from.visible.end_offset, "%s/log/%s: ends before frame %llu",
                          b->db->path, file, (unsigned long long)b->from.visible.index);
    s.inode = (uint64_t)seg->inode;
    es_count_segment(&b->from.r, ES_COPIED, s.size);
    rc = es_backup_add(&b->from, &s);
    return rc < 0 ? fail(b, rc, file) : 0;
}

/* ---- manifest and directory ---- */

static int write_manifest(struct backup *b) {
    char text[1024];
    struct es_buffer manifest = {0};
    int rc = es_write_file(b->db, b->place.dir, "store.yaml", text, es_backup_settings(&b->from, text, sizeof text));
    if (rc == 0)
        rc = es_backup_manifest(&b->from, &manifest);
    if (rc == 0)
        rc = es_write_file(b->db, b->place.dir, ES_BACKUP_MANIFEST, manifest.at, manifest.len);
    es_buffer_release(&manifest);
    return rc;
}

static int fill(struct backup *b) {
    es_backup_choose_archives(&b->from, b->from.r.incremental ? &b->was : NULL);
    es_new_directory_entrust(&b->place);
    b->log = es_new_directory_folder(&b->place, "log");
    b->tables = b->log < 0 ? b->log : es_new_directory_folder(&b->place, "tables");
    int rc = b->tables < 0 ? fail(b, b->tables, "creating directories") : 0;
    for (size_t i = 0; rc == 0 && i + 1 < b->from.count; i++)
        rc = take_sealed(b, b->from.names[i], b->from.names[i + 1]);
    if (rc == 0)
        rc = take_last(b);
    if (rc == 0)
        rc = es_backup_archive_folder(&b->from, b->place.dir, b->old, &b->was, b->place.path, b->err);
    if (rc < 0)
        return rc;
    es_take_tables(b->db, b->tables, b->from.visible.segment, b->from.o->copy);
    rc = write_manifest(b);
    int folders[] = {b->log, b->tables, b->place.dir};
    for (size_t i = 0; rc == 0 && i < 3; i++) {
        rc = folders[i] == b->place.dir ? es_new_directory_own_like(&b->place, b->db->dir)
                                        : es_adopt_directory(b->db, folders[i]);
        if (rc == 0)
            rc = es_fsync(folders[i]);
    }
    return rc < 0 ? fail(b, rc, "writing the backup") : 0;
}

/* The new backup has taken over every archive of the earlier one that it needs, so only the log matters. */
static bool is_earlier_needed(const struct backup *b) {
    struct es_backup_reader earlier;
    if (!b->from.r.incremental || b->from.gaps.len == 0)
        return false;
    int rc = es_backup_reader_init(&earlier, &(struct es_target){.where = b->place.path}, false, NULL);
    if (rc == 0)
        rc = es_backup_reader_choose(&earlier, 0, NULL);
    const bool is_needed = rc < 0 || es_earlier_backup_is_needed(&b->from, &earlier, (struct esdb_text){0});
    es_backup_reader_release(&earlier);
    return is_needed;
}

static int commit(struct backup *b) {
    if (!is_earlier_needed(b))
        return es_new_directory_commit(&b->place, b->from.r.incremental, b->err);
    const int rc = es_keep_earlier_backup(b->place.parent, b->place.name, ES_MAY_HAVE_LACKING_EVENTS);
    return rc < 0 ? fail(b, rc, "setting the earlier backup aside") : es_new_directory_commit(&b->place, false, b->err);
}

static int attempt(esdb *db, const char *target, const struct es_backup_request *request,
                   struct esdb_backup_result *out, bool *overtaken, struct esdb_error *err) {
    struct backup b = {.db = db, .err = err, .log = -1, .tables = -1, .old = -1, .old_log = -1};
    int rc = es_backup_begin(&b.from, db, request, err);
    if (rc == 0) {
        rc = es_new_directory_begin_recurring(&b.place, target, db->uid, es_is_restored_file, err);
        if (rc == 0)
            rc = look_at_place(&b);
        if (rc == 0) {
            rc = fill(&b);
            *overtaken = rc == ESDB_EUNAVAILABLE;
        }
        es_close(&b.tables);
        es_close(&b.log);
        es_close(&b.old_log);
        if (rc == 0)
            rc = commit(&b);
        if (rc < 0)
            es_new_directory_abort(&b.place);
        else
            es_known_place_remember(db, target);
    }
    es_close(&b.old);
    es_manifest_release(&b.was);
    return es_backup_finish(&b.from, rc, out, err);
}

int es_backup(esdb *db, const char *target, const struct es_backup_request *request, struct esdb_backup_result *out,
              struct esdb_error *err) {
    for (int attempts = 1;; attempts++) {
        struct esdb_error why = {0};
        bool overtaken = false;
        int rc = es_require_merges(db, err);
        if (rc < 0)
            return rc;
        rc = attempt(db, target, request, out, &overtaken, &why);
        overtaken |= rc < 0 && rc != ESDB_EINCOMPLETE && es_seams_behind(db) != 0;
        if (!overtaken || attempts == ATTEMPTS)
            return es_pass_on(err, rc, &why);
    }
}

int esdb_backup(esdb *db, const char *target, const struct esdb_backup_options *o, struct esdb_backup_result *out,
                struct esdb_error *err) {
    return es_backup(db, target, &(struct es_backup_request){.o = *o}, out, err);
}
