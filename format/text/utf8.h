/* UTF-8 as defined by RFC 3629 and Unicode table 3-7: no overlong forms, no surrogates, nothing above U+10FFFF. */
#ifndef FMT_TEXT_UTF8_H
#define FMT_TEXT_UTF8_H

#include <stdbool.h>
#include <stddef.h>

/* Returns the length (2, 3 or 4) of the well-formed sequence at `p`, whose first byte is >= 0x80. 0: ill-formed. -1:
 * truncated by `end`, but well-formed so far. `p` < `end`. */
static inline int fmt_utf8_sequence(const char *p, const char *end) {
    const unsigned char *u = (const unsigned char *)p;
    size_t left = (size_t)(end - p);
    unsigned char low = 0x80,
                  high = 0xbf; /* the valid range of the second byte, which is narrower after four of the first bytes */
    int len;

    if (u[0] < 0xc2)
        return 0;
    if (u[0] < 0xe0) {
        len = 2;
    } else if (u[0] < 0xf0) {
        len = 3;
        if (u[0] == 0xe0)
            low = 0xa0;
        else if (u[0] == 0xed)
            high = 0x9f;
    } else if (u[0] < 0xf5) {
        len = 4;
        if (u[0] == 0xf0)
            low = 0x90;
        else if (u[0] == 0xf4)
            high = 0x8f;
    } else {
        return 0;
    }

    if (left < 2)
        return -1;
    if (u[1] < low || u[1] > high)
        return 0;
    for (int i = 2; i < len; i++) {
        if ((size_t)i == left)
            return -1;
        if ((u[i] & 0xc0) != 0x80)
            return 0;
    }
    return len;
}

/* Returns whether the well-formed sequence of `len` bytes at `p` is an invisible character that affects how surrounding
 * text is displayed: C1 control characters, the line and paragraph separators U+2028 and U+2029, and bidirectional
 * formatting characters (U+202A..U+202E, U+2066..U+2069). */
static inline bool fmt_utf8_is_unseen(const char *p, int len) {
    const unsigned char *u = (const unsigned char *)p;

    if (len == 2)
        return u[0] == 0xc2 && u[1] < 0xa0;
    return len == 3 && u[0] == 0xe2 &&
           ((u[1] == 0x80 && u[2] >= 0xa8 && u[2] <= 0xae) || (u[1] == 0x81 && u[2] >= 0xa6 && u[2] <= 0xa9));
}

/* Returns whether `text` is well-formed UTF-8. If not, *bad_offset (may be NULL) is the offset of the first ill-formed
 * or truncated sequence. NUL is an ordinary character. Empty text is valid. */
bool fmt_utf8_valid(const char *text, size_t len, size_t *bad_offset);

/* Returns whether `text`, which must be valid UTF-8, contains a control character: U+0000..U+001F, U+007F,
 * U+0080..U+009F. These are not allowed in names of streams and event types. */
bool fmt_has_control(const char *text, size_t len);

/* Returns the line and column, both from 1, of the byte at `offset`; the column counts characters. LF, CRLF and CR end
 * lines. */
void fmt_utf8_place(const char *text, size_t offset, size_t *line, size_t *column);

#endif
