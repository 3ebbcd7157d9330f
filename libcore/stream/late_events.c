#include "libcore/stream/late_events.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/param.h>

#include "format/checksum.h"
#include "format/tombstone_record.h"
#include "libcore/base/json_object.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/base/shell_word.h"
#include "libcore/base/warning.h"
#include "libcore/files/handle.h"
#include "libcore/query/erasure_notice.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/stream/closed_notes.h"

/* ---- one stream ---- */

struct late_events {
    uint64_t count, first_version, last_position;
};

/* Raises *context to the position after the deletion that a record of "$meta:$closed:HASH" stands for. */
static int raise_to_deletion(void *context, const struct esdb_event *e) {
    uint64_t *end = context, closed_at;
    if (!es_json_number(e->metadata, ES_CLOSED_AT_KEY, &closed_at))
        closed_at = e->position;
    *end = MAX(*end, closed_at + 1);
    return 0;
}

static int count_event(void *context, const struct esdb_event *e) {
    struct late_events *late = context;
    if (late->count++ == 0)
        late->first_version = e->version;
    late->last_position = e->position;
    return 0;
}

static int find(esdb *db, struct esdb_text stream, struct late_events *out, struct esdb_error *err) {
    char room[FMT_CLOSED_LEN];
    const struct esdb_text records = {room, fmt_tombstone_closed_name(stream, room)};
    struct esdb_query q = es_stream_query(&records, 0);
    uint64_t end = 0, closed_at = 0;
    *out = (struct late_events){.first_version = UINT64_MAX};
    int rc = es_each_event(db, &q, raise_to_deletion, &end, err);
    if (rc < 0 || end == 0) /* no node can have missed the deletion before its hash is recorded */
        return MIN(rc, 0);
    rc = es_closed_position(db, stream, &closed_at, err);
    if (rc < 0)
        return rc;
    q = es_stream_query(&stream, ES_WITH_HIDDEN);
    q.from_position = MAX(end, closed_at);
    rc = es_each_event(db, &q, count_event, out, err);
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

int es_late_streams_first(struct es_late_streams *l, esdb *db, struct esdb_text stream, uint64_t *out,
                          struct esdb_error *err) {
    const uint32_t hash = (uint32_t)fmt_checksum(stream.at, stream.len);
    for (uint32_t at = hash, number; es_hash_index_next(&l->by_name, hash, &at, &number);) {
        if (fmt_text_equal(name_of(l, entry_at(l, number)), stream)) {
            *out = entry_at(l, number)->late.first_version;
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
    *out = e.late.first_version;
    return 0;
}

static void warn_of(const esdb *db, struct esdb_text name, const struct late_events *late) {
    const char *store = ES_SHELL_WORD(db->path), *stream = ES_SHELL_TEXT(name);
    es_warn(ES_WARN_INCOMPLETE_ERASURE,
            "%.*s: %" PRIu64 " event%s appended after its permanent deletion, from version %" PRIu64
            " on; no read shows such events, and they are kept until you delete the stream again",
            (int)name.len, name.at, late->count, late->count == 1 ? " was" : "s were", late->first_version);
    es_warn(ES_WARN_INCOMPLETE_ERASURE,
            "to save them, run: esdb-dump -S %s --events --json | "
            "jq -c --arg s %s 'select(.stream_id == $s and .version >= %" PRIu64 ")' >>saved.jsonl",
            store, stream, late->first_version);
    es_warn(ES_WARN_INCOMPLETE_ERASURE, "to give them up, run: esdb-stream delete -S %s --hard --confirm=%s -- %s",
            store, stream, stream);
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
