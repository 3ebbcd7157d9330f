/* Fuzzes tokens. The input is parsed as it is. Then its lines are signed as the claims of a chain, which takes the fuzzer past the
 * signatures: "@K" expands to the signing key, "@S" to a store and "@P" to the id of the previous line, the proof.
 * Whatever the token of a valid chain allows, each of its proofs must cover. */
#include <assert.h>
#include <sodium.h>

#include "libcore/base/buffer.h"
#include "libcore/token/grant.h"
#include "libcore/token/jwt.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define STORE "esdb://00000000-0000-4000-8000-000000000000"
#define BASE64URL sodium_base64_VARIANT_URLSAFE_NO_PADDING

static unsigned char secret[crypto_sign_SECRETKEYBYTES];
static char did[ESDB_DID_SIZE];

static void put_encoded(struct es_buffer *b, const char *before, const void *bytes, size_t len) {
    size_t room = sodium_base64_encoded_len(len, BASE64URL);
    es_buffer_add_string(b, before);
    es_buffer_reserve(b, room);
    b->len += strlen(sodium_bin2base64((char *)b->at + b->len, room, bytes, len, BASE64URL));
}

/* Puts a link in front of the chain, and replaces `id` with its id. */
static void prepend(struct es_buffer *chain, const char *line, size_t len, char id[ESDB_TOKEN_ID_SIZE]) {
    unsigned char signature[crypto_sign_BYTES], hash[crypto_hash_sha256_BYTES];
    struct es_buffer claims = {0}, jwt = {0};
    es_buffer_add_string(&claims, " ");
    for (size_t i = 0; i < len; i++) {
        if (line[i] == '@' && ++i < len)
            es_buffer_add_string(&claims, line[i] == 'K' ? did : line[i] == 'P' ? id : STORE);
        else if (i < len)
            es_buffer_add(&claims, line + i, 1);
    }
    put_encoded(&jwt, "eyJhbGciOiJFZERTQSJ9.", claims.at, claims.len);
    crypto_sign_detached(signature, NULL, jwt.at, jwt.len, secret);
    put_encoded(&jwt, ".", signature, sizeof signature);
    crypto_hash_sha256(hash, jwt.at, jwt.len);
    sodium_bin2hex(id, ESDB_TOKEN_ID_SIZE, hash, sizeof hash);
    es_buffer_add_string(&jwt, chain->len ? "~" : "");
    es_buffer_add(&jwt, chain->at, chain->len);
    es_buffer_release(&claims);
    es_buffer_release(chain);
    *chain = jwt;
}

static void examine(struct esdb_text text) {
    static const struct esdb_grant wanted = {"stream/read", STORE "/stream/order-1"};
    esdb_token *t;
    if (esdb_token_parse(text, &t, NULL) < 0)
        return;
    assert(esdb_token_is(t, text) && !esdb_token_allows(t, ESDB_STREAM_READ, (struct esdb_text){"order-1", 7}));
    t->verified = es_token_check_chain(t, NULL) == 0;
    if (esdb_token_allows(t, ESDB_STREAM_READ, (struct esdb_text){"order-1", 7}) &&
        strcmp(t->jwt[0].link.audience, STORE) == 0)
        for (size_t i = 0; i < t->count; i++)
            assert(es_link_covers(&t->jwt[i].link, &wanted) && t->jwt[i].link.expires >= t->jwt[0].link.expires);
    esdb_token_free(t);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const char *at = (const char *)data;
    struct es_buffer chain = {0};
    char id[ESDB_TOKEN_ID_SIZE] = "";
    if (!did[0] && sodium_init() >= 0) {
        unsigned char key[ES_PUBLIC_KEY_SIZE], seed[crypto_sign_SEEDBYTES] = {0};
        crypto_sign_seed_keypair(key, secret, seed);
        es_did_print(key, did);
    }
    examine((struct esdb_text){at, size});
    for (size_t done = 0, links = 0; done < size && links <= ESDB_TOKEN_CHAIN_MAX; links++) {
        const char *newline = memchr(at + done, '\n', size - done);
        size_t len = newline ? (size_t)(newline - at) - done : size - done;
        prepend(&chain, at + done, len, id);
        done += len + 1;
    }
    examine((struct esdb_text){(const char *)chain.at, chain.len});
    es_buffer_release(&chain);
    return 0;
}
