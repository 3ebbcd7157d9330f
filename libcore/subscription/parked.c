#include "libcore/subscription/parked.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"
#include "libcore/base/json_put.h"
#include "libcore/base/number.h"
#include "libcore/observe/spans.h"
#include "libcore/query/copies.h"
#include "libcore/query/one_event.h"
#include "libcore/subscription/subscription.h"

#define CONFLICTS_MAX 1000
#define MARKS_PER_FRAME 4096

static const char *const marks[] = {
    [ESDB_PARKED_RETRY] = "$parked-retry",
    [ESDB_PARKED_DONE] = "$parked-done",
    [ESDB_PARKED_DROPPED] = "$parked-dropped",
};

static struct esdb_text stream_of(struct esdb_text name, char room[FMT_STREAM_NAME_MAX + 1]) {
    int len = snprintf(room, FMT_STREAM_NAME_MAX + 1, FMT_PARKED_PREFIX "%.*s", (int)name.len, name.at);
    return (struct esdb_text){room, (size_t)len};
}

/* Adds an event to a batch that has its conditions, and appends it. Returns as es_sub_write_state. */
static int append_to(esdb *db, esdb_batch *b, struct esdb_text stream, const char *type, struct esdb_text data,
                     struct esdb_error *err) {
    struct esdb_new_event e = {.stream_id = stream, .event_type = {type, strlen(type)}, .data = data, .system = true};
    struct esdb_receipt receipt;
    struct esdb_error why = {0};
    int rc = esdb_batch_add(b, &e, err);
    if (rc < 0)
        return rc;
    rc = esdb_append(db, b, 0, &receipt, &why);
    return rc == ESDB_ECONFLICT ? ES_SUB_OVERTAKEN : es_pass_on(err, rc, &why);
}

/* Appends to `stream` if it has the expected version. */
static int append(esdb *db, struct esdb_text stream, const char *type, struct esdb_text data, int64_t expected,
                  struct esdb_error *err) {
    esdb_batch *b;
    int rc = esdb_batch_open(&b);
    if (rc < 0)
        return es_fail(err, rc, "%s", db->path);
    rc = esdb_batch_expect(b, stream, expected, err);
    if (rc == 0)
        rc = append_to(db, b, stream, type, data, err);
    esdb_batch_close(b);
    return rc;
}

/* ---- parking ---- */

/* The output of a command may be invalid UTF-8; invalid bytes are replaced by question marks. */
static int put_any(struct es_buffer *b, const char *key, struct esdb_text text) {
    char *copy = malloc(text.len + 1);
    size_t bad;
    int rc = copy ? es_buffer_add_string(b, key) : -ENOMEM;
    if (copy && text.len)
        memcpy(copy, text.at, text.len);
    for (size_t at = 0; copy && !fmt_utf8_valid(copy + at, text.len - at, &bad); at += bad)
        copy[at + bad] = '?';
    if (rc == 0)
        rc = es_splice_string(b, (struct esdb_text){copy, text.len});
    free(copy);
    return rc;
}

static int encode(struct es_buffer *b, const struct esdb_parked *p) {
    int rc = es_buffer_add_string(b, "{\"position\":");
    if (rc == 0)
        rc = es_splice_number(b, p->position);
    if (rc == 0)
        rc = put_any(b, ",\"stream_id\":", p->stream_id);
    if (rc == 0)
        rc = es_splice_member(b, "version", p->version);
    if (rc == 0)
        rc = put_any(b, ",\"event_type\":", p->event_type);
    if (rc == 0)
        rc = put_any(b, ",\"event_id\":", p->event_id);
    if (rc == 0)
        rc = es_splice_member(b, "epoch_us", p->epoch_us);
    if (rc == 0)
        rc = put_any(b, ",\"reason\":", p->reason);
    if (rc == 0)
        rc = es_splice_member(b, "attempts", p->attempts);
    if (rc == 0 && p->exit_status >= 0)
        rc = es_splice_member(b, "exit_status", (uint64_t)p->exit_status);
    if (rc == 0 && p->stderr_tail.len > 0)
        rc = put_any(b, ",\"stderr\":", p->stderr_tail);
    return rc == 0 ? es_buffer_add_string(b, "}") : rc;
}

/* Expects the version of "$meta:STREAM" at which a user's event is still there. ESDB_END: it is not. */
static int expect_event(esdb *db, const struct esdb_parked *p, esdb_batch *b, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    struct es_stream_tombstones tombstones;
    int rc = es_tombstones_of(db, p->stream_id, UINT64_MAX, &tombstones, err);
    if (rc < 0)
        return rc;
    if (tombstones.closed || es_tombstones_in_ranges(tombstones.erased, p->version))
        return ESDB_END;
    return esdb_batch_expect(b, fmt_name_join(room, FMT_META_PREFIX, p->stream_id), tombstones.meta_version, err);
}

/* Likewise for a copy, which may descend from any stream. */
static int expect_copy(esdb *db, const struct esdb_parked *p, esdb_batch *b, struct esdb_error *err) {
    struct esdb_event copy;
    esdb_cursor *cursor;
    uint64_t end;
    int rc = esdb_end_position(db, &end, err);
    if (rc == 0)
        rc = es_one_event(db, p->stream_id, (int64_t)p->version, &cursor, &copy, err);
    if (rc != 0)
        return rc;
    esdb_cursor_close(cursor);
    return es_copies_expect_no_erasure(b, db, end, err);
}

/* An erasure blanks the records that precede it, so none may follow it. ESDB_PAUSED: one may have come in between. */
static int try_to_park(esdb_subscription *s, const struct esdb_parked *p, struct esdb_text data,
                       struct esdb_error *err) {
    char room[FMT_STREAM_NAME_MAX + 1];
    struct esdb_text stream = stream_of((struct esdb_text){s->name, s->name_len}, room);
    esdb_batch *b;
    int rc = esdb_batch_open(&b);
    if (rc < 0)
        return es_fail(err, rc, "%s", s->db->path);
    if (es_copies_are_in(p->stream_id))
        rc = expect_copy(s->db, p, b, err);
    else if (p->stream_id.len > 0 && p->stream_id.len <= FMT_STREAM_ID_MAX && !fmt_is_system(p->stream_id))
        rc = expect_event(s->db, p, b, err);
    if (rc == 0) {
        rc = append_to(s->db, b, stream, ES_PARKED_TYPE, data, err);
        if (rc == ES_SUB_OVERTAKEN)
            rc = ESDB_PAUSED;
    }
    esdb_batch_close(b);
    return rc;
}

static int park(esdb_subscription *s, const struct esdb_parked *p, struct esdb_text data, struct esdb_error *err) {
    for (int i = 0; i < CONFLICTS_MAX; i++) {
        int rc = try_to_park(s, p, data, err);
        if (rc != ESDB_PAUSED)
            return rc;
        rc = es_sub_catch_up(s, err);
        if (rc < 0)
            return rc;
    }
    return es_fail(err, ESDB_EUNAVAILABLE, "%.*s: is being changed by other processes; try again",
                   (int)p->stream_id.len, p->stream_id.at);
}

int es_parked_add(esdb_subscription *s, const struct esdb_parked *p, struct esdb_error *err) {
    struct es_buffer data = {0};
    struct esdb_span span = {
        .op = "park", .store = esdb_path(s->db), .stream = p->stream_id, .name = {s->name, s->name_len}};
    esdb_span_start(&span);
    int rc = encode(&data, p);
    if (rc < 0)
        es_fail(err, rc, "%s", s->name);
    else
        rc = park(s, p, (struct esdb_text){(char *)data.at, data.len}, err);
    es_buffer_release(&data);
    return esdb_span_end(&span, rc, ESDB_FIELDS(ES_COUNT("position", p->position), ES_COUNT("attempt", p->attempts)));
}

int esdb_subscription_park(esdb_subscription *s, const struct esdb_parked *p, struct esdb_error *err) {
    int rc = es_parked_add(s, p, err);
    return rc == ESDB_END ? 0 : rc;
}

/* ---- what is parked ---- */

static struct esdb_text data_of(const struct esdb_event *e) {
    return e->binary ? (struct esdb_text){NULL, 0} : e->data;
}

/* Finds a position in the list, or where to insert it, which is usually the end. */
static size_t place_of(const struct esdb_parked_entry *list, size_t count, uint64_t position) {
    size_t low = 0, high = count;
    if (count > 0 && list[count - 1].position < position)
        return count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (list[middle].position < position)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Applies an event of the stream. -ENOMEM. */
static int follow(struct es_buffer *b, const struct esdb_event *e) {
    struct esdb_parked_entry *list = (struct esdb_parked_entry *)(void *)b->at;
    size_t count = b->len / sizeof *list, size = sizeof *list;
    bool parks = fmt_text_is(e->event_type, ES_PARKED_TYPE);
    bool retries = fmt_text_is(e->event_type, marks[ESDB_PARKED_RETRY]);
    uint64_t position;
    if (!es_json_number(data_of(e), "position", &position))
        return 0;
    size_t at = place_of(list, count, position);
    bool there = at < count && list[at].position == position;
    if (retries && there)
        list[at].retry = true;
    if (retries || (!parks && !there))
        return 0;
    if (!parks) {
        memmove(list + at, list + at + 1, (count - at - 1) * size);
        b->len -= size;
        return 0;
    }
    if (!there) {
        int rc = es_buffer_reserve(b, size);
        if (rc < 0)
            return rc;
        list = (struct esdb_parked_entry *)(void *)b->at;
        memmove(list + at + 1, list + at, (count - at) * size);
        b->len += size;
    }
    list[at] = (struct esdb_parked_entry){.position = position, .version = e->version};
    return 0;
}

/* Uses the records before position `end`. Erased events are not listed. *last: version of the newest event, -1: none. */
static int load(esdb *db, struct esdb_text stream, uint64_t end, struct es_buffer *list, int64_t *last,
                struct esdb_error *err) {
    struct esdb_query q = es_stream_query(&stream, ESDB_WITH_SYSTEM);
    esdb_cursor *cursor;
    struct esdb_event e;
    /* first: detects conflicts with later events */
    int rc = es_stream_version_before(db, stream, UINT64_MAX, last, err);
    if (rc == 0)
        rc = esdb_cursor_resume(db, &q, NULL, 0, &cursor, err);
    if (rc < 0)
        return rc;
    while ((rc = esdb_cursor_next(cursor, &e, err)) == 0) {
        if (e.position >= end)
            continue;
        if ((rc = follow(list, &e)) < 0) {
            es_fail(err, rc, "%s", db->path);
            break;
        }
    }
    esdb_cursor_close(cursor);
    return rc == ESDB_END ? 0 : rc;
}

int esdb_parked_list_before(esdb *db, struct esdb_text name, uint64_t end, struct esdb_parked_entry **list,
                            size_t *count, struct esdb_error *err) {
    char room[FMT_STREAM_NAME_MAX + 1];
    struct es_buffer found = {0};
    int64_t last;
    int rc = es_sub_check_name(name, err);
    if (rc == 0)
        rc = load(db, stream_of(name, room), end, &found, &last, err);
    if (rc < 0) {
        es_buffer_release(&found);
        return rc;
    }
    *list = (struct esdb_parked_entry *)(void *)found.at;
    *count = found.len / sizeof **list;
    return 0;
}

int esdb_parked_list(esdb *db, struct esdb_text name, struct esdb_parked_entry **list, size_t *count,
                     struct esdb_error *err) {
    return esdb_parked_list_before(db, name, UINT64_MAX, list, count, err);
}

int es_parked_any_settled(esdb *db, struct esdb_text name, uint64_t from_position, bool *out, struct esdb_error *err) {
    char room[FMT_STREAM_NAME_MAX + 1];
    const char *done = marks[ESDB_PARKED_DONE], *dropped = marks[ESDB_PARKED_DROPPED];
    const struct esdb_text types[] = {{done, strlen(done)}, {dropped, strlen(dropped)}};
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *cursor;
    esdb_query_init(&q);
    q.types = types;
    q.type_count = sizeof types / sizeof *types;
    q.from_position = from_position;
    int rc = es_newest_event(db, stream_of(name, room), &q, &cursor, &e, err);
    if (rc == 0)
        esdb_cursor_close(cursor);
    *out = rc == 0;
    return rc < 0 ? rc : 0;
}

/* Decodes a string to *at and advances *at. */
static struct esdb_text take_text(const struct esdb_event *e, const char *key, char **at) {
    struct esdb_text value = fmt_json_get(data_of(e), key);
    size_t len = value.at ? fmt_json_decode(value, *at, value.len) : 0;
    struct esdb_text text = {*at, len == SIZE_MAX ? 0 : len};
    *at += text.len;
    return text;
}

static void decode(const struct esdb_event *e, struct esdb_parked *out, char *texts) {
    uint64_t attempts = 0, exit_status = 0;
    bool has_status = es_json_number(data_of(e), "exit_status", &exit_status);
    *out = (struct esdb_parked){.exit_status = has_status ? (int)exit_status : -1};
    (void)es_json_number(data_of(e), "position", &out->position);
    (void)es_json_number(data_of(e), "version", &out->version);
    (void)es_json_number(data_of(e), "epoch_us", &out->epoch_us);
    (void)es_json_number(data_of(e), "attempts", &attempts);
    out->attempts = (uint32_t)attempts;
    out->stream_id = take_text(e, "stream_id", &texts);
    out->event_type = take_text(e, "event_type", &texts);
    out->event_id = take_text(e, "event_id", &texts);
    out->reason = take_text(e, "reason", &texts);
    out->stderr_tail = take_text(e, "stderr", &texts);
}

int esdb_parked_get(esdb *db, struct esdb_text name, const struct esdb_parked_entry *entry, struct esdb_parked *out,
                    char **texts, struct esdb_error *err) {
    char room[FMT_STREAM_NAME_MAX + 1];
    struct esdb_event e;
    esdb_cursor *cursor;
    int rc = es_one_event(db, stream_of(name, room), (int64_t)entry->version, &cursor, &e, err);
    if (rc != 0)
        return rc;
    char *at = malloc(e.data.len + 1); /* no decoded string is longer */
    if (at) {
        decode(&e, out, at);
        *texts = at;
    }
    esdb_cursor_close(cursor);
    return at ? 0 : es_fail(err, -ENOMEM, "%s", db->path);
}

int esdb_parked_mark(esdb *db, struct esdb_text name, uint64_t position, enum esdb_parked_mark mark,
                     struct esdb_error *err) {
    char room[FMT_STREAM_NAME_MAX + 1], data[64];
    int rc = es_sub_check_name(name, err);
    if (rc < 0)
        return rc;
    struct esdb_text stream = stream_of(name, room);
    rc = ES_SUB_OVERTAKEN;
    for (int i = 0; rc == ES_SUB_OVERTAKEN && i < CONFLICTS_MAX; i++) {
        struct es_buffer found = {0};
        int64_t last;
        rc = load(db, stream, UINT64_MAX, &found, &last, err);
        const struct esdb_parked_entry *list = (struct esdb_parked_entry *)(void *)found.at;
        size_t count = found.len / sizeof *list, at = place_of(list, count, position);
        bool there = at < count && list[at].position == position, again = there && list[at].retry;
        es_buffer_release(&found);
        if (rc < 0)
            return rc;
        if (!there)
            return es_fail(err, ESDB_ENOTFOUND, "%.*s: no parked event at position %llu", (int)name.len, name.at,
                           (unsigned long long)position);
        if (mark == ESDB_PARKED_RETRY && again)
            return 0;
        int len = snprintf(data, sizeof data, "{\"position\":%llu}", (unsigned long long)position);
        rc = append(db, stream, marks[mark], (struct esdb_text){data, (size_t)len}, last, err);
    }
    return rc == ES_SUB_OVERTAKEN
               ? es_fail(err, ESDB_EUNAVAILABLE, "%.*s: is being changed by other processes; try again", (int)name.len,
                         name.at)
               : rc;
}

int es_parked_drop_all(esdb *db, struct esdb_text name, struct esdb_error *err) {
    char room[FMT_STREAM_NAME_MAX + 1], data[64];
    const char *type = marks[ESDB_PARKED_DROPPED];
    struct esdb_new_event e = {.stream_id = stream_of(name, room), .event_type = {type, strlen(type)}, .system = true};
    struct esdb_parked_entry *list = NULL;
    struct esdb_receipt receipt;
    esdb_batch *b = NULL;
    size_t count = 0;
    int rc = esdb_parked_list(db, name, &list, &count, err);
    if (rc == 0 && count > 0 && (rc = esdb_batch_open(&b)) < 0)
        es_fail(err, rc, "%s", db->path);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        int len = snprintf(data, sizeof data, "{\"position\":%llu}", (unsigned long long)list[i].position);
        e.data = (struct esdb_text){data, (size_t)len};
        rc = esdb_batch_add(b, &e, err);
        if (rc == 0 && (i + 1 == count || esdb_batch_count(b) == MARKS_PER_FRAME)) {
            rc = esdb_append(db, b, 0, &receipt, err);
            esdb_batch_clear(b);
        }
    }
    esdb_batch_close(b);
    free(list);
    return rc;
}
