#include "libcore/token/did_key.h"

#include <string.h>

#define PREFIX "did:key:z"
#define PREFIX_LEN (sizeof PREFIX - 1)
#define DIGITS (ESDB_DID_SIZE - 1 - PREFIX_LEN) /* the same for all keys, because of the two leading bytes */

static const char alphabet[] = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz";
static const unsigned char key_type[2] = {0xed, 0x01};

void es_did_print(const unsigned char key[ES_PUBLIC_KEY_SIZE], char out[ESDB_DID_SIZE]) {
    unsigned char number[sizeof key_type + ES_PUBLIC_KEY_SIZE];
    memcpy(number, key_type, sizeof key_type);
    memcpy(number + sizeof key_type, key, ES_PUBLIC_KEY_SIZE);
    memcpy(out, PREFIX, PREFIX_LEN);
    for (size_t digit = DIGITS; digit-- > 0;) {
        unsigned rest = 0;
        for (size_t i = 0; i < sizeof number; i++) {
            rest = rest * 256 + number[i];
            number[i] = (unsigned char)(rest / 58);
            rest %= 58;
        }
        out[PREFIX_LEN + digit] = alphabet[rest];
    }
    out[ESDB_DID_SIZE - 1] = '\0';
}

bool es_did_parse(const char *did, unsigned char *key) {
    unsigned char number[sizeof key_type + ES_PUBLIC_KEY_SIZE] = {0};
    if (strlen(did) != ESDB_DID_SIZE - 1 || memcmp(did, PREFIX, PREFIX_LEN) != 0)
        return false;
    for (const char *at = did + PREFIX_LEN; *at; at++) {
        const char *digit = strchr(alphabet, *at);
        if (!digit)
            return false;
        unsigned carry = (unsigned)(digit - alphabet);
        for (size_t i = sizeof number; i-- > 0; carry >>= 8) {
            carry += number[i] * 58u;
            number[i] = (unsigned char)carry;
        }
        if (carry) /* would wrap around, and give a key a second spelling */
            return false;
    }
    if (memcmp(number, key_type, sizeof key_type) != 0)
        return false;
    if (key)
        memcpy(key, number + sizeof key_type, ES_PUBLIC_KEY_SIZE);
    return true;
}
