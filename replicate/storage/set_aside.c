/* set_aside.c: the old store is renamed to STORE.damaged-TIME. If the path must stay what it is (a mount point, a
 * symbolic link, an entry of a directory that may not be changed), its contents move to STORE/.damaged-TIME instead:
 *
 *   1. STORE/.rejoining is created. From then on, every start completes the move.
 *   2. raft/ moves into it, so that no version of the daemon can vote with a part of the store. Then all the rest does.
 *   3. It is renamed to its final name.
 *
 * The names are hidden, so that a new store can be created beside them. Either way, raft/rejoined in the new directory
 * has the TIME until the new store has taken over the archives. That note can only be written after the last rename, so
 * STORE.rejoined or STORE/.rejoined has the TIME from just before it. */
#include "replicate/storage/set_aside.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "format/head.h"
#include "format/text/compare.h"
#include "libcore/base/error.h"
#include "libcore/base/node_files.h"
#include "libcore/files/backup_state.h"
#include "libcore/files/settings.h"
#include "libcore/os/calls.h"
#include "libcore/os/replace.h"
#include "libcore/store/store.h"
#include "replicate/storage/node_store.h"

#define MOVING ".rejoining"
#define NOTE "raft/rejoined" /* what follows the store's path in that of the old one */
#define EARLY_BESIDE ".rejoined"
#define EARLY_INSIDE "/.rejoined"
#define SUFFIX_SIZE 32u
#define JOINED_SIZE (RD_OLD_STORE_SIZE + 32u)
#define IN_PLACE 1 /* a result: the directory itself cannot be renamed */

static bool exists(int dir, const char *name) {
    struct stat st;
    return es_fstatat(dir, name, &st) != -ENOENT;
}

/* Returns out: the path without trailing slashes, and the suffix. */
static char *with_suffix(const char *path, const char *suffix, char out[RD_OLD_STORE_SIZE]) {
    size_t len = strlen(path);
    while (len > 1 && path[len - 1] == '/')
        len--;
    snprintf(out, RD_OLD_STORE_SIZE, "%.*s%s", (int)len, path, suffix);
    return out;
}

/* Names the old store after the first second from now that no earlier one has. before: "" or "/". */
static void choose_suffix(const char *path, const char *before, char out[SUFFIX_SIZE]) {
    char old[RD_OLD_STORE_SIZE];
    struct stat st;
    unsigned long long seconds = es_clock_us() / 1000000;
    do
        snprintf(out, SUFFIX_SIZE, "%s.damaged-%llu", before, seconds++);
    while (es_fstatat(AT_FDCWD, with_suffix(path, out, old), &st) == 0);
}

static void remove_note(const char *path, const char *name) {
    char note[RD_OLD_STORE_SIZE];
    (void)es_unlinkat(AT_FDCWD, with_suffix(path, name, note));
}

/* A note is a convenience: without it, as on a full disk, only this process knows where the old store is. */
static void write_note(const char *path, const char *name, const char *suffix) {
    char note[RD_OLD_STORE_SIZE];
    remove_note(path, name);
    (void)rd_create_file(with_suffix(path, name, note), suffix, strlen(suffix), 0644);
}

static void replace_early_note(const char *path, const char *early, const char *suffix) {
    if (rd_store_prepare(path, NULL) == 0)
        write_note(path, "/" NOTE, suffix);
    remove_note(path, early);
}

/* ---- as a whole ---- */

static int rename_whole(const char *path, const struct stat *was, char old[RD_OLD_STORE_SIZE], struct esdb_error *err) {
    char own[RD_OLD_STORE_SIZE], suffix[SUFFIX_SIZE];
    struct stat st;
    if (es_fstatat(AT_FDCWD, with_suffix(path, "", own), &st) == 0 && S_ISLNK(st.st_mode))
        return IN_PLACE;
    choose_suffix(path, "", suffix);
    write_note(path, EARLY_BESIDE, suffix);
    int rc = es_renameat(AT_FDCWD, own, with_suffix(path, suffix, old));
    if (rc < 0)
        remove_note(path, EARLY_BESIDE);
    if (rc == -EBUSY || rc == -EINVAL || rc == -EXDEV || rc == -EACCES || rc == -EPERM || rc == -EROFS)
        return IN_PLACE;
    if (rc == 0)
        rc = rd_make_directory_like(own, was);
    if (rc == 0)
        rc = es_sync_parent(own);
    if (rc < 0)
        return es_fail(err, rc, "%s: renaming it to %s", own, old);
    replace_early_note(path, EARLY_BESIDE, suffix);
    return 0;
}

/* ---- in place ---- */

struct move {
    int dir;
    const char *path;
    struct esdb_error *err;
    size_t count;
};

/* A tool that uses the store during the move may create these again. Such a copy belongs to the old log, so it moves too,
 * under a numbered name. That name is hidden, because the copy is no part of the old store. */
static bool is_recreated_by_tools(const char *name) {
    return strcmp(name, "lock") == 0 || strcmp(name, "head") == 0 || strcmp(name, "tables") == 0 ||
           strcmp(name, ES_RECORD_FOLDER) == 0;
}

static int move_entry(void *context, const char *name) {
    struct move *m = context;
    char to[JOINED_SIZE];
    struct stat st;
    if (strcmp(name, "lost+found") == 0)
        return 0;
    snprintf(to, sizeof to, MOVING "/%s", name);
    for (unsigned copy = 1; is_recreated_by_tools(name) && es_fstatat(m->dir, to, &st) == 0; copy++)
        snprintf(to, sizeof to, MOVING "/.%s.%u", name, copy);
    int rc = exists(m->dir, to) ? -EEXIST : es_renameat(m->dir, name, to);
    m->count++;
    return rc < 0 ? es_fail(m->err, rc, "%s/%s: moving it to %s (move it out of the way, and start again)", m->path,
                            name, to)
                  : 0;
}

static int sync_both(int dir) {
    int moving = es_opendirat(dir, MOVING), rc = moving < 0 ? moving : es_fsync(moving);
    es_close(&moving);
    return rc < 0 ? rc : es_fsync(dir);
}

/* Steps 2 and 3. */
static int move_contents(int dir, const char *path, char old[RD_OLD_STORE_SIZE], struct esdb_error *err) {
    struct move m = {dir, path, err, 0};
    char suffix[SUFFIX_SIZE];
    int rc = exists(dir, "raft") ? move_entry(&m, "raft") : 0;
    do { /* a listing may skip entries while others are removed */
        m.count = 0;
        if (rc == 0)
            rc = sync_both(dir);
        if (rc == 0)
            rc = es_list_dir(dir, ".", move_entry, &m);
    } while (rc == 0 && m.count > 0);
    choose_suffix(path, "/", suffix);
    if (rc == 0) {
        write_note(path, EARLY_INSIDE, suffix);
        rc = es_renameat(dir, MOVING, suffix + 1);
    }
    if (rc == 0)
        rc = es_fsync(dir);
    if (rc < 0)
        return es_fail(err, rc, "%s: moving the store to %s", path, suffix + 1);
    with_suffix(path, suffix, old);
    replace_early_note(path, EARLY_INSIDE, suffix);
    return 0;
}

static int move_in_place(int dir, const char *path, const struct stat *was, char old[RD_OLD_STORE_SIZE],
                         struct esdb_error *err) {
    char moving[RD_OLD_STORE_SIZE];
    int rc = rd_make_directory_like(with_suffix(path, "/" MOVING, moving), was);
    if (rc == 0)
        rc = es_fsync(dir);
    return rc < 0 ? es_fail(err, rc, "%s", moving) : move_contents(dir, path, old, err);
}

/* ---- either way ---- */

/* Checks that it is the configured store and not in use. It may be damaged otherwise. */
static int check_aside(int dir, const char *path, const unsigned char store_id[16], struct esdb_error *err) {
    struct es_settings s;
    bool identified = exists(dir, "store.yaml");
    int rc = identified ? es_settings_load(dir, path, &s, err) : 0;
    if (rc == 0 && identified && (memcmp(s.user.store_id, store_id, 16) != 0 || !s.replicated))
        return es_fail(
            err, ESDB_EUSAGE,
            "%s: not the replicated store named in the configuration; move it away to join with an empty directory",
            path);
    int lock = rc == 0 ? es_openat(dir, "lock", O_RDWR, 0) : -ENOENT;
    bool taken = lock >= 0 && es_is_locked(lock, ES_LOCK_APPEND);
    es_close(&lock);
    return rc == 0 && taken
               ? es_fail(err, ESDB_EUNAVAILABLE, "%s: another process is writing to it; stop it first", path)
               : rc;
}

static int set_aside(int dir, const char *path, const unsigned char store_id[16], char old[RD_OLD_STORE_SIZE],
                     struct esdb_error *err) {
    struct stat was;
    int rc = strlen(path) < RD_PATH_SIZE ? es_fstat(dir, &was) : -ENAMETOOLONG;
    if (rc < 0)
        return es_fail(err, rc, "%s", path);
    rc = check_aside(dir, path, store_id, err);
    if (rc == 0)
        rc = rename_whole(path, &was, old, err);
    return rc == IN_PLACE ? move_in_place(dir, path, &was, old, err) : rc;
}

int rd_store_set_aside(const char *path, const unsigned char store_id[16], char old[RD_OLD_STORE_SIZE],
                       struct esdb_error *err) {
    int dir = es_open_directory(path);
    old[0] = '\0';
    if (dir < 0)
        return dir == -ENOENT ? 0 : es_fail(err, dir, "%s", path);
    bool has_store = exists(dir, "store.yaml") || es_log_holds_frames(dir) == 1;
    int rc = has_store ? set_aside(dir, path, store_id, old, err) : 0;
    es_close(&dir);
    return rc;
}

/* Returns whether the note names an old store that exists. */
static bool read_note(const char *path, const char *name, char suffix[SUFFIX_SIZE]) {
    char file[RD_OLD_STORE_SIZE];
    /* es_openat would refuse a symbolic link in the store's own path */
    int fd = open(with_suffix(path, name, file), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    memset(suffix, 0, SUFFIX_SIZE);
    bool valid = fd >= 0 && es_pread(fd, suffix, SUFFIX_SIZE - 1, 0) > 0 && !strchr(suffix + 1, '/') &&
                 fmt_begins(suffix + (suffix[0] == '/'), ".damaged-");
    es_close(&fd);
    return valid && exists(AT_FDCWD, with_suffix(path, suffix, file));
}

/* Does what a crash after the last rename has left undone. */
static void finish_note(const char *path, const char *early) {
    char suffix[SUFFIX_SIZE], file[RD_OLD_STORE_SIZE];
    struct stat was;
    if (!read_note(path, early, suffix))
        return;
    if (es_fstatat(AT_FDCWD, with_suffix(path, suffix, file), &was) == 0 && !exists(AT_FDCWD, path))
        (void)rd_make_directory_like(with_suffix(path, "", file), &was); /* opening the store reports a failure */
    replace_early_note(path, early, suffix);
}

int rd_store_find_old(const char *path, char old[RD_OLD_STORE_SIZE], struct esdb_error *err) {
    char suffix[SUFFIX_SIZE];
    struct stat st;
    finish_note(path, EARLY_BESIDE);
    finish_note(path, EARLY_INSIDE);
    int dir = es_open_directory(path), rc = 0;
    old[0] = '\0';
    if (dir < 0) /* whoever looks at the store next says why */
        return 0;
    if (es_fstatat(dir, MOVING, &st) == 0)
        rc = move_contents(dir, path, old, err);
    else if (read_note(path, "/" NOTE, suffix))
        with_suffix(path, suffix, old);
    es_close(&dir);
    return rc;
}

bool rd_store_is_inside(const char *old, const char *path) {
    char inside[RD_OLD_STORE_SIZE];
    return fmt_begins(old, with_suffix(path, "/", inside));
}

static int any_entry(void *context, const char *name) {
    (void)context;
    (void)name;
    return 1;
}

bool rd_store_has(const char *old, const char *name) {
    char path[JOINED_SIZE];
    snprintf(path, sizeof path, "%s/%s", old, name);
    int dir = es_open_directory(path), rc = dir < 0 ? dir : es_list_dir(dir, ".", any_entry, NULL);
    es_close(&dir);
    return rc == 1;
}

/* A store whose settings are lost was damaged, and nothing says that it has parted from the others. */
static bool has_other_history(const char *old, const char *path) {
    char note[JOINED_SIZE];
    enum rd_store_state state;
    uint64_t theirs, ours;
    if (exists(AT_FDCWD, with_suffix(old, "/" ES_DIVERGED_NOTE, note)))
        return true;
    if (rd_store_look_at(old, &state, &theirs, NULL) < 0 || state == RD_STORE_NONE)
        return false;
    return rd_store_look_at(path, &state, &ours, NULL) < 0 || theirs != ours;
}

int rd_store_take_over(const char *old, const char *path, struct esdb_error *err) {
    char from[JOINED_SIZE], to[JOINED_SIZE];
    int result = RD_NO_ARCHIVES;
    with_suffix(old, "/archive", from);
    if (exists(AT_FDCWD, from))
        result = has_other_history(old, path) ? RD_ARCHIVES_LEFT : RD_ARCHIVES_MOVED;
    if (result == RD_ARCHIVES_MOVED) {
        int rc = es_renameat(AT_FDCWD, from, with_suffix(path, "/archive", to));
        if (rc == 0)
            rc = es_sync_parent(to);
        if (rc < 0)
            return es_fail(err, rc, "cannot move %s to %s", from, path);
    }
    remove_note(path, "/" NOTE);
    return result;
}
