/* Random bytes. */
#include "tests/unit/store_fixture.h"

#include "libcore/os/calls.h"

enum { SIZE = 4096 };

static void no_two_calls_give_the_same_bytes(void **state) {
    static const size_t sizes[] = {16, 256, 1024, 1040, SIZE};
    unsigned char bytes[SIZE], other[SIZE];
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
        cmocka_unit_test(no_two_calls_give_the_same_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
