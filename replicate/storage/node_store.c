#include "replicate/storage/node_store.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "format/head.h"
#include "libcore/base/error.h"
#include "libcore/files/settings.h"
#include "libcore/os/calls.h"
#include "libcore/replica/replica.h"
#include "libcore/store/store.h"

int rd_store_look_at(const char *path, enum rd_store_state *out, uint64_t *incarnation, struct esdb_error *err) {
    struct es_settings s = {0};
    struct stat st;
    int dir = es_open_directory(path);
    *incarnation = 0;
    if (dir == -ENOENT) {
        *out = RD_STORE_NONE;
        return 0;
    }
    if (dir < 0)
        return es_fail(err, dir, "%s", path);
    int rc = es_fstatat(dir, "store.yaml", &st);
    *out = RD_STORE_NONE;
    if (rc == 0 && (rc = es_settings_load(dir, path, &s, err)) == 0)
        *out = s.replicated ? RD_STORE_REPLICATED : RD_STORE_STANDALONE;
    else if (rc == -ENOENT && es_log_holds_frames(dir) == 1)
        rc = es_fail(err, ESDB_ECORRUPT,
                     "%s: store.yaml is missing; if the other nodes are intact, copy it from one of them", path);
    else if (rc == -ENOENT)
        rc = 0;
    *incarnation = s.incarnation;
    es_close(&dir);
    return rc;
}

static int draw(uint64_t max, uint64_t *out, struct esdb_error *err) {
    int rc = es_random(out, sizeof *out);
    *out = 1 + *out % max;
    return rc < 0 ? es_fail(err, rc, "random numbers") : 0;
}

/* Checks that it is the configured store and not in use. It may be damaged otherwise. */
static int check_aside(int dir, const char *path, const unsigned char store_id[16], struct esdb_error *err) {
    struct es_settings s;
    struct stat st;
    bool identified = es_fstatat(dir, "store.yaml", &st) != -ENOENT;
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

/* Creates an empty directory in place of one with this owner and mode, so that access to the next store is the same. */
static int make_place(const char *path, const struct stat *was) {
    int rc = es_mkdir(path, 0700), dir = rc < 0 ? rc : es_open_directory(path);
    rc = dir;
    if (dir >= 0)
        rc = es_uid() == 0 ? es_set_owner(dir, was->st_uid, was->st_gid) : 0;
    if (rc == 0)
        rc = es_set_mode(dir, was->st_mode & 07777);
    es_close(&dir);
    return rc;
}

int rd_store_set_aside(const char *path, const unsigned char store_id[16], char *out, size_t room,
                       struct esdb_error *err) {
    struct stat st, was;
    char parent[4096], own[4096];
    int dir = es_open_directory(path), up = -1;
    out[0] = '\0';
    if (dir == -ENOENT)
        return 0;
    if (dir < 0)
        return es_fail(err, dir, "%s", path);
    bool nothing = es_fstatat(dir, "store.yaml", &st) == -ENOENT && es_log_holds_frames(dir) != 1;
    int rc = nothing ? 1 : check_aside(dir, path, store_id, err);
    if (rc == 0 && (rc = es_fstat(dir, &was)) < 0)
        es_fail(err, rc, "%s", path);
    es_close(&dir);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    size_t len = strlen(path);
    while (len > 1 && path[len - 1] == '/')
        len--;
    int n = snprintf(own, sizeof own, "%.*s", (int)len, path);
    int m = snprintf(out, room, "%s.damaged-%llu", own, (unsigned long long)(es_clock_us() / 1000000));
    if (n < 0 || (size_t)n >= sizeof own || m < 0 || (size_t)m >= room)
        return es_fail(err, -ENAMETOOLONG, "%s", path);
    const char *slash = strrchr(own, '/');
    snprintf(parent, sizeof parent, "%.*s", slash ? (int)(slash - own) + 1 : 1, slash ? own : ".");
    rc = es_renameat(AT_FDCWD, own, out);
    if (rc == 0)
        rc = make_place(own, &was);
    up = rc == 0 ? es_open_directory(parent) : -1;
    if (up >= 0)
        rc = es_fsync(up);
    es_close(&up);
    return rc < 0 ? es_fail(err, rc, "%s: renaming it to %s", own, out) : 0;
}

int rd_store_new_incarnation(uint64_t *out, struct esdb_error *err) {
    return draw(FMT_WORD_MAX, out, err);
}

int rd_store_convert(const char *path, uint64_t incarnation, struct esdb_error *err) {
    struct es_raft_state state = {0};
    int rc = draw(INT64_MAX, &state.node, err);
    if (rc == 0 && incarnation == 0)
        rc = rd_store_new_incarnation(&incarnation, err);
    return rc == 0 ? es_replica_convert(path, incarnation, &state, err) : rc;
}

int rd_store_create(const char *path, const unsigned char store_id[16], uint64_t incarnation, struct esdb_error *err) {
    struct esdb_settings s = {0};
    struct es_raft_state state = {0};
    memcpy(s.store_id, store_id, sizeof s.store_id);
    int rc = draw(INT64_MAX, &state.node, err);
    return rc == 0 ? es_create(path, &s, incarnation, &state, err) : rc;
}

int rd_store_prepare(const char *path, struct esdb_error *err) {
    char raft[4096];
    struct stat st;
    snprintf(raft, sizeof raft, "%s/raft", path);
    int rc = es_mkdir(path, 0777), dir = rc < 0 && rc != -EEXIST ? rc : es_open_directory(path);
    rc = dir < 0 ? dir : es_fstat(dir, &st);
    es_close(&dir);
    if (rc == 0)
        rc = make_place(raft, &st);
    return rc < 0 && rc != -EEXIST ? es_fail(err, rc, "%s", path) : 0;
}

static int any_entry(void *context, const char *name) {
    (void)context;
    (void)name;
    return 1;
}

bool rd_store_has(const char *old, const char *name) {
    int dir = es_open_directory(old), rc = dir < 0 ? dir : es_list_dir(dir, name, any_entry, NULL);
    es_close(&dir);
    return rc == 1;
}

int rd_store_move_archives(const char *old, const char *path) {
    char from[4096 + 64], to[4096 + 64];
    snprintf(from, sizeof from, "%s/archive", old);
    snprintf(to, sizeof to, "%s/archive", path);
    int rc = es_renameat(AT_FDCWD, from, to), dir = rc < 0 ? rc : es_open_directory(path);
    rc = dir < 0 ? dir : es_fsync(dir);
    es_close(&dir);
    return rc;
}
