/* backup_follower.c: the only writer of a history at a target. TARGET.md section 4 has the rules.
 *
 *   attach    lock the store's record; continue its history if target and log agree with it, else begin one
 *   send      a run; or pieces and a manifest
 *   confirm   wait until the target lists all of it. Only then is it reported, and may anything be deleted */
#include <inttypes.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "libcore/backup/continuous/backup_record.h"
#include "libcore/backup/continuous/continuous_backup.h"
#include "libcore/backup/continuous/sender.h"
#include "libcore/log/moved.h"
#include "libcore/os/calls.h"

#define DELETIONS_MIN 2 /* for each run that is sent, so that they keep up */
#define LOSSES_MAX 3
#define PASSES_MAX 20

struct es_backup_follower {
    const char *store;
    struct es_sender s;
    char name[ES_NAME_SIZE]; /* of the record */
    int lock;                /* its descriptor; -1: none */
    struct es_backup_record record;
    bool is_attached;
    unsigned losses, overtaken;   /* how often, since the last success */
    uint64_t sent_us;             /* what was committed then has been sent */
    uint64_t waiting_ms;          /* since when that is not confirmed; 0: it is */
    struct es_buffer all, recent; /* listings: after the latest manifest, and run */
    size_t tidied;                /* objects of `all` */
};

struct es_backup_follower *es_backup_follower_new(const char *store, const struct es_target *t) {
    struct es_backup_follower *f = malloc(sizeof *f);
    if (f)
        *f = (struct es_backup_follower){store, .s.target = t, .lock = -1};
    return f;
}

void es_backup_follower_free(struct es_backup_follower *f) {
    es_target_manifest_release(&f->s.manifest);
    es_buffer_release(&f->s.known);
    es_buffer_release(&f->s.content);
    es_buffer_release(&f->all);
    es_buffer_release(&f->recent);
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
    f->s.last.manifest = f->waiting_ms = f->s.known.len = f->s.sorted = 0;
    f->s.needs_manifest = true;
    if (f->all.len > 0)
        es_notice("%s: beginning history %" PRIx64
                  "; the others stay, erased data included, until 'esdb-backup forget'",
                  f->s.target->where, f->record.history);
    return save_record(f, db, true, err);
}

/* Returns whether a twin has written to this history: the store's disk was cloned, or rolled back. */
static bool has_twin(const struct es_backup_follower *f, struct es_buffer listing) {
    for (ES_EACH(es_object, o, listing))
        if (o->history == f->record.history && (o->manifest > f->record.manifest || o->stamp_us > f->s.last.stamp_us))
            return true;
    return false;
}

/* ES_OTHER_HISTORY: that of the record cannot be continued. */
static int resume(struct es_backup_follower *f, esdb *db, struct esdb_error *err) {
    struct es_target_manifest *m = &f->s.manifest;
    if (f->record.history == 0 || has_twin(f, f->all))
        return ES_OTHER_HISTORY;
    int rc = es_target_manifest_get(f->s.target, f->all, f->record.history, f->record.index, m, err);
    if (rc == 0 && m->now.id < f->record.confirmed) {
        es_notice("warning: %s: has lost the backup that was there; sending everything again", f->s.target->where);
        return ES_OTHER_HISTORY;
    }
    struct es_state furthest = m->now; /* unconfirmed runs will be deleted, so the log must have their frames too */
    for (ES_EACH(es_object, o, f->all))
        if (o->history == f->record.history && o->kind == ES_RUN && o->manifest == m->now.id)
            furthest.end = o->end;
    if (rc == 0 && m->now.id)
        rc = es_log_continues(db, &furthest, err);
    return rc == 0 ? es_sender_know(&f->s, m) : rc;
}

static int lock_record(struct es_backup_follower *f, esdb *db, struct esdb_error *err) {
    if (db->settings.backup)
        return es_fail(err, ESDB_EUSAGE, "%s: is a backup; only a store can be followed", db->path);
    int rc = es_target_make(f->s.target, db, err);
    if (rc == 0)
        rc = es_record_name(f->s.target->where, f->name);
    if (rc < 0)
        return rc;
    es_close(&f->lock);
    f->lock = es_record_lock(db, f->name);
    if (f->lock == -EAGAIN)
        return es_fail(err, ESDB_ECONFLICT, "%s: another process is backing it up to %s", db->path, f->s.target->where);
    if (f->lock < 0)
        return es_fail(err, f->lock, "%s/" ES_RECORD_FOLDER "/%s", db->path, f->name);
    es_record_read(db, f->name, &f->record);
    return 0;
}

static int attach(struct es_backup_follower *f, esdb *db, struct esdb_error *err) {
    struct es_object *last = &f->s.last;
    f->is_attached = false;
    f->waiting_ms = 0;
    f->s.needs_manifest = true; /* which outranks one of our predecessor that is not listed yet */
    int rc = lock_record(f, db, err);
    if (rc < 0)
        return rc;
    rc = es_target_list(f->s.target, false, &f->all, err);
    if (rc < 0) {
        save_record(f, db, false, NULL); /* monitors must also see a target that has never worked */
        return rc;
    }
    *last = (struct es_object){.store = fmt_checksum(db->settings.user.store_id, sizeof db->settings.user.store_id),
                               .incarnation = db->settings.incarnation,
                               .history = f->record.history,
                               .stamp_us = f->record.manifest,
                               .manifest = f->record.manifest};
    for (ES_EACH(es_object, o, f->all)) {
        if (o->store != last->store)
            return es_fail(err, ESDB_ECONFLICT, "%s: is a backup of another store", f->s.target->where);
        if (o->stamp_us > last->stamp_us)
            last->stamp_us = o->stamp_us;
    }
    rc = resume(f, db, err);
    f->is_attached = rc == 0;
    return rc;
}

/* ---- sending ---- */

/* On success, exchanges *next for the manifest before. */
static int send_manifest(struct es_backup_follower *f, esdb *db, struct es_target_manifest *next,
                         struct esdb_error *err) {
    const struct es_target_manifest before = f->s.manifest;
    next->key = es_sender_key(&f->s, ES_MANIFEST, next->now.end);
    next->now.id = next->key.manifest = f->s.last.manifest = f->record.manifest = next->key.stamp_us;
    int rc = save_record(f, db, true, err);
    if (rc == 0)
        rc = es_target_manifest_print(next, &f->s.content);
    if (rc == 0)
        rc = es_target_put(f->s.target, db, &next->key, &f->s.content, err);
    if (rc < 0)
        return rc;
    f->s.manifest = *next;
    f->s.needs_manifest = false;
    *next = before;
    return 0;
}

static int send_new(struct es_backup_follower *f, esdb *db, struct esdb_error *err) {
    struct es_target_manifest next = {0};
    uint64_t before = f->s.last.stamp_us;
    f->sent_us = es_clock_us();
    int rc = es_send(&f->s, db, &next, err);
    if (rc == 0 && f->s.needs_manifest)
        rc = send_manifest(f, db, &next, err);
    es_target_manifest_release(&next);
    if (rc == ES_AGAIN && ++f->overtaken % PASSES_MAX == 0)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: is being compacted; try again", db->path);
    bool looking_is_free = !es_target_is_command(f->s.target->where);
    if (rc == 0 && (f->s.last.stamp_us != before || looking_is_free || f->s.target->is_last_pass))
        f->waiting_ms = es_monotonic_ms();
    return rc;
}

/* ---- confirming ---- */

/* Returns 0 if a restore finds all that it needs. If something is lost, sets needs_manifest. */
static int find_all(struct es_sender *s, struct es_buffer listing, bool with_pieces, struct esdb_error *err) {
    struct es_target_manifest *m = &s->manifest;
    int result = es_target_find(s->target, listing, &m->key, err);
    s->needs_manifest = result == ES_MISSING;
    if (result == ES_MISSING)
        es_notice("%s: has lost the manifest; sending it again", s->target->where);
    for (ES_EACH(es_file_part, p, m->parts)) {
        bool looks = result >= 0 && (with_pieces || p->object.kind == ES_RUN);
        int rc = looks ? es_target_find(s->target, listing, &p->object, err) : 0;
        result = rc == 0 ? result : rc;
        if (rc != ES_MISSING)
            continue;
        p->object.fault = "missing";
        s->needs_manifest = true;
        es_notice("%s: has lost a part of %s; %s", s->target->where, ES_PATH(m, p),
                  p->last == ES_STILL_THERE ? "sending it again" : "a state from before a scavenge is gone");
        for (ES_EACH(es_state, past, m->past))
            if (p->last != ES_STILL_THERE && ES_STATE_HAS(past, p))
                past->replaced_us = 0; /* long ago */
    }
    return s->needs_manifest && es_sender_know(s, m) < 0 ? -ENOMEM : result;
}

static int confirm(struct es_backup_follower *f, struct esdb_error *err) {
    const struct es_target *t = f->s.target;
    bool is_new = f->record.confirmed != f->s.manifest.now.id;
    struct es_buffer *listing = is_new ? &f->all : &f->recent;
    f->tidied = is_new ? 0 : f->tidied;
    int rc = es_target_list(t, !is_new, listing, err);
    if (rc < 0 || has_twin(f, *listing))
        return rc < 0 ? rc : ES_OTHER_HISTORY;
    rc = find_all(&f->s, *listing, is_new, err);
    if (rc == 0 || f->s.needs_manifest)
        f->waiting_ms = 0;
    if (rc > 0 && f->waiting_ms && es_monotonic_ms() - f->waiting_ms > t->limits.timeout_ms)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: does not list what it has stored", t->where);
    if (rc > 0 && f->s.needs_manifest && ++f->losses > LOSSES_MAX)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: keeps losing what it has stored", t->where);
    return rc > 0 ? ES_AGAIN : rc;
}

static int advance(struct es_backup_follower *f, esdb *db, struct esdb_error *err) {
    const struct es_state *now = &f->s.manifest.now;
    bool is_same =
        f->is_attached && db->settings.incarnation == f->s.last.incarnation && es_record_is_at(db, f->name, f->lock);
    int rc = is_same ? 0 : attach(f, db, err);
    if (rc == 0 && !f->waiting_ms)
        rc = send_new(f, db, err);
    if (rc == 0 && f->waiting_ms)
        rc = confirm(f, err);
    if (rc == ES_OTHER_HISTORY) {
        rc = begin_history(f, db, err);
        f->is_attached = rc == 0;
        return rc < 0 ? rc : ES_AGAIN;
    }
    if (rc != 0)
        return rc;
    f->losses = f->overtaken = 0;
    f->record.confirmed = now->id;
    f->record.index = now->end.index;
    f->record.position = now->end.position;
    f->record.success_us = f->sent_us;
    return save_record(f, db, false, err);
}

/* The store is opened anew each time: it may have been replaced, and no file that compaction has removed stays open. */
int es_backup_follower_send(struct es_backup_follower *f, struct es_history *out, struct esdb_error *err) {
    struct esdb_error why = {0};
    esdb *db;
    int rc = esdb_open(f->store, ESDB_READ, &db, &why);
    if (rc < 0)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s", why.text);
    rc = advance(f, db, &why);
    if (rc < 0 && es_check_directory(db, NULL) < 0)
        rc = ES_AGAIN;
    esdb_close(db);
    const struct es_log_end *end = &f->s.manifest.now.end;
    *out = (struct es_history){f->record.history, f->s.last.incarnation,         f->s.last.stamp_us,
                               .record = f->name, .end_position = end->position, .last_epoch_us = end->last_epoch_us,
                               .bytes = f->s.sent};
    return rc < 0 ? es_fail(err, es_pass_on(err, rc, &why), "%s", f->s.target->where) : rc;
}

int es_backup_follower_tidy(struct es_backup_follower *f, uint64_t deadline, struct esdb_error *err) {
    const struct es_object *all = (void *)f->all.at; /* manifests come first */
    assert(!f->s.needs_manifest && f->record.confirmed == f->s.manifest.now.id);
    for (int n = 0; f->tidied < f->all.len / sizeof *all && (n < DELETIONS_MIN || es_monotonic_ms() < deadline);
         f->tidied++) {
        bool is_garbage = all[f->tidied].history == f->record.history && !all[f->tidied].is_needed;
        int rc = is_garbage ? es_target_delete(f->s.target, &all[f->tidied], err) : 0;
        if (rc < 0)
            return rc;
        n += is_garbage;
    }
    return 0;
}
