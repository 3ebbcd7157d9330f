/* stream_load.c: a whole stream in one call, for languages in which each call into C costs more than reading an event. */
#include <errno.h>
#include <inttypes.h>
#include <sys/param.h>

#include "libcore/append/in_touch.h"
#include "libcore/base/buffer.h"
#include "libcore/base/error.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/cursor_archives.h"
#include "libcore/query/lost_versions.h"
#include "libcore/store/range_check.h"

/* Adds the events, separated by commas. archive: NULL, or where the events are that the log lacks. Returns 1 if no version was
 * missing, 0, or an error. */
static int put_events(esdb *db, const struct esdb_query *q, esdb_archive *archive, struct es_buffer *b,
                      struct esdb_error *err) {
    struct esdb_event e;
    esdb_cursor *c;
    uint64_t count = 0;
    int rc = esdb_cursor_resume(db, q, NULL, 0, &c, err);
    if (rc < 0)
        return rc;
    if (archive)
        rc = esdb_cursor_add_archives(c, q, archive, err);
    for (; rc == 0; count++) {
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
    return rc == ESDB_END ? count == q->limit : rc;
}

static int check_archived(esdb_archive *archive, const struct esdb_query *q, struct esdb_error *err) {
    const int rc = esdb_archive_range_lacks(archive, q, err);
    return rc == 1 ? ESDB_EINCOMPLETE : rc;
}

static int put_with_archives(esdb *db, const struct esdb_query *q, struct es_buffer *b, struct esdb_error *err) {
    esdb_archive *archive;
    int rc = esdb_archive_open(db, NULL, ESDB_SEARCH_ARCHIVES, &archive, err);
    if (rc < 0)
        return rc;
    rc = put_events(db, q, archive, b, err);
    if (rc == 0)
        rc = check_archived(archive, q, err);
    esdb_archive_close(archive);
    return rc < 0 ? rc : 0;
}

/* No from_version leaves out a gap alone, so the name of the failure accepts it. */
static int check_not_lost(esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc = es_lost_versions_check(db, q, (struct es_needed_versions){0}, &why);
    if (rc == ESDB_EINCOMPLETE)
        rc = es_failure(ES_WARN_LOST_EVENTS, "%s", why.text);
    return es_pass_on(err, rc, &why);
}

static int fail_as_truncated(struct esdb_text stream, uint64_t version, uint64_t first, struct esdb_error *err) {
    return es_fail_stream(err, ESDB_EINCOMPLETE, stream,
                          "version %" PRIu64 " is missing, because the stream was truncated, by retention or by hand; "
                          "from_version=%" PRIu64 " loads what is left",
                          version, first);
}

/* Looks at the present end of the store, because the cursor also obeys a deletion that came after the load began. A caller that
 * begins after version 0 continues a state, which a deletion has ended. */
static int put_whole(esdb *db, const struct esdb_query *q, bool searches_archives, struct es_buffer *b,
                     struct esdb_error *err) {
    const struct esdb_text stream = q->streams[0];
    const size_t empty_len = b->len;
    struct es_range_check destroyed = {.reason = ESDB_LACK_REMOVED, .reads_archives = true};
    struct es_stream_tombstones t;
    int rc = put_events(db, q, NULL, b, err);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    rc = check_not_lost(db, q, err);
    if (rc == 0)
        rc = es_tombstones_of(db, stream, UINT64_MAX, &t, err);
    if (rc != 0 || q->from_version >= t.first_version)
        return rc;
    if (q->from_version > 0 && (t.closed || q->from_version < t.deleted_before))
        return es_fail_stream(err, ESDB_EINCOMPLETE, stream,
                              "version %" PRIu64 " is missing, because the stream was deleted", q->from_version);
    if (t.closed || t.truncated_before <= t.deleted_before)
        return 0;
    if (!searches_archives || es_range_check(db, q, &destroyed, NULL) != 0)
        return fail_as_truncated(stream, MAX(q->from_version, t.deleted_before), t.first_version, err);
    b->len = empty_len;
    return put_with_archives(db, q, b, err);
}

int esdb_stream_load(esdb *db, struct esdb_text stream_id, uint64_t from_version, unsigned flags, char **json,
                     int64_t *version, struct esdb_error *err) {
    uint64_t end;
    int64_t last = -1;
    if (flags & ~(unsigned)(ESDB_UPCAST | ESDB_SEARCH_ARCHIVES))
        return es_fail(err, ESDB_EUSAGE, "loading a stream takes no flags but ESDB_UPCAST and ESDB_SEARCH_ARCHIVES");
    int rc = es_begin_read(db, stream_id, err);
    if (rc == 0)
        rc = esdb_end_position(db, &end, err);
    if (rc == 0)
        rc = esdb_stream_version_at(db, stream_id, end, &last, err);
    if (rc < 0)
        return rc;

    struct es_buffer b = {0};
    es_buffer_add(&b, "[", 1);
    if (last >= 0 && from_version <= (uint64_t)last) {
        struct esdb_query q;
        esdb_query_init(&q);
        q.flags = (flags & ESDB_UPCAST) | ESDB_LITERAL;
        q.streams = &stream_id;
        q.stream_count = 1;
        q.from_version = from_version;
        q.to_position = end - 1;
        q.limit = (uint64_t)last - from_version + 1; /* if none is missing, the cursor need not look for more */
        rc = put_whole(db, &q, flags & ESDB_SEARCH_ARCHIVES, &b, err);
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
