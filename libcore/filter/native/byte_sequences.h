/* byte_sequences.h: finds any of several sequences in a text. A sequence has a fixed length, and a set of bytes for
 * each place, so it can stand for a word in either case, or for 50[0-9]. The time is linear in the length of the text. */
#ifndef ES_FILTER_NATIVE_BYTE_SEQUENCES_H
#define ES_FILTER_NATIVE_BYTE_SEQUENCES_H

#include "libcore/esdb.h"

#define ES_SEQUENCE_LEN_MAX 32u /* these two bound the work for one byte of a text */
#define ES_SEQUENCES_MAX 64u
#define ES_SEQUENCE_PROBES 4u

struct es_byte_set {
    uint64_t bits[4];
};

static inline void es_byte_set_add(struct es_byte_set *s, unsigned char byte) {
    s->bits[byte / 64] |= UINT64_C(1) << byte % 64;
}

static inline bool es_byte_set_has(const struct es_byte_set *s, unsigned char byte) {
    return s->bits[byte / 64] >> byte % 64 & 1;
}

/* Adds the other case of each ASCII letter. */
void es_byte_set_ignore_case(struct es_byte_set *s);

/* A quick test of one place: with the bit for lower case set, its byte is from `first` to `first + width`. */
struct es_sequence_probe {
    uint8_t place, first, width;
};

struct es_sequence {
    const struct es_byte_set *places; /* borrowed */
    unsigned len;
    struct es_sequence_probe probes[ES_SEQUENCE_PROBES];
};

/* All zero: empty. */
struct es_sequences {
    struct es_sequence at[ES_SEQUENCES_MAX];
    unsigned count;
    unsigned rarity; /* of the most common one: a guess, in bits, that ignores the text */
    bool is_wide;    /* the processor compares 32 bytes at a time */
};

/* Adds a sequence of 1 to ES_SEQUENCE_LEN_MAX places. There must be room. */
void es_sequences_add(struct es_sequences *all, const struct es_byte_set *places, unsigned len);

/* Several threads may call this at once. */
bool es_sequences_occur(const struct es_sequences *all, struct esdb_text text);

#endif
