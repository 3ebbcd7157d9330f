/* Fuzzes zones. The input is lines of data, which make the events of a segment, whether they are JSON or not. Each must have its marks.
 * Its first line is also taken as patches to the index of that segment, three bytes each: offset (16 bits) and value. */
#include <assert.h>
#include <stdlib.h>

#include "libcore/files/table_file.h"
#include "libcore/index/zone_table.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A zone has three events. */
static void add_line(struct es_zone_builder *b, struct esdb_text line, uint32_t ordinal) {
    char *copy = malloc(line.len + 1); /* at the end of its memory, so that a sanitizer sees any read beyond it */
    if (!copy)
        abort();
    const bool is_binary = line.len > 0 && *line.at == '#';
    const struct fmt_event e = {.flags = FMT_EVENT_HAS_DATA | (is_binary ? FMT_EVENT_BINARY : 0),
                                .stream_id = FMT_TEXT("s"),
                                .data = {memcpy(copy + 1, line.at, line.len), line.len}};
    const uint64_t end_offset = (ordinal + UINT64_C(1)) * ES_ZONE_SIZE / 3;
    es_zone_builder_add(b, &(struct es_zoned_place){.end_offset = end_offset, .ordinal = ordinal}, &e);
    free(copy);
}

/* Without escapes, a line is marked as it is, apart from the quotes of a string. */
static void check_line(const struct fmt_table *t, struct esdb_text line, uint32_t zone) {
    uint32_t mark;
    if (memchr(line.at, '\\', line.len))
        return;
    for (size_t at = 1; at + 1 < line.len; at++)
        if (fmt_zone_mark((struct esdb_text){line.at + at, line.len - 1 - at}, &mark))
            assert(es_zone_table_marked(t, zone / 64 * 64, mark) >> zone % 64 & 1);
}

static bool next_line(struct esdb_text *rest, struct esdb_text *out) {
    if (rest->len == 0)
        return false;
    const char *end = memchr(rest->at, '\n', rest->len);
    *out = (struct esdb_text){rest->at, end ? (size_t)(end - rest->at) : rest->len};
    const size_t len = out->len + (end != NULL);
    *rest = (struct esdb_text){rest->at + len, rest->len - len};
    return true;
}

static void make_index(struct esdb_text lines, struct es_buffer *image) {
    const struct fmt_table_header h = {
        .kind = FMT_TABLE_SEGMENT, .first_index = 1, .last_index = 1, .log_size = 1u << 30};
    struct es_zone_builder *zones = es_zone_builder_new();
    struct fmt_table_builder b;
    struct esdb_text line;
    if (!zones)
        abort();
    for (uint32_t ordinal = 0; next_line(&lines, &line); ordinal++)
        add_line(zones, line, ordinal);
    es_zone_builder_finish(zones);
    fmt_table_begin(&b, &h, es_table_image_block, image);
    if (es_zone_table_write(zones, &b) < 0 || fmt_table_end(&b) < 0)
        abort();
    es_zone_builder_free(zones);
}

static void ask_patched(struct es_buffer *image, struct esdb_text patches) {
    struct es_zone_end end;
    struct fmt_table t;
    for (size_t i = 0; i + 3 <= patches.len; i += 3)
        image->chars[fmt_get16(patches.at + i) % image->len] = patches.at[i + 2];
    for (size_t at = 0; at < image->len; at += FMT_BLOCK_SIZE)
        fmt_put64(image->at + at + 4088, fmt_checksum(image->at + at, 4088));
    if (fmt_table_open(&t, image->at, image->len))
        return;
    for (uint32_t n = 0; es_zone_table_end(&t, n, &end) == 0; n++) {
        assert(n <= image->len && (uint64_t)end.frame_offset8 * 8 < t.header.log_size);
        es_zone_table_marked(&t, n / 64 * 64, n * 7919 % FMT_ZONE_MARKS);
        es_zone_table_with_fact(&t, n / 64 * 64, 1 + n % FMT_FACT_LAST);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct esdb_text input = {(const char *)data, size};
    struct esdb_text rest = input, line;
    struct es_buffer image = {0};
    struct fmt_table t;
    if (size == 0 || size > 4096)
        return 0;
    make_index(input, &image);
    if (fmt_table_open(&t, image.at, image.len))
        abort();
    for (uint32_t ordinal = 0; next_line(&rest, &line); ordinal++)
        check_line(&t, line, ordinal / 3);
    rest = input;
    next_line(&rest, &line);
    ask_patched(&image, line);
    es_buffer_release(&image);
    return 0;
}
