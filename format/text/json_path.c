/* Access to parts of validated JSON: see json_path.h. */
#include "format/text/json_path.h"

#include <stdint.h>
#include <string.h>

#ifdef __SSE2__
#include <emmintrin.h>
#endif

#define likely(x) __builtin_expect(!!(x), 1)
#define unlikely(x) __builtin_expect(!!(x), 0)
#define ALWAYS_INLINE inline __attribute__((always_inline))

#ifdef __SSE2__
/* Loads the 16 bytes at `p`. If fewer are left, loads earlier ones, too; the lowest *shift bits of a mask belong to
 * these. */
static ALWAYS_INLINE __m128i load_near_end(const char *p, const char *end, unsigned *shift) {
    ptrdiff_t left = end - p;

    if (likely(left >= 16)) {
        *shift = 0;
        return _mm_loadu_si128((const __m128i *)p);
    }
    *shift = (unsigned)(16 - left);
    return _mm_loadu_si128((const __m128i *)(end - 16));
}

/* Bit i: byte i of the 16 is '"' or '\'. */
static ALWAYS_INLINE unsigned string_mask(__m128i bytes) {
    __m128i quote = _mm_cmpeq_epi8(bytes, _mm_set1_epi8('"'));
    __m128i backslash = _mm_cmpeq_epi8(bytes, _mm_set1_epi8('\\'));

    return (unsigned)_mm_movemask_epi8(_mm_or_si128(quote, backslash));
}

/* Bit i: byte i of the 16 is '"', or opens or closes a container: if bit 0x20 is set, '[' equals '{' and ']' equals
 * '}'. */
static ALWAYS_INLINE unsigned structure_mask(__m128i bytes) {
    __m128i lower = _mm_or_si128(bytes, _mm_set1_epi8(0x20));
    __m128i opener = _mm_cmpeq_epi8(lower, _mm_set1_epi8('{'));
    __m128i closer = _mm_cmpeq_epi8(lower, _mm_set1_epi8('}'));
    __m128i quote = _mm_cmpeq_epi8(bytes, _mm_set1_epi8('"'));

    return (unsigned)_mm_movemask_epi8(_mm_or_si128(_mm_or_si128(opener, closer), quote));
}
#endif

/* Returns the next '"' or '\' from `p` on, or the end. `start` is the start of the input. */
static ALWAYS_INLINE const char *find_quote(const char *start, const char *p, const char *end) {
#ifdef __SSE2__
    if (likely(end - start >= 16)) {
        while (p < end) {
            unsigned shift;
            __m128i bytes = load_near_end(p, end, &shift);
            unsigned mask = string_mask(bytes) >> shift;

            if (likely(mask != 0))
                return p + __builtin_ctz(mask);
            p += 16 - shift;
        }
        return end;
    }
#else
    (void)start;
#endif
    while (p < end && *p != '"' && *p != '\\')
        p++;
    return p;
}

/* `p` is past an opening quote. Returns one past the closing quote, or the end. Sets *escaped if there is a backslash. */
static ALWAYS_INLINE const char *skip_string(const char *start, const char *p, const char *end, bool *escaped) {
    for (;;) {
        p = find_quote(start, p, end);
        if (unlikely(p == end))
            return end;
        if (likely(*p == '"'))
            return p + 1;
        *escaped = true;
        if (unlikely(end - p < 2))
            return end;
        p += 2;
    }
}

/* `p` is past an opening bracket. Returns one past the matching bracket, or the end. */
static const char *skip_container(const char *start, const char *p, const char *end) {
    size_t depth = 1;
    bool ignored;

    while (p < end) {
#ifdef __SSE2__
        if (likely(end - start >= 16)) {
            unsigned shift;
            __m128i bytes = load_near_end(p, end, &shift);
            unsigned mask = structure_mask(bytes) >> shift;

            if (mask == 0) {
                p += 16 - shift;
                continue;
            }
            p += __builtin_ctz(mask);
        }
#endif
        char c = *p++;

        if (c == '"')
            p = skip_string(start, p, end, &ignored);
        else if (c == '{' || c == '[')
            depth++;
        else if ((c == '}' || c == ']') && --depth == 0)
            return p;
    }
    return end;
}

/* Returns the end of the number or literal that contains `p`. */
static ALWAYS_INLINE const char *skip_scalar(const char *p, const char *end) {
#ifdef __SSE2__
    if (likely(end - p >= 16)) {
        __m128i bytes = _mm_loadu_si128((const __m128i *)p);
        __m128i comma = _mm_cmpeq_epi8(bytes, _mm_set1_epi8(','));
        __m128i closer = _mm_cmpeq_epi8(_mm_or_si128(bytes, _mm_set1_epi8(0x20)), _mm_set1_epi8('}'));
        unsigned mask = (unsigned)_mm_movemask_epi8(_mm_or_si128(comma, closer));

        if (likely(mask != 0))
            return p + __builtin_ctz(mask);
        p += 16;
    }
#endif
    while (p < end && *p != ',' && *p != '}' && *p != ']')
        p++;
    return p;
}

/* Returns one past the value at `p` (< end), or the end. */
static ALWAYS_INLINE const char *skip_value(const char *start, const char *p, const char *end) {
    char c = *p++;
    bool ignored;

    if (c == '"')
        return skip_string(start, p, end, &ignored);
    if (c == '{' || c == '[')
        return skip_container(start, p, end);
    return skip_scalar(p, end);
}

void fmt_json_walk_init(struct fmt_json_walk *w, struct esdb_text container) {
    bool is_container = container.len > 1 && (container.at[0] == '{' || container.at[0] == '[');

    *w = (struct fmt_json_walk){container.at, container.at, container.at};
    if (is_container) {
        w->at++;
        w->end += container.len - 1; /* excluding the closing bracket */
    }
}

static ALWAYS_INLINE bool next_member(struct fmt_json_walk *w, struct esdb_text *key, bool *is_key_escaped,
                                      struct esdb_text *value) {
    const char *p = w->at;

    if (p < w->end && *p == ',')
        p++;
    if (unlikely(p >= w->end || *p != '"'))
        return false;
    key->at = p;
    *is_key_escaped = false;
    p = skip_string(w->start, p + 1, w->end, is_key_escaped);
    key->len = (size_t)(p - key->at);
    if (unlikely(w->end - p < 2 || *p != ':'))
        return false;
    value->at = ++p;
    p = skip_value(w->start, p, w->end);
    value->len = (size_t)(p - value->at);
    w->at = p;
    return true;
}

bool fmt_json_next_member(struct fmt_json_walk *w, struct esdb_text *key, struct esdb_text *value) {
    bool ignored;

    return next_member(w, key, &ignored, value);
}

bool fmt_json_element(struct fmt_json_walk *w, struct esdb_text *value) {
    const char *p = w->at;

    if (p < w->end && *p == ',')
        p++;
    if (unlikely(p >= w->end))
        return false;
    value->at = p;
    p = skip_value(w->start, p, w->end);
    value->len = (size_t)(p - value->at);
    w->at = p;
    return true;
}

static bool member_by_walking(struct esdb_text object, struct esdb_text key, struct esdb_text *value) {
    struct fmt_json_walk w;
    struct esdb_text name, found;
    bool any = false, escaped;

    fmt_json_walk_init(&w, object);
    while (next_member(&w, &name, &escaped, &found)) {
        if (unlikely(escaped) ? fmt_json_string_equal(name, key)
                              : name.len == key.len + 2 && memcmp(name.at + 1, key.at, key.len) == 0) {
            *value = found;
            any = true;
        }
    }
    return any;
}

#ifdef __SSE2__
enum search { ABSENT, FOUND, UNKNOWN };

/* Compares the key at `at`, including its quotes; the caller has found the colon after it. */
static ALWAYS_INLINE bool is_key(const char *at, struct esdb_text key) {
    return at[-1] == '"' && at[-2] != '\\' && at[key.len] == '"' && at[key.len - 1] != '\\' &&
           memcmp(at, key.at, key.len) == 0;
}

static ALWAYS_INLINE int quotes_at(const char *p) {
    return _mm_movemask_epi8(_mm_cmpeq_epi8(_mm_loadu_si128((const __m128i *)p), _mm_set1_epi8('"')));
}

/* Returns whether the key cannot be mistaken for what is between two strings, as the key "," can in ["a",":"]. */
static ALWAYS_INLINE bool is_searchable(struct esdb_text key) {
    return key.len > 0 && *key.at != ':' && *key.at != ',' && *key.at != '}' && *key.at != ']' &&
           memchr(key.at, '"', key.len) == NULL;
}

/* Searches for `"key":` without parsing. If quotes are all that is escaped, the key has only one spelling, and every
 * quote that follows no backslash starts or ends a string, so a match is a key; if no bracket precedes it, it is a
 * member of the object itself. Otherwise UNKNOWN: parse. */
static ALWAYS_INLINE enum search member_by_searching(struct esdb_text object, struct esdb_text key,
                                                     struct esdb_text *value) {
    const char *p = object.at + 1, *end = object.at + object.len, *last = NULL;
    const char *stop = end - 16 - (key.len + 1); /* the last place where both loads are inside the input */
    const __m128i head = _mm_set1_epi8(key.at[0]), colon = _mm_set1_epi8(':'), backslash = _mm_set1_epi8('\\');
    const __m128i space = _mm_set1_epi8(0x20), opener = _mm_set1_epi8('{'), closer = _mm_set1_epi8('}');
    bool is_nested = false;

    for (;;) {
        __m128i bytes = _mm_loadu_si128((const __m128i *)p);
        __m128i after = _mm_loadu_si128((const __m128i *)(p + key.len + 1));
        __m128i lower = _mm_or_si128(bytes, space);
        __m128i bracket = _mm_or_si128(_mm_cmpeq_epi8(lower, opener), _mm_cmpeq_epi8(lower, closer));
        __m128i match = _mm_and_si128(_mm_cmpeq_epi8(bytes, head), _mm_cmpeq_epi8(after, colon));
        unsigned brackets = (unsigned)_mm_movemask_epi8(bracket);
        int backslashes = _mm_movemask_epi8(_mm_cmpeq_epi8(bytes, backslash));

        if (unlikely(backslashes != 0) && (backslashes & ~quotes_at(p + 1)) != 0)
            return UNKNOWN;
        for (unsigned mask = (unsigned)_mm_movemask_epi8(match); unlikely(mask != 0); mask &= mask - 1) {
            unsigned i = (unsigned)__builtin_ctz(mask);

            if (!is_key(p + i, key))
                continue;
            if (p + i != last && (is_nested || (brackets & ((1u << i) - 1)) != 0))
                return UNKNOWN;
            last = p + i;
        }
        is_nested |= brackets != 0;
        if (p == stop)
            break;
        p = stop - p < 16 ? stop : p + 16; /* the last block overlaps the previous one */
    }
    /* After the last place, only a backslash in another key matters. */
    for (p = stop + 16; (p = memchr(p, '\\', (size_t)(end - p))) != NULL; p++)
        if (p + 1 == end || p[1] != '"')
            return UNKNOWN;
    if (last == NULL)
        return ABSENT;
    if (unlikely(last + key.len + 2 >= end)) /* no JSON */
        return UNKNOWN;
    value->at = last + key.len + 2;
    value->len = (size_t)(skip_value(object.at, value->at, end) - value->at);
    return FOUND;
}
#endif

bool fmt_json_member(struct esdb_text object, struct esdb_text key, struct esdb_text *value) {
    if (object.len < 2 || object.at[0] != '{')
        return false;
#ifdef __SSE2__
    if (object.len >= 18 + key.len && is_searchable(key)) {
        enum search s = member_by_searching(object, key, value);

        if (likely(s != UNKNOWN))
            return s == FOUND;
    }
#endif
    return member_by_walking(object, key, value);
}

size_t fmt_json_count(struct esdb_text container) {
    struct fmt_json_walk w;
    struct esdb_text key, value;
    size_t n = 0;

    fmt_json_walk_init(&w, container);
    if (container.len > 0 && container.at[0] == '{')
        while (fmt_json_next_member(&w, &key, &value))
            n++;
    else
        while (fmt_json_element(&w, &value))
            n++;
    return n;
}

/* ---- searching ---- */

const char *fmt_text_find(struct esdb_text text, struct esdb_text part) {
    const char *p = text.at, *last;

    if (part.len == 0 || part.len > text.len)
        return part.len == 0 ? text.at : NULL;
    if (part.len == 1)
        return memchr(text.at, *part.at, text.len);
    last = text.at + (text.len - part.len); /* last possible start */
#ifdef __SSE2__
    /* Checks sixteen places at a time by the first and last byte of the text. */
    __m128i head = _mm_set1_epi8(part.at[0]), tail = _mm_set1_epi8(part.at[part.len - 1]);

    for (; last - text.at >= 15 && p <= last; p += 16) {
        p = last - p < 15 ? last - 15 : p; /* the last block overlaps the previous one */
        __m128i begin = _mm_loadu_si128((const __m128i *)p);
        __m128i end = _mm_loadu_si128((const __m128i *)(p + part.len - 1));
        __m128i both = _mm_and_si128(_mm_cmpeq_epi8(begin, head), _mm_cmpeq_epi8(end, tail));

        for (unsigned mask = (unsigned)_mm_movemask_epi8(both); mask != 0; mask &= mask - 1) {
            const char *at = p + __builtin_ctz(mask);

            if (memcmp(at, part.at, part.len) == 0)
                return at;
        }
    }
#endif
    for (; p <= last; p++)
        if (*p == part.at[0] && memcmp(p, part.at, part.len) == 0)
            return p;
    return NULL;
}

/* ---- strings ---- */

struct esdb_text fmt_json_body(struct esdb_text string) {
    if (string.len < 2 || string.at[0] != '"')
        return (struct esdb_text){string.at, 0};
    return (struct esdb_text){string.at + 1, string.len - 2};
}

static unsigned hex_digit(char c) {
    return c <= '9' ? (unsigned)(c - '0') & 15 : ((unsigned)((c | 0x20) - 'a') + 10) & 15;
}

/* Returns the number after "\u"; UINT32_MAX: fewer than four bytes are left. */
static uint32_t hex4(const char *p, const char *end) {
    if (end - p < 4)
        return UINT32_MAX;
    return hex_digit(p[0]) << 12 | hex_digit(p[1]) << 8 | hex_digit(p[2]) << 4 | hex_digit(p[3]);
}

static size_t put_utf8(char *o, uint32_t c) {
    if (c < 0x80) {
        o[0] = (char)c;
        return 1;
    }
    if (c < 0x800) {
        o[0] = (char)(0xc0 | c >> 6);
        o[1] = (char)(0x80 | (c & 0x3f));
        return 2;
    }
    if (c < 0x10000) {
        o[0] = (char)(0xe0 | c >> 12);
        o[1] = (char)(0x80 | (c >> 6 & 0x3f));
        o[2] = (char)(0x80 | (c & 0x3f));
        return 3;
    }
    o[0] = (char)(0xf0 | c >> 18);
    o[1] = (char)(0x80 | (c >> 12 & 0x3f));
    o[2] = (char)(0x80 | (c >> 6 & 0x3f));
    o[3] = (char)(0x80 | (c & 0x3f));
    return 4;
}

/* Decodes an escape; *at is past "\u". UINT32_MAX: a lone surrogate, or not four digits. */
static uint32_t take_unicode(const char **at, const char *end) {
    uint32_t c = hex4(*at, end), low;

    if (c == UINT32_MAX) {
        *at = end;
        return c;
    }
    *at += 4;
    if (c < 0xd800 || c > 0xdfff)
        return c;
    if (c > 0xdbff || end - *at < 6 || (*at)[0] != '\\' || (*at)[1] != 'u')
        return UINT32_MAX;
    low = hex4(*at + 2, end);
    if (low < 0xdc00 || low > 0xdfff)
        return UINT32_MAX;
    *at += 6;
    return 0x10000 + ((c & 0x3ff) << 10) + (low & 0x3ff);
}

/* Decodes the escape at *at (a backslash) and advances *at; UINT32_MAX: a lone surrogate. */
static uint32_t take_escape(const char **at, const char *end) {
    const char *p = *at + 1;
    char c = p < end ? *p++ : '\\';

    *at = p;
    switch (c) {
    case 'b':
        return '\b';
    case 'f':
        return '\f';
    case 'n':
        return '\n';
    case 'r':
        return '\r';
    case 't':
        return '\t';
    case 'u':
        return take_unicode(at, end);
    default:
        return (unsigned char)c & 0x7f;
    }
}

size_t fmt_json_next_escape(const char **at, const char *end, char *out) {
    uint32_t c = take_escape(at, end);

    return c == UINT32_MAX ? 0 : put_utf8(out, c);
}

size_t fmt_json_next_character(const char **at, const char *end, char out[4]) {
    const char *p = *at;
    size_t n = 0;

    if (unlikely(*p == '\\')) {
        uint32_t c = take_escape(at, end);

        return put_utf8(out, c == UINT32_MAX ? 0xfffd : c);
    }
    do
        out[n++] = *p++;
    while (n < 4 && p < end && ((unsigned char)*p & 0xc0) == 0x80);
    *at = p;
    return n;
}

/* Compares a string body that contains escapes with text; `is_prefix`: only as far as that goes. */
static int compare_decoded(struct esdb_text body, struct esdb_text text, bool is_prefix) {
    const char *p = body.at, *end = body.at + body.len, *t = text.at, *tend = text.at + text.len;
    char character[4];

    while (p < end && !(is_prefix && t == tend)) {
        size_t n = fmt_json_next_character(&p, end, character);
        size_t left = (size_t)(tend - t);
        int order = memcmp(character, t, n < left ? n : left);

        if (order != 0)
            return order;
        if (n > left)
            return 1;
        t += n;
    }
    return t < tend ? -1 : 0;
}

static bool has_escape(struct esdb_text body) {
    return body.len > 0 && memchr(body.at, '\\', body.len) != NULL;
}

int fmt_json_string_compare(struct esdb_text string, struct esdb_text text) {
    static const char empty[1];
    struct esdb_text body = fmt_json_body(string);

    if (text.at == NULL)
        text.at = empty;
    return has_escape(body) ? compare_decoded(body, text, false) : fmt_text_compare(body, text);
}

int fmt_json_string_order(struct esdb_text a, struct esdb_text b) {
    struct esdb_text x = fmt_json_body(a), y = fmt_json_body(b);

    if (!has_escape(y))
        return fmt_json_string_compare(a, y);

    const char *p = x.at, *q = y.at, *pend = x.at + x.len, *qend = y.at + y.len;

    while (p < pend && q < qend) {
        char c[4], d[4];
        size_t m = fmt_json_next_character(&p, pend, c), n = fmt_json_next_character(&q, qend, d);
        int order = fmt_text_compare((struct esdb_text){c, m}, (struct esdb_text){d, n});

        if (order != 0)
            return order;
    }
    return p < pend ? 1 : q < qend ? -1 : 0;
}

bool fmt_json_string_equal(struct esdb_text string, struct esdb_text text) {
    struct esdb_text body = fmt_json_body(string);

    if (string.len < 2 || string.at[0] != '"' || body.len < text.len)
        return false;
    return has_escape(body) ? fmt_json_string_compare(string, text) == 0 : fmt_text_equal(body, text);
}

bool fmt_json_string_has_prefix(struct esdb_text string, struct esdb_text text) {
    if (string.len < 2 || string.at[0] != '"')
        return false;
    return text.len == 0 || compare_decoded(fmt_json_body(string), text, true) == 0;
}

/* Copies up to `most` bytes, as far as the next backslash, and returns how many. */
static size_t copy_unescaped(const char *from, size_t most, char *out) {
    size_t n = 0;

#ifdef __SSE2__
    for (; most - n >= 16; n += 16) {
        __m128i bytes = _mm_loadu_si128((const __m128i *)(from + n));
        unsigned mask = (unsigned)_mm_movemask_epi8(_mm_cmpeq_epi8(bytes, _mm_set1_epi8('\\')));

        if (mask != 0) { /* writes no more than the text, since callers rely on zeros after it */
            memmove(out + n, from + n, (size_t)__builtin_ctz(mask));
            return n + (size_t)__builtin_ctz(mask);
        }
        _mm_storeu_si128((__m128i *)(out + n), bytes);
    }
#endif
    for (; n < most && from[n] != '\\'; n++)
        out[n] = from[n];
    return n;
}

size_t fmt_json_decode_part(const char **at, const char *end, char *out, size_t room) {
    const char *p = *at;
    size_t len = 0;

    while (p < end && len < room) {
        size_t left = (size_t)(end - p), n;

        if (*p != '\\') {
            n = copy_unescaped(p, left < room - len ? left : room - len, out + len);
            p += n;
            len += n;
        } else if (left >= 2 && p[1] == '"') { /* by far the most frequent escape */
            out[len++] = '"';
            p += 2;
        } else {
            const char *next = p;
            char character[4];

            n = fmt_json_next_character(&next, end, character);
            if (n > room - len)
                break;
            memcpy(out + len, character, n);
            p = next;
            len += n;
        }
    }
    *at = p;
    return len;
}

size_t fmt_json_decode(struct esdb_text string, char *out, size_t room) {
    struct esdb_text body = fmt_json_body(string);
    const char *p = body.at, *end = body.at + body.len;
    size_t len = fmt_json_decode_part(&p, end, out, room);

    return p < end ? SIZE_MAX : len;
}

bool fmt_json_has_lone_surrogate(struct esdb_text string) {
    struct esdb_text body = fmt_json_body(string);
    const char *p = body.at, *end = body.at + body.len;

    if (!fmt_text_find(body, FMT_TEXT("\\u")))
        return false;
    while (p < end && (p = memchr(p, '\\', (size_t)(end - p))) != NULL)
        if (take_escape(&p, end) == UINT32_MAX)
            return true;
    return false;
}
