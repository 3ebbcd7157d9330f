/* restore_report.c: see restore_report.h. */
#include "libcore/backup/restore_report.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "libcore/base/each.h"
#include "libcore/index/link_stream.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/query/removals.h"

void es_report_archived(void *report, struct esdb_text stream, uint64_t last_position) {
    const struct es_removal_report *r = report;
    struct esdb_text holder;
    if (es_holds_find(&r->holds, stream, &holder) > last_position)
        return;
    ++*r->losses;
    es_notice("%.*s: the subscription or link %.*s may miss events that it had not processed, because they were "
              "archived later",
              (int)stream.len, stream.at, (int)holder.len, holder.at);
}

void es_report_removed(void *report, const struct es_lost_versions *lost) {
    ++*((struct es_removal_report *)report)->losses;
    es_notice("%.*s: %s versions %" PRIu64 "..%" PRIu64 ", which were removed without an archive",
              (int)lost->stream.len, lost->stream.at, lost->is_certain ? "lacks" : "may lack some of the", lost->from,
              lost->to);
}

/* ---- erased events ---- */

/* Counts the versions of one stream that readers saw, in the log or in archives, and that were erased. */
struct erased_count {
    esdb *db;
    struct esdb_text stream;
    const struct es_tombstones *earlier; /* what these hide does not count */
    const struct es_version_range *ranges;
    size_t range_count;
    uint64_t certain_before;   /* readers may not have seen later versions at the cut */
    struct es_buffer archived; /* struct es_version_range, in any order; a summary overlaps others */
    uint64_t certain, possible;
};

/* Returns whether the log has the event whole, and no tombstone hides it. */
static bool is_shown(const struct erased_count *c, uint64_t version) {
    struct es_event_trace trace;
    bool is_gone = false;
    return es_version_is_gone(c->db, c->stream, version, &is_gone, NULL) == 0 && !is_gone &&
           es_stream_trace(c->db, c->stream, version, &trace, NULL) == 0 && trace.checksum != 0;
}

static bool is_archived(const struct erased_count *c, uint64_t version) {
    for (ES_EACH(es_version_range, r, c->archived))
        if (r->from <= version && version <= r->to)
            return true;
    return false;
}

static int note_if_archived(void *context, const struct esdb_event *e) {
    struct erased_count *c = context;
    struct es_removal r;
    if (!es_removal_read(e, &r) || !r.archived)
        return 0;
    const struct es_version_range versions = {r.first_version, r.last_version};
    return es_buffer_add(&c->archived, &versions, sizeof versions);
}

static void count_if_lacking(struct erased_count *c, uint64_t version, uint64_t truncated_before) {
    if (es_tombstones_erased(c->earlier, c->stream, version))
        return;
    if (version < truncated_before ? !is_archived(c, version) : is_shown(c, version))
        return;
    if (version < c->certain_before)
        c->certain++;
    else
        c->possible++;
}

static int count_erased(struct erased_count *c, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    const struct esdb_text meta = fmt_name_join(room, FMT_META_PREFIX, c->stream);
    const struct esdb_query q = es_stream_query(&meta, ESDB_WITH_SYSTEM | ES_MAY_SKIP);
    struct es_stream_tombstones now;
    int64_t last;
    int rc = es_tombstones_of(c->db, c->stream, UINT64_MAX, &now, err);
    if (rc == 0)
        rc = es_stream_version_before(c->db, c->stream, UINT64_MAX, &last, err);
    if (rc != 0 || now.closed)
        return rc;
    const uint64_t hidden_before = MAX(now.deleted_before, now.archived_from); /* even in archives */
    const uint64_t before = MAX(now.truncated_before, (uint64_t)(last + 1));
    rc = es_each_event(c->db, &q, note_if_archived, c, err);
    for (size_t i = 0; rc == 0 && i < c->range_count; i++)
        for (uint64_t v = MAX(hidden_before, c->ranges[i].from); v <= c->ranges[i].to && v < before; v++)
            count_if_lacking(c, v, now.truncated_before);
    es_buffer_release(&c->archived);
    return rc == -ENOMEM ? es_fail(err, rc, "%s", c->db->path) : rc;
}

/* Names the stream if `later` has erased events of it that `earlier` has not, and that the new store does not show. */
static int name_if_erased(const struct es_truncation_replay *t, struct esdb_text stream,
                          const struct es_tombstones *earlier, const struct es_tombstones *later, uint64_t *named,
                          struct esdb_error *err) {
    struct erased_count c = {.db = t->to, .stream = stream, .earlier = earlier};
    /* A link's copy goes with its source, but gets a tombstone only when an archive leaves it out. So it may have gone earlier. */
    c.certain_before = fmt_is_link_stream(stream) ? 0 : es_certain_before(t, stream);
    c.ranges = es_tombstones_ranges(later, stream, &c.range_count);
    int rc = c.range_count > 0 && es_is_data_stream(stream) ? count_erased(&c, err) : 0;
    const uint64_t count = c.certain + c.possible;
    if (rc < 0 || count == 0)
        return rc;
    es_notice("%.*s: %s %" PRIu64 " event%s erased later", (int)stream.len, stream.at,
              c.possible == 0 ? "lacks" : "may lack up to", count, count == 1 ? " that was" : "s that were");
    ++*named;
    return 0;
}

int es_report_erased(const struct es_truncation_replay *t, const struct es_tombstones *earlier,
                     struct esdb_error *err) {
    struct es_tombstones *now = NULL;
    uint64_t named = 0;
    int rc = es_tombstones_open(t->to, UINT64_MAX, &now, err);
    for (size_t i = 0; rc == 0 && i < now->slots; i++) {
        const struct es_tombstones_entry *e = &now->slot[i];
        const struct esdb_text stream = es_tombstones_name(now, e);
        if (e->name_len == 0 || !es_is_data_stream(stream) || es_tombstones_first(earlier, stream) == UINT64_MAX)
            continue;
        if (e->first_version == UINT64_MAX)
            es_notice("%.*s: lacks all events, because it was permanently deleted later", (int)stream.len, stream.at);
        else
            rc = name_if_erased(t, stream, earlier, now, &named, err);
    }
    es_tombstones_close(now);
    return rc;
}

/* ---- what the new store does not record ---- */

static int compare_hashes(const void *a, const void *b) {
    return memcmp(a, b, sizeof(uint64_t));
}

/* Lists, sorted, the hashes of the streams that are closed, under their names or hashed. */
static int list_closed(const struct es_tombstones *l, struct es_buffer *out) {
    for (size_t i = 0; i < l->slots; i++) {
        uint64_t hash;
        if (l->slot[i].name_len && l->slot[i].first_version == UINT64_MAX &&
            es_subject_hash(es_tombstones_name(l, &l->slot[i]), &hash))
            es_buffer_add(out, &hash, sizeof hash);
    }
    if (out->len > 0)
        qsort(out->at, out->len / sizeof(uint64_t), sizeof(uint64_t), compare_hashes);
    return es_buffer_check(out);
}

/* Nothing is left of such a stream that would tell whether it began before the cut. */
static int name_closed(const struct es_tombstones *later, const struct es_tombstones *now, uint64_t *named,
                       struct esdb_error *err) {
    struct es_buffer closed = {0};
    uint64_t forgotten = 0, hash;
    int rc = list_closed(now, &closed) < 0 ? es_fail(err, -ENOMEM, "deleted streams") : 0;
    for (size_t i = 0; rc == 0 && i < later->slots; i++) {
        const struct esdb_text stream = es_tombstones_name(later, &later->slot[i]);
        if (stream.len == 0 || later->slot[i].first_version != UINT64_MAX || !es_subject_hash(stream, &hash) ||
            (closed.len > 0 && bsearch(&hash, closed.at, closed.len / sizeof hash, sizeof hash, compare_hashes)))
            continue;
        ++*named;
        if (fmt_is_system(stream))
            forgotten++;
        else
            es_notice("%.*s: may lack events, because it was permanently deleted later", (int)stream.len, stream.at);
    }
    if (forgotten > 0)
        es_notice("%" PRIu64 " stream%s permanently deleted later may be missing; the backup no longer has %s",
                  forgotten, forgotten == 1 ? " that was" : "s that were", forgotten == 1 ? "its name" : "their names");
    es_buffer_release(&closed);
    return rc;
}

int es_report_unrecorded(const struct es_truncation_replay *t, uint64_t *count, struct esdb_error *err) {
    struct es_tombstones *later = NULL, *now = NULL;
    int rc = es_tombstones_open(t->from, UINT64_MAX, &later, err);
    if (rc == 0)
        rc = es_tombstones_open(t->to, UINT64_MAX, &now, err);
    for (size_t i = 0; rc == 0 && i < later->slots; i++)
        if (later->slot[i].name_len > 0)
            rc = name_if_erased(t, es_tombstones_name(later, &later->slot[i]), now, later, count, err);
    if (rc == 0 && t->has_holes)
        rc = name_closed(later, now, count, err);
    es_tombstones_close(later);
    es_tombstones_close(now);
    return rc;
}
