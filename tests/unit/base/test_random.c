/* Random bytes: ChaCha20 against another implementation, and what remains of its key. */
#include "tests/unit/store_fixture.h"

#include <pthread.h>

#include "format/checksum.h"
#include "libcore/os/calls.h"
#include "libcore/os/chacha20.h"

enum { SIZE = 4096, STACK_SIZE = 2 << 20 };

static unsigned char key[ES_CHACHA20_KEY_SIZE], bytes[SIZE];

/* head -c 4096 /dev/zero | openssl enc -chacha20 -K 000102...1f -iv 00...00 | xxhsum -H3 */
static void the_key_stream_is_that_of_openssl(void **state) {
    (void)state;
    for (size_t i = 0; i < sizeof key; i++)
        key[i] = (unsigned char)i;
    es_chacha20_expand(key, bytes, sizeof bytes);
    assert_int_equal(fmt_checksum(bytes, sizeof bytes), 0xbd68fa3fe0a2f0bc);
}

static void *expand(void *unused) {
    es_chacha20_expand(key, bytes, sizeof bytes);
    return unused;
}

static void the_key_remains_nowhere(void **state) {
    static _Alignas(64) unsigned char stack[STACK_SIZE], zeros[sizeof key];
    pthread_attr_t attr;
    pthread_t thread;
    (void)state;
    for (size_t i = 0; i < sizeof key; i++) /* so that no register that the thread inherits has a word of it */
        ((volatile unsigned char *)key)[i] = 'k';
    assert_int_equal(pthread_attr_init(&attr), 0);
    assert_int_equal(pthread_attr_setstack(&attr, stack, sizeof stack), 0);
    assert_int_equal(pthread_create(&thread, &attr, expand, NULL), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    pthread_attr_destroy(&attr);
    assert_memory_equal(key, zeros, sizeof key);
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__) /* their functions save registers further down */
    assert_null(memmem(stack, sizeof stack, "kkkk", 4));
#endif
}

static void no_two_calls_give_the_same_bytes(void **state) {
    static const size_t sizes[] = {16, 256, 1024, 1040, SIZE};
    unsigned char other[SIZE];
    (void)state;
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        memset(bytes, 0, SIZE);
        memset(other, 0, SIZE);
        assert_int_equal(es_random(bytes, sizes[i]), 0);
        assert_int_equal(es_random(other, sizes[i]), 0);
        for (size_t at = 0; at < sizes[i]; at += 16)
            assert_memory_not_equal(bytes + at, other + at, 16);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_key_stream_is_that_of_openssl),
        cmocka_unit_test(the_key_remains_nowhere),
        cmocka_unit_test(no_two_calls_give_the_same_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
