/* backup_follower.c: the only writer of a history at a target. TARGET.md section 4 has the rules.
 *
 *   attach    lock the store's record; continue its history if target and log agree with it, else begin one
 *   send      a run; or pieces and a manifest
 *   confirm   wait until the target lists all of it. Only then is it reported, and may anything be deleted
 *
 * The follower may die at any moment, because it overwrites no object, and deletes only what a confirmed manifest does
 * not name. The stamp of a manifest is durable in the record before the manifest is stored. A later follower can
 * therefore outrank it, and knows that a manifest with a higher stamp than the record's is someone else's. */
#include <inttypes.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "libcore/append/remote.h"
#include "libcore/backup/backup_record.h"
#include "libcore/backup/continuous/continuous_backup.h"
#include "libcore/backup/continuous/full_target.h"
#include "libcore/backup/continuous/log_check.h"
#include "libcore/backup/continuous/sender.h"
#include "libcore/base/shell_word.h"
#include "libcore/files/known_place.h"
#include "libcore/log/moved.h"
#include "libcore/os/calls.h"
#include "libcore/store/store.h"

#define DELETIONS_MIN 2 /* for each run that is sent, so that they keep up */
#define LOSSES_MAX 3    /* times in a row that lost objects are sent again without an error */
#define PASSES_MAX 20   /* that compaction overtakes before this is reported */

struct es_backup_follower {
    const char *store;
    enum es_outside_archives outside;
    struct es_sender s;
    char name[ES_NAME_SIZE]; /* of the record */
    int lock;                /* its descriptor; -1: none */
    struct es_backup_record record;
    bool is_attached;
    bool has_made_room;      /* the pass before has failed, and was to be repeated at once */
    bool is_node_stale;      /* the store is a node, and was not known to be up to date at sent_us */
    unsigned losses;         /* how often the target has lost objects since the last success */
    unsigned overtaken;      /* how often compaction has overtaken a pass since then */
    uint64_t sent_us;        /* what was committed then has been sent */
    uint64_t waiting_ms;     /* since when that is not confirmed; 0: it is */
    struct es_buffer all;    /* the whole listing, taken on attaching and after each manifest */
    struct es_buffer recent; /* the listing of manifests and runs, taken after each run */
    size_t tidied;           /* how many objects of `all` were deleted or found to stay */
};

struct es_backup_follower *es_backup_follower_new(const char *store, const struct es_target *t,
                                                  enum es_outside_archives outside) {
    struct es_backup_follower *f = malloc(sizeof *f);
    if (f)
        *f = (struct es_backup_follower){.store = store, .outside = outside, .s.target = t, .lock = -1};
    return f;
}

void es_backup_follower_free(struct es_backup_follower *f) {
    es_target_manifest_release(&f->s.manifest);
    es_buffer_release(&f->s.known);
    es_buffer_release(&f->s.content);
    es_buffer_release(&f->s.damaged);
    es_buffer_release(&f->all);
    es_buffer_release(&f->recent);
    es_close(&f->lock);
    free(f);
}

static int save_record(struct es_backup_follower *f, esdb *db, bool durably, struct esdb_error *err) {
    assert(f->lock >= 0);
    int rc = es_record_write(db, f->lock, &f->record);
    if (rc == 0 && durably)
        rc = es_fsync(f->lock);
    if (rc < 0)
        return es_fail(err, rc, "%s/" ES_RECORD_FOLDER "/%s", db->path, f->name);
    return 0;
}

/* ---- attaching ---- */

static int begin_history(struct es_backup_follower *f, esdb *db, struct esdb_error *err) {
    uint32_t chance;
    int rc = es_random(&chance, sizeof chance);
    if (rc < 0)
        return rc;
    es_target_manifest_release(&f->s.manifest);
    const uint32_t history = chance | (1u << 31); /* never 0, and always eight digits */
    f->record = (struct es_backup_record){.history = history, .archives = f->record.archives};
    f->waiting_ms = 0;
    f->s.last.history = history;
    f->s.last.manifest = 0;
    f->s.known.len = 0;
    f->s.sorted = 0;
    f->s.needs_manifest = true;
    if (f->all.len > 0)
        es_notice("%s: beginning history %" PRIx64
                  "; the others stay, erased data included, until 'esdb-backup forget'",
                  f->s.target->where, f->record.history);
    return save_record(f, db, true, err);
}

/* Returns whether a twin has written to this history: the store's disk was cloned, or rolled back. */
static bool has_twin(const struct es_backup_follower *f, struct es_buffer listing) {
    for (ES_EACH(es_object, o, listing)) {
        bool is_newer_than_ours = o->manifest > f->record.manifest || o->stamp_us > f->s.last.stamp_us;
        if (o->history == f->record.history && is_newer_than_ours)
            return true;
    }
    return false;
}

/* Returns the state of the manifest with the end of its last listed run, whether that was confirmed or not. */
static struct es_state furthest_state(const struct es_backup_follower *f) {
    struct es_state furthest = f->s.manifest.now;
    for (ES_EACH(es_object, o, f->all))
        if (o->history == f->record.history && o->kind == ES_RUN && o->manifest == furthest.id)
            furthest.end = o->end;
    return furthest;
}

static void warn_of_lost_backup(const struct es_target *t) {
    es_warn(ES_WARN_REPLACED_BACKUP, "%s: has lost the backup that was there; sending everything again", t->where);
}

/* Takes up the history that the record names. Returns ES_OTHER_HISTORY if it cannot be continued. */
static int resume(struct es_backup_follower *f, esdb *db, struct esdb_error *err) {
    struct es_target_manifest *m = &f->s.manifest;
    if (f->record.history == 0 || has_twin(f, f->all))
        return ES_OTHER_HISTORY;
    int rc = es_target_manifest_get(f->s.target, f->all, f->record.history, f->record.index, m, err);
    if (rc != 0)
        return rc;
    if (m->now.id < f->record.confirmed) {
        warn_of_lost_backup(f->s.target);
        return ES_OTHER_HISTORY;
    }
    if (m->now.id) {
        /* Unconfirmed runs will be deleted, so the log must have their frames too. */
        const struct es_state furthest = furthest_state(f);
        rc = es_log_continues(&f->s, db, &furthest, err);
        if (rc != 0)
            return rc;
    }
    return es_sender_know(&f->s, m);
}

/* Creates a directory target unless its disk is not mounted. Returns an enum es_place_memory, or an error. */
static int make_target(const struct es_target *t, const esdb *db, struct esdb_error *err) {
    if (es_target_is_command(t->where))
        return ES_PLACE_NOT_REMEMBERED;
    const bool exists = es_target_is_directory(t->where);
    const int memory = exists ? ES_PLACE_NOT_REMEMBERED : es_known_place_judge(db, t->where, "its backup", err);
    if (memory < 0)
        return memory;
    const int rc = exists ? es_known_place_check_mounted(db, t->where, "its backup", err) : es_target_make(t, db, err);
    if (rc < 0)
        return rc;
    es_known_place_remember(db, t->where);
    return memory;
}

static int lock_record(struct es_backup_follower *f, esdb *db, struct esdb_error *err) {
    if (db->settings.backup)
        return es_fail(err, ESDB_EUSAGE, "%s: is a backup; only a store can be followed", db->path);
    const int memory = make_target(f->s.target, db, err);
    int rc = memory < 0 ? memory : 0;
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
    if (f->outside != ES_OUTSIDE_AS_BEFORE)
        f->record.archives.no_archive = f->outside == ES_OUTSIDE_LEFT_OUT;
    if (memory == ES_PLACE_EMPTIED && f->record.confirmed == 0) /* otherwise resume() says it */
        warn_of_lost_backup(f->s.target);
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
        (void)save_record(f, db, false, NULL); /* monitors must also see a target that has never worked */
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
    const uint64_t id = next->key.stamp_us;
    next->key.manifest = id;
    next->now.id = id;
    f->s.last.manifest = id;
    f->record.manifest = id;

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

/* Frees what it can after the target has refused an object with `rc`. Returns whether the target now has more space than
 * it had before the pass, which began after `stamp_us`. */
static bool make_room(struct es_backup_follower *f, int rc, uint64_t stamp_us) {
    const bool drops_expired = es_is_full(rc) || f->s.target->keep_us == 0;
    struct es_buffer listing = {0};
    bool has_more = false;
    if (es_target_list(f->s.target, false, &listing, NULL) == 0 && !has_twin(f, listing))
        has_more = es_target_make_room(&f->s, &f->record, listing, drops_expired) <= stamp_us;
    es_buffer_release(&listing);
    return has_more;
}

/* What a stale node has is still worth sending, but may not be all that was committed. */
static void check_node(struct es_backup_follower *f, esdb *db) {
    struct esdb_error why = {0};
    const bool was_stale = f->is_node_stale;
    f->is_node_stale = es_check_up_to_date(db, was_stale ? ES_NODE_REPORT_MS : ES_NODE_CATCH_UP_MS, &why) != 0;
    if (f->is_node_stale && !was_stale)
        es_warn(ES_WARN_STALE_NODE, ES_STALE_BACKUP_WARNING, why.text);
    if (was_stale && !f->is_node_stale)
        es_notice("%s: this node is up to date again", db->path);
}

static int send_new(struct es_backup_follower *f, esdb *db, struct esdb_error *err) {
    assert(f->is_attached && !f->waiting_ms);
    assert(f->record.history != 0 && f->s.last.history == f->record.history);
    const uint64_t previous_stamp_us = f->s.last.stamp_us;
    f->sent_us = es_clock_us();
    check_node(f, db);

    struct es_target_manifest next = {0};
    int rc = es_send(&f->s, db, &next, err);
    if (rc == 0 && f->s.needs_manifest)
        rc = send_manifest(f, db, &next, err);
    es_target_manifest_release(&next);
    const bool needs_room = rc < 0 && es_target_may_be_full(err) && !f->has_made_room;
    f->has_made_room = needs_room && make_room(f, rc, previous_stamp_us);
    if (f->has_made_room)
        return ES_AGAIN;
    if (rc == ES_AGAIN) {
        f->overtaken++;
        if (f->overtaken % PASSES_MAX == 0)
            return es_fail(err, ESDB_EUNAVAILABLE, "%s: is being compacted; try again", db->path);
    }
    if (rc != 0)
        return rc;

    bool has_sent = f->s.last.stamp_us != previous_stamp_us;
    bool looking_is_free = !es_target_is_command(f->s.target->where);
    if (has_sent || looking_is_free || f->s.target->is_last_pass)
        f->waiting_ms = es_monotonic_ms();
    return 0;
}

/* ---- confirming ---- */

/* A part of a file that the store still has will be sent again. Any other is gone, with the states that need it. */
static void note_lost_part(struct es_sender *s, struct es_file_part *p) {
    struct es_target_manifest *m = &s->manifest;
    const bool is_in_store = p->last == ES_STILL_THERE;
    p->object.fault = "missing";
    s->needs_manifest = true;
    es_notice("%s: has lost a part of %s; %s", s->target->where, ES_PATH(m, p),
              is_in_store ? "sending it again" : "a state from before a scavenge is gone");
    if (is_in_store)
        return;
    for (ES_EACH(es_state, past, m->past))
        if (ES_STATE_HAS(past, p))
            past->replaced_us = 0; /* so long ago that the next manifest drops it */
}

/* Returns 0 if a restore finds all that it needs. If something is lost, sets needs_manifest. */
static int find_all(struct es_sender *s, struct es_buffer listing, bool with_pieces, struct esdb_error *err) {
    struct es_target_manifest *m = &s->manifest;
    int result = es_target_find(s->target, listing, &m->key, err);
    s->needs_manifest = result == ES_MISSING;
    if (result == ES_MISSING)
        es_notice("%s: has lost the manifest; sending it again", s->target->where);

    for (ES_EACH(es_file_part, p, m->parts)) {
        if (result < 0)
            break;
        if (!with_pieces && p->object.kind != ES_RUN)
            continue;
        int rc = es_target_find(s->target, listing, &p->object, err);
        if (rc == ES_MISSING)
            note_lost_part(s, p);
        if (rc != 0)
            result = rc;
    }
    if (s->needs_manifest && es_sender_know(s, m) < 0)
        return -ENOMEM;
    return result;
}

/* Returns 0 if the target shows all that was sent, and ES_AGAIN if something is late or must be sent again. */
static int confirm(struct es_backup_follower *f, struct esdb_error *err) {
    assert(f->waiting_ms && !f->s.needs_manifest);
    const struct es_target *t = f->s.target;
    const bool is_new_manifest = f->record.confirmed != f->s.manifest.now.id;
    struct es_buffer *listing = is_new_manifest ? &f->all : &f->recent;
    if (is_new_manifest)
        f->tidied = 0;
    int rc = es_target_list(t, !is_new_manifest, listing, err);
    if (rc < 0)
        return rc;
    if (has_twin(f, *listing))
        return ES_OTHER_HISTORY;

    rc = find_all(&f->s, *listing, is_new_manifest, err);
    const bool has_lost_objects = f->s.needs_manifest;
    if (rc == 0 || has_lost_objects)
        f->waiting_ms = 0;
    if (rc <= 0)
        return rc;

    if (has_lost_objects) {
        f->losses++;
        if (f->losses > LOSSES_MAX)
            return es_fail(err, ESDB_EUNAVAILABLE, "%s: keeps losing what it has stored", t->where);
    } else if (es_monotonic_ms() - f->waiting_ms > t->limits.timeout_ms) {
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: does not list what it has stored", t->where);
    }
    return ES_AGAIN;
}

static int record_success(struct es_backup_follower *f, esdb *db, struct esdb_error *err) {
    assert(!f->waiting_ms && !f->s.needs_manifest);
    const struct es_state *now = &f->s.manifest.now;
    f->losses = 0;
    f->overtaken = 0;
    f->record.confirmed = now->id;
    f->record.index = now->end.index;
    f->record.position = now->end.position;
    if (!f->is_node_stale)
        f->record.success_us = f->sent_us;
    return save_record(f, db, false, err);
}

/* Since the last pass, the store may have been replaced, or the record removed. */
static bool is_still_attached(const struct es_backup_follower *f, const esdb *db) {
    if (!f->is_attached || db->settings.incarnation != f->s.last.incarnation)
        return false;
    return es_record_is_at(db, f->name, f->lock);
}

static int advance(struct es_backup_follower *f, esdb *db, struct esdb_error *err) {
    int rc = 0;
    if (!is_still_attached(f, db))
        rc = attach(f, db, err);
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
    return record_success(f, db, err);
}

/* The store is opened anew each time: it may have been replaced, and no file that compaction has removed stays open. */
int es_backup_follower_send(struct es_backup_follower *f, struct es_history *out, struct esdb_error *err) {
    struct esdb_error why = {0};
    esdb *db;
    int rc = es_open(f->store, ESDB_READ, &db, &why);
    if (rc < 0)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s", why.text);
    rc = advance(f, db, &why);
    if (rc < 0 && es_check_directory(db, NULL) < 0)
        rc = ES_AGAIN;
    esdb_close(db);

    const struct es_log_end *end = &f->s.manifest.now.end;
    *out = (struct es_history){
        .id = f->record.history,
        .incarnation = f->s.last.incarnation,
        .written_us = f->s.last.stamp_us,
        .end_position = end->position,
        .last_epoch_us = end->last_epoch_us,
        .bytes = f->s.sent,
        .lacks_archives = f->s.lacking_archives > 0,
        .record = f->name,
    };
    if (rc >= 0)
        return rc;
    es_pass_on(err, rc, &why);
    return es_fail(err, rc, "%s", f->s.target->where); /* in case no cause was recorded */
}

void es_backup_follower_advise(const struct es_backup_follower *f, const struct esdb_error *err) {
    if (!es_target_may_be_full(err))
        return;
    const struct es_target *t = f->s.target;
    const char *state = es_is_full(err->code) ? "the target is full:" : "if the target is full,";
    if (f->s.manifest.past.len > 0 && t->keep_us > 0)
        es_notice("%s free some space there, or stop this backup and give up the states from before scavenges with: "
                  "esdb-backup -S %s --follow --once --keep 0 %s",
                  state, ES_SHELL_WORD(f->store), ES_SHELL_OPERAND(t->where));
    else
        es_notice("%s free some space there, or back up to a new target on a larger disk", state);
}

bool es_backup_follower_is_stale(const struct es_backup_follower *f) {
    return f->is_node_stale;
}

/* Manifests come first in a listing, so an old manifest is deleted before the objects that it needs. */
int es_backup_follower_tidy(struct es_backup_follower *f, uint64_t deadline, struct esdb_error *err) {
    assert(!f->s.needs_manifest && f->record.confirmed == f->s.manifest.now.id);
    const struct es_object *all = (void *)f->all.at;
    const size_t count = f->all.len / sizeof *all;
    int deleted = 0;
    for (; f->tidied < count; f->tidied++) {
        if (deleted >= DELETIONS_MIN && es_monotonic_ms() >= deadline)
            break;
        const struct es_object *o = &all[f->tidied];
        if (o->history != f->record.history || o->is_needed)
            continue;
        int rc = es_target_delete(f->s.target, o, err);
        if (rc < 0)
            return rc;
        deleted++;
    }
    return 0;
}
