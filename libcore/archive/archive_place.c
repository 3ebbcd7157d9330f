/* archive_place.c: stores archives in a directory or through a command; see archive.h.
 *
 * A file appears in a folder completely or not at all: it is written under a name that no other writer uses, synced and
 * renamed, then the folder is synced. Only the holder of the locks changes a directory, so the temporary files that it
 * finds are abandoned. If a lock has not reached their writer, removing them only makes that writer's rename fail. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>

#include "libcore/archive/archive_index.h"
#include "libcore/archive/archive_set.h"
#include "libcore/archive/archive_wait.h"
#include "libcore/base/helper.h"
#include "libcore/os/archive_calls.h"
#include "libcore/os/calls.h"
#include "libcore/os/owner.h"
#include "libcore/os/replace.h"

#define LIST_MAX (256u << 20) /* maximum size of a command's list */
#define EXEC "exec:"
#define RCLONE "esdb-rclone"
#define LOCK ".lock"
#define TEMPORARY ".new"  /* begins the name of an archive that is being written to a directory */
#define PART ".esdb-part" /* ends the name of one that esdb-rclone is uploading */
#define WRITER_DIGITS 16  /* the random hexadecimal digits in both names */
#define POLL_MS 20        /* interval for retrying the lock */

/* The top of a disk has this directory, which only root may list. It is no stream's, because a key has no '+'. */
#define LOST_AND_FOUND "lost+found"

/* The store's own folder is a file of the store, as far as an error is concerned. Other locations are not. */
static const char *file_in_store(const esdb_archive *a) {
    return a->own ? ES_ARCHIVE_FOLDER : NULL;
}

static int fail_here(const esdb_archive *a, const char *key, int code, struct esdb_error *err) {
    return es_fail_at(err, code, file_in_store(a), 0, "%s/%s", a->where, key);
}

static int fail_missing(const esdb_archive *a, const char *key, struct esdb_error *err) {
    return es_fail(err, ESDB_ENOTFOUND, "%s/%s: no such archive", a->where, key);
}

/* ---- opening ---- */

/* Unlike es_adopt_directory(), this fails if the owner cannot be set, since the store's owner could not use the folder. */
static int own_like_store(const esdb *db, int dir) {
    struct stat st;
    const int rc = es_fstat(db->dir, &st);
    return rc < 0 ? rc : es_own_directory_like(dir, &st);
}

/* Creates a folder with the store's owner and mode, and opens it. An existing one is just opened. */
static int make_folder(const esdb_archive *a, int parent, const char *name, bool syncs_parent) {
    int rc = es_mkdirat(parent, name, 0700);
    if (rc < 0 && rc != -EEXIST)
        return rc;
    int fd = es_opendirat(parent, name);
    if (fd < 0 || rc == -EEXIST)
        return fd;
    rc = a->own ? own_like_store(a->db, fd) : es_adopt_directory(a->db, fd);
    if (rc == 0 && syncs_parent)
        rc = es_fsync(parent);
    if (rc < 0)
        es_close(&fd);
    return rc < 0 ? rc : fd;
}

/* The store may be older than the rule that closes new directories to other users, or be inside a closed one. */
static void close_to_others(int dir) {
    struct stat st;
    if (es_fstat(dir, &st) == 0 && st.st_mode & S_IRWXO)
        (void)es_set_directory_mode(dir, st.st_mode & 07770);
}

/* Creates the folder that the user named. Symbolic links in its path are followed as usual. */
static int make_named(const esdb_archive *a) {
    char *path = strdup(a->where), *name;
    int parent;
    if (!path)
        return -ENOMEM;
    for (size_t len = strlen(path); len > 1 && path[len - 1] == '/'; len--)
        path[len - 1] = '\0';
    name = strrchr(path, '/');
    if (name) {
        *name++ = '\0';
        parent = es_open_directory(*path ? path : "/");
    } else {
        name = path;
        parent = es_open_directory(".");
    }
    int fd = parent < 0 ? parent : make_folder(a, parent, name, true);
    if (fd >= 0)
        close_to_others(fd);
    es_close(&parent);
    free(path);
    return fd;
}

/* Opens the folder; `make`: creates it if it does not exist. -ENOENT: it does not exist. -ENOLINK: it cannot be created,
 * because a symbolic link that leads nowhere has its name. */
static int open_folder(const esdb_archive *a, bool make) {
    int fd = a->own ? es_open_trusted(a->db->dir, ES_ARCHIVE_FOLDER) : es_open_directory(a->where);
    if (fd != -ENOENT || !make)
        return fd;
    if (a->own && es_has_lost_contents(a->db))
        return -ESTALE;
    fd = a->own ? make_folder(a, a->db->dir, ES_ARCHIVE_FOLDER, true) : make_named(a);
    return fd == -ELOOP ? -ENOLINK : fd;
}

static int try_locks(esdb_archive *a) {
    const int rc = es_lock_directory(a->dir);
    return rc < 0 ? rc : es_lock_file_take(&a->lock, a->dir, LOCK, a->where);
}

static int ignore_key(void *context, const char *key) {
    (void)context, (void)key;
    return 0;
}

/* Locks the folder, because only one process may change archives at a time. */
static int lock_place(esdb_archive *a) {
    int rc = try_locks(a);
    const struct es_wait wait = rc == -EAGAIN ? es_archive_wait_begin(a) : (struct es_wait){0};
    while (rc == -EAGAIN && es_wait_goes_on(&wait, "%s: another process is changing these archives", a->where)) {
        es_sleep_ms(POLL_MS);
        rc = try_locks(a);
    }
    if (a->lock.was_abandoned) /* a listing removes temporary files, and not every writer makes one */
        (void)es_archive_keys(a, ignore_key, NULL, NULL);
    return rc;
}

static bool is_same(int a, int b) {
    struct stat x, y;
    return es_fstat(a, &x) == 0 && es_fstat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

/* Returns whether the folder belongs to a store: archives of a stream named "log" would end up among the segments. */
static bool is_of_a_store(const esdb_archive *a) {
    struct stat st;
    return es_fstatat(a->dir, "store.yaml", &st) == 0 || is_same(a->dir, a->db->log) ||
           (a->db->tables >= 0 && is_same(a->dir, a->db->tables));
}

static int open_place(esdb_archive *a, bool make, struct esdb_error *err) {
    a->dir = open_folder(a, make);
    if (a->dir == -ENOENT && !make) {
        a->dir = -1;
        return 0;
    }
    if (a->dir == -ENOLINK)
        return es_fail(err, ESDB_EUNAVAILABLE,
                       "%s: is a symbolic link to a directory that does not exist; mount its disk, or create it",
                       a->where);
    if (a->dir == -ELOOP && a->own)
        return es_fail(err, ESDB_EDENIED,
                       "%s: is another user's symbolic link; name the directory: --archive=DIRECTORY", a->where);
    if (a->dir >= 0 && is_of_a_store(a))
        return es_fail(err, ESDB_EUSAGE, "%s: is a directory of a store and cannot hold archives", a->where);
    if (a->dir < 0)
        return es_fail_at(err, a->dir, file_in_store(a), 0, "%s", a->where);
    const int rc = a->writable ? lock_place(a) : 0;
    if (rc == 0)
        return 0;
    es_close(&a->dir);
    if (rc == -EAGAIN)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: another process is changing these archives", a->where);
    return fail_here(a, LOCK, rc, err);
}

int esdb_archive_open(esdb *db, const char *where, unsigned flags, esdb_archive **out, struct esdb_error *err) {
    if (flags & ESDB_SEARCH_ARCHIVES && (where || flags & ESDB_APPEND))
        return es_fail(err, ESDB_EUSAGE, "ESDB_SEARCH_ARCHIVES is only for reading without a location");
    if (flags & ESDB_SEARCH_ARCHIVES)
        return es_archive_open_set(db, NULL, ES_HIDE_NO_LOCATION, out, err);
    if (where && (!*where || strcmp(where, EXEC) == 0))
        return es_fail(err, ESDB_EUSAGE, "the archive location is empty");
    if (where && !fmt_begins(where, EXEC) && strstr(where, "://"))
        return es_fail(err, ESDB_EUSAGE,
                       "%s: unsupported archive location; use a directory, or exec:CMD with a tool such as rclone",
                       where);
    esdb_archive *a = calloc(1, sizeof *a);
    if (!a || (where ? asprintf(&a->where, "%s", where) : asprintf(&a->where, "%s/archive", db->path)) < 0) {
        free(a);
        return es_fail(err, -ENOMEM, "archives");
    }
    a->db = db;
    a->own = !where;
    a->dir = -1;
    a->writable = flags & ESDB_APPEND;
    if (where && fmt_begins(where, EXEC)) /* the path of a store is never a command */
        a->command = a->where + strlen(EXEC);
    int rc = a->command ? 0 : open_place(a, false, err);
    if (rc == 0 && where && !a->command && a->dir < 0 && !a->writable)
        rc = es_fail(err, ESDB_ENOTFOUND, "%s: no such archive directory", where);
    if (rc < 0) {
        esdb_archive_close(a);
        return rc;
    }
    if (a->writable) {
        a->next = db->archives;
        db->archives = a;
    }
    *out = a;
    return 0;
}

bool es_archive_is_in_store(const esdb_archive *a) {
    if (a->own || a->dir < 0)
        return a->own;
    int own = es_open_trusted(a->db->dir, ES_ARCHIVE_FOLDER);
    bool same = own >= 0 && is_same(own, a->dir);
    if (own >= 0)
        es_close(&own);
    return same;
}

bool es_archive_is_same(const esdb_archive *a, const esdb_archive *b) {
    return a->dir >= 0 && b->dir >= 0 && is_same(a->dir, b->dir);
}

int es_archive_make(esdb_archive *a, struct esdb_error *err) {
    return a->command || a->dir >= 0 ? 0 : open_place(a, true, err);
}

void es_archive_unlock(esdb_archive *a) {
    es_lock_file_release(&a->lock, a->dir, LOCK);
    es_close(&a->dir);
}

static void leave_list(const esdb_archive *a) {
    esdb_archive **at = &a->db->archives;
    while (*at && *at != a)
        at = &(*at)->next;
    if (*at)
        *at = a->next;
}

void esdb_archive_close(esdb_archive *a) {
    if (!a)
        return;
    if (a->writable)
        leave_list(a);
    es_archive_unlock(a);
    esdb_archive_close(a->companion);
    es_archive_set_free(a->set);
    es_tar_helper_release(&a->packer);
    es_tar_helper_release(&a->unpacker);
    es_buffer_release(&a->verdicts);
    es_hash_index_release(&a->verdicts_by_key);
    es_buffer_release(&a->written);
    free(a->where);
    free(a);
}

const char *esdb_archive_where(const esdb_archive *a) {
    return a->where;
}

/* ---- commands ---- */

/* Returns whether the command is the helper that comes with esdb, and finds its path. */
static bool is_own_helper(const esdb_archive *a, char path[PATH_MAX]) {
    return fmt_begins(a->command, RCLONE " ") && es_find_helper(RCLONE, "", path, PATH_MAX, NULL) == 0;
}

/* Runs the command. Returns 0, ESDB_ENOTFOUND (exit status 4 or `missing`), or another error. */
static int run(esdb_archive *a, const char *verb, const char *key, int in, int out, int missing,
               struct esdb_error *err) {
    char helper[PATH_MAX];
    bool is_ours = is_own_helper(a, helper);
    const char *command = a->command + (is_ours ? strlen(RCLONE) : 0);
    int status, rc = es_run_command(is_ours ? helper : NULL, command, a->target, verb, key, in, out, &status);
    if (rc == -ETIMEDOUT)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: %s did not finish in time", a->where, verb);
    if (rc < 0)
        return es_fail(err, rc, "%s %s", a->where, verb);
    if (WIFEXITED(status) && WEXITSTATUS(status) == 0)
        return 0;
    if (WIFEXITED(status) && strcmp(verb, "probe") == 0 && WEXITSTATUS(status) == 4)
        return es_fail(err, ESDB_ENOTFOUND, "%s: no such archive directory", a->where);
    if (WIFEXITED(status) && strcmp(verb, "put") != 0 && strcmp(verb, "list") != 0 &&
        (WEXITSTATUS(status) == 4 || WEXITSTATUS(status) == missing))
        return fail_missing(a, key, err);
    if (WIFEXITED(status))
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: %s%s%s exited with status %d", a->where, verb, key ? " " : "",
                       key ? key : "", WEXITSTATUS(status));
    return es_fail(err, ESDB_EUNAVAILABLE, "%s: %s%s%s was killed by signal %d", a->where, verb, key ? " " : "",
                   key ? key : "", WTERMSIG(status));
}

static int run_into_scratch(esdb_archive *a, const char *verb, const char *key, int *fd, struct esdb_error *err) {
    int file = a->target ? es_memory_file("esdb-object") : es_scratch_file();
    if (file < 0)
        return es_fail(err, file, "a temporary file");
    int rc = run(a, verb, key, -1, file, -1, err);
    if (rc < 0)
        es_close(&file);
    *fd = file;
    return rc;
}

/* ---- single archives ---- */

int es_archive_entry_parse(const char *key, struct es_archive_entry *out, struct esdb_error *err) {
    if (!fmt_archive_key_parse(fmt_text(key), out->stream, &out->stream_len, &out->from, &out->to))
        return es_fail(err, ESDB_EINVALID, "%.300s: invalid archive key", key);
    memcpy(out->key, key, strlen(key) + 1);
    return 0;
}

/* Nothing but a valid key is ever used as a path. */
static int check_key(const esdb_archive *a, const char *key, struct esdb_error *err) {
    struct es_archive_entry e;
    return a->target ? 0 : es_archive_entry_parse(key, &e, err);
}

int es_archive_get(esdb_archive *a, const char *key, int *fd, struct esdb_error *err) {
    int rc = check_key(a, key, err);
    if (rc < 0)
        return rc;
    if (a->command)
        return run_into_scratch(a, "get", key, fd, err);
    int file = a->dir < 0 ? -ENOENT : es_openat(a->dir, key, O_RDONLY, 0);
    if (file == -ENOENT || file == -ENOTDIR)
        return fail_missing(a, key, err);
    if (file == -ELOOP || file == -EINVAL)
        return es_fail(err, ESDB_EDENIED, "%s/%s: is not a regular file, or a link leads there", a->where, key);
    if (file < 0)
        return fail_here(a, key, file, err);
    *fd = file;
    return 0;
}

int es_archive_find(esdb_archive *a, const char *key, struct esdb_error *err) {
    int fd, rc = check_key(a, key, err);
    if (rc == 0 && a->command)
        return run(a, "exists", key, -1, -1, 1, err);
    if (rc == 0)
        rc = es_archive_get(a, key, &fd, err);
    if (rc == 0)
        es_close(&fd);
    return rc;
}

/* Opens the folder that contains a key's file, one path component at a time, so that no symbolic link is followed, not
 * even one that is created concurrently. *name: the file's name in it. `make`: creates missing folders. */
static int open_key_folder(const esdb_archive *a, const char *key, bool make, const char **name) {
    char part[FMT_ARCHIVE_KEY_ROOM];
    int dir = a->dir < 0 ? -ENOENT : es_opendirat(a->dir, ".");
    const char *slash;
    for (*name = key; dir >= 0 && (slash = strchr(*name, '/')); *name = slash + 1) {
        snprintf(part, sizeof part, "%.*s", (int)(slash - *name), *name);
        int next = make ? make_folder(a, dir, part, !a->is_synced_later || *name != key) : es_opendirat(dir, part);
        es_close(&dir);
        dir = next;
    }
    return dir;
}

int es_archive_make_folders(const esdb_archive *a, const char *path) {
    const char *name;
    return open_key_folder(a, path, true, &name);
}

/* Chooses a name that is free, and that no other writer uses. */
static int choose_temporary(const esdb_archive *a, int folder, char out[NAME_MAX]) {
    if (a->target) {
        snprintf(out, NAME_MAX, "%s", a->temporary);
        const int rc = es_unlinkat(folder, out); /* left by an interrupted process */
        return rc == -ENOENT ? 0 : rc;
    }
    uint64_t writer = 0;
    const int rc = es_random(&writer, sizeof writer);
    snprintf(out, NAME_MAX, TEMPORARY "-%0*" PRIx64, WRITER_DIGITS, writer);
    return rc;
}

/* Writes a file into an open folder. */
static int put_file(const esdb_archive *a, int folder, const char *name, int fd, uint64_t len) {
    char temporary[NAME_MAX];
    int rc = choose_temporary(a, folder, temporary);
    if (rc < 0)
        return rc;
    int file = es_openat(folder, temporary, O_WRONLY | O_CREAT | O_EXCL, 0600);
    if (file < 0)
        return file;
    es_adopt_file(a->db, file);
    rc = es_copy_bytes(fd, file, len);
    if (rc == 0)
        rc = es_fsync(file);
    es_drop_cache(file); /* so that reading it back reads the disk */
    es_close(&file);
    return es_replace(folder, -1, temporary, name, ES_SYNC_NAME, rc);
}

int es_archive_put(esdb_archive *a, const char *key, int fd, uint64_t len, struct esdb_error *err) {
    int rc = check_key(a, key, err);
    if (rc < 0)
        return rc;
    if (a->command)
        return run(a, "put", key, fd, -1, -1, err);
    rc = es_archive_make(a, err);
    if (rc < 0)
        return rc;
    const char *name;
    int folder = open_key_folder(a, key, true, &name);
    rc = folder < 0 ? folder : put_file(a, folder, name, fd, len);
    es_close(&folder);
    return rc < 0 ? fail_here(a, key, rc, err) : 0;
}

/* Removes the folders of a key that are empty now, the innermost first. */
static void remove_empty(const esdb_archive *a, const char *key) {
    char path[FMT_ARCHIVE_KEY_ROOM], *slash;
    const char *name;
    int rc = 0;
    snprintf(path, sizeof path, "%s", key);
    while (rc == 0 && (slash = strrchr(path, '/'))) {
        *slash = '\0';
        int above = open_key_folder(a, path, false, &name);
        rc = above < 0 ? above : es_rmdirat(above, name);
        es_close(&above);
    }
}

static int remove_file(esdb_archive *a, const char *key, struct esdb_error *err) {
    const char *name;
    int rc = check_key(a, key, err);
    if (rc < 0)
        return rc;
    if (a->command) {
        rc = a->target ? 0 : es_archive_find(a, key, err);
        return rc == 0 ? run(a, "delete", key, -1, -1, -1, err) : rc;
    }
    int folder = open_key_folder(a, key, false, &name);
    rc = folder < 0 ? folder : es_unlinkat(folder, name);
    if (rc == 0 && a->target) /* what comes back there is deleted again, so it needs no sync */
        (void)es_unlinkat(folder, a->temporary);
    else if (rc == 0)
        rc = es_fsync(folder);
    es_close(&folder);
    if (rc == -ENOENT || rc == -ENOTDIR)
        return fail_missing(a, key, err);
    if (rc < 0)
        return fail_here(a, key, rc, err);
    if (!a->target)
        remove_empty(a, key);
    return 0;
}

/* Linux makes the same checks for rmdir() as for unlink() before it finds that the file is no directory. Unlike access(),
 * these include sticky directories and immutable files. */
int es_archive_check_removable(esdb_archive *a, const char *key, struct esdb_error *err) {
    const char *name;
    assert(!a->command);
    int rc = check_key(a, key, err);
    if (rc < 0)
        return rc;
    int folder = open_key_folder(a, key, false, &name);
    rc = folder < 0 ? folder : es_rmdirat(folder, name);
    es_close(&folder);
    return rc == -EACCES || rc == -EPERM || rc == -EROFS ? fail_here(a, key, rc, err) : 0;
}

int es_archive_remove(esdb_archive *a, const char *key, struct esdb_error *err) {
    int rc = remove_file(a, key, err);
    if (rc == 0 && !a->target && !a->own)
        es_archive_index_remove(a, key);
    return rc;
}

/* ---- lists ---- */

struct walk {
    esdb_archive *a;
    int (*fn)(void *context, const char *key);
    void *context;
    char path[FMT_ARCHIVE_KEY_ROOM + 256];
};

/* Cuts off the hyphen and the random digits at the end of a name. Releases up to 1.0 did not write them. */
static struct esdb_text without_writer(struct esdb_text name) {
    if (name.len <= WRITER_DIGITS)
        return name;
    const char *digits = name.at + name.len - WRITER_DIGITS;
    if (digits[-1] == '-' && strspn(digits, "0123456789abcdef") == WRITER_DIGITS)
        name.len -= 1 + WRITER_DIGITS;
    return name;
}

/* A writer removes abandoned files, because they may contain erased events. */
static void remove_if_temporary(const struct walk *w, const char *name) {
    if (!w->a->writable || !fmt_text_is(without_writer(fmt_text(name)), TEMPORARY))
        return;
    int folder = es_opendirat(w->a->dir, w->path);
    if (folder >= 0 && es_unlinkat(folder, name) == 0)
        (void)es_fsync(folder);
    es_close(&folder);
}

static int on_file(void *context, const char *name) {
    struct walk *w = context;
    if (name[0] == '.') {
        remove_if_temporary(w, name);
        return 0;
    }
    char key[sizeof w->path + 256];
    const size_t path_len = strlen(w->path), name_size = strlen(name) + 1;
    if (path_len + 1 + name_size > sizeof key)
        return 0;
    memcpy(key, w->path, path_len);
    key[path_len] = '/';
    memcpy(key + path_len + 1, name, name_size);
    return w->fn(w->context, key);
}

/* Visits a folder with archives or, if its name ends with '~', one with further folders. */
static int on_folder(void *context, const char *name) {
    struct walk *w = context;
    size_t was = strlen(w->path), len = strlen(name);
    if (was + len + 2 > sizeof w->path || name[0] == '.' || len == 0 || strcmp(name, LOST_AND_FOUND) == 0 ||
        (w->a->listed && strcmp(name, w->a->listed) != 0))
        return 0;
    snprintf(w->path + was, sizeof w->path - was, "%s%s", was ? "/" : "", name);
    int rc = es_list_all(w->a->dir, w->path, name[len - 1] == '~' ? on_folder : on_file, w);
    w->path[was] = '\0';
    return rc == -ENOTDIR || rc == -ENOENT ? 0 : rc; /* not a folder, or removed meanwhile */
}

/* A reader must not take a place for empty if the store has archived to it and it is gone. A writer may be about to
 * create it. Only our own helper can be asked. */
static int check_empty_place(esdb_archive *a, struct esdb_error *err) {
    char helper[PATH_MAX];
    if (a->target || a->writable || !is_own_helper(a, helper) || !es_archive_is_noted(a))
        return 0;
    return run(a, "probe", NULL, -1, -1, -1, err);
}

/* Removes an interrupted upload, which may contain events that are erased later. A command has no lock, so the uploads of
 * other stores are left alone. If another process of this store is still uploading, it fails and removes no event. */
static int remove_if_part(esdb_archive *a, const char *name, struct esdb_error *err) {
    struct es_archive_entry e;
    struct esdb_error why = {0};
    const size_t len = strlen(name);
    if (!a->writable || a->target || len <= FMT_LEN(PART) || strcmp(name + len - FMT_LEN(PART), PART) != 0)
        return 0;
    const struct esdb_text key = without_writer((struct esdb_text){name, len - FMT_LEN(PART)});
    if (!fmt_archive_key_parse(key, e.stream, &e.stream_len, &e.from, &e.to) ||
        es_archive_never_had(a->db, ES_ARCHIVE_STREAM(&e)))
        return 0;
    const int rc = run(a, "delete", name, -1, -1, -1, &why);
    return rc == ESDB_ENOTFOUND ? 0 : es_pass_on(err, rc, &why);
}

static int list_command(struct walk *w, struct esdb_error *err) {
    struct stat st = {0};
    int fd, rc = run_into_scratch(w->a, "list", w->a->listed, &fd, err);
    if (rc < 0)
        return rc;
    rc = es_fstat(fd, &st);
    char *text = rc == 0 && (uint64_t)st.st_size < LIST_MAX ? malloc((size_t)st.st_size + 1) : NULL;
    ssize_t len = text ? es_pread(fd, text, (size_t)st.st_size, 0) : -ENOMEM;
    es_close(&fd);
    if (len < 0) {
        free(text);
        return es_fail(err, (int)len, "%s: its list", w->a->where);
    }
    text[len] = '\0';
    for (char *at = text, *end; rc == 0 && (end = memchr(at, '\n', (size_t)(text + len - at))); at = end + 1) {
        *end = '\0';
        rc = remove_if_part(w->a, at, err);
        if (rc == 0)
            rc = w->fn(w->context, at);
    }
    free(text);
    if (len == 0)
        return check_empty_place(w->a, err);
    return rc < 0 ? es_fail(err, rc, "%s", w->a->where) : 0;
}

static int report_listing(const esdb_archive *a, int rc, struct esdb_error *err) {
    if (rc == -ELOOP)
        return es_fail(err, ESDB_EDENIED, "%s: contains a symbolic link in place of a stream's directory", a->where);
    return rc < 0 ? es_fail(err, rc, "%s", a->where) : 0;
}

int es_archive_keys(esdb_archive *a, int (*fn)(void *context, const char *key), void *context, struct esdb_error *err) {
    struct walk w = {.a = a, .fn = fn, .context = context};
    if (a->command)
        return list_command(&w, err);
    return report_listing(a, a->dir < 0 ? 0 : es_list_dir(a->dir, ".", on_folder, &w), err);
}

/* Where case is ignored, only the list of all folders shows whether this one is the stream's own, or that of a similar name. */
static bool has_unambiguous_folder(const esdb_archive *a, struct esdb_text stream) {
    char other_case[FMT_ARCHIVE_KEY_ROOM];
    struct stat st;
    bool has_letter = false;
    if (stream.len == 0 || stream.len > FMT_STREAM_NAME_MAX)
        return false;
    fmt_archive_folder(stream, other_case);
    for (char *c = other_case; *c; c++)
        if ((*c >= 'a' && *c <= 'z') || (*c >= 'A' && *c <= 'Z')) {
            *c ^= 'a' - 'A';
            has_letter = true;
        }
    return !has_letter || es_fstatat(a->dir, other_case, &st) == -ENOENT;
}

int es_archive_keys_of(esdb_archive *a, const struct esdb_text *streams, size_t count,
                       int (*fn)(void *context, const char *key), void *context, struct esdb_error *err) {
    struct walk w = {.a = a, .fn = fn, .context = context};
    bool needs_all = a->command || a->writable || a->dir < 0;
    for (size_t i = 0; !needs_all && i < count; i++)
        needs_all = !has_unambiguous_folder(a, streams[i]);
    if (needs_all)
        return es_archive_keys(a, fn, context, err);

    for (size_t i = 0; i < count; i++) {
        fmt_archive_folder(streams[i], w.path);
        const int rc = es_list_all(a->dir, w.path, on_file, &w);
        if (rc != 0 && rc != -ENOTDIR && rc != -ENOENT)
            return report_listing(a, rc, err);
    }
    return 0;
}
