/* Fuzzes what nodes learn about each other. The input is taken as a roster, as the payload of a configuration frame, and as an
 * announcement, which is signed so that the fuzzer gets past that check. What is accepted must survive encoding and decoding. */
#include <assert.h>

#include "replicate/discovery/announcement.h"
#include "replicate/membership/roster.h"
#include "replicate/raft/driver.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool rewrite_roster(struct esdb_text object, struct es_buffer *out) {
    static struct rd_roster roster;
    if (!rd_roster_parse(object, &roster))
        return false;
    es_put_object(out, NULL);
    rd_roster_put(&roster, out);
    return true;
}

static void as_roster(struct esdb_text text) {
    static char room[RD_ROSTER_TEXT_MAX];
    struct es_buffer first = {0}, second = {0};
    if (!rewrite_roster(rd_json_object(text, room), &first))
        return;
    assert(rewrite_roster(es_buffer_text(&first), &second));
    assert(fmt_text_equal(es_buffer_text(&first), es_buffer_text(&second)));
    es_buffer_release(&first);
    es_buffer_release(&second);
}

static void as_configuration(const uint8_t *data, size_t size) {
    struct rep_server servers[REP_SERVERS_MAX], again[REP_SERVERS_MAX];
    unsigned char bytes[REP_CONFIGURATION_MAX];
    if (!rep_configuration_check(data, size))
        return;
    size_t count = rep_configuration_decode(data, size, servers);
    size_t len = rep_configuration_encode(servers, count, bytes);
    assert(rep_configuration_decode(bytes, len, again) == count);
    for (size_t i = 0; i < count; i++) {
        assert(again[i].id == servers[i].id && again[i].role == servers[i].role);
        assert(strcmp(again[i].address, servers[i].address) == 0);
    }
}

static void as_announcement(const uint8_t *data, size_t size) {
    static const struct rd_secret secret = {{1}};
    unsigned char first[RD_ANNOUNCEMENT_MAX], second[RD_ANNOUNCEMENT_MAX];
    struct rd_announcement a;
    size_t len = size + crypto_auth_hmacsha256_BYTES;
    assert(!rd_announcement_decode(data, size, &secret, &a));
    if (len > sizeof first)
        return;
    memcpy(first, data, size);
    crypto_auth_hmacsha256(first + size, data, size, secret.key);
    if (!rd_announcement_decode(first, len, &secret, &a))
        return;
    len = rd_announcement_encode(&a, &secret, first);
    assert(rd_announcement_decode(first, len, &secret, &a));
    assert(rd_announcement_encode(&a, &secret, second) == len && memcmp(first, second, len) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    as_roster((struct esdb_text){(const char *)data, size});
    as_configuration(data, size);
    as_announcement(data, size);
    return 0;
}
