/* ciphertext.c: an encrypted value, as esdb-crypt(1) specifies it: key id, nonce, encrypted JSON, tag, checksum. */
#include "cmd/crypt/crypt.h"
#include "format/checksum.h"
#include "format/text/base64.h"
#include "format/text/json_path.h"
#include "libcore/base/json_object.h"

#define MEMBER "esdb-crypt-1" /* of an object, so that no string can be taken for ciphertext */
#define HEAD_SIZE (CRYPT_ID_SIZE + CRYPT_NONCE_SIZE)
#define CHECKSUM_SIZE 4u /* it tells a damaged id from a missing key */
#define OVERHEAD (HEAD_SIZE + CRYPT_TAG_SIZE + CHECKSUM_SIZE)

static struct es_buffer scratch;

void cmd_crypt_seal(const struct crypt_key *key, const char *path, struct esdb_text event_id, struct esdb_text value,
                    struct es_buffer *out) {
    size_t checked = value.len + OVERHEAD - CHECKSUM_SIZE;
    unsigned char *bytes = cmd_crypt_room(&scratch, value.len + OVERHEAD), *nonce = bytes + CRYPT_ID_SIZE;
    crypto_generichash_state hash;
    crypto_generichash_init(&hash, key->nonce_key, CRYPT_KEY_SIZE, CRYPT_NONCE_SIZE);
    crypto_generichash_update(&hash, (const void *)path, strlen(path) + 1);
    crypto_generichash_update(&hash, (const void *)event_id.at, event_id.len);
    crypto_generichash_update(&hash, (const void *)"", 1);
    crypto_generichash_update(&hash, (const void *)value.at, value.len);
    crypto_generichash_final(&hash, nonce, CRYPT_NONCE_SIZE);
    memcpy(bytes, key->id, CRYPT_ID_SIZE);
    crypto_aead_xchacha20poly1305_ietf_encrypt(bytes + HEAD_SIZE, NULL, (const void *)value.at, value.len, key->id,
                                               CRYPT_ID_SIZE, NULL, nonce, key->cipher_key);
    fmt_put32(bytes + checked, (uint32_t)fmt_checksum(bytes, checked));
    es_buffer_add_string(out, "{\"" MEMBER "\":");
    es_put_base64(out, NULL, (struct esdb_text){scratch.chars, value.len + OVERHEAD});
    es_put_end(out);
}

/* Adds the plaintext, or nothing. */
static int unseal(struct esdb_text string, struct es_buffer *out, struct esdb_error *err) {
    struct crypt_key key;
    struct esdb_text text = fmt_json_body(string);
    unsigned char *bytes = cmd_crypt_room(&scratch, string.len);
    size_t len;
    if (memchr(string.at, '\\', string.len))
        text = (struct esdb_text){scratch.chars, fmt_json_decode(string, scratch.chars, string.len)};
    if (fmt_base64_decode(text.at, text.len, bytes, &len, NULL) < 0 || len <= OVERHEAD ||
        fmt_get32(bytes + len - CHECKSUM_SIZE) != (uint32_t)fmt_checksum(bytes, len - CHECKSUM_SIZE))
        return es_fail(err, ESDB_ECORRUPT, "ciphertext was altered");
    int rc = cmd_crypt_key(bytes, fmt_text(NULL), &key, err);
    if (rc < 0)
        return rc;
    if (memcmp(key.id, bytes, CRYPT_ID_SIZE) != 0)
        return es_fail(err, ESDB_ENOTFOUND, "the key is missing, and its subject now has another");
    if (crypto_aead_xchacha20poly1305_ietf_decrypt(cmd_crypt_room(out, len), NULL, NULL, bytes + HEAD_SIZE,
                                                   len - HEAD_SIZE - CHECKSUM_SIZE, key.id, CRYPT_ID_SIZE,
                                                   bytes + CRYPT_ID_SIZE, key.cipher_key) != 0)
        return es_fail(err, ESDB_ECORRUPT, "ciphertext was altered");
    out->len += len - OVERHEAD;
    return 0;
}

static void decrypt_object(struct esdb_text object, struct esdb_text string, struct es_buffer *out,
                           struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc = fmt_json_count(object) == 1 ? unseal(string, out, &why)
                                         : es_fail(&why, ESDB_ECORRUPT, "ciphertext has other members");
    if (rc < 0)
        es_buffer_add_text(out, rc == CRYPT_DESTROYED ? FMT_TEXT("null") : object);
    if (rc == ESDB_ECORRUPT || (rc == ESDB_ENOTFOUND && err->code == 0))
        *err = why;
}

int cmd_crypt_decrypt(struct esdb_text value, struct es_buffer *out, struct esdb_error *err) {
    struct fmt_json_walk walk;
    struct esdb_text key = {0}, part;
    const char *done = value.at;
    size_t before = out->len;
    fmt_json_walk_init(&walk, value);
    while (*value.at == '{' ? fmt_json_next_member(&walk, &key, &part) : fmt_json_element(&walk, &part)) {
        if (key.len > FMT_LEN(MEMBER) && fmt_json_string_equal(key, FMT_TEXT(MEMBER))) {
            out->len = before;
            decrypt_object(value, part, out, err);
            return 0;
        }
        es_buffer_add(out, done, (size_t)(part.at - done));
        cmd_crypt_decrypt(part, out, err);
        done = part.at + part.len;
    }
    es_buffer_add(out, done, (size_t)(value.at + value.len - done));
    return 0;
}
