/* The checkpoint of a printing subscription whose store becomes unavailable before a save is due. */
#include "tests/unit/store_fixture.h"

#include <limits.h>
#include <stdio.h>

#include "libcore/consumer/follower.h"

static struct test_store store;
static char moved[PATH_MAX + 8];

static int move_store_away(void *context, const struct esdb_event *e) {
    (void)context;
    (void)e;
    assert_int_equal(rename(store.path, moved), 0);
    return 0;
}

static void what_was_written_is_saved_when_the_store_is_back(void **state) {
    struct es_follower_options o = {0};
    struct esdb_text stream = test_text("s");
    struct esdb_subscription_info info;
    struct esdb_query q;

    (void)state;
    test_store_open(&store, TEST_SMALL_SEGMENT);
    snprintf(moved, sizeof moved, "%s.moved", store.path);
    test_append(&store, "s", "1");
    esdb_query_init(&q);
    q.streams = &stream;
    q.stream_count = 1;
    esdb_consume_options_init(&o.consume);
    o.consume.name = "prints";
    o.consume.query = &q;
    o.consume.save_ms = TEST_HOUR_MS;

    struct es_follower *f = es_follower_open(store.db, &o);

    assert_non_null(f);
    test_must_not_hang();
    es_follower_print(f, &(struct es_printer){.print = move_store_away});
    test_did_not_hang();
    assert_int_equal(rename(moved, store.path), 0);
    assert_int_equal(es_follower_state(f).failure, ESDB_EUNAVAILABLE);
    assert_int_equal(esdb_subscription_info(es_follower_state(f).sub, &info, NULL), 0);
    assert_int_equal(info.position, 0);

    es_follower_retry_saving(f);
    assert_int_equal(esdb_subscription_info(es_follower_state(f).sub, &info, NULL), 0);
    assert_true(info.position > 0);
    es_follower_close(f);
    test_store_close(&store);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(what_was_written_is_saved_when_the_store_is_back)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
