/* backup_target.c: lists, restores, verifies and forgets the histories at a target. TARGET.md section 5.
 *
 * A restore makes an ordinary backup of the newest state beside its destination, and restores from that by hard links.
 * If an earlier state is wanted, it fetches that too; the newest one then tells what was erased since. */
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "libcore/backup/archive_tally.h"
#include "libcore/backup/backup_kind.h"
#include "libcore/backup/backup_record.h"
#include "libcore/backup/continuous/continuous_backup.h"
#include "libcore/backup/continuous/fetch.h"
#include "libcore/backup/restore_omitted.h"
#include "libcore/base/number.h"
#include "libcore/base/rfc3339.h"
#include "libcore/files/new_directory.h"
#include "libcore/os/calls.h"
#include "libcore/os/child.h"
#include "libcore/store/store.h"

/* The states that a restore fetches, in this order. */
enum { STAGE_NEWEST, STAGE_EARLIER, STAGES };

struct reading {
    const struct es_target *t;
    struct es_backup_reader b;
    struct es_buffer histories; /* struct es_history, in the order in which they were last written */
    struct es_history *newest;  /* in `histories` */
    struct es_history chosen;
    const char *directory; /* beside which the stages are; NULL: nothing is restored */
    struct es_new_directory stages[STAGES];
    char paths[STAGES][PATH_MAX];
    struct es_owner owner;     /* of the stages, and so of the restored store */
    size_t staged;             /* how many stages were begun */
    struct es_buffer verified; /* uint64_t, ascending: hashes of the keys of objects that were found intact */
    struct esdb_error *err;
};

/* ---- histories ---- */

static void count_object(struct es_history *h, const struct es_object *o) {
    h->objects++;
    h->bytes += o->size;
    if (o->stamp_us > h->written_us)
        h->written_us = o->stamp_us;
    if (o->kind == ES_PIECE)
        return;
    h->is_complete = true;
    if (o->end.position >= h->end_position) {
        h->end_position = o->end.position;
        h->last_epoch_us = o->end.last_epoch_us;
    }
}

/* Describes each history from the keys of its objects, which are next to each other in the listing. */
static int sum_up(struct reading *r) {
    const struct es_object *all = (void *)r->b.listing.at;
    const size_t count = r->b.listing.len / sizeof *all;
    struct es_history h = {0};
    for (size_t i = 0; i < count; i++) {
        const struct es_object *o = &all[i];
        assert(o->history >= h.id); /* es_target_list() has sorted them */
        if (o->history != h.id)
            h = (struct es_history){.id = o->history, .incarnation = o->incarnation};
        count_object(&h, o);
        bool is_last_of_history = i + 1 == count || all[i + 1].history != h.id;
        if (is_last_of_history)
            es_buffer_add(&r->histories, &h, sizeof h);
    }
    return es_buffer_check(&r->histories);
}

static bool has_later_events(const struct es_history *a, const struct es_history *b) {
    if (a->last_epoch_us != b->last_epoch_us)
        return a->last_epoch_us > b->last_epoch_us;
    return a->end_position > b->end_position;
}

static bool is_further(const struct es_history *a, const struct es_history *b) {
    if (a->is_complete != b->is_complete)
        return a->is_complete;
    if (has_later_events(a, b))
        return true;
    if (has_later_events(b, a))
        return false;
    return a->written_us > b->written_us;
}

static int by_time(const void *a, const void *b) {
    const struct es_history *x = a, *y = b;
    return (x->written_us > y->written_us) - (x->written_us < y->written_us);
}

/* Sorts the histories. The newest is the furthest one of the incarnation that was written last. */
static void find_newest(struct reading *r) {
    struct es_history *all = (void *)r->histories.at;
    const size_t count = r->histories.len / sizeof *all;
    assert(count > 0);
    qsort(all, count, sizeof *all, by_time);
    r->newest = &all[count - 1];
    for (ES_EACH(es_history, h, r->histories))
        if (h->incarnation == r->newest->incarnation && is_further(h, r->newest))
            r->newest = h;
    r->newest->is_newest = true;
}

static int refuse_other(const char *where, struct esdb_error *err) {
    int dir = es_open_directory(where);
    if (dir == -EACCES)
        return es_fail(err, dir, "%s", where);
    es_close(&dir);
    return es_fail(err, ESDB_EUSAGE, "%s: is not the target of a continuous backup", where);
}

/* Lists the target and chooses a history; 0 means the newest. Call finish() in any case. */
static int begin(struct reading *r, const struct es_target *t, uint64_t history, struct esdb_error *err) {
    *r = (struct reading){.t = t, .b = ES_NO_BACKUP_READER, .owner = es_target_owner(t), .err = err};
    if (!es_is_continuous(t->where))
        return refuse_other(t->where, err);
    int rc = es_backup_reader_init(&r->b, t, true, err);
    if (rc == 0)
        rc = sum_up(r);
    if (rc < 0)
        return rc;
    if (r->histories.len == 0)
        return es_fail(err, ESDB_ENOTFOUND, "%s: holds no backup", t->where);

    find_newest(r);
    const uint64_t wanted = history ? history : r->newest->id;
    for (ES_EACH(es_history, h, r->histories))
        if (h->id == wanted)
            r->chosen = *h;
    if (!r->chosen.id)
        return es_fail(err, ESDB_ENOTFOUND, "%s: has no history %" PRIx64, t->where, history);
    return 0;
}

static void unstage(struct reading *r) {
    while (r->staged > 0)
        es_new_directory_abort(&r->stages[--r->staged]);
}

static void tell_fault(const struct reading *r, const struct es_object *o, const char *what) {
    char key[ES_KEY_ROOM];
    if (o->fault)
        es_notice("%s: %s is %s (%s)", r->t->where, es_object_key(o, key), o->fault, what);
}

static int finish(struct reading *r, int rc) {
    for (ES_EACH(es_object, o, r->b.listing))
        tell_fault(r, o, "a manifest");
    for (ES_EACH(es_file_part, p, r->b.manifest.parts))
        tell_fault(r, &p->object, ES_PATH(&r->b.manifest, p));
    unstage(r);
    es_backup_reader_release(&r->b);
    es_buffer_release(&r->histories);
    es_buffer_release(&r->verified);
    return rc;
}

static int read_manifest(struct reading *r, uint64_t history) {
    return es_backup_read_manifest(&r->b, history, r->err);
}

/* Returns 0 if all objects of a state's log are there. */
static int find_log(struct reading *r, const struct es_state *s) {
    for (ES_EACH(es_file_part, p, r->b.manifest.parts)) {
        if (!p->segment || !ES_STATE_HAS(s, p))
            continue;
        int rc = es_target_find(r->t, r->b.listing, &p->object, r->err);
        if (rc < 0 || rc == ES_MISSING)
            return rc;
    }
    return s->id ? 0 : ES_MISSING;
}

static int add_state(struct reading *r, struct es_history h, const struct es_state *s, struct es_buffer *out) {
    int rc = find_log(r, s);
    if (rc < 0)
        return rc;
    h.is_complete = rc == 0;
    h.end_position = s->end.position;
    h.last_epoch_us = s->end.last_epoch_us;
    h.replaced_us = s->replaced_us;
    return es_buffer_add(out, &h, sizeof h);
}

static int find_newest_log(struct es_backup_reader *b, void *context, struct esdb_error *err) {
    (void)err;
    return find_log(context, &b->manifest.now);
}

/* Adds the states of a history, the newest first. */
static int add_history(struct reading *r, const struct es_history *h, struct es_buffer *out) {
    int rc = read_manifest(r, h->id);
    if (rc == 0)
        rc = es_backup_read(&r->b, find_newest_log, r, r->err);
    if (rc >= 0)
        rc = add_state(r, *h, &r->b.manifest.now, out);
    if (rc != 0)
        return rc;
    if (r->b.manifest.is_short)
        es_warn(ES_WARN_INCOMPLETE_BACKUP, "%s: history %" PRIx64 " has lost some of its latest objects", r->t->where,
                h->id);

    const struct es_state *past = (void *)r->b.manifest.past.at;
    for (size_t i = r->b.manifest.past.len / sizeof *past; rc == 0 && i > 0; i--)
        rc = add_state(r, *h, &past[i - 1], out);
    return rc;
}

int es_continuous_list(const struct es_target *t, struct es_buffer *out, struct esdb_error *err) {
    struct reading r;
    int rc = begin(&r, t, 0, err);
    for (ES_EACH(es_history, h, r.histories))
        if (rc == 0)
            rc = add_history(&r, h, out);
    return finish(&r, rc);
}

/* Refuses to forget the chosen history unless the newest one can take its place. */
static int check_superseded(struct reading *r) {
    const struct es_target *t = r->t;
    int rc = read_manifest(r, r->newest->id);
    if (rc != 0)
        return rc;
    if (r->chosen.is_complete) {
        bool has_successor = !r->chosen.is_newest && find_log(r, &r->b.manifest.now) == 0;
        if (!has_successor)
            return es_fail(r->err, ESDB_ECONFLICT,
                           "%s: history %" PRIx64 " cannot be forgotten before a newer one is complete", t->where,
                           t->history);
    }
    if (has_later_events(&r->chosen, r->newest))
        return es_fail(r->err, ESDB_ECONFLICT,
                       "%s: history %" PRIx64 " cannot be forgotten while it has later events than the newest",
                       t->where, t->history);
    return 0;
}

static int delete_chosen(struct reading *r) {
    const struct es_target *t = r->t;
    es_warn(ES_WARN_UNNAMED, "if a store still uses history %" PRIx64 ", it loses its backup: restart its follower",
            t->history);
    uint64_t done = 0;
    for (ES_EACH(es_object, o, r->b.listing)) {
        if (o->history != r->chosen.id)
            continue;
        int rc = es_target_delete(t, o, r->err);
        done += o->size;
        t->progress(t->context, done, r->chosen.bytes);
        if (rc != 0)
            return rc;
    }
    return 0;
}

int es_continuous_forget(const struct es_target *t, struct es_history *out, struct esdb_error *err) {
    struct reading r;
    int rc = begin(&r, t, t->history, err);
    if (rc == 0)
        rc = check_superseded(&r);
    if (rc == 0)
        rc = delete_chosen(&r);
    *out = r.chosen;
    return finish(&r, rc);
}

/* ---- fetching ---- */

static int fail_after(struct reading *r, int code, const char *what, struct es_log_end end, const char *advice) {
    char when[ES_RFC3339_ROOM];
    if (end.position == 0)
        return es_fail(r->err, code, "%s: %s its beginning%s", r->t->where, what, advice);
    es_rfc3339(end.last_epoch_us, ES_TO_SECONDS, when);
    return es_fail(r->err, code, "%s: %s position %" PRIu64 " (%s)%s", r->t->where, what, end.position - 1, when,
                   advice);
}

static bool is_damaged(const struct reading *r, bool derived_files_count) {
    for (ES_EACH(es_file_part, p, r->b.manifest.parts))
        if (p->object.fault && (derived_files_count || !p->is_derived))
            return true;
    return r->b.manifest.is_short || !r->b.manifest.now.id;
}

/* Damage to the runs after the manifest is no gap: the log ends before it. */
static int refuse_gap(struct reading *r) {
    const struct es_file_part *head = NULL; /* the first part of the current file */
    const struct es_file_part *gap = NULL;  /* that of the earliest damaged segment */
    for (ES_EACH(es_file_part, p, r->b.manifest.parts)) {
        if (p->object.offset == 0)
            head = p;
        bool is_after_manifest = p->object.manifest == r->b.manifest.now.id;
        if (!p->object.fault || !p->segment || is_after_manifest)
            continue;
        if (!gap || p->segment < gap->segment)
            gap = head;
    }
    if (!gap)
        return 0;
    const char *advice = "; restore --salvage recovers the intact events";
    return fail_after(r, ESDB_ECORRUPT, "has a gap after", gap->object.end, advice);
}

/* A restore links the fetched files, and a linked file is never given away, so they get their owner now. Other users get
 * only the rights that they have in the directory of the new store. */
static int hand_over(const struct reading *r, const struct es_new_directory *hidden, const char *directory) {
    struct stat st;
    const mode_t of_others = es_fstatat(AT_FDCWD, directory, &st) == 0 ? st.st_mode & S_IRWXO : 0;
    int rc = es_fstat(hidden->dir, &st);
    if (rc == 0 && (st.st_uid != r->owner.uid || st.st_gid != r->owner.gid))
        rc = es_give_tree(hidden->dir, r->owner);
    if (rc == 0)
        rc = es_set_directory_mode(hidden->dir, 0700 | (r->b.manifest.mode & (07770 | of_others)));
    return rc < 0 ? es_fail(r->err, rc, "%s", hidden->temporary) : 0;
}

/* Fetches a state into a hidden directory beside `directory`. */
static int stage(struct reading *r, struct es_state *state, const char *directory) {
    const bool is_earlier = state != &r->b.manifest.now;
    assert(r->staged == (is_earlier ? STAGE_EARLIER : STAGE_NEWEST));
    struct es_new_directory *hidden = &r->stages[r->staged];
    char *path = r->paths[r->staged];
    r->staged++;

    size_t len = strlen(directory);
    while (len > 1 && directory[len - 1] == '/')
        len--;
    snprintf(path, PATH_MAX, "%.*s.%s", (int)len, directory, is_earlier ? "earlier" : "fetched");
    int rc = es_new_directory_begin(hidden, path, r->owner.uid, es_is_restored_file, r->err);
    if (rc < 0)
        return rc;
    int newest = is_earlier ? r->stages[STAGE_NEWEST].dir : -1;
    rc = es_fetch(r->t, &r->b.manifest, state, hidden->dir, newest, r->err);
    return rc < 0 ? rc : hand_over(r, hidden, directory);
}

static void tell_of_other_histories(const struct reading *r, bool is_restoring) {
    const size_t count = r->histories.len / sizeof(struct es_history);
    if (count > 1)
        es_notice("%s: reading history %" PRIx64 "; 'esdb-backup list' shows the others", r->t->where, r->chosen.id);
    for (ES_EACH(es_history, h, r->histories)) {
        if (!h->is_complete && h->written_us > r->chosen.written_us)
            es_warn(ES_WARN_INCOMPLETE_BACKUP, "%s: history %" PRIx64 " is newer, but has no manifest", r->t->where,
                    h->id);
        else if (is_restoring && !r->t->history && has_later_events(h, &r->chosen))
            es_warn(ES_WARN_INCOMPLETE_BACKUP, "%s: history %" PRIx64 " has later events; --history restores it",
                    r->t->where, h->id);
    }
}

static uint64_t hash_of_key(const struct es_object *o) {
    char key[ES_KEY_ROOM];
    es_object_key(o, key);
    return fmt_checksum(key, strlen(key));
}

/* An archive is verified as a whole, so only files without any fault count. */
static int remember_intact_files(struct reading *r) {
    const struct es_target_manifest *m = &r->b.manifest;
    es_buffer_clear(&r->verified);
    for (ES_EACH(es_file_part, first, m->parts)) {
        const struct es_file_part *end = first->object.offset == 0 ? es_file_parts_end(m, first) : first;
        bool is_intact = true;
        for (const struct es_file_part *p = first; p < end; p++)
            is_intact &= !p->object.fault;
        for (const struct es_file_part *p = first; is_intact && p < end; p++) {
            const uint64_t hash = hash_of_key(&p->object);
            es_buffer_add(&r->verified, &hash, sizeof hash);
        }
    }
    if (r->verified.len > 0)
        qsort(r->verified.at, r->verified.len / sizeof(uint64_t), sizeof(uint64_t), es_by_number);
    return r->verified.failed ? es_fail(r->err, -ENOMEM, "%s", r->t->where) : 0;
}

/* Objects never change, so an attempt reads only what the one before has not found intact. Otherwise a busy follower would overtake
 * every attempt at a large backup. */
static int verify_once(struct reading *r) {
    struct es_target_manifest *m = &r->b.manifest;
    const size_t count = r->verified.len / sizeof(uint64_t);
    for (ES_EACH(es_file_part, p, m->parts)) {
        const uint64_t hash = hash_of_key(&p->object);
        p->is_verified = count > 0 && bsearch(&hash, r->verified.at, count, sizeof hash, es_by_number);
    }
    const int rc = es_fetch(r->t, m, &m->now, -1, -1, r->err);
    return rc == 0 ? remember_intact_files(r) : rc;
}

static int fetch_once(struct es_backup_reader *b, void *context, struct esdb_error *err) {
    struct reading *r = context;
    int rc = 0;
    (void)err;
    unstage(r);
    if (b->manifest.now.id && r->directory)
        rc = stage(r, &b->manifest.now, r->directory);
    else if (b->manifest.now.id)
        rc = verify_once(r);
    return rc == 0 && is_damaged(r, true) ? ES_MISSING : rc;
}

/* Fetches the newest state; directory NULL: only reads. Missing and damaged objects are no error here: is_damaged() tells
 * of them. */
static int fetch_newest(struct reading *r, const char *directory) {
    tell_of_other_histories(r, directory != NULL);
    r->directory = directory;
    int rc = read_manifest(r, r->chosen.id);
    if (rc == 0)
        rc = es_backup_read(&r->b, fetch_once, r, r->err);
    if (rc >= 0 && !r->b.manifest.now.id)
        return es_fail(r->err, ESDB_ECORRUPT,
                       "%s: history %" PRIx64 " cannot be restored: its manifest is lost, damaged or not sent yet",
                       r->t->where, r->chosen.id);
    return rc < 0 ? rc : 0;
}

/* Compares the archives of the newest state with what the store had archived by then. */
static int audit_archives(struct reading *r, esdb *db) {
    struct es_archive_tally tally = {.db = db, .end = r->b.manifest.now.end.position};
    for (ES_EACH(es_file_part, p, r->b.manifest.parts))
        if (p->object.offset == 0 && es_file_part_archive(&r->b.manifest, p))
            es_archive_tally_take(&tally, es_file_part_archive(&r->b.manifest, p));
    int rc = es_archive_tally_audit(&tally, r->err);
    if (rc == 0)
        es_archive_tally_warn(&tally);
    if (rc == 0 && tally.lacking > 0)
        rc = es_fail(r->err, ESDB_EINCOMPLETE, "%s: " ES_LACKS_ARCHIVES, r->t->where);
    es_archive_tally_release(&tally);
    return rc;
}

int es_continuous_check_outside(esdb *db, const char *where, struct esdb_error *err) {
    struct es_backup_record record;
    char name[ES_NAME_SIZE];
    if (es_record_name(where, name) == 0 && es_record_read(db, name, &record) && record.archives.no_archive)
        return 0;
    return es_check_outside_archives_covered(db, err);
}

bool es_continuous_is_in_first_pass(const esdb *db, const char *where) {
    struct es_backup_record record;
    char name[ES_NAME_SIZE];
    return es_record_name(where, name) == 0 && es_record_read(db, name, &record) && record.confirmed == 0;
}

int es_continuous_verify(const struct es_target *t, esdb *db, struct es_history *out, struct esdb_error *err) {
    struct es_backup_record record = {.history = t->history};
    char name[ES_NAME_SIZE];
    struct reading r;
    if (db && (es_record_name(t->where, name) < 0 || !es_record_read(db, name, &record)))
        return es_fail(err, ESDB_ENOTFOUND,
                       "%s: has no record of a backup to %s; without -S, the target alone is verified", db->path,
                       t->where);
    int rc = begin(&r, t, record.history, err);
    if (rc == 0)
        rc = fetch_newest(&r, NULL);
    if (rc == 0)
        rc = refuse_gap(&r);
    if (rc == 0 && is_damaged(&r, true))
        rc = fail_after(&r, ESDB_ECORRUPT, "is damaged; its log can be restored up to", r.b.manifest.now.end, "");
    if (rc == 0 && (r.b.manifest.now.end.index < record.index || r.b.manifest.now.id < record.confirmed))
        rc = fail_after(&r, ESDB_ECORRUPT, "has lost its newest objects, and ends at", r.b.manifest.now.end, "");
    if (rc == 0 && db)
        rc = audit_archives(&r, db);
    *out = r.chosen;
    out->end_position = r.b.manifest.now.end.position;
    out->last_epoch_us = r.b.manifest.now.end.last_epoch_us;
    return finish(&r, rc);
}

/* ---- restoring ---- */

/* Finds the first position that a restore leaves out. UINT64_MAX: it has no limit. */
static int find_stop(struct reading *r, const struct esdb_restore_options *o, uint64_t *stop) {
    *stop = o->to_position == UINT64_MAX ? UINT64_MAX : o->to_position + 1;
    if (o->until_us == UINT64_MAX)
        return 0;
    esdb *db = NULL;
    int rc = es_open(r->stages[STAGE_NEWEST].temporary, ESDB_READ, &db, r->err);
    if (rc != 0)
        return rc;
    rc = esdb_position_at(db, o->until_us + 1, stop, r->err);
    esdb_close(db);
    return rc;
}

/* Turns to the oldest state that has all wanted positions, because scavenges have taken the least from it. */
static int go_back(struct reading *r, const char *directory, const struct esdb_restore_options *o) {
    uint64_t stop;
    int rc = find_stop(r, o, &stop);
    if (rc != 0)
        return rc;
    for (ES_EACH(es_state, s, r->b.manifest.past)) {
        bool has_all_wanted = s->end.position >= stop || s->end.last_epoch_us > o->until_us;
        if (!has_all_wanted)
            continue;
        rc = stage(r, s, directory);
        if (rc < 0)
            return rc;
        return refuse_gap(r);
    }
    return 0;
}

/* Finds out before the download whether the destination will do, and who is to own the store. */
static int check_destination(struct reading *r, const char *directory, struct esdb_error *err) {
    struct es_new_directory n;
    int rc = es_new_directory_begin(&n, directory, r->owner.uid, es_is_restored_file, err);
    if (rc == 0)
        rc = es_new_directory_is_free(&n, err);
    if (rc == 0)
        r->owner = es_owner_of_place(n.parent, n.name, r->owner);
    es_new_directory_abort(&n);
    return rc;
}

static int restore_staged(struct reading *r, const char *directory, struct es_restoring how,
                          struct esdb_backup_result *out) {
    assert(r->staged > 0);
    const size_t last_stage = r->staged - 1;
    const char *staged = r->stages[last_stage].temporary;
    struct esdb_error why = {0};
    how.is_fetched = true;
    how.newer = last_stage == STAGE_EARLIER ? r->stages[STAGE_NEWEST].temporary : NULL;
    struct esdb_backup_result result = {.end_position = UINT64_MAX}; /* stays so unless the store is made */
    int rc = es_restore(staged, directory, &how, &result, &why);
    const bool is_restored = result.end_position != UINT64_MAX;
    if (is_restored)
        *out = result;
    if (is_restored && rc == ESDB_EINCOMPLETE && is_damaged(r, false)) { /* the error below says where the log ends */
        es_notice("%s", why.text);
        rc = 0;
    }

    /* The user knows nothing of the hidden directory, so the message and the figures speak of the target. */
    if (rc < 0 && strncmp(why.text, staged, strlen(staged)) == 0) {
        es_fail(r->err, ESDB_EUSAGE, "%s%s", r->t->where, why.text + strlen(staged));
        r->err->code = rc; /* es_fail() would have added the text of an errno a second time */
    }
    out->copied = out->segments;
    out->linked = 0;
    out->cloned = 0;
    out->new_bytes = out->bytes;
    if (rc != 0)
        return es_pass_on(r->err, rc, &why);

    if (!is_damaged(r, false))
        return 0;
    if (how.salvage)
        return es_fail(r->err, ESDB_EINCOMPLETE, "%s: is incomplete; restored what could be salvaged", r->t->where);
    const struct es_log_end end = {.position = out->end_position, .last_epoch_us = out->last_epoch_us};
    return fail_after(r, ESDB_EINCOMPLETE, "is incomplete; restored up to", end, "");
}

int es_restore_from(const struct es_target *t, const char *directory, const struct es_restoring *how,
                    struct esdb_backup_result *out, struct esdb_error *err) {
    struct reading r;
    int rc = how->archive ? es_omitted_check_directory(how->archive, t->where, directory, err) : 0;
    if (rc < 0)
        return rc;
    if (!es_is_continuous(t->where))
        return es_restore(t->where, directory, how, out, err);
    rc = begin(&r, t, t->history, err);
    if (rc == 0)
        rc = check_destination(&r, directory, err);
    if (rc == 0)
        rc = fetch_newest(&r, directory);
    if (rc == 0 && !how->salvage)
        rc = refuse_gap(&r);
    if (rc == 0)
        rc = go_back(&r, directory, &how->o);
    if (rc >= 0)
        rc = restore_staged(&r, directory, *how, out);
    return finish(&r, rc);
}
