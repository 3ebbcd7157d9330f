/* Entries of proofs, and their hash. */
#include <setjmp.h>
#include <sodium.h>
#include <stdarg.h>

#include <cmocka.h>

#include "format/entry.h"
#include "format/system_streams.h"
#include "libcore/proof/sha256.h"

static void messages_of_all_lengths_hash_as_with_libsodium(void **state) {
    enum { COUNT = 601 };
    static unsigned char bytes[2 * COUNT], out[COUNT][FMT_HASH_SIZE], expected[FMT_HASH_SIZE];
    struct es_sha256_job jobs[COUNT];
    (void)state;
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (unsigned char)(i * 31 + i / 7);
    for (size_t i = 0; i < COUNT; i++)
        jobs[i] = (struct es_sha256_job){bytes + i, i * 157 % COUNT, out[i]};
    es_sha256_many(jobs, COUNT);
    for (size_t i = 0; i < COUNT; i++) {
        crypto_hash_sha256(expected, jobs[i].at, jobs[i].len);
        assert_memory_equal(out[i], expected, sizeof expected);
    }
}

static void a_system_stream_is_proven_unless_its_events_go_without_a_tombstone(void **state) {
    (void)state;
    for (size_t i = 0; fmt_system_stream_at(i); i++) {
        const struct fmt_system_stream *row = fmt_system_stream_at(i);
        const bool stays = row->keeps == FMT_KEEPS_ALL && !(row->flags & FMT_HOLDS_COPIES);
        struct fmt_entry entry;
        const bool is_signed_itself = strcmp(row->prefix, FMT_CHECKPOINTS_STREAM) == 0;
        assert_int_equal(fmt_entry_begin(fmt_text(row->prefix), 0, &entry), stays && !is_signed_itself);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(messages_of_all_lengths_hash_as_with_libsodium),
        cmocka_unit_test(a_system_stream_is_proven_unless_its_events_go_without_a_tombstone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
