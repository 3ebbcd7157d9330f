/* undelete.c: undeletes a stream, and names the subscriptions and links that are past the events that come back.
 * A checkpoint does not say whether they were passed before the deletion or while they were hidden, so nothing is
 * delivered again. A reader that is running may be anywhere after its checkpoint. */
#include "libcore/link/undelete.h"

#include <inttypes.h>

#include "libcore/base/shell_word.h"
#include "libcore/base/warning.h"
#include "libcore/link/readers.h"
#include "libcore/link/unreached.h"
#include "libcore/query/one_event.h"
#include "libcore/stream/delete.h"

/* The events that are visible again. */
struct returned {
    esdb *db;
    struct esdb_text stream;
    uint64_t last_version;
};

/* A projection notices the change, and is rebuilt. */
static int warn_if_past(const void *context, const struct es_named_reader *reader, struct esdb_error *err) {
    const struct returned *r = context;
    const uint64_t end = reader->is_running ? UINT64_MAX : reader->position;
    struct esdb_query q = *reader->selection;
    uint64_t position = 0;
    if (reader->kind == ES_READER_PROJECTION || reader->kind == ES_READER_VIEW || end <= reader->start)
        return 0;
    q.to_version = r->last_version;
    q.from_position = reader->start;
    q.to_position = end - 1;
    const int rc = es_first_selected(r->db, &q, r->stream, &position, err);
    if (rc == 0)
        es_warn(ES_WARN_AFFECTED_CONSUMERS,
                "%.*s: %s %s may have passed its events while they were deleted, from position %" PRIu64
                " on, and does not get them again",
                (int)r->stream.len, r->stream.at, reader->noun, reader->name, position);
    return rc;
}

uint64_t es_last_deletion(esdb *db, struct esdb_text stream) {
    const struct esdb_text type = fmt_text(fmt_tombstone_type(FMT_TOMBSTONE_DELETED));
    char room[FMT_NAME_ROOM];
    struct esdb_event deletion;
    struct esdb_query q;
    esdb_cursor *cursor;
    esdb_query_init(&q);
    q.types = &type;
    q.type_count = 1;
    if (es_newest_event(db, fmt_name_join(room, FMT_META_PREFIX, stream), &q, &cursor, &deletion, NULL) != 0)
        return 0;
    esdb_cursor_close(cursor);
    return deletion.position;
}

/* Returns the version below which the stream was deleted already when it was last deleted; 0 also if that is unknown. */
static uint64_t end_of_earlier_deletion(esdb *db, struct esdb_text stream) {
    struct es_stream_tombstones then;
    const uint64_t position = es_last_deletion(db, stream);
    return position > 0 && es_tombstones_of(db, stream, position, &then, NULL) == 0 ? then.deleted_before : 0;
}

static void hint_at_earlier_deletion(esdb *db, struct esdb_text stream) {
    const uint64_t before = end_of_earlier_deletion(db, stream);
    char name[FMT_STREAM_ID_MAX + 1] = "";
    memcpy(name, stream.at, stream.len);
    if (before > es_first_visible(db, stream))
        es_hint("%s: the events before version %" PRIu64 ", which an earlier deletion had hidden, are back too; "
                "to hide them permanently, run: esdb-stream truncate --before %" PRIu64 " -S %s %s",
                name, before, before, ES_SHELL_WORD(esdb_path(db)), ES_SHELL_OPERAND(name));
}

int es_stream_undelete_if(esdb *db, struct esdb_text stream_id, int64_t expected, struct esdb_receipt *out,
                          struct esdb_error *err) {
    struct returned r = {db, stream_id, UINT64_MAX};
    struct es_stream_tombstones tombstones;
    bool is_name = stream_id.len > 0 && stream_id.len <= FMT_STREAM_ID_MAX;
    if (is_name && es_tombstones_of(db, stream_id, UINT64_MAX, &tombstones, NULL) == 0 && tombstones.deleted_before > 0)
        r.last_version = tombstones.deleted_before - 1;
    int rc = es_stream_undelete(db, stream_id, expected, out, err);
    if (rc != 0)
        return rc;
    if (es_is_watched())
        hint_at_earlier_deletion(db, stream_id);
    es_visit_readers(&(struct es_reader_visit){db, stream_id, warn_if_past, &r}, stream_id);
    return 0;
}
