#include "libcore/base/json_writer.h"

#include <inttypes.h>

#include "format/text/compare.h"
#include "format/text/hex.h"
#include "format/text/json.h"
#include "format/text/utf8.h"
#include "libcore/base/number.h"
#include "libcore/os/c_locale.h"

#define SHORT_MAX 32 /* bytes; longer texts are checked faster in blocks */

static void add(struct es_buffer *b, char c) {
    es_buffer_add(b, &c, 1);
}

static void separate(struct es_buffer *b) {
    if (b->len == 0)
        return;
    char last = b->chars[b->len - 1];
    if (last == '"' || last == '}' || last == ']' || fmt_is_digit(last) || last == 'e' || last == 'l')
        add(b, ',');
}

/* Keys and most names are short ASCII that needs no escape. False: this text is not, and nothing was added. */
static bool add_plain(struct es_buffer *b, struct esdb_text text) {
    static const bool is_plain[256] = {[' ' ... '!'] = true, ['#' ... '['] = true, [']' ... '~'] = true};

    if (text.len > SHORT_MAX || b->room - b->len < text.len + 2)
        return false;
    char *out = b->chars + b->len;
    for (size_t i = 0; i < text.len; i++) {
        unsigned char c = (unsigned char)text.at[i];
        if (!is_plain[c])
            return false;
        out[i + 1] = (char)c;
    }
    out[0] = out[text.len + 1] = '"';
    b->len += text.len + 2;
    return true;
}

static void add_quoted(struct es_buffer *b, struct esdb_text text) {
    if (add_plain(b, text))
        return;
    add(b, '"');
    while (text.len > 0) {
        size_t good = text.len;
        if (fmt_utf8_valid(text.at, text.len, &good))
            good = text.len;
        if (es_buffer_reserve(b, 6 * good) != 0)
            return;
        b->len += fmt_json_escape(text.at, good, b->chars + b->len);
        if (good == text.len)
            break;
        es_buffer_add_string(b, "\\ufffd");
        text = (struct esdb_text){text.at + good + 1, text.len - good - 1};
    }
    add(b, '"');
}

void es_put_key(struct es_buffer *b, struct esdb_text key) {
    separate(b);
    add_quoted(b, key);
    add(b, ':');
}

static void begin_value(struct es_buffer *b, const char *key) {
    if (key)
        es_put_key(b, fmt_text(key));
    else
        separate(b);
}

void es_put_object(struct es_buffer *b, const char *key) {
    begin_value(b, key);
    add(b, '{');
}

void es_put_end(struct es_buffer *b) {
    add(b, '}');
}

void es_put_array(struct es_buffer *b, const char *key) {
    begin_value(b, key);
    add(b, '[');
}

void es_put_array_end(struct es_buffer *b) {
    add(b, ']');
}

void es_put_text(struct es_buffer *b, const char *key, struct esdb_text text) {
    begin_value(b, key);
    add_quoted(b, text);
}

void es_put_string(struct es_buffer *b, const char *key, const char *string) {
    if (string)
        es_put_text(b, key, fmt_text(string));
    else
        es_put_null(b, key);
}

void es_put_formatted(struct es_buffer *b, const char *key, const char *format, ...) {
    struct es_buffer text = {0};
    va_list args;
    va_start(args, format);
    if (es_buffer_vprintf(&text, format, args) != 0)
        b->failed = true;
    va_end(args);
    es_put_text(b, key, es_buffer_text(&text));
    es_buffer_release(&text);
}

void es_put_hex(struct es_buffer *b, const char *key, const void *bytes, size_t len) {
    begin_value(b, key);
    add(b, '"');
    if (es_buffer_reserve(b, 2 * len + 1) != 0)
        return;
    fmt_hex_print(bytes, len, b->chars + b->len);
    b->len += 2 * len;
    add(b, '"');
}

void es_put_uuid(struct es_buffer *b, const char *key, const unsigned char id[16]) {
    char text[37];
    es_uuid_print(id, text);
    es_put_string(b, key, text);
}

void es_put_number(struct es_buffer *b, const char *key, uint64_t n) {
    char digits[20];
    begin_value(b, key);
    es_buffer_add(b, digits, (size_t)(es_number_print(digits, n) - digits));
}

void es_put_signed(struct es_buffer *b, const char *key, int64_t n) {
    begin_value(b, key);
    es_buffer_printf(b, "%" PRId64, n);
}

void es_put_fraction(struct es_buffer *b, const char *key, double x, int decimals) {
    const size_t room = (size_t)es_print_fixed(NULL, 0, x, decimals) + 1;
    begin_value(b, key);
    if (es_buffer_reserve(b, room) == 0)
        b->len += (size_t)es_print_fixed(b->chars + b->len, room, x, decimals);
}

void es_put_bool(struct es_buffer *b, const char *key, bool value) {
    es_put_json(b, key, fmt_text(value ? "true" : "false"));
}

void es_put_null(struct es_buffer *b, const char *key) {
    es_put_json(b, key, FMT_TEXT("null"));
}

void es_put_number_or_null(struct es_buffer *b, const char *key, bool is_known, uint64_t n) {
    if (is_known)
        es_put_number(b, key, n);
    else
        es_put_null(b, key);
}

void es_put_json(struct es_buffer *b, const char *key, struct esdb_text json) {
    begin_value(b, key);
    es_buffer_add_text(b, json.at ? json : FMT_TEXT("null"));
}
