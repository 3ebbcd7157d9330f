/* Applies the erasures and permanent deletions of one store to another store with the same history, such as one
 * restored from an older backup or up to an earlier position. They are recorded as events in "$meta:STREAM". */
#include "libcore/retention/replay_erasures.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/checksum.h"
#include "format/system_streams.h"
#include "libcore/base/each.h"
#include "libcore/base/hash_index.h"
#include "libcore/base/number.h"
#include "libcore/index/bookmark.h"
#include "libcore/index/stream_names.h"
#include "libcore/index/tombstones.h"
#include "libcore/log/read_horizon.h"
#include "libcore/query/erased_event.h"
#include "libcore/query/one_event.h"
#include "libcore/query/removals.h"
#include "libcore/retention/erase_related.h"
#include "libcore/retention/erased_remains.h"
#include "libcore/retention/only_copies.h"
#include "libcore/retention/remove_by_hand.h"
#include "libcore/stream/delete.h"

#define REASON FMT_TEXT("restored")

struct taking {
    esdb *from, *to;
    uint64_t count; /* streams, and events that were visible */
    bool changed;
    struct esdb_text *names; /* of all streams in `to`, including deleted ones; owned; NULL: not loaded yet */
    size_t name_count;
    struct es_hash_index names_by_hash;
    struct esdb_error *err;
};

/* Older decisions record only the version. Takes the time from the trace that the event left, if there is one. */
static int complete(esdb *from, struct esdb_text stream, struct es_erased_event *x, struct esdb_error *err) {
    struct es_event_trace place;
    int rc = x->epoch_us ? ESDB_ENOTFOUND : es_stream_trace(from, stream, x->version, &place, err);
    if (rc == 0)
        x->epoch_us = place.epoch_us;
    return rc == ESDB_ENOTFOUND ? 0 : rc;
}

/* Sets *out if `to` has what a salvage puts in the place of that event. Its time is lost, but copies of it may not be. */
static int stands_in(const struct taking *t, struct esdb_text stream, uint64_t version, bool *out) {
    struct es_event_trace erased = {0}, emptied;
    struct es_stream_tombstones tombstones;
    struct esdb_error why = {0};
    int rc = es_stream_trace(t->to, stream, version, &emptied, &why);
    if (rc == 0 && emptied.checksum != 0)
        return 0;
    if (rc == 0)
        rc = es_tombstones_of(t->to, stream, UINT64_MAX, &tombstones, &why);
    if (rc == 0)
        rc = es_stream_trace(t->from, stream, version, &erased, &why);
    *out = rc == 0 && version >= tombstones.truncated_before && erased.position == emptied.position;
    return rc == ESDB_ENOTFOUND || rc == ESDB_ECORRUPT ? 0 : es_pass_on(t->err, rc, &why);
}

/* Sets *out if `to` has truncated that version, unless its record shows that a different event had it. An archive may still hold
 * the event, and links their copies. */
static int is_truncated(struct taking *t, struct esdb_text stream, const struct es_erased_event *x, bool *out) {
    bool is_other = false;
    struct es_stream_tombstones tombstones;
    int rc = es_tombstones_of(t->to, stream, UINT64_MAX, &tombstones, t->err);
    *out = rc == 0 && !tombstones.closed && x->version < tombstones.truncated_before;
    if (!*out || x->epoch_us == 0 || es_tombstones_in_ranges(tombstones.erased, x->version))
        return rc;
    rc = es_removed_had_other_time(t->to, stream, x->version, x->epoch_us, x->epoch_us, &is_other, t->err);
    *out = !is_other;
    return rc;
}

/* For an erasure without a time: clears *out if `from` has removed an event with that version, and the record of that shows another
 * time than the event in `to`. An emptied event may have lost its time. */
static int compare_with_removal(struct taking *t, struct esdb_text stream, uint64_t version, bool *out) {
    struct es_event_trace there;
    bool is_other = false;
    int rc = es_stream_trace(t->to, stream, version, &there, t->err);
    if (rc == 0 && there.checksum != 0)
        rc = es_removed_had_other_time(t->from, stream, version, there.epoch_us, there.epoch_us, &is_other, t->err);
    *out = !is_other;
    return rc;
}

/* Sets *out if the erased event exists in `to`, visible or not. A different event can have its version and position if
 * either store was restored from an older copy and then continued. */
static int is_there(struct taking *t, struct esdb_text stream, const struct es_erased_event *x,
                    const struct esdb_event *decision, bool *out) {
    struct es_event_trace there;
    int rc = es_event_identity(t->to, stream, x->version, &there, t->err);
    *out = rc == 0 && es_erased_event_is(x, there.epoch_us, there.checksum) &&
           (x->epoch_us || (there.position < decision->position && there.epoch_us <= decision->epoch_us));
    if (*out && x->epoch_us == 0)
        rc = compare_with_removal(t, stream, x->version, out);
    if (rc == 0 && !*out)
        rc = stands_in(t, stream, x->version, out);
    return rc == ESDB_ENOTFOUND ? is_truncated(t, stream, x, out) : rc;
}

static int erase(struct taking *t, struct esdb_text stream, uint64_t version, uint64_t epoch_us) {
    struct es_stream_tombstones tombstones;
    int rc = es_tombstones_of(t->to, stream, UINT64_MAX, &tombstones, t->err);
    if (rc < 0 || tombstones.closed || es_tombstones_in_ranges(tombstones.erased, version))
        return rc;
    t->count += version >= tombstones.first_version;
    t->changed = true;
    return es_version_erase(t->to, stream, version, epoch_us, REASON, t->err);
}

static int take_erasure(struct taking *t, struct esdb_text stream, const struct esdb_event *decision) {
    struct es_erased_event x;
    bool there = false;
    if (!es_erased_event_read(decision, &x))
        return 0;
    int rc = complete(t->from, stream, &x, t->err);
    if (rc == 0)
        rc = is_there(t, stream, &x, decision, &there);
    return rc == 0 && there ? erase(t, stream, x.version, x.epoch_us) : rc;
}

/* Sets *out unless the stores are known to have diverged before a hole of `from`. */
static int may_share_hole(const struct taking *t, const struct fmt_frame *hole, bool *out) {
    struct es_frame_at here = {0};
    int rc = es_frame_by_index(t->to, hole->index, &here, t->err);
    *out = !(hole->flags & FMT_FRAME_UNFORKED) || here.frame.incarnation == hole->incarnation;
    return rc;
}

/* Sets *out if both stores may have got the event at the position from one append, although their frames differ in incarnation.
 * A restore that ends within a frame gives it a new incarnation, but keeps its clock. A hole shows only its first frame. */
static int may_be_same_append(const struct taking *t, uint64_t position, bool *out) {
    struct es_frame_at here, there;
    int rc = es_frame_at(t->to, position, &here, t->err);
    if (rc == 0)
        rc = es_frame_at(t->from, position, &there, t->err);
    if (rc != 0)
        return rc;
    *out = here.frame.first_position == there.frame.first_position && here.frame.clock_us == there.frame.clock_us;
    return *out || there.last_index == there.frame.index ? 0 : may_share_hole(t, &there.frame, out);
}

/* Clears *out if a different stream has taken the name since the stores diverged. */
static int is_same_stream(struct taking *t, struct esdb_text stream, bool *out) {
    struct es_event_trace first;
    uint64_t here = 0, there = 0, end = 0;
    int rc = es_stream_trace(t->to, stream, 0, &first, t->err);
    *out = true;
    if (rc < 0) /* truncated, or no such stream */
        return rc == ESDB_ENOTFOUND ? 0 : rc;
    rc = esdb_fork_of(t->to, first.position, &here, t->err);
    if (rc == 0)
        rc = esdb_end_position(t->from, &end, t->err);
    if (rc == 0 && first.position < end)
        rc = esdb_fork_of(t->from, first.position, &there, t->err);
    *out = first.position < end && here == there;
    return rc == 0 && here && there && here != there ? may_be_same_append(t, first.position, out) : rc;
}

static int close_stream(struct taking *t, struct esdb_text stream) {
    struct esdb_error why = {0};
    bool same;
    int rc = is_same_stream(t, stream, &same);
    if (rc < 0 || !same)
        return rc;
    rc = es_stream_close_and_warn(t->to, stream, ESDB_ANY, FMT_TEXT(""), NULL, &why);
    t->count += rc == 0;
    t->changed |= rc == 0;
    if (rc == ESDB_ENOTFOUND) /* never existed, or already deleted */
        return 0;
    return es_pass_on(t->err, rc, &why);
}

static int load_names(struct taking *t) {
    const int rc = es_readable_stream_names(t->to, FMT_TEXT(""), &t->names, &t->name_count, t->err);
    for (size_t i = 0; rc == 0 && i < t->name_count; i++) {
        if (fmt_is_system(t->names[i]))
            continue;
        if (es_hash_index_reserve(&t->names_by_hash) < 0)
            return es_fail(t->err, -ENOMEM, "listing streams");
        es_hash_index_add(&t->names_by_hash, (uint32_t)fmt_checksum(t->names[i].at, t->names[i].len), (uint32_t)i);
    }
    return rc;
}

/* Deletes a stream of which only a hash of the name is known: the first, if several have it. `closed`: "$closed:HASH". */
static int close_hashed(struct taking *t, struct esdb_text closed) {
    char name[FMT_CLOSED_LEN];
    uint64_t hash;
    uint32_t first = UINT32_MAX;
    const int rc = t->names ? 0 : load_names(t);
    if (rc < 0 || !es_subject_hash(closed, &hash))
        return rc;
    for (uint32_t at = (uint32_t)hash, i; es_hash_index_next(&t->names_by_hash, (uint32_t)hash, &at, &i);)
        if (i < first && fmt_text_equal(es_tombstones_hashed(t->names[i], name), closed))
            first = i;
    return first == UINT32_MAX ? 0 : close_stream(t, t->names[first]);
}

static int take(struct taking *t, const struct esdb_event *e) {
    struct esdb_text stream = fmt_name_after(e->stream_id, FMT_META_PREFIX);
    if (fmt_text_is(e->event_type, fmt_tombstone_type(FMT_TOMBSTONE_ERASED)))
        return take_erasure(t, stream, e);
    return fmt_is_system(stream) ? close_hashed(t, stream) : close_stream(t, stream);
}

static int take_all(struct taking *t) {
    const struct esdb_settings *from = &t->from->settings.user, *to = &t->to->settings.user;
    struct esdb_event e = {};
    struct es_horizon visible;
    struct es_recorded_keeper keeper;
    esdb_cursor *c;
    if (memcmp(from->store_id, to->store_id, sizeof from->store_id) != 0)
        return es_fail(t->err, ESDB_EUSAGE, "%s: is a different store; its erasures do not apply", t->from->path);
    int rc = es_horizon_all(t->from, &visible, t->err); /* a missed erasure would make the event visible again */
    if (rc < 0)
        return rc;
    rc = es_open_erasures(t->from, 0, &c, t->err);
    if (rc < 0)
        return rc;
    es_keep_as_recorded(&keeper, t->to, &e);
    while (rc == 0 && (rc = esdb_cursor_next(c, &e, t->err)) == 0)
        rc = take(t, &e);
    t->to->keeper = NULL;
    esdb_cursor_close(c);
    free(t->names);
    es_hash_index_release(&t->names_by_hash);
    return rc == ESDB_END ? 0 : rc;
}

int es_erasures_take(esdb *from, esdb *to, uint64_t *count, bool *changed, struct esdb_error *err) {
    struct taking t = {.from = from, .to = to, .err = err};
    int rc = take_all(&t);
    if (rc == 0)
        rc = es_related_erase(from, to, REASON, &t.count, &t.changed, err);
    if (rc == 0 && !t.changed) /* it may know of an erasure that was never compacted */
        rc = es_log_has_erased_data(to, &t.changed, err);
    *count += t.count;
    *changed |= t.changed;
    return rc;
}

/* ---- imports ---- */

/* An import of which `from` has more progress than `to`. */
struct import {
    struct esdb_text name;
    uint64_t position, epoch_us; /* of its newest record in `from` */
    uint64_t resumed_us;         /* the time of its newest record in `to`; 0: it has none */
    uint64_t erased;             /* decisions on events that it may have written in between */
};

static int find_newest(esdb *db, struct esdb_text stream, struct es_event_trace *out, struct esdb_error *err) {
    int64_t last;
    int rc = es_stream_version_before(db, stream, UINT64_MAX, &last, err);
    *out = (struct es_event_trace){0};
    return rc == 0 && last >= 0 ? es_stream_trace(db, stream, (uint64_t)last, out, err) : rc;
}

static int add_if_ahead(const struct taking *t, struct esdb_text stream, struct es_buffer *imports) {
    const struct esdb_text name = fmt_name_after(stream, FMT_IMPORT_PREFIX);
    struct es_event_trace there, here;
    if (memmem(name.at, name.len, ":$", 2)) /* a table that belongs to an import */
        return 0;
    int rc = find_newest(t->from, stream, &there, t->err);
    if (rc == 0)
        rc = find_newest(t->to, stream, &here, t->err);
    if (rc != 0 || there.checksum == here.checksum)
        return rc;
    const bool is_own = here.epoch_us > there.epoch_us; /* the restore has recorded that the progress is lost */
    const struct import import = {name, there.position, there.epoch_us, is_own ? 0 : here.epoch_us, 0};
    return es_buffer_add(imports, &import, sizeof import) < 0 ? es_fail(t->err, -ENOMEM, "imports") : 0;
}

/* Records do not say which events an import wrote. But these share their frames with records, which the frame's flag still shows
 * after compaction. Without a trace, the time must do. */
static int count_erasure(struct taking *t, struct esdb_text stream, const struct es_erased_event *x,
                         struct es_buffer *imports) {
    struct es_event_trace trace;
    struct es_frame_at at = {.frame.flags = FMT_FRAME_WHOLE};
    bool is_recorded;
    int rc = es_version_is_gone(t->to, stream, x->version, &is_recorded, t->err);
    if (rc < 0 || is_recorded)
        return rc;
    if (es_stream_trace(t->from, stream, x->version, &trace, NULL) == 0)
        rc = es_frame_at(t->from, trace.position, &at, t->err);
    else
        trace = (struct es_event_trace){.epoch_us = x->epoch_us};
    for (ES_EACH(import, i, *imports))
        i->erased += at.frame.flags & FMT_FRAME_WHOLE && trace.position < i->position &&
                     trace.epoch_us <= i->epoch_us && (trace.epoch_us == 0 || trace.epoch_us >= i->resumed_us);
    return rc;
}

/* Lists the hashes of the streams that are closed in `to`, in ascending order. */
static int list_closed(const struct taking *t, struct es_buffer *hashes) {
    struct es_tombstones *now = NULL;
    uint64_t hash;
    const int rc = es_tombstones_open(t->to, UINT64_MAX, &now, t->err);
    for (size_t i = 0; rc == 0 && i < now->slots; i++)
        if (now->slot[i].name_len && now->slot[i].first_version == UINT64_MAX &&
            es_subject_hash(es_tombstones_name(now, &now->slot[i]), &hash))
            es_buffer_add(hashes, &hash, sizeof hash);
    es_tombstones_close(now);
    if (hashes->len > 0)
        qsort(hashes->at, hashes->len / sizeof hash, sizeof hash, es_by_number);
    return hashes->failed ? es_fail(t->err, -ENOMEM, "imports") : rc;
}

/* A stream that is closed in `to` accepts no events. Of one that is not, nothing shows who wrote it. */
static void count_closing(struct esdb_text stream, const struct es_buffer *closed, struct es_buffer *imports) {
    uint64_t hash;
    if (!es_subject_hash(stream, &hash))
        return;
    if (closed->len > 0 && bsearch(&hash, closed->at, closed->len / sizeof hash, sizeof hash, es_by_number))
        return;
    for (ES_EACH(import, i, *imports))
        i->erased++;
}

static int count_erasures(struct taking *t, struct es_buffer *imports) {
    struct es_buffer closed = {0};
    struct esdb_event e;
    esdb_cursor *c = NULL;
    int rc = list_closed(t, &closed);
    if (rc == 0)
        rc = es_open_erasures(t->from, 0, &c, t->err);
    while (rc == 0 && (rc = esdb_cursor_next(c, &e, t->err)) == 0) {
        const struct esdb_text stream = fmt_name_after(e.stream_id, FMT_META_PREFIX);
        struct es_erased_event x;
        if (es_erased_event_read(&e, &x))
            rc = count_erasure(t, stream, &x, imports);
        else if (fmt_text_is(e.event_type, fmt_tombstone_type(FMT_TOMBSTONE_CLOSED)))
            count_closing(stream, &closed, imports);
    }
    esdb_cursor_close(c);
    es_buffer_release(&closed);
    return rc == ESDB_END ? 0 : rc;
}

int es_erasures_warn_of_imports(esdb *from, esdb *to, struct esdb_error *err) {
    struct taking t = {.from = from, .to = to, .err = err};
    struct es_buffer imports = {0};
    struct esdb_text *names = NULL;
    size_t count = 0;
    int rc = es_readable_stream_names(from, FMT_TEXT(FMT_IMPORT_PREFIX), &names, &count, err);
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = add_if_ahead(&t, names[i], &imports);
    if (rc == 0 && imports.len > 0)
        rc = count_erasures(&t, &imports);
    for (ES_EACH(import, i, imports))
        if (rc == 0 && i->erased > 0)
            es_warn(ES_WARN_INCOMPLETE_ERASURE,
                    "the import %.*s continues from an earlier point, and may bring back events that were "
                    "erased; repeat those erasures after it has run",
                    (int)i->name.len, i->name.at);
    es_buffer_release(&imports);
    free(names);
    return rc;
}
