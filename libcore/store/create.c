/* create.c: creates a store. store.yaml is written last, after everything else. FORMAT.md section 10. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "format/limits.h"
#include "format/request_page.h"
#include "libcore/files/active_segment.h"
#include "libcore/files/raft_state.h"
#include "libcore/files/settings.h"
#include "libcore/log/lock.h"
#include "libcore/os/calls.h"
#include "libcore/os/owner.h"
#include "libcore/os/replace.h"
#include "libcore/store/store.h"

int es_check_settings(const struct esdb_settings *s, struct esdb_error *err) {
    if (s->segment_size != 0 && (s->segment_size < FMT_SEGMENT_SIZE_MIN || s->segment_size > FMT_SEGMENT_SIZE_MAX))
        return es_fail(err, ESDB_EUSAGE, "segment size must be between %u and %u bytes", FMT_SEGMENT_SIZE_MIN,
                       FMT_SEGMENT_SIZE_MAX);
    return 0;
}

static int choose_settings(const struct esdb_settings *wanted, struct es_settings *out, struct esdb_error *err) {
    static const unsigned char none[16];
    struct es_settings s = {.user = *wanted, .version = FMT_VERSION, .created_us = es_clock_us()};
    if (s.user.segment_size == 0)
        s.user.segment_size = FMT_SEGMENT_SIZE_DEFAULT;
    int rc = es_random(&s.incarnation, sizeof s.incarnation);
    if (rc == 0 && memcmp(s.user.store_id, none, sizeof none) == 0) {
        rc = es_random(s.user.store_id, sizeof s.user.store_id);
        s.user.store_id[6] = (unsigned char)((s.user.store_id[6] & 0x0f) | 0x40); /* RFC 9562: version 4 */
        s.user.store_id[8] = (unsigned char)((s.user.store_id[8] & 0x3f) | 0x80);
    }
    if (rc < 0)
        return es_fail(err, rc, "random numbers");
    s.incarnation = 1 + s.incarnation % FMT_WORD_MAX;
    *out = s;
    return 0;
}

static int refuse_foreign(void *context, const char *name) {
    (void)context;
    static const char *const ours[] = {"store.yaml",          "log",  "tables",    "lock", "head", FMT_REQUESTS_FILE,
                                       FMT_OLD_REQUESTS_FILE, "raft", "lost+found"};
    for (size_t i = 0; i < sizeof ours / sizeof *ours; i++)
        if (strcmp(name, ours[i]) == 0)
            return 0;
    return 1;
}

/* Removes the first segment of a creator that died before the store had an identity. */
static int clear_log(const esdb *db, struct esdb_error *err) {
    char name[ES_NAME_SIZE];
    int rc = es_log_holds_frames(db->dir);
    if (rc == 1)
        return es_fail_lost_settings(db->path, err);
    es_segment_name(1, ES_NAME_LOG, name);
    rc = rc < 0 ? rc : es_unlinkat(db->log, name);
    return rc == -ENOENT ? 0 : rc;
}

/* Creates all files, store.yaml last; append lock held, no store.yaml yet. Uses what a dead creator left. */
static int create_files(esdb *db, struct es_raft_state *state, struct esdb_error *err) {
    assert(db->holds_append);
    int rc = es_make_folder(db, "log", &db->log);
    if (rc == 0)
        rc = es_make_folder(db, "tables", &db->tables);
    if (rc == 0)
        rc = clear_log(db, err);
    if (rc == 0) {
        struct fmt_segment first = {.version = FMT_VERSION,
                                    .features_optional = db->settings.features_optional,
                                    .first_index = 1,
                                    .created_us = db->settings.created_us};
        memcpy(first.store_id, db->settings.user.store_id, sizeof first.store_id);
        rc = es_segment_create(db, &first, err);
    }
    if (rc == 0 && state)
        rc = es_raft_state_create(db, state, err);
    return rc < 0 ? es_fail(err, rc, "%s", db->path) : es_settings_create(db, err);
}

/* Removes the files of a failed creation, unless the store exists all the same. Append lock held. */
static void take_back(esdb *db) {
    assert(db->holds_append);
    char name[ES_NAME_SIZE];
    struct stat st;
    if (es_fstatat(db->dir, "store.yaml", &st) == 0)
        return;
    es_segment_name(1, ES_NAME_LOG, name);
    if (db->log >= 0)
        (void)es_unlinkat(db->log, name);
    (void)es_rmdirat(db->dir, "log");
    (void)es_rmdirat(db->dir, "tables");
    (void)es_unlinkat(db->dir, "raft/state");
    (void)es_rmdirat(db->dir, "raft");
    (void)es_unlinkat(db->dir, "lock");
}

static int create_in(esdb *db, bool made, struct es_raft_state *state, struct esdb_error *err) {
    struct stat st;
    if (es_fstatat(db->dir, "store.yaml", &st) == 0)
        return es_fail(err, -EEXIST, "%s: is already an esdb store", db->path);
    int rc = es_list_dir(db->dir, ".", refuse_foreign, NULL);
    if (rc == 1)
        return es_fail(err, -EEXIST, "%s: the directory is not empty", db->path);
    if (rc < 0)
        return es_fail(err, rc, "%s", db->path);
    if (db->settings.user.shared_group && (rc = es_set_directory_mode(db->dir, 02770)) < 0)
        return es_fail(err, rc, "%s: setting group permissions", db->path);
    rc = es_learn_owner(db, err);
    if (rc == 0)
        rc = es_open_lock(db, err);
    if (rc == 0)
        rc = es_lock_bare(db, err);
    if (rc < 0)
        return rc;
    if (es_fstatat(db->dir, "store.yaml", &st) == 0)
        rc = es_fail(err, -EEXIST, "%s: is already an esdb store", db->path);
    else
        rc = create_files(db, state, err);
    if (made && rc < 0 && rc != -EEXIST)
        take_back(db);
    es_unlock_bare(db);
    if (rc < 0)
        return rc;
    rc = es_sync_parent(db->path);
    if (rc == 0 || rc == -EACCES) /* a parent directory that we may not read is not ours to sync */
        return 0;
    return es_fail(err, rc, "%s: syncing the parent directory", db->path);
}

int es_create(const char *path, const struct esdb_settings *settings, uint64_t incarnation, struct es_raft_state *state,
              struct esdb_error *err) {
    int rc = es_check_settings(settings, err);
    if (rc < 0)
        return rc;
    esdb *db = es_new_handle(path, ESDB_APPEND);
    if (!db)
        return es_fail(err, -ENOMEM, "%s", path);
    rc = choose_settings(settings, &db->settings, err);
    db->settings.features_optional = ES_OPTION_UPGRADED;
    if (state) {
        db->settings.replicated = true;
        db->settings.incarnation = incarnation;
    }
    int made = rc == 0 ? es_mkdir(path, 0770) : -EEXIST;
    if (made < 0 && made != -EEXIST)
        rc = es_fail(err, made, "%s", path);
    if (rc == 0)
        rc = es_open_store_directory(db, err);
    if (rc == 0)
        rc = create_in(db, made == 0, state, err);
    esdb_close(db);
    if (made == 0 && rc < 0)
        (void)es_rmdirat(AT_FDCWD, path); /* if it is empty */
    return rc;
}

int esdb_create(const char *path, const struct esdb_settings *settings, struct esdb_error *err) {
    return es_create(path, settings, 0, NULL, err);
}
