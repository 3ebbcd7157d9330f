#include "libcore/subscription/parked.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"
#include "libcore/append/second_look.h"
#include "libcore/base/number.h"
#include "libcore/base/warning.h"
#include "libcore/index/copy_source.h"
#include "libcore/observe/spans.h"
#include "libcore/query/copies.h"
#include "libcore/query/erasure_notice.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/subscription/subscription.h"

/* The version of an entry whose event is no longer parked. Such entries are removed together, because taking each out of a long
 * list would move all the others. */
#define SETTLED UINT64_MAX

static const char *const outcome_types[] = {
    [ESDB_PARKED_RETRY] = "$parked-retry",
    [ESDB_PARKED_DONE] = "$parked-done",
    [ESDB_PARKED_DROPPED] = "$parked-dropped",
};

static struct esdb_text stream_of(struct esdb_text name, char room[FMT_NAME_ROOM]) {
    return fmt_name_join(room, FMT_PARKED_PREFIX, name);
}

/* ---- parking ---- */

/* The output of a command may be invalid UTF-8; invalid bytes are replaced by question marks. */
static void put_any(struct es_buffer *b, const char *key, struct esdb_text text) {
    struct es_buffer copy = {0};
    size_t bad;
    b->failed |= es_buffer_add_text(&copy, text) != 0;
    for (size_t at = 0; at < copy.len && !fmt_utf8_valid(copy.chars + at, copy.len - at, &bad); at += bad)
        copy.chars[at + bad] = '?';
    es_put_text(b, key, es_buffer_text(&copy));
    es_buffer_release(&copy);
}

static void encode(struct es_buffer *b, const struct esdb_parked *p, bool is_notice) {
    es_put_object(b, NULL);
    es_put_number(b, "position", p->position);
    put_any(b, "stream_id", p->stream_id);
    es_put_number(b, "version", p->version);
    put_any(b, "event_type", p->event_type);
    put_any(b, "event_id", p->event_id);
    es_put_number(b, "epoch_us", p->epoch_us);
    put_any(b, "reason", p->reason);
    es_put_number(b, "attempts", p->attempts);
    if (p->exit_status >= 0)
        es_put_number(b, "exit_status", (uint64_t)p->exit_status);
    if (p->stderr_tail.len > 0)
        put_any(b, "stderr", p->stderr_tail);
    if (is_notice)
        es_put_bool(b, ES_PARKED_NOTICE_KEY, true);
    es_put_end(b);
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
static int expect_copy(const esdb_subscription *s, const struct esdb_parked *p, esdb_batch *b, struct esdb_error *err) {
    struct esdb_query q = es_stream_query(&p->stream_id, ESDB_WITH_SYSTEM | es_sub_archive_flag(s));
    struct esdb_event copy;
    esdb_cursor *cursor = NULL;
    esdb *db = s->db;
    uint64_t end;
    int rc = esdb_end_position(db, &end, err);
    q.from_version = q.to_version = p->version;
    if (rc == 0)
        rc = esdb_cursor_resume(db, &q, NULL, ESDB_IGNORE_REMOVALS, &cursor, err);
    if (rc == 0)
        rc = esdb_cursor_next(cursor, &copy, err);
    esdb_cursor_close(cursor);
    return rc != 0 ? rc : es_copies_expect_no_erasure(b, db, end, err);
}

/* The type alone does not tell: an appended event may have it too. */
static int find_notice(esdb *db, const struct esdb_parked *p, bool *found, struct esdb_error *err) {
    struct esdb_query q = es_stream_query(&p->stream_id, ESDB_WITH_ERASURES | ES_OMITS_SILENTLY);
    struct esdb_event e;
    esdb_cursor *cursor;
    *found = false;
    if (!es_is_notice_type(p->event_type) || fmt_is_system(p->stream_id))
        return 0;
    q.from_position = q.to_position = p->position;
    int rc = esdb_cursor_resume(db, &q, NULL, ESDB_IGNORE_REMOVALS, &cursor, err);
    if (rc < 0)
        return rc;
    rc = esdb_cursor_next(cursor, &e, err);
    *found = rc == 0 && es_is_notice(q.flags, &e);
    esdb_cursor_close(cursor);
    return rc < 0 ? rc : 0;
}

/* An erasure blanks the records that precede it, so none may follow it. ESDB_PAUSED: one may have come in between. */
static int try_to_record(esdb_subscription *s, const char *type, const struct esdb_parked *p, esdb_batch *b,
                         struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    struct es_buffer data = {0};
    struct esdb_receipt receipt;
    bool is_notice;
    int rc = find_notice(s->db, p, &is_notice, err);
    if (rc < 0)
        return rc;
    esdb_batch_clear(b);
    if (es_copies_are_in(p->stream_id))
        rc = expect_copy(s, p, b, err);
    else if (!is_notice && p->stream_id.len > 0 && p->stream_id.len <= FMT_STREAM_ID_MAX &&
             !fmt_is_system(p->stream_id))
        rc = expect_event(s->db, p, b, err);
    if (rc != 0)
        return rc;
    encode(&data, p, is_notice);
    rc = es_system_add_next(b, stream_of(es_sub_name(s), room), ESDB_ANY, type, &data, err);
    if (rc == 0)
        rc = es_system_append(s->db, b, 0, &receipt, err);
    return rc == ES_SUB_OVERTAKEN ? ESDB_PAUSED : rc;
}

static int record_failure(esdb_subscription *s, const char *type, const struct esdb_parked *p, struct esdb_error *err) {
    esdb_batch *b;
    int rc = esdb_batch_open(&b);
    if (rc < 0)
        return es_fail(err, rc, "%s", s->db->path);
    rc = ESDB_PAUSED;
    for (int i = 0; rc == ESDB_PAUSED && i < ES_SUB_CONFLICTS_MAX; i++) {
        rc = try_to_record(s, type, p, b, err);
        const int caught_up = rc == ESDB_PAUSED ? es_sub_catch_up(s, err) : 0;
        rc = caught_up < 0 ? caught_up : rc;
    }
    esdb_batch_close(b);
    return rc == ESDB_PAUSED ? es_system_contended(p->stream_id, err) : rc;
}

int es_parked_note_failing(esdb_subscription *s, const struct esdb_parked *p, struct esdb_error *err) {
    return record_failure(s, ES_FAILING_TYPE, p, err);
}

int es_parked_add(esdb_subscription *s, const struct esdb_parked *p, struct esdb_error *err) {
    struct esdb_span span = {.op = "park", .store = esdb_path(s->db), .stream = p->stream_id, .name = es_sub_name(s)};
    esdb_span_start(&span);
    int rc = record_failure(s, ES_PARKED_TYPE, p, err);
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

static struct esdb_parked_entry *entries_of(const struct es_buffer *b, size_t *count) {
    *count = b->len / sizeof(struct esdb_parked_entry);
    return (struct esdb_parked_entry *)(void *)b->at;
}

/* NULL: the event is not parked. */
static struct esdb_parked_entry *entry_at(const struct es_buffer *b, uint64_t position) {
    size_t count;
    struct esdb_parked_entry *list = entries_of(b, &count);
    size_t at = place_of(list, count, position);
    return at < count && list[at].position == position && list[at].version != SETTLED ? &list[at] : NULL;
}

static void remove_settled(struct es_buffer *b) {
    size_t count, kept = 0;
    struct esdb_parked_entry *list = entries_of(b, &count);
    for (size_t i = 0; i < count; i++)
        if (list[i].version != SETTLED)
            list[kept++] = list[i];
    b->len = kept * sizeof *list;
}

static int put_entry(struct es_buffer *b, struct esdb_parked_entry entry) {
    if (b->room - b->len < sizeof entry) {
        remove_settled(b);
        if (es_buffer_reserve(b, b->len + sizeof entry) < 0)
            return -ENOMEM;
    }
    size_t count;
    struct esdb_parked_entry *list = entries_of(b, &count);
    size_t at = place_of(list, count, entry.position);
    if (at == count || list[at].position != entry.position) {
        memmove(list + at + 1, list + at, (count - at) * sizeof entry);
        b->len += sizeof entry;
    }
    list[at] = entry;
    return 0;
}

/* Applies an event of the stream. -ENOMEM. */
static int follow(struct es_buffer *b, const struct esdb_event *e) {
    uint64_t position;
    if (!es_json_number(data_of(e), "position", &position) || fmt_text_is(e->event_type, ES_FAILING_TYPE))
        return 0;
    if (fmt_text_is(e->event_type, ES_PARKED_TYPE))
        return put_entry(b, (struct esdb_parked_entry){.position = position, .version = e->version});
    struct esdb_parked_entry *entry = entry_at(b, position);
    if (entry && fmt_text_is(e->event_type, outcome_types[ESDB_PARKED_RETRY]))
        entry->retry = true;
    else if (entry)
        *entry = (struct esdb_parked_entry){.position = position, .version = SETTLED};
    return 0;
}

/* Compaction removes the oldest records of a stream, and all that they parked goes with them. A reader may still have seen
 * some of them, but not those that settled them. So if the record before `version` was removed, the list begins anew. */
static int pass_gap(esdb *db, struct esdb_text stream, uint64_t version, struct es_buffer *list,
                    struct esdb_error *err) {
    struct es_event_trace trace;
    int rc = list->len > 0 ? es_stream_trace(db, stream, version - 1, &trace, err) : 0;
    if (rc != ESDB_ENOTFOUND)
        return rc;
    list->len = 0;
    return 0;
}

/* The same for a gap that is in the log itself, which a reader misses if the records after it are emptied. */
static int begin_after_gap(esdb *db, struct esdb_text stream, struct es_buffer *list, uint64_t *next,
                           struct esdb_error *err) {
    uint64_t after_gap;
    const int rc = es_stream_after_gap(db, stream, &after_gap, err);
    if (rc == 0 && after_gap > *next) {
        list->len = 0;
        *next = after_gap;
    }
    return rc;
}

/* Applies the records from version *next on that are before position `end`, and advances *next. Erased events are not added. */
static int load(esdb *db, struct esdb_text stream, uint64_t end, struct es_buffer *list, uint64_t *next,
                struct esdb_error *err) {
    struct esdb_query q = es_stream_query(&stream, ESDB_WITH_SYSTEM);
    esdb_cursor *cursor;
    struct esdb_event e;
    int rc = begin_after_gap(db, stream, list, next, err);
    q.from_version = *next;
    if (rc == 0)
        rc = esdb_cursor_resume(db, &q, NULL, 0, &cursor, err);
    if (rc < 0)
        return rc;
    while (rc == 0 && (rc = esdb_cursor_next(cursor, &e, err)) == 0 && e.position < end) {
        if (e.version > *next)
            rc = pass_gap(db, stream, e.version, list, err);
        if (rc == 0 && follow(list, &e) < 0)
            rc = es_fail(err, -ENOMEM, "%s", db->path);
        if (rc == 0)
            *next = e.version + 1;
    }
    esdb_cursor_close(cursor);
    return rc == ESDB_END ? 0 : rc;
}

/* Brings db->parked up to date. It may keep entries whose records were erased or removed since they were read. */
static int update_cache(esdb *db, struct esdb_text stream, struct esdb_error *err) {
    struct es_parked_cache *c = &db->parked;
    if (!fmt_text_is(stream, c->stream) || c->list.failed) {
        fmt_name_join(c->stream, "", stream);
        c->next_version = 0;
        es_buffer_release(&c->list);
    }
    return load(db, stream, UINT64_MAX, &c->list, &c->next_version, err);
}

int es_parked_candidates(esdb *db, struct esdb_text name, struct esdb_parked_entry **list, size_t *count,
                         struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    struct es_buffer copy = {0};
    int rc = update_cache(db, stream_of(name, room), err);
    if (rc < 0)
        return rc;
    remove_settled(&db->parked.list);
    if (es_buffer_add_text(&copy, es_buffer_text(&db->parked.list)) < 0)
        return es_fail(err, -ENOMEM, "%s", db->path);
    *list = (struct esdb_parked_entry *)(void *)copy.at;
    *count = copy.len / sizeof **list;
    return 0;
}

int es_parked_first_needed(esdb *db, struct esdb_text stream, uint64_t end, uint64_t *out, struct esdb_error *err) {
    struct es_buffer found = {0};
    uint64_t first = 0;
    int rc = load(db, stream, end, &found, &first, err);
    const struct esdb_parked_entry *list = (struct esdb_parked_entry *)(void *)found.at;
    for (size_t i = 0; i < found.len / sizeof *list; i++)
        if (list[i].version < first)
            first = list[i].version;
    es_buffer_release(&found);
    if (rc == 0)
        *out = first;
    return rc;
}

int esdb_parked_list_before(esdb *db, struct esdb_text name, uint64_t end, struct esdb_parked_entry **list,
                            size_t *count, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    struct es_buffer found = {0};
    uint64_t next = 0;
    int rc = es_sub_check_name(name, err);
    if (rc == 0)
        rc = load(db, stream_of(name, room), end, &found, &next, err);
    if (rc < 0) {
        es_buffer_release(&found);
        return rc;
    }
    remove_settled(&found);
    *list = entries_of(&found, count);
    return 0;
}

int esdb_parked_list(esdb *db, struct esdb_text name, struct esdb_parked_entry **list, size_t *count,
                     struct esdb_error *err) {
    return esdb_parked_list_before(db, name, UINT64_MAX, list, count, err);
}

bool es_parked_is_outcome(struct esdb_text event_type) {
    for (size_t i = 0; i < sizeof outcome_types / sizeof *outcome_types; i++)
        if (outcome_types[i] && fmt_text_is(event_type, outcome_types[i]))
            return true;
    return false;
}

int es_parked_next_marked(esdb *db, struct esdb_text name, uint64_t from_position, struct esdb_parked_entry *out,
                          struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    size_t count;
    int rc = update_cache(db, stream_of(name, room), err);
    if (rc < 0)
        return rc;
    const struct esdb_parked_entry *list = entries_of(&db->parked.list, &count);
    for (size_t i = place_of(list, count, from_position); i < count; i++)
        if (list[i].retry) {
            *out = list[i];
            return 0;
        }
    return ESDB_END;
}

static int lower_to_mark(void *context, const struct esdb_event *e) {
    uint64_t *lowest = context, position;
    if (fmt_text_is(e->event_type, outcome_types[ESDB_PARKED_RETRY]) &&
        es_json_number(data_of(e), "position", &position) && position < *lowest)
        *lowest = position;
    return 0;
}

int es_parked_lowest_marked(esdb *db, struct esdb_text name, uint64_t since_position, uint64_t *lowest,
                            struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    const struct esdb_text stream = stream_of(name, room);
    struct esdb_query q = es_stream_query(&stream, ESDB_WITH_SYSTEM);
    q.from_position = since_position;
    return es_each_event(db, &q, lower_to_mark, lowest, err);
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
    char room[FMT_NAME_ROOM];
    struct esdb_event e;
    esdb_cursor *cursor;
    struct esdb_text stream = stream_of(name, room);
    int rc = stream.at ? es_one_event(db, stream, (int64_t)entry->version, &cursor, &e, err) : ESDB_END;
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

int es_parked_next_version(esdb *db, struct esdb_text name, uint64_t *out, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    int64_t last;
    int rc = es_stream_version_before(db, stream_of(name, room), UINT64_MAX, &last, err);
    if (rc == 0)
        *out = (uint64_t)(last + 1);
    return rc;
}

/* Finds the state of the partition that a parked event belongs to, or that of the whole. ESDB_END: its record is gone. */
static int find_state(const esdb_subscription *s, const struct esdb_parked_entry *entry, struct es_sub_state *out,
                      struct esdb_error *err) {
    struct esdb_parked p = {0};
    char *texts = NULL;
    if (s->record.parts == 0) {
        *out = s->state;
        return 0;
    }
    int rc = esdb_parked_get(s->db, es_sub_name(s), entry, &p, &texts, err);
    if (rc == 0)
        rc = es_sub_load_state(s, esdb_partition(p.stream_id, s->record.parts), out, err);
    free(texts);
    return rc;
}

/* The position alone does not tell: with several workers, an event can be parked while the checkpoint waits for an earlier one. */
int es_parked_count_undecided(const esdb_subscription *s, size_t *out, struct esdb_error *err) {
    struct esdb_parked_entry *list = NULL;
    size_t count = 0, undecided = 0;
    int rc = esdb_parked_list(s->db, es_sub_name(s), &list, &count, err);
    for (size_t i = 0; rc >= 0 && i < count; i++) {
        struct es_sub_state state;
        if (!list[i].retry && (rc = find_state(s, &list[i], &state, err)) == 0)
            undecided += list[i].position < state.position || list[i].version >= state.parked_before_seek;
    }
    free(list);
    if (rc < 0)
        return rc;
    *out = undecided;
    return 0;
}

/* ---- what becomes of parked events ---- */

static int add_outcome(esdb_batch *b, struct esdb_text name, int64_t expected, enum esdb_parked_mark outcome,
                       uint64_t position, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    struct es_buffer data = {0};
    es_put_object(&data, NULL);
    es_put_number(&data, "position", position);
    es_put_end(&data);
    return es_system_add_next(b, stream_of(name, room), expected, outcome_types[outcome], &data, err);
}

int es_parked_find(esdb *db, struct esdb_text name, uint64_t position, struct esdb_parked_entry *out,
                   struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    const struct esdb_text stream = stream_of(name, room);
    struct esdb_event record;
    esdb_cursor *cursor;
    int rc = update_cache(db, stream, err);
    if (rc < 0)
        return rc;
    const struct esdb_parked_entry *entry = entry_at(&db->parked.list, position);
    if (!entry)
        return ESDB_END;
    *out = *entry;
    rc = es_one_event(db, stream, (int64_t)out->version, &cursor, &record, err);
    if (rc == 0)
        esdb_cursor_close(cursor);
    return rc;
}

/* Checks that the event can get this outcome, and finds the version of the newest record. ESDB_END: it has it already. */
static int check_outcome(esdb *db, struct esdb_text name, uint64_t position, enum esdb_parked_mark outcome,
                         int64_t *last, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    const struct esdb_text stream = stream_of(name, room);
    struct esdb_parked_entry entry = {0};
    int rc = es_stream_version_before(db, stream, UINT64_MAX, last, err); /* first, so that later records conflict */
    if (rc == 0)
        rc = es_parked_find(db, name, position, &entry, err);
    if (rc == ESDB_END)
        return es_fail(err, ESDB_ENOTFOUND, "%.*s: no parked event at position %llu", (int)name.len, name.at,
                       (unsigned long long)position);
    return rc == 0 && outcome == ESDB_PARKED_RETRY && entry.retry ? ESDB_END : rc;
}

static int try_outcome(esdb *db, struct esdb_text name, uint64_t position, enum esdb_parked_mark outcome, esdb_batch *b,
                       struct esdb_error *err) {
    struct es_change_look look = {.db = db};
    struct esdb_receipt receipt;
    int64_t last;
    int rc;
    do
        rc = check_outcome(db, name, position, outcome, &last, &look.why);
    while (es_needs_second_look(&look, &rc));
    if (rc != 0)
        return rc == ESDB_END ? 0 : es_pass_on(err, rc, &look.why);
    esdb_batch_clear(b);
    rc = add_outcome(b, name, last, outcome, position, err);
    return rc < 0 ? rc : es_system_append(db, b, 0, &receipt, err);
}

int esdb_parked_mark(esdb *db, struct esdb_text name, uint64_t position, enum esdb_parked_mark mark,
                     struct esdb_error *err) {
    esdb_batch *b;
    int rc = es_sub_check_name(name, err);
    if (rc < 0 || (rc = esdb_batch_open(&b)) < 0)
        return es_fail(err, rc, "%s", db->path);
    rc = ES_SUB_OVERTAKEN;
    for (int i = 0; rc == ES_SUB_OVERTAKEN && i < ES_SUB_CONFLICTS_MAX; i++)
        rc = try_outcome(db, name, position, mark, b, err);
    esdb_batch_close(b);
    return rc == ES_SUB_OVERTAKEN ? es_system_contended(name, err) : rc;
}

/* It expects no version, or a holder that parks one event after another would keep it from ever succeeding. That is safe, because
 * a record about an event that is no longer parked has no effect. */
int es_parked_mark_all(esdb *db, struct esdb_text name, const uint64_t *positions, size_t count,
                       enum esdb_parked_mark mark, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    struct esdb_receipt receipt;
    esdb_batch *b;
    assert(count <= ES_MARKS_MAX);
    int rc = update_cache(db, stream_of(name, room), err);
    if (rc < 0 || (rc = esdb_batch_open(&b)) < 0)
        return es_fail(err, rc, "%s", db->path);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        const struct esdb_parked_entry *entry = entry_at(&db->parked.list, positions[i]);
        if (entry && !(entry->retry && mark == ESDB_PARKED_RETRY))
            rc = add_outcome(b, name, ESDB_ANY, mark, positions[i], err);
    }
    if (rc == 0 && esdb_batch_count(b) > 0)
        rc = esdb_append(db, b, 0, &receipt, err);
    esdb_batch_close(b);
    return rc;
}

struct release {
    uint64_t position;
    bool was_behind, is_done;
};

static int note_release(void *context, const struct esdb_event *e) {
    struct release *r = context;
    uint64_t position;
    if (!es_json_number(data_of(e), "position", &position) || position != r->position)
        return 0;
    if (fmt_text_is(e->event_type, ES_PARKED_TYPE))
        r->was_behind = fmt_text_is(fmt_json_get(data_of(e), "reason"), "\"" ES_PARKED_BEHIND "\"");
    r->is_done = fmt_text_is(e->event_type, outcome_types[ESDB_PARKED_DONE]);
    return 0;
}

int es_parked_was_released(esdb *db, struct esdb_text name, uint64_t position, bool *out, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    const struct esdb_text stream = stream_of(name, room);
    const struct esdb_query q = es_stream_query(&stream, ESDB_WITH_SYSTEM);
    struct release r = {.position = position};
    int rc = es_each_event(db, &q, note_release, &r, err);
    if (rc == 0)
        *out = r.was_behind && r.is_done;
    return rc;
}

static void warn_of_dropped(struct esdb_text name, const struct esdb_parked_entry *list, size_t count) {
    enum { NAMED_MAX = 20 };
    const char *plural = count == 1 ? "" : "s";
    struct es_buffer positions = {0};

    for (size_t i = 0; i < count && i < NAMED_MAX; i++)
        es_buffer_printf(&positions, "%s%llu", i > 0 ? ", " : "", (unsigned long long)list[i].position);
    if (count > NAMED_MAX)
        es_buffer_printf(&positions, " and %zu more", count - NAMED_MAX);
    es_warn(ES_WARN_PARKED_EVENTS, "%.*s: dropped %zu parked event%s with the subscription, at position%s %.*s",
            (int)name.len, name.at, count, plural, plural, (int)positions.len, positions.len ? positions.chars : "");
    es_buffer_release(&positions);
}

int es_parked_drop_all(esdb *db, struct esdb_text name, struct esdb_error *err) {
    struct esdb_parked_entry *list = NULL;
    struct esdb_receipt receipt;
    esdb_batch *b = NULL;
    size_t count = 0;
    int rc = esdb_parked_list(db, name, &list, &count, err);
    if (rc == 0 && count > 0 && (rc = esdb_batch_open(&b)) < 0)
        es_fail(err, rc, "%s", db->path);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        rc = add_outcome(b, name, ESDB_ANY, ESDB_PARKED_DROPPED, list[i].position, err);
        if (rc == 0 && (i + 1 == count || esdb_batch_count(b) == ES_MARKS_MAX)) {
            rc = esdb_append(db, b, 0, &receipt, err);
            esdb_batch_clear(b);
        }
    }
    if (rc == 0 && count > 0)
        warn_of_dropped(name, list, count);
    esdb_batch_close(b);
    free(list);
    return rc;
}
