/* Fuzzes the arguments of jq programs. The first newline separates a program from a value. Whatever the value is, the
 * definitions must end exactly where the program begins. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/compare.h"
#include "libcore/filter/syntax/jq_arguments.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_value(struct esdb_text program, struct esdb_text value, bool is_json) {
    struct es_buffer arguments = {0};

    if (es_jq_argument_add(&arguments, FMT_TEXT("x"), value, is_json, NULL) == 0) {
        char *bound = es_jq_bind(FMT_TEXT("$x, $ARGS"), &arguments);

        assert(bound);
        assert(fmt_text_is(es_jq_own_text(fmt_text(bound), NULL), "$x, $ARGS"));
        free(bound);
        free(es_jq_bind(program, &arguments));
    }
    es_buffer_release(&arguments);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct esdb_text all = {(const char *)data, size};
    const char *newline = memchr(all.at, '\n', size);

    es_jq_warn_of_environment(all, NULL);
    assert(es_jq_own_text(all, NULL).len <= size);
    if (newline) {
        struct esdb_text program = {all.at, (size_t)(newline - all.at)};
        struct esdb_text value = {newline + 1, size - program.len - 1};

        try_value(program, value, false);
        try_value(program, value, true);
    }
    return 0;
}
