#include "libcore/proof/sha256.h"

#include "format/bytes.h"

#if defined(__x86_64__) && __has_include(<sys/platform/x86.h>)
#include <sys/platform/x86.h>
#endif

#define LANES 8u
#define BLOCK 64u
#define ROTATE(x, n) ((x) >> (n) | (x) << (32 - (n)))

typedef uint32_t words __attribute__((vector_size(4 * LANES)));

static const uint32_t initial[8] = {0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a,
                                    0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19};
static const uint32_t constants[64] = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2};

/* Section 6.2.2. The first 16 words of the schedule are given. */
static inline __attribute__((always_inline)) void compress(words state[8], words w[64]) {
    words a = state[0], b = state[1], c = state[2], d = state[3];
    words e = state[4], f = state[5], g = state[6], h = state[7];
    for (int t = 16; t < 64; t++) {
        words x = w[t - 15], y = w[t - 2];
        w[t] =
            w[t - 16] + (ROTATE(x, 7) ^ ROTATE(x, 18) ^ x >> 3) + w[t - 7] + (ROTATE(y, 17) ^ ROTATE(y, 19) ^ y >> 10);
    }
#pragma GCC unroll 8
    for (int t = 0; t < 64; t++) {
        words t1 = h + (ROTATE(e, 6) ^ ROTATE(e, 11) ^ ROTATE(e, 25)) + ((e & f) ^ (~e & g)) + constants[t] + w[t];
        words t2 = (ROTATE(a, 2) ^ ROTATE(a, 13) ^ ROTATE(a, 22)) + ((a & b) ^ (a & c) ^ (b & c));
        h = g;
        g = f;
        f = e;
        e = d + t1;
        d = c;
        c = b;
        b = a;
        a = t1 + t2;
    }
    const words sums[8] = {a, b, c, d, e, f, g, h};
    for (int i = 0; i < 8; i++)
        state[i] += sums[i];
}

#ifdef CPU_FEATURE_ACTIVE
__attribute__((target("avx2"))) static void compress_avx2(words state[8], words w[64]) {
    compress(state, w);
}

/* It can rotate, which halves the instructions. */
__attribute__((target("avx512vl"))) static void compress_avx512(words state[8], words w[64]) {
    compress(state, w);
}

/* glibc 2.36 computes CPU_FEATURE_ACTIVE(AVX512VL) with 1 << 31, which is undefined. */
static bool has_avx512vl(void) {
    return __x86_get_cpuid_feature_leaf(CPUID_INDEX_7)->active_array[cpuid_register_index_ebx] >> 31;
}
#endif

static void compress_fastest(words state[8], words w[64]) {
#ifdef CPU_FEATURE_ACTIVE
    if (has_avx512vl())
        compress_avx512(state, w);
    else if (CPU_FEATURE_ACTIVE(AVX2))
        compress_avx2(state, w);
    else
#endif
        compress(state, w);
}

struct lane {
    const struct es_sha256_job *job; /* NULL: idle */
    size_t done;                     /* bytes of the padded message */
};

static bool is_finished(const struct lane *l) {
    return l->done >= l->job->len + 9;
}

/* Returns the next block of the message, which is in `room` if it has padding (section 5.1.1). */
static const unsigned char *next_block(struct lane *l, unsigned char room[BLOCK]) {
    const size_t from = l->done, len = l->job->len;
    l->done += BLOCK;
    if (l->done <= len)
        return l->job->at + from;
    memset(room, 0, BLOCK);
    if (from <= len) {
        memcpy(room, l->job->at + from, len - from);
        room[len - from] = 0x80;
    }
    if (is_finished(l))
        fmt_put64(room + BLOCK - 8, __builtin_bswap64((uint64_t)len * 8));
    return room;
}

void es_sha256_many(const struct es_sha256_job *jobs, size_t count) {
    _Alignas(sizeof(words)) words state[8] = {{0}}, w[64] = {{0}};
    struct lane lanes[LANES] = {{0}};
    unsigned char room[BLOCK];
    for (size_t begun = 0, finished = 0; finished < count;) {
        for (unsigned n = 0; n < LANES; n++) {
            if (!lanes[n].job && begun < count) {
                lanes[n] = (struct lane){.job = &jobs[begun++]};
                for (int i = 0; i < 8; i++)
                    state[i][n] = initial[i];
            }
            const unsigned char *block = lanes[n].job ? next_block(&lanes[n], room) : NULL;
            for (int i = 0; block && i < 16; i++)
                w[i][n] = __builtin_bswap32(fmt_get32(block + 4 * i));
        }
        compress_fastest(state, w);
        for (unsigned n = 0; n < LANES; n++) {
            if (!lanes[n].job || !is_finished(&lanes[n]))
                continue;
            for (int i = 0; i < 8; i++)
                fmt_put32(lanes[n].job->out + 4 * i, __builtin_bswap32(state[i][n]));
            lanes[n].job = NULL;
            finished++;
        }
    }
}
