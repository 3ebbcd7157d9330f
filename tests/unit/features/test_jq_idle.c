/* Programs that stay compiled. While no helper can be started, only those still work. */
#include <sys/wait.h>
#include <unistd.h>

#include "libcore/filter/libjq/jq_child.h"
#include "libcore/filter/libjq/jq_idle.h"
#include "tests/unit/store_fixture.h"

static const struct es_jq_options options = {.transform = true, .stays_compiled = true, .timeout_ms = 60000};
static struct test_store s;
static char *libexec;

static void allow_starting(bool allowed) {
    setenv("ESDB_LIBEXEC", allowed ? libexec : "/nowhere", 1);
}

static int open_store(void **state) {
    (void)state;
    allow_starting(true);
    test_store_open(&s, TEST_SMALL_SEGMENT);
    return 0;
}

/* No child outlives the last store. */
static int close_store(void **state) {
    (void)state;
    test_store_close(&s);
    return waitpid(-1, NULL, WNOHANG) == -1 ? 0 : -1;
}

static struct es_jq *ask(const char *program, const char *line) {
    struct es_buffer lines = {0};
    struct es_jq *jq;
    assert_int_equal(es_jq_open(test_text(program), &options, &jq, NULL), 0);
    es_buffer_add_string(&lines, line);
    assert_int_equal(es_jq_send(jq, &lines, 1, NULL), 0);
    es_buffer_release(&lines);
    return jq;
}

static void expect(struct es_jq *jq, const char *output) {
    struct es_jq_results r;
    assert_int_equal(es_jq_receive(jq, &r, NULL), 0);
    assert_int_equal(r.output.len, strlen(output));
    assert_memory_equal(r.output.at, output, r.output.len);
    es_jq_close(jq);
}

static bool is_compiled(const char *program) {
    struct es_jq *jq = NULL;
    allow_starting(false);
    int rc = es_jq_open(test_text(program), &options, &jq, NULL);
    allow_starting(true);
    es_jq_close(jq);
    return rc == 0;
}

static void only_a_small_helper_that_owes_nothing_stays(void **state) {
    static const char program[] = "(\"x\" * 1000) as $s | [range(.) | $s + \"y\"] | length";
    (void)state;
    expect(ask(program, "1\n"), "1\n");
    assert_true(is_compiled(program));
    assert_false(is_compiled("."));
    es_jq_close(ask(program, "2\n"));
    assert_false(is_compiled(program));
    expect(ask(program, "20000\n"), "20000\n");
    assert_false(is_compiled(program));
    expect(ask(".", "3\n"), "3\n");
    esdb_shrink(s.db);
    assert_false(is_compiled("."));
}

static void their_number_is_limited(void **state) {
    struct es_jq *all[ES_JQ_IDLE_MAX + 1];
    (void)state;
    for (unsigned i = 0; i <= ES_JQ_IDLE_MAX; i++)
        all[i] = ask(".", "1\n");
    for (unsigned i = 0; i <= ES_JQ_IDLE_MAX; i++)
        expect(all[i], "1\n");
    allow_starting(false);
    for (unsigned i = 0; i < ES_JQ_IDLE_MAX; i++)
        all[i] = ask(".", "2\n");
    assert_false(is_compiled("."));
    for (unsigned i = 0; i < ES_JQ_IDLE_MAX; i++)
        expect(all[i], "2\n");
}

static void a_forked_child_leaves_the_helpers_to_its_parent(void **state) {
    struct es_jq *in_use;
    int status;
    (void)state;
    assert_int_equal(es_jq_open(test_text("."), &options, &in_use, NULL), 0);
    expect(ask(".", "1\n"), "1\n");
    pid_t child = fork();
    if (child == 0) {
        es_jq_close(in_use);
        bool has_inherited = is_compiled(".");
        es_jq_idle_end_all();
        _exit(has_inherited);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    es_jq_close(in_use);
    allow_starting(false);
    in_use = ask(".", "2\n");
    expect(ask(".", "3\n"), "3\n");
    expect(in_use, "2\n");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_a_small_helper_that_owes_nothing_stays, open_store, close_store),
        cmocka_unit_test_setup_teardown(their_number_is_limited, open_store, close_store),
        cmocka_unit_test_setup_teardown(a_forked_child_leaves_the_helpers_to_its_parent, open_store, close_store),
    };
    const char *given = getenv("ESDB_LIBEXEC");
    libexec = strdup(given ? given : "");
    return cmocka_run_group_tests(tests, NULL, NULL);
}
