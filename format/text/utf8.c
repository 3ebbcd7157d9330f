/* UTF-8: see utf8.h. */
#include "format/text/utf8.h"

#ifdef __SSE2__
#include <emmintrin.h>
#endif

/* Returns the first non-ASCII byte at or after `p`, or `end`. */
static const char *skip_ascii(const char *p, const char *end) {
#ifdef __SSE2__
    for (; end - p >= 16; p += 16) {
        int mask = _mm_movemask_epi8(_mm_loadu_si128((const __m128i *)p));

        if (mask != 0)
            return p + __builtin_ctz((unsigned)mask);
    }
#endif
    while (p < end && (unsigned char)*p < 0x80)
        p++;
    return p;
}

bool fmt_utf8_valid(const char *text, size_t len, size_t *bad_offset) {
    const char *p = text, *end;

    if (len == 0) /* `text` may be NULL */
        return true;
    end = text + len;
    while ((p = skip_ascii(p, end)) < end) {
        /* Non-Latin text consists of runs of such sequences. */
        do {
            int n = fmt_utf8_sequence(p, end);

            if (n <= 0) {
                if (bad_offset != NULL)
                    *bad_offset = (size_t)(p - text);
                return false;
            }
            p += n;
        } while (p < end && (unsigned char)*p >= 0x80);
    }
    return true;
}

bool fmt_has_control(const char *text, size_t len) {
    const unsigned char *u = (const unsigned char *)text;

    for (size_t i = 0; i < len; i++) {
        if (u[i] < 0x20 || u[i] == 0x7f)
            return true;
        if (u[i] == 0xc2 && i + 1 < len && u[i + 1] < 0xa0)
            return true;
    }
    return false;
}

void fmt_utf8_place(const char *text, size_t offset, size_t *line, size_t *column) {
    *line = *column = 1;
    for (size_t i = 0; i < offset; i++) {
        if (text[i] == '\n' || (text[i] == '\r' && (i + 1 == offset || text[i + 1] != '\n'))) {
            ++*line;
            *column = 1;
        } else if (((unsigned char)text[i] & 0xc0) != 0x80 && text[i] != '\r') {
            ++*column;
        }
    }
}
