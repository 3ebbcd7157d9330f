#include "libcore/query/erasure_notice.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "format/event_keys.h"
#include "libcore/base/number.h"
#include "libcore/index/segment_view.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"

bool es_is_notice_type(struct esdb_text event_type) {
    return fmt_text_is(event_type, fmt_tombstone_type(FMT_TOMBSTONE_ERASED)) ||
           fmt_text_is(event_type, fmt_tombstone_type(FMT_TOMBSTONE_CLOSED));
}

int es_notices_check_query(const struct esdb_query *q, struct esdb_error *err) {
    bool has_system = q->flags & ESDB_WITH_SYSTEM;
    if (!(q->flags & ESDB_WITH_ERASURES))
        return 0;
    for (size_t i = 0; i < q->stream_count; i++)
        has_system |= fmt_is_system(q->streams[i]);
    if (has_system)
        return es_fail(err, ESDB_EUSAGE,
                       "system streams and the copies of a link have no notices of erasures; select their sources");
    return 0;
}

/* The reason stays behind: it is free text, and not meant for everybody who may read the stream. */
bool es_notice_show(const struct fmt_event *e, uint64_t position, struct esdb_event *out) {
    struct fmt_tombstone t;
    if (!fmt_is_meta(e->stream_id) || !fmt_tombstone_decode(e, &t))
        return false;
    es_event_show(e, position, out);
    out->stream_id = fmt_name_after(e->stream_id, FMT_META_PREFIX);
    out->data = out->metadata = (struct esdb_text){0};
    out->version = t.deleted_before > 0 ? t.deleted_before - 1 : 0;
    if (t.kind == FMT_TOMBSTONE_ERASED) /* without a version, it only hides the placeholders of a restored stream */
        return es_json_number(e->data, "version", &out->version);
    return t.kind == FMT_TOMBSTONE_CLOSED;
}

/* ---- indexes ---- */

int es_notices_add_names(struct esdb_text **names, size_t *count) {
    const size_t streams = *count;
    struct esdb_text *all = realloc(*names, (streams + 1) * (2 * sizeof *all + FMT_NAME_ROOM));
    if (!all)
        return -ENOMEM;
    char *rooms = (char *)(all + 2 * streams);
    for (size_t i = 0; i < streams; i++)
        if (all[i].len <= FMT_STREAM_ID_MAX)
            all[(*count)++] = fmt_name_join(rooms + i * FMT_NAME_ROOM, FMT_META_PREFIX, all[i]);
    *names = all;
    return 0;
}

int es_notices_add_keys(uint64_t **hashes, size_t *count) {
    const struct esdb_query erasures = es_erasures_query(0);
    uint64_t *all = realloc(*hashes, (*count + erasures.type_count) * sizeof *all);
    if (!all)
        return -ENOMEM;
    for (size_t i = 0; i < erasures.type_count; i++)
        all[(*count)++] = fmt_event_key_hash(FMT_EVENT_KEY_TYPE, erasures.types[i]);
    *hashes = all;
    return 0;
}

/* ---- names that compaction has removed ---- */

const char *es_closed_pattern_key(struct esdb_text pattern, char room[ES_CLOSED_KEY_ROOM]) {
    snprintf(room, ES_CLOSED_KEY_ROOM, "matches_%016" PRIx64, (uint64_t)XXH3_64bits(pattern.at, pattern.len));
    return room;
}

const char *es_closed_partition_key(uint32_t parts, char room[ES_CLOSED_KEY_ROOM]) {
    snprintf(room, ES_CLOSED_KEY_ROOM, "partition_of_%" PRIu32, parts);
    return room;
}

struct search {
    const struct es_stream_filter *streams;
    uint64_t unread;
    uint64_t missed; /* position of the tombstone; 0: none */
};

static bool may_match(const struct es_stream_filter *f, const struct es_pattern *p, const struct esdb_event *record) {
    const struct esdb_text text = {p->text, p->len};
    char hashed[FMT_CLOSED_LEN], key[ES_CLOSED_KEY_ROOM];
    uint64_t matches;
    if (!p->literal)
        return !es_json_number(record->metadata, es_closed_pattern_key(text, key), &matches) || matches != 0;
    if (f->partitions > 0 && esdb_partition(text, f->partitions) != f->partition)
        return false;
    size_t len = fmt_tombstone_closed_name(text, hashed);
    return fmt_text_equal(record->stream_id, (struct esdb_text){hashed, len});
}

static bool may_be_selected(const struct es_stream_filter *f, const struct esdb_event *record) {
    char key[ES_CLOSED_KEY_ROOM];
    uint64_t part;
    if (es_json_number(record->metadata, es_closed_partition_key(f->partitions, key), &part) && part != f->partition)
        return false;
    if (f->flags & (ESDB_ALL | ESDB_REGEX))
        return true;
    for (size_t i = 0; i < f->stream_count; i++)
        if (may_match(f, &f->streams[i], record))
            return true;
    return false;
}

static int check_record(void *context, const struct esdb_event *e) {
    struct search *s = context;
    uint64_t closed_at;
    if (!es_json_number(e->metadata, ES_CLOSED_AT_KEY, &closed_at))
        closed_at = e->position;
    if (closed_at < s->unread || !may_be_selected(s->streams, e))
        return 0;
    s->missed = closed_at;
    return ESDB_END;
}

int es_notices_check_forgotten(esdb *db, const struct es_stream_filter *streams, uint64_t unread, uint64_t from,
                               uint64_t end, struct esdb_error *err) {
    const struct esdb_text records = FMT_TEXT(FMT_CLOSED_PREFIX "*");
    struct esdb_query q = es_erasures_query(from > unread ? from : unread);
    struct search s = {.streams = streams, .unread = unread};
    struct esdb_error why = {0};
    if (unread == 0 || q.from_position >= end) /* who has read nothing has nothing to delete */
        return 0;
    q.flags |= ES_MAY_SKIP;
    q.streams = &records;
    q.to_position = end - 1;
    int rc = es_each_event(db, &q, check_record, &s, &why);
    if (s.missed == 0) /* damage is left to whoever reads that part of the log */
        return rc == ESDB_ECORRUPT ? 0 : es_pass_on(err, rc, &why);
    return es_fail(err, ESDB_EINCOMPLETE,
                   "retention removed the name of a stream that was permanently deleted by position %" PRIu64
                   ", so there is no notice of it, and it may have been selected; rebuild the read model. "
                   "To avoid this, read between a deletion and the next scavenge, or use a subscription",
                   s.missed);
}
