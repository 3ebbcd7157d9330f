#include "libcore/archive/archive_missed.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "format/text/json_path.h"
#include "libcore/base/each.h"
#include "libcore/base/number.h"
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

bool es_missed_lists(const struct es_missed *missed, const esdb *db, const struct es_archive_entry *entry) {
    const struct es_missed_range range = range_of(db, entry);
    for (ES_EACH(es_missed_range, r, missed->ranges))
        if (overlap(*r, range))
            return true;
    return false;
}

void es_missed_put(struct es_buffer *out, const struct es_missed *missed) {
    es_put_bool(out, "missing", missed->any);
    es_put_array(out, "ranges");
    for (ES_EACH(es_missed_range, r, missed->ranges)) {
        es_put_object(out, NULL);
        es_put_formatted(out, "stream", "%016" PRIx64, r->stream);
        es_put_number(out, "from", r->from);
        es_put_number(out, "to", r->to);
        es_put_end(out);
    }
    es_put_array_end(out);
}

int es_missed_read(struct es_missed *missed, struct esdb_text object) {
    const struct esdb_text ranges = fmt_json_get(object, "ranges");
    struct fmt_json_walk walk;
    struct esdb_text range;
    struct es_missed_range r;
    missed->any = fmt_text_is(fmt_json_get(object, "missing"), "true");
    missed->ranges.len = 0;
    if (!missed->any || ranges.len < 2 || ranges.at[0] != '[')
        return 0;
    fmt_json_walk_init(&walk, ranges);
    while (fmt_json_element(&walk, &range))
        if (es_json_hash(fmt_json_get(range, "stream"), &r.stream) && es_json_number(range, "from", &r.from) &&
            es_json_number(range, "to", &r.to))
            es_buffer_add(&missed->ranges, &r, sizeof r);
    return es_buffer_check(&missed->ranges);
}

struct expectation {
    const esdb *db;
    const struct es_missed *missed;
};

static int stop_if_missed(void *context, const struct es_archive_gap *expected, struct esdb_error *err) {
    const struct expectation *x = context;
    (void)err;
    return is_unlisted(x->missed) || es_missed_lists(x->missed, x->db, &expected->versions) ? ESDB_END : 0;
}

int es_missed_any_expected(esdb *db, const struct es_missed *missed, struct esdb_error *err) {
    const struct es_coverage nothing = {0};
    struct es_archive_rules rules;
    if (!missed->any)
        return 0;
    int rc = es_archive_rules_load(db, &rules, err);
    if (rc == 0)
        rc = es_coverage_each_gap(&nothing, &rules, UINT64_MAX, stop_if_missed, &(struct expectation){db, missed}, err);
    es_archive_rules_release(&rules);
    return rc < 0 ? rc : rc == ESDB_END;
}

/* ---- sets of locations ---- */

static uint64_t hash_of(const char *where) {
    return fmt_checksum(where, strlen(where));
}

static void add_place(struct es_buffer *places, const char *where) {
    const uint64_t hash = hash_of(where);
    es_buffer_add(places, &hash, sizeof hash);
}

static bool has_place(const struct es_buffer *places, const char *where) {
    const uint64_t hash = hash_of(where), *all = (const uint64_t *)(const void *)places->at;
    for (size_t i = 0; i < places->len / sizeof hash; i++)
        if (all[i] == hash)
            return true;
    return false;
}

/* ---- passes ---- */

/* Versions that the store expects in an archive, and that a pass has not listed. */
struct gap {
    struct es_missed_range range;
    uint64_t position; /* this and the next: as in struct es_archive_gap */
    bool was_in_store;
};

/* A directory that is away counts as not searched. So does any location without memory. */
void es_archive_pass_add_place(struct es_archive_pass *pass, const esdb_archive *a) {
    const bool is_away = !a->command && a->dir < 0;
    char *place = a->own || is_away ? NULL : es_archive_canonical(a->where);
    if (place)
        add_place(&pass->places, place);
    free(place);
}

void es_archive_pass_release(struct es_archive_pass *pass) {
    es_coverage_release(&pass->listed);
    es_buffer_release(&pass->unread.ranges);
    es_buffer_release(&pass->places);
    es_archive_rules_release(&pass->rules);
    es_buffer_release(&pass->gaps);
}

static int add_gap(void *context, const struct es_archive_gap *found, struct esdb_error *err) {
    struct es_archive_pass *pass = context;
    const struct gap gap = {range_of(pass->rules.db, &found->versions), found->position, found->was_in_store};
    return es_buffer_add(&pass->gaps, &gap, sizeof gap) < 0 ? es_fail(err, -ENOMEM, "archives") : 0;
}

static int find_gaps(esdb *db, struct es_archive_pass *pass, struct esdb_error *err) {
    if (pass->rules.db)
        return 0;
    int rc = es_archive_rules_load(db, &pass->rules, err);
    if (rc == 0)
        rc = es_coverage_join(&pass->listed, err);
    return rc == 0 ? es_coverage_each_gap(&pass->listed, &pass->rules, pass->end, add_gap, pass, err) : rc;
}

static bool has_seen_everything(const struct es_archive_pass *pass, const struct es_archive_notes *notes) {
    for (ES_EACH(es_archive_place, p, notes->places))
        if (!has_place(&pass->places, p->where))
            return false;
    return pass->lacks_nothing && !pass->unread.any;
}

/* ---- backlogs ---- */

void es_unsearched_init(struct es_unsearched *b, const struct es_archive_notes *notes, uint64_t before) {
    *b = (struct es_unsearched){.before = before, .versions.any = true};
    for (ES_EACH(es_archive_place, p, notes->places))
        add_place(&b->places, p->where);
}

void es_unsearched_release(struct es_unsearched *b) {
    es_buffer_release(&b->versions.ranges);
    es_buffer_release(&b->places);
}

bool es_unsearched_is_unlisted(const struct es_unsearched *b) {
    return is_unlisted(&b->versions);
}

bool es_unsearched_may_have(const struct es_unsearched *b, const esdb *db, const struct es_archive_entry *entry) {
    return b->places.len > 0 || is_unlisted(&b->versions) || es_missed_lists(&b->versions, db, entry);
}

bool es_unsearched_has_place(const struct es_unsearched *b, const struct es_archive_place *place) {
    return place->position < b->before && has_place(&b->places, place->where);
}

/* Where else a gap may be than in the locations of a pass. */
enum whereabouts { NOWHERE, IN_UNSEARCHED_PLACE, IN_SEARCHED_PLACE };

static enum whereabouts locate(const struct gap *gap, const struct es_unsearched *b,
                               const struct es_archive_pass *pass) {
    const struct es_archive_gap recorded = {.position = gap->position, .was_in_store = gap->was_in_store};
    enum whereabouts found = NOWHERE;
    for (ES_EACH(es_archive_place, p, pass->rules.notes.places)) {
        if (p->position >= b->before || !es_archive_gap_may_be_in(&recorded, p) || has_place(&pass->places, p->where))
            continue;
        if (!has_place(&b->places, p->where))
            return IN_SEARCHED_PLACE;
        found = IN_UNSEARCHED_PLACE;
    }
    return found;
}

/* Lists what is left of a backlog that has no list. If that is still too much, only the locations remember it. Then returns
 * whether those of the pass are done, which they are not if they may lack something. */
static bool list_versions(const struct es_unsearched *b, const struct es_archive_pass *pass, struct es_missed *left) {
    bool is_whole = !pass->unread.any;
    add_all(left, &pass->unread);
    for (ES_EACH(gap, gap, pass->gaps)) {
        const enum whereabouts where = locate(gap, b, pass);
        if (where != IN_SEARCHED_PLACE)
            add(left, gap->range);
        is_whole &= where != NOWHERE;
    }
    return is_whole || !is_unlisted(left);
}

static void narrow_versions(const struct es_unsearched *b, const struct es_archive_pass *pass, struct es_missed *left) {
    for (ES_EACH(es_missed_range, r, pass->unread.ranges))
        add_common(left, &b->versions, *r);
    for (ES_EACH(gap, gap, pass->gaps))
        add_common(left, &b->versions, gap->range);
    if (is_unlisted(left)) { /* the ranges were split into too many */
        left->any = false;
        add_all(left, &b->versions);
    }
}

static void find_rest(const struct es_unsearched *b, const struct es_archive_pass *pass, struct es_unsearched *left) {
    bool are_places_done = true;
    if (is_unlisted(&b->versions))
        are_places_done = list_versions(b, pass, &left->versions);
    else
        narrow_versions(b, pass, &left->versions);
    for (ES_EACH(es_archive_place, p, pass->rules.notes.places))
        if (es_unsearched_has_place(b, p) && !(are_places_done && has_place(&pass->places, p->where)))
            add_place(&left->places, p->where);
}

int es_unsearched_reduce(struct es_unsearched *b, esdb *db, const struct es_archive_notes *notes,
                         struct es_archive_pass *pass, struct esdb_error *err) {
    struct es_unsearched left = {.before = b->before};
    if (b->places.failed || pass->unread.ranges.failed)
        return es_fail(err, -ENOMEM, "archives");
    if (is_unlisted(&pass->unread)) /* any archive may be among them */
        return 0;
    if (!has_seen_everything(pass, notes)) {
        const int rc = find_gaps(db, pass, err);
        if (rc < 0)
            return rc;
        find_rest(b, pass, &left);
    }
    if (left.places.failed || left.versions.ranges.failed) {
        es_unsearched_release(&left);
        return es_fail(err, -ENOMEM, "archives");
    }
    const bool has_changed = left.places.len != b->places.len || !is_same(&left.versions, &b->versions);
    es_unsearched_release(b);
    *b = left;
    return has_changed;
}
