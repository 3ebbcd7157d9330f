/* truncation_end.c: see truncation_end.h. */
#include "libcore/query/truncation_end.h"

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "format/tombstone_record.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/query/removals.h"

#define POSITION_KEY "truncated_position"
#define TIME_KEY "truncated_epoch_us"

static int stop_at_removal(void *removal, const struct esdb_event *e) {
    struct es_removal r;
    if (!es_removal_read(e, &r))
        return 0;
    *(struct es_removal *)removal = r;
    return ESDB_END;
}

/* A salvage replaces a lost event by a blank one, whose position and time may be too early. */
static bool may_be_guessed(const esdb *db, const struct es_event_trace *t) {
    return t->checksum == 0 && db->settings.features_optional & ES_OPTION_SALVAGED;
}

/* If retention has already removed the last version, as when a user truncates archived events, its newest record says where that
 * was. Returns zeros if the end is unknown. */
static struct es_truncation_end find_end(esdb *db, struct esdb_text stream, uint64_t last_version) {
    struct es_event_trace last;
    if (es_stream_trace(db, stream, last_version, &last, NULL) == 0 && !may_be_guessed(db, &last))
        return (struct es_truncation_end){last.position, last.epoch_us};

    char room[FMT_NAME_ROOM];
    const struct esdb_text meta = fmt_name_join(room, FMT_META_PREFIX, stream);
    const struct esdb_query q = es_stream_query(&meta, ESDB_WITH_SYSTEM | ESDB_REVERSE | ES_MAY_SKIP);
    struct es_removal newest = {0};
    if (es_each_event(db, &q, stop_at_removal, &newest, NULL) < 0 || newest.last_version != last_version)
        return (struct es_truncation_end){0};
    return (struct es_truncation_end){newest.last_position, newest.last_epoch_us};
}

void es_truncation_types_read(const struct esdb_event *e, struct es_removed_types *out) {
    const struct esdb_text metadata = e->metadata.at ? e->metadata : FMT_TEXT("{}");
    es_removed_types_read(fmt_json_get(metadata, "types"), out);
    out->lack_metadata = fmt_text_is(fmt_json_get(metadata, "metadata"), "false");
}

/* An earlier truncation on request has the types of all that precede it. */
static int add_earlier_types(void *sum, const struct esdb_event *e) {
    struct es_removed_types types;
    struct es_removal r;
    if (!fmt_text_is(e->event_type, fmt_tombstone_type(FMT_TOMBSTONE_TRUNCATED)))
        return 0;
    es_truncation_types_read(e, &types);
    es_removed_types_join(sum, &types);
    return es_removal_read(e, &r) ? 0 : ESDB_END;
}

/* A truncation also hides the events that retention has archived, so it takes over the types of the earlier records. */
static void find_types(esdb *db, struct esdb_text stream, uint64_t first, uint64_t before,
                       struct es_removed_types *out) {
    char room[FMT_NAME_ROOM];
    const struct esdb_text meta = fmt_name_join(room, FMT_META_PREFIX, stream);
    const struct esdb_query q = es_stream_query(&meta, ESDB_WITH_SYSTEM | ESDB_REVERSE | ES_MAY_SKIP);
    *out = ES_NO_REMOVED_TYPES;
    if (first < before)
        es_removed_types_find(db, stream, first, before - 1, out);
    if (first > 0 && es_each_event(db, &q, add_earlier_types, out, NULL) < 0)
        *out = (struct es_removed_types){0};
}

void es_truncation_end_put(esdb *db, struct esdb_text stream, uint64_t first, uint64_t before, struct es_buffer *out) {
    struct es_removed_types types;
    const struct es_truncation_end end = find_end(db, stream, before - 1);
    if (end.epoch_us == 0)
        return;
    es_put_object(out, NULL);
    es_put_number(out, POSITION_KEY, end.position);
    es_put_number(out, TIME_KEY, end.epoch_us);
    find_types(db, stream, first, before, &types);
    es_removed_types_put(&types, out);
    es_put_end(out);
}

bool es_truncation_end_read(const struct esdb_event *e, struct es_truncation_end *out) {
    return es_json_number(e->metadata, POSITION_KEY, &out->position) &&
           es_json_number(e->metadata, TIME_KEY, &out->epoch_us);
}
