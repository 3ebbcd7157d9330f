/* sorted_events.c: see sorted_events.h. */
#include "libcore/import/sorted_events.h"

#include <assert.h>
#include <string.h>

enum { FIELDS, STREAM, TYPE, ID, DATA, METADATA, DATA_TYPE, METADATA_TYPE, TEXTS };

/* What a record has besides its time and texts. There is no padding, which would be written too. */
struct fields {
    struct es_sorter_origin origin;
    uint64_t is_binary;
};

struct es_sorter *es_sorted_events_open(size_t memory) {
    return es_sorter_open(
        &(struct es_sorter_options){.memory = memory, .texts = TEXTS, .limit = UINT64_MAX, .purpose = "--sort"});
}

int es_sorted_events_add(struct es_sorter *s, const struct esdb_new_event *e, struct es_sorter_origin origin,
                         struct esdb_error *err) {
    const struct fields fields = {origin, e->binary};
    const struct esdb_text texts[TEXTS] = {[FIELDS] = {(const char *)&fields, sizeof fields},
                                           [STREAM] = e->stream_id,
                                           [TYPE] = e->event_type,
                                           [ID] = e->event_id,
                                           [DATA] = e->data,
                                           [METADATA] = e->metadata,
                                           [DATA_TYPE] = e->data_content_type,
                                           [METADATA_TYPE] = e->metadata_content_type};

    assert(!e->system);
    return es_sorter_add(s, (struct es_sort_key){.major = e->epoch_us}, texts, err);
}

int es_sorted_events_first(struct es_sorter *s, struct esdb_new_event *e, struct es_sorter_origin *origin,
                           struct esdb_error *err) {
    struct esdb_text texts[TEXTS];
    struct es_sort_key key;
    struct fields fields;
    const int rc = es_sorter_first(s, &key, texts, err);

    if (rc != 0)
        return rc;
    memcpy(&fields, texts[FIELDS].at, sizeof fields);
    *origin = fields.origin;
    *e = (struct esdb_new_event){.stream_id = texts[STREAM],
                                 .event_type = texts[TYPE],
                                 .event_id = texts[ID],
                                 .data = texts[DATA],
                                 .metadata = texts[METADATA],
                                 .data_content_type = texts[DATA_TYPE],
                                 .metadata_content_type = texts[METADATA_TYPE],
                                 .binary = fields.is_binary,
                                 .epoch_us = key.major};
    return 0;
}
