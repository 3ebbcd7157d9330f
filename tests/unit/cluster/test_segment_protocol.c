/* Segment transfer messages: round trips and invalid input. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "format/bytes.h"
#include "replicate/fetch/segment_protocol.h"

static void test_ask_manifest(void **state) {
    (void)state;
    const struct rd_ask_manifest m = {7, 10, 20, 0x1234};
    struct rd_ask_manifest out;
    unsigned char bytes[RD_ASK_SIZE];
    rd_ask_manifest_encode(&m, bytes);
    assert_null(rd_ask_manifest_decode(bytes, sizeof bytes, &out));
    assert_memory_equal(&m, &out, sizeof m);
    assert_non_null(rd_ask_manifest_decode(bytes, sizeof bytes - 1, &out));
    fmt_put64(bytes + 24, 9); /* upto before first */
    assert_string_equal(rd_ask_manifest_decode(bytes, sizeof bytes, &out), "requested invalid frames");
    fmt_put64(bytes + 16, 0);
    assert_non_null(rd_ask_manifest_decode(bytes, sizeof bytes, &out));
}

static void test_ask_chunk(void **state) {
    (void)state;
    struct rd_ask_chunk out, m = {7, 10, 4096, RD_CHUNK_BYTES};
    unsigned char bytes[RD_ASK_SIZE];
    rd_ask_chunk_encode(&m, bytes);
    assert_null(rd_ask_chunk_decode(bytes, sizeof bytes, &out));
    assert_int_equal(out.offset, 4096);
    assert_int_equal(out.len, RD_CHUNK_BYTES);
    fmt_put32(bytes + 32, RD_CHUNK_BYTES + 1);
    assert_non_null(rd_ask_chunk_decode(bytes, sizeof bytes, &out));
    fmt_put32(bytes + 32, 0);
    assert_non_null(rd_ask_chunk_decode(bytes, sizeof bytes, &out));
    m.offset = RD_SEGMENT_SIZE_MAX + 1;
    rd_ask_chunk_encode(&m, bytes);
    assert_string_equal(rd_ask_chunk_decode(bytes, sizeof bytes, &out), "sent an invalid range of bytes");
}

static void test_chunk(void **state) {
    (void)state;
    unsigned char bytes[RD_CHUNK_HEAD + 5] = {0};
    struct rd_chunk out;
    memcpy(bytes + RD_CHUNK_HEAD, "hello", 5);
    rd_chunk_head(&(struct rd_chunk){.number = 3, .segment = 1, .offset = 9, .len = 5}, bytes);
    assert_null(rd_chunk_decode(bytes, sizeof bytes, &out));
    assert_int_equal(out.len, 5);
    assert_memory_equal(out.at, "hello", 5);
    fmt_put32(bytes + 32, 6);
    assert_string_equal(rd_chunk_decode(bytes, sizeof bytes, &out), "sent a chunk of the wrong size");
    fmt_put32(bytes + 32, 5);
    bytes[2] = 1;
    assert_string_equal(rd_chunk_decode(bytes, sizeof bytes, &out), "sent a message with a non-zero reserved field");
}

static unsigned char *manifest(const struct es_outline *o, uint32_t count, uint64_t upto, size_t *len) {
    *len = RD_MANIFEST_HEAD + count * RD_OUTLINE_SIZE;
    unsigned char *bytes = malloc(*len);
    rd_manifest_head(&(struct rd_manifest){.number = 1, .upto = upto, .count = count}, bytes);
    for (uint32_t i = 0; i < count; i++)
        rd_outline_encode(&o[i], bytes + RD_MANIFEST_HEAD + i * RD_OUTLINE_SIZE);
    return bytes;
}

static const char *check(const struct es_outline *o, uint32_t count, uint64_t upto) {
    struct rd_manifest m;
    size_t len;
    unsigned char *bytes = manifest(o, count, upto, &len);
    const char *wrong = rd_manifest_decode(bytes, len, &m);
    if (!wrong) {
        struct es_outline again;
        assert_int_equal(m.count, count);
        for (uint32_t i = 0; i < count; i++) {
            rd_outline_decode(&m, i, &again);
            assert_memory_equal(&again, &o[i], sizeof again);
        }
    }
    free(bytes);
    return wrong;
}

static void test_manifest(void **state) {
    (void)state;
    struct es_outline o[3] = {{1, 0, 0, 0, 0, 4096}, {10, 30, 77, 5, 1, 70000}, {20, 60, 78, 6, 2, 200}};
    assert_null(check(o, 3, 25));
    assert_null(check(o, 0, 25));
    assert_non_null(check(o, 3, 19)); /* the last one starts past the end */
    o[2].first_index = 10;
    assert_string_equal(check(o, 3, 25), "sent an invalid manifest");
    o[2].first_index = 20;
    o[2].size = 100;
    assert_non_null(check(o, 3, 25));
    o[2].size = RD_SEGMENT_SIZE_MAX + 1;
    assert_non_null(check(o, 3, 25));
    o[2].size = 200;
    o[1].last_term = 3; /* terms fall */
    assert_non_null(check(o, 3, 25));
}

static void test_sizes(void **state) {
    (void)state;
    assert_int_equal(rd_segment_message_size_max(63), 0);
    assert_int_equal(rd_segment_message_size_max(68), 0);
    assert_true(rd_segment_message_size_max(RD_MANIFEST) <= REP_INSTALL_SIZE_MAX);
    assert_int_equal(rd_segment_message_size_max(RD_CHUNK), RD_CHUNK_HEAD + RD_CHUNK_BYTES);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_ask_manifest), cmocka_unit_test(test_ask_chunk), cmocka_unit_test(test_chunk),
        cmocka_unit_test(test_manifest),     cmocka_unit_test(test_sizes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
