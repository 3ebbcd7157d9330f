/* What retention must keep: events that no snapshot covers, and events that a subscription has not processed yet. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/base/each.h"
#include "libcore/base/number.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/index/link_stream.h"
#include "libcore/index/stream_names.h"
#include "libcore/link/link.h"
#include "libcore/query/erasure_notice.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/retention.h"
#include "libcore/snapshot/snapshot.h"
#include "libcore/subscription/subscription.h"

#define TRIES 5
#define PATTERN_MAX 1024 /* four times the longest name; a longer pattern counts as unclear */

/* ---- snapshots ---- */

/* Clears *ever if the last change of the snapshots was made for an earlier link of this name. */
static int exclude_earlier_link(const struct es_snapshot_walk *w, bool *ever, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    struct es_event_trace newest;
    uint64_t begin = 0;
    int rc = es_stream_trace(w->db, fmt_name_join(room, FMT_SNAPSHOT_PREFIX, w->stream), (uint64_t)w->stream_version,
                             &newest, err);
    if (rc == 0)
        rc = es_stream_find_begin(w->db, w->stream, newest.position, &begin, err);
    if (rc == 0)
        *ever = begin == es_stream_begin(w->stream, &w->tombstones);
    return rc;
}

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
    if (rc >= 0 && *ever && fmt_is_link_stream(stream))
        rc = exclude_earlier_link(&w, ever, err);
    es_snapshot_walk_release(&w);
    return rc == ESDB_END ? 0 : rc;
}

/* ---- subscriptions ----
 *
 * The newest event of "$sub:NAME" contains the position and, as `record`, the version of the event with the selector. A
 * subscription with N partitions has its positions in "$subpart:K/N:NAME", or else starts at `start`. */

/* The texts and the list of holds are checked once, by es_holds_load(). */
static void add_hold(struct es_holds *h, const struct es_hold *hold) {
    es_buffer_add(&h->hold, hold, sizeof *hold);
}

/* Begins a hold in the name of a subscription or link. */
static struct es_hold hold_of(struct es_holds *h, const char *prefix, struct esdb_text name) {
    struct es_hold hold = {.name_at = h->text.len, .name_len = strlen(prefix) + name.len};
    es_buffer_add_string(&h->text, prefix);
    es_buffer_add_text(&h->text, name);
    return hold;
}

static void add_stream(struct es_holds *h, struct es_hold *hold, struct esdb_text pattern) {
    const uint32_t len = (uint32_t)pattern.len;
    es_buffer_add(&h->text, &len, sizeof len);
    es_buffer_add_text(&h->text, pattern);
    hold->stream_count++;
}

/* Adds the stream names of a selector. Any other restriction of streams, or an unclear one, counts as all streams. */
static void add_streams(struct es_holds *h, struct es_hold *hold, struct esdb_text selector) {
    struct esdb_text list = fmt_json_get(selector, "streams"), name;
    struct fmt_json_walk w;
    char pattern[PATTERN_MAX];
    hold->streams_at = h->text.len;
    hold->literal = fmt_json_get(selector, "literal").len > 0;
    hold->takes_notices = fmt_json_get(selector, "erasures").len > 0;
    hold->all = !list.at;
    hold->with_system = fmt_json_get(selector, "system").len > 0 || (!list.at && !fmt_json_get(selector, "all").at);
    fmt_json_walk_init(&w, list);
    while (!hold->all && fmt_json_element(&w, &name)) {
        size_t len = fmt_json_decode(name, pattern, sizeof pattern);
        hold->all = len == SIZE_MAX;
        hold->with_system |= hold->all;
        if (!hold->all)
            add_stream(h, hold, (struct esdb_text){pattern, len});
    }
    if (fmt_json_get(selector, "regex").len > 0) {
        hold->all = true;
        hold->regex_count = hold->stream_count;
        hold->stream_count = 0;
    }
}

/* Reads the checkpoint that counts, as es_one_event() does. */
static int read_checkpoint(esdb *db, const struct es_holds *h, struct esdb_text stream, esdb_cursor **cursor,
                           struct esdb_event *out, struct esdb_error *err) {
    int64_t version;
    uint64_t oldest;
    if (h->end_position == UINT64_MAX)
        return es_one_event(db, stream, -1, cursor, out, err);
    int rc = es_stream_version_before(db, stream, h->end_position, &version, err);
    if (rc == 0)
        rc = es_oldest_version(db, stream, ESDB_WITH_SYSTEM, &oldest, err);
    return rc == 0 ? es_one_event(db, stream, version > (int64_t)oldest ? version : (int64_t)oldest, cursor, out, err)
                   : rc;
}

/* Adds a partition, at the position of its newest event, or else at `start`. */
static int add_part(esdb *db, struct es_holds *h, struct es_hold hold, struct esdb_text sub, uint64_t start,
                    struct esdb_error *err) {
    char name[FMT_STREAM_NAME_MAX + 64];
    struct es_sub_state state;
    esdb_cursor *cursor;
    struct esdb_event e;
    snprintf(name, sizeof name, FMT_SUB_PART_PREFIX "%u/%u:%.*s", hold.part, hold.parts, (int)sub.len, sub.at);
    int rc = read_checkpoint(db, h, fmt_text(name), &cursor, &e, err);
    bool has_state = rc == 0 && es_sub_decode(&e, &state) && state.kind != ES_SUB_REMOVED; /* names are reused */
    if (rc == 0)
        esdb_cursor_close(cursor);
    hold.position = has_state ? state.position : start;
    add_hold(h, &hold);
    return rc < 0 ? rc : 0;
}

/* Adds a parked event, which may be delivered again: neither it nor later events of its stream may be removed. */
static int add_parked(esdb *db, struct es_holds *h, struct es_hold hold, struct esdb_text sub,
                      const struct esdb_parked_entry *entry, struct esdb_error *err) {
    struct esdb_parked p;
    char *texts;
    int rc = esdb_parked_get(db, sub, entry, &p, &texts, err);
    if (rc != 0)
        return rc == ESDB_END ? 0 : rc;
    hold.position = entry->position;
    hold.streams_at = h->text.len;
    hold.literal = hold.is_parked = true;
    hold.takes_notices = es_is_notice_type(p.event_type);
    add_stream(h, &hold, p.stream_id);
    add_hold(h, &hold);
    free(texts);
    return 0;
}

static int add_all_parked(esdb *db, struct es_holds *h, const struct es_hold *hold, struct esdb_text sub,
                          struct esdb_error *err) {
    struct esdb_parked_entry *list = NULL;
    size_t count = 0;
    int rc = esdb_parked_list(db, sub, &list, &count, err);
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = add_parked(db, h, *hold, sub, &list[i], err);
    free(list);
    return rc;
}

/* Adds the parked events of a subscription, and what its record selects. One that is not understood selects everything. */
static int add_record(esdb *db, struct es_holds *h, struct es_hold hold, struct esdb_text sub,
                      const struct esdb_event *e, struct esdb_error *err) {
    struct es_sub_record record = {0};
    if (es_sub_decode_record(e, &record) == -ENOMEM)
        return -ENOMEM;
    hold.reads_archives = record.reads_archives && record.owner != ES_SUB_OWNER_PROJECTION;
    int rc = add_all_parked(db, h, &hold, sub, err);
    add_streams(h, &hold, fmt_text(record.selector));
    free(record.selector);
    hold.parts = record.parts;
    if (hold.parts == 0)
        add_hold(h, &hold);
    for (hold.part = 1; rc == 0 && hold.part <= hold.parts; hold.part++)
        rc = add_part(db, h, hold, sub, record.start, err);
    return rc;
}

/* Adds the subscription whose newest event in "$sub:NAME" is `e`. ESDB_END: its record is missing and `anyway` is
 * false. */
static int add_subscription(esdb *db, struct es_holds *h, struct esdb_text stream, const struct esdb_event *e,
                            bool anyway, struct esdb_error *err) {
    const struct esdb_text sub = fmt_name_after(stream, FMT_SUB_PREFIX);
    struct es_sub_state state = {0};
    esdb_cursor *cursor;
    struct esdb_event r;
    if (!es_sub_decode(e, &state)) { /* perhaps of a newer version, whose subscription needs its events all the same */
        if (!es_json_number(e->data, "position", &state.position))
            return 0;
        if (!es_json_number(e->data, "record", &state.record))
            state.record = e->version;
    }
    if (state.kind == ES_SUB_REMOVED)
        return 0;
    struct es_hold hold = hold_of(h, "", sub);
    hold.position = state.position;
    int rc = es_one_event(db, stream, (int64_t)state.record, &cursor, &r, err);
    if (rc == ESDB_END && anyway) /* the selected streams are no longer known */
        return add_record(db, h, hold, sub, &(struct esdb_event){0}, err);
    if (rc != 0)
        return rc;
    rc = add_record(db, h, hold, sub, &r, err);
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
        rc = read_checkpoint(db, h, stream, &cursor, &e, err);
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

static int add_link(esdb *db, struct es_holds *h, struct esdb_text link, struct esdb_text selector,
                    struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    const struct esdb_text state = fmt_name_join(room, FMT_LINK_STATE_PREFIX, link);
    struct es_hold hold = hold_of(h, FMT_LINK_PREFIX, link);
    struct es_link_checkpoint checkpoint;
    esdb_cursor *cursor;
    struct esdb_event e;
    int rc = state.at ? read_checkpoint(db, h, state, &cursor, &e, err) : ESDB_END;
    if (rc == 0) {
        (void)es_link_decode_checkpoint(&e, &checkpoint);
        hold.position = checkpoint.position;
        hold.reads_archives = checkpoint.reads_archives;
        esdb_cursor_close(cursor);
    }
    add_streams(h, &hold, selector);
    add_hold(h, &hold);
    return rc < 0 ? rc : 0;
}

/* A link without a program has no checkpoint. It needs no event, but its selector may name streams. */
static void add_view(struct es_holds *h, struct esdb_text link, struct esdb_text selector) {
    struct es_hold hold = hold_of(h, FMT_LINK_PREFIX, link);
    hold.position = UINT64_MAX;
    add_streams(h, &hold, selector);
    add_hold(h, &hold);
}

static int load_link(esdb *db, struct es_holds *h, struct esdb_text stream, struct esdb_error *err) {
    struct es_link_record record;
    esdb_cursor *cursor;
    struct esdb_event e;
    int rc = es_one_event(db, stream, -1, &cursor, &e, err);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    (void)es_link_decode_record(&e, &record); /* one of a newer version holds events too */
    if (record.kind != ES_LINK_DELETED && record.program.at)
        rc = add_link(db, h, fmt_name_after(stream, FMT_LINK_DEFINITION_PREFIX), record.selector, err);
    else if (record.kind != ES_LINK_DELETED)
        add_view(h, fmt_name_after(stream, FMT_LINK_DEFINITION_PREFIX), record.selector);
    esdb_cursor_close(cursor);
    return rc;
}

static int load_all(esdb *db, struct es_holds *h, const struct fmt_system_stream *row, struct esdb_error *err) {
    struct esdb_text *streams;
    size_t count;
    assert(row->owner == FMT_OWNER_SUBSCRIPTION || row->owner == FMT_OWNER_LINK);
    int rc = es_stream_names(db, fmt_text(row->prefix), &streams, &count, err);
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
    return es_holds_load_before(db, UINT64_MAX, out, err);
}

int es_holds_load_before(esdb *db, uint64_t end_position, struct es_holds *out, struct esdb_error *err) {
    const struct fmt_system_stream *row;
    int rc = 0;
    *out = (struct es_holds){.end_position = end_position};
    for (size_t i = 0; rc == 0 && (row = fmt_system_stream_at(i)) != NULL; i++)
        if (row->flags & FMT_HOLDS_BACK)
            rc = load_all(db, out, row, err);
    if (rc == 0 && (out->hold.failed || out->text.failed))
        rc = -ENOMEM;
    return rc == -ENOMEM ? es_fail(err, rc, "subscriptions and links") : rc;
}

void es_holds_release(struct es_holds *h) {
    es_buffer_release(&h->hold);
    es_buffer_release(&h->text);
}

static bool begins_with_wildcard(struct esdb_text pattern) {
    return fmt_text_begins(pattern, "*") || fmt_text_begins(pattern, "?");
}

static struct esdb_text next_pattern(const struct es_holds *h, size_t *at) {
    uint32_t len;
    memcpy(&len, h->text.at + *at, sizeof len);
    const struct esdb_text pattern = {(const char *)h->text.at + *at + sizeof len, len};
    *at += sizeof len + len;
    return pattern;
}

static bool wants(const struct es_holds *h, const struct es_hold *hold, struct esdb_text stream) {
    size_t at = hold->streams_at;
    const bool must_be_named = fmt_is_system(stream) && !hold->with_system;
    bool found = hold->all && !must_be_named;
    for (size_t i = 0; !found && i < hold->stream_count; i++) {
        struct esdb_text pattern = next_pattern(h, &at);
        if (!must_be_named || !begins_with_wildcard(pattern))
            found = hold->literal ? fmt_text_equal(pattern, stream) : esdb_pattern_match(pattern, stream);
    }
    return found && (hold->parts == 0 || esdb_partition(stream, hold->parts) == hold->part);
}

enum among { AMONG_ALL, AMONG_TAKERS_OF_NOTICES, AMONG_READERS_OF_ARCHIVES };

static bool is_among(const struct es_hold *hold, enum among among) {
    return among == AMONG_ALL || (among == AMONG_TAKERS_OF_NOTICES ? hold->takes_notices : hold->reads_archives);
}

static uint64_t find_lowest(const struct es_holds *h, struct esdb_text stream, enum among among,
                            struct esdb_text *holder) {
    uint64_t lowest = UINT64_MAX;
    const struct es_hold *hold = (const struct es_hold *)(const void *)h->hold.at;
    for (size_t i = 0; i < h->hold.len / sizeof *hold; i++)
        if (hold[i].position < lowest && is_among(&hold[i], among) && wants(h, &hold[i], stream)) {
            lowest = hold[i].position;
            *holder = (struct esdb_text){(const char *)h->text.at + hold[i].name_at, hold[i].name_len};
        }
    return lowest;
}

uint64_t es_holds_find(const struct es_holds *h, struct esdb_text stream, struct esdb_text *holder) {
    return find_lowest(h, stream, AMONG_ALL, holder);
}

uint64_t es_holds_find_notices(const struct es_holds *h, struct esdb_text stream, struct esdb_text *holder) {
    return find_lowest(h, stream, AMONG_TAKERS_OF_NOTICES, holder);
}

uint64_t es_holds_find_in_archives(const struct es_holds *h, struct esdb_text stream, struct esdb_text *holder) {
    return find_lowest(h, stream, AMONG_READERS_OF_ARCHIVES, holder);
}

/* ---- names that are about to be removed ---- */

static void add_member_once(struct es_buffer *metadata, const char *key, uint32_t value) {
    char label[ES_CLOSED_KEY_ROOM + 4];
    snprintf(label, sizeof label, ",\"%s\":", key);
    if (!metadata->failed && !memmem(metadata->at, metadata->len, label, strlen(label)))
        es_buffer_printf(metadata, "%s%u", label, value);
}

/* A doubt counts as a match. */
static bool matches_regex(struct esdb_text regex, struct esdb_text stream) {
    struct es_stream_filter filter;
    const struct esdb_query q = {.flags = ESDB_REGEX, .streams = &regex, .stream_count = 1};
    if (es_stream_filter_init(&filter, &q, NULL) < 0)
        return true;
    const bool matches = es_stream_filter_wants(&filter, stream);
    es_stream_filter_release(&filter);
    return matches;
}

static void describe(const struct es_holds *h, const struct es_hold *hold, struct esdb_text stream,
                     struct es_buffer *metadata) {
    char key[ES_CLOSED_KEY_ROOM];
    size_t at = hold->streams_at;
    if (hold->takes_notices && hold->parts > 0)
        add_member_once(metadata, es_closed_partition_key(hold->parts, key), esdb_partition(stream, hold->parts));
    for (size_t i = 0; !hold->literal && i < hold->stream_count; i++) {
        const struct esdb_text pattern = next_pattern(h, &at);
        const bool has_wildcard = memchr(pattern.at, '*', pattern.len) || memchr(pattern.at, '?', pattern.len);
        const bool matches = esdb_pattern_match(pattern, stream);
        if (has_wildcard && (matches || hold->takes_notices))
            add_member_once(metadata, es_closed_pattern_key(pattern, key), matches);
    }
    for (size_t i = 0; hold->parts == 0 && i < hold->regex_count; i++) {
        const struct esdb_text regex = next_pattern(h, &at);
        if (matches_regex(regex, stream))
            add_member_once(metadata, es_closed_pattern_key(regex, key), 1);
    }
}

void es_holds_describe(const struct es_holds *h, struct esdb_text stream, struct es_buffer *metadata) {
    for (ES_EACH(es_hold, hold, h->hold))
        if (!hold->is_parked)
            describe(h, hold, stream, metadata);
}

static bool spells_out(const struct es_holds *h, const struct es_hold *hold, struct esdb_text stream) {
    size_t at = hold->streams_at;
    for (size_t i = 0; i < hold->stream_count; i++)
        if (fmt_text_equal(next_pattern(h, &at), stream))
            return true;
    return false;
}

void es_holds_warn_of_name(const struct es_holds *h, struct esdb_text stream) {
    for (ES_EACH(es_hold, hold, h->hold)) {
        const struct esdb_text name = {h->text.chars + hold->name_at, hold->name_len};
        if (!hold->is_parked && hold->part <= 1 && spells_out(h, hold, stream))
            es_warn(ES_WARN_INCOMPLETE_ERASURE,
                    "%.*s: its name stays in the %s %.*s, which selects it, until that is removed", (int)stream.len,
                    stream.at, fmt_is_link_stream(name) ? "link" : "subscription or projection", (int)name.len,
                    name.at);
    }
}
