/* replay_truncations.c: see replay_truncations.h. Each stream that the source has truncated goes through the same steps:
 *
 *   measure   which versions are gone? The new log shows that, unless nothing is left of the stream. Then its length at the
 *             cut is narrowed down by archives, proofs and the source's records, and the upper bound is taken, so that no
 *             version is used twice
 *   divide    the source's records say which of these versions were archived
 *   write     a placeholder if nothing is left, from which the next version follows; then a truncation for each part */
#include "libcore/retention/replay_truncations.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "format/checksum.h"
#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/append/append.h"
#include "libcore/base/each.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/index/link_stream.h"
#include "libcore/index/tombstones.h"
#include "libcore/proof/slots.h"
#include "libcore/query/erased_event.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/query/removals.h"
#include "libcore/retention/replaced_truncations.h"
#include "libcore/stream/delete.h"

#define EVENTS_PER_FRAME 1000

struct stream {
    struct es_truncation_replay *x;
    struct esdb_text name, meta;
    struct es_stream_tombstones then; /* at the cut */
    struct es_buffer erased;          /* a copy of then.erased, since reading may remap the log */
    struct es_stream_length length;
    uint64_t placeholder_before; /* the truncation of a placeholder that would follow the record read last */
    bool is_empty;               /* nothing of it is in the new log */
    uint64_t gone_before;        /* the versions from then.truncated_before up to this one need a truncation */
    struct es_buffer parts;      /* struct es_removal: those versions, the newest first */
    struct esdb_error *err;
};

/* ---- measuring by the log ---- */

struct gap_search {
    esdb *db;
    struct esdb_text stream;
    uint64_t next;          /* the version after the last event that was read */
    struct es_buffer skips; /* struct es_version_range: versions that the cursor has passed over */
};

static int note_skip(void *context, const struct esdb_event *e) {
    struct gap_search *g = context;
    const struct es_version_range skipped = {g->next, e->version - 1};
    const bool skips = e->version > g->next;
    g->next = e->version + 1;
    return skips ? es_buffer_add(&g->skips, &skipped, sizeof skipped) : 0;
}

/* Raises *intact above the skipped versions that are gone. An erased event that has kept its place is not. */
static int pass_gone(const struct gap_search *g, esdb *from, struct es_version_range skipped, uint64_t *intact,
                     struct esdb_error *err) {
    for (uint64_t before = skipped.to + 1; before > skipped.from; before--) {
        struct es_event_trace trace;
        bool is_erased = false;
        int rc = es_stream_trace(g->db, g->stream, before - 1, &trace, err);
        const bool is_emptied = rc == 0;
        if (is_emptied)
            rc = es_version_is_gone(from, g->stream, before - 1, &is_erased, err);
        if (rc < 0 && rc != ESDB_ENOTFOUND)
            return rc;
        /* Compaction empties a stream's newest event instead of removing it. After an intact one, a salvage has. */
        if (!is_emptied || (!is_erased && skipped.from == *intact)) {
            *intact = before;
            break;
        }
    }
    return 0;
}

int es_intact_from(esdb *from, esdb *to, struct esdb_text stream, uint64_t *out, struct esdb_error *err) {
    struct es_stream_tombstones later, then;
    struct esdb_query q = es_stream_query(&stream, ES_WITH_HIDDEN);
    int64_t last;
    int rc = es_tombstones_of(from, stream, UINT64_MAX, &later, err);
    if (rc == 0)
        rc = es_tombstones_of(to, stream, UINT64_MAX, &then, err);
    if (rc == 0)
        rc = es_stream_version_before(to, stream, UINT64_MAX, &last, err);
    if (rc != 0)
        return rc;
    *out = last < 0 ? UINT64_MAX : then.truncated_before;
    const uint64_t before = MIN(later.truncated_before, (uint64_t)(last + 1));
    if (*out >= before)
        return 0;

    struct gap_search g = {.db = to, .stream = stream, .next = *out};
    q.from_version = g.next;
    q.to_version = before - 1;
    rc = es_each_event(to, &q, note_skip, &g, err);
    if (rc == 0)
        rc = note_skip(&g, &(struct esdb_event){.version = before});
    for (ES_EACH(es_version_range, skipped, g.skips))
        if (rc == 0)
            rc = pass_gone(&g, from, *skipped, out, err);
    es_buffer_release(&g.skips);
    return rc == -ENOMEM ? es_fail(err, rc, "%s", to->path) : rc;
}

/* ---- measuring a stream of which nothing is left ---- */

static void narrow(struct es_stream_length *length, uint64_t version, bool is_before_cut) {
    if (is_before_cut)
        length->at_least = MAX(length->at_least, version + 1);
    else
        length->at_most = MIN(length->at_most, version);
}

static bool precedes_cut(const struct es_truncation_replay *x, uint64_t position, uint64_t epoch_us) {
    return position < x->end && epoch_us <= x->until_us;
}

/* The placeholder of an earlier restore directly precedes the record that both truncates and erases it: add_placeholder(). */
static void narrow_by_placeholder(struct stream *s, const struct esdb_event *e) {
    struct esdb_text erased = {0}, array;
    uint64_t before;
    if (!es_json_number(e->data, "truncated_before", &before))
        return;
    if (fmt_json_find(e->data, "erased", &array) && array.len >= 2)
        erased = (struct esdb_text){array.at + 1, array.len - 2};
    if (before > 0 && before == s->placeholder_before && es_tombstones_in_ranges(erased, before - 1))
        narrow(&s->length, before - 1, e->position < s->x->end);
    s->placeholder_before = es_tombstones_in_ranges(erased, before) ? 0 : before + 1;
}

/* A bound decides in one direction only, unless it is exact, as in a source that was never restored. But a lower bound is always
 * the position of some event of the stream, so it shows whether the stream had begun. */
static void narrow_by_removal(struct stream *s, const struct es_removal *r) {
    const bool is_exact = !s->x->from->settings.restored;
    const bool begins_before = precedes_cut(s->x, r->first_position, r->first_epoch_us);
    const bool ends_before = precedes_cut(s->x, r->last_position, r->last_epoch_us);
    if (ends_before || is_exact)
        narrow(&s->length, r->last_version, ends_before);
    if (r->first_epoch_us != 0)
        narrow(&s->length, begins_before && !is_exact ? 0 : r->first_version, begins_before);
    if (r->added_epoch_us != 0) /* no restore writes this one */
        narrow(&s->length, r->added_version, precedes_cut(s->x, r->added_position, r->added_epoch_us));
}

static int narrow_by_record(void *context, const struct esdb_event *e) {
    struct stream *s = context;
    const struct es_truncation_replay *x = s->x;
    struct es_erased_event erased;
    struct es_removal r;
    narrow_by_placeholder(s, e);
    if (es_erased_event_read(e, &erased) && e->position < x->end)
        narrow(&s->length, erased.version, true);
    else if (erased.epoch_us != 0 && erased.epoch_us != x->last_epoch_us)
        narrow(&s->length, erased.version, erased.epoch_us < x->last_epoch_us && erased.epoch_us <= x->until_us);
    if (es_removal_read(e, &r))
        narrow_by_removal(s, &r);
    return 0;
}

/* Returns the bounds that a sorted list has for a name. */
static struct es_stream_length known_length(const struct es_buffer *lengths, uint64_t hash) {
    struct es_stream_length sum = {hash, 0, UINT64_MAX};
    const struct es_stream_length *all = (const void *)lengths->at;
    const size_t count = lengths->len / sizeof *all;
    const struct es_stream_length *l = count > 0 ? bsearch(&sum, all, count, sizeof *all, es_by_number) : NULL;
    while (l && l > all && l[-1].hash == hash)
        l--;
    for (; l && l < all + count && l->hash == hash; l++) {
        sum.at_least = MAX(sum.at_least, l->at_least);
        sum.at_most = MIN(sum.at_most, l->at_most);
    }
    return sum;
}

static int estimate_length(struct stream *s, uint64_t truncated_later) {
    const struct esdb_query q = es_stream_query(&s->meta, ESDB_WITH_SYSTEM | ES_MAY_SKIP);
    struct es_event_trace newest;
    s->length = known_length(&s->x->lengths, fmt_checksum(s->name.at, s->name.len));
    s->length.at_least = MAX(s->length.at_least, s->then.first_version);
    narrow(&s->length, truncated_later, false); /* the new log would have that version */
    /* The same goes for an event that the source still has. A placeholder does not count, since it follows its event. */
    struct esdb_error why = {0};
    int rc = es_event_identity(s->x->from, s->name, truncated_later - 1, &newest, &why);
    if (rc == 0)
        narrow(&s->length, truncated_later - 1, false);
    else if (rc != ESDB_ENOTFOUND && rc != ESDB_ECORRUPT)
        return es_pass_on(s->err, rc, &why);
    rc = es_each_event(s->x->from, &q, narrow_by_record, s, s->err);
    s->length.at_most = s->x->has_holes ? MAX(s->length.at_most, s->length.at_least) : s->length.at_least;
    if (rc == 0 && s->length.at_least < s->length.at_most &&
        es_buffer_add(&s->x->estimates, &s->length, sizeof s->length) < 0)
        rc = es_fail(s->err, -ENOMEM, "a truncation");
    return rc;
}

uint64_t es_certain_before(const struct es_truncation_replay *x, struct esdb_text stream) {
    const struct es_stream_length length = known_length(&x->estimates, fmt_checksum(stream.at, stream.len));
    return length.at_most == UINT64_MAX ? UINT64_MAX : length.at_least;
}

static int measure(struct stream *s, uint64_t truncated_later) {
    int rc = es_intact_from(s->x->from, s->x->to, s->name, &s->gone_before, s->err);
    s->is_empty = s->gone_before == UINT64_MAX;
    s->length.at_least = s->length.at_most = s->gone_before;
    if (rc == 0 && s->is_empty)
        rc = estimate_length(s, truncated_later);
    s->gone_before = s->length.at_most;
    return rc;
}

/* ---- dividing ---- */

/* Returns the version up to which the parts that are still to be found reach. */
static uint64_t undivided_before(const struct stream *s) {
    const struct es_removal *parts = (const void *)s->parts.at;
    return s->parts.len > 0 ? parts[s->parts.len / sizeof *parts - 1].first_version : s->gone_before;
}

/* Adds what a removal has of the undivided versions. Its positions and times still bound them. */
static int add_part(struct stream *s, struct es_removal r) {
    const uint64_t before = undivided_before(s);
    struct es_event_trace next;
    r.stream = s->name;
    r.replaced_position = 0;
    r.first_version = MAX(r.first_version, s->then.truncated_before);
    if (r.first_version >= before || r.first_version > r.last_version)
        return 0;
    r.last_version = MIN(r.last_version, before - 1);
    struct esdb_error why = {0};
    const int rc = es_stream_trace(s->x->to, s->name, before, &next, &why);
    if (rc == ESDB_ENOTFOUND || rc == ESDB_ECORRUPT)
        next = (struct es_event_trace){.position = s->x->end, .epoch_us = s->x->last_epoch_us};
    else if (rc < 0)
        return es_pass_on(s->err, rc, &why);
    r.last_position = MIN(r.last_position, next.position - 1);
    r.last_epoch_us = MIN(r.last_epoch_us, next.epoch_us);
    r.own_from = MAX(r.own_from, r.first_version);
    r.own_before = MIN(r.own_before, r.last_version + 1);
    if (r.own_from >= r.own_before)
        r.own_from = r.own_before = 0;
    return es_buffer_add(&s->parts, &r, sizeof r) < 0 ? es_fail(s->err, -ENOMEM, "a truncation") : 0;
}

/* No record describes the events that an explicit truncation has removed, and they have no archive. */
static int add_unrecorded(struct stream *s, uint64_t from) {
    return add_part(s, (struct es_removal){.first_version = from,
                                           .last_version = UINT64_MAX,
                                           .last_position = UINT64_MAX,
                                           .last_epoch_us = UINT64_MAX});
}

static int divide_by_record(void *context, const struct esdb_event *e) {
    struct stream *s = context;
    struct es_removal r;
    if (!es_removal_read(e, &r))
        return 0;
    int rc = add_unrecorded(s, r.last_version + 1);
    return rc == 0 ? add_part(s, r) : rc;
}

static int divide(struct stream *s) {
    struct esdb_query q = es_stream_query(&s->meta, ESDB_WITH_SYSTEM | ESDB_REVERSE | ES_MAY_SKIP);
    q.from_position = s->x->end;
    int rc = es_each_event(s->x->from, &q, divide_by_record, s, s->err);
    return rc == 0 ? add_unrecorded(s, 0) : rc;
}

/* Returns whether the tombstones at the cut are known. Compaction removes the records that a summary replaces. */
static bool knows_tombstones(const struct stream *s) {
    struct es_event_trace next;
    return es_stream_trace(s->x->from, s->meta, (uint64_t)(s->then.meta_version + 1), &next, NULL) == 0 &&
           next.checksum != 0;
}

static void report_part(const struct stream *s, const struct es_removal *part) {
    struct es_lost_versions lost = {s->name, MAX(part->first_version, s->then.first_version), part->last_version,
                                    false};
    while (lost.from <= lost.to && es_tombstones_in_ranges(s->then.erased, lost.from))
        lost.from++;
    if (lost.from > lost.to)
        return;
    lost.is_certain = lost.to < s->length.at_least && knows_tombstones(s);
    s->x->has_archived |= part->archived != 0;
    if (part->archived)
        s->x->archived(s->x->context, s->name, part->last_position);
    else
        s->x->lost(s->x->context, &lost);
}

/* ---- writing ---- */

struct writer {
    esdb *db;
    esdb_batch *batch;
    bool has_placeholder;
};

static int flush(struct writer *w, struct esdb_error *err) {
    const struct esdb_text schemas = FMT_TEXT(FMT_SCHEMAS_STREAM);
    struct esdb_receipt receipt;
    int64_t version = -1;
    if (esdb_batch_count(w->batch) == 0)
        return 0;
    /* A placeholder has no content to check, so it bypasses esdb_append(). The expectation lets it pass while schemas are enforced. */
    int rc = w->has_placeholder ? es_stream_version_before(w->db, schemas, UINT64_MAX, &version, err) : 0;
    if (rc == 0 && version >= 0)
        rc = esdb_batch_expect(w->batch, schemas, version, err);
    if (rc == 0)
        rc = es_append(w->db, w->batch, 0, &receipt, err);
    esdb_batch_clear(w->batch);
    w->has_placeholder = false;
    return rc;
}

/* The placeholder takes the stream's last version, and is truncated with it. To erase it instead would take away the copies of
 * the event that it stands for. But a stream cannot begin below its truncation (FORMAT.md, I8). If that already covers the last
 * version, the placeholder takes the next one, which counts as erased, so that nobody misses it. */
static int add_placeholder(struct stream *s, struct writer *w) {
    const struct esdb_new_event placeholder = {
        .stream_id = s->name, .event_type = FMT_TEXT(ES_PLACEHOLDER_TYPE), .system = fmt_is_system(s->name)};
    const uint64_t version = MAX(s->gone_before - 1, s->then.truncated_before);
    struct es_stream_tombstones state = s->then;
    w->has_placeholder = true;
    int rc = esdb_batch_expect(w->batch, s->name, ESDB_NO_STREAM, s->err);
    if (rc == 0 && version > 0)
        rc = esdb_batch_begin(w->batch, s->name, version, s->err);
    if (rc == 0)
        rc = esdb_batch_add(w->batch, &placeholder, s->err);
    if (rc < 0 || version < s->gone_before)
        return rc;
    es_put_array(&s->erased, NULL);
    es_put_number(&s->erased, NULL, version);
    es_put_number(&s->erased, NULL, version);
    es_put_array_end(&s->erased);
    if (s->erased.failed)
        return es_fail(s->err, -ENOMEM, "a truncation");
    state.erased = es_buffer_text(&s->erased);
    state.truncated_before = version + 1;
    if (state.deleted_before == version) /* it stays deleted */
        state.deleted_before++;
    return es_tombstone_add(w->batch, s->name, FMT_TOMBSTONE_TRUNCATED, &state, 0, s->err);
}

static int write_stream(struct stream *s, struct writer *w) {
    const struct es_removal *parts = (const void *)s->parts.at;
    const bool has_existed = s->length.at_least > 0; /* otherwise nothing may be left in its name */
    struct es_stream_tombstones state = s->then;
    int rc = s->is_empty && has_existed ? add_placeholder(s, w) : 0;
    for (size_t i = s->parts.len / sizeof *parts; rc == 0 && i-- > 0;) {
        state.truncated_before = parts[i].last_version + 1;
        if (has_existed)
            rc = es_removal_add(w->batch, &parts[i], &state, s->err);
        report_part(s, &parts[i]);
    }
    return rc == 0 && esdb_batch_count(w->batch) >= EVENTS_PER_FRAME ? flush(w, s->err) : rc;
}

/* ---- one stream ---- */

static int restate_if_summary(void *context, const struct esdb_event *e) {
    const struct stream *s = context;
    struct es_removal r;
    if (!es_removal_read(e, &r) || r.first_version >= s->then.truncated_before)
        return 0;
    r.stream = s->name;
    return es_truncations_restate(s->x->to, s->x->end, &r, s->err);
}

/* Records again the removals before the cut whose own records a later summary has replaced. What an earlier restore has recorded
 * again counts as a summary, too. */
static int restate_summaries(struct stream *s) {
    struct esdb_query q = es_stream_query(&s->meta, ESDB_WITH_SYSTEM | ES_MAY_SKIP);
    q.from_position = s->x->end;
    return s->then.truncated_before > 0 ? es_each_event(s->x->from, &q, restate_if_summary, s, s->err) : 0;
}

static int replay_stream(struct stream *s, uint64_t truncated_later, struct writer *w) {
    int rc = es_tombstones_of(s->x->to, s->name, UINT64_MAX, &s->then, s->err);
    if (rc < 0 || s->then.closed)
        return rc;
    if (es_buffer_add_text(&s->erased, s->then.erased) < 0)
        return es_fail(s->err, -ENOMEM, "a truncation");
    s->then.erased = es_buffer_text(&s->erased);
    rc = restate_summaries(s);
    if (rc == 0)
        rc = measure(s, truncated_later);
    if (rc == 0 && s->gone_before > s->then.truncated_before)
        rc = divide(s);
    return rc == 0 ? write_stream(s, w) : rc;
}

/* ---- proofs ---- */

static struct es_stream_length *find_length(const struct es_buffer *lengths, uint64_t hash) {
    const struct es_stream_length key = {.hash = hash};
    return bsearch(&key, lengths->at, lengths->len / sizeof key, sizeof key, es_by_number);
}

static int note_entry(void *lengths, const struct es_slot *s) {
    struct es_stream_length *l = !s->is_present && s->has_entry ? find_length(lengths, s->entry.stream) : NULL;
    if (l)
        l->at_least = l->at_most = s->entry.version + 1;
    return 0;
}

static void sort_lengths(struct es_buffer *lengths) {
    if (lengths->len > 0)
        qsort(lengths->at, lengths->len / sizeof(struct es_stream_length), sizeof(struct es_stream_length),
              es_by_number);
}

/* Lists, sorted, the streams that have tombstones in `later`. With proofs, each removed event has left an entry, so their bounds
 * are exact where nothing else is left. */
static int measure_entries(const struct es_tombstones *later, esdb *to, uint64_t end, struct es_buffer *out,
                           struct esdb_error *err) {
    if (!(to->settings.features_required & ES_FEATURE_PROOFS))
        return 0;
    for (size_t i = 0; i < later->slots; i++) {
        struct es_stream_length l = {.at_most = UINT64_MAX};
        if (later->slot[i].name_len && es_subject_hash(es_tombstones_name(later, &later->slot[i]), &l.hash))
            es_buffer_add(out, &l, sizeof l);
    }
    if (out->failed)
        return es_fail(err, -ENOMEM, "%s", to->path);
    sort_lengths(out);
    return out->len > 0 ? es_slots_each(to, 0, end, note_entry, out, err) : 0;
}

/* The name may be "$closed:HASH". */
static int add_closing(struct writer *w, struct esdb_text name, struct esdb_error *err) {
    struct es_stream_tombstones now;
    int rc = es_tombstones_of(w->db, name, UINT64_MAX, &now, err);
    if (rc == 0 && !now.closed)
        rc = es_tombstone_add(w->batch, name, FMT_TOMBSTONE_CLOSED, &now, 0, err);
    return rc == 0 ? flush(w, err) : rc;
}

int es_closed_entries_cover(esdb *from, esdb *to, uint64_t end, struct esdb_error *err) {
    struct writer w = {.db = to};
    struct es_buffer lengths = {0};
    struct es_tombstones *later = NULL;
    if (esdb_batch_open(&w.batch) < 0)
        return es_fail(err, -ENOMEM, "%s", to->path);
    int rc = es_tombstones_open(from, UINT64_MAX, &later, err);
    if (rc == 0)
        rc = measure_entries(later, to, end, &lengths, err);
    for (size_t i = 0; rc == 0 && lengths.len > 0 && i < later->slots; i++) {
        const struct es_tombstones_entry *e = &later->slot[i];
        const struct esdb_text name = es_tombstones_name(later, e);
        uint64_t hash;
        if (e->name_len && e->first_version == UINT64_MAX && es_subject_hash(name, &hash) &&
            known_length(&lengths, hash).at_least > 0)
            rc = add_closing(&w, name, err);
    }
    es_buffer_release(&lengths);
    es_tombstones_close(later);
    esdb_batch_close(w.batch);
    return rc;
}

/* ---- all streams ---- */

static int add_entry_lengths(struct es_truncation_replay *x, const struct es_tombstones *later,
                             struct esdb_error *err) {
    struct es_buffer lengths = {0};
    int rc = measure_entries(later, x->to, x->end, &lengths, err);
    if (rc == 0 && es_buffer_add_text(&x->lengths, es_buffer_text(&lengths)) < 0)
        rc = es_fail(err, -ENOMEM, "%s", x->to->path);
    es_buffer_release(&lengths);
    sort_lengths(&x->lengths);
    return rc;
}

int es_truncations_take(struct es_truncation_replay *x, struct esdb_error *err) {
    struct writer w = {.db = x->to};
    struct es_tombstones *later = NULL;
    if (x->end == 0)
        return 0;
    if (esdb_batch_open(&w.batch) < 0)
        return es_fail(err, -ENOMEM, "%s", x->to->path);
    int rc = es_tombstones_open(x->from, UINT64_MAX, &later, err);
    if (rc == 0)
        rc = add_entry_lengths(x, later, err);
    for (size_t i = 0; rc == 0 && i < later->slots; i++) {
        const struct es_tombstones_entry *e = &later->slot[i];
        struct stream s = {.x = x, .name = es_tombstones_name(later, e), .err = err};
        char room[FMT_NAME_ROOM];
        if (e->name_len == 0 || e->truncated_before == 0 || !es_is_data_stream(s.name))
            continue;
        s.meta = fmt_name_join(room, FMT_META_PREFIX, s.name);
        rc = replay_stream(&s, e->truncated_before, &w);
        es_buffer_release(&s.erased);
        es_buffer_release(&s.parts);
    }
    if (rc == 0)
        rc = flush(&w, err);
    sort_lengths(&x->estimates);
    es_tombstones_close(later);
    esdb_batch_close(w.batch);
    return rc;
}
