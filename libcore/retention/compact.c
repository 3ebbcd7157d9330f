/* compact.c: frees the space of events that are permanently hidden. Sealed segments that contain such events are
 * rewritten to new files, verified, and renamed over the old ones, while readers and writers continue. FORMAT.md
 * section 10.
 *
 *   removed                         truncated events, all events of permanently deleted streams
 *   reduced                         erased events, and a truncated event that is the newest of its stream, because the
 *                                   next version follows from it: position, stream, version and time remain
 *   a frame without events          becomes part of a hole
 *   a frame with remaining events   becomes a thinned frame
 *
 * Compaction can be interrupted after each step: the new file is written under a temporary name, synced, read back, and
 * renamed over the old one; its index is built; tables built from older indexes are removed; tables are merged. The
 * next compaction finds unfinished work by rewritten_us in the headers and completes it. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/append/flat_combining.h"
#include "libcore/append/roll.h"
#include "libcore/base/os.h"
#include "libcore/base/pressure_level.h"
#include "libcore/base/spans.h"
#include "libcore/index/copy_source.h"
#include "libcore/index/point_read.h"
#include "libcore/index/sealed_index.h"
#include "libcore/index/segment_view.h"
#include "libcore/index/tombstones.h"
#include "libcore/log/compress.h"
#include "libcore/log/file_names.h"
#include "libcore/log/live_handle.h"
#include "libcore/log/lock.h"
#include "libcore/log/quarantine.h"
#include "libcore/retention/compact_frames.h"
#include "libcore/retention/compact_segment.h"
#include "libcore/retention/compact_system_streams.h"
#include "libcore/stream/copies.h"
#include "libcore/stream/subscription.h"

#define ROLL_SIZE_MIN (64u << 10) /* close the active segment for truncated events only from this size on, */
#define ROLL_SHARE 4u             /* and only if at least 1/ROLL_SHARE of its events can go */

/* State of one compaction. */
struct compaction {
    esdb *db;
    struct es_horizon visible;
    struct es_view active;
    struct es_tombstones *life; /* owned */
    uint64_t rolled;            /* the segment that was closed for this compaction, so it must be rewritten; 0: none */
    bool unrolled;              /* the disk was too full to close the active segment */
    enum es_rewrite_form form;
    const struct esdb_codec *codec; /* as in struct es_rewrite */
    bool forgets;                   /* final pass: also remove the $meta: streams of permanently deleted streams */
    struct es_superseded superseded;
    struct es_copies copies;
    struct es_window window;
    struct esdb_compaction *out;
    struct esdb_error problem; /* first error that left a segment unchanged */
};

/* ---- what to remove ---- */

/* Sets *out if the stream has no later event. */
static int is_newest(struct compaction *c, struct esdb_text stream, uint64_t version, bool *out,
                     struct esdb_error *err) {
    uint64_t last = 0;
    int rc = es_stream_version(&c->active, stream, &last, NULL, err);
    *out = rc == ESDB_ENOTFOUND || last <= version;
    return rc == ESDB_ENOTFOUND ? 0 : rc;
}

/* Sets *out if newer events of the same system stream make this one obsolete. */
static int is_superseded(struct compaction *c, struct esdb_text stream, uint64_t version, bool *out,
                         struct esdb_error *err) {
    uint64_t before = 0;
    int rc = 0;
    if (stream.len > 0 && stream.at[0] == '$')
        rc = es_superseded_before(&c->superseded, c->db, stream, c->visible.end_position, &before, err);
    *out = version < before;
    return rc;
}

/* Implements es_frame_compactor.fate. Removes only what cannot become visible again: a deleted stream can be undeleted. */
static int fate(void *context, const struct fmt_event *e) {
    struct compaction *c = context;
    struct es_stream_tombstones life;
    bool newest = false;
    es_tombstones_find(c->life, e->stream_id, &life);
    if (life.closed || es_is_about_closed(c->life, c->forgets, e->stream_id))
        return ES_REMOVE;
    if (e->stream_id.at[0] == '$' && e->version >= life.truncated_before) {
        bool stale = false;
        int failed = is_superseded(c, e->stream_id, e->version, &newest, &c->problem);
        if (failed == 0 && !newest)
            failed = es_copy_is_stale(&c->copies, e, &stale, &c->problem);
        return failed < 0 ? failed : newest ? ES_REMOVE : stale ? ES_BLANK : ES_KEEP;
    }
    if (e->version >= life.truncated_before)
        return es_tombstones_erased(c->life, e->stream_id, e->version) ? ES_BLANK : ES_KEEP;
    int rc = e->version + 1 < life.truncated_before ? 0 : is_newest(c, e->stream_id, e->version, &newest, &c->problem);
    return rc < 0 ? rc : newest ? ES_BLANK : ES_REMOVE;
}

static int is_blank(struct compaction *c, struct es_view *v, const struct es_stream_slot *s, uint64_t version,
                    bool *out, struct esdb_error *err) {
    struct fmt_event e;
    struct es_event_place place;
    uint32_t nth = (uint32_t)(version - s->first_version);
    *out = false;
    if (es_index_posting(&v->seg->index.table, s->first_posting + nth, &place) != 0)
        return 0;
    int rc = es_view_read_at(v, place, &c->window, &e, err);
    *out = rc == 0 && e.flags & FMT_EVENT_ERASED;
    return rc == ESDB_ECORRUPT ? 0 : rc; /* rewriting reports the damage */
}

/* Sets *out if the segment contains erased events that were not removed yet. */
static int erased_change(struct compaction *c, struct es_view *v, struct esdb_text name, const struct es_stream_slot *s,
                         bool *out, struct esdb_error *err) {
    size_t count;
    const struct es_version_range *r = es_tombstones_ranges(c->life, name, &count);
    int rc = 0;
    for (size_t i = 0; rc == 0 && !*out && i < count; i++) {
        uint64_t from = r[i].from > s->first_version ? r[i].from : s->first_version;
        for (; rc == 0 && !*out && from <= r[i].to && from - s->first_version < s->count; from++) {
            bool blank;
            rc = is_blank(c, v, s, from, &blank, err);
            *out = !blank;
        }
    }
    return rc;
}

/* Sets *out if the segment contains copies of erased events. */
static int copies_change(struct compaction *c, struct es_view *v, struct esdb_text name, const struct es_stream_slot *s,
                         bool *out, struct esdb_error *err) {
    int rc = 0;
    if (c->life->count == 0 || !es_copies_are_in(name))
        return 0;
    for (uint32_t nth = 0; rc == 0 && !*out && nth < s->count; nth++) {
        struct fmt_event e;
        struct es_event_place place;
        if (es_index_posting(&v->seg->index.table, s->first_posting + nth, &place) != 0)
            return 0;
        rc = es_view_read_at(v, place, &c->window, &e, err);
        if (rc == 0)
            rc = es_copy_is_stale(&c->copies, &e, out, err);
    }
    return rc == ESDB_ECORRUPT ? 0 : rc; /* rewriting reports the damage */
}

/* Sets *out if compaction would change a segment's events of one stream. */
static int stream_changes(struct compaction *c, struct es_view *v, struct esdb_text name,
                          const struct es_stream_slot *s, bool *out, struct esdb_error *err) {
    struct es_stream_tombstones life;
    bool newest = true, blank;
    es_tombstones_find(c->life, name, &life);
    *out = life.closed || es_is_about_closed(c->life, c->forgets, name);
    int rc = *out ? 0 : is_superseded(c, name, s->first_version, out, err);
    if (rc == 0 && !*out)
        rc = copies_change(c, v, name, s, out, err);
    if (rc < 0 || *out)
        return rc;
    if (s->first_version >= life.truncated_before)
        return erased_change(c, v, name, s, out, err);
    *out = s->count > 1;
    if (*out)
        return 0;
    rc = is_blank(c, v, s, s->first_version, &blank, err);
    if (rc == 0 && blank)
        rc = is_newest(c, name, s->first_version, &newest, err);
    *out = !blank || !newest;
    return rc;
}

/* Sets *out if compaction would change a sealed segment. */
static int segment_changes(struct compaction *c, uint64_t name, bool *out, struct esdb_error *err) {
    struct es_view v;
    struct fmt_table_cursor at;
    int rc = es_view_open(c->db, name, UINT64_MAX, &v, err);
    *out = false;
    if (rc < 0)
        return rc;
    const struct fmt_table *t = &v.seg->index.table;
    const struct fmt_section *s = fmt_table_find(t, FMT_SECTION_STREAMS);
    int step = s && fmt_table_hold(t) == 0 ? fmt_table_seek(&at, t, s, (struct esdb_text){"", 0}) : -1;
    for (; rc == 0 && step == 0 && !*out; step = fmt_table_next(&at)) {
        struct es_stream_slot slot;
        if (es_stream_slot_decode(at.value, &slot) < 0)
            step = -1;
        else
            rc = stream_changes(c, &v, at.key, &slot, out, err);
        if (step < 0)
            break;
    }
    *out |= step < 0; /* damaged index: rewriting reads the segment itself */
    return rc;
}

/* Checks one stream in the active segment: sets *must if an event was erased, adds the truncated ones to *hidden. */
static int active_stream(struct compaction *c, const struct es_tombstones_entry *e, bool *must, uint64_t *hidden,
                         struct esdb_error *err) {
    struct esdb_text name = {(const char *)c->life->names.at + e->name_at, e->name_len};
    struct es_view_stream s;
    struct fmt_event first = {0};
    uint32_t ordinal;
    size_t ranges;
    int rc = es_view_stream(&c->active, name, &s, err);
    if (rc == 0)
        rc = es_view_ordinal(&c->active, &s, 0, &ordinal, err);
    if (rc == 0)
        rc = es_view_event(&c->active, ordinal, &first, err);
    if (rc < 0)
        return rc == ESDB_ENOTFOUND ? 0 : rc;
    if (first.version < e->truncated_before)
        *hidden += e->truncated_before - first.version < s.count ? e->truncated_before - first.version : s.count;
    const struct es_version_range *r = es_tombstones_ranges(c->life, name, &ranges);
    for (size_t k = 0; k < ranges; k++)
        *must |= r[k].to >= first.version; /* the segment has all events of the stream from `first` on */
    return 0;
}

/* Sets *must if the active segment contains copies of erased events. */
static int active_copies(struct compaction *c, bool *must, struct esdb_error *err) {
    static const struct esdb_text all = {"$", 1};
    struct es_buffer names = {0};
    int rc = c->life->count > 0 ? es_view_names(&c->active, all, &names, err) : 0;
    for (size_t at = 0; rc == 0 && !*must && at < names.len; at += 1u + names.at[at]) {
        struct esdb_text name = {(const char *)names.at + at + 1, names.at[at]};
        struct es_view_stream s = {0};
        if (es_copies_are_in(name))
            rc = es_view_stream(&c->active, name, &s, err);
        for (uint64_t nth = 0; rc == 0 && !*must && nth < s.count; nth++) {
            struct fmt_event e;
            uint32_t ordinal;
            rc = es_view_ordinal(&c->active, &s, nth, &ordinal, err);
            if (rc == 0)
                rc = es_view_event(&c->active, ordinal, &e, err);
            if (rc == 0)
                rc = es_copy_is_stale(&c->copies, &e, must, err);
        }
        rc = rc == ESDB_ENOTFOUND ? 0 : rc;
    }
    es_buffer_release(&names);
    return rc;
}

/* Sets *out if the active segment must be closed: always for erased events and permanently deleted streams, but for
 * truncated events only if there are enough of them, because each segment has a cost. */
static int active_changes(struct compaction *c, bool *out, struct esdb_error *err) {
    uint64_t hidden = 0;
    int rc = 0;
    *out = false;
    for (size_t i = 0; rc == 0 && !*out && i < c->life->slots; i++) {
        const struct es_tombstones_entry *e = &c->life->slot[i];
        const char *name = (const char *)c->life->names.at + e->name_at;
        if (e->name_len && e->first_version == UINT64_MAX && *name != '$')
            *out = true; /* at least its $meta: stream exists, which contains its name */
        else if (e->name_len && (e->truncated_before > 0 || e->erased > 0))
            rc = active_stream(c, e, out, &hidden, err);
    }
    if (rc == 0 && !*out)
        rc = active_copies(c, out, err);
    if (rc == 0 && !*out && c->visible.end_offset >= ROLL_SIZE_MIN)
        rc = es_superseded_count(&c->superseded, &c->active, c->visible.end_position, &hidden, err);
    *out |= c->visible.end_offset >= ROLL_SIZE_MIN && hidden > 0 && hidden >= c->active.events / ROLL_SHARE;
    return rc;
}

/* ---- one segment ---- */

static int rewrite(struct compaction *c, uint64_t name, bool nothing_new, struct esdb_error *err) {
    struct es_rewrite r = {.db = c->db,
                           .name = name,
                           .fate = fate,
                           .context = c,
                           .decision_index = c->visible.index,
                           .form = c->form,
                           .codec = c->codec,
                           .nothing_new = nothing_new};
    int rc = es_rewrite_segment(&r, err);
    if (rc < 0 || r.kept)
        return rc;
    es_window_release(&c->window); /* it may contain bytes of the old file */
    c->out->segments++;
    c->out->compressed += r.compressed;
    c->out->decompressed += r.decompressed;
    c->out->events += r.events;
    c->out->bytes_before += r.bytes_before;
    c->out->bytes += r.bytes;
    return 0;
}

/* Sets *out if a segment that keeps all its events must be compressed or decompressed. */
static int form_changes(struct compaction *c, uint64_t name, bool *out, struct esdb_error *err) {
    struct es_segment *seg;
    *out = false;
    if (c->form == ES_AS_IT_WAS || c->forgets)
        return 0;
    int rc = es_segment_open(c->db, name, &seg, err);
    *out = rc == 0 && (seg->is_compressed != (c->form == ES_COMPRESSED) ||
                       (seg->is_compressed && !es_codec_fits(&seg->packed.header, c->codec)));
    return rc;
}

/* Rewrites a segment. If the disk is full, deletes its old index, which becomes useless anyway, and tries again. */
static int rewrite_somehow(struct compaction *c, uint64_t name, bool nothing_new, struct esdb_error *err) {
    struct esdb_error why = {0};
    char index[ES_NAME_SIZE];
    int rc = rewrite(c, name, nothing_new, &why);
    if (rc == -ENOSPC) {
        es_segment_name(name, ES_NAME_INDEX, index);
        es_segment_drop(c->db, name);
        if (es_unlinkat(c->db->log, index) == 0) {
            why = (struct esdb_error){0};
            rc = rewrite(c, name, nothing_new, &why);
        }
    }
    if (rc < 0)
        *err = why;
    return rc;
}

/* ---- indexes and tables ---- */

/* Rebuilds the index of a segment if it is missing or was built before the segment was rewritten. */
static int renew_index(struct compaction *c, uint64_t name, uint64_t *rewritten_us, struct esdb_error *err) {
    struct es_segment *seg;
    struct es_table t = {0};
    char file[ES_NAME_SIZE];
    es_segment_name(name, ES_NAME_INDEX, file);
    int rc = es_segment_open(c->db, name, &seg, err);
    if (rc < 0)
        return rc;
    *rewritten_us = seg->header.rewritten_us;
    bool good = es_table_open(c->db->log, file, &t) == 0 && t.table.header.log_rewritten_us == seg->header.rewritten_us;
    es_table_close(&t);
    if (good)
        return 0;
    rc = es_seal(c->db, name, err);
    if (rc < 0)
        es_unlinkat(c->db->log, file); /* it may name removed events */
    es_segment_drop(c->db, name);      /* also unmaps it */
    return rc;
}

struct tables {
    struct compaction *c;
    const uint64_t *names, *rewritten; /* of the sealed segments */
    size_t count;
    struct es_buffer stale; /* names, ES_TABLE_NAME_MAX bytes each */
};

static int note_stale(void *context, const char *name) {
    struct tables *ts = context;
    struct es_table t = {0};
    uint64_t first, last, newest = 0;
    char copy[ES_TABLE_NAME_MAX] = "";
    if (!es_is_table_file(name) || strlen(name) >= sizeof copy || !es_index_parse(name, &first) ||
        !es_index_parse(name + 17, &last))
        return 0;
    for (size_t i = 0; i < ts->count; i++)
        if (ts->names[i] >= first && ts->names[i] <= last && ts->rewritten[i] > newest)
            newest = ts->rewritten[i];
    bool good = es_table_open(ts->c->db->tables, name, &t) == 0 && t.table.header.log_rewritten_us == newest;
    es_table_close(&t);
    memcpy(copy, name, strlen(name));
    return good ? 0 : es_buffer_add(&ts->stale, copy, sizeof copy);
}

static int renew_derived(struct compaction *c, const uint64_t *names, size_t count, struct esdb_error *err) {
    uint64_t *rewritten = calloc(count + 1, sizeof *rewritten);
    struct tables ts = {.c = c, .names = names, .rewritten = rewritten, .count = count};
    int rc = rewritten ? 0 : es_fail(err, -ENOMEM, "%s", c->db->path);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        rc = renew_index(c, names[i], &rewritten[i], err);
        if (rc == ESDB_ECORRUPT || rc == -ENOSPC) /* already reported; indexes can be built later */
            rc = 0;
    }
    if (rc == 0 && c->db->tables >= 0)
        rc = es_list_dir(c->db->tables, ".", note_stale, &ts);
    for (size_t at = 0; rc == 0 && at < ts.stale.len; at += ES_TABLE_NAME_MAX)
        rc = es_unlinkat(c->db->tables, (const char *)ts.stale.at + at);
    es_buffer_release(&ts.stale);
    free(rewritten);
    if (rc == 0)
        es_directory_tidy(c->db, c->visible.segment);
    return rc < 0 ? es_fail(err, rc, "%s: rebuilding indexes after compaction", c->db->path) : 0;
}

/* ---- all segments ---- */

/* Removes the temporary files of an interrupted compaction, because they may contain what must disappear. */
static int remove_left_over(void *context, const char *name) {
    const struct compaction *c = context;
    uint64_t segment;
    if (strlen(name) == 25 && name[0] == '.' && strcmp(name + 17, ".log.tmp") == 0 &&
        es_index_parse(name + 1, &segment) && segment < c->visible.segment)
        es_remove_abandoned(c->db->log, name);
    else if (es_is_temporary_index(name))
        es_unlinkat(c->db->log, name);
    return 0;
}

/* Reads the current state. Closes the active segment if some of its events must be removed. */
static int look(struct compaction *c, bool may_roll, struct esdb_error *err) {
    bool roll = false;
    int rc = es_horizon(c->db, &c->visible, err);
    if (rc == 0)
        rc = es_view_open(c->db, c->visible.segment, c->visible.end_position, &c->active, err);
    es_tombstones_close(c->life);
    c->life = NULL;
    if (rc == 0)
        rc = es_tombstones_open(c->db, c->visible.end_position, &c->life, err);
    es_copies_release(&c->copies);
    c->copies = (struct es_copies){.db = c->db, .life = c->life};
    if (rc == 0 && c->life->damage.code != 0) /* it is uncertain which events are hidden */
        rc = es_fail(err, c->life->damage.code, "%s", c->life->damage.text);
    if (rc == 0 && may_roll)
        rc = active_changes(c, &roll, err);
    if (rc < 0 || !roll)
        return rc;
    struct esdb_error why = {0};
    rc = es_roll_now(c->db, &why);
    if (rc == -ENOSPC) { /* compacting closed segments may free enough space */
        c->problem = why;
        c->unrolled = true;
        return 0;
    }
    if (rc < 0 && err && err->code == 0)
        *err = why;
    if (rc < 0)
        return rc;
    c->rolled = c->visible.segment;
    es_live_close(c->db);
    es_segment_drop(c->db, c->rolled); /* also unmaps it, since many of its pages were touched */
    return look(c, false, err);
}

/* Lack of space and damage leave one segment unchanged; compaction continues with the others, which may free space. */
static int note_problem(struct compaction *c, int rc, const struct esdb_error *why) {
    if (rc != -ENOSPC && rc != -EDQUOT && rc != ESDB_ECORRUPT)
        return rc;
    if (c->problem.code == 0)
        c->problem = *why;
    return 0;
}

static int each(struct compaction *c, const uint64_t *names, size_t count, struct esdb_error *err) {
    bool *done = calloc(count + 1, sizeof *done), progress = true;
    uint64_t damaged = 0, no_space;
    int rc = done ? 0 : es_fail(err, -ENOMEM, "%s", c->db->path);
    while (rc == 0 && progress) {
        progress = false;
        no_space = 0;
        for (size_t i = 0; rc == 0 && i < count; i++) {
            struct esdb_error why = {0};
            bool changes = false, other_form = false;
            if (done[i])
                continue;
            es_pressure_wait();
            changes = names[i] == c->rolled && !c->forgets;
            if (!changes)
                rc = segment_changes(c, names[i], &changes, &why);
            if (rc == 0 && !changes)
                rc = form_changes(c, names[i], &other_form, &why);
            if (rc == 0 && (changes || other_form))
                rc = rewrite_somehow(c, names[i], !changes, &why);
            if (rc == 0 && (changes || other_form))
                es_segment_drop(c->db, names[i]);
            no_space += rc == -ENOSPC || rc == -EDQUOT;
            damaged += rc == ESDB_ECORRUPT;
            done[i] = rc == 0 || rc == ESDB_ECORRUPT;
            progress |= rc == 0 && (changes || other_form);
            rc = c->forgets ? rc : note_problem(c, rc, &why);
            if (rc < 0 && err && err->code == 0)
                *err = why;
        }
        progress = progress && no_space > 0;
        c->out->left = damaged + no_space;
    }
    free(done);
    return rc;
}

/* Collects the names of permanently deleted streams that were not forgotten yet; they point into life->names. */
static int closed_names(const struct compaction *c, struct es_buffer *out) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < c->life->slots; i++) {
        const struct es_tombstones_entry *e = &c->life->slot[i];
        struct esdb_text name = {(const char *)c->life->names.at + e->name_at, e->name_len};
        if (e->name_len && e->first_version == UINT64_MAX && name.at[0] != '$')
            rc = es_buffer_add(out, &name, sizeof name);
    }
    return rc;
}

/* Once no events of permanently deleted streams are left, removes their names too. The oldest segments come first, so
 * that the event that deleted a stream is removed last. A hash of each name is recorded before, so that it cannot be
 * reused. */
static int forget_closed(struct compaction *c, const uint64_t *names, size_t count, struct esdb_error *err) {
    struct es_buffer closed = {0};
    int rc = c->out->left == 0 ? closed_names(c, &closed) : 0;
    if (rc == 0 && closed.len > 0) {
        rc = es_closed_note(c->db, (const struct esdb_text *)(const void *)closed.at,
                            closed.len / sizeof(struct esdb_text), err);
        c->forgets = true;
        c->out->forgotten = closed.len / sizeof(struct esdb_text);
        if (rc == 0)
            rc = each(c, names, count, err);
    }
    es_buffer_release(&closed);
    return rc < 0 ? es_fail(err, rc, "%s: removing the names of permanently deleted streams", c->db->path) : 0;
}

/* Returns whether the event was erased or belongs to a permanently deleted stream. */
static bool is_gone(void *context, const struct fmt_event *e) {
    const struct es_tombstones *life = context;
    struct esdb_text stream = {e->stream_id.at, e->stream_id.len};
    return es_tombstones_first(life, stream) == UINT64_MAX || es_tombstones_erased(life, stream, e->version) ||
           es_tombstones_hides_copy(life, e);
}

static int compact(struct compaction *c, struct esdb_error *err) {
    uint64_t *names = NULL, quarantined = 0;
    size_t count = 0;
    int rc = look(c, true, err);
    if (rc == 0)
        rc = es_segment_list(c->db, &names, &count, err);
    while (rc == 0 && count > 0 && names[count - 1] >= c->visible.segment)
        count--;
    if (rc == 0)
        es_list_all(c->db->dir, "log", remove_left_over, c);
    if (rc == 0)
        rc = es_combine_clear(c->db, err);
    if (rc == 0 && c->life)
        rc = es_quarantine_erase(c->db, is_gone, c->life, (struct esdb_text){0}, &quarantined, err);
    if (rc == 0)
        rc = each(c, names, count, err);
    if (rc == 0)
        rc = forget_closed(c, names, count, err);
    if (rc == 0)
        rc = renew_derived(c, names, count, err);
    free(names);
    if (rc == 0 && c->out->left > 0) {
        if (err && err->code == 0)
            *err = c->problem;
        rc = c->problem.code;
    }
    return rc;
}

/* Compacts a second time if the active segment could not be closed at first. */
static int compact_twice(struct compaction *c, struct esdb_error *err) {
    int rc = compact(c, err);
    if (rc == 0 && c->unrolled) {
        c->unrolled = false;
        rc = compact(c, err);
    }
    if (rc == 0 && c->unrolled)
        rc = es_fail(err, -ENOSPC, "%s: closing the active segment", c->db->path);
    return rc;
}

static int compact_store(esdb *db, enum es_rewrite_form form, const struct esdb_codec *codec,
                         struct esdb_compaction *out, struct esdb_error *err) {
    struct compaction c = {.db = db, .form = form, .codec = codec, .out = out};
    *out = (struct esdb_compaction){0};
    if (!(db->flags & ESDB_APPEND))
        return es_fail(err, ESDB_EUSAGE, "%s: was not opened for appending", db->path);
    struct esdb_span span = {.op = "compact", .store = db->path};
    esdb_span_start(&span);
    int rc = es_lock_compaction(db, err);
    if (rc < 0)
        return esdb_span_end(&span, rc, NULL);
    es_subs_restate(db);
    db->borrowers++;
    rc = compact_twice(&c, err);
    db->borrowers--;
    es_unlock(db->lock, ES_LOCK_COMPACTION);
    es_tombstones_close(c.life);
    es_superseded_release(&c.superseded);
    es_copies_release(&c.copies);
    es_window_release(&c.window);
    return esdb_span_end(&span, rc, ESDB_FIELDS(ES_COUNT("segments", out->segments), ES_COUNT("events", out->events)));
}

int esdb_compact(esdb *db, struct esdb_compaction *out, struct esdb_error *err) {
    return compact_store(db, ES_AS_IT_WAS, NULL, out, err);
}

int esdb_compress(esdb *db, struct esdb_compaction *out, struct esdb_error *err) {
    return compact_store(db, ES_COMPRESSED, NULL, out, err);
}

int esdb_compress_with(esdb *db, const struct esdb_codec *codec, struct esdb_compaction *out, struct esdb_error *err) {
    int rc = es_codec_check(codec, err);
    *out = (struct esdb_compaction){0};
    return rc < 0 ? rc : compact_store(db, ES_COMPRESSED, codec, out, err);
}

int esdb_decompress(esdb *db, struct esdb_compaction *out, struct esdb_error *err) {
    return compact_store(db, ES_PLAIN, NULL, out, err);
}
