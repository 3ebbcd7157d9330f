/* syntax.c: see syntax.h. */
#include "serve/ds/syntax.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/text/compare.h"
#include "libcore/base/number.h"

#define OFFSET_DIGITS 16
#define HASH_DIGITS 8
#define TOKEN_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789!#$&^_.+-" /* RFC 6838 */

bool sv_ds_parse_number(struct esdb_text text, uint64_t *out) {
    uint64_t n;

    if ((text.len > 1 && text.at[0] == '0') || !es_digits_parse(text, &n) || n > DS_NUMBER_MAX)
        return false;
    *out = n;
    return true;
}

/* Returns what follows the shape, in which 0 stands for a digit; NULL: the text does not begin like that. */
static const char *skip_shape(const char *text, const char *shape) {
    for (; *shape; text++, shape++)
        if (*shape == '0' ? !fmt_is_digit(*text) : *text != *shape)
            return NULL;
    return text;
}

bool sv_ds_parse_time(const char *text, uint64_t *epoch_us) {
    char upper[64] = "";
    size_t len = strlen(text);
    const char *zone;

    if (len >= sizeof upper)
        return false;
    for (size_t i = 0; i < len; i++)
        upper[i] = (char)toupper((unsigned char)text[i]);
    if (!(zone = skip_shape(upper, "0000-00-00T00:00:00")))
        return false;
    if (skip_shape(zone, ".0"))
        zone += 1 + strspn(zone + 1, "0123456789");
    if (strcmp(zone, "Z") != 0 && !((*zone == '+' || *zone == '-') && skip_shape(zone + 1, "00:00") && !zone[6]))
        return false;
    return esdb_time_parse((struct esdb_text){upper, len}, 0, epoch_us, NULL) == 0;
}

/* ---- offsets ---- */

static void replace_all(char *text, char from, char to) {
    for (; *text; text++)
        if (*text == from)
            *text = to;
}

const char *sv_ds_put_offset(char out[DS_OFFSET_ROOM], const struct ds_offset *offset) {
    char bookmark[ESDB_BOOKMARK_SIZE];

    esdb_bookmark_print(&offset->bookmark, bookmark);
    replace_all(bookmark, ':', '_');
    snprintf(out, DS_OFFSET_ROOM, "%0*" PRIu64 "_%c%0*" PRIx32 "_%s", OFFSET_DIGITS, offset->version,
             offset->follows_event ? 'e' : 'b', HASH_DIGITS, offset->stream, bookmark);
    return out;
}

/* Parses what follows "VERSION_". */
static bool parse_place(const char *text, struct ds_offset *out) {
    char bookmark[ESDB_BOOKMARK_SIZE];

    if ((*text != 'b' && *text != 'e') || strspn(text + 1, "0123456789abcdef") != HASH_DIGITS ||
        text[1 + HASH_DIGITS] != '_')
        return false;
    out->follows_event = *text == 'e';
    out->stream = (uint32_t)strtoul(text + 1, NULL, 16);
    text += HASH_DIGITS + 2;
    if (strlen(text) >= sizeof bookmark)
        return false;
    memcpy(bookmark, text, strlen(text) + 1);
    replace_all(bookmark, '_', ':');
    return esdb_bookmark_parse(fmt_text(bookmark), &out->bookmark, NULL) == 0;
}

bool sv_ds_parse_offset(const char *text, struct ds_offset *out) {
    struct ds_offset offset = {0};
    const char *rest;

    if (!es_digits_parse((struct esdb_text){text, OFFSET_DIGITS}, &offset.version) || text[OFFSET_DIGITS] != '_')
        return false;
    rest = text + OFFSET_DIGITS + 1;
    offset.is_released =
        es_digits_parse((struct esdb_text){rest, OFFSET_DIGITS}, &offset.released_us) && rest[OFFSET_DIGITS] == '\0';
    if (offset.is_released)
        offset.follows_event = offset.released_us != 0;
    else if (!parse_place(rest, &offset))
        return false;
    *out = offset;
    return true;
}

/* ---- content types ---- */

static size_t media_type_len(const char *type) {
    return strcspn(type, "; ");
}

bool sv_ds_parse_type(const char *text, char out[DS_TYPE_ROOM]) {
    size_t len = strlen(text), media_len = media_type_len(text), slash;
    char after = text[media_len + strspn(text + media_len, " ")];

    if (len >= DS_TYPE_ROOM || (after != ';' && after != '\0'))
        return false;
    for (size_t i = 0; i < len; i++) {
        unsigned char c = (unsigned char)text[i];

        if (c < ' ' || c > '~' || c == ',') /* after a comma, a browser would see another type */
            return false;
        out[i] = (char)(i < media_len ? tolower(c) : c);
    }
    out[len] = '\0';
    slash = strspn(out, TOKEN_CHARACTERS);
    return slash > 0 && out[slash] == '/' && slash + 1 < media_len &&
           slash + 1 + strspn(out + slash + 1, TOKEN_CHARACTERS) == media_len;
}

bool sv_ds_is_same_type(const char *a, const char *b) {
    return media_type_len(a) == media_type_len(b) && memcmp(a, b, media_type_len(a)) == 0;
}

enum ds_kind sv_ds_kind(const char *type) {
    if (sv_ds_is_same_type(type, "application/json"))
        return DS_JSON;
    return fmt_begins(type, "text/") ? DS_TEXT : DS_BYTES;
}

/* ---- server-sent events ---- */

static bool ends_line(char c) {
    return c == '\n' || c == '\r';
}

void sv_ds_put_lines(struct es_buffer *b, struct esdb_text text) {
    for (size_t i = 0; i <= text.len; i++) {
        size_t begin = i;

        /* The receiver drops one space after the colon. */
        es_buffer_add(b, "data: ", i < text.len && text.at[i] == ' ' ? 6 : 5);
        while (i < text.len && !ends_line(text.at[i]))
            i++;
        es_buffer_add(b, text.at + begin, i - begin);
        es_buffer_add(b, "\n", 1);
        if (i + 1 < text.len && text.at[i] == '\r' && text.at[i + 1] == '\n')
            i++;
    }
}
