/* esdb_diff: compares two logs. Segments with the same name are compared first: as long as they are the same file or
 * contain the same bytes, their events are equal. From the first difference on, events are compared by position. An
 * event that compaction has removed on one side is not a difference if the other side hides it, too. */
#include <stdlib.h>
#include <string.h>

#include "libcore/backup/backup_files.h"
#include "libcore/index/tombstones.h"
#include "libcore/log/read_horizon.h"
#include "libcore/query/scan.h"

#define PROGRESS_EVENTS 65536u
#define COMPARED_BYTES (1u << 20)

struct diff {
    esdb *db[2];
    struct es_horizon visible[2];
    struct es_tombstones *tombstones[2]; /* owned */
    void (*progress)(void *context, uint64_t done, uint64_t total);
    void *context;
    struct esdb_diff_result r;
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
        if (rc < 0 || !same || end[0].position != end[1].position)
            break;
        d->r.same_segments++;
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
    if (rc == ESDB_END || (rc == 0 && s->position >= d->visible[i].end_position)) { /* ignore events appended since */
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

/* Counts the event at the lower position of the two sides. */
static void count_event(struct diff *d, const struct side s[2]) {
    static const char *const missing[] = {"missing in B", "missing in A"};
    const int first = s[0].position > s[1].position;
    const bool in_both = s[0].position == s[1].position;
    const bool is_removed = !in_both || (s[0].event.flags | s[1].event.flags) & FMT_EVENT_ERASED;
    const char *what = in_both ? compare_events(&s[0].event, &s[1].event) : missing[first];
    if (!what || (is_removed && is_hidden(d, &s[first].event))) {
        d->r.equal++;
        return;
    }
    ++*(in_both ? &d->r.different : &d->r.only[first]);
    if (!d->r.what) {
        d->r.first = s[first].position;
        d->r.what = what;
    }
}

static int compare_all_events(struct diff *d) {
    struct side s[2] = {{.position = 0}, {.position = 0}};
    uint64_t total = d->visible[0].end_position > d->visible[1].end_position ? d->visible[0].end_position
                                                                             : d->visible[1].end_position;
    int rc = 0;
    for (int i = 0; rc == 0 && i < 2; i++) {
        rc = es_scan_init(&s[i].scan, d->db[i], d->position, &d->visible[i], d->err);
        if (rc == 0)
            rc = step(d, i, &s[i]);
    }
    for (uint64_t n = 1; rc == 0 && (s[0].position & s[1].position) != UINT64_MAX; n++) {
        uint64_t a = s[0].position, b = s[1].position;
        count_event(d, s);
        if (a <= b)
            rc = step(d, 0, &s[0]);
        if (rc == 0 && b <= a)
            rc = step(d, 1, &s[1]);
        if (d->progress && n % PROGRESS_EVENTS == 0)
            d->progress(d->context, a < b ? a : b, total);
    }
    es_scan_release(&s[0].scan);
    es_scan_release(&s[1].scan);
    return rc;
}

int esdb_diff(esdb *a, esdb *b, void (*progress)(void *context, uint64_t done, uint64_t total), void *context,
              struct esdb_diff_result *out, struct esdb_error *err) {
    struct diff d = {.db = {a, b}, .progress = progress, .context = context, .err = err};
    int rc = 0;
    for (int i = 0; rc == 0 && i < 2; i++) {
        rc = es_horizon(d.db[i], &d.visible[i], err);
        if (rc == 0)
            rc = es_horizon_is_whole(d.db[i], &d.visible[i], err);
        d.r.end_position[i] = d.visible[i].end_position;
    }
    if (rc == 0)
        rc = compare_segments(&d);
    for (int i = 0; rc == 0 && i < 2; i++)
        rc = es_tombstones_open(d.db[i], UINT64_MAX, &d.tombstones[i], err);
    d.r.equal = d.position; /* positions of removed events count as equal if both sides have removed them */
    if (rc == 0)
        rc = compare_all_events(&d);
    es_tombstones_close(d.tombstones[0]);
    es_tombstones_close(d.tombstones[1]);
    if (rc < 0)
        return rc;
    d.r.same = d.r.what == NULL;
    *out = d.r;
    return 0;
}
