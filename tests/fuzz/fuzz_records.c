/* Fuzzes the records of system streams: tombstones, subscriptions and their selectors, links, schemas and their examples, and
 * Durable Streams. The first newline separates the event's type from its data. Tombstones and selectors must round-trip. */
#include "format/text/compare.h"
#include "format/tombstone_record.h"
#include "libcore/archive/archive_presence.h"
#include "libcore/index/unexpired.h"
#include "libcore/link/link.h"
#include "libcore/schema/schema.h"
#include "libcore/stream/ds_record.h"
#include "libcore/subscription/subscription.h"
#include "tests/fuzz/lib/compact_json.h"
#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void as_tombstone(const struct esdb_event *e) {
    struct fmt_event record = {.flags = FMT_EVENT_HAS_DATA, .event_type = e->event_type, .data = e->data};
    struct fmt_tombstone t, again;
    if (!fmt_tombstone_decode(&record, &t))
        return;
    char *room = malloc(FMT_TOMBSTONE_ROOM + t.erased.len);
    assert(room);
    record.data = (struct esdb_text){room, fmt_tombstone_encode(&t, room)};
    assert(fmt_tombstone_decode(&record, &again));
    assert(again.deleted_before == t.deleted_before && again.truncated_before == t.truncated_before);
    assert(again.archived_from == t.archived_from && fmt_text_equal(again.erased, t.erased));
    for (uint64_t from, to; fmt_tombstone_next_erased(&t.erased, &from, &to);)
        assert(from <= to);
    free(room);
}

/* Returns the canonical form of a selector, which the caller frees, or NULL. */
static char *rewrite_selector(struct esdb_text json) {
    esdb_selector *selector;
    char *written;
    if (esdb_selector_read(json, &selector, NULL) != 0)
        return NULL;
    int rc = esdb_selector_write(esdb_selector_query(selector), &written, NULL);
    esdb_selector_close(selector);
    return rc == 0 ? written : NULL;
}

static void as_selector(struct esdb_text json) {
    char *first = rewrite_selector(json);
    if (!first)
        return;
    char *second = rewrite_selector(fmt_text(first));
    assert(second && strcmp(first, second) == 0);
    free(first);
    free(second);
}

static void as_subscription(const struct esdb_event *e) {
    struct es_sub_record record = {0};
    es_sub_decode(e, &(struct es_sub_state){0});
    if (es_sub_decode_record(e, &record) != 0)
        return;
    as_selector(fmt_text(record.selector));
    free(record.selector);
}

static void as_schema(struct esdb_text json) {
    struct es_schema schema = {.def.event_type = FMT_TEXT("T")};
    struct es_pool pool = {0};
    es_schema_decode(json, &pool, &schema);
    es_pool_release(&pool);
}

static void as_example(struct esdb_text json) {
    char *room = malloc(json.len);
    assert(room);
    esdb_event_parse(json, room, &(struct esdb_event){0}, NULL);
    free(room);
}

static void as_durable_stream(struct esdb_text json) {
    struct es_ds_settings settings = {0};
    es_ds_decode_settings(json, &settings);
    assert(memchr(settings.type, '\0', sizeof settings.type) && memchr(settings.seq, '\0', sizeof settings.seq));
    es_ds_decode_progress(json, &(struct es_ds_progress){0});
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct esdb_text names;
    if (es_unexpired_decode((struct esdb_text){(const char *)data, size}, &(struct es_unexpired_header){0}, &names))
        assert(names.len == 0 || strlen(names.at) < names.len);
    struct esdb_text ranges;
    if (es_presence_decode((struct esdb_text){(const char *)data, size}, &(struct esdb_bookmark){0}, &ranges))
        assert(ranges.len < size);
    const uint8_t *newline = memchr(data, '\n', size);
    if (!newline)
        return 0;
    size_t type_len = (size_t)(newline - data), len;
    char *json = compact_json(newline + 1, size - type_len - 1, &len);
    if (!json)
        return 0;
    const struct esdb_event e = {.event_type = {(const char *)data, type_len}, .data = {json, len}};
    as_tombstone(&e);
    as_subscription(&e);
    as_schema(e.data);
    as_example(e.data);
    as_durable_stream(e.data);
    es_link_decode_record(&e, &(struct es_link_record){0});
    es_link_decode_checkpoint(&e, &(struct es_link_checkpoint){0});
    free(json);
    return 0;
}
