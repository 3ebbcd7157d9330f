/* backup_follower.c: the only writer of a history at a target. TARGET.md section 4 has the rules.
 *
 *   attach    lock the store's record; continue its history if target and log agree with it, else begin one
 *   send      a run; or pieces and a manifest
 *   confirm   wait until the target lists all of it. Only then is it reported, and may anything be deleted */
#include <inttypes.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "libcore/continuous/backup_record.h"
#include "libcore/continuous/sender.h"
#include "libcore/log/moved.h"
#include "libcore/ops/continuous_backup.h"
#include "libcore/os/calls.h"

#define DELETIONS_MIN 2 /* for each run that is sent, so that they keep up */
#define LOSSES_MAX 3
#define AGAIN 1

struct es_backup_follower {
    const char *store;
    const struct es_continuous *c;
    struct es_sender s;
    char name[ES_NAME_SIZE]; /* of the record */
    int lock;                /* its descriptor; -1: none */
    struct es_backup_record record;
    bool is_attached;
    unsigned losses;                   /* times that objects were missing since the last success */
    uint64_t sent_us;                  /* what was committed then has been sent */
    uint64_t waiting_ms;               /* since when that is not confirmed; 0: it is */
    struct es_buffer listing, garbage; /* struct es_object */
    size_t deleted;                    /* of the garbage */
};

struct es_backup_follower *es_backup_follower_new(const char *store, const struct es_continuous *c) {
    struct es_backup_follower *f = malloc(sizeof *f);
    if (f)
        *f = (struct es_backup_follower){
            store, c, {{c->target, c->limits, false}, .progress = c->progress, .context = c->context}, .lock = -1};
    return f;
}

void es_backup_follower_free(struct es_backup_follower *f) {
    es_target_manifest_release(&f->s.manifest);
    es_buffer_release(&f->listing);
    es_buffer_release(&f->garbage);
    es_close(&f->lock);
    free(f);
}

static int save_record(struct es_backup_follower *f, esdb *db, bool durably, struct esdb_error *err) {
    int rc = es_record_write(db, f->lock, &f->record);
    if (rc == 0 && durably)
        rc = es_fsync(f->lock);
    return rc < 0 ? es_fail(err, rc, "%s/" ES_RECORD_FOLDER "/%s", db->path, f->name) : 0;
}

/* ---- attaching ---- */

static int begin_history(struct es_backup_follower *f, esdb *db, struct esdb_error *err) {
    uint32_t chance;
    int rc = es_random(&chance, sizeof chance);
    if (rc < 0)
        return rc;
    es_target_manifest_release(&f->s.manifest);
    f->record = (struct es_backup_record){.history = chance | 1u << 31};
    f->s.last.history = f->record.history;
    f->s.last.number = f->waiting_ms = f->garbage.len = 0;
    f->s.needs_manifest = true;
    if (f->listing.len > 0)
        es_notice("%s: beginning history %" PRIx64
                  "; the others stay, erased data included, until 'esdb-backup forget'",
                  f->c->target, f->record.history);
    return save_record(f, db, true, err);
}

/* Returns whether a twin has written to this history: the store's disk was cloned, or rolled back. */
static bool has_twin(const struct es_backup_follower *f) {
    for (size_t i = 0; i < ES_OBJECTS(f->listing); i++) {
        const struct es_object *o = ES_OBJECT(f->listing, i);
        if (o->history == f->record.history && (o->number > f->record.number || o->stamp_us > f->s.last.stamp_us))
            return true;
    }
    return false;
}

/* Returns 1 if the history of the record can be continued. */
static int resume(struct es_backup_follower *f, esdb *db, struct esdb_error *err) {
    struct es_target_manifest *m = &f->s.manifest;
    struct esdb_error why = {0};
    if (f->record.history == 0 || has_twin(f))
        return 0;
    int rc = es_target_manifest_get(&f->s.target, f->listing, f->record.history, f->record.index, m, &why);
    if (rc == ESDB_ECORRUPT) {
        es_target_manifest_release(m);
        if (f->record.confirmed_number != 0)
            es_notice("warning: %s: has lost the backup that was there; sending everything again", f->c->target);
        return f->record.confirmed_number == 0;
    }
    if (rc < 0 || m->key.number < f->record.confirmed_number)
        return rc < 0 ? es_pass_on(err, rc, &why) : 0;
    struct es_saved_state furthest =
        m->now; /* unconfirmed runs will be deleted, so the log must have their frames too */
    for (size_t i = 0; i < ES_OBJECTS(f->listing); i++) {
        const struct es_object *o = ES_OBJECT(f->listing, i);
        if (o->history == f->record.history && o->kind == ES_RUN && o->number == m->key.number)
            furthest.end = o->end;
    }
    return es_log_continues(db, &furthest, err);
}

static int lock_record(struct es_backup_follower *f, esdb *db, struct esdb_error *err) {
    if (db->settings.backup)
        return es_fail(err, ESDB_EUSAGE, "%s: is a backup; only a store can be followed", db->path);
    int rc = es_target_make(&f->s.target, db, err);
    if (rc == 0)
        rc = es_record_name(f->c->target, f->name);
    if (rc < 0)
        return rc;
    es_close(&f->lock);
    f->lock = es_record_lock(db, f->name);
    if (f->lock == -EAGAIN)
        return es_fail(err, ESDB_ECONFLICT, "%s: another process is backing it up to %s", db->path, f->c->target);
    if (f->lock < 0)
        return es_fail(err, f->lock, "%s/" ES_RECORD_FOLDER "/%s", db->path, f->name);
    es_record_read(db, f->name, &f->record);
    return 0;
}

static int attach(struct es_backup_follower *f, esdb *db, struct esdb_error *err) {
    struct es_object *last = &f->s.last;
    f->is_attached = false;
    f->waiting_ms = f->garbage.len = 0;
    f->s.needs_manifest = true; /* which outranks one of our predecessor that is not listed yet */
    int rc = lock_record(f, db, err);
    if (rc < 0)
        return rc;
    rc = es_target_list(&f->s.target, false, &f->listing, err);
    if (rc < 0) {
        save_record(f, db, false, NULL); /* monitors must also see a target that has never worked */
        return rc;
    }
    *last = (struct es_object){.store = fmt_checksum(db->settings.user.store_id, sizeof db->settings.user.store_id),
                               .incarnation = db->settings.incarnation,
                               .history = f->record.history,
                               .stamp_us = f->record.stamp_us,
                               .number = f->record.number};
    for (size_t i = 0; i < ES_OBJECTS(f->listing); i++) {
        const struct es_object *o = ES_OBJECT(f->listing, i);
        if (o->store != last->store)
            return es_fail(err, ESDB_ECONFLICT, "%s: is a backup of another store", f->c->target);
        if (o->stamp_us > last->stamp_us)
            last->stamp_us = o->stamp_us;
    }
    rc = resume(f, db, err);
    if (rc == 0)
        rc = begin_history(f, db, err);
    f->is_attached = rc >= 0;
    return rc < 0 ? rc : 0;
}

/* ---- sending ---- */

static bool expire(struct es_backup_follower *f) {
    uint64_t now = es_clock_us();
    return es_saved_expire(&f->s.manifest, now > f->c->keep_us ? now - f->c->keep_us : 0);
}

static int send_manifest(struct es_backup_follower *f, esdb *db, struct es_saved_state *state, struct esdb_error *err) {
    struct es_target_manifest *m = &f->s.manifest;
    struct stat st;
    state->number = f->s.last.number = ++f->record.number;
    struct es_object key = es_sender_key(&f->s, ES_MANIFEST, state->end);
    f->record.stamp_us = key.stamp_us;
    m->mode = es_fstat(db->dir, &st) == 0 ? st.st_mode & 07777 : 0700;
    m->settings = db->settings;
    m->settings.backup = true;
    m->settings.replicated = false;
    int rc = save_record(f, db, true, err);
    if (rc == 0)
        rc = es_target_manifest_put(&f->s.target, db, m, key, state, err);
    f->s.needs_manifest = rc < 0;
    return rc;
}

static int send_new(struct es_backup_follower *f, esdb *db, struct esdb_error *err) {
    struct es_saved_state state;
    uint64_t before = f->s.last.stamp_us;
    f->sent_us = es_clock_us();
    if (!f->s.needs_manifest)
        f->s.needs_manifest = expire(f);
    int rc = es_send(&f->s, db, &state, err);
    if (rc == 0 && f->s.needs_manifest) {
        expire(f);
        rc = send_manifest(f, db, &state, err);
    }
    if (rc == 0 && f->s.last.stamp_us != before)
        f->waiting_ms = es_monotonic_ms();
    return rc;
}

/* ---- confirming ---- */

/* Marks an object of the listing as needed. Returns 0, or AGAIN if it is not listed yet, or was lost. */
static int find(struct es_backup_follower *f, const struct es_object *o, bool *needed, bool *is_lost,
                struct esdb_error *err) {
    const struct es_object *at =
        f->listing.len ? bsearch(o, f->listing.at, ES_OBJECTS(f->listing), sizeof *o, es_object_compare) : NULL;
    if (at) {
        needed[at - ES_OBJECT(f->listing, 0)] = true;
        return 0;
    }
    int rc = *is_lost ? 0 : es_target_has(&f->s.target, o, err);
    if (rc == 0)
        *is_lost = f->s.needs_manifest = true;
    if (rc == 1 && o->kind == ES_PIECE) /* a restore finds it without a listing */
        return 0;
    return rc < 0 ? rc : AGAIN;
}

static void give_up(struct es_backup_follower *f, const struct es_saved_file *file) {
    struct es_target_manifest *m = &f->s.manifest;
    bool is_past = file->last != ES_STILL_THERE;
    es_notice("%s: has lost a part of %s; %s", f->c->target, file->path,
              is_past ? "a state from before a scavenge is gone" : "sending it again");
    for (size_t i = 0; is_past && i < ES_PASTS(m); i++)
        if (es_state_has(ES_PAST(m, i), file))
            ES_PAST(m, i)->replaced_us = 0; /* long ago */
}

static int find_all(struct es_backup_follower *f, bool with_pieces, bool *needed, struct esdb_error *err) {
    struct es_target_manifest *m = &f->s.manifest;
    int result = find(f, &m->key, needed, &(bool){false}, err);
    for (size_t i = 0; result >= 0 && i < ES_FILES(m); i++) {
        struct es_saved_file *file = ES_FILE(m, i);
        for (size_t k = 0; result >= 0 && k < ES_OBJECTS(file->pieces); k++) {
            const struct es_object *o = ES_OBJECT(file->pieces, k);
            int rc = with_pieces || o->kind == ES_RUN ? find(f, o, needed, &file->is_lost, err) : 0;
            result = rc == 0 ? result : rc;
        }
        if (file->is_lost)
            give_up(f, file);
    }
    return result;
}

static int confirm(struct es_backup_follower *f, struct esdb_error *err) {
    bool is_new = f->record.confirmed_number != f->s.manifest.key.number;
    int rc = es_target_list(&f->s.target, !is_new, &f->listing, err);
    if (rc < 0 || has_twin(f))
        return rc < 0 ? rc : ES_OTHER_HISTORY;
    bool *needed = calloc(ES_OBJECTS(f->listing) + 1, sizeof *needed);
    rc = needed ? find_all(f, is_new, needed, err) : -ENOMEM;
    if (rc == 0 && is_new)
        f->garbage.len = f->deleted = 0;
    for (size_t i = 0; rc == 0 && is_new && i < ES_OBJECTS(f->listing); i++) /* in this order: manifests go first */
        if (!needed[i] && ES_OBJECT(f->listing, i)->history == f->record.history)
            rc = es_buffer_add(&f->garbage, ES_OBJECT(f->listing, i), sizeof(struct es_object));
    free(needed);
    if (rc == 0 || f->s.needs_manifest)
        f->waiting_ms = 0;
    if (rc == AGAIN && f->waiting_ms && es_monotonic_ms() - f->waiting_ms > f->c->limits.timeout_ms)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: does not list what it has stored", f->c->target);
    if (rc == AGAIN && f->s.needs_manifest && ++f->losses > LOSSES_MAX)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: keeps losing what it has stored", f->c->target);
    return rc;
}

static int advance(struct es_backup_follower *f, esdb *db, struct esdb_error *err) {
    const struct es_saved_state *now = &f->s.manifest.now;
    bool is_same =
        f->is_attached && db->settings.incarnation == f->s.last.incarnation && es_record_is_at(db, f->name, f->lock);
    int rc = is_same ? 0 : attach(f, db, err);
    if (rc == 0 && !f->waiting_ms)
        rc = send_new(f, db, err);
    if (rc == 0 && f->waiting_ms)
        rc = confirm(f, err);
    if (rc == ES_OTHER_HISTORY) {
        rc = begin_history(f, db, err);
        return rc < 0 ? rc : AGAIN;
    }
    if (rc != 0)
        return rc;
    f->losses = 0;
    f->record.confirmed_number = now->number;
    f->record.index = now->end.index;
    f->record.position = now->end.position;
    f->record.success_us = f->sent_us;
    return save_record(f, db, false, err);
}

/* The store is opened anew each time: it may have been replaced, and no file that compaction has removed stays open. */
int es_backup_follower_send(struct es_backup_follower *f, struct es_continuous_history *out, struct esdb_error *err) {
    struct esdb_error why = {0};
    esdb *db;
    int rc = esdb_open(f->store, ESDB_READ, &db, &why);
    if (rc < 0)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s", why.text);
    rc = advance(f, db, &why);
    if (rc < 0 && es_check_directory(db, NULL) < 0)
        rc = AGAIN;
    esdb_close(db);
    *out = (struct es_continuous_history){f->record.history,
                                          f->s.last.incarnation,
                                          f->s.last.stamp_us,
                                          f->record.position,
                                          f->s.manifest.now.end.last_epoch_us,
                                          .bytes = f->s.sent,
                                          .record = f->name};
    return rc < 0 ? es_fail(err, es_pass_on(err, rc, &why), "%s", f->c->target) : rc;
}

int es_backup_follower_tidy(struct es_backup_follower *f, uint64_t deadline, struct esdb_error *err) {
    for (int n = 0; f->deleted < ES_OBJECTS(f->garbage) && (n < DELETIONS_MIN || es_monotonic_ms() < deadline); n++) {
        int rc = es_target_delete(&f->s.target, ES_OBJECT(f->garbage, f->deleted), err);
        if (rc < 0)
            return rc;
        f->deleted++;
    }
    return 0;
}
