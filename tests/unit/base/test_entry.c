/* Entries of proofs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "format/entry.h"
#include "format/system_streams.h"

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
        cmocka_unit_test(a_system_stream_is_proven_unless_its_events_go_without_a_tombstone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
