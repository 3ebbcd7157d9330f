/* byte_sequences.h: finds any of several sequences in a text. A sequence has a fixed length, and a set of bytes for
 * each place, so it can stand for a word in either case, or for 50[0-9]. The time is linear in the length of the text.
 *
 * Four neighbouring places of each sequence are its window. The windows of all sequences are compared at once, at 32 offsets in a
 * step, and a whole sequence only where its window fits. */
#ifndef ES_FILTER_NATIVE_BYTE_SEQUENCES_H
#define ES_FILTER_NATIVE_BYTE_SEQUENCES_H

#include "libcore/esdb.h"

#define ES_SEQUENCE_LEN_MAX 32u /* these two bound the work for one byte of a text */
#define ES_SEQUENCES_MAX 64u
#define ES_SEQUENCE_WINDOW 4u
#define ES_SEQUENCE_BUCKETS 8u                           /* a bit each; sequence n is in bucket n % 8 */
#define ES_WIDE_TEXT_MIN (32u + ES_SEQUENCE_WINDOW - 1u) /* the bytes of one step */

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

struct es_sequence {
    const struct es_byte_set *places; /* borrowed */
    unsigned len;
    unsigned window; /* its first place; 0 if the sequence is shorter, and any byte fits the rest */
};

/* What a search can count as found besides the sequences. As in JSON, an escape includes neither the first byte nor the last. */
enum {
    ES_FIND_U_ESCAPE = 1,     /* \u */
    ES_FIND_SLASH_ESCAPE = 2, /* \/ */
    ES_FIND_BEYOND_ASCII = 4  /* a byte from 0x7f on */
};

/* All zero: empty. */
struct es_sequences {
    /* For a place of the window and four bits of a byte: the buckets with a sequence that may have such a byte there. */
    uint8_t by_low_bits[ES_SEQUENCE_WINDOW][16], by_high_bits[ES_SEQUENCE_WINDOW][16];
    unsigned count;
    unsigned also;      /* ES_FIND_* */
    unsigned rarity;    /* of the most common one: a guess, in bits, that ignores the text */
    bool is_wide;       /* the processor compares 32 bytes at a time */
    bool has_short;     /* a sequence is shorter than the window */
    bool exceeds_ascii; /* a byte from 0x80 on may fit a window */
    struct es_sequence at[ES_SEQUENCES_MAX];
};

/* Adds a sequence of 1 to ES_SEQUENCE_LEN_MAX places. There must be room. */
void es_sequences_add(struct es_sequences *all, const struct es_byte_set *places, unsigned len);

/* The same for a sequence that already has a window. */
void es_sequences_put(struct es_sequences *all, struct es_sequence s);

/* Gives a sequence the window that fits least often in a sample. Returns a measure of the work that the sequence causes there. */
unsigned es_sequence_tune(struct es_sequence *s, struct esdb_text sample);

/* The two versions of es_sequences_occur(). The second needs is_wide, and ES_WIDE_TEXT_MIN bytes. */
bool es_sequences_occur_plainly(const struct es_sequences *all, struct esdb_text text);
bool es_sequences_occur_widely(const struct es_sequences *all, struct esdb_text text);

/* Several threads may call this at once. It reads nothing outside the text. */
static inline bool es_sequences_occur(const struct es_sequences *all, struct esdb_text text) {
#if defined(__x86_64__)
    if (all->is_wide && text.len >= ES_WIDE_TEXT_MIN)
        return es_sequences_occur_widely(all, text);
#endif
    return es_sequences_occur_plainly(all, text);
}

/* ---- for both versions ---- */

/* Returns whether the text has one of the escapes that `also` names. */
bool es_sequences_find_escape(unsigned also, struct esdb_text text);

static inline bool es_sequence_begins_at(const struct es_sequence *s, struct esdb_text text, size_t offset) {
    if (offset + s->len > text.len)
        return false;
    for (unsigned i = 0; i < s->len; i++)
        if (!es_byte_set_has(&s->places[i], (unsigned char)text.at[offset + i]))
            return false;
    return true;
}

#endif
