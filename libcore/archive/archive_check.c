/* archive_check.c: finds archives that are missing, by comparing keys with what the store has recorded as archived. */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "libcore/archive/archive_check.h"
#include "libcore/archive/archive_evidence.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/lost_versions.h"
#include "libcore/query/removals.h"
#include "libcore/store/range_check.h"
#include "libcore/stream/origin.h"

/* A former directory, from which the gaps of a catalog are filled. */
struct filling {
    struct es_archive_member *member;
    struct es_stream_filter *streams;
    bool has_gap;                      /* so the directory was listed */
    struct es_archive_catalog offered; /* an archive that was taken has no location */
    struct es_buffer taken;            /* struct es_listed_archive */
};

struct check {
    esdb_archive *a;
    const struct esdb_query *q;
    const struct es_archive_catalog *catalog; /* NULL: `listed` is loaded for `whole` once something was archived */
    struct es_archive_catalog listed;
    const struct esdb_query *whole;
    bool has_notes;
    bool wants_hidden;
    bool wants_later;          /* what was archived after q->as_of counts too */
    bool trusts_keys;          /* where the store archives, it opens no archive to see whose that is */
    struct filling *filling;   /* NULL: a gap is an error */
    es_versions_within within; /* may be NULL */
    const void *context;
    struct es_archive_notes notes;
    const struct es_needed_versions *needed; /* if set, these count as missing even if they were deleted on purpose */
};

/* Returns the first version at or after `version` that was not erased. */
static uint64_t skip_erased(struct esdb_text erased, uint64_t version) {
    for (uint64_t from, to; erased.len > 0 && fmt_tombstone_next_erased(&erased, &from, &to);)
        if (from <= version && version <= to)
            version = to + 1;
    return version;
}

/* Its key says nothing about the store's own events with those versions. */
static bool is_abandoned(const struct es_listed_archive *e) {
    char key[FMT_ARCHIVE_KEY_ROOM];
    return es_archive_is_abandoned(e->location, es_listed_archive_key(e, key));
}

/* Returns the next abandoned archive after `previous` (NULL: the first) whose key has this version, or NULL. */
static const struct es_listed_archive *next_abandoned(const struct check *c, struct esdb_text stream, uint64_t version,
                                                      const struct es_listed_archive *previous) {
    size_t i = previous ? (size_t)(previous - c->catalog->archives) + 1 : es_archive_catalog_find(c->catalog, stream);
    for (; i < c->catalog->count; i++) {
        const struct es_listed_archive *e = &c->catalog->archives[i];
        if (!fmt_text_equal(e->stream, stream) || e->from > version)
            break;
        if (e->to >= version && is_abandoned(e))
            return e;
    }
    return NULL;
}

/* Returns the first version at or after `version` that no abandoned archive shares with the store. */
static uint64_t skip_shared(const struct check *c, struct esdb_text stream, uint64_t version) {
    char key[FMT_ARCHIVE_KEY_ROOM];
    for (const struct es_listed_archive *e = NULL; (e = next_abandoned(c, stream, version, e));)
        version = es_archive_skip_shared(e->location, es_listed_archive_key(e, key), version);
    return version;
}

/* Narrows *first .. *last to the first range in it that no archive has. Returns false if there is none. */
static bool find_gap(const struct check *c, struct esdb_text stream, struct esdb_text erased, uint64_t *first,
                     uint64_t *last) {
    char key[FMT_ARCHIVE_KEY_ROOM];
    *first = skip_erased(erased, *first);
    for (size_t i = es_archive_catalog_find(c->catalog, stream); i < c->catalog->count && *first <= *last; i++) {
        const struct es_listed_archive *e = &c->catalog->archives[i];
        if (!fmt_text_equal(e->stream, stream) || e->from > *last)
            break;
        const bool is_trusted = c->trusts_keys && !e->location->is_only_configured;
        if (e->to < *first || (!is_trusted && es_archive_is_foreign(e->location, es_listed_archive_key(e, key))))
            continue;
        if ((c->filling || !c->trusts_keys) && is_abandoned(e))
            continue;
        if (e->from > *first)
            *last = e->from - 1;
        else
            *first = skip_erased(erased, e->to + 1);
    }
    return *first <= *last;
}

static bool excuses_gap(const struct check *c, const struct es_archive_deletion *d) {
    if (!c->needed)
        return true;
    return d->has_expired && (d->last_position < c->q->from_position || d->last_epoch_us < c->q->since_us);
}

/* Like find_gap(), but skips what a deletion excuses, and the events before the fork in an abandoned archive. */
static bool find_missing(const struct check *c, struct esdb_text stream, struct esdb_text erased, uint64_t *first,
                         uint64_t *last) {
    const uint64_t name = es_origin_name(c->a->db->settings.user.store_id, stream), end = *last;
    size_t count;
    const struct es_archive_deletion *d = es_archive_deletions_of(&c->notes.deletions, name, &count);
    while (find_gap(c, stream, erased, first, last)) {
        size_t i = 0;
        while (i < count && (d[i].from > *first || d[i].to < *first || !excuses_gap(c, &d[i])))
            i++;
        if (i == count && c->trusts_keys)
            return true;
        const uint64_t next = i < count ? d[i].to + 1 : skip_shared(c, stream, *first);
        if (next == *first)
            return true;
        *first = next;
        *last = end;
    }
    return false;
}

static uint64_t larger(uint64_t a, uint64_t b) {
    return a > b ? a : b;
}

/* A summary knows positions and times only for its ends. The archives around a gap in it tell more. Returns whether they show
 * that the query wants none of the versions first .. last. */
static bool is_outside_query(const struct check *c, struct esdb_text stream, uint64_t first, uint64_t last) {
    const struct es_listed_archive *earlier = NULL, *later = NULL;
    char key[FMT_ARCHIVE_KEY_ROOM];
    struct esdb_archive_info info;
    for (size_t i = es_archive_catalog_find(c->catalog, stream); !later && i < c->catalog->count; i++) {
        const struct es_listed_archive *e = &c->catalog->archives[i];
        if (!fmt_text_equal(e->stream, stream))
            break;
        if (e->to < first && !is_abandoned(e))
            earlier = e;
        else if (e->from > last && !is_abandoned(e))
            later = e;
    }
    if (later && esdb_archive_verify(later->location, es_listed_archive_key(later, key), &info, NULL) == 0 &&
        info.own && (info.first_position <= c->q->from_position || info.first_epoch_us < c->q->since_us))
        return true;
    return earlier && esdb_archive_verify(earlier->location, es_listed_archive_key(earlier, key), &info, NULL) == 0 &&
           info.own && (info.last_position >= c->q->to_position || info.last_epoch_us > c->q->until_us);
}

/* Like find_missing(), but skips the gaps of a summary that do not concern the query. */
static bool find_wanted(const struct check *c, const struct es_removal *r, struct esdb_text erased, uint64_t *first,
                        uint64_t *last) {
    const uint64_t end = *last;
    while (find_missing(c, r->stream, erased, first, last)) {
        if (r->replaced_position == 0 || !is_outside_query(c, r->stream, *first, *last))
            return true;
        *first = *last + 1;
        *last = end;
    }
    return false;
}

static void fill_gap(esdb_archive *a, struct filling *f, struct esdb_text stream, uint64_t first, uint64_t last) {
    if (!f->has_gap && es_archive_member_open(a, f->member))
        (void)es_archive_catalog_load(f->member->handle, ES_LOCATION_FORMER, f->streams, &f->offered,
                                      &f->member->failure);
    f->has_gap = true;
    for (size_t i = es_archive_catalog_find(&f->offered, stream); i < f->offered.count; i++) {
        struct es_listed_archive *e = &f->offered.archives[i];
        if (!fmt_text_equal(e->stream, stream) || e->from > last)
            break;
        if (e->location && e->to >= first) {
            es_buffer_add(&f->taken, e, sizeof *e);
            e->location = NULL;
        }
    }
}

static int report_gap(const struct check *c, struct esdb_text stream, uint64_t first, uint64_t last,
                      struct esdb_error *err) {
    char searched[ES_SEARCHED_ROOM], key[FMT_ARCHIVE_KEY_ROOM];
    const struct es_listed_archive *other = c->trusts_keys ? NULL : next_abandoned(c, stream, first, NULL);
    return es_fail_stream(err, ESDB_EINCOMPLETE, stream,
                          "versions %" PRIu64 "..%" PRIu64 " were archived, but are not in %s%s%s", first, last,
                          es_archive_searched(c->a, searched),
                          other ? "; the events with those versions are of another history in " : "",
                          other ? es_listed_archive_key(other, key) : "");
}

/* Fills the gaps within first .. end, or reports the first of them. */
static int handle_gaps(const struct check *c, const struct es_removal *r, struct esdb_text erased, uint64_t first,
                       uint64_t end, struct esdb_error *err) {
    for (uint64_t last = end; find_wanted(c, r, erased, &first, &last); first = last + 1, last = end) {
        if (!c->filling)
            return report_gap(c, r->stream, first, last, err);
        fill_gap(c->a, c->filling, r->stream, first, last);
        if (last == end)
            break;
    }
    return 0;
}

static int load_once(struct check *c, struct esdb_error *err) {
    int rc = 0;
    if (!c->catalog) {
        c->catalog = &c->listed;
        rc = es_archive_catalog_for(c->a, c->whole, false, &c->listed, err);
    }
    if (rc == 0 && !c->has_notes)
        rc = es_archive_notes_load(c->a->db, &c->notes, err);
    c->has_notes = true;
    return rc;
}

static int check_removal(void *context, const struct es_removal *r, struct esdb_error *err) {
    struct check *c = context;
    struct es_stream_tombstones then, now;
    if (!r->archived)
        return 0;
    int rc = load_once(c, err);
    if (rc == 0)
        rc = es_tombstones_of(c->a->db, r->stream, c->q->as_of < UINT64_MAX ? c->q->as_of + 1 : UINT64_MAX, &then, err);
    if (rc == 0) /* after listing, since an erasure is recorded before it changes a key */
        rc = es_tombstones_of(c->a->db, r->stream, UINT64_MAX, &now, err);
    if (rc < 0 || now.closed)
        return rc;
    uint64_t hidden = c->wants_hidden ? 0 : larger(then.deleted_before, then.archived_from);
    uint64_t first = larger(larger(r->first_version, c->q->from_version), hidden);
    if (c->needed && c->needed->first)
        first = larger(first, c->needed->first(c->needed->context, r->stream));
    uint64_t last = r->last_version < c->q->to_version ? r->last_version : c->q->to_version;
    if (c->within) {
        const struct es_version_range range = c->within(c->context, r->stream, c->q);
        first = larger(first, range.from);
        last = MIN(last, range.to);
    }
    c->a->db->borrowers++; /* now.erased points into the log */
    rc = handle_gaps(c, r, now.erased, first, last, err);
    c->a->db->borrowers--;
    return rc;
}

/* Returns 1 if versions are missing. Later removals than the listing may have archives that it lacks, so they do not count. */
static int check_query(struct check c, struct esdb_error *err) {
    struct es_stream_filter streams;
    uint64_t end = c.catalog ? c.catalog->end : 0;
    int rc = c.catalog ? 0 : esdb_end_position(c.a->db, &end, err);
    if (rc < 0 || end == 0 || (rc = es_stream_filter_init(&streams, c.q, err)) < 0)
        return rc;
    c.whole = c.q;
    const uint64_t last = c.wants_later ? end - 1 : MIN(c.q->as_of, end - 1);
    rc = es_removals_each(c.a->db, &streams, c.q, 0, last, check_removal, &c, err);
    es_stream_filter_release(&streams);
    es_archive_catalog_release(&c.listed);
    es_archive_notes_release(&c.notes);
    return rc == ESDB_EINCOMPLETE ? 1 : rc;
}

int es_archive_catalog_for(esdb_archive *a, const struct esdb_query *q, bool wants_hidden,
                           struct es_archive_catalog *out, struct esdb_error *err) {
    struct es_stream_filter streams;
    struct es_archive_member *m;
    uint64_t end = 0;
    bool may_have_gap = true;
    *out = (struct es_archive_catalog){0};
    int rc = esdb_end_position(a->db, &end, err);
    if (rc < 0 || (rc = es_stream_filter_init(&streams, q, err)) < 0)
        return rc;
    rc = es_archive_catalog_load(a, ES_LOCATION_CONFIGURED, &streams, out, err);
    out->end = end;
    for (size_t i = 0; rc == 0 && may_have_gap && (m = es_archive_member_at(a, i)); i++) {
        struct filling f = {.member = m, .streams = &streams};
        if (m->location->kind != ES_LOCATION_FORMER)
            continue;
        /* After a failure, gaps remain, which the read reports. */
        (void)check_query((struct check){a, q, out, .wants_hidden = wants_hidden, .wants_later = true,
                                         .trusts_keys = true, .filling = &f},
                          NULL);
        rc = es_archive_catalog_add(out, &f.taken, err);
        may_have_gap = f.has_gap;
        es_buffer_release(&f.taken);
        es_archive_catalog_release(&f.offered);
    }
    es_stream_filter_release(&streams);
    return rc;
}

/* What was archived after as_of may still be in the log, so esdb_past_is_whole_archived() judges whether it is missing. But that
 * lists again, and would be content with an archive that came too late for the read. */
static int check_late_arrivals(struct check c, struct esdb_error *err) {
    struct esdb_error gap = {0};
    struct esdb_query then = *c.q;
    then.to_position = MIN(then.to_position, then.as_of);
    c.q = &then;
    c.wants_later = c.trusts_keys = true;
    if (check_query(c, &gap) != 1)
        return 0;
    c.catalog = NULL;
    if (check_query(c, NULL) == 1)
        return 0;
    es_pass_on(err, gap.code, &gap);
    return 1;
}

int es_archive_catalog_is_whole(esdb_archive *a, const struct es_archive_catalog *catalog, const struct esdb_query *q,
                                es_versions_within within, const void *context, struct esdb_error *err) {
    const struct check c = {a, q, catalog, .within = within, .context = context};
    const int rc = check_query(c, err);
    return rc == 0 && q->as_of < UINT64_MAX ? check_late_arrivals(c, err) : rc;
}

int esdb_archive_is_whole(esdb_archive *a, const struct esdb_query *q, struct esdb_error *err) {
    return check_query((struct check){.a = a, .q = q}, err);
}

bool es_archive_lacks_keys(esdb_archive *a, const struct esdb_query *q, struct esdb_error *gap) {
    struct esdb_query all;
    esdb_query_init(&all);
    all.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    return check_query((struct check){.a = a, .q = q ? q : &all, .trusts_keys = true}, gap) == 1;
}

static int is_archive_deleted(void *context, const struct es_removal *r, const struct esdb_query *range,
                              struct esdb_error *err) {
    struct check *c = context;
    struct esdb_error why = {0};
    c->q = range;
    const int rc = check_removal(c, r, &why);
    return rc == ESDB_EINCOMPLETE ? 1 : es_pass_on(err, rc, &why);
}

int es_archive_check_deleted(esdb_archive *a, const struct esdb_query *q, const struct es_needed_versions *needed,
                             struct esdb_error *err) {
    struct check c = {.a = a, .whole = q, .has_notes = true, .needed = needed};
    struct es_range_check range = {.reason = ESDB_LACK_REMOVED,
                                   .question = needed->question,
                                   .is_archive_deleted = is_archive_deleted,
                                   .context = &c};
    int rc = es_archive_notes_load(a->db, &c.notes, err);
    if (rc == 0 && c.notes.deletions.len > 0)
        rc = es_range_check(a->db, q, &range, err);
    es_archive_catalog_release(&c.listed);
    es_archive_notes_release(&c.notes);
    return rc;
}
