#include "libcore/query/removals.h"

#include <inttypes.h>
#include <stddef.h>
#include <string.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "format/tombstone_record.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/index/bookmark.h"
#include "libcore/log/shared_head.h"
#include "libcore/query/one_event.h"

#define MEMBER(name) {#name, offsetof(struct es_removal, name)}

static const struct {
    const char *key;
    size_t at;
} members[] = {MEMBER(first_version),  MEMBER(first_position), MEMBER(first_epoch_us),   MEMBER(last_version),
               MEMBER(last_position),  MEMBER(last_epoch_us),  MEMBER(archived),         MEMBER(added_version),
               MEMBER(added_position), MEMBER(added_epoch_us), MEMBER(replaced_position)};
enum { PLAIN_MEMBERS = 7, SUMMARY_MEMBERS = sizeof members / sizeof *members };

void es_removal_put(const struct es_removal *r, struct es_buffer *out) {
    const size_t count = r->replaced_position > 0 ? SUMMARY_MEMBERS : PLAIN_MEMBERS;
    es_put_object(out, NULL);
    for (size_t i = 0; i < count; i++) {
        uint64_t n;
        memcpy(&n, (const char *)r + members[i].at, sizeof n);
        es_put_number(out, members[i].key, n);
    }
    if (r->own_before > 0) {
        es_put_number(out, "own_from", r->own_from);
        es_put_number(out, "own_before", r->own_before);
    }
    es_removed_types_put(&r->types, out);
    es_put_end(out);
}

/* Finds the members in one pass, since checks read the record of every stream that was ever truncated. Returns whether there are
 * others. */
static bool find_members(struct esdb_text object, struct esdb_text values[SUMMARY_MEMBERS],
                         struct es_removed_types *types) {
    struct fmt_json_walk walk;
    struct esdb_text key, value;
    bool has_others = false;
    fmt_json_walk_init(&walk, object);
    while (fmt_json_next_member(&walk, &key, &value)) {
        size_t i = 0;
        while (i < SUMMARY_MEMBERS && !fmt_text_is(fmt_json_body(key), members[i].key))
            i++;
        if (i < SUMMARY_MEMBERS)
            values[i] = value;
        else if (fmt_text_is(fmt_json_body(key), "types"))
            es_removed_types_read(value, types);
        else if (fmt_text_is(fmt_json_body(key), "metadata"))
            types->lack_metadata = fmt_text_is(value, "false");
        else
            has_others = true;
    }
    return has_others;
}

bool es_removal_read(const struct esdb_event *e, struct es_removal *out) {
    struct esdb_text values[SUMMARY_MEMBERS] = {{0}};
    if (!fmt_is_meta(e->stream_id) || !fmt_text_is(e->event_type, fmt_tombstone_type(FMT_TOMBSTONE_TRUNCATED)))
        return false;
    *out = (struct es_removal){.stream = fmt_name_after(e->stream_id, FMT_META_PREFIX), .position = e->position};
    if (e->metadata.at && find_members(e->metadata, values, &out->types) &&
        es_json_number(e->metadata, "own_from", &out->own_from))
        (void)es_json_number(e->metadata, "own_before", &out->own_before);
    for (size_t i = 0; i < SUMMARY_MEMBERS; i++) {
        uint64_t n;
        if (!values[i].at || !es_digits_parse(values[i], &n) || n > INT64_MAX)
            return i >= PLAIN_MEMBERS;
        memcpy((char *)out + members[i].at, &n, sizeof n);
    }
    return true;
}

/* ---- summaries ---- */

struct summing {
    esdb *db;
    struct es_removal sum;
    bool adds_nothing; /* it begins as an empty range after the newest record */
    uint64_t records;  /* earlier ones that it covers */
};

/* A record has room for one range of versions in the store's own folder. If a summary dropped a second one, a lost archive
 * of those versions would seem to be in another place. */
static bool has_room_for_own(const struct es_removal *sum, const struct es_removal *earlier) {
    return sum->own_before == 0 || earlier->own_before == 0 || earlier->own_before == sum->own_from;
}

/* An archive outside the store may go on in the history that a restore has abandoned. Only a record that ends before the restored
 * position shows a reader that the store has no events of its own with those versions, so it must not join later ones. */
static bool is_parted_by_restore(const struct summing *s, const struct es_removal *earlier) {
    const struct es_settings *settings = &s->db->settings;
    struct es_frame_at first, last;
    if (!settings->restored || !earlier->archived || earlier->own_before > earlier->last_version ||
        s->sum.last_position < settings->restored_position)
        return false;
    if (earlier->last_position < settings->restored_position)
        return true;
    return es_frame_at(s->db, earlier->first_position, &first, NULL) == 0 &&
           es_frame_at(s->db, s->sum.last_position, &last, NULL) == 0 &&
           first.frame.incarnation != last.frame.incarnation;
}

static void add_own_versions(struct es_removal *sum, const struct es_removal *earlier) {
    if (sum->own_before == 0) {
        sum->own_from = earlier->own_from;
        sum->own_before = earlier->own_before;
    } else if (earlier->own_before == sum->own_from) {
        sum->own_from = earlier->own_from;
    }
}

/* Extends the summary by the record before. The newest one is covered but not replaced, because a reader that has just begun
 * may still look it up. */
static int add_earlier(void *context, const struct esdb_event *e) {
    struct summing *s = context;
    struct es_removal r;
    if (!es_removal_read(e, &r))
        return 0;
    if (s->adds_nothing && s->records == 0)
        s->sum = (struct es_removal){.stream = s->sum.stream,
                                     .first_version = r.last_version + 1,
                                     .last_version = r.last_version,
                                     .last_position = r.last_position,
                                     .last_epoch_us = r.last_epoch_us,
                                     .archived = r.archived,
                                     .types = ES_NO_REMOVED_TYPES,
                                     .added_version = r.last_version + 1};
    if (r.archived != s->sum.archived || r.last_version + 1 != s->sum.first_version || !has_room_for_own(&s->sum, &r) ||
        is_parted_by_restore(s, &r))
        return ESDB_END;
    s->sum.first_version = r.first_version;
    s->sum.first_position = r.first_position;
    s->sum.first_epoch_us = r.first_epoch_us;
    add_own_versions(&s->sum, &r);
    es_removed_types_join(&s->sum.types, &r.types);
    s->records++;
    if (s->records == 2)
        s->sum.replaced_position = e->position;
    return r.replaced_position > 0 ? ESDB_END : 0;
}

static int add_all_earlier(struct summing *s) {
    char room[FMT_NAME_ROOM];
    const struct esdb_text meta = fmt_name_join(room, FMT_META_PREFIX, s->sum.stream);
    const struct esdb_query q = es_stream_query(&meta, ESDB_WITH_SYSTEM | ESDB_REVERSE);
    return es_each_event(s->db, &q, add_earlier, s, NULL);
}

bool es_removal_sum_up(esdb *db, struct esdb_text stream, struct es_removal *out) {
    struct summing s = {.db = db, .sum.stream = stream, .adds_nothing = true};
    if (add_all_earlier(&s) < 0 || s.records <= ES_SUMMARY_RECORDS)
        return false;
    *out = s.sum;
    return true;
}

void es_removal_summarize(esdb *db, struct es_removal *r) {
    struct summing s = {.db = db, .sum = *r};
    s.sum.added_version = r->first_version;
    s.sum.added_position = r->first_position;
    s.sum.added_epoch_us = r->first_epoch_us;
    if (add_all_earlier(&s) == 0 && s.records >= ES_SUMMARY_RECORDS)
        *r = s.sum;
}

bool es_removal_is_replaced(const struct es_removal *r, uint64_t position, const struct es_removal *later) {
    return later->replaced_position > 0 && position <= later->replaced_position && r->archived == later->archived &&
           r->first_version >= later->first_version && r->last_version <= later->last_version;
}

/* ---- searching ---- */

static bool overlaps(const struct es_removal *r, const struct esdb_query *q) {
    return r->last_position >= q->from_position && r->first_position <= q->to_position &&
           r->last_version >= q->from_version && r->first_version <= q->to_version && r->last_epoch_us >= q->since_us &&
           r->first_epoch_us <= q->until_us;
}

/* `key` has its quotes and its colon, so it cannot be part of a string. */
static bool is_below(struct esdb_text metadata, struct esdb_text key, uint64_t bound) {
    const char *found = bound > 0 && metadata.at ? memmem(metadata.at, metadata.len, key.at, key.len) : NULL;
    struct esdb_text digits = {found ? found + key.len : NULL, 0};
    uint64_t n;
    while (found && digits.at + digits.len < metadata.at + metadata.len && digits.at[digits.len] >= '0' &&
           digits.at[digits.len] <= '9')
        digits.len++;
    return digits.len > 0 && es_digits_parse(digits, &n) && n < bound;
}

bool es_removal_precedes(const struct esdb_event *e, const struct esdb_query *q) {
    return is_below(e->metadata, FMT_TEXT("\"last_position\":"), q->from_position) ||
           is_below(e->metadata, FMT_TEXT("\"last_epoch_us\":"), q->since_us);
}

bool es_removal_concerns(struct es_removal *r, uint64_t from, const struct esdb_query *q) {
    if (r->replaced_position == 0 || r->replaced_position >= from)
        return overlaps(r, q);
    r->first_version = r->added_version;
    r->first_position = r->added_position;
    r->first_epoch_us = r->added_epoch_us;
    return r->first_version <= r->last_version && overlaps(r, q);
}

/* Returns the "$meta:" stream of the only stream that the filter names. Its `at` is NULL if there is no such stream. */
static struct esdb_text only_meta_stream(const struct es_stream_filter *f, char room[FMT_NAME_ROOM]) {
    if (f->flags & (ESDB_ALL | ESDB_REGEX) || f->stream_count != 1 || !f->streams[0].literal)
        return fmt_text(NULL);
    return fmt_name_join(room, FMT_META_PREFIX, (struct esdb_text){f->streams[0].text, f->streams[0].len});
}

static int each_among(esdb *db, const struct esdb_query *records, struct es_stream_filter *streams,
                      const struct esdb_query *q,
                      int (*fn)(void *context, const struct es_removal *r, struct esdb_error *err), void *context,
                      struct esdb_error *err) {
    esdb_cursor *c;
    int rc = es_cursor_open(db, records, NULL, &c, err);
    if (rc < 0)
        return rc;
    while (rc == 0) {
        struct esdb_error why = {0};
        struct esdb_event e;
        struct es_removal r;
        int next = esdb_cursor_next(c, &e, &why);
        if (next == ESDB_END)
            break;
        if (next < 0 && next != ESDB_ECORRUPT)
            rc = es_fail(err, next, "%s", why.text);
        else if (next == 0 && es_removal_read(&e, &r) && es_removal_concerns(&r, records->from_position, q) &&
                 es_stream_filter_wants(streams, r.stream))
            rc = fn(context, &r, err);
    }
    esdb_cursor_close(c);
    return rc;
}

int es_removals_each(esdb *db, struct es_stream_filter *streams, const struct esdb_query *q, uint64_t from, uint64_t to,
                     int (*fn)(void *context, const struct es_removal *r, struct esdb_error *err), void *context,
                     struct esdb_error *err) {
    struct esdb_text type = fmt_text(fmt_tombstone_type(FMT_TOMBSTONE_TRUNCATED));
    /* A record follows its events. */
    struct esdb_query records = es_erasures_query(from > q->from_position ? from : q->from_position);
    records.types = &type;
    records.type_count = 1;
    records.to_position = to;

    char room[FMT_NAME_ROOM];
    const struct esdb_text meta = only_meta_stream(streams, room);
    if (meta.at) {
        records.streams = &meta;
        records.flags |= ESDB_LITERAL;
    }
    return each_among(db, &records, streams, q, fn, context, err);
}

struct missed {
    char stream[FMT_NAME_ROOM]; /* the first; "": none */
    uint64_t last_version;      /* of that stream */
    bool has_others;
    bool *has_archived; /* NULL: archived events are missed too */
};

static int note_missed(void *context, const struct es_removal *r, struct esdb_error *err) {
    struct missed *m = context;
    (void)err;
    if (r->archived && m->has_archived) {
        *m->has_archived = true;
        return 0;
    }
    if (!m->stream[0])
        fmt_name_join(m->stream, "", r->stream);
    if (fmt_text_is(r->stream, m->stream))
        m->last_version = r->last_version;
    else
        m->has_others = true;
    return m->has_others && !m->has_archived ? ESDB_END : 0;
}

int es_removals_check(esdb *db, struct es_stream_filter *streams, const struct esdb_query *q, uint64_t from,
                      uint64_t end, bool *has_archived, struct esdb_error *err) {
    struct missed m = {.stream = "", .has_archived = has_archived};
    uint64_t tombstones_end;
    if (es_head_tombstones(db, 0, &tombstones_end) && tombstones_end < end)
        end = tombstones_end;
    if (from >= end || q->from_position >= end)
        return 0;
    int rc = es_removals_each(db, streams, q, from, end - 1, note_missed, &m, err);
    if (rc < 0 || !m.stream[0])
        return rc;
    return es_fail_stream(err, ESDB_EINCOMPLETE, fmt_text(m.stream),
                          "retention removed events up to version %" PRIu64 " before they were read%s", m.last_version,
                          m.has_others ? ", and events of other streams" : "");
}

int esdb_overtaken(esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    struct es_stream_filter streams;
    int rc = es_stream_filter_init(&streams, q, err);
    if (rc < 0)
        return rc;
    rc = es_removals_check(db, &streams, q, 0, UINT64_MAX, NULL, err);
    es_stream_filter_release(&streams);
    return rc == ESDB_EINCOMPLETE ? 1 : rc;
}

struct time_range {
    uint64_t first_epoch_us, last_epoch_us;
};

static int compare_removal(void *context, const struct es_removal *r, struct esdb_error *err) {
    const struct time_range *t = context;
    const bool is_older = r->last_epoch_us != 0 && r->last_epoch_us < t->first_epoch_us;
    (void)err;
    return is_older || r->first_epoch_us > t->last_epoch_us ? ESDB_END : 0;
}

int es_removed_had_other_time(esdb *db, struct esdb_text stream, uint64_t version, uint64_t first_epoch_us,
                              uint64_t last_epoch_us, bool *out, struct esdb_error *err) {
    struct time_range t = {first_epoch_us, last_epoch_us};
    struct esdb_query q = es_stream_query(&stream, 0);
    struct es_stream_filter filter;
    q.from_version = q.to_version = version;
    int rc = es_stream_filter_init(&filter, &q, err);
    if (rc < 0)
        return rc;
    rc = es_removals_each(db, &filter, &q, 0, q.to_position, compare_removal, &t, err);
    es_stream_filter_release(&filter);
    *out = rc == ESDB_END;
    return rc < 0 ? rc : 0;
}
