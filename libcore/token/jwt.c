/* jwt.c: decodes tokens, which come from strangers. Whatever two parsers could read differently is refused: other
 * spellings of base64url, duplicate members, and unknown members that could restrict a token's meaning. */
#include "libcore/token/jwt.h"

#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/json.h"
#include "format/text/json_path.h"
#include "libcore/base/error.h"
#include "libcore/base/number.h"
#include "libcore/token/grant.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))

int es_crypto_init(struct esdb_error *err) {
    return sodium_init() < 0 ? es_fail(err, ESDB_EUNAVAILABLE, "cannot initialize libsodium") : 0;
}

bool es_is_token_id(const char *text) {
    return strlen(text) == ESDB_TOKEN_ID_SIZE - 1 && strspn(text, "0123456789abcdef") == ESDB_TOKEN_ID_SIZE - 1;
}

/* ---- base64url and JSON ---- */

/* libsodium refuses padding and stray bits, but some of its versions decode bytes above 127 as '_'. */
static bool decode(struct esdb_text text, void *out, size_t room, size_t *len) {
    for (size_t i = 0; i < text.len; i++)
        if (text.at[i] & 0x80)
            return false;
    return sodium_base642bin(out, room, text.at, text.len, NULL, len, NULL, sodium_base64_VARIANT_URLSAFE_NO_PADDING) ==
           0;
}

/* Decodes a JSON object to the beginning of `memory`, without white space. memory has room for 2 * part.len bytes. */
static bool decode_object(struct esdb_text part, char *memory, struct esdb_text *out) {
    struct fmt_json_value value;
    struct fmt_json_error error;
    size_t len;
    if (!decode(part, memory + part.len, part.len, &len) ||
        fmt_json_scan(memory + part.len, len, &value, &error) != FMT_JSON_OK || value.kind != '{')
        return false;
    *out = (struct esdb_text){memory, fmt_json_strip(&value, memory)};
    return true;
}

static bool is_string(struct esdb_text value, const char *text) {
    return value.at && value.at[0] == '"' && fmt_json_string_equal(value, fmt_text(text));
}

/* Decodes a string and adds a NUL. False: it is missing or not a string, does not fit, or contains a NUL. */
static bool read_string(struct esdb_text value, char *out, size_t room) {
    if (!value.at || value.at[0] != '"' || fmt_json_has_lone_surrogate(value))
        return false;
    size_t len = fmt_json_decode(value, out, room - 1);
    if (len == SIZE_MAX)
        return false;
    out[len] = '\0';
    return strlen(out) == len;
}

static bool read_time(struct esdb_text value, uint64_t *out) {
    return value.at && es_digits_parse(value, out) && *out <= ES_TOKEN_TIME_MAX;
}

/* Returns the element of an array that has exactly one; otherwise nothing. */
static struct esdb_text only_element(struct esdb_text array) {
    struct fmt_json_walk w;
    struct esdb_text first, second;
    fmt_json_walk_init(&w, array);
    bool single = fmt_json_element(&w, &first) && !fmt_json_element(&w, &second);
    return single ? first : (struct esdb_text){NULL, 0};
}

/* Finds the members with the given names. False: one occurs twice, or there is another one and `closed` is set. */
static bool find_members(struct esdb_text object, const char *const *names, size_t count, bool closed,
                         struct esdb_text *values) {
    struct fmt_json_walk w;
    struct esdb_text key, value;
    memset(values, 0, count * sizeof *values);
    fmt_json_walk_init(&w, object);
    while (fmt_json_next_member(&w, &key, &value)) {
        size_t i = 0;
        while (i < count && !is_string(key, names[i]))
            i++;
        if (i < count ? values[i].at != NULL : closed)
            return false;
        if (i < count)
            values[i] = value;
    }
    return true;
}

/* ---- one JWT. These functions return what is wrong with it, or NULL ---- */

static const char *read_header(struct esdb_text header) {
    static const char *const names[] = {"alg", "typ", "kid"};
    struct esdb_text values[COUNT(names)];
    if (!find_members(header, names, COUNT(names), true, values))
        return "the header may only contain alg, typ and kid, once each";
    if (!is_string(values[0], "EdDSA"))
        return "alg must be EdDSA";
    return values[1].at && !is_string(values[1], "JWT") ? "typ must be JWT" : NULL;
}

/* `strings` has room for att.len bytes. */
static const char *read_grants(struct es_jwt *j, struct esdb_text att, char *strings) {
    static const char *const names[] = {"can", "with"};
    struct fmt_json_walk w;
    struct esdb_text element, values[COUNT(names)];
    size_t count = att.at && att.at[0] == '[' ? fmt_json_count(att) : 0;
    if (count == 0 || count > ESDB_TOKEN_GRANTS_MAX)
        return "att must be an array of 1 to 64 grants";
    fmt_json_walk_init(&w, att);
    while (fmt_json_element(&w, &element)) {
        if (element.at[0] != '{' || !find_members(element, names, COUNT(names), true, values) ||
            !read_string(values[0], strings, values[0].len) ||
            !read_string(values[1], strings + values[0].len, values[1].len))
            return "a grant must consist of the strings can and with";
        struct esdb_grant *g = &j->grants[j->link.grant_count++];
        *g = (struct esdb_grant){strings, strings + values[0].len};
        strings += values[0].len + values[1].len;
        const char *wrong = es_grant_wrong(g);
        if (wrong)
            return wrong;
    }
    return NULL;
}

static bool read_audience(struct esdb_text aud, char out[ESDB_DID_SIZE]) {
    if (aud.at && aud.at[0] == '[') /* some libraries always write an array */
        aud = only_element(aud);
    return read_string(aud, out, ESDB_DID_SIZE) &&
           (es_did_parse(out, NULL) || (es_has_store_uri(out) && out[ES_STORE_URI_LEN] == '\0'));
}

static bool read_proof(struct esdb_text prf, char out[ESDB_TOKEN_ID_SIZE]) {
    if (!prf.at)
        return true;
    return prf.at[0] == '[' &&
           (prf.len == 2 || (read_string(only_element(prf), out, ESDB_TOKEN_ID_SIZE) && es_is_token_id(out)));
}

static const char *read_claims(struct es_jwt *j, unsigned char key[ES_PUBLIC_KEY_SIZE]) {
    enum { ISS, AUD, NBF, EXP, IAT, NNC, ATT, FCT, PRF };
    static const char *const names[] = {"iss", "aud", "nbf", "exp", "iat", "nnc", "att", "fct", "prf"};
    struct esdb_token_link *l = &j->link;
    struct esdb_text v[COUNT(names)];
    uint64_t issued;
    if (!find_members(l->claims, names, COUNT(names), false, v))
        return "duplicate claim";
    if (!read_string(v[ISS], l->issuer, sizeof l->issuer) || !es_did_parse(l->issuer, key))
        return "iss must be the did:key of an Ed25519 key";
    if (!read_audience(v[AUD], l->audience))
        return "aud must be esdb://STORE-ID or the did:key of an Ed25519 key";
    if (!read_time(v[NBF], &l->not_before) || !read_time(v[EXP], &l->expires))
        return "nbf and exp must be whole seconds since 1970";
    if (l->expires <= l->not_before)
        return "exp must be after nbf";
    if (v[IAT].at && !read_time(v[IAT], &issued))
        return "iat must be whole seconds since 1970";
    if (v[NNC].at && v[NNC].at[0] != '"')
        return "nnc must be a string";
    if (v[FCT].at && v[FCT].at[0] != '{')
        return "fct must be an object";
    if (!read_proof(v[PRF], j->proof))
        return "prf must be an array of at most one token id";
    return read_grants(j, v[ATT], j->memory + l->claims.len);
}

/* Cuts off and returns what precedes the first separator. If there is none, returns everything and sets rest->at to
 * NULL. */
static struct esdb_text split(struct esdb_text *rest, char separator) {
    struct esdb_text first = *rest;
    const char *at = rest->at ? memchr(rest->at, separator, rest->len) : NULL;
    if (at)
        first.len = (size_t)(at - first.at);
    *rest = at ? (struct esdb_text){at + 1, rest->len - first.len - 1} : (struct esdb_text){NULL, 0};
    return first;
}

/* j->memory has room for 2 * text.len bytes. */
static const char *read_jwt(struct es_jwt *j, struct esdb_text text) {
    unsigned char key[ES_PUBLIC_KEY_SIZE], signature[crypto_sign_BYTES], hash[crypto_hash_sha256_BYTES];
    struct esdb_text rest = text, header = split(&rest, '.'), payload = split(&rest, '.');
    struct esdb_text encoded_signature = split(&rest, '.'), json;
    size_t len;
    if (!encoded_signature.at || rest.at)
        return "a JWT has three parts, separated by dots";
    if (!decode_object(header, j->memory, &json))
        return "the header is not a JSON object in canonical base64url";
    const char *wrong = read_header(json);
    if (wrong)
        return wrong;
    if (!decode_object(payload, j->memory, &j->link.claims))
        return "the claims are not a JSON object in canonical base64url";
    if ((wrong = read_claims(j, key)) != NULL)
        return wrong;
    if (!decode(encoded_signature, signature, sizeof signature, &len) || len != sizeof signature)
        return "the signature is not 64 bytes in canonical base64url";
    if (crypto_sign_verify_detached(signature, (const unsigned char *)text.at, header.len + 1 + payload.len, key) != 0)
        return "the signature does not match";
    crypto_hash_sha256(hash, (const unsigned char *)text.at, text.len);
    sodium_bin2hex(j->link.id, sizeof j->link.id, hash, sizeof hash);
    return NULL;
}

/* ---- tokens ---- */

static int add_link(esdb_token *t, struct esdb_text text, struct esdb_error *err) {
    if (t->count == ESDB_TOKEN_CHAIN_MAX)
        return es_fail(err, ESDB_EINVALID, "invalid token: the chain has more than %d tokens", ESDB_TOKEN_CHAIN_MAX);
    struct es_jwt *j = &t->jwt[t->count++];
    j->memory = malloc(2 * text.len + 1);
    j->link.grants = j->grants = malloc(ESDB_TOKEN_GRANTS_MAX * sizeof *j->grants);
    if (!j->memory || !j->grants)
        return es_fail(err, -ENOMEM, "token");
    const char *wrong = read_jwt(j, text);
    if (wrong && t->count > 1)
        return es_fail(err, ESDB_EINVALID, "invalid token: proof %zu: %s", t->count - 1, wrong);
    return wrong ? es_fail(err, ESDB_EINVALID, "invalid token: %s", wrong) : 0;
}

int esdb_token_parse(struct esdb_text text, esdb_token **out, struct esdb_error *err) {
    if (text.len == 0 || text.len > ESDB_TOKEN_SIZE_MAX)
        return es_fail(err, ESDB_EINVALID, "invalid token: it must have 1 to %d bytes", ESDB_TOKEN_SIZE_MAX);
    int rc = es_crypto_init(err);
    if (rc < 0)
        return rc;
    esdb_token *t = calloc(1, sizeof *t + text.len + 1);
    if (!t)
        return es_fail(err, -ENOMEM, "token");
    memcpy(t->text, text.at, text.len);
    t->len = text.len;
    while (rc == 0 && text.at)
        rc = add_link(t, split(&text, ES_TOKEN_SEPARATOR), err);
    if (rc < 0)
        esdb_token_free(t);
    else
        *out = t;
    return rc;
}

void esdb_token_free(esdb_token *t) {
    if (!t)
        return;
    for (size_t i = 0; i < t->count; i++) {
        free(t->jwt[i].grants);
        free(t->jwt[i].memory);
    }
    sodium_memzero(t->text, t->len);
    free(t);
}

const struct esdb_token_link *esdb_token_link(const esdb_token *t, size_t nth) {
    return nth < t->count ? &t->jwt[nth].link : NULL;
}

bool esdb_token_is(const esdb_token *t, struct esdb_text text) {
    return text.len == t->len && sodium_memcmp(t->text, text.at, text.len) == 0;
}

static const char *proof_wrong(const struct es_jwt *j, const struct esdb_token_link *proof) {
    if (strcmp(j->proof, proof->id) != 0)
        return "is not named in prf of the token before it";
    if (strcmp(j->link.issuer, proof->audience) != 0)
        return "is addressed to another key";
    if (j->link.not_before < proof->not_before || j->link.expires > proof->expires)
        return "does not cover the lifetime of the token before it";
    for (size_t i = 0; i < j->link.grant_count; i++)
        if (!es_link_covers(proof, &j->link.grants[i]))
            return "does not cover the grants of the token before it";
    return NULL;
}

int es_token_check_chain(const esdb_token *t, struct esdb_error *err) {
    for (size_t i = 1; i < t->count; i++) {
        const char *wrong = proof_wrong(&t->jwt[i - 1], &t->jwt[i].link);
        if (wrong)
            return es_fail(err, ESDB_EDENIED, "invalid token: proof %zu %s", i, wrong);
    }
    const char *missing = t->jwt[t->count - 1].proof;
    return missing[0] ? es_fail(err, ESDB_EDENIED, "invalid token: proof %s is missing", missing) : 0;
}
