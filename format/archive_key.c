#include "format/archive_key.h"

#include <string.h>

#include "format/text/digits.h"
#include "format/text/hex.h"
#include "format/text/utf8.h"

static const char digits[] = "0123456789ABCDEF";

static bool is_plain(unsigned char c, bool first) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || fmt_is_digit((char)c) || c == '-' || c == '_' ||
           (c == '.' && !first);
}

size_t fmt_archive_folder(struct esdb_text stream_id, char out[FMT_ARCHIVE_KEY_ROOM]) {
    size_t len = 0, piece = 0;
    for (size_t i = 0; i < stream_id.len; i++) {
        unsigned char c = (unsigned char)stream_id.at[i];
        bool plain = is_plain(c, piece == 0);
        if (piece + (plain ? 1 : 3) > FMT_ARCHIVE_PIECE) {
            out[len++] = '~';
            out[len++] = '/';
            piece = 0;
            plain = is_plain(c, true);
        }
        piece += plain ? 1 : 3;
        if (plain) {
            out[len++] = (char)c;
        } else {
            out[len++] = '%';
            out[len++] = digits[c >> 4];
            out[len++] = digits[c & 15];
        }
    }
    out[len] = '\0';
    return len;
}

size_t fmt_archive_key(struct esdb_text stream_id, uint64_t from, uint64_t to, char out[FMT_ARCHIVE_KEY_ROOM]) {
    char *at = fmt_digits_print(out + fmt_archive_folder(stream_id, out), "/", from);
    at = fmt_digits_print(at, "-", to);
    memcpy(at, FMT_ARCHIVE_SUFFIX, sizeof FMT_ARCHIVE_SUFFIX);
    return (size_t)(at - out) + FMT_LEN(FMT_ARCHIVE_SUFFIX);
}

/* Decodes a directory name without checking that it is canonical. */
static bool decode(const char *at, const char *end, char stream_id[FMT_STREAM_NAME_MAX], size_t *len) {
    *len = 0;
    while (at < end) {
        char c = *at++;
        if (c == '~' && at < end && *at == '/') {
            at++;
            continue;
        }
        if (c == '%') {
            if (end - at < 2 || !fmt_hex_parse(at, 1, &c))
                return false;
            at += 2;
        }
        if (*len == FMT_STREAM_NAME_MAX)
            return false;
        stream_id[(*len)++] = c;
    }
    return *len > 0;
}

static bool take_version(struct esdb_text *text, uint64_t *out) {
    const bool has_leading_zero = text->len > 1 && text->at[0] == '0' && fmt_is_digit(text->at[1]);
    return !has_leading_zero && fmt_digits_take(text, out);
}

bool fmt_archive_range_parse(struct esdb_text name, uint64_t *from, uint64_t *to) {
    return take_version(&name, from) && fmt_text_skip(&name, "-") && take_version(&name, to) && *from <= *to &&
           fmt_text_is(name, FMT_ARCHIVE_SUFFIX);
}

bool fmt_archive_key_parse(struct esdb_text key, char stream_id[FMT_STREAM_NAME_MAX], size_t *len, uint64_t *from,
                           uint64_t *to) {
    char again[FMT_ARCHIVE_KEY_ROOM];
    const char *end = key.at + key.len, *slash = end - 1;
    if (key.len == 0 || key.len >= FMT_ARCHIVE_KEY_ROOM)
        return false;
    while (slash > key.at && *slash != '/')
        slash--;
    struct esdb_text range = {slash + 1, (size_t)(end - slash - 1)};
    if (slash == key.at || !fmt_archive_range_parse(range, from, to) || !decode(key.at, slash, stream_id, len))
        return false;
    const size_t folder_len = (size_t)(slash - key.at);
    struct esdb_text name = {stream_id, *len};
    return fmt_utf8_valid(name.at, name.len, NULL) && !fmt_has_control(name.at, name.len) &&
           fmt_archive_folder(name, again) == folder_len && memcmp(again, key.at, folder_len) == 0;
}
