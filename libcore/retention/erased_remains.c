#include "libcore/retention/erased_remains.h"

#include "libcore/index/stream_names.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/erased_event.h"

static int range_remains(esdb *db, struct esdb_text stream, struct es_version_range erased, bool *out,
                         struct esdb_error *err) {
    for (uint64_t version = erased.from; version <= erased.to && !*out; version++) {
        struct es_event_trace trace;
        struct esdb_error why = {0};
        int rc = es_stream_trace(db, stream, version, &trace, &why);
        if (rc < 0 && rc != ESDB_ENOTFOUND)
            return es_pass_on(err, rc, &why);
        *out = rc == 0 && trace.checksum != 0;
    }
    return 0;
}

int es_stream_has_erased_data(esdb *db, const struct es_tombstones *tombstones, struct esdb_text stream, bool *out,
                              struct esdb_error *err) {
    int rc = 0;
    *out = false;
    if (es_tombstones_first(tombstones, stream) == UINT64_MAX) {
        int64_t last = -1;
        rc = es_stream_version_before(db, stream, UINT64_MAX, &last, err);
        *out = last >= 0;
        return rc;
    }
    size_t count;
    const struct es_version_range *erased = es_tombstones_ranges(tombstones, stream, &count);
    for (size_t i = 0; rc == 0 && !*out && i < count; i++)
        rc = range_remains(db, stream, erased[i], out, err);
    return rc;
}

struct search {
    const struct es_tombstones *tombstones;
    void (*fn)(void *context, struct esdb_text stream);
    void *context;
};

static int tell_if_forgotten(void *context, const struct es_directory_stream *stream) {
    const struct search *s = context;
    if (es_tombstones_is_forgotten(s->tombstones, stream->stream_id) &&
        !es_tombstones_knows(s->tombstones, stream->stream_id))
        s->fn(s->context, stream->stream_id);
    return 0;
}

int es_each_forgotten_remainder(esdb *db, const struct es_tombstones *tombstones,
                                void (*fn)(void *context, struct esdb_text stream), void *context,
                                struct esdb_error *err) {
    struct search s = {tombstones, fn, context};
    struct es_horizon visible;
    if (!tombstones->any_forgotten)
        return 0;
    const int rc = es_horizon(db, &visible, err);
    return rc < 0 ? rc : es_each_sealed_stream(db, visible.segment, FMT_TEXT(""), tell_if_forgotten, &s, err);
}

static void note_remainder(void *out, struct esdb_text stream) {
    (void)stream;
    *(bool *)out = true;
}

int es_log_has_erased_data(esdb *db, bool *out, struct esdb_error *err) {
    struct es_tombstones *tombstones;
    uint64_t end_position;
    int rc = esdb_end_position(db, &end_position, err);
    if (rc == 0)
        rc = es_tombstones_open(db, end_position, &tombstones, err);
    if (rc != 0)
        return rc;
    *out = false;
    rc = es_pass_on(err, tombstones->damage.code, &tombstones->damage);
    for (size_t i = 0; rc == 0 && !*out && i < tombstones->slots; i++)
        if (tombstones->slot[i].name_len > 0)
            rc = es_stream_has_erased_data(db, tombstones, es_tombstones_name(tombstones, &tombstones->slot[i]), out,
                                           err);
    if (rc == 0 && !*out)
        rc = es_each_forgotten_remainder(db, tombstones, note_remainder, out, err);
    es_tombstones_close(tombstones);
    return rc;
}

bool es_log_may_have_erased_data(esdb *db) {
    bool has_some = false;
    return es_log_has_erased_data(db, &has_some, NULL) != 0 || has_some;
}
