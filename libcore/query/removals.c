#include "libcore/query/removals.h"

#include <inttypes.h>
#include <stddef.h>
#include <string.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "format/tombstone_record.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/log/shared_head.h"
#include "libcore/query/one_event.h"

#define MEMBER(name) \
    { #name, offsetof(struct es_removal, name) }

static const struct {
    const char *key;
    size_t at;
} members[] = {MEMBER(first_version), MEMBER(first_position), MEMBER(first_epoch_us), MEMBER(last_version),
               MEMBER(last_position), MEMBER(last_epoch_us),  MEMBER(archived)};

void es_removal_put(const struct es_removal *r, struct es_buffer *out) {
    es_put_object(out, NULL);
    for (size_t i = 0; i < sizeof members / sizeof *members; i++) {
        uint64_t n;
        memcpy(&n, (const char *)r + members[i].at, sizeof n);
        es_put_number(out, members[i].key, n);
    }
    es_put_end(out);
}

/* Returns false for truncations that were not made by retention, or by version 0.1. */
static bool parse(const struct esdb_event *e, struct es_removal *out) {
    out->stream = fmt_name_after(e->stream_id, FMT_META_PREFIX);
    for (size_t i = 0; i < sizeof members / sizeof *members; i++) {
        uint64_t n;
        if (!es_json_number(e->metadata, members[i].key, &n))
            return false;
        memcpy((char *)out + members[i].at, &n, sizeof n);
    }
    return out->stream.len > 0;
}

static bool overlaps(const struct es_removal *r, const struct esdb_query *q) {
    return r->last_position >= q->from_position && r->first_position <= q->to_position &&
           r->last_version >= q->from_version && r->first_version <= q->to_version && r->last_epoch_us >= q->since_us &&
           r->first_epoch_us <= q->until_us;
}

int es_removals_each(esdb *db, struct es_stream_filter *streams, const struct esdb_query *q, uint64_t from, uint64_t to,
                     int (*fn)(void *context, const struct es_removal *r, struct esdb_error *err), void *context,
                     struct esdb_error *err) {
    struct esdb_text type = fmt_text(fmt_tombstone_type(FMT_TOMBSTONE_TRUNCATED));
    /* A record follows its events. */
    struct esdb_query records = es_erasures_query(from > q->from_position ? from : q->from_position);
    esdb_cursor *c;
    records.types = &type;
    records.type_count = 1;
    records.to_position = to;
    int rc = es_cursor_open(db, &records, NULL, &c, err);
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
        else if (next == 0 && parse(&e, &r) && overlaps(&r, q) && es_stream_filter_wants(streams, r.stream))
            rc = fn(context, &r, err);
    }
    esdb_cursor_close(c);
    return rc;
}

struct missed {
    char stream[FMT_NAME_ROOM]; /* the first; "": none */
    uint64_t last_version;      /* of that stream */
    bool has_others;
};

static int note_missed(void *context, const struct es_removal *r, struct esdb_error *err) {
    struct missed *m = context;
    (void)err;
    if (!m->stream[0])
        fmt_name_join(m->stream, "", r->stream);
    if (fmt_text_is(r->stream, m->stream))
        m->last_version = r->last_version;
    else
        m->has_others = true;
    return m->has_others ? ESDB_END : 0;
}

int es_removals_check(esdb *db, struct es_stream_filter *streams, const struct esdb_query *q, uint64_t from,
                      uint64_t end, struct esdb_error *err) {
    struct missed m = {.stream = ""};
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
    rc = es_removals_check(db, &streams, q, 0, UINT64_MAX, err);
    es_stream_filter_release(&streams);
    return rc == ESDB_EINCOMPLETE ? 1 : rc;
}
