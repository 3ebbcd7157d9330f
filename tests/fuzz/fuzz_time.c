/* Fuzzes the TIME argument of --since and similar options. An accepted time must be between 1970 and the largest
 * 17-digit value, and must round-trip as epoch_us. Also fuzzes the times of imports, where --map reads all that --preserve does. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/esdb.h"
#include "libcore/filter/logged_time.h"
#include "libcore/import/event_time.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The first line is the format. */
static void parse_formatted(struct esdb_text text, struct es_offset_cache *offsets) {
    const char *end = text.len > 0 ? memchr(text.at, '\n', text.len) : NULL;
    size_t len = end ? (size_t)(end - text.at) : 0;
    struct es_time_format format;
    uint64_t logged;

    if (es_time_format_compile((struct esdb_text){text.at, len}, &format))
        return;
    struct esdb_text line = {text.at + len + 1, text.len - len - 1};

    if (es_formatted_time(line, &format, line.len % 2, 1763910245123456, offsets, &logged) == ES_LOGGED_FOUND)
        assert(logged > 0);
}

static void parse_imported(struct esdb_text text) {
    char wrong[300] = "", strictly[ES_EVENT_TIME_ROOM];
    uint64_t printed = 0, strict;
    bool is_valid = es_printed_time(text, (struct esdb_text){".t", 2}, &printed, wrong, sizeof wrong);
    bool is_checked = es_event_time_check(text, strictly);

    static struct es_offset_cache offsets;
    uint64_t logged;

    if (es_logged_is_found(es_logged_time(text, text.len % 2 ? "YMD" : NULL, 1763910245123456, &offsets, &logged)))
        assert(logged > 0);
    if (es_unix_time_in_first_field(text, &logged))
        assert(logged > 0);
    if (es_shows_clock(text))
        assert(text.len >= strlen("9:30:15"));
    parse_formatted(text, &offsets);
    assert(is_valid ? printed > 0 : wrong[0] != '\0');
    if (es_event_time(text, &strict, strictly))
        assert(is_checked && is_valid && printed == strict);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const uint64_t now_us = 1763910245123456;
    struct esdb_error err = {0};
    char *copy = malloc(size ? size : 1), again[24];
    uint64_t us = 0, same = 0;
    int rc;

    assert(copy);
    if (size > 0)
        memcpy(copy, data, size);
    rc = esdb_time_parse((struct esdb_text){copy, size}, now_us, &us, &err);
    parse_imported((struct esdb_text){copy, size});
    free(copy);
    assert(rc == 0 ? err.code == 0 : err.code == rc && err.text[0]);
    if (rc != 0 || us < 100000000000000 || us > 99999999999999999)
        return 0;

    int len = snprintf(again, sizeof again, "%" PRIu64, us);

    assert(esdb_time_parse((struct esdb_text){again, (size_t)len}, now_us, &same, &err) == 0 && same == us);
    return 0;
}
