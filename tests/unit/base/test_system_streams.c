/* The table of system streams: which row a name has, and that FORMAT.md shows the same table. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "format/system_streams.h"

static struct esdb_text text(const char *s) {
    return (struct esdb_text){s, strlen(s)};
}

static void the_longest_prefix_decides(void **state) {
    (void)state;
    assert_string_equal(fmt_system_stream_of(text("$parked:a"))->prefix, "$parked:");
    assert_string_equal(fmt_system_stream_of(text("$parked:$link:a"))->prefix, "$parked:$link:");
    assert_string_equal(fmt_system_stream_of(text("$link-def:$created"))->prefix, "$link-def:$created");
    assert_null(fmt_system_stream_of(text("$tokens2")));
    assert_null(fmt_system_stream_of(text("$sub:")));
    assert_null(fmt_system_stream_of(text("$")));
    assert_null(fmt_system_stream_of(text("sub:a")));
}

static bool is_owned_by(const char *stream, const char *owner) {
    return fmt_text_is(fmt_system_stream_owner(fmt_system_stream_of(text(stream)), text(stream)), owner);
}

static void the_rest_of_the_name_is_the_owner(void **state) {
    (void)state;
    assert_true(is_owned_by("$sub:a:b", "a:b"));
    assert_true(is_owned_by("$subpart:1/2:a:b", "a:b"));
    assert_true(is_owned_by("$parked:$link:a", "a"));
}

/* Prints the columns after the name as FORMAT.md has them. */
static void print_columns(const struct fmt_system_stream *row, char *out, size_t room) {
    static const char *const keeps[] = {"all", "newest", "newest, record", "policy", "policy, latest", "week"};
    static const char *const owners[] = {"", " stream", " subscription", " link"};
    static const char *const flags[] = {"positions", "copies", "holds back", "frame", "settles", "summaries"};
    const char *separator = "";
    size_t len = (size_t)snprintf(out, room, "| %s |%s |", keeps[row->keeps], owners[row->owner]);
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++)
        if (row->flags & 1u << i) {
            len += (size_t)snprintf(out + len, room - len, "%s %s", separator, flags[i]);
            separator = ",";
        }
    snprintf(out + len, room - len, " |\n");
}

static void the_specification_has_the_same_table(void **state) {
    char line[1024] = "", expected[128];
    FILE *page = fopen("format/FORMAT.md", "r");
    const struct fmt_system_stream *row;
    (void)state;
    assert_non_null(page);
    while (strcmp(line, "| name | compaction keeps | goes with | properties |\n") != 0)
        assert_non_null(fgets(line, sizeof line, page));
    assert_non_null(fgets(line, sizeof line, page));
    for (size_t i = 0; (row = fmt_system_stream_at(i)) != NULL; i++) {
        assert_non_null(fgets(line, sizeof line, page));
        size_t len = (size_t)snprintf(expected, sizeof expected, "| `%s`", row->prefix);
        assert_memory_equal(line, expected, len);
        print_columns(row, expected, sizeof expected);
        assert_string_equal(strchr(line + 1, '|'), expected);
    }
    assert_non_null(fgets(line, sizeof line, page));
    assert_string_equal(line, "\n");
    fclose(page);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_longest_prefix_decides),
        cmocka_unit_test(the_rest_of_the_name_is_the_owner),
        cmocka_unit_test(the_specification_has_the_same_table),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
