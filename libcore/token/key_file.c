/* key_file.c: key files. The key comes first, in the PEM form of RFC 8410 section 7, which OpenSSL and JWT libraries read
 * and write. Delegations follow, one per line; the last one counts, so that one can be renewed by appending. */
#include "libcore/token/key_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/base64.h"
#include "format/text/compare.h"
#include "libcore/base/error.h"
#include "libcore/os/calls.h"
#include "libcore/token/jwt.h"

#define LABEL "PRIVATE KEY"
#define BEGIN "-----BEGIN " LABEL "-----"
#define END "-----END " LABEL "-----"
#define FILE_SIZE_MAX (1 << 20) /* years of daily renewals */
#define SPACE " \t\r\n"

/* What precedes the seed in DER. */
static const unsigned char der_prefix[] = {0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06,
                                           0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20};
#define DER_SIZE (sizeof der_prefix + crypto_sign_SEEDBYTES)
#define DER_TEXT_LEN (DER_SIZE / 3 * 4)

static void derive(esdb_key *k, const unsigned char der[DER_SIZE]) {
    unsigned char public_key[ES_PUBLIC_KEY_SIZE];
    crypto_sign_seed_keypair(public_key, k->secret, der + sizeof der_prefix);
    es_did_print(public_key, k->did);
}

/* ---- creating ---- */

static int write_new_key(int fd, char did[ESDB_DID_SIZE]) {
    struct {
        unsigned char der[DER_SIZE];
        char text[sizeof BEGIN + DER_TEXT_LEN + 1 + sizeof END];
        esdb_key key;
    } secret;
    memcpy(secret.der, der_prefix, sizeof der_prefix);
    randombytes_buf(secret.der + sizeof der_prefix, crypto_sign_SEEDBYTES);
    derive(&secret.key, secret.der);
    memcpy(did, secret.key.did, ESDB_DID_SIZE);
    memcpy(secret.text, BEGIN "\n", sizeof BEGIN);
    fmt_base64_encode(secret.der, DER_SIZE, secret.text + sizeof BEGIN);
    memcpy(secret.text + sizeof BEGIN + DER_TEXT_LEN, "\n" END "\n", 1 + sizeof END);
    int rc = es_set_mode(fd, 0600);
    if (rc == 0)
        rc = es_pwrite(fd, secret.text, sizeof secret.text, 0);
    sodium_memzero(&secret, sizeof secret);
    return rc == 0 ? es_fsync(fd) : rc;
}

static int create_in(int dir, const char *name, char did[ESDB_DID_SIZE]) {
    char made[ESDB_DID_SIZE];
    int fd = es_openat(dir, name, O_WRONLY | O_CREAT | O_EXCL, 0600);
    if (fd < 0)
        return fd;
    int rc = write_new_key(fd, made);
    es_close(&fd);
    if (rc == 0)
        rc = es_fsync(dir);
    if (rc == 0)
        memcpy(did, made, sizeof made);
    else
        (void)es_unlinkat(dir, name);
    return rc;
}

int esdb_key_create(const char *path, char did[ESDB_DID_SIZE], struct esdb_error *err) {
    const char *slash = strrchr(path, '/');
    int rc = es_crypto_init(err);
    if (rc < 0)
        return rc;
    char *copy = strdup(path);
    int dir = copy ? es_open_directory(dirname(copy)) : -ENOMEM;
    free(copy);
    if (dir < 0)
        return es_fail(err, dir, "%s", path);
    rc = create_in(dir, slash ? slash + 1 : path, did);
    es_close(&dir);
    if (rc == -EEXIST)
        return es_fail(err, ESDB_EUSAGE, "%s: already exists; a key is never overwritten", path);
    return rc < 0 ? es_fail(err, rc, "%s", path) : 0;
}

/* ---- reading ---- */

/* Follows symbolic links, through which container platforms provide secrets. */
static int open_file(const char *path, struct stat *st) {
    char *real = realpath(path, NULL);
    if (!real)
        return -errno;
    int root = es_open_directory("/");
    int fd = root < 0 ? root : es_openat_stat(root, real + 1, O_RDONLY, 0, st);
    if (root >= 0)
        es_close(&root);
    free(real);
    return fd;
}

/* The name is not repeated if it is a key or a token that was passed by mistake: messages end up in logs. */
static int fail_open(const char *path, int rc, struct esdb_error *err) {
    if (strstr(path, LABEL) || fmt_begins(path, "MC4CAQAw") || fmt_begins(path, "eyJ"))
        return es_fail(err, ESDB_EUSAGE, "expected the name of a key file, not its contents");
    if (rc == -ENOENT)
        return es_fail(err, ESDB_EUSAGE, "%s: no such key file (create one with esdb-token keygen)", path);
    if (rc == -EINVAL)
        return es_fail(err, ESDB_EUSAGE, "%s: a key file must be a regular file", path);
    return es_fail(err, rc, "%s", path);
}

/* Parses the key. Returns what follows it; NULL: there is no key. */
static const char *parse_key(esdb_key *k, const char *text) {
    unsigned char der[DER_SIZE];
    size_t len;
    text += strspn(text, SPACE);
    if (!fmt_begins(text, BEGIN))
        return NULL;
    text += strlen(BEGIN);
    text += strspn(text, SPACE);
    bool valid = strcspn(text, SPACE) == DER_TEXT_LEN && fmt_base64_decode(text, DER_TEXT_LEN, der, &len, NULL) == 0 &&
                 len == DER_SIZE && memcmp(der, der_prefix, sizeof der_prefix) == 0;
    if (valid)
        derive(k, der);
    sodium_memzero(der, sizeof der);
    if (!valid)
        return NULL;
    text += DER_TEXT_LEN;
    text += strspn(text, SPACE);
    return fmt_begins(text, END) ? text + strlen(END) : NULL;
}

static struct esdb_text last_word(const char *text) {
    struct esdb_text word = {NULL, 0};
    for (text += strspn(text, SPACE); *text; text += strspn(text, SPACE)) {
        word = (struct esdb_text){text, strcspn(text, SPACE)};
        text += word.len;
    }
    return word;
}

static int parse(esdb_key *k, const char *path, const char *text, struct esdb_error *err) {
    struct esdb_error why = {0};
    const char *rest = parse_key(k, text);
    if (!rest)
        return es_fail(err, ESDB_EUSAGE, "%s: does not begin with an unencrypted Ed25519 key in PEM", path);
    struct esdb_text delegation = last_word(rest);
    if (!delegation.at)
        return 0;
    int rc = esdb_token_parse(delegation, &k->delegation, &why);
    if (rc == 0)
        rc = es_token_check_chain(k->delegation, &why);
    if (rc == ESDB_EINVALID || rc == ESDB_EDENIED)
        return es_fail(err, ESDB_EUSAGE, "%s: last line: %s", path, why.text);
    if (rc < 0)
        return es_fail(err, rc, "%s", path);
    const char *audience = k->delegation->jwt[0].link.audience;
    if (strcmp(audience, k->did) != 0)
        return es_fail(err, ESDB_EUSAGE, "%s: the delegation is addressed to %s, but the key is %s", path, audience,
                       k->did);
    return 0;
}

static int read_file(esdb_key *k, const char *path, int fd, const struct stat *st, struct esdb_error *err) {
    /* Like PostgreSQL, lets root share a key with a group, as systemd and Kubernetes do. */
    if (st->st_mode & (st->st_uid == 0 ? 037 : 077))
        return es_fail(err, ESDB_EDENIED, "%s: other users can access this key file; use chmod 600", path);
    if (st->st_size > FILE_SIZE_MAX)
        return es_fail(err, ESDB_EUSAGE, "%s: too large for a key file", path);
    size_t size = (size_t)st->st_size;
    char *text = calloc(1, size + 1);
    if (!text)
        return es_fail(err, -ENOMEM, "%s", path);
    ssize_t n = es_pread(fd, text, size, 0);
    int rc = n < 0 ? es_fail(err, (int)n, "%s", path) : parse(k, path, text, err);
    sodium_memzero(text, size);
    free(text);
    return rc;
}

int esdb_key_open(const char *path, esdb_key **out, struct esdb_error *err) {
    struct stat st = {0};
    if (!path)
        path = getenv("ESDB_KEY_FILE");
    if (!path || !*path)
        return es_fail(err, ESDB_EUSAGE, "no key given: set ESDB_KEY_FILE to the name of a key file");
    int rc = es_crypto_init(err);
    if (rc < 0)
        return rc;
    int fd = open_file(path, &st);
    if (fd < 0)
        return fail_open(path, fd, err);
    esdb_key *k = calloc(1, sizeof *k);
    rc = k ? read_file(k, path, fd, &st, err) : es_fail(err, -ENOMEM, "%s", path);
    es_close(&fd);
    if (rc < 0)
        esdb_key_close(k);
    else
        *out = k;
    return rc;
}

void esdb_key_close(esdb_key *k) {
    if (!k)
        return;
    esdb_token_free(k->delegation);
    sodium_memzero(k, sizeof *k);
    free(k);
}

const char *esdb_key_did(const esdb_key *k) {
    return k->did;
}

const esdb_token *esdb_key_delegation(const esdb_key *k) {
    return k->delegation;
}
