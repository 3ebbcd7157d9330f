/* repair_settings.c: takes a lost or damaged store.yaml from the backup, if the log shows that it is the right one. */
#include <stdlib.h>

#include "libcore/backup/intact_frames.h"
#include "libcore/log/lock.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"
#include "libcore/repair/repair_steps.h"
#include "libcore/replica/scrub.h"
#include "libcore/store/store.h"

static bool has_file(int dir, const char *name) {
    return es_fstatat(dir, name, &(struct stat){0}) != -ENOENT;
}

enum suspicion {
    NONE,
    DAMAGED,
    NEWER_OR_DAMAGED, /* a newer version may require a feature that no other file shows, so only a person can tell */
};

/* The error about a newer format names no file. Another store_id is damage if the segments have the backup's. Nodes and
 * backups need other settings than a backup can give. */
static enum suspicion suspect_settings(const char *store, const struct es_backup_reader *b, struct esdb_error *why) {
    struct es_settings own;
    int dir = es_open_directory(store);
    if (dir < 0)
        return NONE;
    const int rc = es_settings_load(dir, store, &own, why);
    const bool stands_alone =
        es_log_holds_frames(dir) == 1 && !has_file(dir, "raft") && !has_file(dir, ES_BACKUP_MANIFEST);
    es_close(&dir);
    if (!stands_alone)
        return NONE;
    if (rc == 0)
        return memcmp(own.user.store_id, b->settings.user.store_id, sizeof own.user.store_id) != 0 ? DAMAGED : NONE;
    if (rc == ESDB_EUSAGE)
        return why->file[0] ? DAMAGED : NEWER_OR_DAMAGED;
    return rc == ESDB_ECORRUPT || rc == -EIO ? DAMAGED : NONE;
}

struct evidence {
    size_t own_segments, segments; /* those with the backup's store_id, and all */
    bool has_merged;
    uint64_t incarnation; /* of the head page, or else of the newest intact frame */
};

static int gather(esdb *db, struct evidence *e, struct esdb_error *err) {
    struct es_intact_frames frames = {0};
    uint64_t *names;
    int rc = es_segment_list(db, &names, &e->segments, err);
    if (rc < 0)
        return rc;
    if (db->head && es_head_state(db) != ESDB_HEAD_BAD)
        e->incarnation = db->head->incarnation;
    for (size_t i = e->segments; rc == 0 && i > 0; i--) {
        struct fmt_segment header;
        if (es_scrub_header(db, names[i - 1], &header, NULL) == 0) {
            e->own_segments++;
            e->has_merged |= fmt_is_merged(&header);
        }
        if (e->incarnation != 0)
            continue;
        rc = es_frames_of_store(&frames, db, names[i - 1], err);
        (void)es_frames_seek(&frames, UINT64_MAX);
        e->incarnation = frames.frame.incarnation;
    }
    es_frames_release(&frames);
    free(names);
    return rc;
}

static int write_settings(esdb *db, struct es_backup_reader *b, struct esdb_error *err) {
    struct es_settings *s = &db->settings;
    struct evidence e = {0};
    *s = b->settings;
    s->backup = false;
    s->replicated = false;
    int rc = es_head_open(db, err);
    if (rc == 0)
        rc = gather(db, &e, err);
    if (rc < 0)
        return rc;
    if (e.own_segments == 0 || e.own_segments < e.segments - e.own_segments)
        return es_fail(err, ESDB_ECONFLICT, "%s: is a backup of another store; nothing was changed", b->where);
    if (e.incarnation != s->incarnation)
        return es_fail(err, ESDB_ECONFLICT,
                       "%s: has the store.yaml of another history; nothing was changed. Remove what is left of "
                       "%s/store.yaml, and run esdb-init --from-log",
                       b->where, db->path);
    if (e.has_merged)
        s->features_optional |= ES_OPTION_UPGRADED;
    if (s->features_optional & ES_OPTION_UPGRADED) /* compaction may have used that permission since the backup */
        s->features_required |= ES_FEATURE_MERGED;
    rc = es_check_history(db, b, err);
    return rc < 0 ? rc : es_settings_create(db, err);
}

int es_repair_settings(struct es_repairing *r, const char *store, struct esdb_error *err) {
    esdb *db;
    struct esdb_error why = {0};
    const enum suspicion suspicion = suspect_settings(store, &r->backup, &why);
    if (suspicion == NONE)
        return 0;
    if (suspicion == NEWER_OR_DAMAGED)
        return es_fail(
            err, ESDB_EUSAGE,
            "%s. If a newer esdb has used the store since the backup, repair it with that version. Otherwise "
            "store.yaml is damaged: move it aside, and repeat this command",
            why.text);
    int rc = es_open_bare(store, &r->backup.settings.user, &db, err);
    if (rc < 0)
        return rc;
    rc = es_lock_bare(db, err);
    if (rc == 0) {
        rc = write_settings(db, &r->backup, err);
        es_unlock_bare(db);
    }
    esdb_close(db);
    if (rc < 0)
        return rc;
    r->repaired++;
    es_notice("%s/store.yaml: repaired from the backup", store);
    return 0;
}
