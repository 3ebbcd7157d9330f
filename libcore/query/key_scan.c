#include "libcore/query/key_scan.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/files/first_segment.h"
#include "libcore/index/sealed_index.h"
#include "libcore/log/tail_scan.h"

/* ---- which segments ---- */

/* Keeps only segments that may contain positions of the range. */
static void choose_segments(struct es_key_scan *s) {
    const size_t first = es_first_segment(s->db, s->names, s->count, s->from_position);
    if (first > 0) {
        s->count -= first;
        memmove(s->names, s->names + first, (s->count + 1) * sizeof *s->names);
    }
    s->lacks_beginning = first == 0 && s->count > 0 && s->names[0] > 1;
    if (s->to_position < s->visible.end_position)
        s->count = es_segments_until(s->db, s->names, s->count, s->to_position);
}

int es_key_scan_init(struct es_key_scan *s, esdb *db, uint64_t *hashes, size_t count, bool reverse,
                     uint64_t from_position, uint64_t to_position, const struct es_horizon *visible,
                     struct esdb_error *err) {
    *s = (struct es_key_scan){.db = db,
                              .hashes = hashes,
                              .hash_count = count,
                              .reverse = reverse,
                              .from_position = from_position,
                              .to_position = to_position,
                              .visible = *visible};
    int rc = es_segment_list_until(db, visible->segment, &s->names, &s->count, err);
    if (rc == 0)
        choose_segments(s);
    return rc;
}

void es_key_scan_release(struct es_key_scan *s) {
    free(s->hashes);
    free(s->names);
    es_buffer_release(&s->ordinals);
    es_window_release(&s->window);
    *s = (struct es_key_scan){0};
}

/* ---- one segment ---- */

static uint32_t *ordinals(const struct es_key_scan *s) {
    return (uint32_t *)(void *)s->ordinals.at;
}

static int compare(const void *a, const void *b) {
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return x < y ? -1 : x > y;
}

/* Events with several of the keys, or duplicates of one, count once. */
static void order(struct es_buffer *found, bool is_sorted) {
    size_t count = found->len / sizeof(uint32_t), kept = 0;
    uint32_t *at = (uint32_t *)(void *)found->at;
    if (!is_sorted && count > 1)
        qsort(at, count, sizeof *at, compare);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || at[i] != at[kept - 1])
            at[kept++] = at[i];
    found->len = kept * sizeof *at;
}

int es_keys_find(struct es_view *v, const uint64_t *hashes, size_t count, uint64_t most, struct es_buffer *found,
                 struct esdb_error *err) {
    struct es_buffer one = {0};
    int rc = 0;
    found->len = 0;
    if (count == 1)
        rc = es_view_few_keys(v, hashes[0], most, found, err);
    for (size_t i = 0; rc == 0 && count > 1 && i < count; i++) {
        rc = es_view_few_keys(v, hashes[i], most - found->len / sizeof(uint32_t), &one, err);
        if (rc == 0 && es_buffer_add(found, one.at, one.len) < 0)
            rc = es_fail(err, -ENOMEM, "%s", v->db->path);
    }
    es_buffer_release(&one);
    order(found, count == 1);
    return rc;
}

/* Returns ESDB_ECORRUPT once for a segment whose index lacks damaged parts. */
static int open_segment(struct es_key_scan *s, struct esdb_error *err) {
    assert(!s->open && s->seen < s->count);
    const uint64_t *name = &s->names[s->reverse ? s->count - 1 - s->seen : s->seen];
    bool active = *name == s->visible.segment, was_open = es_segment_is_open(s->db, *name);
    int rc = es_view_listed(s->db, &s->visible, name, &s->view, err);
    s->opened = rc == 0 && !was_open && !active;
    if (rc == 0)
        rc = es_keys_find(&s->view, s->hashes, s->hash_count, UINT64_MAX, &s->ordinals, err);
    if (rc == 0 && !s->view.live && !s->told_segment && es_segment_is_whole(s->db, s->view.seg, err) < 0) {
        s->told_segment = true; /* reopen it */
        return ESDB_ECORRUPT;
    }
    if (rc == 0)
        es_leaps_thin_out(s->leaps, &s->view, &s->visible, &s->ordinals);
    s->seen++;
    s->segments++;
    if (rc == 0 && s->view.seg->header.rewritten_us != 0)
        s->rewritten++;
    s->told_segment = false;
    s->open = rc == 0;
    s->next = 0;
    return rc;
}

int es_key_scan_next(struct es_key_scan *s, struct fmt_event *out, uint64_t *position, struct esdb_error *err) {
    for (;;) {
        size_t count = s->ordinals.len / sizeof(uint32_t);
        if (s->open && s->next < count) {
            uint32_t ordinal = ordinals(s)[s->reverse ? count - 1 - s->next : s->next];
            s->next++;
            *position = s->view.seg->header.first_position + ordinal;
            if (*position >= s->from_position && *position <= s->to_position)
                return es_view_read(&s->view, ordinal, &s->window, out, err);
            continue;
        }
        if (s->open)
            es_segment_leave(s->db, s->view.seg, s->opened);
        s->open = false;
        if (s->lacks_beginning && (!s->reverse || s->seen == s->count)) {
            s->lacks_beginning = false;
            return es_fail_unconnected(s->db, s->names[0], 0, err);
        }
        if (s->seen < s->count) {
            int rc = open_segment(s, err);
            if (rc < 0)
                return rc;
            continue;
        }
        if (s->told_end || !s->reverse) /* forwards, the following scan reports it */
            return ESDB_END;
        s->told_end = true;
        int rc = es_horizon_is_whole(s->db, &s->visible, err);
        if (rc < 0)
            return rc;
    }
}
