/* byte_sequences.c: see byte_sequences.h. The method is Teddy, from Hyperscan. Tables of 16 entries fit into one instruction, and
 * tell for 32 offsets at once which sequences may be there. Only those are compared. */
#include "libcore/filter/native/byte_sequences.h"

#include <assert.h>
#include <sys/param.h>

#include "format/processor.h"

#if defined(__x86_64__)
#include <immintrin.h>
#endif

/* ---- compiling ---- */

void es_byte_set_ignore_case(struct es_byte_set *s) {
    for (unsigned char upper = 'A', lower = 'a'; upper <= 'Z'; upper++, lower++)
        if (es_byte_set_has(s, upper) || es_byte_set_has(s, lower)) {
            es_byte_set_add(s, upper);
            es_byte_set_add(s, lower);
        }
}

/* A single byte counts 7, and each doubling of a set one less. */
static unsigned rarity_of(const struct es_byte_set *places, unsigned len) {
    unsigned rarity = 0;
    for (unsigned i = 0; i < len; i++) {
        int size = 0;
        for (size_t k = 0; k < 4; k++)
            size += __builtin_popcountll(places[i].bits[k]);
        for (size = MAX(size, 1); size <= 64; size *= 2)
            rarity++;
    }
    return rarity;
}

/* Among equals it takes the last, because a key or a prefix that every line has usually comes before the value that is sought. */
static unsigned choose_probed(const struct es_byte_set *places, unsigned len) {
    unsigned best = 0;
    for (unsigned i = 1; i + ES_SEQUENCE_PROBES <= len; i++)
        if (rarity_of(places + i, ES_SEQUENCE_PROBES) >= rarity_of(places + best, ES_SEQUENCE_PROBES))
            best = i;
    return best;
}

void es_sequences_add(struct es_sequences *all, const struct es_byte_set *places, unsigned len) {
    assert(all->count < ES_SEQUENCES_MAX && len > 0 && len <= ES_SEQUENCE_LEN_MAX);
    const unsigned probed = choose_probed(places, len), rarity = rarity_of(places, len);
    const uint8_t bit = (uint8_t)(1u << all->count % 8);
    for (unsigned i = 0; i < ES_SEQUENCE_PROBES; i++)
        for (unsigned byte = 0; byte < 256; byte++)
            if (i >= len || es_byte_set_has(&places[probed + i], (unsigned char)byte)) {
                all->low[i][byte % 16] |= bit;
                all->high[i][byte / 16] |= bit;
            }
    all->rarity = all->count == 0 ? rarity : MIN(all->rarity, rarity);
    all->len_min = all->count == 0 ? len : MIN(all->len_min, len);
    all->is_wide = fmt_has_avx2();
    all->at[all->count++] = (struct es_sequence){places, len, probed};
}

/* ---- searching: an offset is that of the first probed place ---- */

static inline bool is_at(const struct es_sequence *s, struct esdb_text text, size_t offset) {
    if (offset < s->probed || offset - s->probed + s->len > text.len)
        return false;
    const unsigned char *begin = (const unsigned char *)text.at + (offset - s->probed);
    for (unsigned i = s->len; i-- > 0;)
        if (!es_byte_set_has(&s->places[i], begin[i]))
            return false;
    return true;
}

static inline bool is_any_at(const struct es_sequences *all, unsigned candidates, struct esdb_text text,
                             size_t offset) {
    for (; candidates != 0; candidates &= candidates - 1)
        for (unsigned i = (unsigned)__builtin_ctz(candidates); i < all->count; i += 8)
            if (is_at(&all->at[i], text, offset))
                return true;
    return false;
}

static bool occur_from(const struct es_sequences *all, struct esdb_text text, size_t offset) {
    const size_t probes = MIN(all->len_min, ES_SEQUENCE_PROBES);
    for (; offset + probes <= text.len; offset++) {
        unsigned candidates = UINT8_MAX;
        for (size_t i = 0; i < probes && candidates != 0; i++) {
            const unsigned char byte = (unsigned char)text.at[offset + i];
            candidates &= all->low[i][byte % 16] & all->high[i][byte / 16];
        }
        if (is_any_at(all, candidates, text, offset))
            return true;
    }
    return false;
}

#if defined(__x86_64__)
#define WIDE __attribute__((target("avx2")))
#define STEP_SIZE (32 + ES_SEQUENCE_PROBES - 1) /* bytes that one step reads */

WIDE static inline __m256i look_up(const uint8_t table[16], __m256i indexes) {
    return _mm256_shuffle_epi8(_mm256_broadcastsi128_si256(_mm_loadu_si128((const __m128i *)table)),
                               indexes & _mm256_set1_epi8(15));
}

/* The last step overlaps the one before it, so that nothing beyond the text is read. */
WIDE static bool occur_widely(const struct es_sequences *all, struct esdb_text text) {
    const size_t last = text.len - STEP_SIZE;
    for (size_t offset = 0;; offset = MIN(offset + 32, last)) {
        union {
            __m256i all;
            uint8_t at[32];
        } candidates = {_mm256_set1_epi8(-1)};
#pragma GCC unroll 4
        for (size_t i = 0; i < ES_SEQUENCE_PROBES; i++) {
            const __m256i bytes = _mm256_loadu_si256((const __m256i *)(text.at + offset + i));
            candidates.all &= look_up(all->low[i], bytes) & look_up(all->high[i], _mm256_srli_epi16(bytes, 4));
        }
        uint32_t hits = ~(uint32_t)_mm256_movemask_epi8(_mm256_cmpeq_epi8(candidates.all, _mm256_setzero_si256()));
        for (; hits != 0; hits &= hits - 1) {
            const unsigned i = (unsigned)__builtin_ctz(hits);
            if (is_any_at(all, candidates.at[i], text, offset + i))
                return true;
        }
        if (offset == last)
            return false;
    }
}
#endif

bool es_sequences_occur(const struct es_sequences *all, struct esdb_text text) {
#if defined(__x86_64__)
    if (all->is_wide && text.len >= STEP_SIZE) /* only a short sequence fits after the last step */
        return occur_widely(all, text) || occur_from(all, text, text.len - (ES_SEQUENCE_PROBES - 1));
#endif
    return occur_from(all, text, 0);
}
