/* archive_coverage.c: sets of archived versions, and which of them must still be kept. */
#include <stdlib.h>

#include "libcore/archive/archive_cluster.h"
#include "libcore/base/each.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/removals.h"
#include "libcore/stream/origin.h"

#define VERSION_MAX (UINT64_MAX - 1) /* so that every version has a next one, whatever a key says */

struct range {
    uint64_t stream, from, to;
};

static uint64_t name_of(const esdb *db, const struct es_archive_entry *e) {
    return es_origin_name(db->settings.user.store_id, ES_ARCHIVE_STREAM(e));
}

static uint64_t at_most(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

/* ---- key lists ---- */

bool es_key_list_next(struct esdb_text *list, struct es_archive_entry *out) {
    const char *end;
    while (list->len > 0 && (end = memchr(list->at, '\n', list->len))) {
        const struct esdb_text key = {list->at, (size_t)(end - list->at)};
        *list = (struct esdb_text){end + 1, list->len - key.len - 1};
        if (key.len < sizeof out->key &&
            fmt_archive_key_parse(key, out->stream, &out->stream_len, &out->from, &out->to)) {
            memcpy(out->key, key.at, key.len);
            out->key[key.len] = '\0';
            return true;
        }
    }
    return false;
}

static int add_key(void *list, const char *key) {
    struct es_archive_entry e;
    return es_archive_entry_parse(key, &e, NULL) == 0 ? es_buffer_printf(list, "%s\n", key) : 0;
}

int es_key_list_of(esdb_archive *a, struct es_buffer *out, struct esdb_error *err) {
    return es_archive_keys(a, add_key, out, err);
}

int es_key_list_of_store(esdb *db, struct es_buffer *out, struct esdb_error *err) {
    esdb_archive *own;
    int rc = esdb_archive_open(db, NULL, ESDB_READ, &own, err);
    if (rc < 0)
        return rc;
    rc = es_key_list_of(own, out, err);
    esdb_archive_close(own);
    return rc;
}

/* ---- sets ---- */

static struct range *ranges_of(const struct es_coverage *c, size_t *count) {
    *count = c->ranges.len / sizeof(struct range);
    return (struct range *)(void *)c->ranges.at;
}

static int by_stream_and_version(const void *a, const void *b) {
    const struct range *x = a, *y = b;
    if (x->stream != y->stream)
        return x->stream > y->stream ? 1 : -1;
    return (x->from > y->from) - (x->from < y->from);
}

void es_coverage_put(struct es_coverage *c, uint64_t stream, uint64_t from, uint64_t to) {
    const struct range r = {stream, from, at_most(to, VERSION_MAX)};
    es_buffer_add(&c->ranges, &r, sizeof r);
}

/* Sorts the ranges, and joins those that overlap. */
int es_coverage_join(struct es_coverage *c, struct esdb_error *err) {
    size_t count, last = 0;
    struct range *r = ranges_of(c, &count);
    if (es_buffer_check(&c->ranges) < 0)
        return es_fail(err, -ENOMEM, "archives");
    if (count == 0)
        return 0;
    qsort(r, count, sizeof *r, by_stream_and_version);
    for (size_t i = 1; i < count; i++) {
        if (r[i].stream != r[last].stream || r[i].from > r[last].to + 1)
            r[++last] = r[i];
        else if (r[i].to > r[last].to)
            r[last].to = r[i].to;
    }
    c->ranges.len = (last + 1) * sizeof *r;
    return 0;
}

int es_coverage_add(struct es_coverage *c, const esdb *db, struct esdb_text key_list, struct esdb_error *err) {
    struct es_archive_entry e;
    while (es_key_list_next(&key_list, &e))
        es_coverage_put(c, name_of(db, &e), e.from, e.to);
    return es_coverage_join(c, err);
}

int es_coverage_add_others(struct es_coverage *c, esdb_archive *a, const char *key, struct esdb_error *err) {
    struct es_buffer here = {0}, in_store = {0};
    struct es_archive_entry e;
    int rc = es_key_list_of(a, &here, err);
    for (struct esdb_text keys = es_buffer_text(&here); rc == 0 && es_key_list_next(&keys, &e);)
        if (strcmp(e.key, key) != 0)
            es_coverage_put(c, name_of(a->db, &e), e.from, e.to);
    if (rc == 0 && !es_archive_is_in_store(a))
        rc = es_key_list_of_store(a->db, &in_store, err);
    if (rc == 0)
        rc = es_coverage_add(c, a->db, es_buffer_text(&in_store), err);
    es_buffer_release(&here);
    es_buffer_release(&in_store);
    return rc;
}

void es_coverage_release(struct es_coverage *c) {
    es_buffer_release(&c->ranges);
}

/* Returns the index of the first range that begins after this version. */
static size_t find_later(const struct es_coverage *c, uint64_t stream, uint64_t version) {
    const struct range wanted = {.stream = stream, .from = version};
    size_t low = 0, high;
    const struct range *r = ranges_of(c, &high);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (by_stream_and_version(&r[middle], &wanted) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Returns the first version from this one on that is not in the set. */
static uint64_t skip_covered(const struct es_coverage *c, uint64_t stream, uint64_t version) {
    size_t count;
    const struct range *r = ranges_of(c, &count);
    const size_t i = find_later(c, stream, version);
    return i > 0 && r[i - 1].stream == stream && r[i - 1].to >= version ? r[i - 1].to + 1 : version;
}

bool es_coverage_includes(const struct es_coverage *c, const struct es_coverage *part) {
    size_t count;
    for (const struct range *r = ranges_of(part, &count); count-- > 0; r++)
        if (skip_covered(c, r->stream, r->from) <= r->to)
            return false;
    return true;
}

/* Given a version that is not in the set, returns the last one before the set continues. */
static uint64_t last_uncovered(const struct es_coverage *c, uint64_t stream, uint64_t version) {
    size_t count;
    const struct range *r = ranges_of(c, &count);
    const size_t i = find_later(c, stream, version);
    return i < count && r[i].stream == stream ? r[i].from - 1 : VERSION_MAX;
}

bool es_coverage_overlaps(const struct es_coverage *c, uint64_t stream, uint64_t from, uint64_t to) {
    return skip_covered(c, stream, from) > from || last_uncovered(c, stream, from) < to;
}

/* Adds versions of which the set has none. */
static int insert_range(struct es_coverage *c, struct range added, struct esdb_error *err) {
    const size_t i = find_later(c, added.stream, added.from);
    size_t count;
    if (es_buffer_add(&c->ranges, &added, sizeof added) < 0)
        return es_fail(err, -ENOMEM, "archives");
    struct range *r = ranges_of(c, &count);
    memmove(&r[i + 1], &r[i], (count - 1 - i) * sizeof *r);
    r[i] = added;
    return 0;
}

/* ---- what the log says ---- */

int es_archive_rules_before(esdb *db, uint64_t end, struct es_archive_rules *out, struct esdb_error *err) {
    *out = (struct es_archive_rules){.db = db};
    int rc = es_tombstones_open(db, end, &out->tombstones, err);
    if (rc == 0 && out->tombstones->damage.code != 0) /* an erasure may be unknown */
        rc = es_pass_on(err, out->tombstones->damage.code, &out->tombstones->damage);
    if (rc == 0)
        rc = es_archive_notes_load(db, &out->notes, err);
    if (rc < 0)
        return rc;
    for (ES_EACH(es_archive_deletion, d, out->notes.deletions)) {
        if (d->position >= end)
            continue;
        es_coverage_put(&out->deleted, d->stream, d->from, d->to);
        if (d->has_expired && d->has_copies)
            es_coverage_put(&out->expired, d->stream, d->from, d->to);
    }
    for (ES_EACH(es_archive_deletion, moved, out->notes.moved_out))
        es_coverage_put(&out->moved_out, moved->stream, moved->from, moved->to);
    rc = es_coverage_join(&out->moved_out, err);
    if (rc == 0)
        rc = es_coverage_join(&out->deleted, err);
    return rc == 0 ? es_coverage_join(&out->expired, err) : rc;
}

int es_archive_rules_load(esdb *db, struct es_archive_rules *out, struct esdb_error *err) {
    return es_archive_rules_before(db, UINT64_MAX, out, err);
}

void es_archive_rules_release(struct es_archive_rules *r) {
    es_tombstones_close(r->tombstones);
    es_archive_notes_release(&r->notes);
    es_coverage_release(&r->deleted);
    es_coverage_release(&r->expired);
    es_coverage_release(&r->moved_out);
    r->tombstones = NULL;
}

static uint64_t count_erased(const struct es_archive_rules *r, struct esdb_text stream, uint64_t from, uint64_t to) {
    uint64_t sum = 0;
    size_t count;
    for (const struct es_version_range *x = es_tombstones_ranges(r->tombstones, stream, &count); count-- > 0; x++)
        if (x->from <= to && x->to >= from)
            sum += at_most(x->to, to) - (x->from > from ? x->from : from) + 1;
    return sum;
}

uint64_t es_archive_count_erased(const struct es_archive_rules *r, const struct es_archive_entry *e) {
    return count_erased(r, ES_ARCHIVE_STREAM(e), e->from, e->to);
}

bool es_archive_is_in_use(const struct es_archive_rules *r, const struct es_archive_entry *e) {
    struct es_stream_tombstones tombstones;
    es_tombstones_find(r->tombstones, ES_ARCHIVE_STREAM(e), &tombstones);
    return e->from < tombstones.truncated_before;
}

/* The key of a copy differs if its first or last events were erased since. Another archive within those versions is no
 * copy: it may be the reason why this one could be deleted. */
bool es_archive_is_deleted(const struct es_archive_rules *r, const struct es_archive_entry *e) {
    const uint64_t name = name_of(r->db, e);
    size_t count;
    if (skip_covered(&r->expired, name, e->from) > e->to)
        return true;
    for (const struct es_archive_deletion *d = es_archive_deletions_of(&r->notes.deletions, name, &count); count-- > 0;
         d++) {
        if (!d->has_copies || e->from < d->from || e->from > d->to || e->to > d->copies_to)
            continue;
        const uint64_t erased_outside =
            count_erased(r, ES_ARCHIVE_STREAM(e), d->from, d->copies_to) - es_archive_count_erased(r, e);
        if (erased_outside == (e->from - d->from) + (d->copies_to - e->to))
            return true;
    }
    return false;
}

/* ---- what is lacking ---- */

#define NONE_LACKING UINT64_MAX

static uint64_t first_lacking(const struct es_coverage *have, const struct es_archive_rules *r,
                              const struct es_archive_entry *e) {
    const uint64_t name = name_of(r->db, e);
    for (uint64_t version = e->from, next; version <= at_most(e->to, VERSION_MAX); version = next) {
        next = skip_covered(&r->deleted, name, skip_covered(have, name, version));
        if (next > version)
            continue;
        if (!es_tombstones_erased(r->tombstones, ES_ARCHIVE_STREAM(e), version))
            return es_archive_is_closed(r->tombstones, ES_ARCHIVE_STREAM(e)) ? NONE_LACKING : version;
        next++;
    }
    return NONE_LACKING;
}

bool es_coverage_lacks(const struct es_coverage *have, const struct es_archive_rules *r,
                       const struct es_archive_entry *e) {
    return first_lacking(have, r, e) != NONE_LACKING;
}

bool es_coverage_narrow(const struct es_coverage *have, const struct es_archive_rules *r, struct es_archive_entry *e) {
    const uint64_t first = first_lacking(have, r, e);
    if (first == NONE_LACKING)
        return false;
    e->from = first;
    e->to = at_most(e->to, last_uncovered(have, name_of(r->db, e), first));
    return true;
}

bool es_archive_is_needed(const struct es_coverage *have, const struct es_archive_rules *r,
                          const struct es_archive_entry *e) {
    struct es_archive_entry removed = *e;
    struct es_stream_tombstones tombstones;
    if (!es_archive_is_in_use(r, e) || !es_coverage_lacks(have, r, e))
        return false;
    if (es_tombstones_of(r->db, ES_ARCHIVE_STREAM(e), UINT64_MAX, &tombstones, NULL) < 0)
        return true;
    if (tombstones.archived_from > e->from)
        removed.from = tombstones.archived_from;
    removed.to = at_most(e->to, tombstones.truncated_before - 1);
    return es_coverage_lacks(have, r, &removed);
}

size_t es_coverage_count_lacking(const struct es_coverage *have, const struct es_archive_rules *r,
                                 struct esdb_text key_list, bool removed, struct es_archive_entry *first) {
    struct es_archive_entry e;
    size_t count = 0;
    while (es_key_list_next(&key_list, &e)) {
        if ((removed && !es_archive_is_in_use(r, &e)) || !es_coverage_lacks(have, r, &e) ||
            es_archive_is_deleted(r, &e))
            continue;
        if (count++ == 0 && first)
            *first = e;
    }
    return count;
}

/* Returns what fn returns: ESDB_END stops. */
static int each_removal(esdb *db, int (*fn)(void *, const struct es_removal *, struct esdb_error *), void *context,
                        struct esdb_error *err) {
    struct es_stream_filter streams;
    struct esdb_query all;
    esdb_query_init(&all);
    all.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    int rc = es_stream_filter_init(&streams, &all, err);
    if (rc < 0)
        return rc;
    rc = es_removals_each(db, &streams, &all, 0, UINT64_MAX, fn, context, err);
    es_stream_filter_release(&streams);
    return rc;
}

struct search {
    const struct es_coverage *have;
    const struct es_archive_rules *rules;
    uint64_t end;
    es_archive_on_gap fn;
    void *context;
    struct es_coverage reported; /* a summary repeats the versions of earlier records */
};

/* Reports the gaps within gap->versions. */
static int report_gaps(struct search *s, const struct es_removal *removal, struct es_archive_gap *gap,
                       struct esdb_error *err) {
    struct es_archive_entry *e = &gap->versions;
    const uint64_t name = name_of(s->rules->db, e), last = e->to;
    int rc = 0;
    while (rc == 0 && (e->from = first_lacking(s->have, s->rules, e)) != NONE_LACKING) {
        const uint64_t unreported = skip_covered(&s->reported, name, e->from);
        if (unreported > e->from) {
            e->from = unreported;
            continue;
        }
        e->to = at_most(last, last_uncovered(s->have, name, e->from));
        e->to = at_most(e->to, last_uncovered(&s->rules->deleted, name, e->from));
        e->to = at_most(e->to, last_uncovered(&s->reported, name, e->from));
        const uint64_t unmoved = skip_covered(&s->rules->moved_out, name, e->from);
        const bool was_moved = unmoved > e->from;
        e->to = at_most(e->to, was_moved ? unmoved - 1 : last_uncovered(&s->rules->moved_out, name, e->from));
        gap->was_in_store = !was_moved && e->from >= removal->own_from && e->from < removal->own_before;
        if (gap->was_in_store)
            e->to = at_most(e->to, removal->own_before - 1);
        else if (e->from < removal->own_from)
            e->to = at_most(e->to, removal->own_from - 1);
        while (es_tombstones_erased(s->rules->tombstones, ES_ARCHIVE_STREAM(e), e->to))
            e->to--;
        fmt_archive_key(ES_ARCHIVE_STREAM(e), e->from, e->to, e->key);
        rc = insert_range(&s->reported, (struct range){name, e->from, e->to}, err);
        if (rc == 0)
            rc = s->fn(s->context, gap, err);
        e->from = e->to + 1;
        e->to = last;
    }
    return rc;
}

static int search_removal(void *context, const struct es_removal *removal, struct esdb_error *err) {
    struct search *s = context;
    struct es_archive_gap gap = {.position = removal->position};
    struct es_archive_entry *e = &gap.versions;
    struct es_stream_tombstones tombstones;
    if (!removal->archived || removal->position >= s->end || removal->stream.len > sizeof e->stream)
        return 0;
    memcpy(e->stream, removal->stream.at, removal->stream.len);
    e->stream_len = removal->stream.len;
    e->from = removal->first_version;
    e->to = removal->last_version;
    if (!es_coverage_lacks(s->have, s->rules, e))
        return 0;
    int rc = es_tombstones_of(s->rules->db, ES_ARCHIVE_STREAM(e), UINT64_MAX, &tombstones, err);
    if (rc < 0)
        return rc;
    if (tombstones.archived_from > e->from) /* esdb-stream truncate has given these up */
        e->from = tombstones.archived_from;
    return report_gaps(s, removal, &gap, err);
}

int es_coverage_each_gap(const struct es_coverage *have, const struct es_archive_rules *r, uint64_t end,
                         es_archive_on_gap fn, void *context, struct esdb_error *err) {
    struct search s = {.have = have, .rules = r, .end = end, .fn = fn, .context = context};
    int rc = each_removal(r->db, search_removal, &s, err);
    es_coverage_release(&s.reported);
    return rc;
}

/* A place is recorded before its first archive is written, or takes over the position of one that was. */
bool es_archive_gap_may_be_in(const struct es_archive_gap *gap, const struct es_archive_place *place) {
    return !gap->was_in_store && place->since < gap->position;
}

static int take_first(void *first, const struct es_archive_gap *gap, struct esdb_error *err) {
    (void)err;
    *(struct es_archive_entry *)first = gap->versions;
    return ESDB_END;
}

int es_coverage_find_missing(const struct es_coverage *have, const struct es_archive_rules *r,
                             struct es_archive_entry *first, struct esdb_error *err) {
    return es_coverage_each_gap(have, r, UINT64_MAX, take_first, first, err);
}

static int stop_if_archived(void *context, const struct es_removal *removal, struct esdb_error *err) {
    (void)context, (void)err;
    return removal->archived ? ESDB_END : 0;
}

int es_archives_exist(esdb *db, bool *out, struct esdb_error *err) {
    int rc = each_removal(db, stop_if_archived, NULL, err);
    *out = rc == ESDB_END;
    return rc < 0 ? rc : 0;
}
