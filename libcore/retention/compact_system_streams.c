#include "libcore/retention/compact_system_streams.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "format/checksum.h"
#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/append/remote.h"
#include "libcore/append/store_clock.h"
#include "libcore/base/each.h"
#include "libcore/base/warning.h"
#include "libcore/link/link.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/needs.h"
#include "libcore/retention/retention.h"
#include "libcore/snapshot/snapshot_schemas.h"
#include "libcore/snapshot/spared.h"
#include "libcore/subscription/parked.h"
#include "libcore/subscription/subscription.h"

/* Returns whether the row has events to remove, and its streams are not listed with a shorter prefix already. */
static bool is_listed(const struct fmt_system_stream *row) {
    const struct fmt_system_stream *other;
    for (size_t i = 0; (other = fmt_system_stream_at(i)) != NULL; i++)
        if (other->keeps != FMT_KEEPS_ALL && fmt_name_has_prefix(fmt_text(row->prefix), other->prefix))
            return false;
    return row->keeps != FMT_KEEPS_ALL;
}

bool es_superseded_prefix(size_t nth, struct esdb_text *out) {
    const struct fmt_system_stream *row;
    for (size_t i = 0; (row = fmt_system_stream_at(i)) != NULL; i++)
        if (is_listed(row) && nth-- == 0) {
            *out = fmt_text(row->prefix);
            return true;
        }
    return false;
}

/* Reads the newest event before end_position; as es_newest_event(). */
static int newest_before(esdb *db, struct esdb_text stream, uint64_t end_position, esdb_cursor **cursor,
                         struct esdb_event *out, struct esdb_error *err) {
    struct esdb_query q;
    esdb_query_init(&q);
    q.to_position = end_position - 1;
    return es_newest_event(db, stream, &q, cursor, out, err);
}

/* Sets *out if the subscription or link that owns the stream was removed. */
static int is_owner_gone(esdb *db, const struct fmt_system_stream *row, struct esdb_text stream, uint64_t end_position,
                         bool *out, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    struct es_link_record link;
    struct esdb_event e;
    esdb_cursor *c;
    bool of_link = row->owner == FMT_OWNER_LINK;
    if (!of_link && row->owner != FMT_OWNER_SUBSCRIPTION)
        return 0;
    struct esdb_text owner = fmt_name_join(room, of_link ? FMT_LINK_DEFINITION_PREFIX : FMT_SUB_PREFIX,
                                           fmt_system_stream_owner(row, stream));
    int rc = owner.at ? newest_before(db, owner, end_position, &c, &e, err) : ESDB_END;
    if (rc != 0)
        return rc == ESDB_END ? 0 : rc;
    if (of_link)
        (void)es_link_decode_record(&e, &link);
    *out = of_link ? link.kind == ES_LINK_DELETED : fmt_text_is(e.event_type, es_sub_type(ES_SUB_REMOVED));
    esdb_cursor_close(c);
    return 0;
}

/* Returns the first version that a subscription's newest state needs: the record that it refers to, unless the
 * subscription was removed or will restate the record. */
static uint64_t needed_from(const struct es_superseded *s, const struct es_sub_state *newest) {
    uint64_t version = (uint64_t)newest->version;
    if (newest->kind == ES_SUB_REMOVED)
        return version;
    if (newest->record > version)
        return 0;
    return s->restated && newest->record < version ? version + 1 : newest->record;
}

/* Sets *before by the newest event: keeps that event and, for a subscription, the record that it refers to. */
static int by_newest(const struct es_superseded *s, esdb *db, struct esdb_text stream, enum fmt_keeps keeps,
                     uint64_t end_position, uint64_t *before, struct esdb_error *err) {
    struct es_sub_state state;
    struct esdb_event e;
    esdb_cursor *c;
    int rc = newest_before(db, stream, end_position, &c, &e, err);
    if (rc != 0)
        return rc == ESDB_END ? 0 : rc;
    if (keeps == FMT_KEEPS_NEWEST)
        *before = e.version;
    else if (es_sub_decode(&e, &state))
        *before = needed_from(s, &state);
    esdb_cursor_close(c);
    return 0;
}

static const struct esdb_policy *policy_of(const struct es_superseded *s, struct esdb_text stream) {
    static const struct esdb_policy week = {.max_age_us = FMT_WEEK_US};
    if (fmt_system_stream_of(stream)->keeps == FMT_KEEPS_WEEK)
        return &week;
    return es_policy_of(&s->policies, stream);
}

static void read_clock(struct es_superseded *s, esdb *db) {
    struct es_store_clock clock = {0};
    if (s->now_us != 0)
        return;
    es_store_clock_read(&clock, db, true);
    s->now_us = es_store_clock_reached(&clock);
}

/* Sets *before so that the records of parked events go a week after they were settled, but never the newest one. */
static int by_settlement(struct es_superseded *s, esdb *db, struct esdb_text stream, uint64_t end_position,
                         uint64_t *before, struct esdb_error *err) {
    uint64_t week_ago = 0, needed = 0;
    int64_t last = -1;
    read_clock(s, db);
    int rc = s->now_us > FMT_WEEK_US ? es_time_cache_find(&s->times, db, s->now_us - FMT_WEEK_US, &week_ago, err) : 0;
    if (rc == 0)
        rc = es_stream_version_before(db, stream, end_position, &last, err);
    if (rc < 0 || last < 0)
        return rc;
    rc = es_parked_first_needed(db, stream, MIN(week_ago, end_position), &needed, err);
    *before = MIN(needed, (uint64_t)last);
    return rc;
}

/* Raises *count from a number of snapshots to the number of newest records that hold so many. The others among these are
 * deletions, and snapshots that were deleted or erased. `last` is the version of the newest record. */
static int count_snapshot_records(esdb *db, struct esdb_text stream, uint64_t end_position, uint64_t last,
                                  uint64_t *count, struct esdb_error *err) {
    struct es_snapshot_walk w;
    struct fmt_snapshot found;
    struct esdb_event e;
    int rc = es_snapshot_walk_init(&w, db, stream, end_position - 1, err);
    for (uint64_t left = *count; rc == 0 && left > 0; left--) {
        rc = es_snapshot_walk_next(&w, &e, &found, err);
        if (rc == 0)
            *count = MAX(*count, last + 1 - e.version);
    }
    es_snapshot_walk_release(&w);
    return rc == ESDB_END ? 0 : rc;
}

/* Sets *before by the policy: events that exceed either limit can go, but never the newest one. */
static int by_policy(struct es_superseded *s, esdb *db, struct esdb_text stream, uint64_t end_position,
                     uint64_t *before, struct esdb_error *err) {
    const struct esdb_policy *p = policy_of(s, stream);
    int64_t last = -1;
    int rc = p ? es_stream_version_before(db, stream, end_position, &last, err) : 0;
    if (rc < 0 || last < 0)
        return rc;
    if (p->max_age_us)
        read_clock(s, db);
    /* These streams have no tombstones, so every version counts. */
    const struct esdb_stream_info all = {
        .stream_id = stream, .last_version = (uint64_t)last, .count = (uint64_t)last + 1};
    const struct fmt_system_stream *row = fmt_system_stream_of(stream);
    struct esdb_policy limits = *p;
    if (row->keeps == FMT_KEEPS_BY_POLICY_AND_LATEST && p->max_count > 0 && p->max_count < all.count)
        rc = count_snapshot_records(db, fmt_system_stream_owner(row, stream), end_position, all.last_version,
                                    &limits.max_count, err);
    if (rc == 0)
        rc = es_policy_cut(db, &limits, &all, s->now_us, &s->times, before, err);
    if (*before > (uint64_t)last)
        *before = (uint64_t)last;
    return rc;
}

/* Spares the snapshot of the highest version of `stream`, by which a scavenge decides. ESDB_END: it was not found, or the stream is
 * deleted, so that none can be given up. */
static int spare_highest(struct es_superseded *s, esdb *db, struct esdb_text stream, uint64_t end_position,
                         struct esdb_error *err) {
    struct es_snapshot_walk w;
    struct fmt_snapshot found;
    struct esdb_event e;
    int rc = es_snapshot_walk_init(&w, db, stream, end_position - 1, err);
    while (rc == 0 && (rc = es_snapshot_walk_next(&w, &e, &found, err)) == 0)
        if (w.has_latest && found.version == w.latest)
            break;
    if (rc == 0) {
        const struct es_snapshot_place highest = {found.version + 1, e.version, e.position};
        es_buffer_add(&s->spared, &highest, sizeof highest);
    }
    es_snapshot_walk_release(&w);
    return rc == ESDB_END && w.begun && !w.has_latest ? 0 : rc;
}

/* Lists the snapshots of whose removal es_superseded_warn_of_loss() may have to tell. 0 or -ENOMEM. */
static int list_corrected(const struct es_snapshot_kinds *k, struct es_buffer *out) {
    if (!es_snapshot_kinds_lack_events(k))
        return 0;
    for (ES_EACH(es_snapshot_kind, kind, k->list)) {
        if (kind->correction.end > 0) {
            es_buffer_add(out, &kind->latest, sizeof kind->latest);
            es_buffer_add(out, &kind->fitting, sizeof kind->fitting);
        } else if (kind->overwritten.end > 0) {
            es_buffer_add(out, &kind->overwritten, sizeof kind->overwritten);
        }
    }
    return es_buffer_check(out);
}

/* Lowers *before, which the policy has set, to the first snapshot that is spared. */
static int spare_snapshots(struct es_superseded *s, esdb *db, struct esdb_text stream, uint64_t end_position,
                           uint64_t *before, struct esdb_error *err) {
    if (s->kinds.as_of != end_position - 1)
        es_snapshot_kinds_release(&s->kinds);
    s->kinds.db = db;
    s->kinds.as_of = end_position - 1;
    int rc = spare_highest(s, db, stream, end_position, err);
    if (rc == 0)
        rc = es_snapshot_kinds_load(&s->kinds, stream, err);
    if (rc == 0 && (es_snapshots_spare(&s->kinds, &s->spared) < 0 || list_corrected(&s->kinds, &s->corrected) < 0))
        rc = es_fail(err, -ENOMEM, "snapshots");
    if (rc != 0) {
        *before = 0;
        return rc == ESDB_END ? 0 : rc;
    }
    s->emptied_before = *before;
    for (ES_EACH(es_snapshot_place, spared, s->spared))
        *before = MIN(*before, spared->record);
    return 0;
}

static bool has_record(const struct es_buffer *places, uint64_t record) {
    for (ES_EACH(es_snapshot_place, place, *places))
        if (place->record == record)
            return true;
    return false;
}

static bool is_spared(const struct es_superseded *s, uint64_t record) {
    return has_record(&s->spared, record);
}

/* A deletion of snapshots stays, because a segment that was not compacted may still have them. */
bool es_superseded_empties(const struct es_superseded *s, const struct fmt_event *e) {
    return e->version < s->emptied_before && fmt_text_is(e->event_type, FMT_SNAPSHOT_SAVED) &&
           !is_spared(s, e->version);
}

/* Returns whether the record is a fold's snapshot for which a corrected state has been saved. */
static bool is_corrected(const struct es_snapshot_kind *kind, uint64_t record) {
    const struct es_snapshot_place old = kind->correction.end > 0 ? kind->latest : kind->overwritten;
    return kind->fold.len > 0 && old.end > 0 && old.record == record;
}

/* Whoever has corrected a state to remove data from it must learn that the states of other folds may still have them. */
static void warn_of_other_states(const struct es_superseded *s, struct esdb_text stream,
                                 const struct es_snapshot_kind *corrected) {
    for (ES_EACH(es_snapshot_kind, other, s->kinds.list)) {
        char saver[ES_SAVER_ROOM];
        const struct es_snapshot_place kept = other->latest;
        const bool is_correction = corrected->correction.end > 0 && kept.record == corrected->correction.record;
        const bool is_unchanged = !is_correction && other->correction.end == 0 && other->overwritten.end == 0;
        if (is_unchanged && kept.end > 0 && kept.record < s->emptied_before && is_spared(s, kept.record))
            es_warn_once(ES_WARN_REMAINING_COPIES,
                         "%.*s: a state was corrected, but the policy spares the snapshot of version %" PRIu64
                         ", which %s needs. If that has data that must go, correct it too%s",
                         (int)stream.len, stream.at, kept.end - 1, es_name_saver(other->fold, saver),
                         kept.end == corrected->latest.end
                             ? "; deleting that version would also delete the corrected state"
                             : ", or delete it with esdb-snapshot delete --at");
    }
}

/* A fold does not continue by itself from the state that a program has saved in place of its own. */
void es_superseded_warn_of_loss(struct es_superseded *s, const struct fmt_event *e) {
    const struct esdb_text stream = fmt_name_after(e->stream_id, FMT_SNAPSHOT_PREFIX);
    if (e->version >= s->emptied_before || !has_record(&s->corrected, e->version) ||
        es_snapshot_kinds_load(&s->kinds, stream, NULL) != 0)
        return;
    for (ES_EACH(es_snapshot_kind, kind, s->kinds.list)) {
        if (is_corrected(kind, e->version))
            warn_of_other_states(s, stream, kind);
        if (kind->fold.len > 0 && !kind->is_replaced && kind->fitting.record == e->version &&
            es_snapshot_is_followed(&s->kinds, kind->fitting))
            es_warn_once(
                ES_WARN_AFFECTED_CONSUMERS,
                "%.*s: the fold %.*s cannot go on, because a program has replaced its snapshot of version %" PRIu64
                ", which the policy now removes. To let it continue from the program's state, save that with -m "
                "fold=KIND",
                (int)stream.len, stream.at, (int)kind->fold.len, kind->fold.at, kind->fitting.end - 1);
    }
}

/* Only the last version is kept, because the name can be used again, and others may expect that version. An outcome
 * is not emptied: a node that was away may have all the records before it, and would take the event for still parked. */
static int without_owner(struct es_superseded *s, esdb *db, const struct fmt_system_stream *row,
                         struct esdb_text stream, uint64_t end_position, uint64_t *before, struct esdb_error *err) {
    struct esdb_event e;
    esdb_cursor *c;
    int64_t last;
    int rc = es_stream_version_before(db, stream, end_position, &last, err);
    if (rc < 0 || last < 0)
        return rc;
    rc = es_stored_event(db, stream, (uint64_t)last, &c, &e, err);
    if (rc == 0) {
        s->empties_last = row->flags & FMT_HOLDS_COPIES && !es_parked_is_outcome(e.event_type);
        esdb_cursor_close(c);
    }
    *before = (uint64_t)last;
    return rc == ESDB_END ? 0 : rc;
}

/* Raises *before above the last gap. What precedes that has been removed elsewhere, for a reason that may be gone. */
static int pass_gap(esdb *db, struct esdb_text stream, uint64_t *before, struct esdb_error *err) {
    uint64_t after_gap;
    const int rc = es_stream_after_gap(db, stream, &after_gap, err);
    if (rc == 0)
        *before = MAX(*before, after_gap);
    return rc;
}

/* Sets *before by what the row keeps of a stream whose owner exists. */
static int by_row(struct es_superseded *s, esdb *db, const struct fmt_system_stream *row, struct esdb_text stream,
                  uint64_t end_position, uint64_t *before, struct esdb_error *err) {
    int rc = 0;
    if (fmt_is_kept_by_newest(row))
        return by_newest(s, db, stream, row->keeps, end_position, before, err);
    if (!s->policies.all) {
        s->are_policies_doubtful = db->holds_compaction && es_check_up_to_date(db, ES_NODE_REPORT_MS, NULL) != 0;
        rc = es_policies_load(db, &s->policies, err);
    }
    if (s->are_policies_doubtful)
        return rc;
    if (rc == 0 && row->flags & FMT_SETTLES && !policy_of(s, stream))
        return by_settlement(s, db, stream, end_position, before, err);
    if (rc == 0)
        rc = by_policy(s, db, stream, end_position, before, err);
    if (rc == 0 && row->keeps == FMT_KEEPS_BY_POLICY_AND_LATEST && *before > 0)
        rc = spare_snapshots(s, db, fmt_system_stream_owner(row, stream), end_position, before, err);
    return rc;
}

static int find(struct es_superseded *s, esdb *db, struct esdb_text stream, uint64_t end_position, uint64_t *before,
                struct esdb_error *err) {
    const struct fmt_system_stream *row = fmt_system_stream_of(stream);
    bool is_gone = false;
    if (!row || row->keeps == FMT_KEEPS_ALL || end_position == 0)
        return 0;
    if (!fmt_is_kept_by_policy(row) && !(row->flags & FMT_HOLDS_COPIES)) /* neither owner nor gap would change that */
        return by_row(s, db, row, stream, end_position, before, err);
    int rc = is_owner_gone(db, row, stream, end_position, &is_gone, err);
    if (rc < 0)
        return rc;
    if (is_gone)
        return without_owner(s, db, row, stream, end_position, before, err);
    rc = by_row(s, db, row, stream, end_position, before, err);
    return rc < 0 ? rc : pass_gap(db, stream, before, err);
}

/* ---- cached results ---- */

struct result {
    uint64_t before, emptied_before;
    bool empties_last;
    size_t data_at; /* in result_data, where the next three follow each other */
    size_t name_len, spared_len, corrected_len;
};

/* 0, -ENOMEM, or ESDB_END: the stream has no cached result. */
static int recall(struct es_superseded *s, struct esdb_text stream, uint32_t hash) {
    for (uint32_t at = hash, n; es_hash_index_next(&s->results_by_name, hash, &at, &n);) {
        const struct result *r = (const struct result *)(const void *)s->results.at + n;
        const char *data = s->result_data.chars + r->data_at;
        if (!fmt_text_equal((struct esdb_text){data, r->name_len}, stream))
            continue;
        s->before = r->before;
        s->emptied_before = r->emptied_before;
        s->empties_last = r->empties_last;
        const int rc = es_buffer_add(&s->spared, data + r->name_len, r->spared_len);
        return rc < 0 ? rc : es_buffer_add(&s->corrected, data + r->name_len + r->spared_len, r->corrected_len);
    }
    return ESDB_END;
}

/* 0 or -ENOMEM. */
static int remember(struct es_superseded *s, struct esdb_text stream, uint32_t hash) {
    const struct result r = {s->before,  s->emptied_before, s->empties_last, s->result_data.len,
                             stream.len, s->spared.len,     s->corrected.len};
    es_buffer_add_text(&s->result_data, stream);
    es_buffer_add_text(&s->result_data, es_buffer_text(&s->spared));
    es_buffer_add_text(&s->result_data, es_buffer_text(&s->corrected));
    if (s->result_data.failed || es_hash_index_reserve(&s->results_by_name) < 0 ||
        es_buffer_add(&s->results, &r, sizeof r) < 0)
        return -ENOMEM;
    es_hash_index_add(&s->results_by_name, hash, (uint32_t)(s->results.len / sizeof r - 1));
    return 0;
}

static int find_unless_damaged(struct es_superseded *s, esdb *db, struct esdb_text stream, struct esdb_error *err) {
    struct esdb_error why = {0};
    const int rc = find(s, db, stream, s->end_position, &s->before, &why);
    if (rc != ESDB_ECORRUPT)
        return es_pass_on(err, rc, &why);
    s->before = s->emptied_before = 0; /* remove nothing in case of doubt */
    return 0;
}

static int recall_or_find(struct es_superseded *s, esdb *db, struct esdb_text stream, struct esdb_error *err) {
    const struct fmt_system_stream *row = fmt_system_stream_of(stream);
    if (!row || !fmt_is_kept_by_policy(row))
        return find_unless_damaged(s, db, stream, err);
    const uint32_t hash = (uint32_t)fmt_checksum(stream.at, stream.len);
    int rc = recall(s, stream, hash);
    if (rc == ESDB_END) {
        rc = find_unless_damaged(s, db, stream, err);
        if (rc < 0)
            return rc;
        rc = remember(s, stream, hash);
    }
    return rc < 0 ? es_fail(err, rc, "%s", db->path) : 0;
}

int es_superseded_before(struct es_superseded *s, esdb *db, struct esdb_text stream, uint64_t end_position,
                         uint64_t *before, struct esdb_error *err) {
    if (end_position != s->end_position) {
        s->end_position = end_position;
        s->len = s->results.len = s->result_data.len = 0;
        es_hash_index_clear(&s->results_by_name);
    }
    *before = s->before;
    if (fmt_text_equal((struct esdb_text){s->name, s->len}, stream))
        return 0;
    s->empties_last = false;
    s->before = s->emptied_before = s->len = s->spared.len = s->corrected.len = 0;
    const int rc = recall_or_find(s, db, stream, err);
    *before = rc < 0 ? 0 : s->before;
    if (rc < 0 || stream.len > sizeof s->name)
        return rc;
    memcpy(s->name, stream.at, stream.len);
    s->len = stream.len;
    return 0;
}

/* ---- counting ---- */

int es_view_count_before(struct es_view *v, struct esdb_text stream, uint64_t before, uint64_t *count,
                         uint64_t *first_version, struct esdb_error *err) {
    struct es_view_stream s;
    struct fmt_event first;
    uint32_t ordinal;
    int rc = es_view_stream(v, stream, &s, err);
    if (rc == 0)
        rc = es_view_ordinal(v, &s, 0, &ordinal, err);
    if (rc == 0)
        rc = es_view_event(v, ordinal, &first, err);
    *first_version = rc == 0 ? first.version : UINT64_MAX;
    if (rc == 0 && first.version < before)
        *count += before - first.version < s.count ? before - first.version : s.count;
    return rc == ESDB_ENOTFOUND ? 0 : rc;
}

static int count_obsolete(const struct es_superseded *s, struct es_view *v, struct esdb_text stream, uint64_t before,
                          uint64_t *count, struct esdb_error *err) {
    const uint64_t end = MAX(before, s->emptied_before);
    uint64_t obsolete = 0, first = UINT64_MAX;
    const int rc = end > 0 ? es_view_count_before(v, stream, end, &obsolete, &first, err) : 0;
    for (uint64_t version = MAX(before, first), last = first + obsolete; version < last; version++)
        obsolete -= is_spared(s, version);
    *count += obsolete;
    return rc;
}

int es_superseded_count(struct es_superseded *s, struct es_view *v, uint64_t end_position, uint64_t *count,
                        struct esdb_error *err) {
    struct esdb_text prefix;
    int rc = 0;
    for (size_t i = 0; rc == 0 && es_superseded_prefix(i, &prefix); i++) {
        struct es_buffer names = {0};
        rc = es_view_names(v, prefix, &names, err);
        for (size_t at = 0; rc == 0 && at < names.len; at += 1u + names.at[at]) {
            struct esdb_text name = {(const char *)names.at + at + 1, names.at[at]};
            uint64_t before;
            rc = es_superseded_before(s, v->db, name, end_position, &before, err);
            if (rc == 0)
                rc = count_obsolete(s, v, name, before, count, err);
        }
        es_buffer_release(&names);
    }
    return rc;
}

void es_superseded_release(struct es_superseded *s) {
    es_policies_release(&s->policies);
    es_time_cache_release(&s->times);
    es_buffer_release(&s->spared);
    es_buffer_release(&s->corrected);
    es_buffer_release(&s->results);
    es_buffer_release(&s->result_data);
    es_hash_index_release(&s->results_by_name);
    es_snapshot_kinds_release(&s->kinds);
    *s = (struct es_superseded){0};
}

bool es_is_about_closed(const struct es_tombstones *tombstones, bool with_meta, struct esdb_text name) {
    const struct fmt_system_stream *row = fmt_system_stream_of(name);
    if (!row || row->owner != FMT_OWNER_STREAM)
        return false;
    struct esdb_text owner = fmt_system_stream_owner(row, name);
    bool is_policy = fmt_name_has_prefix(name, FMT_POLICY_PREFIX);
    if (is_policy && fmt_has_wildcards(owner)) /* it also applies to other streams */
        return false;
    if (fmt_is_system(owner))
        return is_policy && es_is_about_closed(tombstones, false, owner);
    if (fmt_is_meta(name) && !is_policy && !with_meta)
        return false;
    return es_tombstones_first(tombstones, owner) == UINT64_MAX;
}
