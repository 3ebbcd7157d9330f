/* closed_notes.c: see closed_notes.h. */
#include "libcore/stream/closed_notes.h"

#include <errno.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/base/json_writer.h"
#include "libcore/query/kept_states.h"
#include "libcore/query/one_event.h"
#include "libcore/stream/delete.h"

int es_closed_position(esdb *db, struct esdb_text stream, uint64_t *out, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    const struct esdb_text type = fmt_text(fmt_tombstone_type(FMT_TOMBSTONE_CLOSED));
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *c;
    esdb_query_init(&q);
    q.types = &type;
    q.type_count = 1;
    const int rc = es_newest_event(db, fmt_name_join(room, FMT_META_PREFIX, stream), &q, &c, &e, err);
    if (rc != 0)
        return rc;
    *out = e.position;
    esdb_cursor_close(c);
    return 0;
}

/* Copies the kept states and the reason, if there are any, from the tombstone of a permanently deleted stream. */
static int put_closing_terms(esdb *db, struct esdb_text stream, struct es_buffer *out, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    struct esdb_event e;
    struct esdb_text reason;
    esdb_cursor *c;
    int rc = es_one_event(db, fmt_name_join(room, FMT_META_PREFIX, stream), -1, &c, &e, err);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    const struct esdb_text kept = es_kept_states_of(&e);
    if (kept.len > 0)
        es_put_json(out, ES_KEPT_KEY, kept);
    if (!e.binary && fmt_json_find(e.data, "reason", &reason))
        es_put_json(out, "reason", reason);
    esdb_cursor_close(c);
    return 0;
}

static int add_closed_note(esdb *db, struct esdb_text stream, struct esdb_text metadata, esdb_batch *b,
                           struct esdb_error *err) {
    const struct fmt_tombstone closed = {.kind = FMT_TOMBSTONE_CLOSED};
    char name[FMT_CLOSED_LEN], state[FMT_TOMBSTONE_ROOM];
    struct es_buffer data = {0};
    es_buffer_add(&data, state, fmt_tombstone_encode(&closed, state) - 1); /* without the brace */
    int rc = put_closing_terms(db, stream, &data, err);
    es_put_end(&data);

    const struct esdb_new_event e = {.stream_id = {name, fmt_tombstone_closed_name(stream, name)},
                                     .event_type = fmt_text(fmt_tombstone_type(closed.kind)),
                                     .data = es_buffer_text(&data),
                                     .metadata = metadata,
                                     .system = true};
    if (rc == 0)
        rc = data.failed ? es_fail(err, -ENOMEM, "%s", db->path) : esdb_batch_add(b, &e, err);
    es_buffer_release(&data);
    return rc;
}

int es_closed_note(esdb *db, const struct esdb_text *streams, const struct esdb_text *metadata, size_t count,
                   struct esdb_error *err) {
    struct esdb_receipt r;
    esdb_batch *b;
    int rc = esdb_batch_open(&b);
    if (rc < 0)
        return es_fail(err, rc, "%s", db->path);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        rc = add_closed_note(db, streams[i], metadata[i], b, err);
        if (rc == 0 && (i + 1 == count || esdb_batch_count(b) == ES_DECISIONS_MAX)) {
            rc = esdb_append(db, b, ESDB_USE_RESERVE, &r, err);
            esdb_batch_clear(b);
        }
    }
    esdb_batch_close(b);
    return rc;
}
