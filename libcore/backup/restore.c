/* esdb_restore: makes a store that ends at a chosen position or time.
 *
 *   segments before the end   linked, cloned or copied; checked, and compared with the manifest if there is one
 *   the segment of the end    copied up to the end (restore_end.h)
 *   store.yaml                same store, new incarnation
 *
 * esdb_salvage writes a new log instead (salvage.h).
 *
 * Then the new store is opened once as by a writer, which creates head and the missing indexes, and gets what it
 * needs of the rest of the backup (lost_records.h, restore_tombstones.h). Everything is written to a new directory, which
 * then replaces the target atomically (new_directory.h). */
#include "libcore/backup/restore.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/backup/lost_records.h"
#include "libcore/backup/restore_end.h"
#include "libcore/backup/restore_source.h"
#include "libcore/backup/restore_tombstones.h"
#include "libcore/backup/salvage.h"
#include "libcore/base/each.h"
#include "libcore/files/file_names.h"
#include "libcore/files/new_directory.h"
#include "libcore/index/backup_ends.h"
#include "libcore/index/time_search.h"
#include "libcore/log/commit.h"
#include "libcore/log/lock.h"
#include "libcore/log/log_tail.h"
#include "libcore/log/read_horizon.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"
#include "libcore/os/owner.h"
#include "libcore/store/store.h"

#define TRIES 3 /* while scavenges rewrite the source */

struct restore {
    esdb *from;
    struct es_restoring how;
    struct esdb_backup_result r;
    struct es_horizon visible;
    uint64_t stop; /* position after the last wanted event */
    bool cuts;     /* `stop` is before the end of the backup */
    uint64_t *names;
    size_t count, last; /* names[last] is the segment of the end */
    bool has_manifest;
    struct es_backup_manifest manifest;
    struct es_new_directory place;
    int log, tables;
    struct es_settings settings; /* of the new store */
    struct es_log_end end;
    uint64_t lost_records;
    struct es_restored_tombstones tombstones;
    struct es_buffer files;    /* of the source when the restore began: restore_source.h */
    bool is_overtaken;         /* they have changed since */
    enum es_original original; /* what how.original is; with ES_ORIGINAL, it has become o.erasures */
    struct esdb_error unread;  /* why some erasures of o.erasures may not have been repeated */
    struct esdb_error *err;
};

static int fail(struct restore *x, int rc, const char *what) {
    return es_fail(x->err, rc, "%s: %s", x->place.path, what);
}

/* ---- finding the end ---- */

static int find_stop(struct restore *x) {
    uint64_t stop = x->visible.end_position, by_time = UINT64_MAX;
    if (x->how.o.to_position != UINT64_MAX && x->how.o.to_position >= stop)
        return es_fail(x->err, ESDB_ENOTFOUND, "%s: has no position %llu, it ends before %llu", x->from->path,
                       (unsigned long long)x->how.o.to_position, (unsigned long long)stop);
    if (x->how.o.until_us < UINT64_MAX) {
        int rc = es_find_time(x->from, x->how.o.until_us + 1, &by_time, x->err);
        if (rc < 0)
            return rc;
        if (!x->how.is_fetched) /* for a continuous backup, the search in its newest state has warned */
            es_warn_of_future_events(x->from, x->how.o.until_us + 1);
    }
    if (x->how.o.to_position != UINT64_MAX)
        stop = x->how.o.to_position + 1;
    x->stop = by_time < stop ? by_time : stop;
    x->cuts = x->stop < x->visible.end_position;
    if (x->cuts && x->stop == 0 && x->how.is_fetched)
        return es_fail(x->err, ESDB_ENOTFOUND, "%s: its first event is later than that time", x->from->path);
    if (x->cuts && x->stop == 0)
        es_warn(ES_WARN_INCOMPLETE_BACKUP, "%s: its first event is later than that time, so the new store is empty",
                x->from->path);
    return 0;
}

/* Finds the segment with the last wanted event: if the store is cut, the newest one that begins before `stop`. */
static int find_last(struct restore *x) {
    int rc = es_segment_list_until(x->from, x->visible.segment, &x->names, &x->count, x->err);
    if (rc < 0)
        return rc;
    if (x->count == 0)
        return es_fail_at(x->err, ESDB_ECORRUPT, "log", 0, "%s/log: a segment is missing", x->from->path);
    x->last = x->count - 1;
    while (x->cuts && x->last > 0) {
        struct es_segment *s;
        rc = es_segment_open(x->from, x->names[x->last], &s, x->err);
        if (rc < 0)
            return rc;
        if (s->header.first_position < x->stop)
            break;
        x->last--;
    }
    return 0;
}

/* ---- segments ---- */

static int pass_checked(struct restore *x, const char *file, uint64_t next, struct es_backup_segment *out) {
    struct stat st;
    int rc = es_fstatat(x->log, file, &st);
    if (rc < 0)
        return fail(x, rc, file);
    out->size = (uint64_t)st.st_size;
    return es_log_end_before(x->from, next, &x->end, x->err);
}

static int restore_sealed(struct restore *x, uint64_t name, uint64_t next) {
    char file[ES_NAME_SIZE];
    struct es_backup_segment s = {0};
    enum es_taken how;
    es_segment_name(name, ES_NAME_LOG, file);
    int rc = es_take_file(x->from, x->from->log, file, x->log, x->how.o.copy, &how);
    if (rc < 0)
        return fail(x, rc, file);
    if (x->how.is_fetched)
        rc = pass_checked(x, file, next, &s);
    else
        rc = es_check_segment_file(x->log, x->from->path, x->settings.user.store_id, name, NULL, &x->end, &s, x->err);
    if (rc < 0)
        return rc;
    const struct es_backup_segment *was = x->has_manifest ? es_manifest_find(&x->manifest, name) : NULL;
    if (x->has_manifest && !x->how.is_fetched && (!was || was->digest != s.digest || was->size != s.size))
        return es_fail_at(x->err, ESDB_ECORRUPT, file, 0, "%s/log/%s: differs from what was backed up", x->from->path,
                          file);
    es_take_index(x->from, x->from->log, name, x->log, x->how.o.copy);
    es_count_segment(&x->r, how, s.size);
    return 0;
}

static int restore_last(struct restore *x) {
    assert(x->last < x->count);
    struct es_restore_end last = {.from = x->from,
                                  .visible = x->visible,
                                  .stop = x->stop,
                                  .cuts = x->cuts,
                                  .path = x->place.path,
                                  .log = x->log,
                                  .incarnation = x->settings.incarnation,
                                  .end = x->end,
                                  .r = &x->r,
                                  .err = x->err};
    int rc = es_restore_end(&last, x->names[x->last]);
    x->end = last.end;
    return rc;
}

/* ---- the store ---- */

static int write_settings(struct restore *x) {
    char text[1024];
    struct es_settings *s = &x->settings;
    if (!s->restored || x->end.position < s->restored_position) /* positions from there on are reused */
        s->restored_position = x->end.position;
    s->restored = true;
    s->features_optional |= ES_OPTION_INHERITS;
    if (x->how.salvage)
        s->features_optional |= ES_OPTION_SALVAGED;
    es_take_features(x->from, s);
    size_t len = es_settings_print(s, text, sizeof text);
    return es_write_file(x->from, x->place.dir, "store.yaml", text, len);
}

/* Opens the store as its first writer would: creates head, makes the end durable, and builds missing indexes. */
static int open_once(struct restore *x) {
    struct es_tail tail = {0};
    bool has_proofs;
    esdb *db;
    int rc = es_open(x->place.temporary, ESDB_APPEND, &db, x->err);
    if (rc < 0)
        return rc;
    rc = es_lock_append(db, x->err);
    if (rc == 0) {
        rc = es_tail_load(db, &tail, x->err);
        uint64_t generation = rc == 0 ? es_head_generation(db) : 0;
        es_unlock_append(db);
        if (rc == 0)
            rc = es_commit(db, tail.mark.index, generation, x->err);
    }
    if (rc == 0 && (tail.mark.end_position != x->end.position || tail.mark.index != x->end.index))
        rc = fail(x, ESDB_ECORRUPT, "the restored store ends at an unexpected position");
    if (rc == 0)
        rc = esdb_seal(db, x->err);
    if (rc == 0) /* the settings of a backup may be older than its log */
        rc = es_has_proofs(db, &has_proofs, x->err);
    esdb_close(db);
    return rc;
}

static int tell_lost(void *context, const struct esdb_finding *f) {
    struct restore *x = context;
    x->lost_records++;
    es_notice("%s", f->text);
    return 0;
}

static int replace_lost_records(struct restore *x) {
    const struct esdb_verify_options told = {.finding = tell_lost, .context = x};
    esdb *db;
    if (!x->cuts && !x->how.salvage)
        return 0;
    int rc = es_open(x->place.temporary, ESDB_APPEND, &db, x->err);
    if (rc < 0)
        return rc;
    rc = es_lost_records_replace(x->from, db, &x->end, x->how.salvage != NULL, x->how.salvage ? x->how.salvage : &told,
                                 x->err);
    esdb_close(db);
    return rc;
}

static int copy_log(struct restore *x) {
    int rc = 0;
    if (x->how.salvage)
        return es_salvage(x->from, x->manifest.end_position, x->log, x->how.salvage, &x->end, &x->r, x->err);
    for (size_t i = 0; rc == 0 && i < x->last; i++)
        rc = restore_sealed(x, x->names[i], x->names[i + 1]);
    if (rc == 0)
        rc = restore_last(x);
    if (rc == 0)
        es_take_tables(x->from, x->tables, x->names[x->last], x->how.o.copy);
    return rc;
}

/* The store gets the mode of the backup, and also its owner unless the directory that it replaces has another one. */
static int set_owners(struct restore *x) {
    const struct es_owner of_backup = {x->from->uid, x->from->gid};
    const struct es_owner owner = es_owner_of_place(x->place.parent, x->place.name, of_backup);
    const int folders[] = {x->log, x->tables, x->place.dir};
    struct stat like;
    int rc = es_fstat(x->from->dir, &like);
    like.st_mode = es_new_directory_mode(&x->place, like.st_mode);
    like.st_uid = owner.uid;
    like.st_gid = owner.gid;
    if (rc == 0 && (owner.uid != of_backup.uid || owner.gid != of_backup.gid))
        rc = es_give_tree(x->place.dir, owner);
    for (size_t i = 0; rc == 0 && i < sizeof folders / sizeof *folders; i++)
        rc = es_own_directory_like(folders[i], &like);
    return rc;
}

/* Makes a store of the log alone. */
static int make_store(struct restore *x) {
    x->log = es_new_directory_folder(&x->place, "log");
    x->tables = x->log < 0 ? x->log : es_new_directory_folder(&x->place, "tables");
    int rc = x->tables < 0 ? fail(x, x->tables, "creating directories") : copy_log(x);
    /* Segments from before and after a compaction would leave gaps in streams, and no tombstone to account for them. */
    if (rc == 0 && es_source_was_rewritten(x->from, &x->files))
        rc = ESDB_EUNAVAILABLE;
    if (rc < 0)
        return rc;
    rc = write_settings(x);
    if (rc == 0)
        rc = set_owners(x);
    return rc < 0 ? fail(x, rc, "writing the store") : open_once(x);
}

static int choose_settings(struct restore *x) {
    uint64_t chance;
    int rc = es_random(&chance, sizeof chance);
    x->settings = x->from->settings;
    x->settings.backup = x->settings.replicated = false; /* not replicated until it is bootstrapped */
    x->settings.incarnation = 1 + chance % FMT_WORD_MAX;
    return rc < 0 ? es_fail(x->err, rc, "random numbers") : 0;
}

/* ---- tombstones ---- */

static int take_tombstones(struct restore *x, const char *erasures) {
    x->tombstones = (struct es_restored_tombstones){.from = x->from,
                                                    .how = &x->how,
                                                    .manifest = &x->manifest,
                                                    .end = x->end,
                                                    .cuts = x->cuts,
                                                    .erasures = erasures,
                                                    .unread = x->original == ES_ORIGINAL ? &x->unread : NULL};
    int rc = es_open(x->place.temporary, ESDB_APPEND, &x->tombstones.to, x->err);
    if (rc < 0)
        return rc;
    rc = es_restore_tombstones(&x->tombstones, x->err);
    x->r.erased = x->tombstones.erased;
    esdb_close(x->tombstones.to);
    return rc;
}

/* Takes the erasures of a damaged store from a salvage of it, which is made next to the target and never put in place. An
 * original that cannot even be salvaged gives what can be read. */
static int take_tombstones_salvaging(struct restore *x) {
    const struct esdb_verify_options untold = {0};
    struct esdb_error why = {0};
    bool is_salvaged = false;
    struct restore s = {.how.salvage = &untold, .err = &why, .log = -1, .tables = -1};
    char *path;
    if (asprintf(&path, "%s-erasures", x->place.temporary) < 0)
        return fail(x, -ENOMEM, "salvaging erasures");
    int rc = es_open(x->how.o.erasures, ESDB_READ, &s.from, s.err);
    if (rc == 0)
        rc = choose_settings(&s);
    if (rc == 0) {
        rc = es_new_directory_begin(&s.place, path, s.from->uid, es_is_restored_file, s.err);
        if (rc == 0)
            rc = make_store(&s);
        is_salvaged = rc == 0;
        if (is_salvaged)
            rc = take_tombstones(x, s.place.temporary);
        es_new_directory_abort(&s.place);
    }
    es_close(&s.log);
    es_close(&s.tables);
    esdb_close(s.from);
    free(path);
    if (is_salvaged)
        return rc;
    return x->original == ES_ORIGINAL ? take_tombstones(x, x->how.o.erasures) : es_pass_on(x->err, rc, &why);
}

static int fill(struct restore *x) {
    struct esdb_error damage = {0};
    int rc = make_store(x);
    if (rc == 0)
        rc = replace_lost_records(x);
    if (rc < 0)
        return rc;
    const bool is_damaged = x->how.o.erasures && es_source_has_damaged_erasures(x->how.o.erasures, &damage);
    if (is_damaged)
        x->unread = damage;
    rc = is_damaged ? take_tombstones_salvaging(x) : take_tombstones(x, x->how.o.erasures);
    if (rc == 0 && x->unread.code != 0)
        es_notice("%s", x->unread.text);
    if (rc == 0 && (rc = es_fsync(x->log)) < 0)
        fail(x, rc, "log");
    return rc;
}

/* ---- the whole restore ---- */

bool es_is_restored_file(const char *folder, const char *name) {
    return strcmp(folder[0] ? folder : name, "archive") == 0 || es_is_store_file(folder, name);
}

/* The new store may replace the backups that it continues. Without their entries, that is at worst refused. */
static void list_backup_ends(struct restore *x, const char *target) {
    struct es_buffer *known = &x->manifest.known_ends, continued = {0};
    const struct es_listed_end own = {x->manifest.end_index, x->manifest.end_checksum};
    esdb *db;
    if (x->how.salvage)
        return;
    if (x->has_manifest)
        es_buffer_add(known, &own, sizeof own);
    else
        es_backup_ends_get(x->from, known);
    for (ES_EACH(es_listed_end, end, *known))
        if (end->index < x->end.index || (end->index == x->end.index && end->checksum == x->end.checksum))
            es_buffer_add(&continued, end, sizeof *end);
    if (continued.len > 0 && es_open(target, ESDB_READ, &db, NULL) == 0) {
        (void)es_backup_ends_add(db, (const void *)continued.at, continued.len / sizeof own);
        esdb_close(db);
    }
    es_buffer_release(&continued);
}

static int into_place(struct restore *x, const char *target) {
    int rc = es_new_directory_begin(&x->place, target, x->from->uid, es_is_restored_file, x->err);
    if (rc == 0)
        rc = es_new_directory_is_free(&x->place, x->err);
    if (rc == 0)
        rc = fill(x);
    if (rc == 0)
        rc = es_new_directory_commit(&x->place, false, x->err);
    if (rc < 0)
        es_new_directory_abort(&x->place);
    else
        list_backup_ends(x, target);
    es_close(&x->log);
    es_close(&x->tables);
    return rc;
}

/* Determines what to restore of an intact backup. */
static int choose_end(struct restore *x) {
    int rc = x->has_manifest ? es_manifest_load(x->from->dir, x->from->path, &x->manifest, x->err) : 0;
    if (rc == 0)
        rc = es_horizon_all(x->from, &x->visible, x->err);
    if (rc == 0 && x->has_manifest && x->visible.index != x->manifest.end_index)
        rc = es_fail_at(x->err, ESDB_ECORRUPT, "log", 0, "%s: ends with frame %llu, but its manifest says %llu",
                        x->from->path, (unsigned long long)x->visible.index, (unsigned long long)x->manifest.end_index);
    if (rc == 0)
        rc = find_stop(x);
    return rc == 0 ? find_last(x) : rc;
}

/* Returns ESDB_EINCOMPLETE for the gravest of the losses that notices have named. */
static int sum_up_losses(const struct restore *x, const char *target) {
    if (x->unread.code != 0 && x->original == ES_ORIGINAL)
        return es_fail(x->err, ESDB_EINCOMPLETE,
                       "%s is restored, but %s could not be read whole; repeat any erasures and revocations that it "
                       "has lost, or restore with --no-erasures to do without them",
                       target, x->how.o.erasures);
    if (x->unread.code != 0)
        return es_fail(x->err, ESDB_EINCOMPLETE,
                       "--erasures: %s is damaged; its intact erasures and revocations were repeated in %s, but you "
                       "must repeat any that were recorded in the damaged part",
                       x->how.o.erasures, target);
    if (x->lost_records > 0)
        return es_fail(x->err, ESDB_EINCOMPLETE, "%s: restored without the records of %llu system stream%s", target,
                       (unsigned long long)x->lost_records, x->lost_records == 1 ? "" : "s");
    if (x->how.checks_past && x->tombstones.losses > 0)
        return es_fail(x->err, ESDB_EINCOMPLETE, "--to: restored without some events: they have since been removed");
    if (x->tombstones.lacks_archives && !x->how.salvage && x->how.archive)
        return es_fail(
            x->err, ESDB_EINCOMPLETE,
            "%s: restored from a backup that lacks some archived events; esdb-verify shows whether %s has them", target,
            x->how.archive);
    if (x->tombstones.lacks_archives && !x->how.salvage)
        return es_fail(x->err, ESDB_EINCOMPLETE, "%s: restored without some archived events", target);
    return 0;
}

static int restore(struct restore *x, const char *backup, const char *target, struct esdb_backup_result *out) {
    int rc = es_open(backup, ESDB_READ, &x->from, x->err);
    if (rc < 0)
        return rc;
    es_source_list_files(x->from, &x->files);
    x->has_manifest = x->from->settings.backup;
    if (x->how.original)
        x->original = es_source_find_original(x->from, x->how.original);
    if (x->original == ES_ORIGINAL)
        x->how.o.erasures = x->how.original;
    if (!x->how.salvage)
        rc = choose_end(x);
    else if (x->has_manifest) /* only tells where the log ended, so salvaging can do without it */
        (void)es_manifest_load(x->from->dir, backup, &x->manifest, NULL);
    if (rc == 0)
        rc = choose_settings(x);
    if (rc == 0)
        rc = into_place(x, target);
    x->is_overtaken = rc < 0 && es_source_was_rewritten(x->from, &x->files);
    esdb_close(x->from);
    free(x->names);
    es_buffer_release(&x->files);
    es_manifest_release(&x->manifest);
    if (rc < 0)
        return rc;
    x->r.end_position = x->end.position;
    x->r.last_epoch_us = x->end.last_epoch_us;
    *out = x->r;
    x->tombstones.repeated.knows_original = x->original != ES_NO_ORIGINAL;
    if (x->how.repeated)
        *x->how.repeated = x->tombstones.repeated;
    return sum_up_losses(x, target);
}

int es_restore(const char *backup, const char *target, const struct es_restoring *how, struct esdb_backup_result *out,
               struct esdb_error *err) {
    assert(!how->original || (!how->o.erasures && !how->skips_erasures));
    for (int tries = 0; tries < TRIES; tries++) {
        struct esdb_error why = {0};
        struct restore x = {.how = *how, .err = &why, .log = -1, .tables = -1};
        int rc = restore(&x, backup, target, out);
        if (!x.is_overtaken)
            return es_pass_on(err, rc, &why);
    }
    return es_fail(err, ESDB_EUNAVAILABLE, "%s: its segments keep being rewritten; try again", backup);
}

int esdb_restore(const char *backup, const char *target, const struct esdb_restore_options *o,
                 struct esdb_backup_result *out, struct esdb_error *err) {
    return es_restore(backup, target, &(struct es_restoring){.o = *o}, out, err);
}

int esdb_salvage(const char *damaged, const char *target, const char *erasures,
                 const struct esdb_verify_options *losses, struct esdb_backup_result *out, struct esdb_error *err) {
    return es_restore(damaged, target, &(struct es_restoring){.o.erasures = erasures, .salvage = losses}, out, err);
}
