/* Removing white space from JSON, and decoding and encoding strings: see json.h. The input was validated by the
 * scanner. */
#include <assert.h>
#include <errno.h>
#include <stdint.h>
#include <string.h>

#include "format/text/json.h"
#include "format/text/json_path.h"

#ifdef __SSE2__
#include <emmintrin.h>
#endif

/* Returns whether a string's body must escape this byte. In a valid string: whether it is the closing quote or an
 * escape. */
static bool is_escaped(char c) {
    return (unsigned char)c < 0x20 || c == '"' || c == '\\';
}

#ifdef __SSE2__
/* Bit i is set when byte i is_escaped(). */
static int escaped_mask(__m128i bytes) {
    __m128i quote = _mm_cmpeq_epi8(bytes, _mm_set1_epi8('"'));
    __m128i backslash = _mm_cmpeq_epi8(bytes, _mm_set1_epi8('\\'));
    __m128i control = _mm_cmpeq_epi8(_mm_min_epu8(bytes, _mm_set1_epi8(0x1f)), bytes);

    return _mm_movemask_epi8(_mm_or_si128(_mm_or_si128(quote, backslash), control));
}
#endif

/* Copies up to the first is_escaped() byte and returns the number of bytes. May write to all of the end - p bytes at
 * `out`. */
static size_t copy_plain(char *out, const char *p, const char *end) {
    const char *start = p;

#ifdef __SSE2__
    for (; end - p >= 16; p += 16, out += 16) {
        __m128i bytes = _mm_loadu_si128((const __m128i *)p);
        int mask = escaped_mask(bytes);

        _mm_storeu_si128((__m128i *)out, bytes);
        if (mask != 0)
            return (size_t)(p - start) + (size_t)__builtin_ctz((unsigned)mask);
    }
    if (p > start) { /* the last bytes, together with some plain ones before them */
        __m128i bytes = _mm_loadu_si128((const __m128i *)(end - 16));
        int mask = escaped_mask(bytes);

        _mm_storeu_si128((__m128i *)(out + (end - p) - 16), bytes);
        return mask == 0 ? (size_t)(end - start) : (size_t)(end - 16 - start) + (size_t)__builtin_ctz((unsigned)mask);
    }
    if (end - p >= 8) { /* two overlapping halves */
        __m128i low = _mm_loadl_epi64((const __m128i *)p), high = _mm_loadl_epi64((const __m128i *)(end - 8));

        if (escaped_mask(_mm_unpacklo_epi64(low, high)) == 0) {
            _mm_storel_epi64((__m128i *)out, low);
            _mm_storel_epi64((__m128i *)(out + (end - p) - 8), high);
            return (size_t)(end - start);
        }
    }
#endif
    while (p < end && !is_escaped(*p))
        *out++ = *p++;
    return (size_t)(p - start);
}

size_t fmt_json_strip(const struct fmt_json_value *v, char *out) {
    if (!v->has_space) {
        memcpy(out, v->at, v->len);
        return v->len;
    }

    const char *p = v->at, *end = v->at + v->len;
    char *o = out;

    while (p < end) {
        char c = *p++;

        /* Outside strings, no token contains a byte <= ' '. */
        if (c <= ' ')
            continue;
        *o++ = c;
        if (c != '"')
            continue;
        for (;;) {
            size_t n = copy_plain(o, p, end);

            o += n;
            p += n;
            *o++ = *p++;
            if (p[-1] == '"')
                break;
            *o++ = *p++; /* the byte after the backslash, which may be a quote */
        }
    }
    return (size_t)(o - out);
}

int fmt_json_unescape(const struct fmt_json_value *v, char *out, size_t *out_len) {
    assert(v->kind == '"' && v->len >= 2);

    const char *p = v->at + 1, *end = v->at + v->len - 1;
    char *o = out;

    for (;;) {
        size_t n = copy_plain(o, p, end);

        o += n;
        p += n;
        if (p == end)
            break;
        n = fmt_json_next_escape(&p, end, o);
        if (n == 0)
            return -EILSEQ;
        o += n;
    }
    *out_len = (size_t)(o - out);
    return 0;
}

/* The letters of the two-byte escapes; 0: "\u00XX". */
static const char short_escape[0x20] = {['\b'] = 'b', ['\f'] = 'f', ['\n'] = 'n', ['\r'] = 'r', ['\t'] = 't'};

size_t fmt_json_escape(const char *text, size_t len, char *out) {
    static const char hex[] = "0123456789abcdef";
    const char *p = text, *end;
    char *o = out;

    if (len == 0) /* `text` may be NULL */
        return 0;
    end = text + len;
    for (;;) {
        size_t n = copy_plain(o, p, end);

        o += n;
        p += n;
        if (p == end)
            return (size_t)(o - out);

        unsigned char c = (unsigned char)*p++;

        *o++ = '\\';
        if (c >= 0x20) {
            *o++ = (char)c;
        } else if (short_escape[c] != 0) {
            *o++ = short_escape[c];
        } else {
            memcpy(o, "u00", 3);
            o[3] = hex[c >> 4];
            o[4] = hex[c & 15];
            o += 5;
        }
    }
}
