/* bookmark.c: makes and checks bookmarks. Their history is
 *
 *   STORE_ID:INCARNATION:FRAME:CHECKSUM     hexadecimal digits
 *
 * FRAME is the index of the frame that contains the event before the position. CHECKSUM is its checksum, which covers
 * the whole log up to there. Both are 0 at position 0. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/digits.h"
#include "format/text/hex.h"
#include "format/text/json_path.h"
#include "libcore/base/number.h"
#include "libcore/files/segment.h"
#include "libcore/index/bookmark.h"
#include "libcore/index/bookmark_time.h"
#include "libcore/index/history.h"
#include "libcore/index/segment_view.h"
#include "libcore/log/read_horizon.h"
#include "libcore/log/tail_scan.h"
#include "libcore/observe/spans.h"

/* Finds the newest segment that begins at or before the position. */
static int find_segment(esdb *db, uint64_t position, struct es_segment **out, struct esdb_error *err) {
    uint64_t *names;
    size_t count;
    int rc = es_segment_list(db, &names, &count, err);
    if (rc < 0)
        return rc;
    size_t low = 0, high = count; /* segments before low begin at or before it, those from high on do not */
    *out = NULL;
    while (rc == 0 && low < high) {
        size_t middle = low + (high - low) / 2;
        struct es_segment *s;
        rc = es_segment_open(db, names[middle], &s, err);
        if (rc == 0 && s->header.first_position <= position) {
            *out = s;
            low = middle + 1;
        } else
            high = middle;
    }
    free(names);
    return rc == 0 && !*out ? es_fail_at(err, ESDB_ECORRUPT, "log", 0, "%s/log: the beginning is missing", db->path)
                            : rc;
}

/* A reader of many events has mapped their segment. */
static ssize_t read_bytes(esdb *db, struct es_segment *seg, unsigned char *out, size_t len, uint64_t offset) {
    if (!seg->map || seg->is_compressed || offset > seg->size || len > seg->size - offset)
        return es_segment_read(db, seg, out, len, offset);
    memcpy(out, seg->map + offset, len);
    return (ssize_t)len;
}

/* Reads the frame, or the hole, at the offset. ESDB_END: the position is after it. */
static int read_frame(esdb *db, struct es_segment *seg, uint64_t offset, uint64_t position, struct es_frame_at *out) {
    unsigned char bytes[FMT_FRAME_HEADER_SIZE + FMT_HOLE_SIZE];
    ssize_t n = read_bytes(db, seg, bytes, sizeof bytes, offset);
    if (n < 0)
        return (int)n;
    if (fmt_frame_decode(bytes, (size_t)n, &out->frame))
        return ESDB_ECORRUPT;
    const struct fmt_frame *f = &out->frame;
    uint64_t end = f->first_position + f->count;
    out->last_index = f->index;
    out->checksum = f->checksum;
    if (fmt_frame_is_hole(f) && (size_t)n == sizeof bytes) {
        struct fmt_hole hole;
        fmt_hole_decode(bytes + f->header_len, &hole);
        out->last_index = hole.last_index;
        out->checksum = hole.carried_checksum;
        end = hole.end_position;
    }
    out->end_position = end;
    return position >= end ? ESDB_END : 0;
}

/* Opens the view of a segment. ESDB_END: the position is not in it. */
static int open_around(esdb *db, const struct es_horizon *v, uint64_t segment, uint64_t position, struct es_view *out) {
    struct es_segment *seg;
    if (segment == 0 || segment > v->segment || es_segment_open(db, segment, &seg, NULL) < 0 ||
        position < seg->header.first_position || es_view_visible(db, v, segment, out, NULL) < 0)
        return ESDB_END;
    return position - seg->header.first_position < out->events ? 0 : ESDB_END;
}

/* Listing the segments takes longer than all the rest, so the likely ones are tried first. */
static int open_view(esdb *db, const struct es_horizon *v, uint64_t position, uint64_t likely, struct es_view *out,
                     struct esdb_error *err) {
    struct es_segment *seg;
    if (open_around(db, v, v->segment, position, out) == 0 || open_around(db, v, likely, position, out) == 0)
        return 0;
    int rc = find_segment(db, position, &seg, err);
    return rc < 0 ? rc : es_view_visible(db, v, seg->name, out, err);
}

static int find_frame(struct es_view *view, uint64_t position, struct es_frame_at *out, struct esdb_error *err) {
    uint64_t offset = 0;
    int rc = es_view_frame(view, (uint32_t)(position - view->seg->header.first_position), &offset, err);
    if (rc == ESDB_ENOTFOUND) /* removed: find the hole by a walk from the beginning */
        offset = view->seg->header.header_len;
    else if (rc < 0)
        return rc;
    out->segment = view->seg->name;
    while ((rc = read_frame(view->db, view->seg, offset, position, out)) == ESDB_END)
        offset += out->frame.frame_len;
    return rc;
}

/* Opening the view has checked the size of the file. This saves the next bookmark from doing so again. */
static void note_size(const struct es_horizon *v, struct es_segment *seg) {
    if (seg->name == v->segment && seg->size >= v->end_offset && seg->covered_position < v->end_position)
        es_segment_covers(seg, v->end_offset, v->end_position);
}

static int frame_within(esdb *db, const struct es_horizon *v, uint64_t position, struct es_frame_at *at,
                        struct esdb_error *err) {
    struct es_frame_at found;
    struct es_view view;
    int rc = open_view(db, v, position, at->segment, &view, err);
    if (rc == 0)
        rc = find_frame(&view, position, &found, err);
    if (rc < 0)
        return es_fail(err, rc, "%s: looking for the frame of position %" PRIu64, db->path, position);
    if (!db->copies_up)
        note_size(v, view.seg);
    *at = found;
    return 0;
}

int es_frame_near(esdb *db, uint64_t position, struct es_frame_at *at, struct esdb_error *err) {
    struct es_horizon v;
    if (position >= at->frame.first_position && position < at->end_position)
        return 0;
    int rc = es_horizon_reaching(db, position + 1, &v, err);
    return rc < 0 ? rc : frame_within(db, &v, position, at, err);
}

int es_frame_at(esdb *db, uint64_t position, struct es_frame_at *out, struct esdb_error *err) {
    *out = (struct es_frame_at){0};
    return es_frame_near(db, position, out, err);
}

/* ---- making ---- */

/* Server-sent events have a bookmark each, so this does without printf. */
static char *put_hex(char *at, uint64_t n, int digits) {
    while (digits < 16 && n >> 4 * digits != 0)
        digits++;
    while (digits-- > 0)
        *at++ = "0123456789abcdef"[n >> 4 * digits & 15];
    return at;
}

void es_history_print(const esdb *db, const struct es_frame_at *at, char out[ESDB_HISTORY_SIZE]) {
    fmt_hex_print(db->settings.user.store_id, 16, out);
    out += 32;
    *out++ = ':';
    out = put_hex(out, db->settings.incarnation, 1);
    *out++ = ':';
    out = put_hex(out, at->last_index, 1);
    *out++ = ':';
    *put_hex(out, at->checksum, 16) = '\0';
}

int esdb_history(esdb *db, uint64_t position, char out[ESDB_HISTORY_SIZE], struct esdb_error *err) {
    struct es_frame_at at = {0};
    int rc = position > 0 ? es_frame_at(db, position - 1, &at, err) : 0;
    if (rc == 0)
        es_history_print(db, &at, out);
    return rc;
}

int esdb_bookmark_make(esdb *db, uint64_t position, struct esdb_bookmark *out, struct esdb_error *err) {
    struct es_frame_at at = {0};
    struct es_horizon v;
    int rc = es_horizon_reaching(db, position, &v, err);
    if (rc < 0)
        return rc;
    if (position > v.end_position) /* a frame that is there already may never be committed */
        return es_fail(err, ESDB_ENOTFOUND, "%s: position %" PRIu64 " is after the end", db->path, position);
    rc = position > 0 ? frame_within(db, &v, position - 1, &at, err) : 0;
    if (rc < 0)
        return rc;
    *out = (struct esdb_bookmark){.position = position};
    es_history_print(db, &at, out->history);
    return 0;
}

int esdb_fork_of(esdb *db, uint64_t position, uint64_t *out, struct esdb_error *err) {
    struct es_frame_at at = {.frame = {.incarnation = 0}};
    bool forked = db->settings.restored && position >= db->settings.restored_position;
    int rc = forked ? es_frame_at(db, position, &at, err) : 0;
    if (rc == 0)
        *out = at.frame.incarnation;
    return rc;
}

/* ---- checking ---- */

struct history {
    unsigned char store_id[16];
    uint64_t incarnation, index, checksum;
};

/* Takes a colon and 1 to 16 digits. Every follower over HTTP resumes at a bookmark after each append: so no scanf. */
static bool take_field(const char **text, uint64_t *out) {
    int count = 0;
    if (*(*text)++ != ':')
        return false;
    for (*out = 0; count < 16 && fmt_hex_digit(**text) >= 0; count++)
        *out = *out << 4 | (uint64_t)fmt_hex_digit(*(*text)++);
    return count > 0;
}

static bool parse(const char *text, struct history *h) {
    if (!fmt_hex_parse(text, sizeof h->store_id, h->store_id))
        return false;
    text += 2 * sizeof h->store_id;
    return take_field(&text, &h->incarnation) && take_field(&text, &h->index) && take_field(&text, &h->checksum) &&
           *text == '\0';
}

static int other(const esdb *db, uint64_t position, const char *why, struct esdb_error *err) {
    return es_fail(err, ESDB_EHISTORY, "%s: position %" PRIu64 " is of another history of the store: %s", db->path,
                   position, why);
}

int es_frame_by_index(esdb *db, uint64_t index, struct es_frame_at *out, struct esdb_error *err) {
    struct es_segment *seg;
    int rc = es_segment_of_frame(db, index, &seg, err);
    if (rc == 0)
        rc = es_segment_map(db, seg, err);
    if (rc < 0)
        return rc;
    const struct fmt_mark m = es_mark_after(seg, index);
    *out = (struct es_frame_at){
        .last_index = m.index, .checksum = m.checksum, .end_position = m.end_position, .segment = seg->name};
    if (m.frame_offset != 0)
        es_segment_frame(db, seg, m.frame_offset, &out->frame);
    return 0;
}

static int check_history(esdb *db, uint64_t position, const char *history, uint64_t last_epoch_us,
                         struct esdb_error *err) {
    struct history h = {{0}, 0, 0, 0};
    struct es_frame_at at = {0};
    struct es_horizon v;
    if (history && !parse(history, &h))
        return es_fail(err, ESDB_EUSAGE, "'%s' is not a history identifier", history);
    if (history && memcmp(h.store_id, db->settings.user.store_id, sizeof h.store_id) != 0)
        return es_fail(err, ESDB_EHISTORY, "%s: position %" PRIu64 " is of another store", db->path, position);
    bool same = h.incarnation == db->settings.incarnation;
    int rc = position > 0 ? es_horizon_reaching(db, position, &v, err) : 0;
    if (rc < 0 || position == 0)
        return rc;
    if (position > v.end_position && db->settings.replicated && (same || !history))
        return 0; /* this node lags behind the one that reported the position */
    if (position > v.end_position)
        return other(db, position, "the store ends before it; it may have been restored from an older copy", err);
    if (!history)
        return 0;
    rc = frame_within(db, &v, position - 1, &at, err);
    /* A bookmark within a hole names the end of the hole, which may be further on where more was merged. */
    if (rc == 0 && fmt_frame_is_hole(&at.frame) && h.index > at.last_index && h.index <= v.index)
        rc = es_frame_by_index(db, h.index, &at, err);
    if (rc < 0)
        return rc;
    /* What cannot be told passes, because every scavenge would otherwise alarm the readers that it has overtaken. */
    const struct es_history_point point = {h.incarnation, h.index, position, h.checksum, 0, last_epoch_us};
    if (es_history_compare(db, &point, &at) != ES_HISTORY_OTHER)
        return 0;
    return other(db, position, "the events before it differ; the store may have been restored from an older copy", err);
}

int esdb_history_check(esdb *db, uint64_t position, const char *history, struct esdb_error *err) {
    return check_history(db, position, history, ES_TIME_UNKNOWN, err);
}

/* A read that is refused here has no cursor yet, whose span would fail. */
int es_bookmark_check_with_time(esdb *db, const struct esdb_bookmark *b, uint64_t last_epoch_us,
                                struct esdb_error *err) {
    int rc = check_history(db, b->position, b->history[0] ? b->history : NULL, last_epoch_us, err);
    if (rc < 0)
        esdb_telemetry_note(&(struct esdb_span){.op = "bookmark", .store = db->path},
                            ESDB_FIELDS(ES_COUNT("position", b->position), ES_WORD("reason", esdb_strerror(rc))));
    return rc;
}

int esdb_bookmark_check(esdb *db, const struct esdb_bookmark *b, struct esdb_error *err) {
    return es_bookmark_check_with_time(db, b, ES_TIME_UNKNOWN, err);
}

uint64_t es_bookmark_time(esdb *db, const struct esdb_bookmark *b) {
    struct history h;
    struct es_frame_at at;
    const bool has_frame = b->position > 0 && b->history[0] && parse(b->history, &h) &&
                           es_frame_at(db, b->position - 1, &at, NULL) == 0 && at.last_index == h.index;
    return has_frame ? at.frame.last_epoch_us : ES_TIME_UNKNOWN;
}

uint64_t es_bookmark_checked(const esdb *db, const struct esdb_bookmark *b) {
    struct history h;
    if (!parse(b->history, &h) || h.incarnation == db->settings.incarnation)
        return b->checked;
    uint64_t shared = db->settings.restored ? db->settings.restored_position : 0;
    return b->checked < shared ? b->checked : shared;
}

/* ---- as text ---- */

size_t esdb_bookmark_print(const struct esdb_bookmark *b, char out[ESDB_BOOKMARK_SIZE]) {
    char *at = es_number_print(out, b->position);
    if (b->checked > b->position) { /* a removal is recorded after its events, so a lower one says nothing */
        *at++ = '~';
        at = es_number_print(at, b->checked);
    }
    if (b->history[0])
        *at++ = ':';
    size_t len = strlen(b->history);
    memcpy(at, b->history, len + 1);
    return (size_t)(at - out) + len;
}

static bool parse_bookmark(struct esdb_text text, struct esdb_bookmark *b) {
    struct history h;
    if (!fmt_digits_take(&text, &b->position) || b->position > INT64_MAX)
        return false;
    if (fmt_text_skip(&text, "~") && (!fmt_digits_take(&text, &b->checked) || b->checked > INT64_MAX))
        return false;
    if (!fmt_text_skip(&text, ":"))
        return text.len == 0;
    if (text.len >= sizeof b->history)
        return false;
    memcpy(b->history, text.at, text.len);
    return parse(b->history, &h);
}

int esdb_bookmark_parse(struct esdb_text text, struct esdb_bookmark *out, struct esdb_error *err) {
    struct esdb_bookmark b = {0};
    char word[ESDB_BOOKMARK_SIZE];
    int len = text.len < sizeof word ? (int)text.len : (int)sizeof word - 1;
    snprintf(word, sizeof word, "%.*s", len, text.at ? text.at : "");
    if (strlen(word) != text.len || !parse_bookmark(text, &b))
        return es_fail(err, ESDB_EUSAGE, "'%s' is not a bookmark", word);
    *out = b;
    return 0;
}

bool es_history_from_json(struct esdb_text json, struct esdb_bookmark *b) {
    size_t len = json.len > 0 && json.at[0] == '"' ? fmt_json_decode(json, b->history, sizeof b->history - 1) : 0;
    if (len == 0 || len >= sizeof b->history)
        return false;
    b->history[len] = '\0';
    return b->history[0] != '\0';
}
