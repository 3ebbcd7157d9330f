#include "libcore/query/erased_event.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "format/tombstone_record.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/index/bookmark.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/query/removals.h"

void es_erased_event_put(const struct es_erased_event *x, struct es_buffer *out) {
    if (x->epoch_us == 0)
        return;
    es_put_object(out, NULL);
    es_put_number(out, "epoch_us", x->epoch_us);
    if (x->checksum)
        es_put_formatted(out, "checksum", "%016" PRIx64, x->checksum);
    es_put_end(out);
}

bool es_erased_event_read(const struct esdb_event *e, struct es_erased_event *out) {
    struct esdb_text value;
    *out = (struct es_erased_event){0};
    if (!fmt_text_is(e->event_type, fmt_tombstone_type(FMT_TOMBSTONE_ERASED)) || e->binary ||
        !es_json_number(e->data, "version", &out->version))
        return false;
    (void)es_json_number(e->metadata, "epoch_us", &out->epoch_us);
    if (e->metadata.at && fmt_json_find(e->metadata, "checksum", &value) && value.len == 18)
        out->checksum = strtoull(value.at + 1, NULL, 16);
    return true;
}

struct placeholder_search {
    uint64_t version, position;
    bool is_found;
};

static int find_earlier_place(void *context, const struct esdb_event *e) {
    struct placeholder_search *s = context;
    struct es_removal r;
    if (!es_removal_read(e, &r) || r.last_version < s->version)
        return 0;
    s->is_found = r.last_version == s->version && r.last_position < s->position;
    return ESDB_END;
}

/* A restore gives the version of a removed event to a placeholder, which follows the position that is recorded for that event.
 * ESDB_ENOTFOUND: the trace is of such a placeholder. */
static int refuse_placeholder(esdb *db, struct esdb_text stream, uint64_t version, uint64_t position,
                              struct esdb_error *err) {
    char name[FMT_NAME_ROOM];
    const struct esdb_text meta = fmt_name_join(name, FMT_META_PREFIX, stream);
    struct esdb_query q = es_stream_query(&meta, ESDB_WITH_SYSTEM | ES_MAY_SKIP);
    struct placeholder_search s = {.version = version, .position = position};
    struct es_stream_tombstones now;
    int rc = es_tombstones_of(db, stream, UINT64_MAX, &now, err);
    q.from_position = position;
    if (rc == 0 && version < now.truncated_before)
        rc = es_each_event(db, &q, find_earlier_place, &s, err);
    return rc == 0 && s.is_found ? ESDB_ENOTFOUND : rc;
}

int es_event_identity(esdb *db, struct esdb_text stream, uint64_t version, struct es_event_trace *out,
                      struct esdb_error *err) {
    struct es_frame_at at;
    int rc = es_stream_trace(db, stream, version, out, err);
    if (rc == 0)
        rc = refuse_placeholder(db, stream, version, out->position, err);
    if (rc == 0 && out->checksum && (rc = es_frame_at(db, out->position, &at, err)) == 0 &&
        at.frame.clock_us == out->epoch_us)
        out->checksum = 0;
    return rc;
}

bool es_erased_event_is(const struct es_erased_event *x, uint64_t epoch_us, uint64_t checksum) {
    return (!x->epoch_us || x->epoch_us == epoch_us) && (!x->checksum || !checksum || x->checksum == checksum);
}

static int add_erasure(void *out, const struct esdb_event *e) {
    struct es_erased_event x;
    return es_erased_event_read(e, &x) ? es_buffer_add(out, &x, sizeof x) : 0;
}

int es_erased_events(esdb *db, struct esdb_text stream, struct es_buffer *out, struct esdb_error *err) {
    char name[FMT_NAME_ROOM];
    struct esdb_text meta = fmt_name_join(name, FMT_META_PREFIX, stream);
    struct esdb_query q = es_stream_query(&meta, ESDB_WITH_SYSTEM);
    return es_each_event(db, &q, add_erasure, out, err);
}
