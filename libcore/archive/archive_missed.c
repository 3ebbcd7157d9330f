#include "libcore/archive/archive_missed.h"

#include <errno.h>

#include "libcore/archive/archive_presence.h"
#include "libcore/base/each.h"
#include "libcore/stream/origin.h"

#define RANGES_MAX 256u /* so that a record fits into the smallest segment */

/* ---- sets of versions ---- */

static struct es_missed_range range_of(const esdb *db, const struct es_archive_entry *e) {
    return (struct es_missed_range){es_origin_name(db->settings.user.store_id, ES_ARCHIVE_STREAM(e)), e->from, e->to};
}

/* There were too many ranges to list. */
static bool is_unlisted(const struct es_missed *m) {
    return m->any && m->ranges.len == 0;
}

static void make_unlisted(struct es_missed *m) {
    m->any = true;
    m->ranges.len = 0;
}

static void add(struct es_missed *m, struct es_missed_range range) {
    for (ES_EACH(es_missed_range, r, m->ranges))
        if (r->stream == range.stream && r->from <= range.from && r->to >= range.to)
            return;
    if (is_unlisted(m) || m->ranges.len >= RANGES_MAX * sizeof range) {
        make_unlisted(m);
        return;
    }
    m->any = true;
    es_buffer_add(&m->ranges, &range, sizeof range);
}

static void add_all(struct es_missed *m, const struct es_missed *other) {
    if (is_unlisted(other))
        make_unlisted(m);
    for (ES_EACH(es_missed_range, r, other->ranges))
        add(m, *r);
}

static bool overlap(struct es_missed_range a, struct es_missed_range b) {
    return a.stream == b.stream && a.from <= b.to && a.to >= b.from;
}

/* Adds the versions that are both in `range` and listed in `other`. */
static void add_common(struct es_missed *m, const struct es_missed *other, struct es_missed_range range) {
    for (ES_EACH(es_missed_range, r, other->ranges))
        if (overlap(*r, range))
            add(m, (struct es_missed_range){.stream = r->stream,
                                            .from = r->from > range.from ? r->from : range.from,
                                            .to = r->to < range.to ? r->to : range.to});
}

static bool is_same(const struct es_missed *a, const struct es_missed *b) {
    return a->any == b->any && fmt_text_equal(es_buffer_text(&a->ranges), es_buffer_text(&b->ranges));
}

void es_missed_add_key(struct es_missed *missed, const esdb *db, const char *key) {
    struct es_archive_entry entry;
    if (es_archive_entry_parse(key, &entry, NULL) == 0)
        add(missed, range_of(db, &entry));
}

/* ---- after a search ---- */

/* Versions that may be in a location that is not open stay as they were. */
static int add_absent(esdb *db, struct es_missed *missed, const struct es_missed *before, struct esdb_error *err) {
    struct es_archive_audit audit = {0};
    bool has_unreachable = false;
    const int rc = es_archives_audit_open(db, &audit, err);
    for (size_t i = 0; rc == 0 && i < audit.place_count; i++)
        has_unreachable |= audit.places[i].state == ES_PLACE_UNREACHABLE;
    for (size_t i = 0; rc == 0 && i < audit.finding_count; i++) {
        const struct es_audit_finding *f = &audit.findings[i];
        struct es_archive_entry entry;
        if (f->kind == ES_AUDIT_MISSING || (f->kind == ES_AUDIT_UNSEEN && has_unreachable))
            es_missed_add_key(missed, db, f->key);
        else if (es_archive_entry_parse(f->key, &entry, NULL) == 0)
            add_common(missed, before, range_of(db, &entry));
    }
    es_archive_audit_release(&audit);
    return rc;
}

static int replace_record(esdb *db, const struct es_missed *missed, struct esdb_error *err) {
    const int was_unfinished = missed->any ? 0 : es_missed_any_expected(db, err);
    const int rc = was_unfinished < 0 ? was_unfinished : es_archive_append_awaited(db, missed, err);
    if (rc == 0 && was_unfinished)
        es_notice("this counts as the repetition of an erasure that had missed archives; if that one had other ids or "
                  "filters, repeat it too");
    return rc;
}

int es_missed_record(esdb *db, bool is_complete, struct es_missed *missed, struct esdb_error *err) {
    struct es_archive_notes notes;
    int rc = es_archive_notes_load(db, &notes, err);
    if (rc == 0 && !is_complete)
        add_all(missed, &notes.missed);
    if (rc == 0 && (!is_complete || notes.missed.any))
        rc = add_absent(db, missed, &notes.missed, err);
    if (rc == 0 && missed->ranges.failed)
        rc = es_fail(err, -ENOMEM, "%s", db->path);
    if (rc == 0 && !is_same(missed, &notes.missed))
        rc = replace_record(db, missed, err);
    es_archive_notes_release(&notes);
    return rc;
}

/* ---- later ---- */

static int stop_if_missed(void *context, const struct es_archive_gap *expected, struct esdb_error *err) {
    const struct es_archive_rules *rules = context;
    const struct es_missed_range range = range_of(rules->db, &expected->versions);
    (void)err;
    for (ES_EACH(es_missed_range, r, rules->notes.missed.ranges))
        if (overlap(*r, range))
            return ESDB_END;
    return is_unlisted(&rules->notes.missed) ? ESDB_END : 0;
}

int es_missed_any_expected(esdb *db, struct esdb_error *err) {
    const struct es_coverage nothing = {0};
    struct es_archive_rules rules;
    int rc = es_archive_rules_load(db, &rules, err);
    if (rc == 0)
        rc = es_coverage_each_gap(&nothing, &rules, UINT64_MAX, stop_if_missed, &rules, err);
    es_archive_rules_release(&rules);
    return rc < 0 ? rc : rc == ESDB_END;
}

int es_missed_check(esdb *db, struct esdb_error *err) {
    struct es_archive_notes notes;
    int rc = es_archive_notes_load(db, &notes, err);
    const bool is_on_record = notes.missed.any;
    es_archive_notes_release(&notes);
    if (rc < 0 || !is_on_record)
        return rc;
    rc = es_missed_any_expected(db, err);
    if (rc == 0) /* if this fails, the next scavenge looks again */
        (void)es_archive_append_awaited(db, &(struct es_missed){0}, NULL);
    if (rc <= 0)
        return rc;
    rc = es_archives_check_present(db, err);
    if (rc < 0)
        return rc;
    return es_fail(err, ESDB_EINCOMPLETE,
                   "an erasure has not searched archives that were missing or damaged; repeat the original "
                   "esdb-scavenge --erase or --erase-selected, with --archive if they are outside the store");
}
