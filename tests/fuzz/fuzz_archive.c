/* Fuzzes the parsing of archive lines, manifests and keys. Accepted input must round-trip byte for byte. */
#include <assert.h>
#include <stdlib.h>

#include "format/archive_hashes.h"
#include "libcore/archive/archive.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void line(struct esdb_text text) {
    struct es_buffer room = {0};
    struct esdb_event e;
    if (es_archive_line(text, &room, &e) == NULL) {
        char *again = malloc(esdb_event_json_room(&e));
        assert(again && esdb_event_json(&e, again) == text.len && memcmp(again, text.at, text.len) == 0);
        free(again);
    }
    es_buffer_release(&room);
}

static void manifest(struct esdb_text text) {
    struct es_archive_manifest m = {0};
    struct es_buffer again = {0};
    if (es_archive_manifest_parse(text, &m) == NULL) {
        assert(es_archive_manifest_print(&m, &again) == 0);
        assert(again.len == text.len && memcmp(again.at, text.at, text.len) == 0);
    }
    es_buffer_release(&again);
    es_archive_manifest_release(&m);
}

static void key(struct esdb_text text) {
    char name[FMT_STREAM_NAME_MAX], again[FMT_ARCHIVE_KEY_ROOM];
    uint64_t from, to;
    size_t len;
    if (fmt_archive_key_parse(text, name, &len, &from, &to)) {
        assert(fmt_archive_key((struct esdb_text){name, len}, from, to, again) == text.len);
        assert(memcmp(again, text.at, text.len) == 0 && text.at[0] != '.' && text.at[0] != '/');
    }
}

static void index_record(const uint8_t *data, size_t size) {
    struct fmt_archive_hashes r;
    uint32_t hashes[16];
    unsigned char record[128];
    if (fmt_archive_hashes_decode(data, size, &r))
        assert(fmt_archive_hashes_size(r.count) <= size);
    if (size < sizeof hashes)
        return;
    memcpy(hashes, data, sizeof hashes);
    const uint32_t count = data[0] % 16;
    fmt_archive_hashes_encode(1, 2, hashes, count, record);
    assert(!fmt_archive_hashes_decode(record, fmt_archive_hashes_size(count) - 1, &r));
    assert(fmt_archive_hashes_decode(record, fmt_archive_hashes_size(count), &r));
    assert(fmt_archive_hashes_have_any(&r, hashes, 1) == (count > 0));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct esdb_text text = {(const char *)data, size};
    line(text);
    manifest(text);
    key(text);
    index_record(data, size);
    return 0;
}
