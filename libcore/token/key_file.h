/* key_file.h: a secret key in memory. The public functions are in esdb/tokens.h. */
#ifndef ES_TOKEN_KEY_FILE_H
#define ES_TOKEN_KEY_FILE_H

#include <sodium.h>

#include "libcore/token/did_key.h"

struct esdb_key {
    unsigned char secret[crypto_sign_SECRETKEYBYTES];
    char did[ESDB_DID_SIZE];
    esdb_token *delegation; /* owned; addressed to `did`, with a valid chain. NULL: none */
};

#endif
