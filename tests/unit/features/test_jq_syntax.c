/* The syntax tree of jq programs. The differential tests of the evaluator and the pruner check what it means. */
#include "tests/unit/store_fixture.h"

#include "format/text/compare.h"
#include "libcore/filter/syntax/tree.h"

static struct es_pool memory;

static int release_trees(void **state) {
    (void)state;
    es_pool_release(&memory);
    return 0;
}

static struct es_syntax_tree parse(const char *program) {
    return es_syntax_parse(fmt_text(program), &memory);
}

static void the_loosest_operator_is_the_root(void **state) {
    static const struct {
        const char *program;
        enum es_syntax_kind kind;
        unsigned count;
    } cases[] = {
        {"1, 2 | 3 | 4", ES_SYNTAX_PIPE, 3},
        {"1 // 2, 3", ES_SYNTAX_COMMA, 2},
        {".a //= 1 // 2", ES_SYNTAX_ALTERNATIVE, 2},
        {"1 and 2 or 3", ES_SYNTAX_OR, 2},
        {"1 * 2 - 3 + 4", ES_SYNTAX_SUM, 3},
        {"\"a\\(\"b\\((1))\")c\"", ES_SYNTAX_TEMPLATE, 3},
        {"1e3.a", ES_SYNTAX_INDEX, 2},
        {".a as $x | 1 | 2", ES_SYNTAX_BIND, 3},
        {"1 + 2 as $x | 3", ES_SYNTAX_UNCLEAR, 3},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct es_syntax_tree tree = parse(cases[i].program);
        if (!tree.is_complete || tree.root->kind != cases[i].kind || tree.root->count != cases[i].count)
            fail_msg("%s", cases[i].program);
    }
}

static void terms_know_their_text(void **state) {
    const struct es_syntax *pipe = parse(".a.b | select(\")\" # )\n)? | .").root;
    (void)state;
    assert_true(fmt_text_is(pipe->first->text, ".a.b"));
    assert_true(fmt_text_is(pipe->first->first->text, ".a"));
    assert_true(fmt_text_is(pipe->first->next->text, "select(\")\" # )\n)"));
}

static void a_program_that_is_read_in_part_is_not_complete(void **state) {
    static const char *const programs[] = {"",          ".a )",      "\"a\\(1)",  "\"a\\(1",
                                           ".a | a::b", "1 # \\\n2", "1 # \r| 2", "import \"a\" as a; ."};
    (void)state;
    for (size_t i = 0; i < sizeof programs / sizeof *programs; i++)
        if (parse(programs[i]).is_complete)
            fail_msg("%s", programs[i]);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_loosest_operator_is_the_root),
        cmocka_unit_test(terms_know_their_text),
        cmocka_unit_test(a_program_that_is_read_in_part_is_not_complete),
    };
    return cmocka_run_group_tests(tests, NULL, release_trees);
}
