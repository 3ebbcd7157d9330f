/* node_key.c: keys as text, and the file with a node's secret key. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "libcore/base/error.h"
#include "libcore/os/calls.h"
#include "replicate/common/node_config.h"

int rd_crypto_begin(struct esdb_error *err) {
    return sodium_init() < 0 ? es_fail(err, ESDB_EUNAVAILABLE, "no random numbers available") : 0;
}

void rd_identity_release(struct rd_identity *id) {
    sodium_memzero(id, sizeof *id);
}

struct rd_identity *rd_identity_new(void) {
    return sodium_malloc(sizeof(struct rd_identity));
}

void rd_identity_free(struct rd_identity *id) {
    sodium_free(id);
}

void rd_key_print(const unsigned char key[RD_KEY_SIZE], char out[RD_KEY_TEXT_SIZE]) {
    sodium_bin2base64(out, RD_KEY_TEXT_SIZE, key, RD_KEY_SIZE, sodium_base64_VARIANT_ORIGINAL);
}

bool rd_key_parse(const char *text, unsigned char out[RD_KEY_SIZE]) {
    size_t n = 0;
    const char *end = NULL;
    int rc = sodium_base642bin(out, RD_KEY_SIZE, text, strlen(text), NULL, &n, &end, sodium_base64_VARIANT_ORIGINAL);
    return rc == 0 && n == RD_KEY_SIZE && *end == '\0';
}

/* ---- the key file: a header line, then the 32 bytes of the seed in base64 ---- */

static const char key_title[] = "esdb secret key 1\n";
#define KEY_FILE_SIZE (sizeof key_title - 1 + RD_KEY_TEXT_SIZE) /* the newline replaces the terminating NUL */

int rd_key_create(const char *file, struct rd_identity *out, struct esdb_error *err) {
    unsigned char seed[crypto_sign_SEEDBYTES];
    char text[KEY_FILE_SIZE];
    randombytes_buf(seed, sizeof seed);
    memcpy(text, key_title, sizeof key_title - 1);
    rd_key_print(seed, text + sizeof key_title - 1);
    text[KEY_FILE_SIZE - 1] = '\n';
    int rc = access(file, F_OK) == 0 ? -EEXIST : rd_create_file(file, text, sizeof text, 0600);
    if (rc == 0)
        crypto_sign_seed_keypair(out->public_key, out->secret_key, seed);
    sodium_memzero(text, sizeof text);
    sodium_memzero(seed, sizeof seed);
    if (rc == -EEXIST)
        return es_fail(err, ESDB_EUSAGE, "%s: exists; a key is never overwritten", file);
    return rc < 0 ? es_fail(err, rc, "%s", file) : 0;
}

ssize_t rd_read_secret(const char *file, mode_t forbidden, char *at, size_t room) {
    struct stat st;
    int fd = open(file, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    ssize_t n = fd < 0 ? -errno : es_fstat(fd, &st);
    if (n == 0)
        n = S_ISREG(st.st_mode) && !(st.st_mode & forbidden) ? rd_read_all(fd, at, room) : ESDB_EDENIED;
    es_close(&fd);
    return n;
}

static bool parse_key_file(char text[KEY_FILE_SIZE], unsigned char seed[crypto_sign_SEEDBYTES]) {
    if (memcmp(text, key_title, sizeof key_title - 1) != 0 || text[KEY_FILE_SIZE - 1] != '\n')
        return false;
    text[KEY_FILE_SIZE - 1] = '\0';
    return rd_key_parse(text + sizeof key_title - 1, seed);
}

static bool was_widened_with_volume(const char *file, const struct stat *key) {
    char path[PATH_MAX];
    struct stat directory;
    if (key->st_mode != (S_IFREG | 0660) || key->st_uid != geteuid())
        return false;
    if (key->st_gid != getegid() && !group_member(key->st_gid))
        return false;
    snprintf(path, sizeof path, "%s", file);
    return stat(dirname(path), &directory) == 0 && directory.st_gid == key->st_gid &&
           (directory.st_mode & (S_IRGRP | S_IWGRP)) == (S_IRGRP | S_IWGRP);
}

bool rd_key_restore_mode(const char *file) {
    struct stat st;
    int fd = open(file, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOFOLLOW);
    bool is_restored =
        fd >= 0 && es_fstat(fd, &st) == 0 && was_widened_with_volume(file, &st) && es_set_mode(fd, 0600) == 0;
    es_close(&fd);
    return is_restored;
}

int rd_key_load(const char *file, struct rd_identity *out, struct esdb_error *err) {
    char text[KEY_FILE_SIZE];
    unsigned char seed[crypto_sign_SEEDBYTES];
    ssize_t n = rd_read_secret(file, S_IRWXG | S_IRWXO, text, sizeof text);
    bool good = n == (ssize_t)sizeof text && parse_key_file(text, seed);
    if (good)
        crypto_sign_seed_keypair(out->public_key, out->secret_key, seed);
    sodium_memzero(text, sizeof text);
    sodium_memzero(seed, sizeof seed);
    if (n == -ENOENT)
        return es_fail(err, ESDB_EUSAGE, "%s: no such key (create one with esdb-raftd --keygen)", file);
    if (n == ESDB_EDENIED)
        return es_fail(err, (int)n, "%s: a secret key must be a file that only its owner may read (chmod 600)", file);
    if (n < 0)
        return es_fail(err, (int)n, "%s", file);
    return good ? 0 : es_fail(err, ESDB_EUSAGE, "%s: not a secret key from esdb-raftd --keygen", file);
}
