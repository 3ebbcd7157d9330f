/* The ids of removed events are remembered for a week, and then disappear. */
#include "tests/unit/store_fixture.h"

#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static time_t days_ahead;

/* Replaces the function of the C library. */
int clock_gettime(clockid_t clock, struct timespec *now) {
    int rc = (int)syscall(SYS_clock_gettime, clock, now);
    if (clock == CLOCK_REALTIME)
        now->tv_sec += days_ahead * 24 * 3600;
    return rc;
}

/* Returns whether the event existed. */
static bool append(struct test_store *s, const char *id, unsigned flags) {
    struct esdb_error err = {0};
    struct esdb_receipt r;
    esdb_batch_clear(s->batch);
    test_add(s->batch, "s", "t", id, "1");
    assert_done(esdb_append(s->db, s->batch, flags, &r, &err), &err);
    return r.existed;
}

static void compact(struct test_store *s) {
    struct esdb_error err = {0};
    struct esdb_compaction done;
    assert_done(esdb_compact(s->db, &done, &err), &err);
}

static void erase(struct test_store *s, const char *id) {
    struct esdb_error err = {0};
    assert_done(esdb_event_erase(s->db, test_text(id), test_text(NULL), NULL, &err), &err);
    compact(s);
}

static size_t count_with_id(struct test_store *s, const char *id) {
    struct esdb_text wanted = test_text(id);
    struct esdb_query q;
    int rc;
    esdb_query_init(&q);
    q.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    q.ids = &wanted;
    q.id_count = 1;
    return test_count(s->db, &q, &rc);
}

static void an_id_is_remembered_for_a_week_after_its_append(void **state) {
    (void)state;
    char id[3][37];
    struct test_store s;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(esdb_source_id(test_text("mailer"), i, 1, id[i], NULL), 0);
        append(&s, id[i], 0);
    }
    days_ahead = 6;
    erase(&s, id[0]);
    erase(&s, id[1]);
    assert_true(append(&s, id[0], ESDB_IDEMPOTENT));
    assert_true(append(&s, id[0], ESDB_IDEMPOTENT_ANYWHERE));

    days_ahead = 8;
    erase(&s, id[2]);
    assert_int_equal(count_with_id(&s, id[2]), 0);
    assert_false(append(&s, id[0], ESDB_IDEMPOTENT_ANYWHERE));
    assert_int_equal(count_with_id(&s, id[1]), 1);

    days_ahead = 14;
    for (int i = 0; i < 2; i++) /* closes the segment with the records */
        test_append(&s, "other", test_data(TEST_SMALL_SEGMENT / 2));
    compact(&s);
    assert_int_equal(count_with_id(&s, id[1]), 0);
    test_verify_clean(s.path);
    test_store_close(&s);
}

static void many_ids_take_several_frames_and_segments(void **state) {
    (void)state;
    enum { COUNT = 9000 };
    struct esdb_error err = {0};
    struct esdb_receipt r;
    struct test_store s;
    char id[37];
    test_store_open(&s, TEST_SMALL_SEGMENT);
    esdb_batch *b;
    assert_int_equal(esdb_batch_open(&b), 0);
    for (unsigned i = 1; i <= COUNT; i++) {
        assert_int_equal(esdb_source_id(test_text("mailer"), 0, i, id, NULL), 0);
        test_add(b, "s", "t", id, "1");
    }
    assert_done(esdb_append(s.db, b, 0, &r, &err), &err);
    assert_done(esdb_stream_truncate(s.db, test_text("s"), COUNT, NULL, &err), &err);
    compact(&s);
    assert_done(esdb_append(s.db, b, ESDB_IDEMPOTENT, &r, &err), &err);
    assert_true(r.existed);
    assert_int_equal(r.last_position, COUNT - 1);
    assert_int_equal(count_with_id(&s, id), 1);
    esdb_batch_close(b);
    test_verify_clean(s.path);
    test_store_close(&s);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_id_is_remembered_for_a_week_after_its_append),
        cmocka_unit_test(many_ids_take_several_frames_and_segments),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
