/* Fuzzes the encrypted values of esdb-crypt. If the input is JSON, decrypting it must give JSON, and encrypting and decrypting
 * it must give it back. Any input also serves as a forged ciphertext with a correct checksum, which must never be decrypted. */
#include "cmd/crypt/added_members.c"
#include "cmd/crypt/ciphertext.c"
#include "tests/fuzz/lib/compact_json.h"
#include "tests/fuzz/lib/tool_memory.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

void cmd_message(const char *format, ...) {
    (void)format;
}

static const struct crypt_key only_key = {.id = "the id of the only key", .cipher_key = {1}, .nonce_key = {2}};

/* Stands in for the key directory. The first byte of the hash says whether the key is destroyed or missing. */
int cmd_crypt_key(const unsigned char *hash, struct esdb_text subject, struct crypt_key *out, struct esdb_error *err) {
    assert(!subject.at);
    if (hash[0] == 'd')
        return es_fail(err, CRYPT_DESTROYED, "destroyed");
    if (hash[0] == 'm')
        return es_fail(err, ESDB_ENOTFOUND, "missing");
    *out = only_key;
    return 0;
}

/* Returns the code of the error that is reported, or 0. */
static int decrypt(struct esdb_text json, struct es_buffer *out) {
    struct esdb_error err = {0};
    struct fmt_json_value value;
    struct fmt_json_error why;
    es_buffer_clear(out);
    es_buffer_release(&scratch); /* room that is left from a larger value would hide an overflow */
    assert(cmd_crypt_decrypt(json, out, &err) == 0);
    assert(fmt_json_scan(out->chars, out->len, &value, &why) == FMT_JSON_OK);
    return err.code;
}

static void check_json(struct esdb_text json) {
    struct es_buffer sealed = {0}, plain = {0};
    decrypt(json, &plain);
    cmd_crypt_seal(&only_key, "data.name", FMT_TEXT("id"), json, &sealed);
    assert(decrypt(es_buffer_text(&sealed), &plain) == 0);
    assert(fmt_text_equal(es_buffer_text(&plain), json));
    es_buffer_release(&sealed);
    es_buffer_release(&plain);
}

static void check_forgery(const uint8_t *data, size_t size) {
    struct es_buffer bytes = {0}, forged = {0}, plain = {0};
    unsigned char checksum[CHECKSUM_SIZE];
    fmt_put32(checksum, (uint32_t)fmt_checksum(data, size));
    es_buffer_add(&bytes, data, size);
    es_buffer_add(&bytes, checksum, sizeof checksum);
    es_put_object(&forged, NULL);
    es_put_base64(&forged, MEMBER, es_buffer_text(&bytes));
    es_put_end(&forged);
    if (decrypt(es_buffer_text(&forged), &plain) == 0)
        assert(data[0] == 'd' && fmt_text_is(es_buffer_text(&plain), "null"));
    else
        assert(fmt_text_equal(es_buffer_text(&plain), es_buffer_text(&forged)));
    es_buffer_release(&bytes);
    es_buffer_release(&forged);
    es_buffer_release(&plain);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    size_t len;
    char *json = compact_json(data, size, &len);
    assert(sodium_init() >= 0);
    if (json)
        check_json((struct esdb_text){json, len});
    check_forgery(data, size);
    free(json);
    return 0;
}
