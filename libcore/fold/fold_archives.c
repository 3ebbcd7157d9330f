/* fold_archives.c: a fold reads archives if, and only if, an event that it selects and that no snapshot covers may be in them. */
#include <sys/param.h>

#include "libcore/fold/fold.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/lost_versions.h"
#include "libcore/query/one_event.h"
#include "libcore/query/removals.h"
#include "libcore/store/range_check.h"

static bool is_of_past(const esdb_fold *f) {
    return f->end < f->begun;
}

static bool has_lacking_state(const esdb_fold *f) {
    for (size_t i = 0; i < f->count; i++)
        if (f->state[i].lacks > 0)
            return true;
    return false;
}

/* Spares a fold of named streams the search through the removals of all others. Damage is left to that search. */
static bool needs_truncated_version(const esdb_fold *f, esdb *db, const struct esdb_query *q,
                                    const struct esdb_text *names, size_t count) {
    for (size_t i = 0; i < count; i++) {
        struct es_stream_tombstones t;
        if (es_tombstones_of(db, names[i], UINT64_MAX, &t, NULL) < 0 ||
            t.truncated_before > MAX(q->from_version, es_fold_first_needed(f, names[i])))
            return true;
    }
    return false;
}

static int stop_if_archived(void *unused, const struct es_removal *r, struct esdb_error *err) {
    (void)unused, (void)err;
    return r->archived ? ESDB_EINCOMPLETE : 0;
}

/* Unlike a check of today's range, this includes the streams that were deleted since. */
static int find_archived_later(const esdb_fold *f, esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    struct es_stream_filter streams;
    int rc = es_stream_filter_init(&streams, q, err);
    if (rc < 0)
        return rc;
    rc = es_removals_each(db, &streams, q, f->end, UINT64_MAX, stop_if_archived, NULL, err);
    es_stream_filter_release(&streams);
    return rc;
}

/* Returns ESDB_EINCOMPLETE if the range has such events, or damage may hide that. Those of the past may also have left the log at a later time. */
static int find_removed(const esdb_fold *f, esdb *db, const struct esdb_query *q, bool only_archived,
                        struct esdb_error *what) {
    struct es_range_check check = {.reason = ESDB_LACK_REMOVED, .only_archived = only_archived};
    struct esdb_query today = *q;
    int rc = es_range_check(db, q, &check, what);
    if (rc == 0 && check.has_met_damage)
        return ESDB_EINCOMPLETE;
    if (rc != 0 || !is_of_past(f))
        return rc;
    today.to_position = MIN(q->to_position, q->as_of);
    today.as_of = UINT64_MAX;
    rc = es_range_check(db, &today, &check, what);
    return rc == 0 ? find_archived_later(f, db, &today, what) : rc;
}

static int open_if_needed(esdb_fold *f, esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_error what = {0};
    if (f->archive.source || !f->archive.is_wanted || f->flags & ESDB_FOLD_NO_ARCHIVES)
        return 0;
    const int rc = find_removed(f, db, q, true, &what);
    if (rc != ESDB_EINCOMPLETE)
        return es_pass_on(err, rc, &what);
    f->archive.release = db->archive_access.reader->close_locations;
    return es_open_archive_locations(db, &f->archive.source, err);
}

int es_fold_provide_events(esdb_fold *f, esdb *db, const struct esdb_query *q, const struct esdb_text *names,
                           size_t count, bool are_lacks_known, struct esdb_error *err) {
    struct esdb_error what = {0};
    if (are_lacks_known && !is_of_past(f) && !has_lacking_state(f))
        return 0;
    if (names && !needs_truncated_version(f, db, q, names, count))
        return 0;
    int rc = names ? ESDB_EINCOMPLETE : find_removed(f, db, q, false, &what); /* usually the only search */
    if (rc != ESDB_EINCOMPLETE)
        return es_pass_on(err, rc, &what);
    rc = open_if_needed(f, db, q, err);
    if (rc != 0 || are_lacks_known || f->accepts_losses || f->accepts_removals || f->knows_removals)
        return rc;
    return es_fold_check_removals(f, db, q, err);
}

void es_fold_excuse_hidden_copies(esdb_fold *f, esdb *db, const struct esdb_query *q) {
    if (!f->archive.source || is_of_past(f))
        return;
    for (struct es_fold_state *s = f->state; s < f->state + f->count; s++) {
        const struct esdb_text stream = es_fold_name(f, s);
        struct es_range_check destroyed = {.reason = ESDB_LACK_REMOVED, .reads_archives = true};
        struct esdb_query one = es_stream_query(&stream, 0);
        one.to_version = q->to_version;
        if (s->missing > 0 && fmt_is_link_stream(stream) && es_range_check(db, &one, &destroyed, NULL) == 0 &&
            !destroyed.has_met_damage &&
            db->archive_access.reader->check_deleted(f->archive.source, &one, &(struct es_needed_versions){0}, NULL) ==
                0)
            s->missing = 0;
    }
}

void es_fold_release_archives(esdb_fold *f) {
    if (!f->archive.release)
        return;
    f->archive.release(f->archive.source);
    f->archive.source = NULL;
}

void esdb_fold_use_archive(esdb_fold *f, esdb_archive *a, uint64_t until_us) {
    es_fold_release_archives(f);
    f->archive = (struct es_fold_archive){
        .is_wanted = a != NULL, .source = f->flags & ESDB_FOLD_NO_ARCHIVES ? NULL : a, .until_us = until_us};
}

void esdb_fold_search_archives(esdb_fold *f, uint64_t until_us) {
    es_fold_release_archives(f);
    f->archive = (struct es_fold_archive){.is_wanted = true, .until_us = until_us};
}
