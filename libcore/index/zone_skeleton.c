#include "libcore/index/zone_skeleton.h"

#include <string.h>

#ifdef __SSE2__
#include <emmintrin.h>
#endif

/* ---- the ends of leaves ---- */

/* Most strings are so short that a call of memchr() would take longer than the search. */
static inline const char *find_quote(const char *at, const char *end) {
#ifdef __SSE2__
    for (; end - at >= 32; at += 32) {
        const __m128i quotes = _mm_set1_epi8('"'), *bytes = (const __m128i *)at;
        const unsigned low = (unsigned)_mm_movemask_epi8(_mm_cmpeq_epi8(_mm_loadu_si128(bytes), quotes));
        const unsigned high = (unsigned)_mm_movemask_epi8(_mm_cmpeq_epi8(_mm_loadu_si128(bytes + 1), quotes));
        if ((low | high) != 0)
            return at + __builtin_ctz(low | high << 16);
    }
#endif
    return memchr(at, '"', (size_t)(end - at));
}

/* `at` is within a string. Returns its closing quote, or the end. */
static inline const char *string_end(const char *at, const char *end) {
    for (const char *quote; (quote = find_quote(at, end)); at = quote + 1) {
        const char *backslashes = quote;
        while (backslashes > at && backslashes[-1] == '\\')
            backslashes--;
        if ((quote - backslashes) % 2 == 0)
            return quote;
    }
    return end;
}

/* Passes no more digits than a natural number has. */
static inline const char *digits_end(const char *at, const char *end) {
    if (end - at >= 8) { /* of the characters that may follow a digit, only digits have 3 as their upper half */
        const uint64_t others = (fmt_get64(at) & UINT64_C(0xf0f0f0f0f0f0f0f0)) ^ UINT64_C(0x3030303030303030);
        if (others != 0)
            return at + __builtin_ctzll(others) / 8;
    }
    for (unsigned left = FMT_NATURAL_DIGITS_MAX; left > 0 && at < end && fmt_is_digit(*at); left--)
        at++;
    return at;
}

/* Returns `at` unless a number, true, false or null begins there. A bracket differs from its brace only in one bit. */
static inline const char *scalar_end(const char *at, const char *end) {
    while (at < end && *at != ',' && *at != '"' && (*at | 0x20) != '}' && (*at | 0x20) != '{')
        at++;
    return at;
}

/* ---- learning ---- */

/* Returns the first leaf from `at` on, without its quotes. If there is none, it is empty and at the end. */
static struct esdb_text next_leaf(const char *at, const char *end, enum fmt_zone_kind *kind) {
    for (; at < end; at++) {
        const bool is_string = *at == '"';
        const char *begin = at + is_string, *after = is_string ? string_end(begin, end) : scalar_end(at, end);
        const bool is_key = is_string && end - after > 1 && after[1] == ':';
        if (is_key) {
            at = after + 1;
        } else if (after > at) {
            *kind = es_zone_kind_of((struct esdb_text){at, (size_t)(after - at)});
            return (struct esdb_text){begin, (size_t)(after - begin)};
        }
    }
    *kind = FMT_KIND_OTHER;
    return (struct esdb_text){end, 0};
}

void es_skeleton_learn(struct es_skeleton *s, struct esdb_text json) {
    s->count = 0;
    if (es_zone_kind_of(json) != FMT_KIND_OBJECT)
        return;
    const char *end = json.at + json.len, *from = json.at;
    enum fmt_zone_kind kind = FMT_KIND_OTHER;
    for (size_t count = 0, used = 0; count < ES_SKELETON_LEAVES_MAX && from < end; count++) {
        const struct esdb_text leaf = next_leaf(from + (kind == FMT_KIND_STRING), end, &kind);
        const size_t len = (size_t)(leaf.at - from);
        if (used + len > sizeof s->text)
            return;
        memcpy(s->text + used, from, len);
        s->leaves[count] = (struct es_skeleton_leaf){(uint16_t)used, (uint16_t)len, kind};
        used += len;
        from = leaf.at + leaf.len;
        if (leaf.at == end)
            s->count = (unsigned)count + 1;
    }
}

/* ---- comparing ---- */

static inline bool is_same(const char *a, const char *b, size_t len) {
    if (len < 8 || len > 16)
        return memcmp(a, b, len) == 0;
    return fmt_get64(a) == fmt_get64(b) && fmt_get64(a + len - 8) == fmt_get64(b + len - 8);
}

bool es_skeleton_fits(const struct es_skeleton *s, struct esdb_text json) {
    if (s->count == 0 || json.len == 0)
        return false;
    const char *at = json.at, *end = at + json.len;
    for (const struct es_skeleton_leaf *leaf = s->leaves, *last = leaf + s->count - 1;; leaf++) {
        if (end - at < leaf->len || !is_same(at, s->text + leaf->at, leaf->len))
            return false;
        const char *begin = at + leaf->len;
        if (leaf == last)
            return begin == end;
        if (leaf->kind == FMT_KIND_STRING)
            at = string_end(begin, end);
        else if ((at = leaf->kind == FMT_KIND_NATURAL ? digits_end(begin, end) : scalar_end(begin, end)) == begin)
            return false;
    }
}
