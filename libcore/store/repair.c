/* repair.c: esdb_rebuild and esdb_repair. FORMAT.md section 11. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/append/remote_healing.h"
#include "libcore/append/roll.h"
#include "libcore/files/active_segment.h"
#include "libcore/files/file_names.h"
#include "libcore/files/header_repair.h"
#include "libcore/index/directory.h"
#include "libcore/index/directory_units.h"
#include "libcore/index/live.h"
#include "libcore/index/replaced_files.h"
#include "libcore/index/segment_view.h"
#include "libcore/index/zone_file.h"
#include "libcore/log/live_handle.h"
#include "libcore/log/lock.h"
#include "libcore/log/recover.h"
#include "libcore/log/segment_chain.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"
#include "libcore/store/store.h"

/* ---- derived files ---- */

static int remove_file(int dir, const char *name) {
    int rc = es_unlinkat(dir, name);
    return rc == -ENOENT ? 0 : rc;
}

struct rebuild {
    esdb *db;
    uint64_t *names; /* owned; the sealed segments, then the active one */
    size_t sealed;
    bool *is_intact; /* owned; for each sealed segment */
};

/* Finds the segments, and which of them are damaged. */
static int examine_log(struct rebuild *r, struct esdb_error *err) {
    size_t count;
    int rc = es_segment_list(r->db, &r->names, &count, err);
    if (rc < 0)
        return rc;
    r->sealed = count > 0 ? count - 1 : 0;
    r->is_intact = calloc(r->sealed + 1, sizeof *r->is_intact);
    if (!r->is_intact)
        return es_fail(err, -ENOMEM, "%s", r->db->path);
    for (size_t i = 0; rc == 0 && i < r->sealed; i++)
        rc = es_check_sealed(r->db, r->names[i], &r->is_intact[i], err);
    return rc;
}

static bool is_sealed_index(const struct rebuild *r, const char *name) {
    char index[ES_NAME_SIZE];
    uint64_t segment;
    if (!es_index_parse(name, &segment))
        return false;
    size_t i = es_segments_before(r->names, r->sealed, segment);
    if (i == r->sealed)
        return false;
    es_segment_name(r->names[i], ES_NAME_INDEX, index);
    return strcmp(name, index) == 0;
}

static bool covers_damage(const struct rebuild *r, const char *table) {
    uint64_t first, last;
    if (!es_table_name_parse(table, &first, &last))
        return false;
    for (size_t i = es_segments_before(r->names, r->sealed, first); i < r->sealed && r->names[i] <= last; i++)
        if (!r->is_intact[i])
            return true;
    return false;
}

static int remove_other_index(void *context, const char *name) {
    const struct rebuild *r = context;
    return es_is_index_file(name) && !is_sealed_index(r, name) ? remove_file(r->db->log, name) : 0;
}

static int remove_table(void *context, const char *name) {
    const struct rebuild *r = context;
    return es_is_table_file(name) && !covers_damage(r, name) ? remove_file(r->db->tables, name) : 0;
}

/* The index of a sealed segment stays until its replacement is complete. */
static int rebuild_indexes(struct rebuild *r, struct esdb_error *err) {
    esdb *db = r->db;
    int rc = es_list_dir(db->dir, "log", remove_other_index, r);
    if (rc == 0)
        rc = es_list_dir(db->dir, "tables", remove_table, r);
    if (rc < 0)
        return es_fail(err, rc, "%s: removing derived files", db->path);
    for (size_t i = 0; rc == 0 && i < r->sealed; i++)
        if (r->is_intact[i] || !es_has_index(db, r->names[i]))
            rc = es_seal(db, r->names[i], err);
    if (rc == 0 && r->sealed > 0)
        es_directory_tidy(db, r->names[r->sealed]);
    return rc;
}

/* Builds all derived files again, except those that a damaged log cannot give back (see es_check_sealed). If a segment's
 * header or the active segment is damaged, it fails before it has changed anything. Append and compaction lock held. */
static int rebuild_all(esdb *db, struct esdb_error *err) {
    assert(db->holds_append);
    struct rebuild r = {.db = db};
    struct es_tail tail;
    es_live_close(db);
    es_segments_close(db); /* their indexes will be replaced */
    int rc = es_require_merges(db, err);
    if (rc == 0)
        rc = examine_log(&r, err);
    if (rc == 0)
        rc = es_rebuild(db, err);
    if (rc == 0)
        rc = rebuild_indexes(&r, err);
    if (rc == 0)
        rc = es_tail_load(db, &tail, err);
    if (rc == 0)
        rc = es_live_prepare(db, &tail, 0, 0, true, err);
    free(r.is_intact);
    free(r.names);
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
    if (rc == 0)
        es_zone_file_extend(db);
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
    int rc = es_open(path, ESDB_APPEND, &db, err);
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
