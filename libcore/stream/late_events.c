#include "libcore/stream/late_events.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/param.h>

#include "format/checksum.h"
#include "format/tombstone_record.h"
#include "libcore/base/each.h"
#include "libcore/base/json_object.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/base/shell_word.h"
#include "libcore/base/warning.h"
#include "libcore/files/handle.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/erasure_notice.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/stream/closed_notes.h"

/* In the metadata of a repeated deletion. That gives up only the events from this position to ES_CLOSED_AT_KEY, because another
 * node may have earlier ones, of which the user has not been told. */
#define GIVEN_UP_KEY "given_up_from"

/* ---- one stream ---- */

struct late_events {
    uint64_t count;
    struct es_version_range versions;
    uint64_t first_position, last_position;
};

struct given_up {
    uint64_t from, to; /* positions */
};

struct search {
    uint64_t end; /* the position after the deletion; 0: its hash is not recorded */
    struct es_buffer given_up;
    struct late_events late;
};

/* Takes an event of "$meta:$closed:HASH". */
static int note_record(void *context, const struct esdb_event *e) {
    struct search *s = context;
    struct given_up g;
    if (!es_json_number(e->metadata, ES_CLOSED_AT_KEY, &g.to))
        g.to = e->position;
    if (es_json_number(e->metadata, GIVEN_UP_KEY, &g.from))
        return es_buffer_add(&s->given_up, &g, sizeof g);
    s->end = MAX(s->end, g.to + 1);
    return 0;
}

static int note_event(void *context, const struct esdb_event *e) {
    struct search *s = context;
    for (ES_EACH(given_up, g, s->given_up))
        if (e->position >= g->from && e->position <= g->to)
            return 0;
    if (s->late.count++ == 0) {
        s->late.versions.from = e->version;
        s->late.first_position = e->position;
    }
    s->late.versions.to = e->version;
    s->late.last_position = e->position;
    return 0;
}

static int find(esdb *db, struct esdb_text stream, struct late_events *out, struct esdb_error *err) {
    char room[FMT_CLOSED_LEN];
    const struct esdb_text records = {room, fmt_tombstone_closed_name(stream, room)};
    struct esdb_query q = es_stream_query(&records, 0);
    struct search s = {0};
    uint64_t closed_at = 0;
    int rc = es_each_event(db, &q, note_record, &s, err);
    if (rc >= 0 && s.end > 0) /* no node can have missed the deletion before its hash is recorded */
        rc = es_closed_position(db, stream, &closed_at, err);
    if (rc >= 0 && s.end > 0) {
        q = es_stream_query(&stream, ES_WITH_HIDDEN);
        q.from_position = MAX(s.end, closed_at);
        rc = es_each_event(db, &q, note_event, &s, err);
    }
    es_buffer_release(&s.given_up);
    *out = s.late;
    return MIN(rc, 0);
}

int es_late_events_delete(esdb *db, struct esdb_text stream, struct esdb_error *err) {
    struct late_events late;
    struct es_buffer json = {0};
    int rc = find(db, stream, &late, err);
    if (rc < 0 || late.count == 0)
        return rc < 0 ? rc : ESDB_END;
    es_put_object(&json, NULL);
    es_put_number(&json, ES_CLOSED_AT_KEY, late.last_position);
    es_put_number(&json, GIVEN_UP_KEY, late.first_position);
    es_put_end(&json);
    const struct esdb_text metadata = es_buffer_text(&json);
    rc = json.failed ? es_fail(err, -ENOMEM, "%s", db->path) : es_closed_note(db, &stream, &metadata, 1, err);
    es_buffer_release(&json);
    if (rc == 0 && db->settings.replicated) /* the next compaction must know of it */
        rc = esdb_confirm(db, db->lock_timeout_ms, err);
    if (rc == 0)
        es_warn(ES_WARN_UNNAMED,
                "%.*s: this also deletes the %" PRIu64 " event%s appended after its first permanent deletion",
                (int)stream.len, stream.at, late.count, late.count == 1 ? " that was" : "s that were");
    return rc;
}

/* ---- the streams of a compaction ---- */

struct entry {
    size_t name_at, name_len;
    struct late_events late;
};

static const struct entry *entry_at(const struct es_late_streams *l, uint32_t number) {
    return (const struct entry *)(const void *)l->entries.at + number;
}

static struct esdb_text name_of(const struct es_late_streams *l, const struct entry *e) {
    return (struct esdb_text){l->names.chars + e->name_at, e->name_len};
}

static bool covers(const struct late_events *late, uint64_t version) {
    return late->count > 0 && version >= late->versions.from && version <= late->versions.to;
}

int es_late_streams_include(struct es_late_streams *l, esdb *db, struct esdb_text stream, uint64_t version, bool *out,
                            struct esdb_error *err) {
    const uint32_t hash = (uint32_t)fmt_checksum(stream.at, stream.len);
    for (uint32_t at = hash, number; es_hash_index_next(&l->by_name, hash, &at, &number);) {
        if (fmt_text_equal(name_of(l, entry_at(l, number)), stream)) {
            *out = covers(&entry_at(l, number)->late, version);
            return 0;
        }
    }
    struct entry e = {.name_at = l->names.len, .name_len = stream.len};
    if (es_hash_index_reserve(&l->by_name) < 0 || es_buffer_add_text(&l->names, stream) < 0)
        return es_fail(err, -ENOMEM, "%s", db->path);
    const int rc = find(db, name_of(l, &e), &e.late, err);
    if (rc < 0)
        return rc;
    if (es_buffer_add(&l->entries, &e, sizeof e) < 0)
        return es_fail(err, -ENOMEM, "%s", db->path);
    es_hash_index_add(&l->by_name, hash, l->by_name.count);
    *out = covers(&e.late, version);
    return 0;
}

/* The advice has grep instead of jq, which would round large numbers. */
static void warn_of(const esdb *db, struct esdb_text name, const struct late_events *late) {
    const char *store = ES_SHELL_WORD(db->path), *stream = ES_SHELL_TEXT(name);
    struct es_buffer member = {0};
    es_put_text(&member, "stream_id", name);
    es_warn(ES_WARN_INCOMPLETE_ERASURE,
            "%.*s: %" PRIu64 " event%s appended after its permanent deletion, from version %" PRIu64
            " on; the stream does not show such events, but they are kept until you delete it again",
            (int)name.len, name.at, late->count, late->count == 1 ? " was" : "s were", late->versions.from);
    if (!member.failed)
        es_warn(ES_WARN_INCOMPLETE_ERASURE,
                "to save them, run: esdb-dump -S %s --events --json | grep -F %s >>saved.jsonl", store,
                ES_SHELL_TEXT(es_buffer_text(&member)));
    es_warn(ES_WARN_INCOMPLETE_ERASURE, "to give them up, run: esdb-stream delete -S %s --hard --confirm=%s -- %s",
            store, stream, stream);
    es_buffer_release(&member);
}

void es_late_streams_warn(const struct es_late_streams *l, const esdb *db) {
    for (uint32_t i = 0; i < l->by_name.count; i++)
        if (entry_at(l, i)->late.count > 0)
            warn_of(db, name_of(l, entry_at(l, i)), &entry_at(l, i)->late);
}

void es_late_streams_release(struct es_late_streams *l) {
    es_buffer_release(&l->entries);
    es_buffer_release(&l->names);
    es_hash_index_release(&l->by_name);
}
