/* byte_sequences_avx2.c: gives the answers of es_sequences_occur_plainly(), 32 bytes at a time. The instruction that shuffles bytes
 * looks up half a byte in a table of 16 entries, so one of them tells in which buckets a byte may fit one place of the window. */
#include "libcore/filter/native/byte_sequences.h"

#if defined(__x86_64__)
#include <assert.h>
#include <immintrin.h>
#include <sys/param.h>

#define WIDE __attribute__((target("avx2")))
#define STEP 32u
#define EACH(byte) _mm256_set1_epi8(byte)
#define EQUALS(bytes, byte) _mm256_cmpeq_epi8(bytes, EACH(byte))
#define IS_ZERO(bytes) _mm256_testz_si256(bytes, bytes)

static_assert(ES_SEQUENCE_WINDOW == 4, "a step has four places");

/* For each place of the window, the bytes of 32 windows that begin one after the other. */
struct step {
    __m256i first, second, third, fourth;
};

/* Loads are what limits the speed. With the usual instruction, the compiler would repeat them for each use. */
WIDE static inline __m256i load(const char *at) {
    return _mm256_lddqu_si256((const __m256i *)at);
}

WIDE static inline struct step step_at(const char *at) {
    return (struct step){load(at), load(at + 1), load(at + 2), load(at + 3)};
}

/* Which half of each byte is looked up. The first is the fastest, but no byte outside ASCII fits. */
enum half { LOW_OF_ASCII, LOW, HIGH };

WIDE static inline __m256i look_up(const uint8_t table[16], __m256i bytes, enum half half) {
    if (half == HIGH)
        bytes = _mm256_srli_epi16(bytes, 4);
    if (half != LOW_OF_ASCII)
        bytes &= EACH(15);
    return _mm256_shuffle_epi8(_mm256_broadcastsi128_si256(_mm_loadu_si128((const __m128i *)table)), bytes);
}

/* Returns the buckets whose windows may begin at each of 32 offsets. */
WIDE static inline __m256i buckets_of(const struct es_sequences *all, struct step s, enum half half) {
    const uint8_t (*tables)[16] = half == HIGH ? all->by_high_bits : all->by_low_bits;
    return look_up(tables[0], s.first, half) & look_up(tables[1], s.second, half) & look_up(tables[2], s.third, half) &
           look_up(tables[3], s.fourth, half);
}

/* If this were called, GCC 12 would forget to clear the upper halves of the registers, which slows down all later SSE code. */
__attribute__((always_inline)) static inline bool has_window_at(const struct es_sequences *all, unsigned buckets,
                                                                struct esdb_text text, size_t offset) {
    for (; buckets != 0; buckets &= buckets - 1)
        for (unsigned n = (unsigned)__builtin_ctz(buckets); n < all->count; n += ES_SEQUENCE_BUCKETS)
            if (offset >= all->at[n].window && es_sequence_begins_at(&all->at[n], text, offset - all->at[n].window))
                return true;
    return false;
}

/* Compares whole sequences wherever both halves of the bytes fit. The last step overlaps the one before it. */
WIDE static bool has_sequence(const struct es_sequences *all, struct esdb_text text) {
    const size_t last = text.len - ES_WIDE_TEXT_MIN;
    for (size_t offset = 0;; offset = MIN(offset + STEP, last)) {
        uint8_t buckets[STEP];
        const struct step s = step_at(text.at + offset);
        const __m256i found = buckets_of(all, s, LOW) & buckets_of(all, s, HIGH);
        _mm256_storeu_si256((__m256i *)buckets, found);
        for (uint32_t hits = ~(uint32_t)_mm256_movemask_epi8(EQUALS(found, 0)); hits != 0; hits &= hits - 1)
            if (has_window_at(all, buckets[__builtin_ctz(hits)], text, offset + (size_t)__builtin_ctz(hits)))
                return true;
        if (offset == last)
            return false;
    }
}

/* A short sequence can begin where there is no room for a window. */
static bool ends_with_short(const struct es_sequences *all, struct esdb_text text) {
    for (size_t offset = text.len - (ES_SEQUENCE_WINDOW - 1); offset < text.len; offset++)
        if (has_window_at(all, UINT8_MAX, text, offset))
            return true;
    return false;
}

/* It is not inlined, because the usual case would then have to save its registers. */
WIDE __attribute__((noinline)) static bool look_closely(const struct es_sequences *all, struct esdb_text text,
                                                        bool may_have_window, bool may_have_escape) {
    return (may_have_escape && es_sequences_find_escape(all->also, text)) ||
           (may_have_window && has_sequence(all, text)) || (all->has_short && ends_with_short(all, text));
}

/* Most texts have nothing, so the first pass has no branches, and looks only at the low bits. */
WIDE bool es_sequences_occur_widely(const struct es_sequences *all, struct esdb_text text) {
    static const uint8_t letters[4][16] = {
        [ES_FIND_U_ESCAPE] = {['u' % 16] = 1},
        [ES_FIND_SLASH_ESCAPE] = {['/' % 16] = 1},
        [ES_FIND_U_ESCAPE | ES_FIND_SLASH_ESCAPE] = {['u' % 16] = 1, ['/' % 16] = 1}};
    const uint8_t *escaped = letters[all->also & (ES_FIND_U_ESCAPE | ES_FIND_SLASH_ESCAPE)];
    const char *last = text.at + text.len - ES_WIDE_TEXT_MIN;
    __m256i windows = EACH(0), escapes = EACH(0), greatest = load(text.at + text.len - STEP);
    for (const char *at = text.at;; at = MIN(at + STEP, last)) {
        const struct step s = step_at(at);
        windows |= buckets_of(all, s, LOW_OF_ASCII);
        escapes |= EQUALS(s.second, '\\') & look_up(escaped, s.third, LOW_OF_ASCII);
        greatest = _mm256_max_epu8(greatest, s.first);
        if (at == last)
            break;
    }
    if (all->also & ES_FIND_BEYOND_ASCII && _mm256_movemask_epi8(_mm256_adds_epu8(greatest, EACH(1))) != 0)
        return true;
    const bool may_have_window = !IS_ZERO(windows) || (all->exceeds_ascii && _mm256_movemask_epi8(greatest) != 0);
    const bool may_have_escape = !IS_ZERO(escapes);
    return (may_have_window || may_have_escape || all->has_short) &&
           look_closely(all, text, may_have_window, may_have_escape);
}
#endif
