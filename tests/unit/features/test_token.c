/* Capability tokens. The tokens here are signed by the test itself, so that they can be wrong in any way. */
#include "tests/unit/store_fixture.h"

#include <sodium.h>

#include "libcore/token/grant.h"

#define NOW 1800000000
#define TIMES "'nbf':1799999990,'exp':1800000900"
#define HEADER "{'alg':'EdDSA','typ':'JWT'}"
#define ORDERS "{'can':'stream/read','with':'@S/stream/order-*'}"
#define EVERYTHING "{'can':'*','with':'@S/*'}"
#define CLAIMS "'iss':'@0','aud':'@S'," TIMES ",'att':[" ORDERS "]"
#define ELSEWHERE "esdb://00000000-0000-4000-8000-000000000000"
#define BASE64URL sodium_base64_VARIANT_URLSAFE_NO_PADDING
#define ROOM (2 * ESDB_TOKEN_SIZE_MAX)
#define COUNT(array) (sizeof(array) / sizeof *(array))

static struct {
    unsigned char public_key[crypto_sign_PUBLICKEYBYTES], secret[crypto_sign_SECRETKEYBYTES];
    char did[ESDB_DID_SIZE];
} keys[10]; /* the store trusts keys[0] */
static struct test_store store;
static esdb_access *guard;
static char store_uri[ES_STORE_URI_LEN + 1];

static int set_up(void **state) {
    struct esdb_settings settings;
    (void)state;
    test_store_open(&store, TEST_SMALL_SEGMENT);
    esdb_get_settings(store.db, &settings);
    es_store_uri(settings.store_id, store_uri);
    return esdb_access_open(store.db, &guard, NULL) || esdb_access_trust(guard, keys[0].did, 0, NULL);
}

static int tear_down(void **state) {
    (void)state;
    esdb_access_close(guard);
    test_store_close(&store);
    return 0;
}

/* ---- making tokens. Results are static, and valid for 15 more calls ---- */

__attribute__((format(printf, 1, 2))) static char *text(const char *format, ...) {
    static char ring[16][ROOM], next[ROOM];
    static size_t n;
    va_list args;
    va_start(args, format);
    int len = vsnprintf(next, ROOM, format, args);
    va_end(args);
    assert_in_range(len, 0, ROOM - 1);
    return memcpy(ring[n++ % COUNT(ring)], next, (size_t)len + 1);
}

/* Returns the id of the first link. */
static const char *id_of(const char *token) {
    static char id[ESDB_TOKEN_ID_SIZE];
    unsigned char hash[crypto_hash_sha256_BYTES];
    crypto_hash_sha256(hash, (const unsigned char *)token, strcspn(token, "~"));
    return sodium_bin2hex(id, sizeof id, hash, sizeof hash);
}

/* Encodes JSON, replacing ' with ", @S with the store, @0 to @9 with keys and @P with the id of the proof. */
static void encode(char out[ROOM], const char *json, const char *proof) {
    char plain[ROOM];
    size_t len = 0;
    for (; *json; json++) {
        const char letter[] = {*json == '\'' ? '"' : *json, 0}, *word = letter;
        if (*json == '@' && *++json)
            word = *json == 'S' ? store_uri : *json == 'P' ? id_of(proof) : keys[*json - '0'].did;
        len += (size_t)snprintf(plain + len, sizeof plain - len, "%s", word);
    }
    sodium_bin2base64(out, ROOM, (unsigned char *)plain, len, BASE64URL);
}

static char *sign(int key, const char *input, const char *proof) {
    unsigned char signature[crypto_sign_BYTES];
    char encoded[128];
    crypto_sign_detached(signature, NULL, (const unsigned char *)input, strlen(input), keys[key].secret);
    sodium_bin2base64(encoded, sizeof encoded, signature, sizeof signature, BASE64URL);
    return text("%s.%s%s%s", input, encoded, proof ? "~" : "", proof ? proof : "");
}

static char *forge(int key, const char *header, const char *claims, const char *proof) {
    char a[ROOM], b[ROOM];
    encode(a, header, proof);
    encode(b, claims, proof);
    return sign(key, text("%s.%s", a, b), proof);
}

/* A link from a key to `audience`, followed by its proof, if any. */
static char *link_to(int key, const char *audience, const char *times, const char *grants, const char *proof) {
    return forge(
        key, HEADER,
        text("{'iss':'@%d','aud':'%s',%s,'att':[%s],'prf':[%s]}", key, audience, times, grants, proof ? "'@P'" : ""),
        proof);
}

static char *plain_token(void) {
    return link_to(0, "@S", TIMES, ORDERS, NULL);
}

static char *delegated_token(void) {
    return link_to(1, "@S", TIMES, ORDERS, link_to(0, "@1", TIMES, EVERYTHING, NULL));
}

/* ---- assertions ---- */

static unsigned refusals;

static esdb_token *verified_at(const char *token, uint64_t now) {
    struct esdb_error err = {0};
    esdb_token *t = NULL;
    assert_done(esdb_token_verify(guard, test_text(token), now, &t, &err), &err);
    return t;
}

static void accepted(const char *token) {
    esdb_token_free(verified_at(token, NOW));
}

static void refused_at(const char *token, uint64_t now, const char *why) {
    struct esdb_error err = {0};
    esdb_token *t = NULL;
    int rc = esdb_token_verify(guard, test_text(token), now, &t, &err);
    if (rc != ESDB_EDENIED || t || !strstr(err.text, why) || strstr(err.text, "eyJ"))
        fail_msg("expected '%s', got %d '%s' for %s", why, rc, err.text, token);
    refusals++;
}

static void refused(const char *token, const char *why) {
    refused_at(token, NOW, why);
}

/* ---- keys ---- */

static void the_first_key_of_rfc_8032_has_its_did(void **state) {
    (void)state;
    unsigned char key[ES_PUBLIC_KEY_SIZE], again[ES_PUBLIC_KEY_SIZE];
    char did[ESDB_DID_SIZE];
    sodium_hex2bin(key, sizeof key, "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a", 64, NULL, NULL,
                   NULL);
    es_did_print(key, did);
    assert_string_equal(did, "did:key:z6MktwupdmLXVVqTzCw4i46r4uGyosGXRnR3XjN4Zq7oMMsw");
    for (int i = 0; i < 200; i++) {
        for (size_t j = 0; j < sizeof key; j++)
            key[j] = (unsigned char)(i == 0 ? 0 : i == 1 ? 255 : test_below(256));
        es_did_print(key, did);
        assert_true(es_did_parse(did, again));
        assert_memory_equal(key, again, sizeof key);
    }
}

/* ---- the mistakes of other implementations ---- */

static void alg_none_is_refused(void **state) {
    (void)state;
    static const char *const algs[] = {"'none'",    "'None'",        "'NONE'",   "''",   "'HS256'", "'RS256'",
                                       "'ES256'",   "'eddsa'",       "'EdDSA '", "null", "true",    "0",
                                       "['EdDSA']", "'EdDSA\\u0000'"};
    for (size_t i = 0; i < COUNT(algs); i++) {
        char *token = forge(0, text("{'alg':%s}", algs[i]), "{" CLAIMS "}", NULL);
        refused(token, "alg must be EdDSA");
        strrchr(token, '.')[1] = '\0';
        refused(token, "alg must be EdDSA");
    }
    char *token = plain_token();
    strrchr(token, '.')[1] = '\0';
    refused(token, "the signature is not 64 bytes");
}

static void another_key_type_is_refused(void **state) {
    (void)state;
    static const char *const issuers[] = {
        "did:key:z6LSeu9HkTHSfLLeUs2nnzUSNedgDUevfNQgQjQC23ZCit6F",  /* X25519 */
        "did:key:zQ3shokFTS3brHcDQrn82RUDfCZESWL1ZdCEJwekUDPQiYBme", /* secp256k1 */
        "did:key:zDnaerDaTF5BXEavCrfRZEk316dpbLsfPDZ3WJ5hRTPFU2169", /* P-256 */
        "did:key:z6MktwupdmLXVVqTzCw4i46r4uGyosGXRnR3XjN4Zq7oMMs0",  /* not base 58 */
        "did:key:zC9R9wTE24DFeZEvtjp65xNGiPRGs3u3ciyB9R1N2giHdgcq",  /* a valid one plus 2^272 */
        "did:web:example.org",
        "@0#key-1",
        " @0",
        "@0\\u0000"};
    for (size_t i = 0; i < COUNT(issuers); i++)
        refused(forge(0, HEADER, text("{'iss':'%s','aud':'@S'," TIMES ",'att':[" ORDERS "]}", issuers[i]), NULL),
                "iss must be");
}

static void a_self_made_issuer_is_not_trusted(void **state) {
    (void)state;
    refused(link_to(1, "@S", TIMES, ORDERS, NULL), "is not trusted");
    refused(link_to(1, "@S", TIMES, ORDERS, link_to(1, "@1", TIMES, ORDERS, NULL)), "is not trusted");
    refused(link_to(0, "@S", TIMES, ORDERS, link_to(1, "@0", TIMES, ORDERS, NULL)), "is not trusted");
    refused(forge(1, HEADER, "{" CLAIMS "}", NULL), "the signature does not match");
    refused(forge(1, "{'alg':'EdDSA','kid':'@1'}", "{" CLAIMS "}", NULL), "the signature does not match");
}

static void proofs_are_followed(void **state) {
    (void)state;
    char *token = delegated_token();
    accepted(token);
    *strchr(token, '~') = '\0';
    refused(token, "is missing");
    refused(text("%s~%s", token, link_to(0, "@1", TIMES, ORDERS, NULL)), "is not named in prf");
    refused(text("%s~%s", plain_token(), plain_token()), "is not named in prf");
    refused(
        link_to(1, "@S", TIMES, ORDERS, forge(1, HEADER, "{'iss':'@0','aud':'@1'," TIMES ",'att':[" ORDERS "]}", NULL)),
        "proof 1: the signature does not match");
}

static void a_delegation_cannot_be_widened(void **state) {
    (void)state;
    static const char *const wider[] = {"'*','with':'@S/stream/order-1'",
                                        "'stream/*','with':'@S/stream/order-1'",
                                        "'stream/read*','with':'@S/stream/order-1'",
                                        "'stream/append','with':'@S/stream/order-1'",
                                        "'stream/read','with':'@S/stream/order*'",
                                        "'stream/read','with':'@S/stream/order'",
                                        "'stream/read','with':'@S/stream/stock'",
                                        "'stream/read','with':'@S/*'",
                                        "'stream/append','with':'@S/stream/stock*'",
                                        "'stream/read','with':'" ELSEWHERE "/stream/order-1'"};
    const char *grants = ORDERS ",{'can':'stream/append','with':'@S/stream/stock'}";
    accepted(link_to(1, "@S", TIMES, grants, link_to(0, "@1", TIMES, grants, NULL)));
    for (size_t i = 0; i < COUNT(wider); i++) {
        const char *more = text(ORDERS ",{'can':%s}", wider[i]), *root = link_to(0, "@1", TIMES, grants, NULL);
        refused(link_to(1, "@S", TIMES, more, root), "proof 1 does not cover the grants");
        refused(link_to(2, "@S", TIMES, ORDERS, link_to(1, "@2", TIMES, more, root)),
                "proof 2 does not cover the grants");
    }
}

static void no_star_passes_on_an_admin_action(void **state) {
    (void)state;
    static const char *const stars[] = {"*", "a*", "admin/*", "admin/erase*"};
    const char *erase = "{'can':'admin/erase','with':'@S/store'}";
    for (size_t i = 0; i < COUNT(stars); i++) {
        const char *star = text("{'can':'%s','with':'@S/*'}", stars[i]);
        esdb_token *t = verified_at(link_to(0, "@S", TIMES, star, NULL), NOW);
        assert_false(esdb_token_allows(t, ESDB_ADMIN_ERASE, test_text(NULL)));
        esdb_token_free(t);
        refused(link_to(1, "@S", TIMES, erase, link_to(0, "@1", TIMES, star, NULL)),
                "proof 1 does not cover the grants");
    }
    accepted(link_to(1, "@S", TIMES, text(ORDERS ",%s", erase),
                     link_to(0, "@1", TIMES, text(EVERYTHING ",%s", erase), NULL)));
}

static void the_audience_is_compared(void **state) {
    (void)state;
    refused(link_to(0, ELSEWHERE, TIMES, ORDERS, NULL), "is for another store");
    refused(link_to(0, "@1", TIMES, ORDERS, NULL), "is a delegation");
    refused(link_to(2, "@S", TIMES, ORDERS, link_to(0, "@1", TIMES, ORDERS, NULL)), "is addressed to another key");
    refused(link_to(1, "@S", TIMES, ORDERS, plain_token()), "is addressed to another key");
}

static void revocations_are_consulted_for_every_link(void **state) {
    (void)state;
    for (int i = 0; i < 4; i++) {
        int middle = 2 * i + 1, last = middle + 1;
        const char *root = link_to(0, keys[middle].did, TIMES, ORDERS, NULL);
        const char *token = link_to(last, "@S", TIMES, ORDERS, link_to(middle, keys[last].did, TIMES, ORDERS, root));
        esdb_token *t = verified_at(token, NOW);
        esdb *db = test_open(store.path, ESDB_APPEND); /* like another process */
        esdb_access *other;
        assert_int_equal(esdb_access_open(db, &other, NULL), 0);
        assert_int_equal(esdb_token_check(guard, t, NOW, NULL), 0);
        const char *id = i < 2 ? id_of(i ? root : token) : keys[i == 2 ? middle : last].did;
        assert_int_equal(esdb_access_revoke(other, id, NULL, NULL), 0);
        assert_int_equal(esdb_token_check(guard, t, NOW, NULL), ESDB_EDENIED);
        refused(token, text("%s was revoked", id));
        esdb_access_close(other);
        esdb_close(db);
        esdb_token_free(t);
    }
    accepted(plain_token());
}

static void a_respelled_token_does_not_escape_its_revocation(void **state) {
    (void)state;
    static const unsigned char order[32] = {0xed, 0xd3, 0xf5, 0x5c, 0x1a, 0x63, 0x12, 0x58,       0xd6,
                                            0x9c, 0xf7, 0xa2, 0xde, 0xf9, 0xde, 0x14, [31] = 0x10};
    static const char *const extras[] = {"=", "==", " ", "\n", "\r\n", ".", "~", "A", "%3D"};
    unsigned char signature[crypto_sign_BYTES];
    char token[ROOM];
    size_t len = (size_t)snprintf(token, sizeof token, "%s", plain_token());
    assert_int_equal(esdb_access_revoke(guard, id_of(token), NULL, NULL), 0);
    refused(token, "was revoked");
    for (size_t i = 0; i < COUNT(extras); i++) {
        refused(text("%s%s", token, extras[i]), "invalid token");
        refused(text("%s%s", extras[i], token), "invalid token");
    }
    for (char bits = 1; bits < 16; bits++) /* the last character has four unused bits */
        refused(text("%.*s%c", (int)len - 1, token, token[len - 1] + bits), "canonical base64url");
    char *encoded = strrchr(token, '.') + 1;
    sodium_base642bin(signature, sizeof signature, encoded, strlen(encoded), NULL, NULL, NULL, BASE64URL);
    sodium_add(signature + 32, order, 32); /* the same scalar modulo the group's order */
    sodium_bin2base64(encoded, 87, signature, sizeof signature, BASE64URL);
    refused(token, "the signature does not match");
}

static void a_signature_has_no_other_alphabet(void **state) {
    (void)state;
    char *token, *at;
    int n = 0;
    do
        token = forge(0, HEADER, text("{" CLAIMS ",'nnc':'%d'}", n++), NULL);
    while (!(at = strchr(strrchr(token, '.'), '_')));
    accepted(token);
    for (int byte = 1; byte < 256; byte++)
        if ((*at = (char)byte) != '_')
            refused(token, "invalid token");
}

static void a_revoked_token_is_not_valid_again_after_a_restart(void **state) {
    (void)state;
    assert_int_equal(esdb_access_revoke(guard, id_of(plain_token()), NULL, NULL), 0);
    esdb_access_close(guard);
    test_store_reopen(&store);
    assert_int_equal(esdb_access_open(store.db, &guard, NULL), 0);
    refused(plain_token(), "was revoked");
    accepted(delegated_token());
}

static void an_expired_parent_does_not_delegate(void **state) {
    (void)state;
    static const char *const parents[] = {"'nbf':1,'exp':1800000000", "'nbf':1,'exp':1800000899",
                                          "'nbf':1799999991,'exp':1900000000", "'nbf':1800000001,'exp':1900000000"};
    accepted(link_to(1, "@S", TIMES, ORDERS, link_to(0, "@1", "'nbf':1,'exp':1900000000", ORDERS, NULL)));
    for (size_t i = 0; i < COUNT(parents); i++)
        refused(link_to(1, "@S", TIMES, ORDERS, link_to(0, "@1", parents[i], ORDERS, NULL)),
                "does not cover the lifetime");
}

static bool allows_query(const esdb_token *t, unsigned flags, const char *first, const char *second) {
    const struct esdb_text streams[] = {test_text(first), test_text(second)};
    const struct esdb_query q = {.flags = flags, .streams = streams, .stream_count = (size_t)(!!first + !!second)};
    return esdb_token_allows_query(t, ESDB_STREAM_READ, &q);
}

static void a_pattern_or_fold_shows_only_what_the_grant_covers(void **state) {
    (void)state;
    esdb_token *t =
        verified_at(link_to(0, "@S", TIMES, ORDERS ",{'can':'stream/read','with':'@S/stream/a?'}", NULL), NOW);
    assert_true(allows_query(t, 0, "order-*", "order-?1*x"));
    assert_true(allows_query(t, 0, "\\order-", "a\\?"));
    assert_true(allows_query(t, ESDB_LITERAL, "a?", "order-*"));
    assert_false(allows_query(t, 0, "a?", NULL));
    assert_false(allows_query(t, 0, "a\\?*", NULL));
    assert_false(allows_query(t, 0, "order*", NULL));
    assert_false(allows_query(t, 0, "order?1", NULL));
    assert_false(allows_query(t, 0, "*order-1", NULL));
    assert_false(allows_query(t, 0, "order-1", "stock"));
    assert_false(allows_query(t, ESDB_LITERAL, "\\order-1", NULL));
    assert_false(allows_query(t, 0, NULL, NULL));
    assert_false(allows_query(t, ESDB_ALL, "order-1", NULL));
    assert_false(allows_query(t, ESDB_REGEX, "order-1", NULL));
    esdb_token_free(t);
}

static const char *random_word(const char *letters, uint32_t most) {
    char word[8] = "";
    for (uint32_t i = 0, len = 1 + test_below(most); i < len; i++)
        word[i] = letters[test_below((uint32_t)strlen(letters))];
    return text("%s", word);
}

static void every_match_of_an_allowed_pattern_is_allowed(void **state) {
    (void)state;
    unsigned matches = 0;
    for (int round = 0; round < 40; round++) {
        const char *grant = text("{'can':'*','with':'@S/stream/%s%s'}", random_word("ab?", 2), round % 4 ? "*" : "");
        esdb_token *t = verified_at(link_to(0, "@S", TIMES, grant, NULL), NOW);
        for (int i = 0; i < 5000; i++) {
            struct esdb_text pattern = test_text(random_word("aab*?\\", 4)), name = test_text(random_word("aab?\\", 4));
            if (esdb_token_allows_pattern(t, ESDB_STREAM_READ, pattern) && esdb_pattern_match(pattern, name)) {
                assert_true(esdb_token_allows(t, ESDB_STREAM_READ, name));
                matches++;
            }
        }
        esdb_token_free(t);
    }
    assert_true(matches > 20);
}

/* ---- grants ---- */

static void no_grant_covers_system_streams(void **state) {
    (void)state;
    esdb_token *t =
        verified_at(link_to(0, "@S", TIMES, EVERYTHING ",{'can':'*','with':'@S/stream/$tokens'}", NULL), NOW);
    assert_true(allows_query(t, ESDB_ALL, NULL, NULL));
    assert_true(allows_query(t, ESDB_REGEX, "x$", NULL));
    assert_false(allows_query(t, ESDB_ALL | ESDB_WITH_SYSTEM, NULL, NULL));
    assert_false(allows_query(t, 0, "$*", NULL));
    assert_false(allows_query(t, 0, "\\$tokens", NULL));
    assert_false(allows_query(t, ESDB_ALL, "$tokens", NULL));
    assert_false(esdb_token_allows(t, ESDB_STREAM_APPEND, test_text("$tokens")));
    esdb_token_free(t);
}

static void action_and_resource_come_from_the_same_grant(void **state) {
    (void)state;
    const char *token = link_to(0, "@S", TIMES,
                                ORDERS ",{'can':'stream/*','with':'@S/stream/stock'},{'can':'*','with':'" ELSEWHERE
                                       "/*'},{'can':'subscription/consume','with':'@S/subscription/mail*'}",
                                NULL);
    esdb_token *t = verified_at(token, NOW);
    for (enum esdb_action a = 0; a <= ESDB_STORE_READ + 1; a++) {
        assert_int_equal(esdb_token_allows(t, a, test_text("order-1")), a == ESDB_STREAM_READ);
        assert_int_equal(esdb_token_allows(t, a, test_text("stock")), a <= ESDB_STREAM_DELETE);
        assert_int_equal(esdb_token_allows(t, a, test_text("mailer")), a == ESDB_SUBSCRIPTION_CONSUME);
        assert_false(esdb_token_allows(t, a, test_text("stocks")));
        assert_false(esdb_token_allows(t, a, (struct esdb_text){"stock\0x", 7}));
        assert_false(esdb_token_allows(t, a, test_text(test_data(1000))));
    }
    assert_true(esdb_token_is(t, test_text(token)));
    assert_false(esdb_token_is(t, test_text(plain_token())));
    esdb_token_free(t);
}

static void an_unverified_token_allows_nothing(void **state) {
    (void)state;
    esdb_token *t;
    assert_int_equal(esdb_token_parse(test_text(plain_token()), &t, NULL), 0);
    assert_false(esdb_token_allows(t, ESDB_STREAM_READ, test_text("order-1")));
    esdb_token_free(t);
}

/* ---- limits ---- */

static void nbf_is_inclusive_and_exp_exclusive(void **state) {
    (void)state;
    refused_at(plain_token(), NOW - 11, "not valid before 2027-01-15T07:59:50Z");
    esdb_token_free(verified_at(plain_token(), NOW - 10));
    esdb_token *t = verified_at(plain_token(), NOW + 899);
    refused_at(plain_token(), NOW + 900, "expired at 2027-01-15T08:15:00Z");
    assert_int_equal(esdb_token_check(guard, t, NOW + 900, NULL), ESDB_EDENIED);
    esdb_token_free(t);
}

static void a_token_lives_a_day_unless_the_store_allows_more(void **state) {
    (void)state;
    accepted(link_to(0, "@S", "'nbf':1799999940,'exp':1800086400", ORDERS, NULL));
    const char *longer = link_to(0, "@S", "'nbf':1799999940,'exp':1800086401", ORDERS, NULL);
    refused(longer, "lives longer than the 86400 seconds");
    assert_int_equal(esdb_access_trust(guard, keys[0].did, 86401, NULL), 0);
    accepted(longer);
}

static void a_chain_has_at_most_8_links_and_8192_bytes(void **state) {
    (void)state;
    const char *proof = NULL;
    for (int i = 0; i < 8; i++) {
        accepted(link_to(i, "@S", TIMES, ORDERS, proof));
        proof = link_to(i, keys[i + 1].did, TIMES, ORDERS, proof);
    }
    refused(link_to(8, "@S", TIMES, ORDERS, proof), "more than 8 tokens");
    accepted(forge(0, HEADER, text("{" CLAIMS ",'nnc':%s}", test_data(5700)), NULL));
    refused(forge(0, HEADER, text("{" CLAIMS ",'nnc':%s}", test_data(5900)), NULL), "1 to 8192 bytes");
    const char *grants = EVERYTHING;
    for (int i = 1; i < ESDB_TOKEN_GRANTS_MAX; i++)
        grants = text("%s," EVERYTHING, grants);
    accepted(link_to(0, "@S", TIMES, grants, NULL));
    refused(link_to(0, "@S", TIMES, text("%s," EVERYTHING, grants), NULL), "1 to 64 grants");
}

/* ---- malformed tokens with valid signatures ---- */

static const char *const claims[][2] = {
    {"iss", "'@0'"}, {"aud", "'@S'"},        {"nbf", "1799999990"}, {"exp", "1800000900"}, {"att", "[" ORDERS "]"},
    {"iat", "1"},    {"nnc", "'something'"}, {"fct", "{'a':1}"},    {"prf", "[]"}}; /* the first five are required */

/* value NULL: without that claim. */
static char *with_claim(size_t nth, const char *value) {
    const char *json = "{'sub':'x'";
    for (size_t i = 0; i < COUNT(claims); i++)
        if (i != nth)
            json = text("%s,'%s':%s", json, claims[i][0], claims[i][1]);
    return forge(0, HEADER, value ? text("%s,'%s':%s}", json, claims[nth][0], value) : text("%s}", json), NULL);
}

static void malformed_claims_are_refused(void **state) {
    (void)state;
    static const char *const wrong[] = {
        "null", "true",         "false", "-1",    "1.5",         "18e8",         "[null]",
        "[[]]", "['']",         "[{}]",  "[1,2]", "['@S','@S']", "253402300800", "18446744075509552516",
        "''",   "'1800000900'", "'*'",   "'@S/'", "'esdb://*'",  "'\\ud800'",    "{}"};
    unsigned before = refusals;
    for (size_t i = 0; i < COUNT(claims); i++) {
        const char *name = claims[i][0], *good = claims[i][1];
        accepted(with_claim(i, good));
        for (size_t j = 0; j < COUNT(wrong); j++)
            if (!(strcmp(name, "nnc") == 0 && wrong[j][0] == '\'') && !(strcmp(name, "fct") == 0 && wrong[j][0] == '{'))
                refused(with_claim(i, wrong[j]), "invalid token");
        refused(with_claim(i, text("%s,'%s':%s", good, name, good)), "duplicate claim");
        refused(with_claim(i, text("%s,'\\u00%x%s':%s", good, (unsigned)name[0], name + 1, good)), "duplicate claim");
        if (i < 5)
            refused(with_claim(i, NULL), name);
        else
            accepted(with_claim(i, NULL));
    }
    accepted(with_claim(1, " [ '@S' ] "));
    refused(with_claim(3, "1799999990"), "exp must be after nbf");
    assert_true(refusals - before >= 200);
}

static void malformed_headers_and_grants_are_refused(void **state) {
    (void)state;
    static const char *const members[] = {"'alg':'EdDSA'", "'\\u0061lg':'none'", "'typ':'dpop+jwt'", "'crit':['b64']",
                                          "'b64':false",   "'jwk':{}",           "'jku':'x'",        "'zip':'DEF'"};
    static const char *const not_objects[] = {
        "", "[]", "null", "{", "{}{}", "{" CLAIMS ",}", "{" CLAIMS ",'x':'\xff'}"};
    static const char *const grants[] = {"'can':'*'",
                                         "'with':'@S/*'",
                                         "'can':['*'],'with':'@S/*'",
                                         "'can':'','with':'@S/*'",
                                         "'can':'*/read','with':'@S/*'",
                                         "'can':'*','with':'*'",
                                         "'can':'*','with':'esdb://*'",
                                         "'can':'*','with':'@S'",
                                         "'can':'*','with':'@S/'",
                                         "'can':'*','with':'@S*'",
                                         "'can':'*','with':'@S/stream/*-1'",
                                         "'can':'*','with':'@S/stream/*\\u0000x'",
                                         "'can':'*','with':'@S/stream/\\n'",
                                         "'can':'*','with':'@S/stream/\\ud800'",
                                         "'can':'*','with':'@S/*','with':'@S/*'",
                                         "'can':'*','with':'@S/*','only':'on Mondays'"};
    for (size_t i = 0; i < COUNT(members); i++)
        refused(forge(0, text("{'alg':'EdDSA',%s}", members[i]), "{" CLAIMS "}", NULL), "typ");
    for (size_t i = 0; i < COUNT(not_objects); i++) {
        refused(forge(0, not_objects[i], "{" CLAIMS "}", NULL), "the header is not");
        refused(forge(0, HEADER, not_objects[i], NULL), "the claims are not");
    }
    for (size_t i = 0; i < COUNT(grants); i++)
        refused(link_to(0, "@S", TIMES, text(ORDERS ",{%s}", grants[i]), NULL), "invalid token");
}

static void every_bit_flip_and_truncation_is_refused(void **state) {
    (void)state;
    char *token = delegated_token();
    size_t len = strlen(token);
    esdb_token *t;
    for (size_t bit = 0; bit < 8 * len; bit++) {
        token[bit / 8] = (char)(token[bit / 8] ^ 1 << bit % 8);
        assert_int_equal(esdb_token_verify(guard, (struct esdb_text){token, len}, NOW, &t, NULL), ESDB_EDENIED);
        token[bit / 8] = (char)(token[bit / 8] ^ 1 << bit % 8);
    }
    for (size_t shorter = 0; shorter < len; shorter++)
        assert_int_equal(esdb_token_verify(guard, (struct esdb_text){token, shorter}, NOW, &t, NULL), ESDB_EDENIED);
    accepted(token);
    print_message("%zu bit flips; %u other refusals so far\n", 8 * len, refusals);
}

int main(void) {
#define WITH_STORE(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        WITH_STORE(the_first_key_of_rfc_8032_has_its_did),
        WITH_STORE(alg_none_is_refused),
        WITH_STORE(another_key_type_is_refused),
        WITH_STORE(a_self_made_issuer_is_not_trusted),
        WITH_STORE(proofs_are_followed),
        WITH_STORE(a_delegation_cannot_be_widened),
        WITH_STORE(no_star_passes_on_an_admin_action),
        WITH_STORE(the_audience_is_compared),
        WITH_STORE(revocations_are_consulted_for_every_link),
        WITH_STORE(a_respelled_token_does_not_escape_its_revocation),
        WITH_STORE(a_signature_has_no_other_alphabet),
        WITH_STORE(a_revoked_token_is_not_valid_again_after_a_restart),
        WITH_STORE(an_expired_parent_does_not_delegate),
        WITH_STORE(a_pattern_or_fold_shows_only_what_the_grant_covers),
        WITH_STORE(every_match_of_an_allowed_pattern_is_allowed),
        WITH_STORE(no_grant_covers_system_streams),
        WITH_STORE(action_and_resource_come_from_the_same_grant),
        WITH_STORE(an_unverified_token_allows_nothing),
        WITH_STORE(nbf_is_inclusive_and_exp_exclusive),
        WITH_STORE(a_token_lives_a_day_unless_the_store_allows_more),
        WITH_STORE(a_chain_has_at_most_8_links_and_8192_bytes),
        WITH_STORE(malformed_claims_are_refused),
        WITH_STORE(malformed_headers_and_grants_are_refused),
        WITH_STORE(every_bit_flip_and_truncation_is_refused),
    };
    test_seed();
    if (sodium_init() < 0)
        return 1;
    for (size_t i = 0; i < COUNT(keys); i++) {
        const unsigned char seed[crypto_sign_SEEDBYTES] = {(unsigned char)i};
        crypto_sign_seed_keypair(keys[i].public_key, keys[i].secret, seed);
        es_did_print(keys[i].public_key, keys[i].did);
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
