/* Channels: a commit changes the futex of every follower that it concerns, and leaves others alone. */
#include "tests/unit/store_fixture.h"

#include "format/system_streams.h"
#include "libcore/log/shared_head.h"
#include "libcore/query/interest.h"

#define LONG_NAME "a-name-that-is-longer-than-any-prefix-with-a-channel"
#define ONE_OF(list) (list)[test_below(sizeof(list) / sizeof *(list))]

struct follower {
    esdb *db;
    esdb_cursor *cursor;
    struct es_wakeup wakeup;
};

static struct follower follow(const struct test_store *s, const struct esdb_query *q) {
    struct follower f = {.db = test_open(s->path, ESDB_READ)};
    struct esdb_error err = {0};
    assert_done(esdb_cursor_open(f.db, q, &f.cursor, &err), &err);
    return f;
}

static struct follower follow_stream(const struct test_store *s, const char *stream) {
    const struct esdb_text name = test_text(stream);
    struct esdb_query q;
    esdb_query_init(&q);
    q.streams = &name;
    q.stream_count = 1;
    return follow(s, &q);
}

/* Does what a follower does before it sleeps. Returns the number of events that it has read. */
static size_t catch_up(struct follower *f) {
    const struct es_interest interest = es_cursor_interest(f->cursor);
    struct esdb_event e;
    size_t count = 0;
    f->wakeup = es_wakeup_by_any_commit(f->db);
    do {
        while (esdb_cursor_next(f->cursor, &e, NULL) == 0)
            count++;
    } while (esdb_cursor_wait(f->cursor, 0, NULL) == 0);
    es_channels_listen(f->db, &interest, &f->wakeup);
    return count;
}

static bool was_woken(const struct follower *f) {
    return *f->wakeup.futex != f->wakeup.value;
}

static bool is_on_channel(const struct follower *f) {
    return f->wakeup.futex != &f->db->head->wake;
}

static void stop(struct follower *f) {
    esdb_cursor_close(f->cursor);
    esdb_close(f->db);
}

static void append_at_random(struct test_store *s) {
    static const char *const names[] = {"a", "ab", "abc", "a-1", "a*", "b", "b-1", "\xc3\xa9-1", LONG_NAME, "other"};
    struct esdb_receipt receipt;
    struct esdb_error err = {0};
    for (uint32_t frames = 1 + test_below(2); frames > 0; frames--) { /* one sync may cover several */
        esdb_batch_clear(s->batch);
        for (uint32_t events = 1 + test_below(2); events > 0; events--)
            test_add(s->batch, ONE_OF(names), ONE_OF(names), NULL, "1");
        assert_done(esdb_append(s->db, s->batch, frames > 1 ? ESDB_NO_WAIT : 0, &receipt, &err), &err);
    }
}

static struct follower follow_at_random(const struct test_store *s) {
    static const char *const patterns[] = {"a", "ab", "a*",  "ab*",       "a?",      "a-*",         "a\\*", "\\a*",
                                           "*", "?b", "*-1", "\xc3\xa9*", LONG_NAME, LONG_NAME "*", "b",    "b*1"};
    static const unsigned flags[] = {0, 0, 0, ESDB_ALL, ESDB_LITERAL, ESDB_INVERT, ESDB_WITH_SYSTEM, ESDB_UPCAST};
    const struct esdb_text streams[] = {test_text(ONE_OF(patterns)), test_text(ONE_OF(patterns))};
    const struct esdb_text types[] = {test_text(ONE_OF(patterns)), test_text(ONE_OF(patterns))};
    const struct esdb_text regex = test_text("b");
    struct esdb_query q;
    esdb_query_init(&q);
    q.flags = ONE_OF(flags);
    q.streams = streams;
    q.stream_count = q.flags & ESDB_ALL ? 0 : 1 + test_below(2);
    q.types = types;
    q.type_count = q.flags & ESDB_INVERT ? 1 : test_below(3);
    if (q.flags == 0 && test_below(5) == 0) {
        q.flags = ESDB_REGEX;
        q.streams = &regex;
        q.stream_count = 1;
    }
    return follow(s, &q);
}

static void a_follower_is_woken_for_each_of_its_events(void **state) {
    (void)state;
    size_t needed = 0, spared = 0;
    struct test_store s;
    test_seed();
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "other", "1");
    for (int query = 0; query < 200; query++) {
        struct follower f = follow_at_random(&s);
        catch_up(&f);
        for (int i = 0; i < 8; i++) {
            append_at_random(&s);
            const bool is_awake = was_woken(&f), has_events = catch_up(&f) > 0;
            assert_true(is_awake || !has_events);
            needed += has_events;
            spared += !is_awake;
        }
        stop(&f);
    }
    assert_true(needed > 100 && spared > 100);
    test_store_close(&s);
}

static void a_commit_just_before_the_follower_listens_wakes_it(void **state) {
    (void)state;
    struct test_store s;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "other", "1");
    struct follower f = follow_stream(&s, "a");
    const struct es_interest interest = es_cursor_interest(f.cursor);
    f.wakeup = es_wakeup_by_any_commit(f.db);
    test_append(&s, "a", "1");
    es_channels_listen(f.db, &interest, &f.wakeup);
    assert_true(was_woken(&f));
    stop(&f);
    test_store_close(&s);
}

static void a_commit_that_is_too_large_to_read_wakes_everybody(void **state) {
    (void)state;
    struct test_store s;
    test_store_open(&s, 8u << 20);
    test_append(&s, "other", "1");
    struct follower f = follow_stream(&s, "a");
    catch_up(&f);
    test_append(&s, "other", test_data(1000));
    assert_false(was_woken(&f));
    test_append(&s, "other", test_data(300000));
    assert_true(was_woken(&f));
    stop(&f);
    test_store_close(&s);
}

static void a_range_with_an_end_wakes_for_every_commit(void **state) {
    (void)state;
    struct test_store s;
    struct esdb_query q;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "other", "1");
    for (int by_time = 0; by_time < 2; by_time++) {
        esdb_query_init(&q);
        q.flags = ESDB_ALL;
        *(by_time ? &q.until_us : &q.to_position) = UINT64_MAX / 4;
        struct follower f = follow(&s, &q);
        catch_up(&f);
        assert_false(is_on_channel(&f));
        stop(&f);
    }
    test_store_close(&s);
}

static void damaged_words_lose_no_wake_up(void **state) {
    (void)state;
    struct test_store s;
    test_seed();
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "other", "1");
    struct follower f = follow_stream(&s, "a-*");
    for (int i = 0; i < 100; i++) {
        unsigned char *page = (unsigned char *)s.db->head;
        for (uint32_t n = 0; n < 200; n++)
            page[FMT_CHANNELS_OFFSET + test_below(i % 2 ? 32 : sizeof(struct fmt_channels))] = (uint8_t)test_random();
        catch_up(&f);
        test_append(&s, "a-1", "1");
        assert_true(was_woken(&f));
        assert_int_equal(catch_up(&f), 1);
    }
    stop(&f);
    test_store_close(&s);
}

static void unknown_system_events_wake_everybody(void **state) {
    (void)state;
    assert_false(fmt_event_wakes_all(test_text("a"), test_text("$sub-sought")));
    assert_false(fmt_event_wakes_all(test_text(FMT_SUB_PREFIX "a"), test_text("$sub-renewed")));
    assert_false(fmt_event_wakes_all(test_text(FMT_DS_PRODUCER_PREFIX "a"), test_text("A")));
    assert_true(fmt_event_wakes_all(test_text(FMT_ERASURE_PREFIX "1"), test_text("A")));
    assert_true(fmt_event_wakes_all(test_text(FMT_SUB_PREFIX "a"), test_text("$sub-claimed")));
    assert_true(fmt_event_wakes_all(test_text(FMT_SUB_PREFIX "a"), test_text("$of-a-later-version")));
    assert_true(fmt_event_wakes_all(test_text(FMT_SYSTEM_PREFIX "later:a"), test_text("A")));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_follower_is_woken_for_each_of_its_events),
        cmocka_unit_test(a_commit_just_before_the_follower_listens_wakes_it),
        cmocka_unit_test(a_commit_that_is_too_large_to_read_wakes_everybody),
        cmocka_unit_test(a_range_with_an_end_wakes_for_every_commit),
        cmocka_unit_test(damaged_words_lose_no_wake_up),
        cmocka_unit_test(unknown_system_events_wake_everybody),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
