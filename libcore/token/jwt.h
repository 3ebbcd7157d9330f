/* jwt.h: a decoded token, and the checks that need no store. */
#ifndef ES_TOKEN_JWT_H
#define ES_TOKEN_JWT_H

#include "libcore/token/did_key.h"

#define ES_TOKEN_SEPARATOR '~'
#define ES_TOKEN_TIME_MAX UINT64_C(253402300799) /* the end of the year 9999 */
#define ES_TOKEN_BACKDATING 60                   /* seconds that nbf may add to a lifetime, for clocks that differ */

struct es_jwt {
    struct esdb_token_link link;
    char proof[ESDB_TOKEN_ID_SIZE]; /* id of the next link; "": none */
    struct esdb_grant *grants;      /* owned */
    char *memory;                   /* owned: the claims, and the strings of the grants */
};

struct esdb_token {
    bool verified; /* by a store; otherwise it allows nothing */
    size_t count;
    struct es_jwt jwt[ESDB_TOKEN_CHAIN_MAX];
    size_t len;
    char text[]; /* with a NUL */
};

/* Initializes libsodium. 0 or ESDB_EUNAVAILABLE. */
int es_crypto_init(struct esdb_error *err);

/* Returns whether text is the id of a token. */
bool es_is_token_id(const char *text);

/* Checks that each link names the next one as its proof and is covered by it, and that the last one needs no proof.
 * 0 or ESDB_EDENIED. */
int es_token_check_chain(const esdb_token *t, struct esdb_error *err);

#endif
