/* Any bytes as the parts of a request that esdb-httpd parses itself: target, headers, and the values of Durable Streams. */
#include <assert.h>
#include <stdlib.h>

#include "serve/ds/syntax.c" /* fuzz targets are not linked with the tools' code */
#include "serve/http/bookmarks.c"
#include "serve/http/released_bookmarks.c"
#include "serve/http/syntax.c"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Whatever is decoded is UTF-8, and there is a segment for each slash of the path. */
static void try_target(const char *raw) {
    void *room = malloc(sv_target_room(raw));
    struct http_target t;

    assert(room);
    if (!sv_parse_target(raw, room, &t)) {
        assert(*raw != '/' || t.segment_count == occurrences(raw, '/') - occurrences(strchrnul(raw, '?'), '/'));
        for (size_t i = 0; i < t.segment_count; i++)
            assert(fmt_utf8_valid(t.segments[i], strlen(t.segments[i]), NULL));
        for (size_t i = 0; i < t.pair_count; i++)
            assert(!t.pairs[i].value || fmt_utf8_valid(t.pairs[i].value, strlen(t.pairs[i].value), NULL));
    }
    free(room);
}

static void try_headers(const char *text) {
    char again[HTTP_BOOKMARK_ROOM];
    struct http_bookmark m, same;

    assert(sv_quality(text, "application/json") <= 4003);
    assert(!sv_has_tag(text, "\"7\"") || strstr(text, "\"7") || *text == '*');
    assert(!sv_is_local_host(text) || !strpbrk(text, "@/ "));
    if (sv_parse_id(text, &m)) {
        assert(sv_print_id(again, &m.bookmark) < sizeof again && sv_parse_id(again, &same));
        assert(same.number == m.number && strcmp(same.bookmark.history, m.bookmark.history) == 0);
    }
    if (sv_parse_tag(text, &m)) {
        sv_print_tag(again, "s", m.number, &m.bookmark, NULL);
        assert(sv_parse_tag(again, &same) && same.number == m.number && same.stream == sv_name_hash("s"));
    }
}

/* A number has one spelling, and a content type can go into a header. */
static void try_ds_values(const char *text) {
    char again[DS_OFFSET_ROOM], type[DS_TYPE_ROOM], same[DS_TYPE_ROOM];
    struct ds_offset offset, next;
    uint64_t n;

    if (sv_ds_parse_offset(text, &offset))
        assert(sv_ds_parse_offset(sv_ds_put_offset(again, &offset), &next) && next.version == offset.version);
    if (sv_ds_parse_number((struct esdb_text){text, strlen(text)}, &n))
        assert(snprintf(again, sizeof again, "%" PRIu64, n) > 0 && strcmp(again, text) == 0 && n <= DS_NUMBER_MAX);
    if (sv_ds_parse_time(text, &n))
        assert(strlen(text) >= strlen("1970-01-01T00:00:00Z"));
    if (!sv_ds_parse_type(text, type))
        return;
    assert(!strpbrk(type, "\r\n,") && sv_ds_parse_type(type, same) && strcmp(type, same) == 0);
    assert(sv_ds_kind(type) != DS_JSON || strncasecmp(text, "application/json", 16) == 0);
}

/* A receiver of server-sent events sees only data lines, and in them the text with LF for each line break. */
static void try_ds_lines(struct esdb_text text) {
    struct es_buffer b = {0};

    sv_ds_put_lines(&b, text);
    char *lines = b.chars;
    size_t len = b.len, from = 0;

    assert(!b.failed);
    assert(!memchr(lines, '\r', len) && lines[len - 1] == '\n');
    for (const char *at = lines, *end; at < lines + len; at = end + 1) {
        end = memchr(at, '\n', (size_t)(lines + len - at));
        assert(end - at >= 5 && memcmp(at, "data:", 5) == 0);
        for (at += 5 + (at[5] == ' '); at < end; at++, from++)
            assert(from < text.len && *at == text.at[from]);
        assert(from == text.len ? end + 1 == lines + len : ends_line(text.at[from]));
        from += 1 + (from + 1 < text.len && memcmp(text.at + from, "\r\n", 2) == 0);
    }
    assert(from == text.len + 1);
    free(lines);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    char *text = size > 0 ? strndup((const char *)data, size) : NULL;

    if (!text)
        return 0;
    try_target(text);
    try_headers(text);
    try_ds_values(text);
    try_ds_lines((struct esdb_text){(const char *)data, size});
    free(text);
    return 0;
}
