#include "replicate/storage/node_store.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "format/head.h"
#include "libcore/base/error.h"
#include "libcore/files/settings.h"
#include "libcore/os/calls.h"
#include "libcore/os/owner.h"
#include "libcore/replica/replica.h"
#include "libcore/store/store.h"

/* For a path that does not exist: fails if its last existing component is a symbolic link that leads nowhere. */
static int check_links(const char *path, struct esdb_error *err) {
    char link[PATH_MAX], target[PATH_MAX];
    snprintf(link, sizeof link, "%s", path);
    while (access(link, F_OK) < 0 && errno == ENOENT) {
        ssize_t n = readlink(link, target, sizeof target);
        if (n > 0)
            return es_fail(err, -ENOENT, "%s: the target of this symbolic link is missing (is its disk mounted?): %.*s",
                           link, (int)n, target);
        char *slash = strrchr(link, '/');
        if (!slash)
            break;
        *slash = '\0';
    }
    return 0;
}

int rd_store_check_place(const char *path, struct esdb_error *err) {
    struct stat st;
    int dir = es_open_directory(path), rc = dir < 0 ? dir : es_fstat(dir, &st);
    es_close(&dir);
    if (rc == -ENOENT)
        return check_links(path, err);
    if (rc < 0)
        return es_fail(err, rc, "%s", path);
    return st.st_mode & S_IWOTH ? es_fail(err, ESDB_EDENIED, "%s: is world-writable: refused (chmod o-w)", path) : 0;
}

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

int rd_make_directory_like(const char *path, const struct stat *was) {
    mode_t mode = was->st_mode & 07777;
    int rc = es_mkdir(path, 0700), dir = rc < 0 ? rc : es_open_directory(path);
    rc = dir;
    if (dir >= 0)
        rc = es_uid() == 0 ? es_hand_over(dir, was, &mode) : 0;
    if (rc == 0)
        rc = es_set_directory_mode(dir, mode);
    es_close(&dir);
    return rc;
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

int rd_store_create(const char *path, const unsigned char store_id[16], uint64_t incarnation, uint64_t segment_size,
                    struct esdb_error *err) {
    struct esdb_settings s = {.segment_size = segment_size};
    struct es_raft_state state = {0};
    memcpy(s.store_id, store_id, sizeof s.store_id);
    int rc = draw(INT64_MAX, &state.node, err);
    if (rc == 0 && incarnation == 0)
        rc = rd_store_new_incarnation(&incarnation, err);
    return rc == 0 ? es_create(path, &s, incarnation, &state, err) : rc;
}

int rd_store_prepare(const char *path, struct esdb_error *err) {
    char raft[4096];
    struct stat st;
    snprintf(raft, sizeof raft, "%s/raft", path);
    int rc = es_mkdir(path, 0770), dir = rc < 0 && rc != -EEXIST ? rc : es_open_directory(path);
    rc = dir < 0 ? dir : es_fstat(dir, &st);
    es_close(&dir);
    if (rc == 0)
        rc = rd_make_directory_like(raft, &st);
    return rc < 0 && rc != -EEXIST ? es_fail(err, rc, "%s", path) : 0;
}
