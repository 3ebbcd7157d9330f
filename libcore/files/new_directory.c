#include "libcore/files/new_directory.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/compare.h"
#include "libcore/os/calls.h"
#include "libcore/os/owner.h"

#define ABOVE_MAX 256u      /* directories above that are looked at */
#define SUBVOLUME_INODE 256 /* of the root of every btrfs subvolume */
#define ASIDE_MAX 9999u     /* four digits make a name no longer than next_name */

static bool is_on_share(const struct es_new_directory *n) {
    const enum es_fs fs = es_fs_of(n->parent);
    return fs == ES_FS_NETWORK || fs == ES_FS_FUSE;
}

/* ---- removing ---- */

static bool is_numbered(const char *name, const char *prefix) {
    if (!fmt_begins(name, prefix))
        return false;
    const char *number = name + strlen(prefix);
    return number[0] && !number[strspn(number, "0123456789abcdef")];
}

bool es_is_deleted_file(const char *name) {
    return is_numbered(name, ".nfs") || is_numbered(name, ".fuse_hidden");
}

struct removal {
    const struct es_new_directory *n;
    int dir;
    const char *folder; /* "": the directory itself */
};

static int remove_entry(void *context, const char *name) {
    const struct removal *r = context;
    if (es_is_deleted_file(name)) {
        (void)es_unlinkat(r->dir, name); /* a host that has crashed would leave it for ever */
        return 0;
    }
    if (!r->n->is_own(r->folder, name))
        return -ENOTEMPTY;
    int rc = es_unlinkat(r->dir, name);
    if (rc != -EISDIR || (r->folder[0] && strcmp(r->folder, "archive") != 0)) /* the only one with folders inside */
        return rc == -ENOENT ? 0 : rc;
    struct removal inside = {r->n, es_opendirat(r->dir, name), r->folder[0] ? r->folder : name};
    if (inside.dir < 0)
        return inside.dir;
    rc = es_list_all(inside.dir, ".", remove_entry, &inside);
    es_close(&inside.dir);
    if (rc < 0)
        return rc;
    rc = es_rmdirat(r->dir, name);
    return rc == -ENOTEMPTY ? 0 : rc;
}

/* Deleted files that are still open may stay, with their folders. -ENOTEMPTY: something in it is not esdb's, and stays. */
static int empty(const struct es_new_directory *n, int dir) {
    struct removal r = {n, dir, ""};
    return es_list_all(dir, ".", remove_entry, &r);
}

static void name_aside(const struct es_new_directory *n, unsigned number, char out[NAME_MAX + 1]) {
    snprintf(out, NAME_MAX + 1, ".%.*s.esdb-%04u", (int)(NAME_MAX + 1 - sizeof "..esdb-0001"), n->name,
             number % (ASIDE_MAX + 1));
}

/* Frees the name of a directory after empty(). NFS neither removes nor moves a deleted file that is open, but it does
 * rename the directory around it. */
static int remove_or_set_aside(const struct es_new_directory *n, const char *name) {
    char aside[NAME_MAX + 1];
    const int rc = es_rmdirat(n->parent, name);
    for (unsigned number = 1; rc == -ENOTEMPTY && number <= ASIDE_MAX; number++) {
        name_aside(n, number, aside);
        if (es_fstatat(n->parent, aside, &(struct stat){0}) == -ENOENT)
            return es_renameat(n->parent, name, aside);
    }
    return rc;
}

static int remove_if_set_aside(void *context, const char *name) {
    const struct es_new_directory *n = context;
    char aside[NAME_MAX + 1];
    const char *dash = strrchr(name, '-');
    if (!dash)
        return 0;
    name_aside(n, (unsigned)strtoul(dash + 1, NULL, 10), aside);
    int dir = strcmp(name, aside) == 0 ? es_opendirat(n->parent, name) : -1;
    if (dir >= 0 && empty(n, dir) == 0)
        (void)es_rmdirat(n->parent, name);
    es_close(&dir);
    return 0;
}

static int remove_whole(const struct es_new_directory *n, const char *name) {
    int dir = es_opendirat(n->parent, name);
    if (dir < 0)
        return dir == -ENOENT ? 0 : dir;
    int rc = empty(n, dir);
    es_close(&dir);
    return rc < 0 ? rc : remove_or_set_aside(n, name);
}

/* ---- beginning ---- */

/* The path's last part into name, and the parent opened. */
static int split(struct es_new_directory *n, const char *path, struct esdb_error *err) {
    size_t len = strlen(path);
    while (len > 1 && path[len - 1] == '/')
        len--;
    size_t base = len;
    while (base > 0 && path[base - 1] != '/')
        base--;
    size_t name_len = len - base;
    if (name_len == 0 || (name_len == 1 && path[base] == '.') || (name_len == 2 && memcmp(path + base, "..", 2) == 0))
        return es_fail(err, ESDB_EUSAGE, "'%s' is not a valid path for a new directory", path);
    if (name_len + sizeof "..esdb-next" > sizeof n->name)
        return es_fail(err, ESDB_EUSAGE, "%s: the name is too long", path);
    snprintf(n->name, sizeof n->name, "%.*s", (int)name_len, path + base);
    snprintf(n->new_name, sizeof n->new_name, ".%.*s.esdb-new", (int)name_len, path + base);
    snprintf(n->old_name, sizeof n->old_name, ".%.*s.esdb-old", (int)name_len, path + base);
    snprintf(n->next_name, sizeof n->next_name, ".%.*s.esdb-next", (int)name_len, path + base);
    snprintf(n->lock_name, sizeof n->lock_name, ".%.*s.esdb-lock", (int)name_len, path + base);
    size_t room = base + name_len + sizeof "..esdb-new" + 2;
    n->temporary = malloc(room);
    if (!n->temporary)
        return es_fail(err, -ENOMEM, "%s", path);
    snprintf(n->temporary, room, "%.*s", (int)base, base ? path : "");
    n->parent = es_open_directory(base ? n->temporary : ".");
    snprintf(n->temporary, room, "%.*s%s", (int)base, path, n->new_name);
    if (n->parent == -ENOENT || n->parent == -ENOTDIR)
        return es_fail(err, ESDB_EUSAGE, "%s: the parent directory does not exist", path);
    return n->parent < 0 ? es_fail(err, n->parent, "%s: opening the parent directory", path) : 0;
}

/* A store, or a backup, holds its own files only: nothing is put into one, not even further down. */
static int refuse_in_store(const struct es_new_directory *n, struct esdb_error *err) {
    const char *slash = strrchr(n->temporary, '/');
    size_t len = slash ? (size_t)(slash - n->temporary) + 1 : 2;
    char *above = malloc(len + 3 * ABOVE_MAX + 1);
    struct stat here, below = {0}, st;
    bool there = above != NULL;
    int rc = above ? 0 : es_fail(err, -ENOMEM, "%s", n->path);
    if (above)
        memcpy(above, slash ? n->temporary : "./", len);
    for (unsigned i = 0; rc == 0 && there && i < ABOVE_MAX; i++, len += 3) {
        above[len] = '\0';
        int fd = es_open_directory(above);
        there = fd >= 0 && es_fstat(fd, &here) == 0 && (here.st_ino != below.st_ino || here.st_dev != below.st_dev);
        if (there && es_fstatat(fd, "store.yaml", &st) == 0)
            rc = es_fail(err, ESDB_EUSAGE, "%s: is inside a store or backup", n->path);
        es_close(&fd);
        below = here;
        memcpy(above + len, "../", 3);
    }
    free(above);
    return rc;
}

/* Where everybody may make directories, a stranger's is not taken for ours. */
static int refuse_foreign(const struct es_new_directory *n, int dir, const char *name, struct esdb_error *err) {
    struct stat above, st;
    int rc = es_fstat(n->parent, &above);
    if (rc == 0)
        rc = es_fstat(dir, &st);
    if (rc < 0)
        return es_fail(err, rc, "%s", n->path);
    if (!(above.st_mode & S_IWOTH) || st.st_uid == es_uid() || st.st_uid == n->owner)
        return 0;
    const char *advice = "; if the share gives all new files to that user, create a directory on it with 'mkdir -m "
                         "700' and use a path inside that";
    return es_fail(err, ESDB_EDENIED, "%s: '%s' belongs to another user, in a world-writable directory%s", n->path,
                   name, is_on_share(n) ? advice : "");
}

static bool same_directory(int parent, const char *name, int fd) {
    struct stat a, b;
    return es_fstatat(parent, name, &a) == 0 && es_fstat(fd, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

static int fail_busy(const struct es_new_directory *n, struct esdb_error *err) {
    return es_fail(err, ESDB_EUNAVAILABLE, "%s: another process is writing it", n->path);
}

/* A process that dies just after its commit leaves the lock file. Only a directory that is written again and again has a
 * next run to remove it, so others do without one on a local disk. */
static int lock_names(struct es_new_directory *n, bool is_recurring, struct esdb_error *err) {
    if (!is_recurring && !is_on_share(n))
        return 0;
    const int rc = es_lock_file_take(&n->lock, n->parent, n->lock_name, n->path);
    if (rc == -EAGAIN)
        return fail_busy(n, err);
    return rc < 0 ? es_fail(err, rc, "%s: locking '%s'", n->path, n->lock_name) : 0;
}

/* Whoever had the lock may just have put the directory in its place: then it is not the temporary one any more. */
static int lock_temporary(struct es_new_directory *n, struct esdb_error *err) {
    for (int tries = 0; tries < 10; tries++) {
        int rc = es_mkdirat(n->parent, n->new_name, 0700);
        if (rc < 0 && rc != -EEXIST)
            return es_fail(err, rc, "%s", n->path);
        const bool is_new = rc == 0;
        n->dir = es_opendirat(n->parent, n->new_name);
        if (n->dir == -ENOENT)
            continue;
        if (n->dir == -EACCES)
            return es_fail(err, ESDB_EDENIED,
                           "%s: belongs to another user; if their run was interrupted, remove it as root",
                           n->temporary);
        if (n->dir < 0)
            return es_fail(err, n->dir, "%s", n->temporary);
        if ((rc = refuse_foreign(n, n->dir, n->new_name, err)) < 0) {
            es_close(&n->dir);
            if (is_new)
                (void)es_rmdirat(n->parent, n->new_name);
            return rc;
        }
        rc = es_lock_directory(n->dir);
        if (rc == 0 && same_directory(n->parent, n->new_name, n->dir))
            return 0;
        es_close(&n->dir);
        if (rc < 0 && rc != -EAGAIN)
            return es_fail(err, rc, "%s", n->temporary);
        if (rc == -EAGAIN)
            break;
    }
    return fail_busy(n, err);
}

/* A process that died may have opened the directory to others already. */
static void make_private(const struct es_new_directory *n) {
    struct stat st;
    if (es_fstat(n->dir, &st) < 0)
        return;
    if (es_uid() == 0 && st.st_uid != 0)
        (void)es_set_owner(n->dir, 0, (gid_t)-1);
    if (st.st_mode & 0077)
        (void)es_set_mode(n->dir, 0700);
}

static int found_one(void *context, const char *name) {
    (void)context;
    (void)name;
    return 1;
}

/* Removes what a process that died has left, and begins with another directory if some of that is still open. */
static int clear_temporary(struct es_new_directory *n, struct esdb_error *err) {
    int rc = empty(n, n->dir);
    if (rc < 0 || !is_on_share(n) || (rc = es_list_all(n->dir, ".", found_one, NULL)) <= 0)
        return rc;
    rc = remove_or_set_aside(n, n->new_name);
    es_close(&n->dir);
    return rc < 0 ? rc : lock_temporary(n, err);
}

/* The whole directory at next_name, locked by the caller, takes the place of what is left of the one before. */
static int take_over(const struct es_new_directory *n) {
    int rc = remove_whole(n, n->name);
    if (rc == 0)
        rc = es_renameat(n->parent, n->next_name, n->name);
    return rc == 0 ? es_fsync(n->parent) : rc;
}

/* The same for one who died on the way. */
static int take_over_left(const struct es_new_directory *n) {
    int dir = es_opendirat(n->parent, n->next_name);
    if (dir < 0)
        return dir == -ENOENT ? 0 : dir;
    int rc = es_lock_directory(dir);
    if (rc == 0 && same_directory(n->parent, n->next_name, dir))
        rc = take_over(n);
    es_close(&dir);
    return rc;
}

static int begin(struct es_new_directory *n, const char *path, uid_t owner, es_is_own *is_own, bool is_recurring,
                 struct esdb_error *err) {
    struct stat st;
    *n = (struct es_new_directory){.path = path, .owner = owner, .is_own = is_own, .parent = -1, .dir = -1};
    int rc = split(n, path, err);
    if (rc == 0)
        rc = refuse_in_store(n, err);
    if (rc == 0 && es_is_mount_point(n->parent, n->name))
        rc = es_fail(err, ESDB_EUSAGE, "%s: is a mount point, which cannot be replaced; use a directory inside it",
                     path);
    if (rc == 0)
        rc = lock_names(n, is_recurring, err);
    if (rc == 0)
        rc = lock_temporary(n, err);
    if (rc < 0)
        return rc;
    make_private(n);
    if (is_on_share(n))
        (void)es_list_all(n->parent, ".", remove_if_set_aside, n);
    const char *left = n->new_name;
    rc = clear_temporary(n, err);
    if (rc == 0) {
        left = n->name;
        rc = take_over_left(n);
    }
    if (rc == 0 && es_fstatat(n->parent, n->name, &st) == -ENOENT) { /* died between two renames */
        rc = es_renameat(n->parent, n->old_name, n->name);
        rc = rc == -ENOENT ? 0 : rc;
    } else if (rc == 0) {
        left = n->old_name;
        rc = remove_whole(n, left);
    }
    if (rc == -EAGAIN)
        return fail_busy(n, err);
    if (rc == -ENOTEMPTY)
        return es_fail(err, ESDB_EUSAGE, "%s: '%s' contains files that were not created by esdb; move them away", path,
                       left);
    return rc < 0 ? es_fail(err, rc, "%s: removing the remains of an earlier attempt", path) : 0;
}

int es_new_directory_begin(struct es_new_directory *n, const char *path, uid_t owner, es_is_own *is_own,
                           struct esdb_error *err) {
    return begin(n, path, owner, is_own, false, err);
}

int es_new_directory_begin_recurring(struct es_new_directory *n, const char *path, uid_t owner, es_is_own *is_own,
                                     struct esdb_error *err) {
    return begin(n, path, owner, is_own, true, err);
}

static bool is_subvolume(int dir) {
    struct stat st;
    return es_fstat(dir, &st) == 0 && st.st_ino == SUBVOLUME_INODE && es_fs_of(dir) == ES_FS_BTRFS;
}

int es_new_directory_existing(const struct es_new_directory *n, struct esdb_error *err) {
    struct stat st;
    int dir = es_opendirat(n->parent, n->name);
    if (dir == -ENOENT)
        return dir;
    if (dir < 0 && es_fstatat(n->parent, n->name, &st) == 0 && S_ISLNK(st.st_mode))
        return es_fail(err, ESDB_EUSAGE, "%s: is a symbolic link; give the directory to which it leads", n->path);
    if (dir == -ENOTDIR || dir == -ELOOP)
        return es_fail(err, ESDB_EUSAGE, "%s: exists and is not a directory", n->path);
    if (dir < 0)
        return es_fail(err, dir, "%s", n->path);
    int rc = refuse_foreign(n, dir, n->name, err);
    if (rc == 0 && es_fstatat(dir, "lost+found", &st) == 0) /* the root of a file system, which cannot be replaced */
        rc = es_fail(err, ESDB_EUSAGE, "%s: contains lost+found; if it is a mount point, use a directory inside it",
                     n->path);
    if (rc == 0)
        rc = es_list_all(dir, ".", found_one, NULL);
    if (rc == 1)
        return dir;
    if (rc == 0 && is_subvolume(dir))
        rc = es_fail(err, ESDB_EUSAGE, "%s: is a btrfs subvolume, which cannot be replaced; use a directory inside it",
                     n->path);
    es_close(&dir);
    return rc < 0 ? es_fail(err, rc, "%s", n->path) : -ENOENT;
}

int es_new_directory_is_free(const struct es_new_directory *n, struct esdb_error *err) {
    int there = es_new_directory_existing(n, err);
    if (there < 0)
        return there == -ENOENT ? 0 : there;
    es_close(&there);
    return es_fail(err, ESDB_EUSAGE, "%s: is not an empty directory", n->path);
}

void es_new_directory_entrust(struct es_new_directory *n) {
    if (es_uid() == 0 && n->owner != 0)
        n->is_entrusted = es_set_owner(n->dir, n->owner, (gid_t)-1) == 0;
}

int es_new_directory_folder(const struct es_new_directory *n, const char *name) {
    int rc = es_mkdirat(n->dir, name, 0700);
    int folder = rc < 0 ? rc : es_opendirat(n->dir, name);
    if (folder >= 0 && n->is_entrusted)
        (void)es_set_owner(folder, n->owner, (gid_t)-1);
    return folder;
}

mode_t es_new_directory_mode(const struct es_new_directory *n, mode_t model) {
    struct stat before;
    const mode_t allowed = es_fstatat(n->parent, n->name, &before) == 0 ? before.st_mode : 0;
    return model & (allowed | ~(mode_t)S_IRWXO);
}

int es_new_directory_own_like(const struct es_new_directory *n, int model) {
    struct stat st;
    const int rc = es_fstat(model, &st);
    if (rc < 0)
        return rc;
    st.st_mode = es_new_directory_mode(n, st.st_mode);
    return es_try_to_own_directory_like(n->dir, &st);
}

/* ---- ending ---- */

/* Where names cannot be exchanged. A process that dies in between leaves the old one under old_name: the next one that
 * begins puts it back. */
static int exchange_slowly(const struct es_new_directory *n) {
    int rc = es_renameat(n->parent, n->name, n->old_name);
    if (rc == 0)
        rc = es_fsync(n->parent);
    if (rc < 0)
        return rc;
    rc = es_renameat(n->parent, n->new_name, n->name);
    if (rc < 0) {
        (void)es_renameat(n->parent, n->old_name, n->name); /* otherwise the next run puts it back */
        return rc;
    }
    return 0;
}

/* Where the one before cannot even be renamed. */
static int replace_removed(const struct es_new_directory *n) {
    int rc = es_renameat(n->parent, n->new_name, n->next_name);
    if (rc == 0)
        rc = es_fsync(n->parent);
    return rc == 0 ? take_over(n) : rc;
}

static int put_in_place(const struct es_new_directory *n, bool replace) {
    if (!replace)
        return es_renameat(n->parent, n->new_name, n->name);
    int rc = es_swapat(n->parent, n->new_name, n->name);
    if (rc == -EXDEV)
        return replace_removed(n);
    return rc == -EINVAL || rc == -ENOSYS || rc == -EOPNOTSUPP ? exchange_slowly(n) : rc;
}

static void release(struct es_new_directory *n) {
    es_close(&n->dir);
    es_lock_file_release(&n->lock, n->parent, n->lock_name);
    es_close(&n->parent);
    free(n->temporary);
    n->temporary = NULL;
}

int es_new_directory_commit(struct es_new_directory *n, bool replace, struct esdb_error *err) {
    int rc = es_fsync(n->dir);
    int before = rc == 0 && replace ? es_opendirat(n->parent, n->name) : -1;
    if (before >= 0)
        rc = es_lock_directory(before); /* it takes the temporary name, which others may want */
    if (rc == 0)
        rc = put_in_place(n, replace);
    if (rc == 0 && before >= 0 && es_fsync(n->parent) == 0 && empty(n, before) == 0) /* else the next run does it */
        (void)remove_or_set_aside(n, same_directory(n->parent, n->new_name, before) ? n->new_name : n->old_name);
    es_close(&before);
    if (rc == -ENOTEMPTY || rc == -EEXIST || rc == -ENOTDIR)
        return es_fail(err, ESDB_EUSAGE, "%s: was created by another process in the meantime", n->path);
    if (rc == 0)
        rc = es_fsync(n->parent);
    if (rc < 0)
        return es_fail(err, rc, "%s: moving it into place", n->path);
    release(n);
    return 0;
}

void es_new_directory_abort(struct es_new_directory *n) {
    if (n->dir >= 0 && same_directory(n->parent, n->new_name, n->dir) && empty(n, n->dir) == 0)
        (void)remove_or_set_aside(n, n->new_name); /* otherwise the next run does it */
    release(n);
}
