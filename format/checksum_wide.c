/* checksum_wide.c: XXH3-64 of longer inputs with AVX2, if the processor has it. Twice as fast as baseline x86-64, which
 * saves a quarter of the time of a scan, with the same result. */
#if defined(__x86_64__) && defined(__GNUC__) && !defined(__clang__)
#pragma GCC target("avx2")
#define XXH_VECTOR XXH_AVX2
#define WIDE 1
#else
#define WIDE 0
#endif

#include "format/checksum.h"

/* libc queried the processor at startup. gcc's __builtin_cpu_supports queries it again in each process linked with it,
 * and each query costs a microsecond or more in a virtual machine. */
#if !WIDE
#define HAS_AVX2() false
#elif defined(__has_include) && __has_include(<sys/platform/x86.h>) /* glibc 2.33 */
#include <sys/platform/x86.h>
#define HAS_AVX2() CPU_FEATURE_ACTIVE(AVX2)
#else
#define HAS_AVX2() __builtin_cpu_supports("avx2")
#endif

bool fmt_checksum_can_be_wide(void) {
    return HAS_AVX2();
}

#if WIDE
/* The usual event is one block of XXH3, which is hashed here without leaving the registers (doc/xxhash_spec.md, "XXH3
 * Large Input"). */
#define STRIPE 64u
#define BLOCK 1024u
#define LAST_STRIPE_SECRET 121u
#define MERGE_SECRET 11u
#define LOAD(at) _mm256_loadu_si256((const __m256i *)(at))

struct lanes {
    __m256i products, inputs;
};

static inline void accumulate(struct lanes *l, const unsigned char *input, const unsigned char *secret) {
    __m256i bytes = _mm256_lddqu_si256((const __m256i *)input); /* unlike LOAD(), it is not done twice */
    __m256i keyed = _mm256_xor_si256(bytes, LOAD(secret));
    l->products = _mm256_add_epi64(l->products, _mm256_mul_epu32(keyed, _mm256_srli_epi64(keyed, 32)));
    l->inputs = _mm256_add_epi64(l->inputs, bytes);
    __asm__("" : "+x"(l->products), "+x"(l->inputs)); /* gcc would reorder the sums, and run out of registers */
}

static inline uint64_t merge(const struct lanes *l, const unsigned char *secret) {
    __m256i sums = _mm256_add_epi64(l->products, _mm256_shuffle_epi32(l->inputs, _MM_SHUFFLE(1, 0, 3, 2)));
    __v4du keyed = (__v4du)_mm256_xor_si256(sums, LOAD(secret));
    return XXH3_mul128_fold64(keyed[0], keyed[1]) + XXH3_mul128_fold64(keyed[2], keyed[3]);
}

static uint64_t hash_block(const unsigned char *at, size_t len) {
    struct lanes low = {.products = (__m256i)(__v4du){XXH_PRIME32_3, XXH_PRIME64_1, XXH_PRIME64_2, XXH_PRIME64_3}};
    struct lanes high = {.products = (__m256i)(__v4du){XXH_PRIME64_4, XXH_PRIME32_2, XXH_PRIME64_5, XXH_PRIME32_1}};
    const unsigned char *last = at + len - STRIPE;
    accumulate(&low, last, XXH3_kSecret + LAST_STRIPE_SECRET);
    accumulate(&high, last + 32, XXH3_kSecret + LAST_STRIPE_SECRET + 32);
#pragma GCC unroll 16 /* the secret becomes constants */
    for (size_t i = 0; i < BLOCK / STRIPE; i++) {
        if ((i + 1) * STRIPE >= len)
            break;
        accumulate(&low, at + i * STRIPE, XXH3_kSecret + 8 * i);
        accumulate(&high, at + i * STRIPE + 32, XXH3_kSecret + 8 * i + 32);
    }
    return XXH3_avalanche(len * XXH_PRIME64_1 + merge(&low, XXH3_kSecret + MERGE_SECRET) +
                          merge(&high, XXH3_kSecret + MERGE_SECRET + 32));
}
#endif

uint64_t fmt_checksum_wide(const void *at, size_t len) {
#if WIDE
    if (len >= FMT_CHECKSUM_WIDE_MIN && len <= BLOCK)
        return hash_block(at, len);
#endif
    return XXH3_64bits(at, len);
}
