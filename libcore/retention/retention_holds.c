/* What retention must keep: events that no snapshot covers, and events that a subscription has not processed yet. */
#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/base/number.h"
#include "libcore/index/stream_names.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/retention.h"
#include "libcore/snapshot/snapshot.h"

#define TRIES 5

static bool number(struct esdb_text value, uint64_t *out) {
    uint64_t n;
    bool valid = es_digits_parse(value, &n) && n <= INT64_MAX;
    if (valid)
        *out = n;
    return valid;
}

/* ---- snapshots ---- */

int es_newest_snapshot(esdb *db, struct esdb_text stream, int64_t *version, bool *ever, struct esdb_error *err) {
    struct es_snapshot_walk w;
    struct esdb_event e;
    struct fmt_snapshot s;
    int rc = es_snapshot_walk_init(&w, db, stream, UINT64_MAX, err);
    *version = -1;
    while (rc == 0 && (rc = es_snapshot_walk_next(&w, &e, &s, err)) == 0) {
        if ((int64_t)s.version > *version)
            *version = (int64_t)s.version;
        if (w.has_latest && s.version >= w.latest)
            break;
    }
    *ever = w.stream_version >= 0;
    es_snapshot_walk_release(&w);
    return rc == ESDB_END ? 0 : rc;
}

/* ---- subscriptions ----
 *
 * The newest event of "$sub:NAME" contains the position and, as `record`, the version of the event with the selector. A
 * subscription with N partitions has its positions in "$subpart:K/N:NAME", or else starts at `start`. */

static int add_text(struct es_buffer *b, struct esdb_text t, size_t *at) {
    *at = b->len;
    return es_buffer_add(b, t.at, t.len);
}

/* Adds the stream names of a selector. Any other restriction of streams, or an unclear one, counts as all streams. */
static int add_streams(struct es_holds *h, struct es_hold *hold, struct esdb_text selector) {
    struct esdb_text s = {selector.at, selector.len};
    struct esdb_text list = fmt_json_get(s, "streams"), name;
    struct fmt_json_walk w;
    hold->streams_at = h->text.len;
    hold->literal = fmt_json_get(s, "literal").len > 0;
    hold->all = !list.at || fmt_json_get(s, "regex").len > 0;
    fmt_json_walk_init(&w, list);
    while (!hold->all && fmt_json_element(&w, &name)) {
        uint32_t len = 0;
        size_t at = h->text.len;
        int rc = es_buffer_reserve(&h->text, name.len + sizeof len);
        if (rc < 0)
            return rc;
        size_t decoded = fmt_json_decode(name, (char *)h->text.at + at + sizeof len, name.len);
        if (decoded == SIZE_MAX) {
            hold->all = true;
            break;
        }
        len = (uint32_t)decoded;
        memcpy(h->text.at + at, &len, sizeof len);
        h->text.len += sizeof len + len;
        hold->stream_count++;
    }
    return 0;
}

/* Finds the position of one partition: from its newest event, or else `start`. */
static int part_position(esdb *db, struct esdb_text sub, uint32_t part, uint32_t parts, uint64_t start, uint64_t *out,
                         struct esdb_error *err) {
    char name[FMT_STREAM_NAME_MAX + 64];
    esdb_cursor *cursor;
    struct esdb_event e;
    int len = snprintf(name, sizeof name, FMT_SUB_PART_PREFIX "%u/%u:%.*s", part, parts, (int)sub.len, sub.at);
    *out = start;
    int rc = es_one_event(db, (struct esdb_text){name, (size_t)len}, -1, &cursor, &e, err);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    if (!number(fmt_json_get(e.data, "position"), out))
        *out = start;
    esdb_cursor_close(cursor);
    return 0;
}

static int add_parts(esdb *db, struct es_holds *h, struct es_hold *hold, struct esdb_text sub, struct esdb_text record,
                     struct esdb_error *err) {
    uint64_t parts = 0, start = 0;
    int rc = 0;
    if (!number(fmt_json_get(record, "partitions"), &parts) && !number(fmt_json_get(record, "group"), &parts))
        return es_buffer_add(&h->hold, hold, sizeof *hold);
    (void)number(fmt_json_get(record, "start"), &start);
    hold->parts = (uint32_t)parts;
    for (hold->part = 1; rc == 0 && hold->part <= parts; hold->part++) {
        rc = part_position(db, sub, hold->part, hold->parts, start, &hold->position, err);
        if (rc == 0)
            rc = es_buffer_add(&h->hold, hold, sizeof *hold);
    }
    return rc;
}

/* Adds a parked event, which may be delivered again: neither it nor later events of its stream may be removed. */
static int add_parked(esdb *db, struct es_holds *h, struct es_hold hold, struct esdb_text sub,
                      const struct esdb_parked_entry *entry, struct esdb_error *err) {
    struct esdb_parked p;
    char *texts;
    int rc = esdb_parked_get(db, sub, entry, &p, &texts, err);
    if (rc != 0)
        return rc == ESDB_END ? 0 : rc;
    uint32_t len = (uint32_t)p.stream_id.len;
    hold.position = entry->position;
    hold.streams_at = h->text.len;
    hold.stream_count = 1;
    hold.literal = true;
    rc = es_buffer_add(&h->text, &len, sizeof len);
    if (rc == 0)
        rc = es_buffer_add(&h->text, p.stream_id.at, len);
    if (rc == 0)
        rc = es_buffer_add(&h->hold, &hold, sizeof hold);
    free(texts);
    return rc;
}

static int add_all_parked(esdb *db, struct es_holds *h, const struct es_hold *hold, struct esdb_text sub,
                          struct esdb_error *err) {
    struct esdb_parked_entry *list;
    size_t count;
    int rc = esdb_parked_list(db, sub, &list, &count, err);
    if (rc < 0)
        return rc;
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = add_parked(db, h, *hold, sub, &list[i], err);
    free(list);
    return rc;
}

/* Adds the subscription whose newest event in "$sub:NAME" is `e`. ESDB_END: its record is missing and `anyway` is
 * false. */
static int add_subscription(esdb *db, struct es_holds *h, struct esdb_text stream, const struct esdb_event *e,
                            bool anyway, struct esdb_error *err) {
    struct esdb_text sub = {stream.at + sizeof FMT_SUB_PREFIX - 1, stream.len - (sizeof FMT_SUB_PREFIX - 1)};
    struct es_hold hold = {.name_len = sub.len};
    uint64_t record = 0;
    esdb_cursor *cursor;
    struct esdb_event r;
    if (fmt_text_is(e->event_type, "$sub-removed") || !number(fmt_json_get(e->data, "position"), &hold.position))
        return 0;
    if (!number(fmt_json_get(e->data, "record"), &record))
        record = e->version;
    int rc = add_text(&h->text, sub, &hold.name_at);
    if (rc == 0)
        rc = add_all_parked(db, h, &hold, sub, err);
    if (rc == 0)
        rc = es_one_event(db, stream, (int64_t)record, &cursor, &r, err);
    if (rc == ESDB_END && !anyway)
        return rc;
    if (rc == ESDB_END) { /* the selected streams are no longer known */
        hold.all = true;
        return es_buffer_add(&h->hold, &hold, sizeof hold);
    }
    if (rc < 0)
        return rc;
    rc = add_streams(h, &hold, fmt_json_get(r.data, "selector"));
    if (rc == 0)
        rc = add_parts(db, h, &hold, sub, r.data, err);
    esdb_cursor_close(cursor);
    return rc;
}

/* Loads one subscription. Its record may be removed during the read, once a newer event restates it: retries with that
 * one. */
static int load_one(esdb *db, struct es_holds *h, struct esdb_text stream, struct esdb_error *err) {
    int rc = ESDB_END;
    for (int tries = 1; rc == ESDB_END; tries++) {
        esdb_cursor *cursor;
        struct esdb_event e;
        rc = es_one_event(db, stream, -1, &cursor, &e, err);
        if (rc != 0)
            return rc < 0 ? rc : 0;
        rc = add_subscription(db, h, stream, &e, tries == TRIES, err);
        esdb_cursor_close(cursor);
    }
    return rc;
}

/* ---- links ----
 *
 * A link with a program holds events like a subscription with the name of its stream, even while it is stopped. */

static int link_position(esdb *db, struct esdb_text link, uint64_t *out, struct esdb_error *err) {
    char name[FMT_STREAM_NAME_MAX + 64];
    esdb_cursor *cursor;
    struct esdb_event e;
    int len = snprintf(name, sizeof name, FMT_LINK_STATE_PREFIX "%.*s", (int)link.len, link.at);
    int rc = es_one_event(db, (struct esdb_text){name, (size_t)len}, -1, &cursor, &e, err);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    (void)number(fmt_json_get(e.data, "position"), out);
    esdb_cursor_close(cursor);
    return 0;
}

static int load_link(esdb *db, struct es_holds *h, struct esdb_text stream, struct esdb_error *err) {
    struct esdb_text link = {stream.at + sizeof FMT_LINK_DEFINITION_PREFIX - 1,
                             stream.len - (sizeof FMT_LINK_DEFINITION_PREFIX - 1)};
    struct es_hold hold = {.name_at = h->text.len, .name_len = sizeof FMT_LINK_PREFIX - 1 + link.len};
    esdb_cursor *cursor;
    struct esdb_event e;
    int rc = es_one_event(db, stream, -1, &cursor, &e, err);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    if (!fmt_text_is(e.event_type, "$link-deleted") && fmt_json_get(e.data, "program").at) {
        bool failed = es_buffer_add(&h->text, FMT_LINK_PREFIX, sizeof FMT_LINK_PREFIX - 1) ||
                      es_buffer_add(&h->text, link.at, link.len) ||
                      add_streams(h, &hold, fmt_json_get(e.data, "selector"));
        rc = failed ? -ENOMEM : link_position(db, link, &hold.position, err);
        if (rc == 0)
            rc = es_buffer_add(&h->hold, &hold, sizeof hold);
    }
    esdb_cursor_close(cursor);
    return rc;
}

static int load_all(esdb *db, struct es_holds *h, const struct fmt_system_stream *row, struct esdb_error *err) {
    struct esdb_text *streams;
    size_t count;
    assert(row->owner == FMT_OWNER_SUBSCRIPTION || row->owner == FMT_OWNER_LINK);
    int rc = es_stream_names(db, (struct esdb_text){row->prefix, strlen(row->prefix)}, &streams, &count, err);
    if (rc < 0)
        return rc;
    for (size_t i = 0; rc == 0 && i < count; i++) {
        if (fmt_system_stream_of(streams[i]) != row)
            continue;
        rc = row->owner == FMT_OWNER_LINK ? load_link(db, h, streams[i], err) : load_one(db, h, streams[i], err);
    }
    free(streams);
    return rc;
}

int es_holds_load(esdb *db, struct es_holds *out, struct esdb_error *err) {
    const struct fmt_system_stream *row;
    int rc = 0;
    *out = (struct es_holds){0};
    for (size_t i = 0; rc == 0 && (row = fmt_system_stream_at(i)) != NULL; i++)
        if (row->flags & FMT_HOLDS_BACK)
            rc = load_all(db, out, row, err);
    return rc == -ENOMEM ? es_fail(err, rc, "subscriptions and links") : rc;
}

void es_holds_release(struct es_holds *h) {
    es_buffer_release(&h->hold);
    es_buffer_release(&h->text);
}

static bool wants(const struct es_holds *h, const struct es_hold *hold, struct esdb_text stream) {
    size_t at = hold->streams_at;
    bool found = hold->all;
    for (size_t i = 0; !found && i < hold->stream_count; i++) {
        uint32_t len;
        memcpy(&len, h->text.at + at, sizeof len);
        struct esdb_text pattern = {(const char *)h->text.at + at + sizeof len, len};
        found = hold->literal ? fmt_text_equal(pattern, stream) : esdb_pattern_match(pattern, stream);
        at += sizeof len + len;
    }
    return found && (hold->parts == 0 || esdb_partition(stream, hold->parts) == hold->part);
}

uint64_t es_holds_find(const struct es_holds *h, struct esdb_text stream, struct esdb_text *holder) {
    uint64_t lowest = UINT64_MAX;
    const struct es_hold *hold = (const struct es_hold *)(const void *)h->hold.at;
    for (size_t i = 0; i < h->hold.len / sizeof *hold; i++)
        if (hold[i].position < lowest && wants(h, &hold[i], stream)) {
            lowest = hold[i].position;
            *holder = (struct esdb_text){(const char *)h->text.at + hold[i].name_at, hold[i].name_len};
        }
    return lowest;
}
