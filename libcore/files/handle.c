#include "libcore/files/handle.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "libcore/os/calls.h"
#include "libcore/os/owner.h"
#include "libcore/os/replace.h"

static void adopt(const esdb *db, int fd, mode_t mode) {
    struct stat st;
    bool foreign = false;
    if (es_fstat(fd, &st) == 0 && (st.st_uid != db->uid || st.st_gid != db->gid))
        foreign = es_set_owner(fd, es_uid() == 0 ? db->uid : (uid_t)-1, db->gid) < 0 &&
                  (es_fstat(fd, &st) < 0 || st.st_gid != db->gid);
    (void)es_set_mode(fd, foreign ? mode & ~(mode_t)0070
                                  : mode); /* regardless of the umask; no rights for a foreign group */
}

void es_adopt_file(const esdb *db, int fd) {
    adopt(db, fd, db->mode);
}

mode_t es_writers_only(mode_t mode) {
    return mode & ~(mode_t)((mode & 0020 ? 0 : 0040) | (mode & 0002 ? 0 : 0004));
}

void es_adopt_lock_file(const esdb *db, int fd) {
    adopt(db, fd, es_writers_only(db->mode));
}

int es_adopt_directory(const esdb *db, int dir) {
    struct stat st;
    int rc = es_fstat(db->dir, &st);
    return rc < 0 ? rc : es_try_to_own_directory_like(dir, &st);
}

int es_remove_abandoned(int dir, const char *temporary) {
    struct stat own, named;
    int fd = es_openat_stat(dir, temporary, O_RDONLY, 0, &own);
    if (fd == -ENOENT)
        return 0;
    bool busy = fd >= 0 && (es_lock_directory(fd) == -EAGAIN || es_fstatat(dir, temporary, &named) < 0 ||
                            named.st_ino != own.st_ino);
    const int rc = busy ? ESDB_EUNAVAILABLE : es_unlink_if_present(dir, temporary);
    es_close(&fd);
    return rc;
}

/* Creates and locks a temporary file, so that no other process writes to it or removes it until it has its final
 * name. */
static int create_locked(const esdb *db, int dir, const char *temporary) {
    int rc = es_remove_abandoned(dir, temporary);
    int fd = rc < 0 ? rc : es_openat(dir, temporary, O_RDWR | O_CREAT | O_EXCL, db->mode);
    if (fd == -EEXIST)
        return ESDB_EUNAVAILABLE;
    if (fd >= 0 && es_lock_directory(fd) == -EAGAIN) { /* another process is about to remove it */
        es_close(&fd);
        return ESDB_EUNAVAILABLE;
    }
    return fd;
}

int es_create_durably(const esdb *db, int dir, const char *path, int (*fill)(void *context, int fd), void *context) {
    char temporary[NAME_MAX];
    snprintf(temporary, sizeof temporary, ".%s.tmp", path);
    int fd = create_locked(db, dir, temporary);
    if (fd < 0)
        return fd;
    es_adopt_file(db, fd);
    int rc = es_replace(dir, fd, temporary, path, ES_SYNC_CONTENT | ES_SYNC_NAME, fill(context, fd));
    es_close(&fd);
    return rc;
}

static int fill_with_text(void *context, int fd) {
    const struct esdb_text *text = context;
    return es_pwrite(fd, text->at, text->len, 0);
}

int es_create_file(const esdb *db, int dir, const char *path, const void *bytes, size_t len) {
    return es_create_durably(db, dir, path, fill_with_text, &(struct esdb_text){bytes, len});
}

bool es_has_lost_contents(const esdb *db) {
    struct stat own, now;
    if (!db->settings.replicated || db->log < 0 || es_fstat(db->log, &own) < 0)
        return false;
    int rc = es_fstatat(db->dir, "log", &now);
    return rc == -ENOENT || (rc == 0 && (now.st_dev != own.st_dev || now.st_ino != own.st_ino));
}

int es_make_folder(const esdb *db, const char *name, int *out) {
    struct stat st;
    if (es_has_lost_contents(db)) /* the directory now belongs to another store */
        return -ESTALE;
    int rc = es_fstat(db->dir, &st);
    if (rc < 0)
        return rc;
    rc = es_mkdirat(db->dir, name, st.st_mode & 0777);
    int fd = rc < 0 && rc != -EEXIST ? rc : es_opendirat(db->dir, name);
    if (fd < 0)
        return fd;
    if (rc == 0) { /* regardless of the umask */
        mode_t mode = st.st_mode & 07777;
        if (es_uid() == 0)
            (void)es_hand_over(fd, &st, &mode); /* a failure leaves the folder closed to others */
        else
            (void)es_set_owner(fd, (uid_t)-1, st.st_gid);
        (void)es_set_directory_mode(fd, mode);
    }
    *out = fd;
    return 0;
}

int es_check_stands_alone(esdb *db, struct esdb_error *err) {
    struct es_settings now;
    struct stat st;
    if (db->settings.replicated || db->settings_inode == 0 ||
        (es_fstatat(db->dir, "store.yaml", &st) == 0 && st.st_ino == db->settings_inode))
        return 0;
    int rc = es_settings_load(db->dir, db->path, &now, err);
    if (rc < 0)
        return rc;
    if (now.replicated)
        return es_fail(err, ESDB_EUNAVAILABLE,
                       "%s: has become replicated since this process opened it; restart the process", db->path);
    db->settings_inode = st.st_ino;
    return 0;
}

void esdb_set_lock_timeout(esdb *db, int timeout_ms) {
    db->lock_timeout_ms = timeout_ms < 0 ? 0 : timeout_ms;
}

void esdb_get_settings(const esdb *db, struct esdb_settings *out) {
    *out = db->settings.user;
}

const char *esdb_path(const esdb *db) {
    return db->path;
}

/* Another process may have added features since this handle read the file. They are never taken away. */
static int fill_with_settings(void *context, int fd) {
    esdb *db = context;
    struct es_settings now;
    char text[1024];
    struct stat st;
    if (es_fstatat(db->dir, "store.yaml", &st) == 0 && st.st_size > 0) {
        struct esdb_error why = {0};
        int rc = es_settings_load(db->dir, db->path, &now, &why);
        if (rc == ESDB_EUSAGE && strcmp(why.file, "store.yaml") == 0) /* it is damaged, and this is its repair */
            now = db->settings;
        else if (rc < 0)
            return rc;
        db->settings.features_optional |= now.features_optional;
        db->settings.features_required |= now.features_required;
    }
    return es_pwrite(fd, text, es_settings_print(&db->settings, text, sizeof text), 0);
}

int es_settings_create(esdb *db, struct esdb_error *err) {
    assert(db->holds_append);
    int rc = es_create_durably(db, db->dir, "store.yaml", fill_with_settings, db);
    return rc < 0 ? es_fail(err, rc, "%s", db->path) : 0;
}

struct features {
    const esdb *db;
    uint64_t optional, required;
};

/* The settings are read while the temporary file keeps out other writers, so that no change of theirs is undone. */
static int fill_with_features(void *context, int fd) {
    const struct features *added = context;
    const esdb *db = added->db;
    struct es_settings now;
    char text[1024];
    int rc = es_settings_load(db->dir, db->path, &now, NULL);
    if (rc < 0)
        return rc;
    now.features_optional |= added->optional;
    now.features_required |= added->required;
    return es_pwrite(fd, text, es_settings_print(&now, text, sizeof text), 0);
}

int es_settings_add_features(esdb *db, uint64_t optional, uint64_t required, struct esdb_error *err) {
    if (!(optional & ~db->settings.features_optional) && !(required & ~db->settings.features_required))
        return 0;
    int rc =
        es_create_durably(db, db->dir, "store.yaml", fill_with_features, &(struct features){db, optional, required});
    if (rc < 0)
        return es_fail_at(err, rc, "store.yaml", 0, "%s: rewriting store.yaml", db->path);
    db->settings.features_optional |= optional;
    db->settings.features_required |= required;
    return 0;
}

int es_settings_require_proofs(esdb *db, struct esdb_error *err) {
    return es_settings_add_features(db, 0, ES_FEATURE_PROOFS, err);
}
