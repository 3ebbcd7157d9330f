#include "libcore/query/one_event.h"

#include <inttypes.h>
#include <stdio.h>

#include "format/system_streams.h"
#include "libcore/base/error.h"
#include "libcore/query/hidden.h"

struct esdb_query es_stream_query(const struct esdb_text *stream, unsigned flags) {
    struct esdb_query q;
    esdb_query_init(&q);
    q.flags = ESDB_LITERAL | flags;
    q.streams = stream;
    q.stream_count = 1;
    return q;
}

int es_each_event(esdb *db, const struct esdb_query *q, int (*fn)(void *context, const struct esdb_event *e),
                  void *context, struct esdb_error *err) {
    struct esdb_event e;
    esdb_cursor *c = NULL;
    int rc = es_cursor_open(db, q, NULL, &c, err);
    while (rc == 0 && (rc = esdb_cursor_next(c, &e, err)) == 0)
        rc = fn(context, &e);
    esdb_cursor_close(c);
    return rc < 0 ? es_fail(err, rc, "%s", esdb_path(db)) : 0;
}

static int read_newest(esdb *db, struct esdb_text stream, struct esdb_query *q, unsigned flags, esdb_cursor **cursor,
                       struct esdb_event *out, struct esdb_error *err) {
    q->flags = ESDB_WITH_SYSTEM | ESDB_LITERAL | ESDB_REVERSE | flags;
    q->streams = &stream;
    q->stream_count = 1;
    q->limit = 1;
    int rc = es_cursor_open(db, q, NULL, cursor, err);
    q->streams = NULL;
    q->stream_count = 0;
    if (rc < 0)
        return rc;
    rc = esdb_cursor_next(*cursor, out, err);
    if (rc != 0)
        esdb_cursor_close(*cursor);
    return rc;
}

int es_newest_event(esdb *db, struct esdb_text stream, struct esdb_query *q, esdb_cursor **cursor,
                    struct esdb_event *out, struct esdb_error *err) {
    return read_newest(db, stream, q, 0, cursor, out, err);
}

int es_stored_event(esdb *db, struct esdb_text stream, uint64_t version, esdb_cursor **cursor, struct esdb_event *out,
                    struct esdb_error *err) {
    struct esdb_query q;
    esdb_query_init(&q);
    q.from_version = q.to_version = version;
    return read_newest(db, stream, &q, ES_WITH_HIDDEN, cursor, out, err);
}

int es_one_event(esdb *db, struct esdb_text stream, int64_t version, esdb_cursor **cursor, struct esdb_event *out,
                 struct esdb_error *err) {
    struct esdb_query q;
    esdb_query_init(&q);
    if (version >= 0)
        q.from_version = q.to_version = (uint64_t)version;
    return es_newest_event(db, stream, &q, cursor, out, err);
}

struct esdb_query es_erasures_query(uint64_t from_position) {
    static const struct esdb_text all = {FMT_META_PREFIX "*", FMT_LEN(FMT_META_PREFIX) + 1};
    static const struct esdb_text types[] = {{"$event-erased", 13}, {"$stream-closed", 14}};
    struct esdb_query q = es_stream_query(&all, 0);
    q.flags = ESDB_WITH_SYSTEM; /* a pattern */
    q.types = types;
    q.type_count = 2;
    q.from_position = from_position;
    return q;
}

int es_open_erasures(esdb *db, uint64_t from_position, esdb_cursor **out, struct esdb_error *err) {
    struct esdb_query q = es_erasures_query(from_position);
    return es_cursor_open(db, &q, NULL, out, err);
}

int es_cursor_next_unquoted(esdb_cursor *c, struct esdb_event *out, struct esdb_error *why) {
    why->code = 0;
    int rc = esdb_cursor_next(c, out, why);
    if (rc == ESDB_ESELECT || rc == ESDB_EINVALID)
        snprintf(why->text, sizeof why->text, "cannot %s the event at position %" PRIu64 "; reading it tells why",
                 rc == ESDB_ESELECT ? "filter" : "upcast", why->offset);
    return rc;
}
