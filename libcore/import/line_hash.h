/* line_hash.h: a hash of a text that tells files apart, but reveals little about any one line. FORMAT.md, "Imports".
 *
 * Each line is reduced to 16 bits, and only these enter the hash. So however many records and backups cover an erased line,
 * one in 65,536 guesses at it fits them all. Texts that differ in several lines are still told apart with up to 53 bits. */
#ifndef ES_IMPORT_LINE_HASH_H
#define ES_IMPORT_LINE_HASH_H

#include <stdbool.h>

#include "format/checksum.h"

#define ES_LINE_HASH_MASK ((UINT64_C(1) << 53) - 1) /* every JSON parser keeps such a number exactly */

#define ES_CHECKPOINTS_MAX 40

/* 16 bits of the hash after 1, 2, 4, 8 and so on lines. They can show that a text is not the beginning of one that is gone. */
struct es_checkpoints {
    size_t count;
    uint16_t at[ES_CHECKPOINTS_MAX];
};

/* Returns whether the two texts are alike as far as both have checkpoints. */
static inline bool es_checkpoints_agree(const struct es_checkpoints *a, const struct es_checkpoints *b) {
    for (size_t i = 0; i < a->count && i < b->count; i++)
        if (a->at[i] != b->at[i])
            return false;
    return true;
}

/* Returns how many lines the two texts are known to share at their beginnings. */
static inline uint64_t es_checkpoints_shared_lines(const struct es_checkpoints *a, const struct es_checkpoints *b) {
    uint64_t lines = 0;

    for (size_t i = 0; i < a->count && i < b->count && a->at[i] == b->at[i]; i++)
        lines = UINT64_C(1) << i;
    return lines;
}

/* A passage is the 16 bits of each of three successive lines. Unlike a checkpoint, it can be found again after an edit above it. */
struct es_passages {
    uint64_t middle, last; /* they end at the last checkpoint, and with the last line feed */
};
#define ES_PASSAGE_MASK ((UINT64_C(1) << 48) - 1)

/* All zero: of an empty text. */
struct es_line_hash {
    uint64_t lines, chain; /* of the lines that have ended */
    struct es_checkpoints checkpoints;
    struct es_passages passages;
    bool has_part;
    XXH64_state_t part; /* of the line that has not */
};

static inline uint64_t es_line_hash_link(uint64_t chain, uint64_t line_sum) {
    const unsigned char kept[2] = {(unsigned char)line_sum, (unsigned char)(line_sum >> 8)};

    return XXH64(kept, sizeof kept, chain);
}

/* Adds bytes of a line that goes on. */
static inline void es_line_hash_add(struct es_line_hash *h, const char *at, size_t len) {
    if (!h->has_part)
        XXH64_reset(&h->part, 0);
    h->has_part = true;
    XXH64_update(&h->part, at, len);
}

/* Adds the last bytes of a line, without its line feed. */
static inline void es_line_hash_end_line(struct es_line_hash *h, const char *at, size_t len) {
    if (h->has_part)
        es_line_hash_add(h, at, len);
    const uint64_t line_sum = h->has_part ? XXH64_digest(&h->part) : XXH64(at, len, 0);

    h->chain = es_line_hash_link(h->chain, line_sum);
    h->passages.last = (h->passages.last << 16 | (uint16_t)line_sum) & ES_PASSAGE_MASK;
    h->has_part = false;
    if (++h->lines == UINT64_C(1) << h->checkpoints.count && h->checkpoints.count < ES_CHECKPOINTS_MAX) {
        h->checkpoints.at[h->checkpoints.count++] = (uint16_t)h->chain;
        h->passages.middle = h->passages.last;
    }
}

static inline uint64_t es_line_hash_value(const struct es_line_hash *h) {
    return (h->has_part ? es_line_hash_link(h->chain, XXH64_digest(&h->part)) : h->chain) & ES_LINE_HASH_MASK;
}

#endif
