/* repair_archives.c: brings back archives that are damaged or missing in the store's own folder. Those of outside
 * directories come back into that folder too, if the backup has them and no directory does.
 *
 * Archives are compared by their versions, because an erasure can change a key. Events that were erased since the backup
 * are left out before anything is written to the store. */
#include <stdio.h>

#include "format/bytes.h"
#include "libcore/archive/archive_audit.h"
#include "libcore/archive/archive_evidence.h"
#include "libcore/archive/archive_links.h"
#include "libcore/archive/archive_policy_places.h"
#include "libcore/archive/locations/locations.h"
#include "libcore/index/tombstones.h"
#include "libcore/os/calls.h"
#include "libcore/repair/repair_steps.h"
#include "libcore/retention/replaced_archives.h"

/* ---- one archive ---- */

struct copying {
    const struct es_archive_rules *rules;
    const struct es_archive_entry *entry;
    struct es_archive_manifest old;
    bool is_own;                   /* `old` is of this store and history */
    struct es_archive_draft draft; /* of the events that stay */
    struct es_buffer left_out;     /* struct es_version_range, each of one version */
};

/* The archive is of this history, or the draft is not used. So a version identifies an event. */
static int take_event(void *context, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    struct copying *c = context;
    const struct es_tombstones *tombstones = c->rules->tombstones;
    const struct es_version_range version = {e->version, e->version};
    (void)line;
    if (!es_tombstones_erased(tombstones, e->stream_id, e->version) && !es_archived_copy_is_stale(tombstones, e))
        return es_draft_add(&c->draft, e, c->old.salt, err);
    return es_buffer_add(&c->left_out, &version, sizeof version) < 0 ? es_fail(err, -ENOMEM, "an archive") : 0;
}

static int complete_manifest(struct copying *c, struct esdb_error *err) {
    struct es_archive_manifest *m = &c->draft.manifest;
    es_buffer_add_text(&m->erased, es_buffer_text(&c->old.erased));
    for (ES_EACH(es_version_range, version, c->left_out)) {
        es_put_object(&m->erased, NULL);
        es_put_number(&m->erased, "version", version->from);
        es_put_number(&m->erased, "epoch_us", es_clock_us());
        es_put_end(&m->erased);
    }
    if (m->erased.failed)
        return es_fail(err, -ENOMEM, "an archive");
    m->is_lz4 = c->old.is_lz4;
    m->has_incarnation = true;
    m->history = es_archive_history_at(c->rules->db, m->last_position);
    return esdb_fork_of(c->rules->db, m->last_position, &m->incarnation, err);
}

/* The key differs from the backup's if the first or the last event was left out. */
static int save_draft(struct copying *c, esdb_archive *own, struct esdb_error *err) {
    const struct es_archive_manifest *m = &c->draft.manifest;
    char key[FMT_ARCHIVE_KEY_ROOM] = "";
    int rc = m->count > 0 ? complete_manifest(c, err) : 0;
    if (rc == 0 && fmt_is_link_stream(ES_ARCHIVE_STREAM(m)))
        rc = es_link_note_erased(own->db, ES_ARCHIVE_STREAM(m), &c->left_out, err);
    if (rc < 0 || m->count == 0)
        return rc;
    fmt_archive_key(ES_ARCHIVE_STREAM(m), m->from, m->to, key);
    return es_draft_save(&c->draft, own, key, err);
}

static int save_file(const struct copying *c, esdb_archive *own, int fd, struct esdb_error *err) {
    struct stat st;
    const int rc = es_fstat(fd, &st);
    return rc < 0 ? es_fail_temporary(rc, err) : es_archive_put(own, c->entry->key, fd, (uint64_t)st.st_size, err);
}

/* Returns 0 if the archive is intact and belongs to this history. ESDB_ENOTFOUND, ESDB_ECORRUPT, ESDB_EHISTORY. */
static int examine(esdb_archive *own, const char *key, struct esdb_error *err) {
    struct es_archive_manifest m = {0};
    enum es_archive_owner owner;
    int rc = es_archive_load(own, key, NULL, NULL, &m, err);
    if (rc == -EIO)
        rc = ESDB_ECORRUPT;
    if (rc == 0)
        rc = es_archive_decide_owner(own->db, &m, &owner, err);
    if (rc == 0 && owner != ES_ARCHIVE_OWN)
        rc = es_fail(err, ESDB_EHISTORY, "an archive of another store or history is in its place");
    es_archive_manifest_release(&m);
    return rc;
}

/* No checksum covers the owner in a manifest. But two stores or histories do not agree in all of this by chance. */
static bool has_same_events(const struct es_archive_manifest *a, const struct es_archive_manifest *b) {
    return a->count == b->count && a->size == b->size && a->first_position == b->first_position &&
           a->last_position == b->last_position && a->first_epoch_us == b->first_epoch_us &&
           a->last_epoch_us == b->last_epoch_us;
}

/* Returns whether the file names another owner, but is damaged: it fails its checksums, or has the events of the store's own archive. */
static bool has_doubtful_owner(const struct copying *c, esdb_archive *own, const char *key) {
    struct es_archive_manifest m = {0};
    const int rc = es_archive_load(own, key, NULL, NULL, &m, NULL);
    const bool names_owner = !fmt_all_zero(m.store_id, sizeof m.store_id);
    const bool is_doubtful = rc == 0 ? c->is_own && has_same_events(&m, &c->draft.manifest)
                                     : rc == ESDB_ECORRUPT && names_owner && !es_archive_is_of(own->db, &m);
    es_archive_manifest_release(&m);
    return is_doubtful;
}

/* Replaces only what is damaged. */
static int save(struct copying *c, esdb_archive *own, int fd, struct esdb_error *err) {
    const struct es_archive_manifest *m = &c->draft.manifest;
    struct esdb_error why = {0};
    char key[FMT_ARCHIVE_KEY_ROOM];
    fmt_archive_key(ES_ARCHIVE_STREAM(m), m->from, m->to, key);
    int rc = m->count > 0 ? examine(own, key, &why) : ESDB_ENOTFOUND;
    if ((rc == ESDB_EHISTORY || rc == ESDB_ECORRUPT) && has_doubtful_owner(c, own, key)) {
        const int moved = es_archive_quarantine(own, key, err);
        if (moved < 0)
            return moved;
        rc = ESDB_ENOTFOUND;
    }
    if (rc == ESDB_ENOTFOUND || rc == ESDB_ECORRUPT)
        rc = c->left_out.len > 0 ? save_draft(c, own, err) : save_file(c, own, fd, err);
    if (rc == 0 && strcmp(key, c->entry->key) != 0 && examine(own, c->entry->key, NULL) == ESDB_ECORRUPT)
        rc = es_archive_remove(own, c->entry->key, err);
    return es_pass_on(err, rc, &why);
}

/* An inherited archive may be the only copy of the events before a fork. It is taken whole or not at all, since a rewritten one would
 * claim this history. */
static bool is_usable_across_fork(const struct copying *c) {
    esdb *db = c->rules->db;
    return c->left_out.len == 0 && es_archive_is_of(db, &c->old) &&
           c->old.first_position < es_archive_common_end(db, &c->old, NULL);
}

static int copy_archive(const struct es_archive_rules *rules, esdb_archive *own, const struct es_archive_entry *e,
                        int fd, bool may_span_fork, struct esdb_error *err) {
    struct copying c = {.rules = rules, .entry = e};
    struct esdb_error why = {0};
    enum es_archive_owner owner;
    int rc = es_draft_begin(&c.draft, own, ES_ARCHIVE_STREAM(e), &why);
    if (rc == 0)
        rc = es_archive_load_file(&own->unpacker, fd, e->key, take_event, &c, &c.old, &why);
    if (rc == ESDB_ECORRUPT)
        es_fail(err, rc, "the backup's copy is damaged, too");
    if (rc == 0)
        rc = es_archive_decide_owner(own->db, &c.old, &owner, err);
    c.is_own = rc == 0 && owner == ES_ARCHIVE_OWN;
    if (rc == 0 && !c.is_own && !(may_span_fork && is_usable_across_fork(&c)))
        rc = es_fail(err, ESDB_EHISTORY, "the backup's copy belongs to another history");
    if (rc == 0)
        rc = save(&c, own, fd, err);
    es_archive_manifest_release(&c.old);
    es_draft_release(&c.draft);
    es_buffer_release(&c.left_out);
    return es_pass_on(err, rc, &why);
}

/* ---- all archives ---- */

struct folder {
    esdb_archive *own;
    struct es_archive_rules rules;
    struct es_coverage intact;
    struct es_buffer damaged; /* a key list */
};

static int examine_all(struct folder *f, struct esdb_error *err) {
    struct es_buffer keys = {0}, intact = {0};
    struct es_archive_entry e;
    int rc = es_key_list_of(f->own, &keys, err);
    for (struct esdb_text rest = es_buffer_text(&keys); rc == 0 && es_key_list_next(&rest, &e);) {
        struct esdb_error why = {0};
        const int state = examine(f->own, e.key, &why);
        if (state == 0 || state == ESDB_ECORRUPT)
            es_buffer_printf(state == 0 ? &intact : &f->damaged, "%s\n", e.key);
        else if (state != ESDB_ENOTFOUND && state != ESDB_EHISTORY)
            rc = es_pass_on(err, state, &why);
    }
    if (rc == 0 && (intact.failed || f->damaged.failed))
        rc = es_fail(err, -ENOMEM, "archives");
    if (rc == 0)
        rc = es_coverage_add(&f->intact, f->own->db, es_buffer_text(&intact), err);
    es_buffer_release(&keys);
    es_buffer_release(&intact);
    return rc;
}

/* Adds to f->intact what the other directories have of the backup's archives. */
static int examine_outside(struct folder *f, struct esdb_text keys, struct esdb_error *err) {
    struct es_evidence outside = {.verified = f->intact};
    struct es_archive_entry e;
    while (es_key_list_next(&keys, &e))
        if (es_coverage_lacks(&f->intact, &f->rules, &e))
            es_evidence_want(&outside, f->own->db, &e);
    int rc = es_coverage_join(&outside.wanted, err);
    if (rc == 0)
        rc = es_evidence_gather_elsewhere(&outside, f->own->db, NULL, NULL, err);
    f->intact = outside.verified;
    es_coverage_release(&outside.wanted);
    return rc;
}

static bool needs_any(const struct folder *f, struct esdb_text keys) {
    struct es_archive_entry e;
    while (es_key_list_next(&keys, &e))
        if (es_archive_is_needed(&f->intact, &f->rules, &e))
            return true;
    return false;
}

/* Only the user knows whether such a directory is lost, or its disk merely is not mounted. */
static int warn_of_unsearched(esdb *db, struct esdb_error *err) {
    struct es_locations list;
    const int rc = es_locations_load(db, NULL, &list, err);
    for (ES_EACH(es_location, l, list.all)) {
        struct esdb_error why = {0};
        esdb_archive *a = NULL;
        if (l->kind == ES_LOCATION_OWN || l->kind == ES_LOCATION_COMMAND)
            continue;
        if (es_archive_open_checked(db, l->where, ESDB_READ, &a, &why) < 0 || es_archive_check_mounted(a, &why) < 0)
            es_warn(ES_WARN_MISSING_ARCHIVES,
                    "a directory was not searched, so its archives count as lost and are copied into the store: %s",
                    why.text);
        esdb_archive_close(a);
    }
    es_locations_release(&list);
    return rc;
}

static bool is_damaged(const struct folder *f, const char *key) {
    struct es_archive_entry e;
    for (struct esdb_text rest = es_buffer_text(&f->damaged); es_key_list_next(&rest, &e);)
        if (strcmp(e.key, key) == 0)
            return true;
    return false;
}

/* Returns 1 if the store needs an archive of the backup, 0, or an error. */
static int is_wanted(const struct es_repairing *r, const struct folder *f, const struct es_archive_entry *e,
                     struct esdb_error *err) {
    struct es_stream_tombstones tombstones;
    if (es_archive_is_closed(f->rules.tombstones, ES_ARCHIVE_STREAM(e)) || es_archive_is_deleted(&f->rules, e))
        return 0;
    if (is_damaged(f, e->key))
        return examine(f->own, e->key, NULL) == ESDB_ECORRUPT; /* or another of the backup's has replaced it */
    if (r->has_outside_archives)
        return es_archive_is_needed(&f->intact, &f->rules, e);
    if (!es_archive_is_in_use(&f->rules, e) || !es_coverage_lacks(&f->intact, &f->rules, e))
        return 0;
    const int rc = es_tombstones_of(f->own->db, ES_ARCHIVE_STREAM(e), UINT64_MAX, &tombstones, err);
    return rc < 0 ? rc : e->to >= tombstones.archived_from; /* esdb-stream truncate has given up those before */
}

static int repair_archive(struct es_repairing *r, struct folder *f, const struct es_archive_entry *e,
                          struct esdb_error *err) {
    char line[FMT_ARCHIVE_KEY_ROOM + 1];
    struct esdb_error why = {0};
    int fd = es_backup_get_archive(&r->backup, e->key, err);
    if (fd < 0)
        return fd;
    struct es_archive_entry beginning = *e;
    beginning.to = e->from;
    const bool may_span_fork = r->has_outside_archives && es_coverage_lacks(&f->intact, &f->rules, &beginning);
    const int rc = copy_archive(&f->rules, f->own, e, fd, may_span_fork, &why);
    es_close(&fd);
    if (rc == ESDB_ECORRUPT || rc == ESDB_EHISTORY) {
        es_notice("%s/%s: not repaired: %s", f->own->where, e->key, why.text);
        return 0;
    }
    if (rc < 0)
        return es_pass_on(err, rc, &why);
    r->repaired++;
    es_notice("%s/%s: repaired from the backup", f->own->where, e->key);
    if (may_span_fork && examine(f->own, e->key, NULL) == ESDB_EHISTORY) /* its key promises too much */
        return 0;
    snprintf(line, sizeof line, "%s\n", e->key);
    return es_coverage_add(&f->intact, f->own->db, fmt_text(line), err);
}

/* The folder is locked before the erasures are read, since an erasure holds that lock until it is recorded. */
static int repair_folder(struct es_repairing *r, esdb *db, struct esdb_text keys, struct esdb_error *err) {
    struct folder f = {0};
    struct es_archive_entry e;
    int rc = esdb_archive_open(db, NULL, ESDB_APPEND, &f.own, err);
    if (rc == 0)
        rc = es_archive_make(f.own, err);
    if (rc == 0)
        rc = examine_all(&f, err);
    if (rc == 0)
        rc = es_archive_rules_load(db, &f.rules, err);
    if (rc == 0 && r->has_outside_archives)
        rc = examine_outside(&f, keys, err);
    if (rc == 0 && r->has_outside_archives && needs_any(&f, keys))
        rc = warn_of_unsearched(db, err);
    while (rc == 0 && es_key_list_next(&keys, &e)) {
        rc = is_wanted(r, &f, &e, err);
        if (rc == 1)
            rc = repair_archive(r, &f, &e, err);
    }
    es_archive_rules_release(&f.rules);
    es_coverage_release(&f.intact);
    es_buffer_release(&f.damaged);
    esdb_archive_close(f.own);
    return rc;
}

int es_repair_archives(struct es_repairing *r, esdb *db, struct esdb_error *err) {
    struct es_buffer keys = {0};
    int rc = es_backup_archive_keys(&r->backup, &keys, err);
    if (rc == 0 && keys.len > 0)
        rc = repair_folder(r, db, es_buffer_text(&keys), err);
    es_buffer_release(&keys);
    return rc;
}
