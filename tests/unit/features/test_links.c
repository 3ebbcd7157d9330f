/* Links at the library level: the query that reads a link, and fencing of copiers. */
#include "tests/unit/store_fixture.h"

#include "libcore/link/link_copier.h"

static void create(struct test_store *s, const char *name, const char *program, uint64_t start) {
    struct esdb_text stream = test_text("s");
    struct esdb_error err = {0};
    struct esdb_query q;
    esdb_query_init(&q);
    q.streams = &stream;
    q.stream_count = 1;
    q.match = test_text("{\"data\":1}");
    const struct esdb_link_definition d = {.selection = &q, .start = start, .program = test_text(program)};
    assert_done(esdb_link_create(s->db, test_text(name), &d, &err), &err);
}

static size_t count_of(struct test_store *s, const char *name) {
    struct esdb_error err = {0};
    struct esdb_query q;
    esdb_link *l;
    int rc;
    assert_done(esdb_link_open(s->db, test_text(name), &l, &err), &err);
    esdb_link_query(l, &q);
    size_t count = test_count(s->db, &q, &rc);
    esdb_link_close(l);
    return count;
}

static void run_once(struct test_store *s) {
    struct esdb_error err = {0};
    assert_done(esdb_links_run(s->db, &(struct esdb_links_options){.once = true}, &err), &err);
}

static void a_link_without_a_program_reads_its_source_from_its_start(void **state) {
    struct test_store s;
    (void)state;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "s", "1");
    test_append(&s, "s", "1");
    create(&s, "v", NULL, 1);
    test_append(&s, "s", "2");
    test_append(&s, "other", "1");
    test_append(&s, "s", "1");
    assert_int_equal(count_of(&s, "v"), 2);
    test_store_close(&s);
}

static void a_link_with_a_program_reads_its_own_copies_only(void **state) {
    struct esdb_error err = {0};
    struct test_store s;
    (void)state;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "s", "1");
    create(&s, "l", ".", 0);
    assert_int_equal(count_of(&s, "l"), 0);
    run_once(&s);
    assert_int_equal(count_of(&s, "l"), 1);
    assert_done(esdb_link_delete(s.db, test_text("l"), true, &err), &err);
    create(&s, "l", ".", 0);
    run_once(&s);
    assert_int_equal(count_of(&s, "l"), 1);
    test_store_close(&s);
}

/* A copier without a runner around it, which would hold the lock byte and notice changes. */
struct bare {
    struct es_link_watch watch;
    esdb_link *link;
    struct es_link_copier *copier;
};

static void bare_open(struct bare *b, struct test_store *s) {
    struct esdb_error err = {0};
    assert_done(es_link_watch_init(&b->watch, s->db, &err), &err);
    assert_done(es_link_load(s->db, test_text("l"), &b->link, &err), &err);
    assert_done(es_link_copier_open(b->link, &b->watch, 0, 0, &b->copier, &err), &err);
}

static void bare_close(struct bare *b) {
    es_link_copier_close(b->copier);
    esdb_link_close(b->link);
    es_link_watch_release(&b->watch);
}

static int catch_up(struct bare *b) {
    uint64_t end;
    int rc = esdb_end_position(b->link->db, &end, NULL);
    while (rc == 0 && es_link_copier_position(b->copier) < end)
        rc = es_link_copier_step(b->copier, NULL);
    return rc;
}

static void the_older_of_two_copiers_writes_nothing(void **state) {
    struct bare older, newer;
    struct test_store s;
    (void)state;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "s", "1");
    create(&s, "l", ".", 0);
    bare_open(&older, &s);
    bare_open(&newer, &s);
    assert_int_equal(catch_up(&newer), 0);
    assert_int_equal(catch_up(&older), ESDB_ECONFLICT);
    assert_int_equal(count_of(&s, "l"), 1);
    bare_close(&newer);
    bare_close(&older);
    test_store_close(&s);
}

static void a_copier_writes_nothing_after_stop(void **state) {
    struct test_store s;
    struct bare b;
    (void)state;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "s", "1");
    create(&s, "l", ".", 0);
    bare_open(&b, &s);
    assert_int_equal(esdb_link_stop(s.db, test_text("l"), NULL), 0);
    assert_int_equal(catch_up(&b), ESDB_ECONFLICT);
    assert_int_equal(count_of(&s, "l"), 0);
    bare_close(&b);
    test_store_close(&s);
}

static void what_is_permanently_deleted_during_a_backfill_is_not_copied(void **state) {
    struct test_store s;
    struct bare b;
    (void)state;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "s", "1");
    create(&s, "l", ".", 0);
    bare_open(&b, &s);
    assert_int_equal(esdb_stream_delete(s.db, test_text("s"), ESDB_ANY, true, NULL, NULL), 0);
    assert_int_equal(catch_up(&b), 0);
    assert_int_equal(b.link->checkpoint.next_copy, 0);
    bare_close(&b);
    test_store_close(&s);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_link_without_a_program_reads_its_source_from_its_start),
        cmocka_unit_test(a_link_with_a_program_reads_its_own_copies_only),
        cmocka_unit_test(the_older_of_two_copiers_writes_nothing),
        cmocka_unit_test(a_copier_writes_nothing_after_stop),
        cmocka_unit_test(what_is_permanently_deleted_during_a_backfill_is_not_copied),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
