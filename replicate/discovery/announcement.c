#include "replicate/discovery/announcement.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "format/bytes.h"
#include "libcore/base/error.h"

#define SECRET_MIN 16
#define SECRET_MAX 1024
#define MAC_SIZE crypto_auth_hmacsha256_BYTES

static const char magic[] = "ESDBHERE";

/* The group may read the file, since that is how Kubernetes gives a pod access to a secret. */
int rd_secret_load(const char *file, const unsigned char store_id[16], struct rd_secret *out, struct esdb_error *err) {
    char text[SECRET_MAX];
    ssize_t n = rd_read_secret(file, S_IRWXO, text, sizeof text);
    int rc = 0;
    while (n > 0 && n <= SECRET_MAX && (text[n - 1] == '\n' || text[n - 1] == '\r'))
        n--;
    if (n == -ENOENT)
        rc = es_fail(err, ESDB_EUSAGE, "%s: no such secret (copy it from another node)", file);
    else if (n == ESDB_EDENIED)
        rc = es_fail(err, ESDB_EDENIED, "%s: a secret must be a file that other users cannot access (chmod 600)", file);
    else if (n < 0)
        rc = es_fail(err, (int)n, "%s", file);
    else if (n < SECRET_MIN || n > SECRET_MAX)
        rc = es_fail(err, ESDB_EUSAGE, "%s: a secret must have %d to %d bytes; use head -c 32 /dev/urandom | base64",
                     file, SECRET_MIN, SECRET_MAX);
    else
        crypto_generichash(out->key, sizeof out->key, (const unsigned char *)text, (size_t)n, store_id, 16);
    sodium_memzero(text, sizeof text);
    return rc;
}

size_t rd_announcement_encode(const struct rd_announcement *a, const struct rd_secret *secret,
                              unsigned char out[RD_ANNOUNCEMENT_MAX]) {
    char address[RD_ADDRESS_TEXT_SIZE];
    size_t len = RD_ANNOUNCEMENT_HEAD;
    memcpy(out, magic, sizeof magic - 1);
    fmt_put64(out + 8, a->time_us);
    fmt_put64(out + 16, a->nonce);
    fmt_put64(out + 24, a->incarnation);
    memcpy(out + 32, a->public_key, RD_KEY_SIZE);
    len += (size_t)snprintf((char *)out + len, RD_ANNOUNCEMENT_MAX - len, "%s %s", a->name,
                            rd_address_print(&a->address, address));
    crypto_auth_hmacsha256(out + len, out, len, secret->key);
    return len + MAC_SIZE;
}

bool rd_announcement_decode(const unsigned char *bytes, size_t len, const struct rd_secret *secret,
                            struct rd_announcement *out) {
    char text[RD_ANNOUNCEMENT_MAX] = {0};
    if (len <= RD_ANNOUNCEMENT_HEAD + MAC_SIZE || len > RD_ANNOUNCEMENT_MAX ||
        memcmp(bytes, magic, sizeof magic - 1) != 0 ||
        crypto_auth_hmacsha256_verify(bytes + len - MAC_SIZE, bytes, len - MAC_SIZE, secret->key) != 0)
        return false;
    *out = (struct rd_announcement){
        .time_us = fmt_get64(bytes + 8), .nonce = fmt_get64(bytes + 16), .incarnation = fmt_get64(bytes + 24)};
    memcpy(out->public_key, bytes + 32, RD_KEY_SIZE);
    memcpy(text, bytes + RD_ANNOUNCEMENT_HEAD, len - RD_ANNOUNCEMENT_HEAD - MAC_SIZE);
    char *address = text;
    strsep(&address, " ");
    if (!address || !rd_is_name(text))
        return false;
    memcpy(out->name, text, strlen(text));
    return rd_address_parse(address, &out->address);
}

enum rd_freshness rd_nonces_check(struct rd_nonces *n, const struct rd_announcement *a, uint64_t now_us) {
    uint64_t apart_us = a->time_us > now_us ? a->time_us - now_us : now_us - a->time_us;
    if (apart_us > RD_CLOCK_SKEW_S * UINT64_C(1000000))
        return RD_UNTIMELY;
    if (n->forgotten_us > now_us + RD_CLOCK_SKEW_S * UINT64_C(1000000)) /* this host's clock was set back */
        n->forgotten_us = 0;
    if (a->time_us <= n->forgotten_us)
        return RD_REPEATED;
    for (size_t i = 0; i < RD_NONCES_MAX; i++)
        if (n->seen[i].nonce == a->nonce && n->seen[i].time_us == a->time_us)
            return RD_REPEATED;
    if (n->seen[n->next].time_us > n->forgotten_us)
        n->forgotten_us = n->seen[n->next].time_us;
    n->seen[n->next].nonce = a->nonce;
    n->seen[n->next].time_us = a->time_us;
    n->next = (n->next + 1) % RD_NONCES_MAX;
    return RD_FRESH;
}
