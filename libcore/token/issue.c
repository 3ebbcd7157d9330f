/* issue.c: signs tokens and delegations. Refuses what every store would refuse, so that mistakes show at once. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/compare.h"
#include "format/text/json.h"
#include "libcore/base/error.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/rfc3339.h"
#include "libcore/os/clock.h"
#include "libcore/token/grant.h"
#include "libcore/token/jwt.h"
#include "libcore/token/key_file.h"

#define HEADER "{\"alg\":\"EdDSA\",\"typ\":\"JWT\"}"
#define BASE64URL sodium_base64_VARIANT_URLSAFE_NO_PADDING

struct draft {
    const struct esdb_token_request *request;
    const struct esdb_token_link *proof; /* the key's delegation; NULL: none */
    char store[ES_STORE_URI_LEN + 1];
    uint64_t now, not_before, expires;
    struct fmt_json_value facts;
    size_t grant_count;
    struct esdb_grant grants[ESDB_TOKEN_GRANTS_MAX];
    char resources[ESDB_TOKEN_GRANTS_MAX][ES_RESOURCE_SIZE];
    struct esdb_error *err;
};

/* ---- the claims ---- */

static bool in_store(const struct draft *d, const struct esdb_grant *g) {
    return strncmp(g->resource, d->store, ES_STORE_URI_LEN) == 0;
}

static int choose_store(struct draft *d) {
    const struct esdb_token_request *r = d->request;
    if (r->store_id) {
        es_store_uri(r->store_id, d->store);
        return 0;
    }
    if (r->grant_count > 0 && es_has_store_uri(r->grants[0].resource)) {
        memcpy(d->store, r->grants[0].resource, ES_STORE_URI_LEN);
        return 0;
    }
    if (!d->proof)
        return es_fail(d->err, ESDB_EUSAGE, "no store given");
    memcpy(d->store, d->proof->grants[0].resource, ES_STORE_URI_LEN);
    for (size_t i = 1; i < d->proof->grant_count; i++)
        if (!in_store(d, &d->proof->grants[i]))
            return es_fail(d->err, ESDB_EUSAGE, "no store given, and the key's delegation names several");
    return 0;
}

static int inherit_grants(struct draft *d) {
    if (!d->proof)
        return es_fail(d->err, ESDB_EUSAGE, "no grant given, and the key has no delegation to take them from");
    for (size_t i = 0; i < d->proof->grant_count; i++)
        if (in_store(d, &d->proof->grants[i]))
            d->grants[d->grant_count++] = d->proof->grants[i];
    return d->grant_count ? 0 : es_fail(d->err, ESDB_EDENIED, "the key's delegation grants nothing in %s", d->store);
}

static int choose_grants(struct draft *d) {
    const struct esdb_token_request *r = d->request;
    if (r->grant_count == 0)
        return inherit_grants(d);
    if (r->grant_count > ESDB_TOKEN_GRANTS_MAX)
        return es_fail(d->err, ESDB_EUSAGE, "a token can have at most %d grants", ESDB_TOKEN_GRANTS_MAX);
    for (size_t i = 0; i < r->grant_count; i++) {
        const struct esdb_grant g = {r->grants[i].action, d->resources[i]};
        int rc = es_grant_resolve(&r->grants[i], d->store, d->resources[i], d->err);
        if (rc < 0)
            return rc;
        if (!r->delegate_to && !in_store(d, &g))
            return es_fail(d->err, ESDB_EUSAGE, "%s: not in the token's store, %s", g.resource, d->store);
        if (d->proof && !es_link_covers(d->proof, &g))
            return es_fail(d->err, ESDB_EDENIED, "the key's delegation does not cover %s on %s", g.action, g.resource);
        d->grants[d->grant_count++] = g;
    }
    return 0;
}

static int choose_times(struct draft *d) {
    const struct esdb_token_request *r = d->request;
    uint64_t ttl = r->ttl ? r->ttl : ESDB_TOKEN_TTL_DEFAULT, begin = r->not_before ? r->not_before : d->now;
    char when[ES_RFC3339_ROOM];
    if (ttl < ESDB_TOKEN_TTL_MIN)
        return es_fail(d->err, ESDB_EUSAGE, "the lifetime must be at least %d seconds", ESDB_TOKEN_TTL_MIN);
    if (begin > ES_TOKEN_TIME_MAX || ttl > ES_TOKEN_TIME_MAX - begin)
        return es_fail(d->err, ESDB_EUSAGE, "the lifetime must end before the year 10000");
    d->not_before = r->not_before || begin < ES_TOKEN_BACKDATING ? begin : begin - ES_TOKEN_BACKDATING;
    d->expires = begin + ttl;
    if (d->expires <= d->now)
        return es_fail(d->err, ESDB_EUSAGE, "the lifetime would have ended at %s",
                       es_rfc3339_of_seconds((int64_t)d->expires, when));
    if (!d->proof)
        return 0;
    if (d->proof->expires <= d->now || d->proof->expires <= begin)
        return es_fail(d->err, ESDB_EDENIED, "the key's delegation %s at %s",
                       d->proof->expires <= d->now ? "expired" : "expires",
                       es_rfc3339_of_seconds((int64_t)d->proof->expires, when));
    if (d->proof->not_before >= d->expires)
        return es_fail(d->err, ESDB_EDENIED, "the key's delegation is not valid before %s",
                       es_rfc3339_of_seconds((int64_t)d->proof->not_before, when));
    if (d->not_before < d->proof->not_before)
        d->not_before = d->proof->not_before;
    if (d->expires > d->proof->expires)
        d->expires = d->proof->expires;
    return 0;
}

static int choose_claims(struct draft *d, const esdb_key *k) {
    const struct esdb_token_request *r = d->request;
    struct fmt_json_error error;
    size_t links = (k->delegation ? k->delegation->count : 0) + (r->delegate_to ? 2 : 1);
    if (links > ESDB_TOKEN_CHAIN_MAX)
        return es_fail(d->err, ESDB_EUSAGE, "a chain can have at most %d tokens, including the one for the store",
                       ESDB_TOKEN_CHAIN_MAX);
    if (r->delegate_to && !es_did_parse(r->delegate_to, NULL))
        return es_fail(d->err, ESDB_EUSAGE, "the recipient must be the did:key of an Ed25519 key (did:key:z6Mk...)");
    if (r->facts.at &&
        (fmt_json_scan(r->facts.at, r->facts.len, &d->facts, &error) != FMT_JSON_OK || d->facts.kind != '{'))
        return es_fail(d->err, ESDB_EUSAGE, "facts must be a JSON object");
    int rc = choose_store(d);
    if (rc == 0)
        rc = choose_grants(d);
    return rc == 0 ? choose_times(d) : rc;
}

/* ---- encoding ---- */

static void put_claims(struct es_buffer *b, const struct draft *d, const char *issuer) {
    unsigned char random[12];
    char nonce[sodium_base64_ENCODED_LEN(sizeof random, BASE64URL)];
    randombytes_buf(random, sizeof random);
    es_put_object(b, NULL);
    es_put_string(b, "iss", issuer);
    es_put_string(b, "aud", d->request->delegate_to ? d->request->delegate_to : d->store);
    es_put_number(b, "nbf", d->not_before);
    es_put_number(b, "exp", d->expires);
    es_put_number(b, "iat", d->now);
    es_put_string(b, "nnc", sodium_bin2base64(nonce, sizeof nonce, random, sizeof random, BASE64URL));
    es_put_array(b, "att");
    for (size_t i = 0; i < d->grant_count; i++) {
        es_put_object(b, NULL);
        es_put_string(b, "can", d->grants[i].action);
        es_put_string(b, "with", d->grants[i].resource);
        es_put_end(b);
    }
    es_put_array_end(b);
    if (d->facts.at) {
        es_put_key(b, FMT_TEXT("fct"));
        if (es_buffer_reserve(b, d->facts.len) == 0)
            b->len += fmt_json_strip(&d->facts, b->chars + b->len);
    }
    es_put_array(b, "prf");
    if (d->proof)
        es_put_string(b, NULL, d->proof->id);
    es_put_array_end(b);
    es_put_end(b);
}

static void put_base64url(struct es_buffer *b, const char *before, const void *bytes, size_t len) {
    size_t room = sodium_base64_encoded_len(len, BASE64URL);
    es_buffer_add_string(b, before);
    if (es_buffer_reserve(b, room) == 0)
        b->len += strlen(sodium_bin2base64(b->chars + b->len, room, bytes, len, BASE64URL));
}

/* Adds a NUL. Returns 0 or -ENOMEM. */
static int put_token(struct es_buffer *b, const struct draft *d, const esdb_key *k) {
    unsigned char signature[crypto_sign_BYTES];
    struct es_buffer claims = {0};
    put_claims(&claims, d, k->did);
    put_base64url(b, "", HEADER, strlen(HEADER));
    put_base64url(b, ".", claims.at, claims.len);
    bool failed = claims.failed || b->failed;
    es_buffer_release(&claims);
    if (failed)
        return -ENOMEM;
    crypto_sign_detached(signature, NULL, b->at, b->len, k->secret);
    put_base64url(b, ".", signature, sizeof signature);
    if (k->delegation)
        es_buffer_printf(b, "%c%s", ES_TOKEN_SEPARATOR, k->delegation->text);
    es_buffer_add(b, "", 1);
    return es_buffer_check(b);
}

int esdb_token_issue(const esdb_key *k, const struct esdb_token_request *r, uint64_t now, char **out, uint64_t *expires,
                     struct esdb_error *err) {
    struct draft d = {
        .request = r, .proof = k->delegation ? &k->delegation->jwt[0].link : NULL, .now = now, .err = err};
    struct es_buffer text = {0};
    int rc = choose_claims(&d, k);
    if (rc == 0 && put_token(&text, &d, k) < 0)
        rc = es_fail(err, -ENOMEM, "token");
    if (rc == 0 && text.len - 1 > ESDB_TOKEN_SIZE_MAX)
        rc = es_fail(err, ESDB_EUSAGE, "the token would have %zu bytes with its proofs; the limit is %d", text.len - 1,
                     ESDB_TOKEN_SIZE_MAX);
    if (rc < 0) {
        es_buffer_release(&text);
        return rc;
    }
    *out = (char *)text.at;
    if (expires)
        *expires = d.expires;
    return 0;
}

int esdb_token_for_store(const char *key_file, const unsigned char store_id[16], const struct esdb_grant *grants,
                         size_t grant_count, char **out, uint64_t *expires, struct esdb_error *err) {
    static const struct esdb_grant everything = {"*", "*"};
    struct esdb_token_request r = {.store_id = store_id, .grants = grants, .grant_count = grant_count};
    esdb_key *k;
    int rc = esdb_key_open(key_file, &k, err);
    if (rc < 0)
        return rc;
    if (grant_count == 0 && !k->delegation) {
        r.grants = &everything;
        r.grant_count = 1;
    }
    rc = esdb_token_issue(k, &r, es_clock_us() / 1000000, out, expires, err);
    esdb_key_close(k);
    return rc;
}
