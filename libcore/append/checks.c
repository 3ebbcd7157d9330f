/* checks.c: see checks.h. */
#include "libcore/append/checks.h"

#include <stdio.h>
#include <string.h>

#include "format/checksum.h"
#include "format/system_streams.h"
#include "libcore/append/append.h"
#include "libcore/append/condition.h"
#include "libcore/append/idempotent.h"
#include "libcore/batch/parts.h"
#include "libcore/index/segment_view.h"
#include "libcore/index/tombstones.h"
#include "libcore/index/version_cache.h"

#define AHEAD 8u /* streams to prefetch: their cache slots are scattered in memory */

/* Reports a version conflict. deleted: the stream has a version, but does not exist. */
static int conflict(struct esdb_error *err, struct esdb_text stream, int64_t expected, int64_t actual, bool deleted) {
    char wanted[32];
    if (!err || err->code != 0)
        return ESDB_ECONFLICT;
    if (expected >= 0)
        snprintf(wanted, sizeof wanted, "version %lld", (long long)expected);
    else
        snprintf(wanted, sizeof wanted, "%s", expected == ESDB_NO_STREAM ? "no stream" : "an existing stream");
    err->expected = expected;
    err->actual = actual;
    if (actual < 0)
        return es_fail_stream(err, ESDB_ECONFLICT, stream, "expected %s, found no stream", wanted);
    if (deleted)
        return es_fail_stream(err, ESDB_ECONFLICT, stream, "expected %s, found a deleted stream of version %lld",
                              wanted, (long long)actual);
    return es_fail_stream(err, ESDB_ECONFLICT, stream, "expected %s, found %s%lld", wanted,
                          expected >= 0 ? "" : "version ", (long long)actual);
}

/* Checks the expected version. A deleted stream does not exist, but its versions continue from the last one. */
static bool meets(int64_t expected, int64_t current, bool exists) {
    if (expected == ESDB_ANY)
        return true;
    if (expected == ESDB_EXISTS || expected == ESDB_NO_STREAM)
        return exists == (expected == ESDB_EXISTS);
    return expected == current;
}

int es_check_expected(const esdb_batch *b, const struct es_batch_stream *s, struct esdb_error *err) {
    if (!s->expects || meets(s->expected, s->current, s->exists))
        return 0;
    return conflict(err, es_batch_name(b, s), s->expected, s->current, !s->exists);
}

static int refuse_closed(struct esdb_text name, const struct es_batch_stream *s, struct esdb_error *err) {
    if (err && err->code == 0) {
        err->expected = s->expected;
        err->actual = s->current;
    }
    return es_fail_stream(err, ESDB_ECONFLICT, name, "was permanently deleted; its name cannot be reused");
}

/* Determines whether the stream exists despite deletions. */
static int apply_tombstones(struct es_view *active, struct esdb_text name, struct es_batch_stream *s,
                            struct esdb_error *err) {
    struct es_stream_tombstones tombstones;
    int rc = es_tombstones_in_view(active, name, active->end_position, &tombstones, err);
    if (rc < 0)
        return rc;
    s->exists = es_tombstones_exists(&tombstones, s->current);
    s->is_closed = tombstones.closed;
    return 0;
}

/* Finds the version of a stream's newest event (-1: none), its place in the active segment, and whether the stream
 * exists. any_tombstones: some stream may have tombstones (tombstones.h). */
static int current_version(struct es_view *active, struct esdb_text name, struct es_batch_stream *s,
                           bool any_tombstones, struct esdb_error *err) {
    const struct es_cached_stream *cached = s->cached = es_version_cache_find(active->db, s->hash, name);
    s->is_closed = false;
    if (cached) { /* cached by an append of this handle, and not deleted since */
        s->current = cached->version;
        s->last = cached->last;
        s->exists = cached->version >= 0;
        return 0;
    }
    uint64_t version;
    int rc = es_stream_version(active, name, &version, &s->last, err);
    if (active->seg->name != active->db->active.name) /* an import began there, and is in a later segment by now */
        s->last = ES_LAST_UNKNOWN;
    s->current = rc == 0 ? (int64_t)version : -1;
    s->exists = rc == 0;
    if (rc < 0 && rc != ESDB_ENOTFOUND)
        return rc;
    /* A stream without events may have been closed, and completely removed. */
    return any_tombstones && !fmt_is_system(name) ? apply_tombstones(active, name, s, err) : 0;
}

/* Reduces the name of a system stream to that of the user's stream with which compaction removes it. False: there is none. */
static bool find_owner(struct esdb_text *name) {
    const struct fmt_system_stream *row = fmt_system_stream_of(*name);
    if (!row || row->owner != FMT_OWNER_STREAM)
        return false;
    if (fmt_name_has_prefix(*name, FMT_POLICY_PREFIX) &&
        fmt_has_wildcards(*name)) /* it also applies to other streams */
        return false;
    *name = fmt_system_stream_owner(row, *name);
    return !fmt_is_system(*name) || find_owner(name);
}

/* In a cluster, the records about a permanently deleted stream are closed with it. A leader that has removed them would count their
 * versions from 0 again, and a node that still has them would get a version twice. */
static int close_with_owner(struct es_view *active, struct esdb_text name, struct es_batch_stream *s,
                            struct esdb_error *err) {
    struct es_stream_tombstones tombstones;
    if (!active->db->settings.replicated || s->events == 0 || !find_owner(&name))
        return 0;
    const int rc = es_tombstones_in_view(active, name, active->end_position, &tombstones, err);
    s->is_closed = rc == 0 && tombstones.closed;
    return rc;
}

/* Finds whether schemas are enforced. Then user events must expect the version of the schemas with which they were
 * checked: store/store_append.c. */
static int is_enforced(struct es_view *active, bool *out, struct esdb_error *err) {
    static const struct esdb_text name = {FMT_ENFORCED_STREAM, sizeof FMT_ENFORCED_STREAM - 1};
    struct es_batch_stream enforced = {.hash = fmt_checksum(name.at, name.len)};
    int rc = current_version(active, name, &enforced, false, err);
    *out = rc == 0 && enforced.current % 2 == 0;
    return rc;
}

static int require_check(struct es_view *active, const esdb_batch *b, struct esdb_error *err) {
    const struct es_batch_stream *schemas = es_batch_schemas(b);
    bool users = false, enforced;
    for (uint32_t i = 0; !users && i < es_batch_streams(b); i++)
        users = es_batch_stream_at(b, i)->events > 0 && !fmt_is_system(es_batch_name(b, es_batch_stream_at(b, i)));
    if (!users || (schemas && (schemas->expects || schemas->events > 0)))
        return 0;
    int rc = is_enforced(active, &enforced, err);
    if (rc < 0 || !enforced)
        return rc;
    return es_fail_stream(err, ESDB_ECONFLICT, FMT_TEXT(FMT_SCHEMAS_STREAM),
                          "schemas are enforced, and this program does not check events; upgrade it");
}

/* Checks what a batch without parts wants of a stream that was just looked up. */
static int check_stream(const esdb_batch *b, struct es_batch_stream *s, struct esdb_error *err) {
    if (s->is_closed && (s->events > 0 || s->expects))
        return refuse_closed(es_batch_name(b, s), s, err);
    int rc = es_check_expected(b, s, err);
    if (rc < 0 || !s->begins || s->begin == s->next)
        return rc;
    if (s->current >= 0)
        return es_fail_stream(err, ESDB_ECONFLICT, es_batch_name(b, s), "its next version is %llu, not %llu",
                              (unsigned long long)s->next, (unsigned long long)s->begin);
    s->next = s->begin;
    return 0;
}

/* The same for a part. `next` of each stream includes the events of the parts before it. */
static enum es_part_verdict judge_part(const esdb_batch *b, struct es_part *p, bool enforced) {
    enum es_part_verdict verdict = ES_PART_ADMITTED;
    bool was_checked = false;
    for (uint32_t i = 0; i < p->streams; i++) {
        struct es_part_stream *wanted = &p->stream[i];
        const struct es_batch_stream *s = es_batch_stream_at(b, wanted->number);
        if (s->is_closed)
            return ES_PART_ALONE;
        wanted->current = (int64_t)s->next - 1;
        wanted->exists = s->exists || wanted->current > s->current;
        was_checked |= wanted->expects && s == es_batch_schemas(b);
        if (wanted->expects && !meets(wanted->expected, wanted->current, wanted->exists))
            verdict = ES_PART_CONFLICT;
    }
    return enforced && !was_checked ? ES_PART_ALONE : verdict;
}

static int judge_parts(struct es_view *active, esdb_batch *b, bool any_tombstones, struct esdb_error *err) {
    bool enforced = false, admits_all = true;
    int rc = any_tombstones ? is_enforced(active, &enforced, err) : 0;
    if (rc < 0)
        return rc;
    for (uint32_t i = 0; i < es_batch_parts(b); i++) {
        struct es_part *p = es_batch_part_at(b, i);
        p->verdict = judge_part(b, p, enforced);
        admits_all &= p->verdict == ES_PART_ADMITTED;
        for (uint32_t k = 0; p->verdict == ES_PART_ADMITTED && k < p->streams; k++)
            es_batch_stream_at(b, p->stream[k].number)->next += p->stream[k].events;
    }
    for (uint32_t i = 0; i < es_batch_streams(b); i++)
        es_batch_stream_at(b, i)->next = (uint64_t)(es_batch_stream_at(b, i)->current + 1);
    if (!admits_all)
        es_batch_drop_parts(b);
    return 0;
}

/* Looks up the current version of every stream of the batch, including events not yet synced, and checks expectations.
 * Streams that are not in this handle's cache have not changed since `indexed`. */
static int number_streams(esdb *db, esdb_batch *b, const struct fmt_mark *indexed, struct esdb_error *err) {
    struct es_view active;
    bool any_tombstones, has_parts = es_batch_parts(b) > 0;
    int rc = es_view_open(db, indexed->segment, indexed->end_position, &active, err);
    if (rc == 0)
        rc = es_tombstones_any(&active, &any_tombstones, err);
    if (rc < 0)
        return rc;
    for (uint32_t i = 0; i < es_batch_streams(b); i++) {
        struct es_batch_stream *s = es_batch_stream_at(b, i);
        if (i + AHEAD < es_batch_streams(b))
            es_version_cache_expect(db, es_batch_stream_at(b, i + AHEAD)->hash);
        rc = current_version(&active, es_batch_name(b, s), s, any_tombstones, err);
        s->next = (uint64_t)(s->current + 1);
        if (rc == 0 && any_tombstones)
            rc = close_with_owner(&active, es_batch_name(b, s), s, err);
        if (rc == 0 && !has_parts)
            rc = check_stream(b, s, err);
        if (rc < 0)
            return rc;
    }
    if (has_parts)
        return judge_parts(&active, b, any_tombstones, err);
    return any_tombstones ? require_check(&active, b, err) : 0;
}

/* Checks that given times do not go backwards. */
static int check_times(const esdb_batch *b, uint64_t last_epoch_us, uint64_t clock_us, struct esdb_error *err) {
    for (uint32_t i = 0; i < esdb_batch_count(b); i++) {
        uint64_t kept = es_batch_event_at(b, i)->epoch_us;
        if (kept == 0 && clock_us > last_epoch_us)
            last_epoch_us = clock_us;
        if (kept != 0 && kept < last_epoch_us)
            return es_fail(
                err, ESDB_ECONFLICT,
                "event %u of the frame: epoch_us %llu is before the newest event's %llu; times must not decrease",
                i + 1, (unsigned long long)kept, (unsigned long long)last_epoch_us);
        if (kept != 0)
            last_epoch_us = kept;
    }
    return 0;
}

int es_append_check(esdb *db, esdb_batch *b, unsigned flags, const struct fmt_mark *tail,
                    const struct fmt_mark *indexed, uint64_t clock_us, struct esdb_receipt *out,
                    struct esdb_error *err) {
    assert(db->holds_append);
    assert(indexed->index <= tail->index);
    int rc = 0;
    if (flags & ESDB_IDEMPOTENT_ANYWHERE)
        rc = es_find_anywhere(db, b, tail, out, err);
    else if (flags & ESDB_IDEMPOTENT)
        rc = es_find_existing(db, b, flags, tail, out, err);
    if (rc == 0 && b->seen.len > 0 && db->settings.replicated) /* es_append() has only asked the client's node */
        rc = es_conditions_check_history(db, b, err);
    if (rc == 0)
        rc = es_conditions_check(db, b, tail, err);
    if (rc == 0)
        rc = number_streams(db, b, indexed, err);
    if (rc == 0)
        rc = check_times(b, tail->last_epoch_us, clock_us, err);
    return rc == 0 && esdb_batch_count(b) == 0 ? ES_NOTHING_NEW : rc;
}
