/* byte_sequences.c: see byte_sequences.h. As in literal.c, a few places of a sequence are compared first, at many offsets at once.
 * The whole sequence is compared only where all of those fit. */
#include "libcore/filter/native/byte_sequences.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>

#include "format/processor.h"

#if defined(__x86_64__)
#include <immintrin.h>
#endif

#define CASE_BIT ('a' - 'A')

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

/* Returns the smallest range that covers a set, whatever the case of its letters. */
static struct es_sequence_probe probe_at(const struct es_byte_set *places, unsigned place) {
    unsigned first = UINT8_MAX, last = 0;
    for (unsigned byte = 0; byte <= UINT8_MAX; byte++)
        if (es_byte_set_has(&places[place], (unsigned char)byte)) {
            first = MIN(first, byte | CASE_BIT);
            last = MAX(last, byte | CASE_BIT);
        }
    return (struct es_sequence_probe){(uint8_t)place, (uint8_t)first, (uint8_t)(last - first)};
}

/* Takes the narrowest places. Among equals it takes the last, because a key or a prefix that every line has usually comes before
 * the value that is sought. A short sequence has some probes twice. */
static void choose_probes(struct es_sequence *s) {
    struct es_sequence_probe sorted[ES_SEQUENCE_LEN_MAX] = {0};
    for (unsigned place = 0; place < s->len; place++) {
        const struct es_sequence_probe probe = probe_at(s->places, place);
        unsigned at = place;
        for (; at > 0 && sorted[at - 1].width >= probe.width; at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = probe;
    }
    for (unsigned i = 0; i < ES_SEQUENCE_PROBES; i++)
        s->probes[i] = sorted[i % s->len];
}

void es_sequences_add(struct es_sequences *all, const struct es_byte_set *places, unsigned len) {
    assert(all->count < ES_SEQUENCES_MAX && len > 0 && len <= ES_SEQUENCE_LEN_MAX);
    const unsigned rarity = rarity_of(places, len);
    all->rarity = all->count == 0 ? rarity : MIN(all->rarity, rarity);
    all->is_wide = fmt_has_avx2();
    all->at[all->count] = (struct es_sequence){.places = places, .len = len};
    choose_probes(&all->at[all->count++]);
}

/* ---- searching ---- */

static inline bool begins_at(const struct es_sequence *s, const char *at) {
    for (unsigned i = 0; i < s->len; i++)
        if (!es_byte_set_has(&s->places[i], (unsigned char)at[i]))
            return false;
    return true;
}

static bool occurs_portably(const struct es_sequence *s, struct esdb_text text) {
    for (size_t offset = 0; offset + s->len <= text.len; offset++)
        if (begins_at(s, text.at + offset))
            return true;
    return false;
}

#if defined(__x86_64__)
typedef unsigned char block __attribute__((vector_size(32)));

/* The last step overlaps the one before it, so that nothing beyond the text is read. */
__attribute__((target("avx2"))) static bool occurs_widely(const struct es_sequence *s, struct esdb_text text) {
    const char *last = text.at + text.len - (s->len + sizeof(block) - 1);
    for (const char *at = text.at;; at = MIN(at + sizeof(block), last)) {
        block fits = ~(block){0}, bytes;
#pragma GCC unroll 4
        for (size_t i = 0; i < ES_SEQUENCE_PROBES; i++) {
            memcpy(&bytes, at + s->probes[i].place, sizeof bytes);
            fits &= (block)((bytes | CASE_BIT) - s->probes[i].first <= s->probes[i].width);
        }
        for (uint32_t hits = (uint32_t)_mm256_movemask_epi8((__m256i)fits); hits != 0; hits &= hits - 1)
            if (begins_at(s, at + __builtin_ctz(hits)))
                return true;
        if (at == last)
            return false;
    }
}
#endif

static bool occurs(const struct es_sequences *all, unsigned number, struct esdb_text text) {
    const struct es_sequence *s = &all->at[number];
#if defined(__x86_64__)
    if (all->is_wide && text.len >= s->len + sizeof(block) - 1)
        return occurs_widely(s, text);
#endif
    return occurs_portably(s, text);
}

bool es_sequences_occur(const struct es_sequences *all, struct esdb_text text) {
    for (unsigned i = 0; i < all->count; i++)
        if (occurs(all, i, text))
            return true;
    return false;
}
