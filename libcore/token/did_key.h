/* did_key.h: Ed25519 public keys as did:key identifiers: "did:key:z", then the bytes ed 01 and the key in base 58. */
#ifndef ES_TOKEN_DID_KEY_H
#define ES_TOKEN_DID_KEY_H

#include "libcore/esdb.h"

#define ES_PUBLIC_KEY_SIZE 32

void es_did_print(const unsigned char key[ES_PUBLIC_KEY_SIZE], char out[ESDB_DID_SIZE]);

/* False: not the did:key of an Ed25519 key. Each key has exactly one spelling. key may be NULL. */
bool es_did_parse(const char *did, unsigned char *key);

#endif
