#include "libcore/append/idempotent.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/checksum.h"
#include "format/event_keys.h"
#include "format/system_streams.h"
#include "libcore/append/append.h"
#include "libcore/append/removed_ids.h"
#include "libcore/index/directory.h"
#include "libcore/index/sealed_index.h"
#include "libcore/index/segment_view.h"
#include "libcore/index/tombstones.h"
#include "libcore/log/poison.h"
#include "libcore/log/read_horizon.h"
#include "libcore/log/tail_scan.h"

/* An event of the batch, and the result of looking up its id. */
struct lookup {
    struct fmt_event wanted;
    bool by_source;   /* ESDB_BY_SOURCE */
    bool lacks_cause; /* ES_REPEAT_ONLY */
    bool removed;     /* look for the record of its id, instead of the event */
    bool found, equal;
    uint64_t position;
    struct fmt_event event; /* the existing event */
};

static const struct esdb_text removed_ids = {FMT_REMOVED_IDS_STREAM, FMT_LEN(FMT_REMOVED_IDS_STREAM)};

static struct esdb_text searched_stream(const struct lookup *l) {
    return l->removed ? removed_ids : l->wanted.stream_id;
}

/* Replaces the record in l->event by what it knows of its event, whose stream is absent unless it is the wanted one.
 * False: it does not count. */
static bool take_record(struct lookup *l) {
    struct es_removed_id r;
    if (!es_removed_id_read(&l->event, &r))
        return false;
    l->event = (struct fmt_event){.version = r.version, .epoch_us = r.epoch_us};
    l->position = r.position;
    if (es_removed_id_was_in(&r, l->wanted.stream_id))
        l->event.stream_id = l->wanted.stream_id;
    return true;
}

/* Returns whether `stored` is `wanted` with a correlation_id added. */
static bool adds_correlation(struct esdb_text stored, struct esdb_text wanted) {
    const size_t key_len = FMT_LEN(",\"correlation_id\":");
    struct esdb_text value = fmt_json_get(stored, "correlation_id");
    if (!value.at || (size_t)(value.at - stored.at) < key_len || stored.len != wanted.len + key_len + value.len)
        return false;
    size_t before = (size_t)(value.at - stored.at) - key_len;
    return memcmp(stored.at, wanted.at, before) == 0 &&
           memcmp(value.at + value.len, wanted.at + before, wanted.len - before) == 0;
}

static bool equal_content(const struct lookup *l) {
    const struct fmt_event *a = &l->wanted, *b = &l->event;
    if (!fmt_text_equal(a->metadata, b->metadata) && !(l->lacks_cause && adds_correlation(b->metadata, a->metadata)))
        return false;
    return a->flags == b->flags && fmt_text_equal(a->event_type, b->event_type) && fmt_text_equal(a->data, b->data) &&
           fmt_text_equal(a->data_content_type, b->data_content_type) &&
           fmt_text_equal(a->metadata_content_type, b->metadata_content_type);
}

/* Returns metadata.source as written; at == NULL: there is none. */
static struct esdb_text source_of(const struct fmt_event *e) {
    return fmt_json_get(e->metadata, "source");
}

static bool same_source(const struct fmt_event *a, const struct fmt_event *b) {
    struct esdb_text x = source_of(a), y = source_of(b);
    if (!x.at || !y.at)
        return x.at == y.at;
    return fmt_text_equal(x, y) || (*x.at == '"' && *y.at == '"' && fmt_json_string_order(x, y) == 0);
}

/* Looks up the id in one segment. */
static int look_in(struct es_view *v, struct lookup *l, struct esdb_error *err) {
    struct es_buffer ordinals = {0};
    int rc = es_view_keys(v, fmt_event_key_hash(FMT_EVENT_KEY_ID, l->wanted.event_id), &ordinals, err);
    for (size_t i = ordinals.len / sizeof(uint32_t); rc == 0 && !l->found && i-- > 0;) {
        uint32_t ordinal;
        memcpy(&ordinal, ordinals.at + i * sizeof ordinal, sizeof ordinal);
        rc = es_view_event(v, ordinal, &l->event, err);
        if (rc < 0 || !fmt_text_equal(l->event.event_id, l->wanted.event_id) ||
            !fmt_text_equal(l->event.stream_id, searched_stream(l)))
            continue;
        l->position = v->seg->header.first_position + ordinal;
        if (l->removed)
            l->found = take_record(l) && l->event.stream_id.at;
        else
            l->found = !l->by_source || same_source(&l->event, &l->wanted);
        l->equal = l->removed || equal_content(l);
    }
    es_buffer_release(&ordinals);
    return rc;
}

/* Looks up the id in the active segment, then in the sealed ones that contain the stream, newest first. */
static int look_up(esdb *db, const struct fmt_mark *tail, struct lookup *l, struct esdb_error *err) {
    struct es_view v;
    struct esdb_text stream = searched_stream(l);
    int rc = es_view_open(db, tail->segment, tail->end_position, &v, err);
    if (rc == 0)
        rc = look_in(&v, l, err);
    if (rc < 0 || l->found)
        return rc;
    struct es_place *place = NULL;
    size_t count = 0;
    rc = es_sealed_places(db, tail->segment, stream, &place, &count, err);
    if (rc == ESDB_ENOTFOUND)
        rc = 0;
    while (rc == 0 && !l->found && count-- > 0) {
        rc = es_view_open(db, place[count].segment, UINT64_MAX, &v, err);
        if (rc == 0)
            rc = look_in(&v, l, err);
    }
    free(place);
    return rc;
}

int es_find_remembered(esdb *db, const struct fmt_mark *end, const struct fmt_event *e, bool *out,
                       struct esdb_error *err) {
    struct lookup l = {.wanted = *e, .removed = true};
    int rc = look_up(db, end, &l, err);
    *out = l.found;
    return rc;
}

/* Ignores events of a deleted stream. Called if the batch expects no stream, and so begins a new one; for others they
 * count. */
static int leave_deleted(esdb *db, const struct fmt_mark *tail, struct lookup *l, struct esdb_error *err) {
    struct es_stream_tombstones tombstones;
    struct es_view active;
    bool any = true;
    int rc = es_view_open(db, tail->segment, tail->end_position, &active, err);
    if (rc == 0 && db->holds_append) /* only then can it know that there are none */
        rc = es_tombstones_any(&active, &any, err);
    if (rc < 0 || !any)
        return rc;
    rc = es_tombstones_in_view(&active, l->wanted.stream_id, UINT64_MAX, &tombstones, err);
    l->found = rc == 0 && !tombstones.closed && l->event.version >= tombstones.deleted_before;
    return rc;
}

static bool begins_anew(const struct es_batch_stream *s) {
    return s->expects && s->expected == ESDB_NO_STREAM;
}

static bool are_twins(const struct fmt_event *a, const struct fmt_event *b, bool anywhere, bool by_source) {
    return fmt_text_equal(a->event_id, b->event_id) && (anywhere || fmt_text_equal(a->stream_id, b->stream_id)) &&
           (!by_source || same_source(a, b));
}

/* Finds the events whose id occurs earlier in the batch, in their stream or anywhere, and marks them in is_twin unless that is
 * NULL. Returns their number, or -ENOMEM. */
static int find_twins(const esdb_batch *b, bool anywhere, bool by_source, bool *is_twin, struct esdb_error *err) {
    struct es_hash_index earlier = {0};
    int twins = 0;
    for (uint32_t i = 0; i < esdb_batch_count(b); i++) {
        struct fmt_event e = es_batch_decode(b, i);
        uint64_t scope = anywhere ? 0 : es_batch_stream_at(b, es_batch_event_at(b, i)->stream)->hash;
        if (by_source)
            scope = fmt_fold(scope, fmt_checksum(source_of(&e).at, source_of(&e).len));
        uint32_t hash = (uint32_t)fmt_fold(scope, fmt_checksum(e.event_id.at, e.event_id.len)), other;
        bool found = false;
        for (uint32_t at = hash; !found && es_hash_index_next(&earlier, hash, &at, &other);) {
            struct fmt_event candidate = es_batch_decode(b, other);
            found = are_twins(&e, &candidate, anywhere, by_source);
        }
        if (is_twin)
            is_twin[i] = found;
        if (found) {
            twins++;
        } else if (es_hash_index_reserve(&earlier) == 0) {
            es_hash_index_add(&earlier, hash, i);
        } else {
            twins = es_fail(err, -ENOMEM, "batch");
            break;
        }
    }
    es_hash_index_release(&earlier);
    return twins;
}

static int refuse_twins(const esdb_batch *b, bool anywhere, bool by_source, struct esdb_error *err) {
    int twins = esdb_batch_count(b) > 1 ? find_twins(b, anywhere, by_source, NULL, err) : 0;
    return twins > 0 ? es_fail(err, ESDB_ECONFLICT, "duplicate event_id in batch") : twins;
}

/* Looks up an event of the batch, and then the record that remains of it if it was removed. */
static int look_up_event(esdb *db, const esdb_batch *b, uint32_t i, unsigned flags, const struct fmt_mark *tail,
                         struct lookup *l, struct esdb_error *err) {
    const struct es_batch_stream *s = es_batch_stream_at(b, es_batch_event_at(b, i)->stream);
    *l = (struct lookup){.wanted = es_batch_decode(b, i),
                         .by_source = flags & ESDB_BY_SOURCE,
                         .lacks_cause = s->expects && s->expected == ES_REPEAT_ONLY};
    int rc = look_up(db, tail, l, err);
    if (rc == 0 && l->found && begins_anew(s) && !(flags & ES_OWN_IDS))
        rc = leave_deleted(db, tail, l, err);
    l->removed = !l->found && es_id_is_derived(l->wanted.event_id);
    return rc == 0 && l->removed ? look_up(db, tail, l, err) : rc;
}

int es_mark_known(esdb *db, const esdb_batch *b, unsigned flags, bool *is_known, struct esdb_error *err) {
    struct es_horizon visible;
    int twins = find_twins(b, false, flags & ESDB_BY_SOURCE, is_known, err);
    int rc = twins < 0 ? twins : es_horizon(db, &visible, err);
    if (rc < 0)
        return rc;
    struct fmt_mark end = {.segment = visible.segment, .end_position = visible.end_position};
    for (uint32_t i = 0; rc == 0 && i < esdb_batch_count(b); i++) {
        struct lookup l;
        rc = look_up_event(db, b, i, flags, &end, &l, err);
        is_known[i] |= l.found;
    }
    return rc;
}

/* Completes the original receipt with the streams of `then` that have events. They, and after them their names, are kept in
 * the batch's own memory. */
static int existing_receipt(const esdb *db, esdb_batch *b, const esdb_batch *then, struct esdb_receipt *out,
                            struct esdb_error *err) {
    size_t names_at = es_batch_streams(then) * sizeof(struct esdb_receipt_stream);
    b->receipt.len = 0;
    if (es_buffer_reserve(&b->receipt, names_at + then->names.len + 1) < 0) /* both may be 0 */
        return es_fail(err, -ENOMEM, "%s: receipt", db->path);
    char *names = b->receipt.chars + names_at;
    for (uint32_t i = 0; i < es_batch_streams(then); i++) {
        const struct es_batch_stream *s = es_batch_stream_at(then, i);
        struct esdb_receipt_stream r = {{names + s->name_at, s->name_len}, (uint64_t)s->current, s->next};
        memcpy(names + s->name_at, then->names.at + s->name_at, s->name_len);
        if (s->events)
            es_buffer_add(&b->receipt, &r, sizeof r);
    }
    out->existed = true;
    out->count = esdb_batch_count(b);
    out->stream_count = b->receipt.len / sizeof(struct esdb_receipt_stream);
    out->streams = (const struct esdb_receipt_stream *)(const void *)b->receipt.at;
    return ES_NOTHING_NEW;
}

/* Extends the original receipt by one event: current and next serve as lowest and highest version. */
static void note(struct es_batch_stream *s, const struct lookup *l, bool first, struct esdb_receipt *out) {
    if (s->current < 0 || (int64_t)l->event.version < s->current)
        s->current = (int64_t)l->event.version;
    if (l->event.version > s->next)
        s->next = l->event.version;
    if (first || l->position < out->first_position)
        out->first_position = l->position;
    if (first || l->position > out->last_position)
        out->last_position = l->position;
    if (l->event.epoch_us > out->epoch_us)
        out->epoch_us = l->event.epoch_us;
}

static int only_some(uint32_t found, uint32_t count, const char *advice, struct esdb_error *err) {
    return es_fail(err, ESDB_ECONFLICT, "%u of %u events of the frame already exist, but the others do not (%s)", found,
                   count, advice);
}

static void take_copy(struct lookup *l, const struct es_archived_copy *copy) {
    l->found = true;
    l->equal = copy->is_equal;
    l->position = copy->position;
    l->event = (struct fmt_event){.version = copy->version, .epoch_us = copy->epoch_us};
}

/* copies may be NULL. */
static int find_existing(esdb *db, esdb_batch *b, unsigned flags, const struct fmt_mark *tail,
                         const struct es_archived_copy *copies, struct esdb_receipt *out, struct esdb_error *err) {
    uint32_t count = esdb_batch_count(b), found = 0;
    bool by_source = flags & ESDB_BY_SOURCE;
    int rc = refuse_twins(b, false, by_source, err);
    for (uint32_t i = 0; i < es_batch_streams(b); i++) {
        es_batch_stream_at(b, i)->current = -1;
        es_batch_stream_at(b, i)->next = 0;
    }
    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        struct es_batch_stream *s = es_batch_stream_at(b, es_batch_event_at(b, i)->stream);
        struct lookup l;
        rc = look_up_event(db, b, i, flags, tail, &l, err);
        if (rc < 0)
            return rc;
        if (!l.found && copies && copies[i].exists)
            take_copy(&l, &copies[i]);
        if (l.found && !l.equal)
            return es_fail(err, ESDB_ECONFLICT,
                           "%.*s: event_id %.*s already exists with different content (version %llu)", (int)s->name_len,
                           (const char *)b->names.at + s->name_at, (int)l.wanted.event_id.len, l.wanted.event_id.at,
                           (unsigned long long)l.event.version);
        if (l.found)
            note(s, &l, found++ == 0, out);
    }
    if (rc == 0 && found < count) /* they may have been in a damaged segment */
        rc = es_index_is_whole(db, err);
    if (rc < 0 || found == 0)
        return rc;
    if (found < count)
        return only_some(found, count, "--skip-known skips them, and so does --batch 1", err);
    return existing_receipt(db, b, b, out, err);
}

int es_find_existing(esdb *db, esdb_batch *b, unsigned flags, const struct fmt_mark *tail, struct esdb_receipt *out,
                     struct esdb_error *err) {
    assert(db->holds_append);
    return find_existing(db, b, flags, tail, NULL, out, err);
}

int es_find_with_archived(esdb *db, esdb_batch *b, unsigned flags, const struct es_archived_copy *copies,
                          struct esdb_receipt *out, struct esdb_error *err) {
    struct es_horizon visible;
    const int rc = es_horizon(db, &visible, err);
    if (rc < 0)
        return rc;
    const struct fmt_mark end = {.segment = visible.segment, .end_position = visible.end_position};
    *out = (struct esdb_receipt){0};
    return find_existing(db, b, flags, &end, copies, out, err);
}

/* ---- anywhere ---- */

static const char source_advice[] = "if the result has grown, append the added events separately, with a prefix as in "
                                    "--source \"added.$ESDB_SOURCE\"";

/* A search for the batch's ids in the whole store. */
struct search {
    esdb *db;
    const esdb_batch *batch;
    bool *found; /* a flag per event of the batch; owned */
    uint32_t count, found_count;
    esdb_batch *then; /* has the streams that were found; their current and next serve as in note(); owned */
    struct esdb_receipt *out;
};

/* Records an event that was found, while its bytes are still valid. */
static int note_anywhere(struct search *s, uint32_t i, const struct lookup *l, struct esdb_error *err) {
    struct es_batch_stream unknown = {0}, *of = &unknown; /* the receipt lacks a stream whose name is forgotten */
    if (l->event.stream_id.at) {
        uint32_t stream;
        int rc = es_batch_find_stream(s->then, l->event.stream_id, &stream);
        if (rc < 0)
            return es_fail(err, rc, "%s", s->db->path);
        of = es_batch_stream_at(s->then, stream);
    }
    of->events++;
    note(of, l, s->found_count++ == 0, s->out);
    s->found[i] = true;
    return 0;
}

/* Looks up one id in one segment; the oldest event with this id counts. */
static int look_for(struct search *s, struct es_view *v, uint32_t i, struct es_buffer *ordinals,
                    struct esdb_error *err) {
    struct lookup l = {.wanted = es_batch_decode(s->batch, i)};
    int rc = es_view_keys(v, fmt_event_key_hash(FMT_EVENT_KEY_ID, l.wanted.event_id), ordinals, err);
    for (size_t k = 0; rc == 0 && !s->found[i] && k < ordinals->len / sizeof(uint32_t); k++) {
        uint32_t ordinal;
        memcpy(&ordinal, ordinals->at + k * sizeof ordinal, sizeof ordinal);
        rc = es_view_event(v, ordinal, &l.event, err);
        if (rc < 0 || !fmt_text_equal(l.event.event_id, l.wanted.event_id))
            continue;
        l.position = v->seg->header.first_position + ordinal;
        if (!fmt_text_equal(l.event.stream_id, removed_ids) || take_record(&l))
            rc = note_anywhere(s, i, &l, err);
    }
    return rc;
}

/* Looks up all ids that are not found yet in one segment. `next` follows it in the list of segments; 0: it is the active one. */
static int search_segment(struct search *s, uint64_t segment, uint64_t next, uint64_t end_position,
                          struct esdb_error *err) {
    struct es_buffer ordinals = {0};
    struct es_view v;
    int rc = es_view_open(s->db, segment, end_position, &v, err);
    if (rc == 0)
        es_segment_check_listed(s->db, v.seg, next);
    for (uint32_t i = 0; rc == 0 && i < s->count; i++)
        if (!s->found[i])
            rc = look_for(s, &v, i, &ordinals, err);
    es_buffer_release(&ordinals);
    return rc;
}

/* Searches the segments from .. to-1, newest first, because a retry usually comes soon. */
static int search_sealed(struct search *s, uint64_t from, uint64_t to, struct esdb_error *err) {
    uint64_t *names = NULL;
    size_t n = 0;
    int rc = from < to ? es_segment_list(s->db, &names, &n, err) : 0;
    const uint64_t first = n > 0 ? names[0] : 0;
    while (rc == 0 && s->found_count < s->count && n-- > 0)
        if (names[n] < to && names[n] >= from)
            rc = search_segment(s, names[n], names[n + 1], UINT64_MAX, err);
    free(names);
    if (rc != 0 || s->found_count == s->count)
        return rc;
    /* They may have been in a missing or damaged segment. */
    return first > 1 ? es_fail_unconnected(s->db, first, 0, err) : es_index_is_whole(s->db, err);
}

static int begin_search(struct search *s, struct esdb_error *err) {
    s->found = calloc(s->count, sizeof *s->found);
    if (!s->found || esdb_batch_open(&s->then) < 0)
        return es_fail(err, -ENOMEM, "%s", s->db->path);
    return 0;
}

static void end_search(struct search *s) {
    esdb_batch_close(s->then);
    free(s->found);
}

int es_find_anywhere(esdb *db, esdb_batch *b, const struct fmt_mark *tail, struct esdb_receipt *out,
                     struct esdb_error *err) {
    assert(db->holds_append);
    struct search s = {.db = db, .batch = b, .count = esdb_batch_count(b), .out = out};
    int rc = refuse_twins(b, true, false, err);
    if (rc < 0 || s.count == 0)
        return rc;
    rc = begin_search(&s, err);
    if (rc == 0)
        rc = search_segment(&s, tail->segment, 0, tail->end_position, err);
    if (rc == 0 && s.found_count < s.count)
        rc = search_sealed(&s, b->none_below, tail->segment, err);
    if (rc == 0 && s.found_count > 0)
        rc = s.found_count < s.count ? only_some(s.found_count, s.count, source_advice, err)
                                     : existing_receipt(db, b, s.then, out, err);
    end_search(&s);
    return rc;
}

bool es_find_settled(esdb *db, esdb_batch *b, struct esdb_receipt *out) {
    struct search s = {.db = db, .batch = b, .count = esdb_batch_count(b), .out = out};
    struct es_horizon visible;
    b->none_below = 0;
    if (s.count == 0 || es_check_poison(db, NULL) < 0 || es_horizon(db, &visible, NULL) < 0 ||
        visible.lost_segment != 0 || refuse_twins(b, true, false, NULL) < 0)
        return 0;
    int rc = begin_search(&s, NULL);
    if (rc == 0)
        rc = search_sealed(&s, 0, visible.segment, NULL);
    if (rc == 0 && s.found_count == s.count)
        rc = existing_receipt(db, b, s.then, out, NULL);
    else if (rc == 0 && s.found_count == 0)
        b->none_below = visible.segment;
    end_search(&s);
    return rc == ES_NOTHING_NEW;
}
