/* replay_truncations.c: a store that is restored to before a truncation gets segments from which the truncated events
 * were already removed. Recording the truncation there lets folds and readers of archives know of the gap.
 * A stream of which nothing is left gets a hidden event without content, so that no version is used twice. */
#include "libcore/retention/replay_erasures.h"

#include <errno.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "format/tombstone_record.h"
#include "libcore/base/number.h"
#include "libcore/index/link_stream.h"
#include "libcore/index/tombstones.h"
#include "libcore/proof/ledger.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/query/removals.h"
#include "libcore/retention/replaced_truncations.h"
#include "libcore/retention/retention.h"
#include "libcore/stream/delete.h"

/* Adds a struct es_truncation to *list if visible versions below `before` are missing from the start of the stream. */
static int find_gap(esdb *db, struct esdb_text stream, uint64_t before, struct es_buffer *list,
                    struct esdb_error *err) {
    struct es_stream_tombstones tombstones;
    struct es_event_trace trace;
    uint64_t first = 0;
    int rc = es_tombstones_of(db, stream, UINT64_MAX, &tombstones, err);
    if (rc < 0 || tombstones.first_version >= before)
        return rc;
    if (es_stream_trace(db, stream, tombstones.first_version, &trace, NULL) == 0)
        return 0;
    rc = es_oldest_version(db, stream, ES_WITH_HIDDEN, &first, err);
    if (rc != 0 || first <= tombstones.first_version)
        return rc < 0 ? rc : 0;
    struct es_truncation t = {
        .stream = stream, .from = tombstones.first_version, .before = first < before ? first : before};
    return es_buffer_add(list, &t, sizeof t) < 0 ? es_fail(err, -ENOMEM, "%s", db->path) : 0;
}

/* ---- streams of which nothing is left ---- */

struct removed {
    char stream[FMT_NAME_ROOM];
    uint64_t last_version;
};

/* Begins a stream with a placeholder of at least this version, and truncates that. To erase it instead would take
 * away the copies of the event that it stands for. */
static int begin_after(esdb *db, struct esdb_text stream, uint64_t version, struct esdb_error *err) {
    const struct esdb_new_event placeholder = {
        .stream_id = stream, .event_type = FMT_TEXT(ES_PLACEHOLDER_TYPE), .system = fmt_is_system(stream)};
    struct es_stream_tombstones tombstones;
    struct esdb_receipt receipt;
    esdb_batch *b;
    int rc = es_tombstones_of(db, stream, UINT64_MAX, &tombstones, err);
    if (rc < 0 || tombstones.closed)
        return rc;
    if (version < tombstones.first_version)
        version = tombstones.first_version;
    if ((rc = esdb_batch_open(&b)) < 0)
        return es_fail(err, rc, "%s", db->path);
    rc = esdb_batch_expect(b, stream, ESDB_NO_STREAM, err);
    tombstones.truncated_before = version; /* lets the stream begin there: FORMAT.md, I8 */
    if (rc == 0 && version > 0)
        rc = esdb_batch_begin(b, stream, version, err);
    if (rc == 0 && version > 0)
        rc = es_tombstone_add(b, stream, FMT_TOMBSTONE_TRUNCATED, &tombstones, 0, err);
    if (rc == 0)
        rc = esdb_batch_add(b, &placeholder, err);
    if (rc == 0)
        rc = esdb_append(db, b, 0, &receipt, err);
    esdb_batch_close(b);
    struct es_truncation t = {.stream = stream, .from = version, .before = version + 1};
    return rc == 0 ? es_streams_truncate(db, &t, 1, err) : rc;
}

static int add_removed(void *context, const struct es_removal *r, struct esdb_error *err) {
    struct removed removed = {.last_version = r->last_version};
    if (!es_is_data_stream(r->stream) || !fmt_name_join(removed.stream, "", r->stream).at)
        return 0;
    return es_buffer_add(context, &removed, sizeof removed) < 0 ? es_fail(err, -ENOMEM, "a truncation") : 0;
}

struct restored {
    esdb *db;
    uint64_t end;
};

static int restate_if_summary(void *context, const struct es_removal *r, struct esdb_error *err) {
    const struct restored *to = context;
    return r->replaced_position > 0 ? es_truncations_restate(to->db, to->end, r, err) : 0;
}

static int replay_removals(esdb *from, esdb *to, uint64_t end, struct esdb_error *err) {
    struct es_buffer list = {0};
    struct es_stream_filter all;
    struct esdb_query q;
    if (end == 0)
        return 0;
    esdb_query_init(&q);
    q.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    q.to_position = end - 1;
    int rc = es_stream_filter_init(&all, &q, err);
    if (rc < 0)
        return rc;
    rc = es_removals_each(from, &all, &q, 0, UINT64_MAX, add_removed, &list, err);
    const struct removed *removed = (const struct removed *)(const void *)list.at;
    for (size_t i = list.len / sizeof *removed; rc == 0 && i > 0; i--) { /* the highest version comes last */
        struct esdb_text stream = fmt_text(removed[i - 1].stream);
        int64_t last;
        rc = es_stream_version_before(to, stream, UINT64_MAX, &last, err);
        if (rc == 0 && last < 0)
            rc = begin_after(to, stream, removed[i - 1].last_version, err);
    }
    if (rc == 0)
        rc = es_removals_each(from, &all, &q, 0, UINT64_MAX, restate_if_summary, &(struct restored){to, end}, err);
    es_stream_filter_release(&all);
    es_buffer_release(&list);
    return rc;
}

/* ---- with proofs, every entry that stands in for an event needs its decision ---- */

struct decided {
    uint64_t hash;                           /* first, for es_by_number() */
    const struct es_tombstones_entry *later; /* in the backup */
    uint64_t before;                         /* the version after the last entry that it covers; 0: none */
};

static int note_entry(void *context, const struct es_slot *s) {
    const struct es_buffer *list = context;
    const struct decided key = {.hash = s->entry.stream};
    if (s->is_present || !s->has_entry)
        return 0;
    struct decided *d = bsearch(&key, list->at, list->len / sizeof key, sizeof key, es_by_number);
    if (d && (d->later->first_version == UINT64_MAX || s->entry.version < d->later->truncated_before))
        d->before = s->entry.version + 1;
    return 0;
}

/* The name may be "$closed:HASH". */
static int decide_again(esdb *db, struct esdb_text name, const struct decided *d, struct esdb_error *err) {
    const bool closes = d->later->first_version == UINT64_MAX;
    struct es_stream_tombstones now;
    struct esdb_receipt receipt;
    int64_t last = -1;
    esdb_batch *b = NULL;
    int rc = es_tombstones_of(db, name, UINT64_MAX, &now, err);
    if (rc < 0 || now.closed || (!closes && now.truncated_before >= d->before))
        return rc;
    if (!closes) {
        rc = es_stream_version_before(db, name, UINT64_MAX, &last, err);
        if (rc == 0 && last < 0)
            return begin_after(db, name, d->before - 1, err);
        now.truncated_before = d->before;
    }
    if (rc == 0)
        rc = esdb_batch_open(&b);
    if (rc == 0)
        rc = es_tombstone_add(b, name, closes ? FMT_TOMBSTONE_CLOSED : FMT_TOMBSTONE_TRUNCATED, &now, 0, err);
    if (rc == 0)
        rc = esdb_append(db, b, 0, &receipt, err);
    esdb_batch_close(b);
    return rc;
}

static int cover_entries(const struct es_tombstones *later, esdb *to, uint64_t end, struct esdb_error *err) {
    struct es_buffer list = {0};
    for (size_t i = 0; i < later->slots; i++) {
        struct decided d = {.later = &later->slot[i]};
        if (d.later->name_len && es_subject_hash(es_tombstones_name(later, d.later), &d.hash))
            es_buffer_add(&list, &d, sizeof d);
    }
    struct decided *all = (struct decided *)(void *)list.at;
    int rc = es_buffer_check(&list);
    if (rc == 0 && all) {
        qsort(all, list.len / sizeof *all, sizeof *all, es_by_number);
        rc = es_slots_each(to, 0, end, note_entry, &list, err);
    }
    for (size_t i = 0; rc == 0 && all && i < list.len / sizeof *all; i++)
        if (all[i].before > 0)
            rc = decide_again(to, es_tombstones_name(later, all[i].later), &all[i], err);
    es_buffer_release(&list);
    return rc;
}

int es_truncations_take(esdb *from, esdb *to, uint64_t end, struct esdb_error *err) {
    struct es_buffer list = {0};
    struct es_tombstones *tombstones = NULL;
    int rc = es_tombstones_open(from, UINT64_MAX, &tombstones, err);
    for (size_t i = 0; rc == 0 && i < tombstones->slots; i++) {
        const struct es_tombstones_entry *e = &tombstones->slot[i];
        struct esdb_text stream = es_tombstones_name(tombstones, e);
        if (e->name_len && e->truncated_before > 0 && es_is_data_stream(stream))
            rc = find_gap(to, stream, e->truncated_before, &list, err);
    }
    if (rc == 0 && list.len > 0)
        rc = es_streams_truncate(to, (struct es_truncation *)(void *)list.at, list.len / sizeof(struct es_truncation),
                                 err);
    es_buffer_release(&list);
    if (rc == 0)
        rc = replay_removals(from, to, end, err);
    if (rc == 0 && to->settings.features_required & ES_FEATURE_PROOFS)
        rc = cover_entries(tombstones, to, end, err);
    es_tombstones_close(tombstones);
    return rc;
}
