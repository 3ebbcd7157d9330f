#include "libcore/os/chacha20.h"

#include <assert.h>
#include <stdint.h>
#include <string.h>

#include "format/bytes.h"

enum { WORDS = 16, LANES = 4, BLOCK_SIZE = 64, KEY_AT = 4, COUNTER_AT = 12 };
static_assert(LANES * BLOCK_SIZE == ES_CHACHA20_STEP, "a step has one block in each lane");

/* The same word of four blocks: one register of SSE2 or NEON. */
typedef uint32_t lanes __attribute__((vector_size(LANES * sizeof(uint32_t))));

static inline lanes rotate(lanes v, int bits) {
    return v << bits | v >> (32 - bits);
}

static inline void quarter_round(lanes x[WORDS], int a, int b, int c, int d) {
    x[a] += x[b];
    x[d] = rotate(x[d] ^ x[a], 16);
    x[c] += x[d];
    x[b] = rotate(x[b] ^ x[c], 12);
    x[a] += x[b];
    x[d] = rotate(x[d] ^ x[a], 8);
    x[c] += x[d];
    x[b] = rotate(x[b] ^ x[c], 7);
}

static void write_blocks(const unsigned char *key, uint32_t first, unsigned char *out) {
    static const unsigned char constant[] = "expand 32-byte k";
    lanes start[WORDS] = {[COUNTER_AT] = {first, first + 1, first + 2, first + 3}}, x[WORDS];

    for (int i = 0; i < COUNTER_AT; i++)
        start[i] += fmt_get32(i < KEY_AT ? constant + 4 * i : key + 4 * (i - KEY_AT));
    memcpy(x, start, sizeof x);
    for (int round = 0; round < 20; round += 2) {
        quarter_round(x, 0, 4, 8, 12);
        quarter_round(x, 1, 5, 9, 13);
        quarter_round(x, 2, 6, 10, 14);
        quarter_round(x, 3, 7, 11, 15);
        quarter_round(x, 0, 5, 10, 15);
        quarter_round(x, 1, 6, 11, 12);
        quarter_round(x, 2, 7, 8, 13);
        quarter_round(x, 3, 4, 9, 14);
    }
    for (int i = 0; i < WORDS; i++) {
        const lanes word = x[i] + start[i];

        for (int lane = 0; lane < LANES; lane++)
            fmt_put32(out + lane * BLOCK_SIZE + 4 * i, word[lane]);
    }
}

void es_chacha20_expand(unsigned char key[ES_CHACHA20_KEY_SIZE], unsigned char *out, size_t len) {
    /* Volatile, so that every call runs the same code, and none is left out. */
    void (*volatile step)(const unsigned char *, uint32_t, unsigned char *) = write_blocks;
    static const unsigned char no_key[ES_CHACHA20_KEY_SIZE];
    unsigned char unused[ES_CHACHA20_STEP];

    assert(len % ES_CHACHA20_STEP == 0 && len / BLOCK_SIZE <= UINT32_MAX);
    for (size_t at = 0; at < len; at += ES_CHACHA20_STEP)
        step(key, (uint32_t)(at / BLOCK_SIZE), out + at);
    step(no_key, 0, unused); /* overwrites the registers and the stack that held the state, which C cannot name */
    explicit_bzero(key, ES_CHACHA20_KEY_SIZE);
}
