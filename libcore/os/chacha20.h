/* chacha20.h: stretches a random key to many random bytes. The kernel does the same, but one block at a time, which is several
 * times slower. */
#ifndef ES_OS_CHACHA20_H
#define ES_OS_CHACHA20_H

#include <stddef.h>

#define ES_CHACHA20_KEY_SIZE 32u
#define ES_CHACHA20_STEP 256u /* four blocks */

/* Writes the key stream of ChaCha20 (RFC 8439) with a nonce of zeros, from block 0 on. len is a multiple of ES_CHACHA20_STEP.
 * Then erases the key and what was derived from it, so that the bytes cannot be computed again. */
void es_chacha20_expand(unsigned char key[ES_CHACHA20_KEY_SIZE], unsigned char *out, size_t len);

#endif
