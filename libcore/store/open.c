#include "libcore/store/store.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include "format/limits.h"
#include "libcore/append/remote_healing.h"
#include "libcore/append/request_file.h"
#include "libcore/base/wait.h"
#include "libcore/files/active_segment.h"
#include "libcore/files/compressed_segment.h"
#include "libcore/files/damage_report.h"
#include "libcore/files/seams.h"
#include "libcore/files/table_file.h"
#include "libcore/filter/libjq/jq_idle.h"
#include "libcore/index/directory.h"
#include "libcore/index/live.h"
#include "libcore/index/version_cache.h"
#include "libcore/log/live_handle.h"
#include "libcore/log/lock.h"
#include "libcore/log/moved.h"
#include "libcore/log/read_horizon.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"
#include "libcore/os/mount_identity.h"

/* New files get the directory's owner and group; its mode determines who else may read or write them. */
int es_learn_owner(esdb *db, struct esdb_error *err) {
    struct stat st;
    int rc = es_fstat(db->dir, &st);
    if (rc < 0)
        return es_fail(err, rc, "%s", db->path);
    if (st.st_mode & S_IWOTH)
        return es_fail(err, ESDB_EDENIED, "%s: is world-writable: refused (chmod o-w)", db->path);
    db->device = st.st_dev;
    db->inode = st.st_ino;
    db->uid = st.st_uid;
    db->gid = st.st_gid;
    db->mode = 0600 | (st.st_mode & 0044);
    if (db->settings.user.shared_group)
        db->mode |= 0060;
    return 0;
}

esdb *es_new_handle(const char *path, unsigned flags) {
    esdb *db = calloc(1, sizeof *db);
    if (!db)
        return NULL;
    db->flags = flags;
    db->lock_timeout_ms = ES_USUAL_WAIT_MS;
    db->dir = db->log = db->tables = db->lock = db->head_fd = db->daemon = -1;
    db->active.fd = db->live.fd = -1;
    db->path = strdup(path);
    if (!db->path) {
        free(db);
        return NULL;
    }
    es_jq_idle_store_opened();
    return db;
}

void esdb_close(esdb *db) {
    if (!db)
        return;
    esdb_schemas_close(db->schemas);
    esdb_schemas_close(db->last_schemas);
    es_jq_idle_store_closed();
    es_directory_close(db->directory);
    es_version_cache_release(db);
    es_combine_leave(db);
    es_live_close(db);
    es_segments_close(db);
    es_seams_close(db);
    es_buffer_release(&db->parked.list);
    free(db->kept_scan);
    es_block_cache_close(db->block_cache);
    es_block_memory_free(db->block_memory);
    es_active_close(db);
    es_head_close(db);
    es_close(&db->daemon);
    es_close(&db->lock);
    es_close(&db->tables);
    es_close(&db->log);
    es_close(&db->dir);
    es_place_forget(db);
    free(db->path);
    free(db);
}

void esdb_abandon(esdb *db) {
    es_jq_idle_store_closed();
    es_combine_abandon(db);
    es_close(&db->lock);
}

int es_open_store_directory(esdb *db, struct esdb_error *err) {
    int rc = es_open_directory(db->path);
    if (rc >= 0) {
        db->dir = rc;
        return 0;
    }
    if (rc == -ENOENT && es_fstatat(AT_FDCWD, db->path, &(struct stat){0}) == 0)
        return es_fail(err, ESDB_EUSAGE,
                       "%s: no such store: the target of this symbolic link is missing (is its disk mounted?)",
                       db->path);
    if (rc == -ENOENT)
        return es_fail(
            err, ESDB_EUSAGE,
            "%s: no such store (create it with esdb-init); on a cluster node, check its mount and daemon instead",
            db->path);
    if (rc == -ENOTDIR)
        return es_fail(err, ESDB_EUSAGE, "%s: not an esdb store (not a directory)", db->path);
    return es_fail(err, rc, "%s", db->path);
}

static int open_folders(esdb *db, struct esdb_error *err) {
    db->log = es_opendirat(db->dir, "log");
    if (db->log < 0)
        return db->log == -ENOENT ? es_fail(err, ESDB_ECORRUPT, "%s/log: is missing", db->path)
                                  : es_fail_open(err, db->log, db->path, "log");
    db->tables = es_opendirat(db->dir, "tables");
    int rc = db->tables;
    if (rc == -ENOENT)
        rc = es_writable(db) ? es_make_folder(db, "tables", &db->tables) : 0;
    return rc < 0 ? es_fail_open(err, rc, db->path, "tables") : 0;
}

int es_check_file_system(const esdb *db, enum es_fs fs, struct esdb_error *err) {
    static const char *const why[] = {
        [ES_FS_READ_ONLY] = "on a read-only file system",
        [ES_FS_NETWORK] =
            "on a network file system, where locks and syncs cannot be trusted: reading works, appending is "
            "refused",
        [ES_FS_FUSE] =
            "on a FUSE file system, which other hosts may use too (sshfs): reading works, appending is refused "
            "(ESDB_LOCAL_FUSE=1 allows it, where only this host writes)"};
    return fs == ES_FS_LOCAL || fs == ES_FS_BTRFS ? 0 : es_fail(err, ESDB_EDENIED, "%s: %s", db->path, why[fs]);
}

/* Opens the lock file: a handle may write if it can open this file for writing. Readers try too, so that they can
 * repair a stale head page, but continue without it. */
int es_open_lock(esdb *db, struct esdb_error *err) {
    bool must = db->flags & ESDB_APPEND;
    if (db->settings.backup && must)
        return es_fail(err, ESDB_EDENIED,
                       "%s: is a backup and cannot be modified (use esdb-backup restore to create a store from it)",
                       db->path);
    if (db->flags & ESDB_EXAMINE || db->settings.backup)
        return 0;
    enum es_fs fs = es_fs_of(db->dir);
    const int refusal = es_check_file_system(db, fs, must ? err : NULL);
    if (refusal < 0)
        return must ? refusal : 0;
    struct stat st;
    int fd = es_openat_stat(db->dir, "lock", O_RDWR, 0, &st);
    if (fd == -ENOENT) {
        fd = es_openat_stat(db->dir, "lock", O_RDWR | O_CREAT, es_writers_only(db->mode), &st);
        if (fd >= 0)
            es_adopt_lock_file(db, fd);
    } else if (fd >= 0 && es_writers_only(st.st_mode) != st.st_mode) /* every process that can open it can lock it */
        (void)es_set_mode(fd, es_writers_only(st.st_mode) & 07777);  /* only its owner can */
    if (fd < 0)
        return must || (fd != -EACCES && fd != -EPERM && fd != -EROFS) ? es_fail_open(err, fd, db->path, "lock") : 0;
    db->lock = fd;
    db->is_on_btrfs = fs == ES_FS_BTRFS;
    return es_place_remember(db, &st, err);
}

/* Reads the inode first: if the file is replaced meanwhile, this is the older one. */
static int load_settings(esdb *db, struct esdb_error *err) {
    struct stat st;
    if (es_fstatat(db->dir, "store.yaml", &st) == 0)
        db->settings_inode = st.st_ino;
    int rc = es_settings_load(db->dir, db->path, &db->settings, err);
    if (db->settings.backup) /* of a node: everything in the backup was committed */
        db->settings.replicated = false;
    return rc;
}

/* The store.yaml of a copy may be from just before the first merge. */
static bool may_be_merged_copy(const esdb *db) {
    const struct es_settings *s = &db->settings;
    return (s->features_optional & ES_OPTION_UPGRADED || s->features_required & ES_FEATURE_MERGED) &&
           !es_head_in_place(db);
}

/* On overlayfs, a mapping of a lower layer's file never shows what is appended later. A handle that may write opens the head page
 * and the live index for writing, which copies them up before they are mapped. This does the same for the segment that can grow. */
static bool copy_up_active_segment(const esdb *db) {
    struct stat st;
    uint64_t name = 0;
    int fd = -1;
    int rc = es_segment_newest(db, &name, NULL);
    if (rc == 0 && name != 0)
        rc = es_segment_open_file(db, name, O_RDWR, &fd, &st, NULL);
    es_close(&fd);
    return rc == 0;
}

/* A program that only reads does not expect SIGXFSZ. */
static bool is_file_size_limited(void) {
    struct rlimit limit;
    return getrlimit(RLIMIT_FSIZE, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY;
}

/* A rebuild of the head page discards the live index, and each reader would index the active segment for itself until the next
 * append. Readers can do without it, so this neither waits nor fails. */
static void restore_live_index(esdb *db) {
    struct es_tail tail;
    if (is_file_size_limited() || !es_try_lock_bare(db))
        return;
    if (es_head_valid(db) && es_tail_load(db, &tail, NULL) == 0 && !tail.rolled && tail.mark.frame_offset != 0)
        (void)es_live_prepare(db, &tail, 0, 0, false, NULL);
    es_unlock_append(db);
    es_live_close(db);
}

int es_open(const char *path, unsigned flags, esdb **out, struct esdb_error *err) {
    esdb *db = es_new_handle(path, flags);
    if (!db)
        return es_fail(err, -ENOMEM, "%s", path);
    int rc = es_open_store_directory(db, err);
    if (rc == 0)
        rc = load_settings(db, err);
    if (rc == 0 && db->settings.replicated)
        es_send_damage_to(es_tell_daemon_of_damage);
    if (rc == 0)
        rc = es_learn_owner(db, err);
    if (rc == 0)
        rc = es_open_lock(db, err);
    if (rc == 0)
        rc = open_folders(db, err);
    if (rc == 0 && es_boot_id(db->boot_id) < 0) {
        memset(db->boot_id, 0, sizeof db->boot_id);
        if (flags & ESDB_APPEND)
            rc = es_fail(err, ESDB_EUSAGE, "%s: cannot read the boot id (is /proc mounted?)", path);
    }
    if (rc == 0) {
        db->mount = es_mount_identity(db->dir, db->device);
        rc = es_head_open(db, err);
    }
    if (rc == 0)
        rc = es_seams_open(db, may_be_merged_copy(db), err);
    if (rc == 0 && es_copies_up(db->dir))
        db->copies_up = !es_writable(db) || !copy_up_active_segment(db);
    if (rc < 0) {
        esdb_close(db);
        return rc;
    }
    if (es_horizon_stamp_head(db))
        restore_live_index(db);
    *out = db;
    return 0;
}

int es_open_bare(const char *path, const struct esdb_settings *settings, esdb **out, struct esdb_error *err) {
    int rc = es_check_settings(settings, err);
    if (rc < 0)
        return rc;
    esdb *db = es_new_handle(path, ESDB_APPEND);
    if (!db)
        return es_fail(err, -ENOMEM, "%s", path);
    db->settings = (struct es_settings){.user = *settings, .version = FMT_VERSION};
    rc = es_open_store_directory(db, err);
    if (rc == 0)
        rc = es_learn_owner(db, err);
    if (rc == 0)
        rc = es_open_lock(db, err);
    if (rc == 0 && (db->log = es_opendirat(db->dir, "log")) < 0)
        rc = es_fail_open(err, db->log, path, "log");
    if (rc == 0)
        rc = es_seams_open(db, true, err);
    if (rc < 0) {
        esdb_close(db);
        return rc;
    }
    *out = db;
    return 0;
}
