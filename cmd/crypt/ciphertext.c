/* ciphertext.c: an encrypted value, as esdb-crypt(1) specifies it. It is an object with one member, whose string holds
 * these bytes in base64:
 *
 *   offset  size
 *        0    24  key id     the hash of the subject and 8 random bytes; also the associated data
 *       24    24  nonce
 *       48     n  the JSON value, encrypted with XChaCha20-Poly1305
 *   48 + n    16  tag
 *   64 + n     4  checksum   of all bytes before it
 *
 * The nonce is a keyed hash of the field's path, the event's id and the value. Encrypting an event again thus gives the
 * same bytes, so an append can be repeated, while different values do not share a nonce. */
#include "cmd/crypt/crypt.h"
#include "format/checksum.h"
#include "format/text/base64.h"
#include "format/text/json_path.h"
#include "libcore/base/json_object.h"

#define MEMBER "esdb-crypt-1" /* of an object, so that no string can be taken for ciphertext */
#define HEAD_SIZE (CRYPT_ID_SIZE + CRYPT_NONCE_SIZE)
#define CHECKSUM_SIZE 4u /* it tells a damaged id from a missing key */
#define OVERHEAD (HEAD_SIZE + CRYPT_TAG_SIZE + CHECKSUM_SIZE)
static_assert(CRYPT_ID_SIZE == 24 && HEAD_SIZE == 48 && OVERHEAD == 68, "as in esdb-crypt(1)");

static struct es_buffer scratch;

/* Neither the path nor the id contains a NUL, so a NUL after each keeps the three inputs apart. */
static void derive_nonce(const struct crypt_key *key, const char *path, struct esdb_text event_id,
                         struct esdb_text value, unsigned char nonce[CRYPT_NONCE_SIZE]) {
    crypto_generichash_state hash;
    crypto_generichash_init(&hash, key->nonce_key, CRYPT_KEY_SIZE, CRYPT_NONCE_SIZE);
    crypto_generichash_update(&hash, (const void *)path, strlen(path) + 1);
    crypto_generichash_update(&hash, (const void *)event_id.at, event_id.len);
    crypto_generichash_update(&hash, (const void *)"", 1);
    crypto_generichash_update(&hash, (const void *)value.at, value.len);
    crypto_generichash_final(&hash, nonce, CRYPT_NONCE_SIZE);
}

void cmd_crypt_seal(const struct crypt_key *key, const char *path, struct esdb_text event_id, struct esdb_text value,
                    struct es_buffer *out) {
    assert(value.len > 0); /* no JSON value is empty, and unseal() would refuse it */
    const size_t len = value.len + OVERHEAD;
    const size_t checked_len = len - CHECKSUM_SIZE;
    unsigned char *bytes = cmd_crypt_room(&scratch, len);
    unsigned char *nonce = bytes + CRYPT_ID_SIZE;

    memcpy(bytes, key->id, CRYPT_ID_SIZE);
    derive_nonce(key, path, event_id, value, nonce);
    crypto_aead_xchacha20poly1305_ietf_encrypt(bytes + HEAD_SIZE, NULL, (const void *)value.at, value.len, key->id,
                                               CRYPT_ID_SIZE, NULL, nonce, key->cipher_key);
    fmt_put32(bytes + checked_len, (uint32_t)fmt_checksum(bytes, checked_len));

    es_buffer_add_string(out, "{\"" MEMBER "\":");
    es_put_base64(out, NULL, (struct esdb_text){.at = (const char *)bytes, .len = len});
    es_put_end(out);
}

/* Decodes a JSON string into `bytes`, which has room for string.len. Returns whether length and checksum are right. */
static bool decode_ciphertext(struct esdb_text string, unsigned char *bytes, size_t *len) {
    struct esdb_text base64 = fmt_json_body(string);
    if (memchr(string.at, '\\', string.len)) { /* some programs escape a slash or a plus */
        base64.at = (const char *)bytes;
        base64.len = fmt_json_decode(string, (char *)bytes, string.len);
    }
    if (fmt_base64_decode(base64.at, base64.len, bytes, len, NULL) < 0 || *len <= OVERHEAD)
        return false;
    const size_t checked_len = *len - CHECKSUM_SIZE;
    return fmt_get32(bytes + checked_len) == (uint32_t)fmt_checksum(bytes, checked_len);
}

/* Adds the plaintext, or nothing. */
static int unseal(struct esdb_text string, struct es_buffer *out, struct esdb_error *err) {
    unsigned char *bytes = cmd_crypt_room(&scratch, string.len);
    size_t len;
    if (!decode_ciphertext(string, bytes, &len))
        return es_fail(err, ESDB_ECORRUPT, "ciphertext was altered");
    const unsigned char *key_id = bytes;
    const unsigned char *nonce = bytes + CRYPT_ID_SIZE;
    const unsigned char *encrypted = bytes + HEAD_SIZE;
    const size_t plain_len = len - OVERHEAD;

    struct crypt_key key;
    int rc = cmd_crypt_key(key_id, fmt_text(NULL), &key, err);
    if (rc < 0)
        return rc;
    if (memcmp(key.id, key_id, CRYPT_ID_SIZE) != 0)
        return es_fail(err, ESDB_ENOTFOUND, "the key is missing, and its subject now has another");

    unsigned char *plain = cmd_crypt_room(out, len);
    rc = crypto_aead_xchacha20poly1305_ietf_decrypt(plain, NULL, NULL, encrypted, plain_len + CRYPT_TAG_SIZE, key.id,
                                                    CRYPT_ID_SIZE, nonce, key.cipher_key);
    if (rc != 0)
        return es_fail(err, ESDB_ECORRUPT, "ciphertext was altered");
    out->len += plain_len;
    return 0;
}

/* Adds the plaintext, or null if the key was destroyed. Returns false, and adds nothing, after an error. */
static bool decrypt_string(struct esdb_text string, struct es_buffer *out, struct esdb_error *err) {
    struct esdb_error why = {0};
    const int rc = unseal(string, out, &why);
    if (rc == CRYPT_DESTROYED)
        es_buffer_add_text(out, FMT_TEXT("null"));

    /* One error is reported for each line, and damage matters more than a missing key. */
    if (rc == ESDB_ECORRUPT || (rc == ESDB_ENOTFOUND && err->code == 0))
        *err = why;
    return rc == 0 || rc == CRYPT_DESTROYED;
}

static bool is_ciphertext_key(struct esdb_text key) {
    return key.len > FMT_LEN(MEMBER) && fmt_json_string_equal(key, FMT_TEXT(MEMBER));
}

/* Replaces the object at out->at + begin, which has members beside its ciphertext, unless there is an error. */
static void decrypt_extended(struct es_buffer *out, size_t begin, struct esdb_error *err) {
    const struct esdb_text all = cmd_buffer_text(out);
    struct es_buffer plain = {0}, added = {0};
    struct fmt_json_walk walk;
    struct esdb_text key, value, string = {0};

    es_put_object(&added, NULL);
    fmt_json_walk_init(&walk, (struct esdb_text){.at = all.at + begin, .len = all.len - begin});
    while (fmt_json_next_member(&walk, &key, &value)) {
        if (is_ciphertext_key(key))
            string = string.at ? FMT_TEXT("\"\"") : value; /* two ciphertexts count as an altered one */
        else
            cmd_crypt_put_member(&added, key, value);
    }
    es_put_end(&added);
    if (string.at && decrypt_string(string, &plain, err)) {
        out->len = begin;
        cmd_crypt_merge(cmd_buffer_text(&plain), cmd_buffer_text(&added), out);
    }
    es_buffer_release(&plain);
    es_buffer_release(&added);
}

/* Steps to the next member of an object or element of an array. Only a member sets *key. */
static bool next_part(struct fmt_json_walk *walk, bool is_object, struct esdb_text *key, struct esdb_text *part) {
    if (is_object)
        return fmt_json_next_member(walk, key, part);
    return fmt_json_element(walk, part);
}

/* A string that holds JSON is left as it is, because its reader may be another store, which is to get ciphertext. */
static void warn_of_quoted_ciphertext(struct esdb_text string) {
    static const char quoted[] = "\\\"" MEMBER "\\\":";
    static bool has_warned;
    if (has_warned || !memmem(string.at, string.len, quoted, sizeof quoted - 1))
        return;
    has_warned = true;
    es_warn(ES_WARN_ENCRYPTION,
            "ciphertext inside a string is not decrypted; decrypt before you convert JSON to a string");
}

int cmd_crypt_decrypt(struct esdb_text value, struct es_buffer *out, struct esdb_error *err) {
    struct fmt_json_walk walk;
    struct esdb_text key = {0}, part;
    const char *done = value.at; /* the input before this is in `out` */
    const size_t before = out->len;
    const bool is_object = *value.at == '{';
    bool is_extended = false; /* it is ciphertext with added members */
    if (*value.at == '"')
        warn_of_quoted_ciphertext(value);
    fmt_json_walk_init(&walk, value);
    while (next_part(&walk, is_object, &key, &part)) {
        if (is_ciphertext_key(key)) {
            const bool is_only_member = key.len + part.len + FMT_LEN("{:}") == value.len;
            if (is_only_member && decrypt_string(part, out, err))
                return 0;
            is_extended = !is_only_member;
            continue;
        }
        es_buffer_add(out, done, (size_t)(part.at - done));
        (void)cmd_crypt_decrypt(part, out, err); /* it always returns 0 */
        done = part.at + part.len;
    }
    es_buffer_add(out, done, (size_t)(value.at + value.len - done));
    if (is_extended)
        decrypt_extended(out, before, err);
    return 0;
}
