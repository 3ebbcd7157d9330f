#include "libcore/backup/archive_tally.h"

#include "libcore/archive/archive_audit.h"
#include "libcore/archive/archive_evidence.h"
#include "libcore/base/each.h"
#include "libcore/index/tombstones.h"
#include "libcore/os/calls.h"
#include "libcore/stream/origin.h"

__attribute__((format(printf, 2, 3))) static void add_warning(struct es_archive_tally *t, const char *format, ...) {
    va_list args;
    va_start(args, format);
    es_buffer_vprintf(&t->warnings, format, args);
    va_end(args);
    es_buffer_add(&t->warnings, "", 1);
}

esdb_archive *es_archive_tally_list(struct es_archive_tally *t, struct es_buffer *keys) {
    struct esdb_error why = {0};
    esdb_archive *own = NULL;
    if (esdb_archive_open(t->db, NULL, ESDB_READ, &own, &why) < 0 || es_key_list_of(own, keys, &why) < 0)
        add_warning(t, "not backed up: %s", why.text);
    t->listing_error = why.code;
    return own;
}

static bool has_left_log(esdb *db, const struct es_archive_manifest *m) {
    struct es_stream_tombstones tombstones;
    return es_tombstones_of(db, ES_ARCHIVE_STREAM(m), UINT64_MAX, &tombstones, NULL) == 0 &&
           m->from < tombstones.truncated_before;
}

int es_archive_check_source(esdb_archive *own, const char *key, int fd, uint64_t *last_position,
                            struct esdb_error *err) {
    esdb *db = own->db;
    struct es_archive_manifest m;
    enum es_archive_owner owner;
    es_drop_cache(fd);
    int rc = es_archive_load_file(&own->unpacker, fd, key, NULL, NULL, &m, err);
    if (rc == 0 && !es_archive_is_of(db, &m) && has_left_log(db, &m))
        rc = es_fail(err, ESDB_ECORRUPT, "%s: belongs to another store", key);
    if (rc == 0)
        rc = es_archive_check_history(db, key, &m, err);
    if (rc == 0)
        rc = es_archive_decide_owner(db, &m, &owner, err);
    if (rc == 0)
        *last_position = owner == ES_ARCHIVE_OWN ? m.last_position : 0;
    es_archive_manifest_release(&m);
    return rc;
}

void es_archive_tally_take(struct es_archive_tally *t, const char *key) {
    es_buffer_printf(&t->taken, "%s\n", key);
}

void es_archive_tally_refuse(struct es_archive_tally *t, const char *key, const char *reason) {
    es_buffer_printf(&t->refused, "%s\n", key);
    add_warning(t, "not backed up: %s", reason);
}

static int cover_taken(struct es_archive_tally *t) {
    if (t->covered == t->taken.len)
        return 0;
    const struct esdb_text added = {t->taken.chars + t->covered, t->taken.len - t->covered};
    t->covered = t->taken.len;
    return es_coverage_add(&t->have, t->db, added, NULL);
}

/* Backups leave out the archives in other locations, also those that were moved there. */
static int load_rules(struct es_archive_tally *t) {
    int rc = es_archive_rules_load(t->db, &t->rules, NULL);
    for (ES_EACH(es_archive_deletion, moved, t->rules.notes.moved_out))
        es_coverage_put(&t->have, moved->stream, moved->from, moved->to);
    if (rc == 0)
        rc = es_coverage_join(&t->have, NULL);
    return rc == 0 ? cover_taken(t) : rc;
}

/* Whatever cannot be found out counts as needed. */
static bool is_lacking(struct es_archive_tally *t, const char *key) {
    struct es_archive_entry e;
    if (!t->rules.db)
        t->has_rules = load_rules(t) == 0;
    return !t->has_rules || es_archive_entry_parse(key, &e, NULL) < 0 || es_archive_is_needed(&t->have, &t->rules, &e);
}

/* A backup runs no command that the log names. Those archives were verified when their move was recorded. */
static bool has_moved_to_command(const struct es_archive_notes *notes) {
    for (ES_EACH(es_archive_place, p, notes->places))
        if (p->since == 0 && fmt_begins(p->where, "exec:"))
            return true;
    return false;
}

static bool is_lost_since_move(const struct es_archive_tally *t, const char *key) {
    struct es_evidence moved = {0};
    struct es_archive_entry e;
    if (es_archive_entry_parse(key, &e, NULL) < 0 || has_moved_to_command(&t->rules.notes))
        return false;
    if (!es_coverage_overlaps(&t->rules.moved_out, es_origin_name(t->db->settings.user.store_id, ES_ARCHIVE_STREAM(&e)),
                              e.from, e.to))
        return false;
    es_evidence_want(&moved, t->db, &e);
    const bool is_lost = es_evidence_gather_elsewhere(&moved, t->db, NULL, NULL, NULL) < 0 ||
                         es_archive_is_needed(&moved.verified, &t->rules, &e);
    es_evidence_release(&moved);
    return is_lost;
}

struct outside_search {
    const esdb *db;
    struct es_coverage copies; /* of the earlier backup, which the store's own folder lacks */
    struct es_evidence evidence;
};

static int want_if_outside(void *context, const struct es_archive_gap *gap, struct esdb_error *err) {
    struct outside_search *s = context;
    const struct es_archive_entry *e = &gap->versions;
    const uint64_t stream = es_origin_name(s->db->settings.user.store_id, ES_ARCHIVE_STREAM(e));
    (void)err;
    if (!gap->was_in_store && es_coverage_overlaps(&s->copies, stream, e->from, e->to))
        es_evidence_want(&s->evidence, s->db, e);
    return 0;
}

/* After a failure, the copies stay. */
void es_archive_tally_search_outside(struct es_archive_tally *t, struct esdb_text keys) {
    struct outside_search s = {.db = t->db};
    struct es_archive_entry e;
    while (es_key_list_next(&keys, &e))
        if (is_lacking(t, e.key))
            es_coverage_put(&s.copies, es_origin_name(t->db->settings.user.store_id, ES_ARCHIVE_STREAM(&e)), e.from,
                            e.to);
    if (t->has_rules && s.copies.ranges.len > 0 && es_coverage_join(&s.copies, NULL) == 0 &&
        es_coverage_each_gap(&t->have, &t->rules, t->end, want_if_outside, &s, NULL) == 0 &&
        es_coverage_join(&s.evidence.wanted, NULL) == 0 &&
        es_evidence_gather_elsewhere(&s.evidence, t->db, NULL, NULL, NULL) == 0) {
        t->outside = s.evidence.verified;
        s.evidence.verified = (struct es_coverage){0};
    }
    es_evidence_release(&s.evidence);
    es_coverage_release(&s.copies);
}

bool es_archive_tally_needs(struct es_archive_tally *t, const char *key) {
    struct es_archive_entry e;
    if (t->outside.ranges.len > 0 && es_archive_entry_parse(key, &e, NULL) == 0 &&
        es_archive_is_in_use(&t->rules, &e) && !es_coverage_lacks(&t->outside, &t->rules, &e))
        return false;
    if (is_lacking(t, key) || is_lost_since_move(t, key))
        return true;
    for (struct esdb_text keys = es_buffer_text(&t->refused); es_key_list_next(&keys, &e);)
        if (strcmp(e.key, key) == 0)
            return !es_archive_is_closed(t->rules.tombstones, ES_ARCHIVE_STREAM(&e));
    return false;
}

void es_archive_tally_keep(struct es_archive_tally *t, const char *key) {
    struct es_archive_entry e;
    const bool has_erasures =
        t->has_rules && es_archive_entry_parse(key, &e, NULL) == 0 && es_archive_count_erased(&t->rules, &e) > 0;
    es_archive_tally_take(t, key);
    add_warning(t, "%s/" ES_ARCHIVE_FOLDER "/%s: is missing or unreadable; the backup keeps its earlier copy%s",
                t->db->path, key, has_erasures ? ", which may hold events that were erased since" : "");
}

static void count_missing(struct es_archive_tally *t, const struct es_archive_audit *audit) {
    for (size_t i = 0; i < audit->finding_count; i++) {
        const struct es_audit_finding *f = &audit->findings[i];
        if (f->kind != ES_AUDIT_MISSING)
            continue;
        if (!is_lacking(t, f->key)) {
            t->is_overtaken = true;
            continue;
        }
        t->lacking++;
        es_buffer_printf(&t->absent, "%s\n", f->key);
        add_warning(t, "the backup lacks the archive %s%s", f->key,
                    t->db->settings.replicated ? ", which this node may have yet to copy from another one" : "");
    }
}

/* The audit does not miss these if the log does not say where they were archived. */
static void count_refused(struct es_archive_tally *t) {
    const bool are_counted = t->lacking > 0;
    struct es_archive_entry e;
    for (struct esdb_text keys = es_buffer_text(&t->refused); es_key_list_next(&keys, &e);) {
        if (!is_lacking(t, e.key))
            continue;
        t->lacking += !are_counted;
        es_buffer_printf(&t->absent, "%s\n", e.key);
    }
}

int es_archive_tally_audit(struct es_archive_tally *t, struct esdb_error *err) {
    const struct esdb_text taken = es_buffer_text(&t->taken);
    const struct es_audit_request request = {.copied = &taken, .copied_end = t->end};
    struct es_archive_audit audit = {0};
    struct esdb_error why = {0};
    bool exist;
    const int covered = cover_taken(t);
    int rc = es_archives_exist(t->db, &exist, &why);
    if (rc == 0 && exist)
        rc = es_archive_audit(t->db, &request, &audit, &why);
    if (rc < 0)
        add_warning(t, "not checked: whether the backup has all archives: %s", why.text);
    count_missing(t, &audit);
    count_refused(t);
    es_archive_audit_release(&audit);
    if (covered < 0 || t->taken.failed || t->refused.failed || t->absent.failed || t->warnings.failed)
        return es_fail(err, -ENOMEM, "archives");
    return es_is_shortage(rc) ? es_pass_on(err, rc, &why) : 0;
}

void es_archive_tally_warn(const struct es_archive_tally *t) {
    assert(!t->warnings.failed);
    for (size_t at = 0; at < t->warnings.len; at += strlen(t->warnings.chars + at) + 1)
        es_warn(ES_WARN_MISSING_ARCHIVES, "%s", t->warnings.chars + at);
}

void es_archive_tally_release(struct es_archive_tally *t) {
    es_buffer_release(&t->taken);
    es_buffer_release(&t->refused);
    es_buffer_release(&t->absent);
    es_buffer_release(&t->warnings);
    es_coverage_release(&t->have);
    es_coverage_release(&t->outside);
    es_archive_rules_release(&t->rules);
}
