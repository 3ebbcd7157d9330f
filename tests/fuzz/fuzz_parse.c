/* Parses a line by a pattern, as an access log and as logfmt. The first newline separates the pattern from the line. Whatever
 * they are, the result must be a JSON object that has the whole line, and nothing else if it does not match. */
#include <assert.h>
#include <string.h>

#include "format/text/compare.h"
#include "format/text/json.h"
#include "format/text/json_path.h"
#include "libcore/base/json_writer.h"
#include "libcore/filter/parse.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(struct es_parser *p, struct esdb_event e, struct esdb_text quoted) {
    struct es_parsed room = {0};
    struct fmt_json_value value;
    struct fmt_json_error wrong;
    assert(es_parse_event(p, &e, &room) == 0 && !e.binary);
    assert(fmt_json_scan(e.data.at, e.data.len, &value, &wrong) == FMT_JSON_OK && !value.has_space);
    assert(fmt_text_equal(fmt_json_get(e.data, "line"), quoted));
    assert(room.is_unmatched == (fmt_json_count(e.data) == 1));
    es_parsed_release(&room);
}

static void parse(struct esdb_text pattern, struct esdb_text line) {
    struct es_buffer json = {0}, quoted = {0};
    struct es_parser *p;
    if (es_parser_check(pattern, NULL) != 0)
        return;
    es_put_text(&json, NULL, pattern);
    es_put_text(&quoted, NULL, line);
    assert(es_parser_open(es_buffer_text(&json), &p, NULL) == 0);
    check(p, (struct esdb_event){.data = es_buffer_text(&quoted)}, es_buffer_text(&quoted));
    check(p, (struct esdb_event){.data = line, .binary = true}, es_buffer_text(&quoted));
    es_parser_close(p);
    es_buffer_release(&json);
    es_buffer_release(&quoted);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const uint8_t *newline = size ? memchr(data, '\n', size) : NULL;
    if (!newline)
        return 0;
    struct esdb_text pattern = {(const char *)data, (size_t)(newline - data)};
    struct esdb_text line = {(const char *)newline + 1, size - pattern.len - 1};
    parse(pattern, line);
    parse(FMT_TEXT("combined"), line);
    parse(FMT_TEXT("logfmt"), line);
    return 0;
}
