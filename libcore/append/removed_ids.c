/* removed_ids.c: see removed_ids.h. */
#include "libcore/append/removed_ids.h"

#include "format/checksum.h"
#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/batch/batch.h"
#include "libcore/os/calls.h"

#define REMOVED_TYPE "$id-removed"
#define END_TYPE "$ids-recorded"
#define FINGERPRINT_LEN 16u

static const struct esdb_text stream_name = {FMT_REMOVED_IDS_STREAM, FMT_LEN(FMT_REMOVED_IDS_STREAM)};

/* Not the name, which must not outlive a permanent deletion. */
static uint64_t hash_of(struct esdb_text stream) {
    return fmt_checksum(stream.at, stream.len) % ES_NUMBER_SMALL;
}

bool es_id_is_derived(struct esdb_text id) {
    if (id.len != 36 || id.at[14] != '8')
        return false;
    for (size_t i = 0; i < id.len; i++) {
        bool is_dash = i == 8 || i == 13 || i == 18 || i == 23;
        bool is_digit = fmt_is_digit(id.at[i]) || (id.at[i] >= 'a' && id.at[i] <= 'f');
        if (is_dash ? id.at[i] != '-' : !is_digit)
            return false;
    }
    return true;
}

bool es_removed_id_is_needed(const struct fmt_event *e) {
    return es_id_is_derived(e->event_id) && !fmt_is_system(e->stream_id);
}

/* Returns the digits of the fingerprint, which tells a repeat from the result of another event at the same position. */
static struct esdb_text fingerprint_of(const struct fmt_event *e) {
    struct esdb_text value, none = {NULL, 0};
    if (!(e->flags & FMT_EVENT_HAS_METADATA) || !fmt_json_find(e->metadata, ES_SOURCE_KEY, &value))
        return none;
    struct esdb_text digits = fmt_json_body(value);
    return digits.len == FINGERPRINT_LEN && strspn(digits.at, "0123456789abcdef") == digits.len ? digits : none;
}

int es_removed_id_add(esdb_batch *b, const struct fmt_event *e, uint64_t position, uint64_t clock_us,
                      struct esdb_error *err) {
    struct es_buffer data = {0}, metadata = {0};
    struct esdb_text fingerprint = fingerprint_of(e);
    es_put_object(&data, NULL);
    es_put_number(&data, "stream", hash_of(e->stream_id));
    es_put_number(&data, "position", position);
    es_put_number(&data, "version", e->version);
    es_put_number(&data, "epoch_us", e->epoch_us);
    es_put_number(&data, "until_us", clock_us + FMT_WEEK_US);
    es_put_end(&data);
    if (fingerprint.at) {
        es_put_object(&metadata, NULL);
        es_put_text(&metadata, ES_SOURCE_KEY, fingerprint);
        es_put_end(&metadata);
    }
    const struct esdb_new_event record = {
        .stream_id = stream_name, .event_type = FMT_TEXT(REMOVED_TYPE), .event_id = e->event_id, .system = true};
    return es_batch_add_written(b, record, &data, &metadata, err);
}

int es_removed_ids_end(esdb_batch *b, struct esdb_error *err) {
    const struct esdb_new_event end = {
        .stream_id = stream_name, .event_type = {END_TYPE, FMT_LEN(END_TYPE)}, .system = true};
    return esdb_batch_add(b, &end, err);
}

bool es_removed_id_read(const struct fmt_event *record, struct es_removed_id *out) {
    uint64_t until_us;
    return fmt_text_is(record->event_type, REMOVED_TYPE) && es_json_number(record->data, "stream", &out->stream) &&
           es_json_number(record->data, "position", &out->position) &&
           es_json_number(record->data, "version", &out->version) &&
           es_json_number(record->data, "epoch_us", &out->epoch_us) &&
           es_json_number(record->data, "until_us", &until_us) && until_us > es_clock_us();
}

bool es_removed_id_was_in(const struct es_removed_id *r, struct esdb_text stream) {
    return r->stream == hash_of(stream);
}
