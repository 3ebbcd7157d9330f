/* backup_target.c: lists, restores, verifies and forgets the histories at a target. TARGET.md section 5.
 *
 * A restore makes an ordinary backup of the newest state beside its destination, and restores from that by hard links. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "libcore/backup/restore.h"
#include "libcore/continuous/backup_record.h"
#include "libcore/continuous/fetch.h"
#include "libcore/files/file_names.h"
#include "libcore/files/new_directory.h"
#include "libcore/ops/continuous_backup.h"
#include "libcore/os/calls.h"
#include "libcore/os/child.h"

#define ATTEMPTS 10 /* a follower may delete what it has merged while we read */
#define HISTORIES(r) ES_COUNT((r)->histories, struct es_continuous_history)
#define HISTORY(r, i) ES_AT((r)->histories, struct es_continuous_history, i)

struct reading {
    struct es_fetch f;
    struct es_buffer listing, histories;
    struct es_continuous_history chosen;
    struct es_saved_state state;       /* to restore */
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
    struct es_continuous_history h = {0};
    for (size_t i = 0; i < ES_OBJECTS(r->listing); i++) {
        const struct es_object *o = ES_OBJECT(r->listing, i);
        if (o->history != h.id)
            h = (struct es_continuous_history){.id = o->history, .incarnation = o->incarnation};
        h.objects++;
        h.bytes += o->size;
        h.is_complete |= o->kind != ES_PIECE;
        h.written_us = o->stamp_us > h.written_us ? o->stamp_us : h.written_us;
        if (o->kind != ES_PIECE && o->end.position >= h.end_position) {
            h.end_position = o->end.position;
            h.last_epoch_us = o->end.last_epoch_us;
        }
        if (i + 1 == ES_OBJECTS(r->listing) || o[1].history != h.id)
            es_buffer_add(&r->histories, &h, sizeof h);
    }
    return es_buffer_check(&r->histories);
}

static bool is_further(const struct es_continuous_history *a, const struct es_continuous_history *b) {
    if (a->is_complete != b->is_complete)
        return a->is_complete;
    if (a->last_epoch_us != b->last_epoch_us)
        return a->last_epoch_us > b->last_epoch_us;
    return a->end_position != b->end_position ? a->end_position > b->end_position : a->written_us > b->written_us;
}

/* Of the incarnation that was written last, the history that has got furthest. */
static struct es_continuous_history *newest_of(const struct reading *r) {
    struct es_continuous_history *best = HISTORY(r, 0);
    for (size_t i = 0; i < HISTORIES(r); i++)
        if (HISTORY(r, i)->written_us > best->written_us)
            best = HISTORY(r, i);
    for (size_t i = 0; i < HISTORIES(r); i++)
        if (HISTORY(r, i)->incarnation == best->incarnation && is_further(HISTORY(r, i), best))
            best = HISTORY(r, i);
    return best;
}

static int by_time(const void *a, const void *b) {
    const struct es_continuous_history *x = a, *y = b;
    return (x->written_us > y->written_us) - (x->written_us < y->written_us);
}

/* Call finish() in any case. */
static int begin(struct reading *r, const struct es_continuous *c, uint64_t history, struct esdb_error *err) {
    *r = (struct reading){
        .f = {{c->target, c->limits, es_target_is_command(c->target)}, .progress = c->progress, .context = c->context},
        .err = err};
    if (!es_is_continuous(c->target))
        return es_fail(err, ESDB_EUSAGE, "%s: is not the target of a continuous backup", c->target);
    int rc = es_target_list(&r->f.target, false, &r->listing, err);
    if (rc == 0)
        rc = sum_up(r);
    if (rc < 0)
        return rc;
    if (HISTORIES(r) == 0)
        return es_fail(err, ESDB_ENOTFOUND, "%s: holds no backup", c->target);
    qsort(r->histories.at, HISTORIES(r), sizeof(struct es_continuous_history), by_time);
    newest_of(r)->is_newest = true;
    for (size_t i = 0; i < HISTORIES(r); i++)
        if (history ? HISTORY(r, i)->id == history : HISTORY(r, i)->is_newest)
            r->chosen = *HISTORY(r, i);
    return r->chosen.id ? 0 : es_fail(err, ESDB_ENOTFOUND, "%s: has no history %" PRIx64, c->target, history);
}

static void unstage(struct reading *r) {
    while (r->staged > 0)
        es_new_directory_abort(&r->stages[--r->staged]);
}

static int finish(struct reading *r, int rc) {
    for (size_t at = 0; at < r->f.damage.len;) {
        const char *line = r->f.damage.chars + at, *end = memchr(line, '\n', r->f.damage.len - at);
        es_notice("%.*s", (int)(end - line), line);
        at += (size_t)(end - line) + 1;
    }
    unstage(r);
    es_target_manifest_release(&r->f.manifest);
    es_buffer_release(&r->f.damage);
    es_buffer_release(&r->listing);
    es_buffer_release(&r->histories);
    return rc;
}

/* Returns 0 also after damage, which is noted. */
static int read_manifest(struct reading *r, uint64_t history) {
    struct esdb_error why = {0};
    int rc = es_target_manifest_get(&r->f.target, r->listing, history, UINT64_MAX, &r->f.manifest, &why);
    r->f.is_short = rc == 1;
    if (rc == ESDB_ECORRUPT)
        es_target_manifest_release(&r->f.manifest);
    r->state = r->f.manifest.now;
    return rc == 1 || rc == ESDB_ECORRUPT ? es_buffer_printf(&r->f.damage, "%s\n", why.text)
                                          : es_pass_on(r->err, rc, &why);
}

static struct es_continuous_history ending_at(struct es_continuous_history h, const struct es_saved_state *s) {
    h.end_position = s->end.position;
    h.last_epoch_us = s->end.last_epoch_us;
    h.replaced_us = s->replaced_us;
    return h;
}

/* Returns 1 if all objects of a state's log are there. */
static int has_log(struct reading *r, const struct es_saved_state *s) {
    int rc = s->number != 0;
    for (size_t i = 0; rc == 1 && i < ES_FILES(&r->f.manifest); i++) {
        const struct es_saved_file *f = ES_FILE(&r->f.manifest, i);
        for (size_t k = 0; rc == 1 && f->kind == ES_FILE_SEGMENT && es_state_has(s, f) && k < ES_OBJECTS(f->pieces);
             k++)
            if (!bsearch(ES_OBJECT(f->pieces, k), r->listing.at, ES_OBJECTS(r->listing), sizeof(struct es_object),
                         es_object_compare))
                rc = es_target_has(&r->f.target, ES_OBJECT(f->pieces, k), r->err);
    }
    return rc;
}

int es_continuous_list(const struct es_continuous *c, struct es_buffer *out, struct esdb_error *err) {
    struct reading r;
    int rc = begin(&r, c, 0, err);
    for (size_t i = 0; rc == 0 && i < HISTORIES(&r); i++) {
        rc = read_manifest(&r, HISTORY(&r, i)->id);
        for (size_t pasts = ES_PASTS(&r.f.manifest), k = 0; rc == 0 && k <= pasts; k++) {
            const struct es_saved_state *s = k ? ES_PAST(&r.f.manifest, pasts - k) : &r.state;
            struct es_continuous_history h = ending_at(*HISTORY(&r, i), s);
            rc = has_log(&r, s);
            h.is_complete = rc == 1;
            if (rc >= 0)
                rc = es_buffer_add(out, &h, sizeof h);
        }
    }
    return finish(&r, rc);
}

int es_continuous_forget(const struct es_continuous *c, struct es_continuous_history *out, struct esdb_error *err) {
    struct reading r;
    int rc = begin(&r, c, c->history, err);
    if (rc == 0)
        rc = read_manifest(&r, newest_of(&r)->id);
    bool is_replaced = rc == 0 && !r.chosen.is_newest && has_log(&r, &r.state) == 1;
    if (rc == 0 && r.chosen.is_complete && !is_replaced)
        rc = es_fail(err, ESDB_ECONFLICT, "%s: history %" PRIx64 " cannot be forgotten before a newer one is complete",
                     c->target, c->history);
    for (size_t i = 0; rc == 0 && i < ES_OBJECTS(r.listing); i++) {
        if (ES_OBJECT(r.listing, i)->history != r.chosen.id)
            continue;
        rc = es_target_delete(&r.f.target, ES_OBJECT(r.listing, i), err);
        r.f.bytes += ES_OBJECT(r.listing, i)->size;
        c->progress(c->context, r.f.bytes, r.chosen.bytes);
    }
    *out = r.chosen;
    return finish(&r, rc);
}

/* ---- fetching ---- */

static int fail_after(struct reading *r, int code, const char *what, struct es_log_end end, const char *advice) {
    char when[32] = "";
    struct tm tm;
    if (end.position == 0)
        return es_fail(r->err, code, "%s: %s its beginning%s", r->f.target.where, what, advice);
    if (gmtime_r(&(time_t){(time_t)(end.last_epoch_us / 1000000)}, &tm))
        strftime(when, sizeof when, "%FT%TZ", &tm);
    return es_fail(r->err, code, "%s: %s position %" PRIu64 " (%s)%s", r->f.target.where, what, end.position - 1, when,
                   advice);
}

static int refuse_gap(struct reading *r) {
    return r->f.has_gap ? fail_after(r, ESDB_ECORRUPT, "has a gap after", r->f.intact,
                                     "; restore --salvage recovers the intact events")
                        : 0;
}

/* Fetches r->state into a hidden directory beside `directory`. */
static int stage(struct reading *r, const char *directory) {
    size_t n = r->staged++, len = strlen(directory);
    while (len > 1 && directory[len - 1] == '/')
        len--;
    snprintf(r->paths[n], PATH_MAX, "%.*s.%s", (int)len, directory, n ? "earlier" : "fetched");
    int rc = es_new_directory_begin(&r->stages[n], r->paths[n], es_uid(), es_is_store_file, r->err);
    return rc < 0 ? rc : es_fetch_state(&r->f, &r->state, r->stages[n].dir, n ? r->stages[0].dir : -1, r->err);
}

static uint64_t newest_manifest(const struct reading *r) {
    uint64_t number = 0;
    for (size_t i = 0; i < ES_OBJECTS(r->listing); i++)
        if (ES_OBJECT(r->listing, i)->history == r->chosen.id && ES_OBJECT(r->listing, i)->kind == ES_MANIFEST)
            number = ES_OBJECT(r->listing, i)->number;
    return number;
}

/* Fetches the newest state; directory NULL: only reads. Damage counts if no new manifest explains it. */
static int fetch_newest(struct reading *r, const char *directory) {
    if (HISTORIES(r) > 1)
        es_notice("%s: reading history %" PRIx64 "; 'esdb-backup list' shows the others", r->f.target.where,
                  r->chosen.id);
    for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
        uint64_t number = newest_manifest(r);
        unstage(r);
        r->f.damage.len = r->f.objects = r->f.bytes = 0;
        r->f.has_gap = false;
        int rc = read_manifest(r, r->chosen.id);
        if (rc == 0 && r->state.number)
            rc = directory ? stage(r, directory) : es_fetch_state(&r->f, &r->state, -1, -1, r->err);
        if (rc < 0 || r->f.damage.len == 0)
            return rc;
        rc = es_target_list(&r->f.target, true, &r->listing, r->err);
        if (rc < 0)
            return rc;
        if (newest_manifest(r) == number)
            return r->state.number ? 0
                                   : es_fail(r->err, ESDB_ECORRUPT, "%s: history %" PRIx64 " is unfinished or damaged",
                                             r->f.target.where, r->chosen.id);
    }
    return es_fail(r->err, ESDB_EUNAVAILABLE,
                   "%s: is damaged, or changes faster than it can be read; stop its follower and try again",
                   r->f.target.where);
}

int es_continuous_verify(const struct es_continuous *c, esdb *db, struct es_continuous_history *out,
                         struct esdb_error *err) {
    struct es_backup_record record = {.history = c->history};
    char name[ES_NAME_SIZE];
    struct reading r;
    if (db && (es_record_name(c->target, name) < 0 || !es_record_read(db, name, &record)))
        return es_fail(err, ESDB_ENOTFOUND,
                       "%s: has no record of a backup to %s; without -S, the target alone is verified", db->path,
                       c->target);
    int rc = begin(&r, c, record.history, err);
    if (rc == 0)
        rc = fetch_newest(&r, NULL);
    if (rc == 0)
        rc = refuse_gap(&r);
    if (rc == 0 && r.f.damage.len > 0)
        rc = fail_after(&r, ESDB_ECORRUPT, "is damaged; its log can be restored up to", r.state.end, "");
    if (rc == 0 && (r.state.end.index < record.index || r.state.number < record.confirmed_number))
        rc = fail_after(&r, ESDB_ECORRUPT, "has lost its newest objects, and ends at", r.state.end, "");
    *out = ending_at(r.chosen, &r.state);
    out->bytes = r.f.bytes;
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
    for (size_t i = 0; rc == 0 && i < ES_PASTS(&r->f.manifest); i++) {
        const struct es_saved_state *s = ES_PAST(&r->f.manifest, i);
        if (s->end.position >= stop || s->end.last_epoch_us > o->until_us) {
            r->state = *s;
            rc = stage(r, directory);
            return rc < 0 ? rc : refuse_gap(r);
        }
    }
    return rc;
}

static int add_archives(void *context, esdb *db, bool is_cut, struct esdb_error *err) {
    struct reading *r = context;
    return es_fetch_archives(&r->f, &r->state, is_cut, db, err);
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

static int restore_staged(struct reading *r, const char *directory, const struct esdb_restore_options *o,
                          const struct esdb_verify_options *losses, struct esdb_backup_result *out) {
    const char *staged = r->stages[r->staged - 1].temporary;
    const struct es_fetched fetched = {r->staged > 1 ? r->stages[0].temporary : NULL, add_archives, r};
    struct esdb_error why = {0};
    int rc = es_restore_fetched(staged, directory, o, losses, &fetched, out, &why);
    if (rc < 0 && strncmp(why.text, staged, strlen(staged)) == 0) {
        es_fail(r->err, ESDB_EUSAGE, "%s%s", r->f.target.where, why.text + strlen(staged));
        r->err->code = rc;
    }
    out->copied = out->segments;
    out->linked = out->cloned = 0;
    out->new_bytes = out->bytes;
    if (rc == 0 && (r->f.is_short || r->f.has_gap))
        return fail_after(r, ESDB_EINCOMPLETE, "is incomplete; restored up to",
                          (struct es_log_end){.position = out->end_position, .last_epoch_us = out->last_epoch_us}, "");
    return es_pass_on(r->err, rc, &why);
}

int es_continuous_restore(const struct es_continuous *c, const char *directory, const struct esdb_restore_options *o,
                          const struct esdb_verify_options *losses, struct esdb_backup_result *out,
                          struct esdb_error *err) {
    struct reading r;
    int rc = begin(&r, c, c->history, err);
    if (rc == 0)
        rc = check_destination(directory, err);
    if (rc == 0)
        rc = fetch_newest(&r, directory);
    if (rc == 0 && !losses)
        rc = refuse_gap(&r);
    if (rc == 0)
        rc = go_back(&r, directory, o);
    return finish(&r, rc < 0 ? rc : restore_staged(&r, directory, o, losses, out));
}
