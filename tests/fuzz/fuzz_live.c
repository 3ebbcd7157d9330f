/* Fuzzes a live index shared with other processes. The input patches a valid index, three bytes per patch: offset
 * (16 bits) and value. If the first byte has bit 0 set, all checks are fixed up afterwards, so that the fuzzer gets
 * past them. Lookups must terminate, stay within the index and the segment, and return no ordinal that must not be
 * visible. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "format/bytes.h"
#include "format/event_keys.h"
#include "libcore/index/live_internal.h"
#include "libcore/index/segment_view.h"

#define EVENTS 60u
#define SHOWN 50u /* as if the others were not committed yet */
#define STREAMS 7u

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct {
    char path[64];
    esdb *db;
    struct es_view view;
    unsigned char *good; /* copy of the index */
} store;

static struct esdb_text name_of(uint32_t stream, char room[16]) {
    int len = snprintf(room, 16, "stream-%u", stream);

    return (struct esdb_text){room, (size_t)len};
}

static void remove_store(void) {
    char command[96];

    snprintf(command, sizeof command, "rm -rf '%s'", store.path);
    if (system(command) != 0)
        perror(store.path);
}

static void make_store(void) {
    const char *base = access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp";
    struct esdb_settings settings = {.durability = ESDB_NOT_DURABLE};
    struct esdb_error err = {0};
    struct esdb_receipt receipt;
    esdb_batch *batch;

    snprintf(store.path, sizeof store.path, "%s/esdb-fuzz-XXXXXX", base);
    assert(mkdtemp(store.path));
    atexit(remove_store);
    assert(esdb_create(store.path, &settings, &err) == 0 && esdb_open(store.path, ESDB_APPEND, &store.db, &err) == 0);
    assert(esdb_batch_open(&batch) == 0);
    for (uint32_t i = 0; i < EVENTS; i++) {
        char room[16], id[16];
        struct esdb_new_event e = {.stream_id = name_of(i * i % STREAMS, room), .event_type = {"T", 1}};

        e.event_id = (struct esdb_text){id, (size_t)snprintf(id, sizeof id, "id-%u", i)};
        esdb_batch_clear(batch);
        assert(esdb_batch_add(batch, &e, &err) == 0 && esdb_append(store.db, batch, 0, &receipt, &err) == 0);
    }
    esdb_batch_close(batch);
    assert(es_view_open(store.db, 1, SHOWN, &store.view, &err) == 0 && store.view.live);
    es_live_expect(store.db, 1u << 20); /* mapped, so that it can be reset quickly */
    assert(store.db->live.map && es_segment_map(store.db, store.view.seg, &err) == 0);
    store.good = malloc(store.db->live.size);
    assert(store.good);
    memcpy(store.good, store.db->live.map, store.db->live.size);
}

/* ---- patching ---- */

static void make_link_right(struct es_live *l, uint64_t place) {
    uint64_t word;

    es_live_get(l, es_live_word_at(l, place), &word, sizeof word);
    if (word)
        es_live_set_link(l, place, (uint32_t)word);
}

static void make_checks_right(struct es_live *l) {
    for (uint32_t i = 0; i < l->capacity; i++) {
        struct fmt_live_entry e;

        es_live_get(l, es_live_entry_at(i), &e, sizeof e);
        e.check = fmt_live_entry_check(&e, i);
        es_live_put(l, es_live_entry_at(i), &e, sizeof e);
        make_link_right(l, l->capacity + i);
        make_link_right(l, i);
    }
    for (uint32_t i = 0; i < l->key_capacity; i++) {
        struct fmt_live_key k;

        es_live_get(l, es_live_key_at(l, i), &k, sizeof k);
        k.check = fmt_live_key_check(&k, i);
        es_live_put(l, es_live_key_at(l, i), &k, sizeof k);
        make_link_right(l, ES_LIVE_KEY_PLACE + i);
    }
}

/* ---- lookups ---- */

static void ask_stream(const struct es_live *l, struct esdb_text stream) {
    struct fmt_live_entry e;
    uint32_t last, at;

    if (es_live_last(store.db, store.view.seg, stream, SHOWN, &last, &e) != 0)
        return;
    assert(last < SHOWN);
    for (uint32_t nth = 0; nth <= e.nth && nth < EVENTS; nth++)
        if (es_live_back(store.db, last, nth, &at) == 0)
            assert(at <= last && at < l->capacity);
}

static void ask_event(uint32_t ordinal) {
    struct fmt_live_entry e;
    struct fmt_event event;

    if (es_live_entry(store.db, ordinal, &e) && es_live_read(store.view.seg, &e, &event))
        (void)fmt_event_intact(store.view.seg->map + (uint64_t)e.offset8 * 8, &event);
}

static void ask_key(uint32_t i) {
    struct es_buffer found = {0};
    char id[16];
    size_t len = (size_t)snprintf(id, sizeof id, "id-%u", i);

    if (es_live_keys(store.db, fmt_event_key_hash(FMT_EVENT_KEY_ID, (struct esdb_text){id, len}), SHOWN, UINT64_MAX,
                     &found) == 0)
        for (size_t k = 0; k < found.len / 4; k++)
            assert(((const uint32_t *)(const void *)found.at)[k] < SHOWN);
    es_buffer_release(&found);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct es_live *l;
    char room[16];

    if (!store.db)
        make_store();
    if (size < 1)
        return 0;
    l = &store.db->live;
    memcpy(l->map + FMT_LIVE_HEADER_SIZE, store.good + FMT_LIVE_HEADER_SIZE, l->size - FMT_LIVE_HEADER_SIZE);
    for (size_t i = 1; i + 3 <= size; i += 3)
        l->map[FMT_LIVE_HEADER_SIZE + fmt_get16(data + i) % (l->size - FMT_LIVE_HEADER_SIZE)] = data[i + 2];
    if (data[0] & 1)
        make_checks_right(l);
    for (uint32_t i = 0; i <= STREAMS; i++)
        ask_stream(l, name_of(i, room));
    for (uint32_t i = 0; i < EVENTS; i++) {
        ask_event(i);
        ask_key(i);
    }
    return 0;
}
