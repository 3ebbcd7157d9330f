/* to_utf8.c: see to_utf8.h. */
#include "format/text/to_utf8.h"

#include <assert.h>
#include <stdint.h>

#include "format/text/compare.h"
#include "format/text/encoding.h"

#define SEQUENCE_MAX 4u
#define HIGH_SURROGATE 0xd800u
#define LOW_SURROGATE 0xdc00u

/* Bytes 0x80 .. 0x9f, by the Encoding Standard of the WHATWG. All others are their own code points. */
static const uint16_t windows_1252[32] = {0x20ac, 0x0081, 0x201a, 0x0192, 0x201e, 0x2026, 0x2020, 0x2021,
                                          0x02c6, 0x2030, 0x0160, 0x2039, 0x0152, 0x008d, 0x017d, 0x008f,
                                          0x0090, 0x2018, 0x2019, 0x201c, 0x201d, 0x2022, 0x2013, 0x2014,
                                          0x02dc, 0x2122, 0x0161, 0x203a, 0x0153, 0x009d, 0x017e, 0x0178};

bool fmt_marked_encoding(struct esdb_text start, bool is_all, enum fmt_encoding *encoding) {
    static const struct {
        struct esdb_text mark;
        enum fmt_encoding encoding;
    } marks[] = {{{"\xff\xfe\0\0", 4}, FMT_UTF8}, /* UTF-32 is left as it is, for fmt_wide_encoding() */
                 {{"\xff\xfe", 2}, FMT_UTF16LE},
                 {{"\xfe\xff", 2}, FMT_UTF16BE},
                 {{FMT_BOM, FMT_BOM_LEN}, FMT_UTF8}};

    for (size_t i = 0; i < sizeof marks / sizeof *marks; i++) {
        size_t len = start.len < marks[i].mark.len ? start.len : marks[i].mark.len;

        if (len > 0 && memcmp(start.at, marks[i].mark.at, len) != 0)
            continue;
        if (len == marks[i].mark.len) {
            *encoding = marks[i].encoding;
            return true;
        }
        if (!is_all)
            return false;
    }
    return true;
}

static uint32_t unit_at(enum fmt_encoding encoding, const unsigned char *u) {
    return encoding == FMT_UTF16LE ? (uint32_t)u[1] << 8 | u[0] : (uint32_t)u[0] << 8 | u[1];
}

static bool is_surrogate(uint32_t unit, uint32_t kind) {
    return (unit & 0xfc00) == kind;
}

/* Returns the length of the first character; 0: it is incomplete. A broken one is a surrogate. */
static size_t first_character(enum fmt_encoding encoding, struct esdb_text text, bool is_all, uint32_t *c) {
    const unsigned char *u = (const unsigned char *)text.at;

    if (encoding == FMT_WINDOWS_1252) {
        *c = *u >= 0x80 && *u < 0xa0 ? windows_1252[*u - 0x80] : *u;
        return 1;
    }
    *c = text.len < 2 ? HIGH_SURROGATE : unit_at(encoding, u);
    if (!is_surrogate(*c, HIGH_SURROGATE))
        return 2;
    if (text.len < 4)
        return is_all ? text.len : 0;
    uint32_t low = unit_at(encoding, u + 2);

    if (!is_surrogate(low, LOW_SURROGATE))
        return 2;
    *c = 0x10000 + ((*c - HIGH_SURROGATE) << 10) + (low - LOW_SURROGATE);
    return 4;
}

static size_t put_character(uint32_t c, char *out) {
    static const unsigned char lead[] = {0, 0x00, 0xc0, 0xe0, 0xf0};
    size_t len = c < 0x80 ? 1 : c < 0x800 ? 2 : c < 0x10000 ? 3 : 4;

    for (size_t i = len - 1; i > 0; i--, c >>= 6)
        out[i] = (char)(0x80 | (c & 0x3f));
    out[0] = (char)(lead[len] | c);
    return len;
}

size_t fmt_to_utf8(enum fmt_encoding encoding, struct esdb_text *text, bool is_all, char *out, size_t room) {
    size_t made = 0, len;
    uint32_t c;

    assert(encoding != FMT_UTF8);
    while (text->len > 0 && room - made >= SEQUENCE_MAX && (len = first_character(encoding, *text, is_all, &c)) > 0) {
        made += put_character(c, out + made);
        *text = (struct esdb_text){text->at + len, text->len - len};
    }
    return made;
}
