/* sha256.h: SHA-256 (FIPS 180-4) of many messages at once, one in each lane of the processor's vectors. On a processor
 * without SHA instructions, a checkpoint takes 3.5 times as long with nettle or libsodium. The latter hashes single messages. */
#ifndef ES_PROOF_SHA256_H
#define ES_PROOF_SHA256_H

#include <stddef.h>

struct es_sha256_job {
    const unsigned char *at;
    size_t len;
    unsigned char *out; /* 32 bytes, outside of all messages */
};

void es_sha256_many(const struct es_sha256_job *jobs, size_t count);

#endif
