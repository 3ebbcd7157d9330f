/* outside_archives.c: finds out whether events that were archived outside the store are in no backup.
 *
 * A complete ordinary backup has every event before its end, in its log or in an archive. So a scavenge that archives old events
 * leaves none without a backup, and only the removals of newer events need a closer look. */
#include <errno.h>

#include "libcore/archive/archive_cluster.h"
#include "libcore/backup/backup_record.h"
#include "libcore/base/each.h"
#include "libcore/query/removals.h"
#include "libcore/stream/origin.h"

struct search {
    esdb *db;
    struct es_coverage recent; /* archived versions that may be newer than the complete backup */
    struct es_archive_rules rules;
};

static int note_if_archived(void *context, const struct es_removal *r, struct esdb_error *err) {
    struct search *s = context;
    (void)err;
    if (r->archived)
        es_coverage_put(&s->recent, es_origin_name(s->db->settings.user.store_id, r->stream), r->first_version,
                        r->last_version);
    return 0;
}

static int find_recent(struct search *s, uint64_t position, struct esdb_error *err) {
    struct es_stream_filter all;
    struct esdb_query q;
    esdb_query_init(&q);
    q.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    q.from_position = position;
    int rc = es_stream_filter_init(&all, &q, err);
    if (rc < 0)
        return rc;
    rc = es_removals_each(s->db, &all, &q, position, UINT64_MAX, note_if_archived, s, err);
    es_stream_filter_release(&all);
    return rc == 0 ? es_coverage_join(&s->recent, err) : rc;
}

/* The log does not say which place got an archive. The message names the newest one that may have it. */
static int fail_if_recent(void *context, const struct es_archive_gap *gap, struct esdb_error *err) {
    const struct search *s = context;
    const struct es_archive_entry *e = &gap->versions;
    const uint64_t stream = es_origin_name(s->db->settings.user.store_id, ES_ARCHIVE_STREAM(e));
    const char *where = NULL;
    for (ES_EACH(es_archive_place, p, s->rules.notes.places))
        if (es_archive_gap_may_be_in(gap, p))
            where = p->where;
    if (!where || !es_coverage_overlaps(&s->recent, stream, e->from, e->to))
        return 0;
    return es_fail(
        err, ESDB_EINCOMPLETE, "no backup has the archives in %s; %s back up with --no-archive to accept that", where,
        fmt_begins(where, "exec:") ? "copy them yourself, and" : "make an ordinary backup that includes them, or");
}

/* Every backup has the store's own folder, into which a restore also puts the archives of other directories. */
static int check_recent(struct search *s, struct esdb_error *err) {
    struct es_buffer keys = {0};
    struct es_coverage own = {0};
    (void)es_key_list_of_store(s->db, &keys, NULL);
    int rc = es_coverage_add(&own, s->db, es_buffer_text(&keys), err);
    if (rc == 0)
        rc = es_archive_rules_load(s->db, &s->rules, err);
    if (rc == 0)
        rc = es_coverage_each_gap(&own, &s->rules, UINT64_MAX, fail_if_recent, s, err);
    es_archive_rules_release(&s->rules);
    es_coverage_release(&own);
    es_buffer_release(&keys);
    return rc;
}

static int stop_at_place(void *context, const char *where) {
    (void)context, (void)where;
    return -EEXIST;
}

bool es_may_have_outside_archives(esdb *db) {
    return esdb_archive_places(db, NULL, stop_at_place, NULL, NULL) != 0;
}

int es_check_outside_archives_covered(esdb *db, struct esdb_error *err) {
    struct search s = {.db = db};
    struct es_backup_record ordinary;
    if (!es_may_have_outside_archives(db))
        return 0;
    es_record_read(db, ES_ORDINARY_RECORD, &ordinary);
    int rc = find_recent(&s, ordinary.archives.complete_position, err);
    if (rc == 0 && s.recent.ranges.len > 0)
        rc = check_recent(&s, err);
    es_coverage_release(&s.recent);
    return rc;
}
