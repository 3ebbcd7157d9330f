/* stream_load.c: a whole stream in one call, for languages in which each call into C costs more than reading an event. */
#include <errno.h>
#include <inttypes.h>

#include "libcore/base/buffer.h"
#include "libcore/base/error.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/lost_versions.h"

/* A caller that begins after version 0 continues a state, and needs all events from there on. */
static int check_not_hidden(struct esdb_text stream, uint64_t version, const struct es_stream_tombstones *t,
                            struct esdb_error *err) {
    if (version >= t->first_version)
        return 0;
    const char *cause = version < t->truncated_before ? "truncated, by retention or by hand" : "deleted";
    return es_fail_stream(err, ESDB_EINCOMPLETE, stream, "version %" PRIu64 " is missing, because the stream was %s",
                          version, cause);
}

/* A caller that begins at version 0 may be content with what is left, as of a log. */
static void warn_if_truncated(struct esdb_text stream, const struct es_stream_tombstones *t) {
    if (!t->closed && t->truncated_before > t->deleted_before)
        es_warn(ES_WARN_REMOVED_EVENTS,
                "%.*s: loaded without the events before version %" PRIu64 ", which were removed", (int)stream.len,
                stream.at, t->truncated_before);
}

static int warn_if_lost(esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc = es_lost_versions_check(db, q, (struct es_needed_versions){0}, &why);
    if (rc != ESDB_EINCOMPLETE)
        return es_pass_on(err, rc, &why);
    es_warn(ES_WARN_LOST_EVENTS, "%s; loaded the remaining events", why.text);
    return 0;
}

/* The caller has got `count` events. Looks at the present end of the store, because the cursor also obeys a deletion that
 * came after the load began. */
static int check_whole(esdb *db, const struct esdb_query *q, uint64_t count, struct esdb_error *err) {
    struct es_stream_tombstones tombstones;
    uint64_t end;
    if (count == q->limit)
        return 0;
    int rc = esdb_end_position(db, &end, err);
    if (rc == 0)
        rc = warn_if_lost(db, q, err);
    if (rc == 0)
        rc = es_tombstones_of(db, q->streams[0], end, &tombstones, err);
    if (rc != 0)
        return rc;
    if (q->from_version > 0)
        return check_not_hidden(q->streams[0], q->from_version, &tombstones, err);
    warn_if_truncated(q->streams[0], &tombstones);
    return 0;
}

/* Adds the events, separated by commas. */
static int put_events(esdb *db, const struct esdb_query *q, struct es_buffer *b, struct esdb_error *err) {
    struct esdb_event e;
    esdb_cursor *c;
    int rc = esdb_cursor_resume(db, q, NULL, 0, &c, err);
    if (rc < 0)
        return rc;
    uint64_t count = 0;
    for (;; count++) {
        rc = esdb_cursor_next(c, &e, err);
        if (rc == 0 && es_buffer_reserve(b, 1 + esdb_event_json_room(&e)) < 0)
            rc = es_fail(err, -ENOMEM, "%s", esdb_path(db));
        if (rc != 0)
            break;
        if (count > 0)
            b->chars[b->len++] = ',';
        b->len += esdb_event_json(&e, b->chars + b->len);
    }
    esdb_cursor_close(c);
    return rc == ESDB_END ? check_whole(db, q, count, err) : rc;
}

int esdb_stream_load(esdb *db, struct esdb_text stream_id, uint64_t from_version, unsigned flags, char **json,
                     int64_t *version, struct esdb_error *err) {
    uint64_t end;
    int64_t last = -1;
    if (flags & ~(unsigned)ESDB_UPCAST)
        return es_fail(err, ESDB_EUSAGE, "loading a stream takes no flag but ESDB_UPCAST");
    int rc = esdb_end_position(db, &end, err);
    if (rc == 0)
        rc = esdb_stream_version_at(db, stream_id, end, &last, err);
    if (rc < 0)
        return rc;

    struct es_buffer b = {0};
    es_buffer_add(&b, "[", 1);
    if (last >= 0 && from_version <= (uint64_t)last) {
        struct esdb_query q;
        esdb_query_init(&q);
        q.flags = flags | ESDB_LITERAL;
        q.streams = &stream_id;
        q.stream_count = 1;
        q.from_version = from_version;
        q.to_position = end - 1;
        q.limit = (uint64_t)last - from_version + 1; /* if none is missing, the cursor need not look for more */
        rc = put_events(db, &q, &b, err);
    }
    if (rc < 0) {
        es_buffer_release(&b);
        return rc;
    }
    es_buffer_add(&b, "]", 1);
    char *text = es_buffer_take(&b);
    if (!text)
        return es_fail(err, -ENOMEM, "%s", esdb_path(db));
    *json = text;
    *version = last;
    return 0;
}
