/* backup_archive_folder.c: the archives of a backup in a directory.
 *
 * They are never hard links to the store's files. A link would share their damage, and would change their times, so that the
 * next erasure had to read them all (archive_index.h). Unchanged ones are linked from the earlier backup. */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>

#include "libcore/archive/archive_cluster.h"
#include "libcore/backup/backup_archives.h"
#include "libcore/files/new_directory.h"
#include "libcore/os/archive_calls.h"
#include "libcore/os/calls.h"

/* ---- reading ---- */

struct walk {
    int folder;
    const char *path; /* in the folder; "": its top */
    int (*fn)(void *context, int folder, const char *key);
    void *context;
};

static int visit(void *context, const char *name) {
    struct walk w = *(const struct walk *)context;
    char path[FMT_ARCHIVE_KEY_ROOM];
    struct stat st;
    if (es_is_deleted_file(name))
        return 0;
    if ((size_t)snprintf(path, sizeof path, "%s%s%s", w.path, w.path[0] ? "/" : "", name) >= sizeof path)
        return -ENAMETOOLONG;
    w.path = path;
    int rc = es_fstatat(w.folder, path, &st);
    if (rc < 0)
        return rc;
    return S_ISDIR(st.st_mode) ? es_list_all(w.folder, path, visit, &w) : w.fn(w.context, w.folder, path);
}

int es_backup_each_archive(int backup, int (*fn)(void *context, int folder, const char *key), void *context) {
    struct walk w = {es_opendirat(backup, ES_ARCHIVE_FOLDER), "", fn, context};
    if (w.folder < 0)
        return w.folder == -ENOENT ? 0 : w.folder;
    int rc = es_list_all(w.folder, ".", visit, &w);
    es_close(&w.folder);
    return rc;
}

int es_backup_compare_archive(int folder, const char *key, const struct es_backup_archive *a) {
    struct stat st;
    uint64_t digest = 0;
    int fd = es_openat_stat(folder, key, O_RDONLY, 0, &st);
    if (fd < 0)
        return fd;
    int rc = (uint64_t)st.st_size == a->size ? es_file_digest(fd, a->size, &digest) : ESDB_ECORRUPT;
    es_close(&fd);
    return rc == 0 && digest != a->digest ? ESDB_ECORRUPT : rc;
}

/* ---- writing ---- */

struct filling {
    const struct es_backup_source *from;
    const char *path;
    int dir;
    int top;                              /* the archive folder in `dir`; negative: it is not needed yet */
    int folder;                           /* in `top`, of the latest archive; -1: none */
    char folder_path[PATH_MAX];           /* of that */
    int old;                              /* the archive folder of the earlier backup; negative: none */
    const struct es_backup_manifest *was; /* of that backup */
    struct es_buffer earlier;             /* its key list */
    uint64_t earlier_bytes;
    struct esdb_error *err;
};

static int fail(const struct filling *f, int rc, const char *key) {
    return es_fail(f->err, rc, "%s/" ES_ARCHIVE_FOLDER "/%s%s", f->path, key,
                   rc == ESDB_ECORRUPT ? ": cannot be read back after it was written" : "");
}

/* Makes the names in the folder of the latest archive durable. */
static int leave_folder(struct filling *f) {
    int rc = f->folder < 0 ? 0 : es_fsync(f->folder);
    es_close(&f->folder);
    return rc;
}

/* Makes f->folder the one in which an archive belongs, and sets *name to that of its file. Nobody uses the backup before it is
 * complete, so one sync of f->top serves all streams. */
static int enter_folder(struct filling *f, const char *key, const char **name) {
    char path[PATH_MAX];
    *name = strrchr(key, '/') + 1;
    snprintf(path, sizeof path, "%.*s", (int)(*name - key), key);
    if (f->folder >= 0 && strcmp(path, f->folder_path) == 0)
        return 0;
    int rc = leave_folder(f);
    if (rc < 0)
        return rc;
    memcpy(f->folder_path, path, strlen(path) + 1);
    if (f->top < 0)
        f->top = es_archive_make_folders(&(esdb_archive){.db = f->from->db, .dir = f->dir}, ES_ARCHIVE_FOLDER "/");
    if (f->top < 0)
        return f->top;
    f->folder =
        es_archive_make_folders(&(esdb_archive){.db = f->from->db, .dir = f->top, .is_synced_later = true}, path);
    return f->folder < 0 ? f->folder : 0;
}

static int write_copy(const struct filling *f, const char *name, int source, uint64_t size) {
    int fd = es_openat(f->folder, name, O_RDWR | O_CREAT | O_EXCL, 0600);
    if (fd < 0)
        return fd;
    es_adopt_file(f->from->db, fd);
    const bool is_cloned = !f->from->o->copy && es_clone(source, fd) == 0;
    int rc = is_cloned ? 0 : es_copy_bytes(source, fd, size);
    if (rc == 0)
        rc = es_fsync(fd);
    es_close(&fd);
    return rc;
}

static int put(void *context, const char *key, int fd, const struct es_backup_archive *a) {
    struct filling *f = context;
    const char *name;
    int rc = enter_folder(f, key, &name);
    if (rc == 0)
        rc = write_copy(f, name, fd, a->size);
    if (rc == 0)
        rc = es_backup_compare_archive(f->folder, name, a);
    return rc < 0 ? fail(f, rc, key) : 0;
}

static uint64_t room(void *context) {
    const struct filling *f = context;
    return es_disk_available(f->dir);
}

/* Like a segment, an archive is read again if it was modified, or if its turn has come. */
static int check_earlier(const struct filling *f, const char *key, const struct es_backup_archive *a) {
    struct stat st;
    int rc = f->old < 0 ? f->old : es_fstatat_with_times(f->old, key, &st);
    if (rc < 0)
        return rc;
    const bool is_due =
        f->earlier_bytes <= ES_REREAD_MIN || a->key % ES_REREAD_SHARE == f->was->archive_runs % ES_REREAD_SHARE;
    const bool is_modified = (uint64_t)st.st_size != a->size || (uint64_t)st.st_mtime >= f->was->made_us / 1000000;
    return is_due || is_modified ? es_backup_compare_archive(f->old, key, a) : 0;
}

static int keep(void *context, const char *key, const struct es_backup_archive *a) {
    struct filling *f = context;
    const char *name;
    int rc = check_earlier(f, key, a);
    if (rc == -ENOENT || rc == ESDB_ECORRUPT)
        return 0;
    if (rc < 0)
        return ES_COPY_UNREADABLE;
    rc = enter_folder(f, key, &name);
    if (rc == 0 && es_linkat(f->old, key, f->folder, name) < 0) {
        int fd = es_openat(f->old, key, O_RDONLY, 0);
        rc = fd < 0 ? fd : put(f, key, fd, a);
        es_close(&fd);
    }
    return rc < 0 ? fail(f, rc, key) : 1;
}

static int add_earlier(void *context, int folder, const char *key) {
    struct filling *f = context;
    const struct es_backup_archive *a = es_manifest_find_archive(f->was, key);
    struct es_archive_entry e;
    (void)folder;
    if (!a || es_archive_entry_parse(key, &e, NULL) < 0)
        return es_fail(f->err, ESDB_EUSAGE,
                       "%s: holds '" ES_ARCHIVE_FOLDER "/%s', which is not part of a backup and would be lost", f->path,
                       key);
    f->earlier_bytes += a->size;
    return es_buffer_printf(&f->earlier, "%s\n", key);
}

int es_refuse_unknown_archives(int old, const struct es_backup_manifest *was, const char *path,
                               struct esdb_error *err) {
    struct filling f = {.path = path, .was = was, .err = err};
    const int rc = es_backup_each_archive(old, add_earlier, &f);
    es_buffer_release(&f.earlier);
    return rc < 0 ? fail(&f, rc, "") : 0;
}

int es_backup_archive_folder(struct es_backup_source *s, int dir, int old, const struct es_backup_manifest *was,
                             const char *path, struct esdb_error *err) {
    struct filling f = {
        .from = s, .path = path, .dir = dir, .top = -1, .folder = -1, .old = -ENOENT, .was = was, .err = err};
    int rc = 0;
    if (old >= 0) {
        f.old = es_opendirat(old, ES_ARCHIVE_FOLDER);
        rc = es_backup_each_archive(old, add_earlier, &f);
    }
    const struct es_archive_sink sink = {put, room, &f, was, es_buffer_text(&f.earlier), f.old, keep};
    if (rc == 0)
        rc = es_backup_archives(s, &sink, err);
    if (rc == 0)
        rc = leave_folder(&f);
    if (rc == 0 && f.top >= 0)
        rc = es_fsync(f.top);
    es_close(&f.folder);
    es_close(&f.top);
    es_close(&f.old);
    es_buffer_release(&f.earlier);
    return rc < 0 ? fail(&f, rc, "") : 0;
}
