/* erased_states.c: see erased_states.h. */
#include "libcore/retention/erased_states.h"

#include <errno.h>
#include <stdlib.h>

#include "libcore/append/roll.h"
#include "libcore/index/stream_names.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/only_copies.h"
#include "libcore/snapshot/kind_change.h"
#include "libcore/store/store.h"
#include "libcore/subscription/system_events.h"

#define RECORD_TYPE "$state-erased"

/* A run that is under way fails when it saves, because it expects the version before this one. */
static int discard_projection(esdb *db, struct esdb_text name, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    const struct esdb_text stream = fmt_name_join(room, FMT_FOLD_PREFIX, name);
    struct esdb_receipt receipt;
    esdb_batch *b;
    if (esdb_batch_open(&b) < 0)
        return es_fail(err, -ENOMEM, "%s", room);
    int rc = es_system_add(b, stream, "$folded", FMT_TEXT("{}"), err);
    if (rc == 0)
        rc = esdb_append(db, b, ESDB_USE_RESERVE, &receipt, err);
    esdb_batch_close(b);
    return rc;
}

static int discard(esdb *db, struct es_saved_state state, struct esdb_error *err) {
    return state.stream.len == 0 ? discard_projection(db, state.name, err) : es_snapshots_delete_state(db, state, err);
}

/* id.len 0: it gets a new id. */
static int append_record(esdb *db, struct esdb_text id, struct esdb_text data, struct esdb_error *err) {
    const struct esdb_new_event e = {.stream_id = FMT_TEXT(FMT_ERASED_STATES_STREAM),
                                     .event_type = FMT_TEXT(RECORD_TYPE),
                                     .event_id = id,
                                     .data = data,
                                     .system = true};
    return es_append_one(db, &e, ESDB_USE_RESERVE, err);
}

/* The record comes first, because an erasure that is repeated after a crash would not find a discarded state. It has only a hash of
 * the stream's name, which must go if the stream is permanently deleted. */
int es_state_erase(esdb *db, struct es_saved_state state, struct esdb_error *err) {
    char room[FMT_CLOSED_LEN];
    struct es_saved_state hashed = state;
    struct es_buffer data = {0};
    if (state.stream.len > 0)
        hashed.stream = es_tombstones_hashed(state.stream, room);
    es_kept_state_put(hashed, &(struct es_kept_copies){0}, &data);
    const int rc = data.failed ? es_fail(err, -ENOMEM, "saved states")
                               : append_record(db, FMT_TEXT(""), es_buffer_text(&data), err);
    es_buffer_release(&data);
    return rc == 0 ? discard(db, state, err) : rc;
}

/* ---- repeating ---- */

struct taking {
    esdb *to;
    struct es_name_list discarded;
    bool changed;
    struct esdb_error *err;
};

/* Discards the recorded state if it is in this stream of snapshots or of a projection's states. */
static int discard_if_in(struct taking *t, struct esdb_text records, struct es_saved_state state) {
    char room[FMT_CLOSED_LEN];
    if (state.stream.len == 0) {
        if (!fmt_text_equal(fmt_name_after(records, FMT_FOLD_PREFIX), state.name))
            return 0;
    } else {
        const struct esdb_text stream = fmt_name_after(records, FMT_SNAPSHOT_PREFIX);
        struct es_stream_tombstones tombstones;
        if (!fmt_text_equal(es_tombstones_hashed(stream, room), state.stream))
            return 0;
        const int rc = es_tombstones_of(t->to, stream, UINT64_MAX, &tombstones, t->err);
        if (rc != 0 || tombstones.closed)
            return rc;
        state.stream = stream;
    }
    es_name_list_add_state(&t->discarded, state);
    return discard(t->to, state, t->err);
}

static int discard_recorded(struct taking *t, struct es_saved_state state) {
    struct esdb_text *names = NULL;
    size_t count = 0;
    const char *prefix = state.stream.len == 0 ? FMT_FOLD_PREFIX : FMT_SNAPSHOT_PREFIX;
    int rc = es_readable_stream_names(t->to, fmt_text(prefix), &names, &count, t->err);
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = discard_if_in(t, names[i], state);
    free(names);
    return rc;
}

/* A repeated record keeps its id, so a state that was saved after it stays. */
static int take(void *context, const struct esdb_event *record) {
    struct taking *t = context;
    char room[FMT_NAME_ROOM];
    struct es_saved_state state;
    struct esdb_event known;
    struct esdb_query q;
    esdb_cursor *cursor;
    if (record->binary || !es_kept_state_read(record->data, room, &state))
        return 0;
    esdb_query_init(&q);
    q.ids = &record->event_id;
    q.id_count = 1;
    int rc = es_newest_event(t->to, record->stream_id, &q, &cursor, &known, t->err);
    if (rc == 0)
        esdb_cursor_close(cursor);
    if (rc != ESDB_END)
        return rc;
    t->changed = true;
    rc = discard_recorded(t, state);
    return rc == 0 ? append_record(t->to, record->event_id, record->data, t->err) : rc;
}

int es_erased_states_take(esdb *from, esdb *to, bool *changed, struct esdb_error *err) {
    const struct esdb_text stream = FMT_TEXT(FMT_ERASED_STATES_STREAM);
    const struct esdb_query q = es_stream_query(&stream, ESDB_WITH_SYSTEM);
    struct taking t = {.to = to, .err = err};
    const int rc = es_each_event(from, &q, take, &t, err);
    if (t.discarded.text.len > 0)
        es_warn(ES_WARN_AFFECTED_CONSUMERS, "a later erasure has given up %s", es_name_list_end(&t.discarded));
    es_buffer_release(&t.discarded.text);
    *changed |= t.changed;
    return rc == 0 && t.changed ? es_roll_now(to, err) : rc;
}
