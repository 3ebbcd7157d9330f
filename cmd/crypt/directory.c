/* directory.c: the files of a key directory.
 *
 *   .lock                 an empty file, whose lock also reaches the writers on other hosts
 *   live/root-1           the naming key, the old master key during a rotation, and the name of the counter
 *   live/HASH             the key of a subject
 *   destroyed/HASH        its tombstone, an empty file
 *   destroyed/counter-*   grows with each destruction, which tells running filters to read their keys again
 *
 * A file in live/ is a nonce, the content encrypted with the master key, and a tag that also covers the file's name.
 * It is replaced by a rename, so readers need no lock.
 *
 * A rotation first rewrites the root with the new master key, and keeps the old one inside it. From then on the new key
 * opens every file, whether it was rewritten yet or not, so a rotation can be interrupted and repeated. */
#include "cmd/crypt/directory.h"

#include <assert.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

#include "format/text/hex.h"
#include "libcore/files/lock_file.h"
#include "libcore/os/calls.h"
#include "libcore/os/owner.h"
#include "libcore/os/replace.h"

#define ROOT "root-1" /* another format would have another name */
#define TEMPORARY "new"
#define LOCK ".lock"
#define LOCK_POLL_MS 5
#define FILE_ROOM 512u

static struct {
    const char *path;
    int live, destroyed, lock;
    struct es_lock_file lock_file;
    unsigned char master[CRYPT_KEY_SIZE];
    struct {
        unsigned char naming_key[CRYPT_KEY_SIZE];
        unsigned char old_master[CRYPT_KEY_SIZE]; /* zeros, except during a rotation */
        char counter[32];                         /* its random name ties the tombstones to these keys */
    } root;
    struct stat root_seen, destroyed_seen, counter_seen;
    uint64_t generation;
    bool needs_sync;
} dir = {.live = -1, .destroyed = -1, .lock = -1};
static_assert(sizeof dir.root == 96, "as in esdb-crypt(1)");

__attribute__((noreturn)) static void fail(int status, const char *path, const char *why) {
    cmd_message("%s: %s", path, why);
    exit(cmd_finish(status));
}

static int must(int rc, const char *path) {
    if (rc < 0)
        fail(esdb_exit_status(rc), path, strerror(-rc));
    return rc;
}

/* The same as must(), for a function that returns -1 and sets errno. */
static int must_errno(int result, const char *path) {
    return must(result < 0 ? -errno : result, path);
}

/* The result is valid until the next call. */
static const char *path_of(const char *folder, const char *name) {
    static char path[PATH_MAX];
    if (snprintf(path, sizeof path, "%s/%s/%s", dir.path, folder, name) >= PATH_MAX)
        must(-ENAMETOOLONG, dir.path);
    return path;
}

/* ---- master keys ---- */

/* A file that does not exist yet is judged by its folder. */
static bool is_in_key_directory(const char *path) {
    char keys[PATH_MAX], real[PATH_MAX];
    if (!realpath(dir.path, keys))
        return false;
    if (!realpath(path, real)) {
        char copy[PATH_MAX];
        snprintf(copy, sizeof copy, "%s", path);
        if (!realpath(dirname(copy), real))
            return false;
    }
    const size_t len = strlen(keys);
    return strncmp(real, keys, len) == 0 && (real[len] == '/' || real[len] == '\0');
}

static void check_master_path(const char *path) {
    bool looks_like_key = strspn(path, "0123456789abcdefABCDEF") >= 2 * CRYPT_KEY_SIZE;
    if (strcmp(path, "-") == 0 || looks_like_key)
        fail(ES_EXIT_USAGE, "master key", "give the name of its file, not - or the key itself");
    if (is_in_key_directory(path))
        fail(ES_EXIT_USAGE, path, "the master key must be outside the key directory");
}

static void read_master(const char *path, unsigned char key[CRYPT_KEY_SIZE]) {
    char text[2 * CRYPT_KEY_SIZE + 4] = "";
    struct stat st;
    check_master_path(path);
    FILE *file = fopen(path, "re"); /* it may be a pipe from a password manager */
    if (!file)
        fail(errno == ENOENT ? ES_EXIT_USAGE : esdb_exit_status(-errno), path, strerror(errno));
    must(es_fstat(fileno(file), &st), path);
    const mode_t forbidden = st.st_uid == 0 ? 037 : 077; /* root may let a group read it */
    if (st.st_mode & forbidden)
        fail(ES_EXIT_DENIED, path, "other users can access this key file; use chmod 600");
    size_t len = fread(text, 1, sizeof text - 1, file);
    fclose(file);
    if (len > 0 && text[len - 1] == '\n')
        len--;
    if (len > 0 && text[len - 1] == '\r')
        len--;
    bool is_parsed = len == 2 * CRYPT_KEY_SIZE && fmt_hex_parse(text, CRYPT_KEY_SIZE, key);
    if (!is_parsed || sodium_is_zero(key, CRYPT_KEY_SIZE)) /* in the root, zeros stand for no key */
        fail(ES_EXIT_USAGE, path, "not a master key, which is 64 random hexadecimal digits");
}

/* Creates the file unless it exists. An interrupted run may have left it empty, or not synced. */
static void provide_master(const char *path) {
    struct stat st;
    check_master_path(path);
    bool exists = stat(path, &st) == 0;
    if (exists && !S_ISREG(st.st_mode))
        return;
    bool is_new = !exists || st.st_size == 0;
    int flags = is_new ? O_WRONLY | O_CREAT | O_APPEND : O_RDONLY;
    int fd = must_errno(open(path, flags, 0600), path);
    if (is_new) {
        unsigned char key[CRYPT_KEY_SIZE];
        char text[2 * sizeof key + 1];
        randombytes_buf(key, sizeof key);
        fmt_hex_print(key, sizeof key, text);
        text[sizeof text - 1] = '\n';
        must(es_set_mode(fd, 0600), path);
        must(es_pwrite(fd, text, sizeof text, 0), path);
    }
    must(es_fsync(fd), path);
    must(es_sync_parent(path), path);
    es_close(&fd);
}

/* ---- files ---- */

/* The file takes after its folder, so that what root writes stays usable for the application. */
static int create_file(int folder, const char *name) {
    struct stat st;
    assert(dir.lock >= 0);
    const char *path = path_of(folder == dir.live ? "live" : "destroyed", name);
    must(es_fstat(folder, &st), path);
    int fd = must(es_openat(folder, name, O_WRONLY | O_CREAT | O_EXCL, 0600), path);
    mode_t mode = st.st_mode & 0660;
    if (es_uid() == 0)
        must(es_hand_over(fd, &st, &mode), path);
    must(es_set_mode(fd, mode), path);
    return fd;
}

static void remove_file(const char *name) {
    assert(dir.lock >= 0);
    int rc = es_unlinkat(dir.live, name);
    if (rc != -ENOENT)
        must(rc, path_of("live", name));
}

static bool is_rotating(void) {
    return !sodium_is_zero(dir.root.old_master, CRYPT_KEY_SIZE);
}

static bool unwrap(const unsigned char *file, const char *name, const unsigned char *key, void *out, size_t size) {
    const unsigned char *nonce = file;
    const unsigned char *encrypted = file + CRYPT_NONCE_SIZE;
    int rc = crypto_aead_xchacha20poly1305_ietf_decrypt(out, NULL, NULL, encrypted, size + CRYPT_TAG_SIZE,
                                                        (const void *)name, strlen(name), nonce, key);
    return rc == 0;
}

int cmd_crypt_read(const char *name, void *out, size_t size) {
    unsigned char file[FILE_ROOM];
    const size_t expected_len = CRYPT_NONCE_SIZE + size + CRYPT_TAG_SIZE;
    assert(expected_len < sizeof file); /* so that a longer file is noticed */
    int fd = es_openat(dir.live, name, O_RDONLY, 0);
    if (fd == -ENOENT)
        return ESDB_ENOTFOUND;
    const char *path = path_of("live", name);
    must(fd, path);
    int len = must((int)es_pread(fd, file, sizeof file, 0), path);
    es_close(&fd);
    dir.needs_sync = true;

    if ((size_t)len != expected_len)
        return ESDB_ECORRUPT;
    if (unwrap(file, name, dir.master, out, size))
        return 0;
    if (is_rotating() && unwrap(file, name, dir.root.old_master, out, size))
        return 0;
    return ESDB_ECORRUPT;
}

void cmd_crypt_write(const char *name, const void *plain, size_t size) {
    unsigned char file[FILE_ROOM];
    size_t len = CRYPT_NONCE_SIZE + size + CRYPT_TAG_SIZE;
    assert(len < sizeof file);
    assert(!sodium_is_zero(dir.master, CRYPT_KEY_SIZE)); /* it comes from read_master() */
    randombytes_buf(file, CRYPT_NONCE_SIZE);
    crypto_aead_xchacha20poly1305_ietf_encrypt(file + CRYPT_NONCE_SIZE, NULL, plain, size, (const void *)name,
                                               strlen(name), NULL, file, dir.master);
    remove_file(TEMPORARY);
    int fd = create_file(dir.live, TEMPORARY);
    int rc = es_pwrite(fd, file, len, 0);
    rc = es_replace(dir.live, fd, TEMPORARY, name, ES_SYNC_CONTENT, rc);
    must(rc, path_of("live", name));
    es_close(&fd);
    dir.needs_sync = true;
}

void cmd_crypt_sync(void) {
    if (dir.needs_sync)
        must(es_fsync(dir.live), path_of("live", ""));
    dir.needs_sync = false;
}

void cmd_crypt_hash(struct esdb_text subject, unsigned char hash[CRYPT_HASH_SIZE]) {
    crypto_generichash(hash, CRYPT_HASH_SIZE, (const void *)subject.at, subject.len, dir.root.naming_key,
                       CRYPT_KEY_SIZE);
}

static int add_name(void *names, const char *name) {
    size_t digits = strspn(name, "0123456789abcdef");
    bool is_hash = digits == 2 * CRYPT_HASH_SIZE && name[digits] == '\0';
    if (!is_hash)
        return 0;
    return es_buffer_add(names, name, CRYPT_NAME_ROOM);
}

void cmd_crypt_names(struct es_buffer *names) {
    cmd_crypt_lock();
    must(es_list_dir(dir.live, ".", add_name, names), dir.path);
    cmd_crypt_unlock();
}

/* ---- tombstones: they and their counter have no data, so a full disk rarely prevents one ---- */

bool cmd_crypt_has_tombstone(const char *name) {
    struct stat st;
    int rc = es_fstatat(dir.destroyed, name, &st);
    if (rc == -ENOENT)
        return false;
    must(rc, path_of("destroyed", name));
    return true;
}

time_t cmd_crypt_tombstone_time(const char *name) {
    struct stat st;
    const char *path = path_of("destroyed", name);
    must_errno(lstat(path, &st), path);
    return st.st_mtime;
}

static void write_tombstone(const char *name) {
    if (!cmd_crypt_has_tombstone(name)) {
        int fd = create_file(dir.destroyed, name);
        must(es_fsync(fd), path_of("destroyed", name));
        es_close(&fd);
    }
    must(es_fsync(dir.destroyed), path_of("destroyed", ""));
}

void cmd_crypt_bury(const char *name) {
    assert(dir.lock >= 0); /* so nobody has changed the counter since it was seen */
    write_tombstone(name);
    const char *counter = path_of("destroyed", dir.root.counter); /* the folder's times are too coarse to rely on */
    must_errno(truncate(counter, dir.counter_seen.st_size + 1), counter);
    remove_file(name);
    remove_file(TEMPORARY); /* an interrupted rotation may have left the key there */
    must(es_fsync(dir.live), path_of("live", ""));
}

/* ---- the whole directory ---- */

static void open_folder(const char *folder, int *fd) {
    es_close(fd);
    const char *path = path_of(folder, "");
    *fd = must(es_open_directory(path), path);
}

static bool read_root(void) {
    open_folder("live", &dir.live);
    sodium_memzero(&dir.root, sizeof dir.root);
    return cmd_crypt_read(ROOT, &dir.root, sizeof dir.root) == 0;
}

/* The first sync makes the rewritten keys durable before the root forgets the old master key. */
static void write_root(void) {
    cmd_crypt_sync();
    cmd_crypt_write(ROOT, &dir.root, sizeof dir.root);
    cmd_crypt_sync();
}

static bool has_changed(const char *path, struct stat *seen, const char *if_missing) {
    struct stat was = *seen;
    int rc = stat(path, seen) < 0 ? -errno : 0;
    if (rc == -ENOENT)
        fail(ES_EXIT_USAGE, dir.path, if_missing);
    must(rc, path);
    return seen->st_ino != was.st_ino || seen->st_size != was.st_size ||
           memcmp(&seen->st_ctim, &was.st_ctim, sizeof was.st_ctim) != 0;
}

uint64_t cmd_crypt_refresh(void) {
    static const char lost[] = "destroyed/ is missing or belongs to other keys; restore its newest copy";
    if (has_changed(path_of("live", ROOT), &dir.root_seen, "not a key directory (esdb-crypt keygen creates one)")) {
        if (!read_root())
            fail(ES_EXIT_DENIED, dir.path,
                 "wrong master key: it may have been rotated, or live/" ROOT " is damaged or older");
        dir.generation++;
    }
    bool has_counted = has_changed(path_of("destroyed", dir.root.counter), &dir.counter_seen, lost);
    bool has_folder_changed = has_changed(path_of("destroyed", ""), &dir.destroyed_seen, lost);
    if (has_counted || has_folder_changed) {
        open_folder("destroyed", &dir.destroyed);
        dir.generation++;
    }
    return dir.generation;
}

static void take_lock(void) {
    assert(dir.lock < 0);
    dir.lock = must(es_open_directory(dir.path), dir.path);
    must_errno(flock(dir.lock, LOCK_EX), dir.path);
    int rc;
    while ((rc = es_lock_file_take(&dir.lock_file, dir.lock, LOCK, dir.path)) == -EAGAIN)
        es_sleep_ms(LOCK_POLL_MS);
    must(rc, path_of(".", LOCK));
    if (dir.live >= 0) /* another host may have created a key that was missing a moment ago */
        es_refresh_directory(dir.live);
}

void cmd_crypt_lock(void) {
    take_lock();
    cmd_crypt_refresh();
}

void cmd_crypt_unlock(void) {
    assert(dir.lock >= 0);
    es_lock_file_unlock(&dir.lock_file);
    es_close(&dir.lock);
}

static void make_folder(const char *path) {
    int rc = es_mkdir(path, 0700);
    if (rc != -EEXIST)
        must(rc, path);
    must(es_sync_parent(path), path);
}

void cmd_crypt_create(const char *path, const char *master_file) {
    static struct es_buffer names;
    dir.path = path;
    make_folder(path);
    take_lock();
    make_folder(path_of("live", ""));
    make_folder(path_of("destroyed", ""));
    open_folder("live", &dir.live);
    open_folder("destroyed", &dir.destroyed);
    must(es_list_dir(dir.live, ".", add_name, &names), path);
    must(es_list_dir(dir.destroyed, ".", add_name, &names), path);
    if (names.len > 0 || access(path_of("live", ROOT), F_OK) == 0)
        fail(ES_EXIT_USAGE, path, "already a key directory; keys are never overwritten");
    provide_master(master_file);
    read_master(master_file, dir.master);
    randombytes_buf(dir.root.naming_key, CRYPT_KEY_SIZE);
    snprintf(dir.root.counter, sizeof dir.root.counter, "counter-%08x%08x", randombytes_random(), randombytes_random());
    write_tombstone(dir.root.counter);
    write_root();
    cmd_crypt_unlock();
}

void cmd_crypt_open(const char *path, const char *master_file) {
    dir.path = path;
    read_master(master_file, dir.master);
    cmd_crypt_refresh();
    if (is_rotating())
        cmd_message("%s: a rotation is unfinished; if it was interrupted, repeat that command", path);
}

void cmd_crypt_begin_rotation(const char *path, const char *old_file, const char *new_file) {
    unsigned char old_key[CRYPT_KEY_SIZE], new_key[CRYPT_KEY_SIZE] = {0};
    struct stat st;
    dir.path = path;
    read_master(old_file, old_key);
    take_lock();
    bool has_key = stat(new_file, &st) == 0 && (st.st_size > 0 || !S_ISREG(st.st_mode));
    if (has_key)
        read_master(new_file, new_key);
    if (sodium_memcmp(old_key, new_key, CRYPT_KEY_SIZE) == 0)
        fail(ES_EXIT_USAGE, new_file, "the new master key is the same as the old one");

    /* If the new key opens the root, an earlier run has handed the directory over already. */
    memcpy(dir.master, new_key, CRYPT_KEY_SIZE);
    bool is_handed_over = has_key && read_root();
    if (!is_handed_over)
        memcpy(dir.master, old_key, CRYPT_KEY_SIZE);
    cmd_crypt_refresh();
    if (is_rotating() && sodium_memcmp(dir.root.old_master, old_key, CRYPT_KEY_SIZE) != 0)
        fail(ES_EXIT_CONFLICT, path, "another rotation is unfinished; repeat that command first");

    provide_master(new_file); /* only now, so that a refusal leaves no file */
    if (!has_key)
        read_master(new_file, new_key);
    memcpy(dir.root.old_master, old_key, CRYPT_KEY_SIZE);
    memcpy(dir.master, new_key, CRYPT_KEY_SIZE);
    write_root();
    cmd_crypt_unlock();
}

void cmd_crypt_end_rotation(void) {
    cmd_crypt_lock();
    sodium_memzero(dir.root.old_master, CRYPT_KEY_SIZE);
    write_root();
    cmd_crypt_unlock();
}
