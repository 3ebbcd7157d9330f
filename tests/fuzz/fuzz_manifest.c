/* Fuzzes the manifests of both kinds of backup. An accepted manifest must survive printing and parsing. */
#include <assert.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "libcore/backup/backup_manifest.h"
#include "libcore/backup/target_manifest.c"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* ---- of a continuous backup, with the keys of its objects: it must name no file outside the store ---- */

static int parse_copy(struct esdb_text text, struct es_target_manifest *m) {
    char *copy = strndup(text.at, text.len);
    assert(copy);
    int rc = parse(copy, "target", m, NULL);
    free(copy);
    return rc;
}

static void check_round_trip(const struct es_target_manifest *m) {
    struct es_target_manifest again = {0};
    struct es_buffer first = {0}, second = {0};
    assert(es_target_manifest_print(m, &first) == 0);
    assert(parse_copy(es_buffer_text(&first), &again) == 0);
    assert(es_target_manifest_print(&again, &second) == 0);
    if (m->now.replaced_us == 0) /* otherwise the last state is also a past one, and is printed twice */
        assert(fmt_text_equal(es_buffer_text(&first), es_buffer_text(&second)));
    es_buffer_release(&first);
    es_buffer_release(&second);
    es_target_manifest_release(&again);
}

static void as_target_manifest(const uint8_t *data, size_t size) {
    struct es_target_manifest m = {0};
    if (parse_copy((struct esdb_text){(const char *)data, size}, &m) == 0) {
        for (ES_EACH(es_file_part, part, m.parts))
            assert(ES_PATH(&m, part)[0] != '/' && !strstr(ES_PATH(&m, part), "/../"));
        check_round_trip(&m);
    }
    es_target_manifest_release(&m);
}

/* ---- backup.manifest: as it is, and followed by its digest, which takes the fuzzer past that check ---- */

static void examine(const char *text, size_t len) {
    struct es_backup_manifest m, again;
    struct es_buffer printed = {0};
    if (es_manifest_parse(text, len, &m) != NULL)
        return;
    for (size_t i = 0; i < es_manifest_count(&m); i++)
        assert(es_manifest_find(&m, es_manifest_segment(&m, i)->name) == es_manifest_segment(&m, i));
    assert(es_manifest_print(&m, &printed) == 0);
    assert(es_manifest_parse(printed.chars, printed.len, &again) == NULL);
    assert(memcmp(&m, &again, offsetof(struct es_backup_manifest, segments)) == 0);
    assert(fmt_text_equal(es_buffer_text(&m.segments), es_buffer_text(&again.segments)));
    assert(m.archive_runs == again.archive_runs && m.archives.len == again.archives.len);
    es_buffer_release(&printed);
    es_manifest_release(&again);
    es_manifest_release(&m);
}

static void as_backup_manifest(const uint8_t *data, size_t size) {
    struct es_buffer whole = {0};
    examine((const char *)data, size);
    es_buffer_add(&whole, data, size);
    es_buffer_printf(&whole, "digest: %016" PRIx64 "\n", fmt_checksum(data, size));
    examine(whole.chars, whole.len);
    es_buffer_release(&whole);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    as_target_manifest(data, size);
    as_backup_manifest(data, size);
    return 0;
}
