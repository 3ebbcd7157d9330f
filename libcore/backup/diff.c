/* esdb_diff: compares two logs. Segments with the same name are compared first: as long as they are the same file or
 * contain the same bytes, their events are equal. From the first difference on, events are compared by position. An
 * event that compaction has removed on one side is not a difference if the other side hides it, too. */
#include "libcore/backup/diff.h"

#include <stdlib.h>
#include <string.h>

#include "format/snapshot_record.h"
#include "format/system_streams.h"
#include "libcore/backup/backup_files.h"
#include "libcore/index/tombstones.h"
#include "libcore/log/read_horizon.h"
#include "libcore/query/copies.h"
#include "libcore/query/removals.h"
#include "libcore/query/scan.h"
#include "libcore/retention/compact_system_streams.h"
#include "libcore/stream/delete.h"

#define PROGRESS_EVENTS 65536u
#define COMPARED_BYTES (1u << 20)

struct diff {
    esdb *db[2];
    struct es_horizon visible[2];
    struct es_tombstones *tombstones[2]; /* owned */
    struct es_copies copies[2];
    uint64_t end[2]; /* of what is compared */
    const struct es_diff_options *o;
    struct es_diff_result r;
    uint64_t position; /* all events before it are equal */
    struct esdb_error *err;
};

/* One log, at its next event. */
struct side {
    struct es_scan scan;
    struct fmt_event event;
    uint64_t position; /* UINT64_MAX: none */
};

/* ---- segments ---- */

/* Returns whether two segments contain the same bytes after their headers, which include the time of compaction. */
static bool same_frames(struct es_segment *a, struct es_segment *b) {
    uint64_t step, at = a->header.header_len;
    if (a->size != b->size || at != b->header.header_len || a->header.prev_checksum != b->header.prev_checksum ||
        a->header.first_position != b->header.first_position)
        return false;
    for (; at < a->size; at += step) {
        step = a->size - at < COMPARED_BYTES ? a->size - at : COMPARED_BYTES;
        es_segment_need(a, at, step);
        es_segment_need(b, at, step);
        if (memcmp(a->map + at, b->map + at, (size_t)step) != 0)
            return false;
    }
    return true;
}

/* Closes the segments that it opens: their mappings would add up to the size of both stores. */
static int same_segment(struct diff *d, uint64_t name, bool *same) {
    struct es_segment *s[2];
    bool was_open[2] = {es_segment_is_open(d->db[0], name), es_segment_is_open(d->db[1], name)};
    int rc = 0;
    for (int i = 0; rc == 0 && i < 2; i++)
        rc = es_segment_get_current(d->db[i], name, &s[i], d->err);
    *same = rc == 0 && ((s[0]->device == s[1]->device && s[0]->inode == s[1]->inode) || same_frames(s[0], s[1]));
    for (int i = 0; i < 2; i++)
        if (!was_open[i])
            es_segment_close(d->db[i], name);
    return rc;
}

/* Skips the closed segments that are equal in both logs. */
static int compare_segments(struct diff *d) {
    uint64_t *names[2] = {NULL, NULL};
    size_t count[2] = {0, 0};
    int rc = es_segment_list(d->db[0], &names[0], &count[0], d->err);
    if (rc == 0)
        rc = es_segment_list(d->db[1], &names[1], &count[1], d->err);
    bool same = true;
    for (size_t i = 0; rc == 0 && same && i + 1 < count[0] && i + 1 < count[1]; i++) {
        uint64_t name = names[0][i], next = names[0][i + 1];
        struct es_log_end end[2] = {0};
        if (name != names[1][i] || next != names[1][i + 1] || next > d->visible[0].segment ||
            next > d->visible[1].segment)
            break;
        rc = same_segment(d, name, &same);
        for (int k = 0; rc == 0 && same && k < 2; k++)
            rc = es_log_end_before(d->db[k], next, &end[k], d->err);
        if (rc < 0 || !same || end[0].position != end[1].position || end[0].position > d->end[0] ||
            end[1].position > d->end[1])
            break;
        d->r.all.same_segments++;
        d->position = end[0].position;
    }
    free(names[0]);
    free(names[1]);
    return rc;
}

/* ---- events ---- */

/* Returns NULL, or the name of the first field that differs. */
static const char *compare_events(const struct fmt_event *a, const struct fmt_event *b) {
    const unsigned flags = a->flags ^ b->flags;
    const struct {
        const char *name;
        bool is_equal;
    } fields[] = {
        {"stream_id", fmt_text_equal(a->stream_id, b->stream_id)},
        {"version", a->version == b->version},
        {"event_id", fmt_text_equal(a->event_id, b->event_id)},
        {"event_type", fmt_text_equal(a->event_type, b->event_type)},
        {"epoch_us", a->epoch_us == b->epoch_us},
        {"data", !(flags & ~(unsigned)FMT_EVENT_HAS_METADATA) && fmt_text_equal(a->data, b->data)},
        {"metadata", !flags && fmt_text_equal(a->metadata, b->metadata)},
        {"data_content_type", fmt_text_equal(a->data_content_type, b->data_content_type)},
        {"metadata_content_type", fmt_text_equal(a->metadata_content_type, b->metadata_content_type)},
    };
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        if (!fields[i].is_equal)
            return fields[i].name;
    return NULL;
}

static int step(struct diff *d, int i, struct side *s) {
    int rc = s->position == UINT64_MAX ? ESDB_END : es_scan_next(&s->scan, &s->event, &s->position, d->err);
    if (rc == ESDB_END || (rc == 0 && s->position >= d->end[i])) {
        s->position = UINT64_MAX;
        rc = 0;
    }
    return rc;
}

/* Returns whether both sides hide the event, so that it does not matter if one has removed it. */
static bool is_hidden(const struct diff *d, const struct fmt_event *e) {
    return es_tombstones_hides(d->tombstones[0], e->stream_id, e->version) &&
           es_tombstones_hides(d->tombstones[1], e->stream_id, e->version);
}

/* es_copy_is_stale() only knows the snapshots that its store still has. */
static bool is_snapshot_of_erased(const struct es_tombstones *t, const struct fmt_event *e) {
    struct fmt_snapshot snapshot;
    size_t count;
    if (!fmt_name_has_prefix(e->stream_id, FMT_SNAPSHOT_PREFIX) || !fmt_snapshot_decode(e, &snapshot))
        return false;
    const struct es_version_range *erased =
        es_tombstones_ranges(t, fmt_name_after(e->stream_id, FMT_SNAPSHOT_PREFIX), &count);
    return count > 0 && erased[0].from <= snapshot.version;
}

/* Sets *out if store i has erased the event, or what the event repeats or describes. */
static int has_erased(struct diff *d, int i, const struct fmt_event *e, bool *out) {
    const struct es_tombstones *t = d->tombstones[i];
    *out = es_tombstones_erased(t, e->stream_id, e->version) || es_tombstones_first(t, e->stream_id) == UINT64_MAX ||
           es_is_about_closed(t, true, e->stream_id) || is_snapshot_of_erased(t, e);
    return *out ? 0 : es_copy_is_stale(&d->copies[i], e, out, d->err);
}

/* Returns whether the event is a truncation by retention for which a store with these tombstones may have a summary. */
static bool may_be_summarized(const struct es_tombstones *tombstones, const struct fmt_event *e) {
    struct es_stream_tombstones t;
    struct esdb_event shown;
    struct es_removal r;
    es_event_show(e, 0, &shown);
    if (!es_removal_read(&shown, &r))
        return false;
    es_tombstones_find(tombstones, r.stream, &t);
    return t.meta_version >= ES_SUMMARY_RECORDS && (uint64_t)t.meta_version > e->version + 1;
}

/* Sets *out if store i has truncated the event, or has a later record that compaction keeps instead. */
static int has_scavenged(struct diff *d, int i, const struct fmt_event *e, bool *out) {
    const struct fmt_system_stream *row = fmt_system_stream_of(e->stream_id);
    struct es_stream_tombstones t;
    int64_t last = -1;
    es_tombstones_find(d->tombstones[i], e->stream_id, &t);
    d->db[i]->borrowers++; /* the scan of this side is not a cursor, and must keep its segment */
    int rc = row && row->keeps != FMT_KEEPS_ALL
                 ? esdb_stream_version_at(d->db[i], e->stream_id, UINT64_MAX, &last, d->err)
                 : 0;
    d->db[i]->borrowers--;
    *out = e->version < t.truncated_before || last > (int64_t)e->version ||
           (es_may_replace_truncations(d->db[i]) && may_be_summarized(d->tombstones[i], e));
    return rc;
}

/* Returns whether `emptied` is what compaction leaves of `e`. */
static bool is_left_of(const struct fmt_event *emptied, const struct fmt_event *e) {
    return emptied->flags & FMT_EVENT_ERASED && fmt_text_equal(emptied->stream_id, e->stream_id) &&
           emptied->version == e->version && emptied->epoch_us == e->epoch_us;
}

/* Counts by its cause an event that store i lacks. Sets *is_explained if there is one, and *what if it says more. */
static int count_cause(struct diff *d, int i, const struct side *other, bool *is_explained, const char **what) {
    static const char *const erased[] = {"erased in A", "erased in B"};
    *is_explained = other->position >= d->visible[i].end_position;
    if (*is_explained) {
        d->r.newer[!i]++;
        return 0;
    }
    int rc = has_erased(d, i, &other->event, is_explained);
    if (rc == 0 && *is_explained) {
        d->r.erased[i]++;
        *what = erased[i];
    } else if (rc == 0) {
        rc = has_scavenged(d, i, &other->event, is_explained);
        d->r.scavenged[i] += *is_explained;
    }
    return rc;
}

/* Counts the event at the lower position of the two sides. */
static int count_event(struct diff *d, const struct side s[2]) {
    static const char *const missing[] = {"missing in B", "missing in A"};
    const int first = s[0].position > s[1].position;
    const bool in_both = s[0].position == s[1].position;
    const bool is_removed = !in_both || (s[0].event.flags | s[1].event.flags) & FMT_EVENT_ERASED;
    const char *what = in_both ? compare_events(&s[0].event, &s[1].event) : missing[first];
    struct esdb_diff_result *all = &d->r.all;
    bool is_explained = false;
    int rc = 0;
    if (!what || (is_removed && is_hidden(d, &s[first].event))) {
        all->equal++;
        return 0;
    }
    const int lacking = in_both ? (s[1].event.flags & FMT_EVENT_ERASED) != 0 : !first;
    if (!in_both || is_left_of(&s[lacking].event, &s[!lacking].event))
        rc = count_cause(d, lacking, &s[!lacking], &is_explained, &what);
    ++*(in_both ? &all->different : &all->only[first]);
    if (!all->what) {
        all->first = s[first].position;
        all->what = what;
    }
    if (!is_explained && d->r.unexplained++ == 0) {
        d->r.first_unexplained = s[first].position;
        d->r.what_unexplained = what;
    }
    return rc;
}

static int compare_all_events(struct diff *d) {
    struct side s[2] = {{.position = 0}, {.position = 0}};
    uint64_t total = d->end[0] > d->end[1] ? d->end[0] : d->end[1];
    int rc = 0;
    for (int i = 0; rc == 0 && i < 2; i++) {
        rc = es_scan_init(&s[i].scan, d->db[i], d->position, &d->visible[i], d->err);
        if (rc == 0)
            rc = step(d, i, &s[i]);
    }
    for (uint64_t n = 1; rc == 0 && (s[0].position & s[1].position) != UINT64_MAX; n++) {
        uint64_t a = s[0].position, b = s[1].position;
        rc = count_event(d, s);
        if (rc == 0 && a <= b)
            rc = step(d, 0, &s[0]);
        if (rc == 0 && b <= a)
            rc = step(d, 1, &s[1]);
        if (d->o->progress && n % PROGRESS_EVENTS == 0)
            d->o->progress(d->o->context, a < b ? a : b, total);
    }
    es_scan_release(&s[0].scan);
    es_scan_release(&s[1].scan);
    return rc;
}

int es_diff(esdb *a, esdb *b, const struct es_diff_options *o, struct es_diff_result *out, struct esdb_error *err) {
    struct diff d = {.db = {a, b}, .o = o, .err = err};
    int rc = 0;
    for (int i = 0; rc == 0 && i < 2; i++) {
        rc = es_horizon(d.db[i], &d.visible[i], err);
        if (rc == 0)
            rc = es_horizon_is_whole(d.db[i], &d.visible[i], err);
        uint64_t end = d.r.all.end_position[i] = d.visible[i].end_position; /* events appended later are ignored */
        d.end[i] = o->end_position[i] < end ? o->end_position[i] : end;
    }
    if (rc == 0)
        rc = compare_segments(&d);
    for (int i = 0; rc == 0 && i < 2; i++) {
        rc = es_tombstones_open(d.db[i], UINT64_MAX, &d.tombstones[i], err);
        d.copies[i] = (struct es_copies){.db = d.db[i], .tombstones = d.tombstones[i]};
    }
    d.r.all.equal = d.position; /* positions of removed events count as equal if both sides have removed them */
    if (rc == 0)
        rc = compare_all_events(&d);
    for (int i = 0; i < 2; i++) {
        es_copies_release(&d.copies[i]);
        es_tombstones_close(d.tombstones[i]);
    }
    if (rc < 0)
        return rc;
    d.r.all.same = d.r.all.what == NULL;
    *out = d.r;
    return 0;
}

int esdb_diff(esdb *a, esdb *b, void (*progress)(void *context, uint64_t done, uint64_t total), void *context,
              struct esdb_diff_result *out, struct esdb_error *err) {
    struct es_diff_result r;
    int rc = es_diff(a, b, &(struct es_diff_options){{UINT64_MAX, UINT64_MAX}, progress, context}, &r, err);
    if (rc == 0)
        *out = r.all;
    return rc;
}
