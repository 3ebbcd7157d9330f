/* backup_target.c: lists, restores, verifies and forgets the histories at a target. TARGET.md section 5.
 *
 * A restore makes an ordinary backup of the newest state beside its destination, and restores from that by hard links. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "libcore/backup/continuous/backup_record.h"
#include "libcore/backup/continuous/continuous_backup.h"
#include "libcore/backup/continuous/fetch.h"
#include "libcore/files/new_directory.h"
#include "libcore/os/calls.h"
#include "libcore/os/child.h"

#define ATTEMPTS 10 /* a follower may delete what it has merged while we read */

struct reading {
    const struct es_target *t;
    struct es_buffer listing, histories;
    struct es_history *newest, chosen;
    struct es_target_manifest m;
    struct es_new_directory stages[2]; /* for the newest state, and for an earlier one */
    char paths[2][PATH_MAX];
    size_t staged;
    struct esdb_error *err;
};

bool es_is_continuous(const char *target) {
    bool is_ordinary = es_path_exists(target); /* a directory may have any name */
    return (es_target_is_command(target) && !is_ordinary) || es_target_is_directory(target);
}

/* ---- histories ---- */

static int sum_up(struct reading *r) {
    struct es_history h = {0};
    for (ES_EACH(es_object, o, r->listing)) {
        if (o->history != h.id)
            h = (struct es_history){.id = o->history, .incarnation = o->incarnation};
        h.objects++;
        h.bytes += o->size;
        h.is_complete |= o->kind != ES_PIECE;
        h.written_us = o->stamp_us > h.written_us ? o->stamp_us : h.written_us;
        if (o->kind != ES_PIECE && o->end.position >= h.end_position) {
            h.end_position = o->end.position;
            h.last_epoch_us = o->end.last_epoch_us;
        }
        if ((unsigned char *)(o + 1) == r->listing.at + r->listing.len || o[1].history != h.id)
            es_buffer_add(&r->histories, &h, sizeof h);
    }
    return es_buffer_check(&r->histories);
}

static bool has_later_events(const struct es_history *a, const struct es_history *b) {
    return a->last_epoch_us != b->last_epoch_us ? a->last_epoch_us > b->last_epoch_us
                                                : a->end_position > b->end_position;
}

static bool is_further(const struct es_history *a, const struct es_history *b) {
    if (a->is_complete != b->is_complete)
        return a->is_complete;
    return has_later_events(a, b) || (!has_later_events(b, a) && a->written_us > b->written_us);
}

static int by_time(const void *a, const void *b) {
    const struct es_history *x = a, *y = b;
    return (x->written_us > y->written_us) - (x->written_us < y->written_us);
}

/* Call finish() in any case. */
static int begin(struct reading *r, const struct es_target *t, uint64_t history, struct esdb_error *err) {
    *r = (struct reading){t, .err = err};
    if (!es_is_continuous(t->where))
        return es_fail(err, ESDB_EUSAGE, "%s: is not the target of a continuous backup", t->where);
    int rc = es_target_list(t, false, &r->listing, err);
    if (rc == 0)
        rc = sum_up(r);
    if (rc < 0 || r->histories.len == 0)
        return rc < 0 ? rc : es_fail(err, ESDB_ENOTFOUND, "%s: holds no backup", t->where);
    qsort(r->histories.at, r->histories.len / sizeof r->chosen, sizeof r->chosen, by_time);
    r->newest = (void *)(r->histories.at + r->histories.len - sizeof r->chosen);
    for (ES_EACH(es_history, h, r->histories)) /* of the incarnation that was written last, the furthest */
        if (h->incarnation == r->newest->incarnation && is_further(h, r->newest))
            r->newest = h;
    r->newest->is_newest = true;
    for (ES_EACH(es_history, h, r->histories))
        if (history ? h->id == history : h->is_newest)
            r->chosen = *h;
    return r->chosen.id ? 0 : es_fail(err, ESDB_ENOTFOUND, "%s: has no history %" PRIx64, t->where, history);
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
    for (ES_EACH(es_object, o, r->listing))
        tell_fault(r, o, "a manifest");
    for (ES_EACH(es_file_part, p, r->m.parts))
        tell_fault(r, &p->object, ES_PATH(&r->m, p));
    unstage(r);
    es_target_manifest_release(&r->m);
    es_buffer_release(&r->listing);
    es_buffer_release(&r->histories);
    return rc;
}

static int read_manifest(struct reading *r, uint64_t history) {
    return es_target_manifest_get(r->t, r->listing, history, UINT64_MAX, &r->m, r->err);
}

/* Returns 0 if all objects of a state's log are there. */
static int find_log(struct reading *r, const struct es_state *s) {
    for (ES_EACH(es_file_part, p, r->m.parts)) {
        int rc = p->segment && ES_STATE_HAS(s, p) ? es_target_find(r->t, r->listing, &p->object, r->err) : 0;
        if (rc < 0 || rc == ES_MISSING)
            return rc;
    }
    return s->id ? 0 : ES_MISSING;
}

static int add_state(struct reading *r, struct es_history h, const struct es_state *s, struct es_buffer *out) {
    int rc = find_log(r, s);
    h.is_complete = rc == 0;
    h.end_position = s->end.position;
    h.last_epoch_us = s->end.last_epoch_us;
    h.replaced_us = s->replaced_us;
    return rc < 0 ? rc : es_buffer_add(out, &h, sizeof h);
}

int es_continuous_list(const struct es_target *t, struct es_buffer *out, struct esdb_error *err) {
    struct reading r;
    int rc = begin(&r, t, 0, err);
    for (ES_EACH(es_history, h, r.histories)) {
        if (rc == 0)
            rc = read_manifest(&r, h->id);
        if (rc == 0)
            rc = add_state(&r, *h, &r.m.now, out);
        if (rc == 0 && r.m.is_short)
            es_notice("%s: history %" PRIx64 " has lost some of its latest objects", t->where, h->id);
        const struct es_state *past = (void *)r.m.past.at;
        for (size_t i = r.m.past.len / sizeof *past; rc == 0 && i-- > 0;)
            rc = add_state(&r, *h, &past[i], out);
    }
    return finish(&r, rc);
}

int es_continuous_forget(const struct es_target *t, struct es_history *out, struct esdb_error *err) {
    struct reading r;
    uint64_t done = 0;
    int rc = begin(&r, t, t->history, err);
    if (rc == 0)
        rc = read_manifest(&r, r.newest->id);
    if (rc == 0 && r.chosen.is_complete && (r.chosen.is_newest || find_log(&r, &r.m.now) != 0))
        rc = es_fail(err, ESDB_ECONFLICT, "%s: history %" PRIx64 " cannot be forgotten before a newer one is complete",
                     t->where, t->history);
    if (rc == 0 && has_later_events(&r.chosen, r.newest))
        rc = es_fail(err, ESDB_ECONFLICT,
                     "%s: history %" PRIx64 " cannot be forgotten while it has later events than the newest", t->where,
                     t->history);
    if (rc == 0)
        es_notice("warning: if a store still uses history %" PRIx64 ", it loses its backup: restart its follower",
                  t->history);
    for (ES_EACH(es_object, o, r.listing))
        if (rc == 0 && o->history == r.chosen.id) {
            rc = es_target_delete(t, o, err);
            done += o->size;
            t->progress(t->context, done, r.chosen.bytes);
        }
    *out = r.chosen;
    return finish(&r, rc);
}

/* ---- fetching ---- */

static int fail_after(struct reading *r, int code, const char *what, struct es_log_end end, const char *advice) {
    char when[32] = "";
    struct tm tm;
    if (end.position == 0)
        return es_fail(r->err, code, "%s: %s its beginning%s", r->t->where, what, advice);
    if (gmtime_r(&(time_t){(time_t)(end.last_epoch_us / 1000000)}, &tm))
        strftime(when, sizeof when, "%FT%TZ", &tm);
    return es_fail(r->err, code, "%s: %s position %" PRIu64 " (%s)%s", r->t->where, what, end.position - 1, when,
                   advice);
}

static bool is_damaged(const struct reading *r, bool derived_files_count) {
    for (ES_EACH(es_file_part, p, r->m.parts))
        if (p->object.fault && (derived_files_count || !p->is_derived))
            return true;
    return r->m.is_short || !r->m.now.id;
}

/* Damage to the runs after the manifest is no gap: the log ends before it. */
static int refuse_gap(struct reading *r) {
    const struct es_file_part *head = NULL, *gap = NULL; /* first parts of files */
    for (ES_EACH(es_file_part, p, r->m.parts)) {
        head = p->object.offset == 0 ? p : head;
        if (p->object.fault && p->segment && p->object.manifest != r->m.now.id && (!gap || p->segment < gap->segment))
            gap = head;
    }
    const char *advice = "; restore --salvage recovers the intact events";
    return gap ? fail_after(r, ESDB_ECORRUPT, "has a gap after", gap->object.end, advice) : 0;
}

/* Fetches a state into a hidden directory beside `directory`. */
static int stage(struct reading *r, struct es_state *state, const char *directory) {
    size_t n = r->staged++, len = strlen(directory);
    while (len > 1 && directory[len - 1] == '/')
        len--;
    snprintf(r->paths[n], PATH_MAX, "%.*s.%s", (int)len, directory, n ? "earlier" : "fetched");
    int rc = es_new_directory_begin(&r->stages[n], r->paths[n], es_uid(), es_is_restored_file, r->err);
    return rc < 0 ? rc : es_fetch(r->t, &r->m, state, r->stages[n].dir, n ? r->stages[0].dir : -1, r->err);
}

/* Lists the target again, and returns 1 if it has a new manifest. */
static int has_advanced(struct reading *r) {
    struct es_buffer listings[2] = {r->listing};
    uint64_t newest[2] = {0};
    int rc = es_target_list(r->t, true, &listings[1], r->err);
    for (int i = 0; i < 2; i++)
        for (ES_EACH(es_object, o, listings[i]))
            newest[i] = o->history == r->chosen.id && o->kind == ES_MANIFEST ? o->stamp_us : newest[i];
    bool differs = newest[0] != newest[1];
    r->listing = listings[differs];
    es_buffer_release(&listings[!differs]);
    return rc < 0 ? rc : differs;
}

/* Fetches the newest state; directory NULL: only reads. Damage counts if no new manifest explains it. */
static int fetch_newest(struct reading *r, const char *directory) {
    if (r->histories.len > sizeof r->chosen)
        es_notice("%s: reading history %" PRIx64 "; 'esdb-backup list' shows the others", r->t->where, r->chosen.id);
    for (ES_EACH(es_history, h, r->histories))
        if (!h->is_complete && h->written_us > r->chosen.written_us)
            es_notice("warning: %s: history %" PRIx64 " is newer, but has no manifest", r->t->where, h->id);
        else if (directory && !r->t->history && has_later_events(h, &r->chosen))
            es_notice("warning: %s: history %" PRIx64 " has later events; --history restores it", r->t->where, h->id);
    for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
        unstage(r);
        int rc = read_manifest(r, r->chosen.id);
        if (rc == 0 && r->m.now.id)
            rc = directory ? stage(r, &r->m.now, directory) : es_fetch(r->t, &r->m, &r->m.now, -1, -1, r->err);
        if (rc == 0 && is_damaged(r, true))
            rc = has_advanced(r);
        if (rc == 0 && !r->m.now.id)
            return es_fail(r->err, ESDB_ECORRUPT,
                           "%s: history %" PRIx64 " cannot be restored: its manifest is lost, damaged or not sent yet",
                           r->t->where, r->chosen.id);
        if (rc <= 0)
            return rc;
    }
    return es_fail(r->err, ESDB_EUNAVAILABLE,
                   "%s: is damaged, or changes faster than it can be read; stop its follower and try again",
                   r->t->where);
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
        rc = fail_after(&r, ESDB_ECORRUPT, "is damaged; its log can be restored up to", r.m.now.end, "");
    if (rc == 0 && (r.m.now.end.index < record.index || r.m.now.id < record.confirmed))
        rc = fail_after(&r, ESDB_ECORRUPT, "has lost its newest objects, and ends at", r.m.now.end, "");
    *out = r.chosen;
    out->end_position = r.m.now.end.position;
    out->last_epoch_us = r.m.now.end.last_epoch_us;
    return finish(&r, rc);
}

/* ---- restoring ---- */

/* Turns to the oldest state that has all wanted positions, because scavenges have taken the least from it. */
static int go_back(struct reading *r, const char *directory, const struct esdb_restore_options *o) {
    uint64_t stop = o->to_position == UINT64_MAX ? UINT64_MAX : o->to_position + 1;
    esdb *db = NULL;
    int rc = o->until_us == UINT64_MAX ? 0 : esdb_open(r->stages[0].temporary, ESDB_READ, &db, r->err);
    if (db)
        rc = esdb_position_at(db, o->until_us + 1, &stop, r->err);
    esdb_close(db);
    for (ES_EACH(es_state, s, r->m.past))
        if (rc == 0 && (s->end.position >= stop || s->end.last_epoch_us > o->until_us)) {
            rc = stage(r, s, directory);
            return rc < 0 ? rc : refuse_gap(r);
        }
    return rc;
}

/* Finds out before the download whether the destination will do. */
static int check_destination(const char *directory, struct esdb_error *err) {
    struct es_new_directory n;
    int rc = es_new_directory_begin(&n, directory, es_uid(), es_is_restored_file, err);
    if (rc == 0)
        rc = es_new_directory_is_free(&n, err);
    es_new_directory_abort(&n);
    return rc;
}

static int restore_staged(struct reading *r, const char *directory, struct es_restoring how,
                          struct esdb_backup_result *out) {
    const char *staged = r->stages[r->staged - 1].temporary;
    struct esdb_error why = {0};
    how.is_fetched = true;
    how.newer = r->staged > 1 ? r->stages[0].temporary : NULL;
    int rc = es_restore(staged, directory, &how, out, &why);
    if (rc < 0 && strncmp(why.text, staged, strlen(staged)) == 0) {
        es_fail(r->err, ESDB_EUSAGE, "%s%s", r->t->where, why.text + strlen(staged));
        r->err->code = rc;
    }
    out->copied = out->segments;
    out->linked = out->cloned = 0;
    out->new_bytes = out->bytes;
    if (rc == 0 && how.salvage && is_damaged(r, false))
        return es_fail(r->err, ESDB_EINCOMPLETE, "%s: is incomplete; restored what could be salvaged", r->t->where);
    if (rc == 0 && is_damaged(r, false))
        return fail_after(r, ESDB_EINCOMPLETE, "is incomplete; restored up to",
                          (struct es_log_end){.position = out->end_position, .last_epoch_us = out->last_epoch_us}, "");
    return es_pass_on(r->err, rc, &why);
}

int es_restore_from(const struct es_target *t, const char *directory, const struct es_restoring *how,
                    struct esdb_backup_result *out, struct esdb_error *err) {
    struct reading r;
    if (!es_is_continuous(t->where))
        return es_restore(t->where, directory, how, out, err);
    int rc = begin(&r, t, t->history, err);
    if (rc == 0)
        rc = check_destination(directory, err);
    if (rc == 0)
        rc = fetch_newest(&r, directory);
    if (rc == 0 && !how->salvage)
        rc = refuse_gap(&r);
    if (rc == 0)
        rc = go_back(&r, directory, &how->o);
    return finish(&r, rc < 0 ? rc : restore_staged(&r, directory, *how, out));
}
