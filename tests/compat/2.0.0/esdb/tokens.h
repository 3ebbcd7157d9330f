/* Capability tokens: who may do what through a server. Include esdb.h, not this file.
 *
 * A token is a JSON Web Token signed with Ed25519, followed by the delegations that prove its issuer's authority, all
 * joined by '~'. docs/building/tokens.md specifies it. The issuers that a store trusts, and revocations, are events in its system
 * stream "$tokens". Tokens do not restrict programs that can open the store's directory.
 *
 * Times are in seconds since 1970. Error messages never contain a secret key or the text of a token. */
#ifndef ESDB_TOKENS_H
#define ESDB_TOKENS_H

#define ESDB_TOKEN_SIZE_MAX 8192 /* bytes with all proofs: the header size that common proxies allow */
#define ESDB_TOKEN_CHAIN_MAX 8   /* a token and its proofs; bounds the signatures to verify */
#define ESDB_TOKEN_GRANTS_MAX 64 /* per link; bounds the comparisons per request */
#define ESDB_TOKEN_TTL_MIN 60
#define ESDB_TOKEN_TTL_DEFAULT 900
#define ESDB_TOKEN_TTL_MAX 86400 /* unless the store allows an issuer more; delegations have no such limit */
#define ESDB_DID_SIZE 57         /* "did:key:z6Mk..." and NUL */
#define ESDB_TOKEN_ID_SIZE 65    /* SHA-256 in hexadecimal and NUL */

/* ---- actions and grants ---- */

enum esdb_action {
    /* on streams */
    ESDB_STREAM_READ, /* events, lists of streams, traces, folds */
    ESDB_STREAM_APPEND,
    ESDB_STREAM_DELETE, /* delete, undelete, truncate, close */
    ESDB_SNAPSHOT_READ,
    ESDB_SNAPSHOT_WRITE, /* save and delete */
    /* on subscriptions. Whatever shows or selects events also needs ESDB_STREAM_READ on their streams */
    ESDB_SUBSCRIPTION_READ,    /* checkpoint, lag, parked events */
    ESDB_SUBSCRIPTION_CONSUME, /* take, acknowledge, refuse, park */
    ESDB_SUBSCRIPTION_MANAGE,  /* create, seek, remove */
    /* on the store, which has no name */
    ESDB_STORE_READ, /* statistics, metrics, the nodes of a cluster */
    /* on the store, too. Only a grant with exactly that action covers one of these: no '*' does */
    ESDB_ADMIN_SCHEMA,
    ESDB_ADMIN_LINK, /* defining a link, or looking into one, also needs ESDB_STREAM_READ on its sources */
    ESDB_ADMIN_ERASE,
    ESDB_ADMIN_SCAVENGE, /* by the store's policies */
};

/* Returns the name of an action, such as "stream/read": a static string. NULL: there is no such action. */
ESDB_API const char *esdb_action_name(enum esdb_action action);

/* Permission for an action on a resource. Either may end in '*', which stands for any text. */
struct esdb_grant {
    const char *action;   /* "stream/read" */
    const char *resource; /* "esdb://STORE-ID/stream/order-*". When issuing, also "stream/order-*" or "order-*" */
};

/* Parses a store's id, with or without "esdb://" before it. */
ESDB_API bool esdb_store_id_parse(const char *text, unsigned char out[16]);

/* ---- reading tokens ---- */

typedef struct esdb_token esdb_token;

/* One JWT of a chain. Pointers are valid until the token is freed. */
struct esdb_token_link {
    char id[ESDB_TOKEN_ID_SIZE];  /* not secret: for logs and revocations */
    char issuer[ESDB_DID_SIZE];   /* who signed it */
    char audience[ESDB_DID_SIZE]; /* "esdb://STORE-ID", or the did:key that it delegates to */
    uint64_t not_before, expires; /* valid while not_before <= now < expires */
    const struct esdb_grant *grants;
    size_t grant_count;
    struct esdb_text claims; /* all of them: a JSON object without white space */
};

/* Decodes a token or a delegation and verifies its signatures, but not its chain, times or issuers: the result allows
 * nothing. ESDB_EINVALID: malformed, or a signature is wrong. Free *out with esdb_token_free(). */
ESDB_API int esdb_token_parse(struct esdb_text text, esdb_token **out, struct esdb_error *err);
ESDB_API void esdb_token_free(esdb_token *t); /* NULL is allowed */

/* Returns link 0, the token itself, or its nth proof. NULL: the chain is shorter. No link of a verified token expires
 * before link 0. */
ESDB_API const struct esdb_token_link *esdb_token_link(const esdb_token *t, size_t nth);

/* ---- verifying tokens ---- */

/* A store's trusted issuers and revocations, kept in memory. Each function first reads the records that were committed
 * since the last call. If they cannot be read, it fails with the store's error: no token is accepted then. */
typedef struct esdb_access esdb_access;

/* Close *out before db. It is used by the thread that uses db. */
ESDB_API int esdb_access_open(esdb *db, esdb_access **out, struct esdb_error *err);
ESDB_API void esdb_access_close(esdb_access *a); /* NULL is allowed */

/* Verifies a token for the store at time `now`: form, signatures, chain, audience, times, trust and revocations. Costs
 * one signature check per link. ESDB_EDENIED: refused; the message says why and may be shown to the client. Free *out
 * with esdb_token_free(); it does not refer to `a` or `text`. */
ESDB_API int esdb_token_verify(esdb_access *a, struct esdb_text text, uint64_t now, esdb_token **out,
                               struct esdb_error *err);

/* Checks that a verified token is still valid for the store: it has not expired, nothing in its chain was revoked, and
 * its first issuer is still trusted. Costs a few hash look-ups. Errors as for esdb_token_verify(). */
ESDB_API int esdb_token_check(esdb_access *a, const esdb_token *t, uint64_t now, struct esdb_error *err);

/* Returns whether t was made from this text, in constant time. If so, esdb_token_check() can replace verification. */
ESDB_API bool esdb_token_is(const esdb_token *t, struct esdb_text text);

/* Returns whether a verified token allows an action on the stream or subscription with exactly this name, which is
 * ignored for actions on the store. Nothing is allowed on names that begin with '$'. */
ESDB_API bool esdb_token_allows(const esdb_token *t, enum esdb_action action, struct esdb_text name);

/* Likewise for every name that a pattern can match (esdb_pattern_match), whether it exists or not. System streams do
 * not count as matches of a wildcard, so the caller must not pass ESDB_WITH_SYSTEM with the pattern. */
ESDB_API bool esdb_token_allows_pattern(const esdb_token *t, enum esdb_action action, struct esdb_text pattern);

/* Likewise for every stream that a query can match. ESDB_ALL, ESDB_REGEX and a query without streams need a grant for
 * all streams; ESDB_WITH_SYSTEM is never allowed. */
ESDB_API bool esdb_token_allows_query(const esdb_token *t, enum esdb_action action, const struct esdb_query *q);

/* ---- trust and revocation ---- */

/* The functions that change something need a store that is open for appending, return once the change is durable, and
 * write nothing if it is already in effect. Besides the errors of esdb_append(), ESDB_EUSAGE: an invalid argument. */

/* Trusts an issuer with everything in the store. Tokens whose chain begins with it may live for max_ttl seconds (0:
 * ESDB_TOKEN_TTL_MAX). ESDB_ECONFLICT: the key was revoked. */
ESDB_API int esdb_access_trust(esdb_access *a, const char *did, uint64_t max_ttl, struct esdb_error *err);

/* Stops trusting an issuer. ESDB_ENOTFOUND: it is not trusted. */
ESDB_API int esdb_access_distrust(esdb_access *a, const char *did, struct esdb_error *err);

/* Permanently revokes a did:key or the id of a token, and with it every chain that contains it. reason: UTF-8 of at most
 * 256 bytes, or NULL. */
ESDB_API int esdb_access_revoke(esdb_access *a, const char *id, const char *reason, struct esdb_error *err);

/* Likewise for link 0 of a parsed token; also records when it expires. ESDB_EUSAGE: it is for another store. */
ESDB_API int esdb_access_revoke_token(esdb_access *a, const esdb_token *t, const char *reason, struct esdb_error *err);

struct esdb_access_entry {
    char id[ESDB_TOKEN_ID_SIZE]; /* a did:key or the id of a token */
    bool revoked;                /* otherwise a trusted issuer */
    uint64_t epoch_us;           /* when it was trusted or revoked */
    uint64_t max_ttl;            /* of a trusted issuer */
    uint64_t expires;            /* of a revoked token; 0: unknown, or a key */
    const char *reason;          /* of a revocation; NULL: none */
};

/* Calls fn for each trusted issuer and each revocation, in order of first mention. The entry is valid during the call,
 * which must not use `a`. A non-zero result ends the listing and is returned. */
ESDB_API int esdb_access_list(esdb_access *a, int (*fn)(void *context, const struct esdb_access_entry *e),
                              void *context, struct esdb_error *err);

/* ---- keys and issuing ---- */

/* A secret key and, optionally, a delegation to it. Its file holds an Ed25519 key in PEM (PKCS #8), then delegations, one
 * per line, of which the last one counts. */
typedef struct esdb_key esdb_key;

/* Generates a key and writes it durably to a new file with mode 0600. ESDB_EUSAGE: the file exists. */
ESDB_API int esdb_key_create(const char *path, char did[ESDB_DID_SIZE], struct esdb_error *err);

/* Reads a key file; path NULL: the one named by $ESDB_KEY_FILE. ESDB_EUSAGE: there is none, or it is malformed.
 * ESDB_EDENIED: other users can access it. Close *out with esdb_key_close(), which wipes the secret. */
ESDB_API int esdb_key_open(const char *path, esdb_key **out, struct esdb_error *err);
ESDB_API void esdb_key_close(esdb_key *k); /* NULL is allowed */

/* Both are valid until the key is closed. */
ESDB_API const char *esdb_key_did(const esdb_key *k);
ESDB_API const esdb_token *esdb_key_delegation(const esdb_key *k); /* NULL: none */

/* What to sign. Zero-initialize it, then set members. */
struct esdb_token_request {
    const unsigned char *store_id; /* 16 bytes. NULL: the store of the first grant, or of the key's delegation */
    const char *delegate_to;       /* a did:key; NULL: make a token for the store itself */
    const struct esdb_grant *grants;
    size_t grant_count;     /* 0: all that the key's delegation grants in the store */
    uint64_t ttl;           /* 0: ESDB_TOKEN_TTL_DEFAULT. Shortened to end with the key's delegation */
    uint64_t not_before;    /* 0: now, less a minute for servers whose clocks are behind */
    struct esdb_text facts; /* a JSON object for the claim fct; at == NULL: none */
};

/* Signs a token or a delegation at time `now`. *out is its text with all proofs and a NUL; free it with free(). expires
 * may be NULL. ESDB_EUSAGE: an invalid request, or the result would be too long. ESDB_EDENIED: the key's delegation
 * does not cover the grants, or has expired. */
ESDB_API int esdb_token_issue(const esdb_key *k, const struct esdb_token_request *r, uint64_t now, char **out,
                              uint64_t *expires, struct esdb_error *err);

/* For clients: signs a token for a store that is valid from now for the default time. Reads the key file on each call
 * (NULL: $ESDB_KEY_FILE), so a renewed delegation takes effect. Without grants, the token has those of the key's
 * delegation, or else "*" on everything. Results as for esdb_key_open() and esdb_token_issue(). */
ESDB_API int esdb_token_for_store(const char *key_file, const unsigned char store_id[16],
                                  const struct esdb_grant *grants, size_t grant_count, char **out, uint64_t *expires,
                                  struct esdb_error *err);

#endif
