/* repair.c: esdb_rebuild and esdb_repair. FORMAT.md section 11. */
#include <errno.h>
#include <stdlib.h>

#include "libcore/append/remote_healing.h"
#include "libcore/append/roll.h"
#include "libcore/files/active_segment.h"
#include "libcore/files/file_names.h"
#include "libcore/files/header_repair.h"
#include "libcore/index/directory.h"
#include "libcore/index/live.h"
#include "libcore/index/segment_view.h"
#include "libcore/log/live_handle.h"
#include "libcore/log/lock.h"
#include "libcore/log/recover.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"

/* ---- derived files ---- */

static int remove_file(int dir, const char *name) {
    int rc = es_unlinkat(dir, name);
    return rc == -ENOENT ? 0 : rc;
}

static int remove_index(void *context, const char *name) {
    return es_is_index_file(name) ? remove_file(*(const int *)context, name) : 0;
}

static int remove_table(void *context, const char *name) {
    return es_is_table_file(name) ? remove_file(*(const int *)context, name) : 0;
}

/* Removes all derived files and builds them again. Append and compaction lock held. */
static int rebuild_all(esdb *db, struct esdb_error *err) {
    assert(db->holds_append);
    uint64_t *names;
    size_t count;
    int rc = es_list_dir(db->dir, "log", remove_index, &db->log);
    if (rc == 0)
        rc = es_list_dir(db->dir, "tables", remove_table, &db->tables);
    if (rc < 0)
        return es_fail(err, rc, "%s: removing derived files", db->path);
    es_live_close(db);
    es_segments_close(db); /* their indexes are gone */
    es_head_invalidate(db);
    rc = es_rebuild(db, err);
    if (rc == 0)
        rc = es_segment_list(db, &names, &count, err);
    if (rc < 0)
        return rc;
    for (size_t i = 0; rc == 0 && i + 1 < count; i++)
        rc = es_seal(db, names[i], err);
    if (rc == 0 && count)
        es_directory_tidy(db, names[count - 1]);
    free(names);
    if (rc == 0) {
        struct es_tail tail;
        rc = es_tail_load(db, &tail, err);
        if (rc == 0)
            rc = es_live_prepare(db, &tail, 0, 0, true, err);
    }
    return rc;
}

int esdb_rebuild(esdb *db, struct esdb_error *err) {
    if (!(db->flags & ESDB_APPEND))
        return es_fail(err, ESDB_EUSAGE, "%s: was not opened for appending", db->path);
    es_directory_close(db->directory);
    db->directory = NULL;
    int rc = es_lock_append(db, err);
    if (rc < 0)
        return rc;
    rc = es_check_poison(db, err);
    if (rc == 0 && es_try_lock(db->lock, ES_LOCK_COMPACTION) < 0)
        rc = es_fail(err, ESDB_EUNAVAILABLE, "%s: another process is rebuilding or compacting", db->path);
    if (rc == 0) {
        rc = rebuild_all(db, err);
        es_unlock(db->lock, ES_LOCK_COMPACTION);
    }
    es_unlock_append(db);
    return rc;
}

/* ---- poison ---- */

/* Drops the log from the page cache, so that it is read from the disk. */
static int forget_cache(esdb *db, struct esdb_error *err) {
    uint64_t newest;
    int rc = es_segment_newest(db, &newest, err);
    if (rc < 0 || newest == 0)
        return rc;
    es_segments_close(db); /* mapped pages would stay in the cache */
    rc = es_active_open(db, newest, err);
    if (rc == 0)
        es_drop_cache(db->active.fd);
    return rc;
}

/* Repairs the log and removes the poison file. Append and sync lock held. */
static int repair_locked(esdb *db, struct esdb_error *err) {
    assert(db->holds_append && db->holds_sync);
    struct es_repair repair = {es_head_valid(db)};
    int rc = es_repair_headers(db, err);
    if (rc == 0)
        rc = forget_cache(db, err);
    if (rc < 0)
        return rc;
    es_head_invalidate(db);
    rc = es_renew(db, &repair, err);
    if (rc < 0)
        return rc;
    rc = es_unlinkat(db->dir, "poison");
    if (rc == 0)
        rc = es_fsync(db->dir);
    if (rc < 0 && rc != -ENOENT)
        return es_fail(err, rc, "%s/poison", db->path);
    es_word_set(&db->head->poisoned, 0);
    return 0;
}

int esdb_repair(const char *path, struct esdb_error *err) {
    esdb *db;
    int rc = esdb_open(path, ESDB_APPEND, &db, err);
    if (rc < 0)
        return rc;
    rc = es_ask_daemon_to_heal(db, err);
    if (rc == ESDB_END && (rc = es_lock_append(db, err)) == 0) {
        rc = es_lock_sync(db, err);
        if (rc == 0) {
            rc = repair_locked(db, err);
            es_unlock_sync(db);
        }
        es_unlock_append(db);
    }
    esdb_close(db);
    return rc;
}
