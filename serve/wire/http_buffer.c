/* http_buffer.c: see http_buffer.h. */
#include "serve/wire/http_buffer.h"

#include <stdarg.h>

#include "cmd/common/cmd.h"
#include "format/text/json.h"
#include "format/text/utf8.h"

#define ROOM_MIN 240u

void sv_release_buffer(struct http_buffer *b) {
    free(b->at);
    *b = (struct http_buffer){0};
}

char *sv_reserve(struct http_buffer *b, size_t n) {
    if (!b->at || b->room - b->len < n) {
        size_t room = b->room ? 2 * b->room : ROOM_MIN;

        b->room = room > b->len + n ? room : b->len + n;
        b->at = cmd_grow(b->at, b->room);
    }
    return b->at + b->len;
}

void sv_add(struct http_buffer *b, const char *bytes, size_t len) {
    if (len == 0)
        return;
    memcpy(sv_reserve(b, len), bytes, len);
    b->len += len;
}

void sv_text(struct http_buffer *b, const char *text) {
    sv_add(b, text, strlen(text));
}

void sv_printf(struct http_buffer *b, const char *format, ...) {
    for (size_t wanted = 1;;) {
        char *at = sv_reserve(b, wanted);
        va_list args;

        va_start(args, format);
        wanted = (size_t)vsnprintf(at, b->room - b->len, format, args) + 1;
        va_end(args);
        if (wanted <= b->room - b->len) {
            b->len += wanted - 1;
            return;
        }
    }
}

void sv_string(struct http_buffer *b, struct esdb_text text) {
    sv_text(b, "\"");
    while (text.len > 0) {
        size_t good = text.len;
        bool is_valid = fmt_utf8_valid(text.at, text.len, &good);
        char *at = sv_reserve(b, 6 * text.len);

        b->len += fmt_json_escape(text.at, is_valid ? text.len : good, at);
        if (is_valid)
            break;
        sv_text(b, "\\ufffd");
        text = (struct esdb_text){text.at + good + 1, text.len - good - 1};
    }
    sv_text(b, "\"");
}

void sv_event(struct http_buffer *b, const struct esdb_event *e) {
    char *at = sv_reserve(b, esdb_event_json_room(e));

    b->len += esdb_event_json(e, at);
}
