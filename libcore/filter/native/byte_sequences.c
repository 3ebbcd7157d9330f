/* byte_sequences.c: see byte_sequences.h. The vector instructions are in byte_sequences_avx2.c. */
#include "libcore/filter/native/byte_sequences.h"

#include <assert.h>
#include <sys/param.h>

#include "format/processor.h"
#include "format/text/json_path.h"

#define MATCH_COST 3u /* a match causes so many times the work of a window that only fits */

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

/* Takes the narrowest window of those with the fewest hits. Among equals it takes the last, because a key or a prefix that every
 * line has usually comes before the value that is sought. */
static void choose_window(struct es_sequence *s, const unsigned hits[ES_SEQUENCE_LEN_MAX]) {
    unsigned best_rarity = 0;
    s->window = 0;
    for (unsigned window = 0; window + ES_SEQUENCE_WINDOW <= s->len; window++) {
        const unsigned rarity = rarity_of(s->places + window, ES_SEQUENCE_WINDOW);
        if (hits[window] < hits[s->window] || (hits[window] == hits[s->window] && rarity >= best_rarity)) {
            s->window = window;
            best_rarity = rarity;
        }
    }
}

static bool fits(const struct es_sequence *s, unsigned place, unsigned byte) {
    return place >= s->len || es_byte_set_has(&s->places[place], (unsigned char)byte);
}

/* Only the low bits count, because those are compared first. */
unsigned es_sequence_tune(struct es_sequence *s, struct esdb_text sample) {
    uint32_t places_by_low_bits[16] = {0};
    unsigned hits[ES_SEQUENCE_LEN_MAX] = {0}, matches = 0;
    const unsigned places = MAX(s->len, ES_SEQUENCE_WINDOW);
    for (unsigned place = 0; place < places; place++)
        for (unsigned byte = 0; byte <= UINT8_MAX; byte++)
            places_by_low_bits[byte % 16] |= (uint32_t)fits(s, place, byte) << place;
    for (size_t offset = 0; offset + ES_SEQUENCE_WINDOW <= sample.len; offset++) {
        uint32_t windows = UINT32_MAX;
        for (unsigned i = 0; i < ES_SEQUENCE_WINDOW; i++)
            windows &= places_by_low_bits[(unsigned char)sample.at[offset + i] % 16] >> i;
        matches += (windows & 1) && es_sequence_begins_at(s, sample, offset);
        for (; windows != 0; windows &= windows - 1)
            hits[__builtin_ctz(windows)]++;
    }
    choose_window(s, hits);
    return hits[s->window] + MATCH_COST * matches;
}

void es_sequences_put(struct es_sequences *all, struct es_sequence s) {
    assert(all->count < ES_SEQUENCES_MAX && s.len > 0 && s.len <= ES_SEQUENCE_LEN_MAX);
    const unsigned rarity = rarity_of(s.places, s.len);
    const uint8_t bucket = (uint8_t)(1u << all->count % ES_SEQUENCE_BUCKETS);
    for (unsigned i = 0; i < ES_SEQUENCE_WINDOW; i++)
        for (unsigned byte = 0; byte <= UINT8_MAX; byte++)
            if (fits(&s, s.window + i, byte)) {
                all->by_low_bits[i][byte % 16] |= bucket;
                all->by_high_bits[i][byte / 16] |= bucket;
                all->exceeds_ascii |= byte >= 0x80;
            }
    all->rarity = all->count == 0 ? rarity : MIN(all->rarity, rarity);
    all->is_wide = fmt_has_avx2();
    all->has_short |= s.len < ES_SEQUENCE_WINDOW;
    all->at[all->count++] = s;
}

void es_sequences_add(struct es_sequences *all, const struct es_byte_set *places, unsigned len) {
    struct es_sequence s = {.places = places, .len = len};
    choose_window(&s, (const unsigned[ES_SEQUENCE_LEN_MAX]){0});
    es_sequences_put(all, s);
}

/* ---- searching ---- */

bool es_sequences_find_escape(unsigned also, struct esdb_text text) {
    if (text.len < 2)
        return false;
    const struct esdb_text inner = {text.at + 1, text.len - 2};
    return (also & ES_FIND_U_ESCAPE && fmt_text_find(inner, FMT_TEXT("\\u"))) ||
           (also & ES_FIND_SLASH_ESCAPE && fmt_text_find(inner, FMT_TEXT("\\/")));
}

bool es_sequences_occur_plainly(const struct es_sequences *all, struct esdb_text text) {
    for (const struct es_sequence *s = all->at; s < all->at + all->count; s++)
        for (size_t offset = 0; offset + s->len <= text.len; offset++)
            if (es_sequence_begins_at(s, text, offset))
                return true;
    for (size_t i = 0; all->also & ES_FIND_BEYOND_ASCII && i < text.len; i++)
        if ((unsigned char)text.at[i] >= 0x7f)
            return true;
    return es_sequences_find_escape(all->also, text);
}
