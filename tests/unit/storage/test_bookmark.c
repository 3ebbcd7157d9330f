/* Bookmarks, and what a cursor reports or withholds: by each plan, before it begins and while it reads. */
#include "tests/unit/store_fixture.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define EVENTS 1500 /* of stream a: more segments than a cursor opens at its beginning */

static const struct esdb_text stream = {"a", 1}, type = {"T", 1};

enum plan { BY_STREAM, BY_KEY, BY_SCAN, PLANS };

static struct esdb_query query_of(enum plan plan) {
    struct esdb_query q;
    esdb_query_init(&q);
    q.flags = plan == BY_STREAM ? 0 : ESDB_ALL;
    q.streams = &stream;
    q.stream_count = plan == BY_STREAM;
    q.types = &type;
    q.type_count = plan == BY_KEY;
    return q;
}

/* Events of stream a have their version as their id. */
static void fill(struct test_store *s, unsigned from, unsigned to) {
    for (unsigned version = from; version < to; version++) {
        struct esdb_error err = {0};
        struct esdb_receipt r;
        char id[16];
        snprintf(id, sizeof id, "%u", version);
        test_add(s->batch, "a", "T", id, test_data(400));
        if (version % 7 != 0 && version + 1 < to)
            continue;
        assert_done(esdb_append(s->db, s->batch, 0, &r, &err), &err);
        esdb_batch_clear(s->batch);
    }
}

static void open_filled(struct test_store *s) {
    test_store_open(s, TEST_SMALL_SEGMENT);
    esdb_batch_clear(s->batch);
    fill(s, 0, EVENTS);
}

static void compact(struct test_store *s) {
    struct esdb_error err = {0};
    struct esdb_compaction done;
    assert_done(esdb_compact(s->db, &done, &err), &err);
}

static void scavenge(struct test_store *s, uint64_t before) {
    struct esdb_error err = {0};
    struct esdb_retention r;
    esdb_plan *plan;
    esdb_retention_init(&r);
    r.before_version = before;
    r.without_snapshot = true;
    assert_done(esdb_plan_make(s->db, &r, &plan, &err), &err);
    assert_done(esdb_plan_apply(s->db, plan, &err), &err);
    esdb_plan_close(plan);
    compact(s);
}

static esdb_cursor *resume(esdb *db, const struct esdb_query *q, const struct esdb_bookmark *from, unsigned ignore) {
    struct esdb_error err = {0};
    esdb_cursor *c;
    assert_done(esdb_cursor_resume(db, q, from, ignore, &c, &err), &err);
    return c;
}

static void assert_next(esdb_cursor *c, uint64_t version) {
    struct esdb_error err = {0};
    struct esdb_event e;
    assert_done(esdb_cursor_next(c, &e, &err), &err);
    assert_int_equal(e.version, version);
}

static void assert_report(esdb_cursor *c, int code) {
    struct esdb_error err = {0};
    struct esdb_event e;
    assert_code(esdb_cursor_next(c, &e, &err), code, &err);
}

/* Closes the cursor. The bookmark has been through its text. */
static struct esdb_bookmark put_down(esdb_cursor *c) {
    char text[ESDB_BOOKMARK_SIZE];
    struct esdb_bookmark b;
    esdb_cursor_bookmark(c, &b);
    esdb_cursor_close(c);
    assert_int_equal(esdb_bookmark_parse((struct esdb_text){text, esdb_bookmark_print(&b, text)}, &b, NULL), 0);
    return b;
}

static void the_bookmark_of_a_cursor_is_that_of_its_position(void **state) {
    (void)state;
    struct test_store s;
    open_filled(&s);
    for (enum plan plan = 0; plan < PLANS; plan++) {
        struct esdb_query q = query_of(plan);
        esdb_cursor *c = resume(s.db, &q, NULL, 0);
        for (uint64_t version = 0; version <= EVENTS; version++) {
            struct esdb_bookmark got, made;
            esdb_cursor_bookmark(c, &got);
            assert_int_equal(esdb_bookmark_make(s.db, version, &made, NULL), 0);
            assert_int_equal(got.position, version);
            assert_string_equal(got.history, made.history);
            if (version < EVENTS)
                assert_next(c, version);
        }
        esdb_cursor_close(c);
    }
    test_store_close(&s);
}

static void what_is_no_bookmark_is_refused(void **state) {
    (void)state;
    static const char *const texts[] = {"", "-1", "1~", "~1", "1:", "1:x", "1 ", "1~2~3", "9223372036854775808"};
    struct esdb_bookmark b;
    for (size_t i = 0; i < COUNT(texts); i++)
        assert_int_equal(esdb_bookmark_parse(test_text(texts[i]), &b, NULL), ESDB_EUSAGE);
    assert_int_equal(esdb_bookmark_parse((struct esdb_text){"1\0002", 3}, &b, NULL), ESDB_EUSAGE);
    assert_int_equal(esdb_bookmark_parse(test_text(test_data(500)), &b, NULL), ESDB_EUSAGE);
}

static void another_store_refuses_a_bookmark(void **state) {
    (void)state;
    struct test_store one, other;
    struct esdb_query q = query_of(BY_STREAM);
    esdb_cursor *c;
    open_filled(&one);
    open_filled(&other);
    struct esdb_bookmark b = put_down(resume(one.db, &q, NULL, 0));
    assert_int_equal(esdb_cursor_resume(other.db, &q, &b, 0, &c, NULL), ESDB_EHISTORY);
    test_store_close(&one);
    test_store_close(&other);
}

static void a_gap_is_reported_once_and_never_to_a_new_reader(void **state) {
    (void)state;
    for (enum plan plan = 0; plan < PLANS; plan++) {
        struct test_store s;
        struct esdb_query q = query_of(plan);
        open_filled(&s);
        struct esdb_bookmark unread = put_down(resume(s.db, &q, NULL, 0));
        scavenge(&s, 300);

        struct esdb_bookmark late = put_down(resume(s.db, &q, NULL, 0));
        esdb_cursor *c = resume(s.db, &q, &late, 0);
        assert_next(c, 300);
        esdb_cursor_close(c);

        c = resume(s.db, &q, &unread, ESDB_IGNORE_REMOVALS);
        assert_next(c, 300);
        esdb_cursor_close(c);

        unread = put_down(resume(s.db, &q, &unread, 0)); /* it has not been told yet */
        c = resume(s.db, &q, &unread, 0);
        assert_report(c, ESDB_EINCOMPLETE);
        struct esdb_bookmark told = put_down(c);
        c = resume(s.db, &q, &told, 0);
        assert_next(c, 300);
        esdb_cursor_close(c);
        test_store_close(&s);
    }
}

/* Whatever it can still read, it then reports the gap, and returns all that is left. */
static void a_cursor_that_is_overtaken_says_so_and_continues(void **state) {
    (void)state;
    static const uint64_t cuts[] = {EVENTS - 100, EVENTS};
    for (size_t n = 0; n < PLANS * COUNT(cuts); n++) {
        struct test_store s;
        struct esdb_query q = query_of(n % PLANS);
        struct esdb_event e;
        uint64_t before = cuts[n / PLANS], version = 1;
        open_filled(&s);
        esdb *reader = test_open(s.path, ESDB_READ);
        esdb_cursor *c = resume(reader, &q, NULL, 0);
        assert_next(c, 0);
        scavenge(&s, before);
        int rc;
        while ((rc = esdb_cursor_next(c, &e, NULL)) == 0)
            assert_int_equal(e.version, version++);
        assert_int_equal(rc, ESDB_EINCOMPLETE);
        fill(&s, EVENTS, EVENTS + 1);
        for (version = before; version <= EVENTS; version++)
            assert_next(c, version);
        assert_report(c, ESDB_END);
        esdb_cursor_close(c);
        esdb_close(reader);
        test_store_close(&s);
    }
}

/* Also by the released esdb_cursor_open(), and when events wait for jq or for the upcaster. */
static void what_is_erased_during_a_read_is_withheld(void **state) {
    (void)state;
    for (unsigned n = 0; n < 3 * PLANS; n++) {
        struct test_store s;
        struct esdb_query q = query_of(n % PLANS);
        esdb_cursor *c;
        q.select = test_text(n / PLANS == 1 ? "(.version | trunc) + 1 > 0" : NULL);
        q.flags |= n / PLANS == 2 ? ESDB_UPCAST : 0;
        open_filled(&s);
        esdb *reader = test_open(s.path, ESDB_READ);
        assert_int_equal(esdb_cursor_open(reader, &q, &c, NULL), 0);
        assert_next(c, 0);
        assert_int_equal(esdb_event_erase(s.db, test_text("1"), test_text(""), NULL, NULL), 0);
        assert_next(c, 2);
        assert_int_equal(esdb_stream_delete(s.db, stream, ESDB_ANY, true, NULL, NULL), 0);
        compact(&s); /* now only the hash of its name is left */
        assert_report(c, ESDB_END);
        esdb_cursor_close(c);
        esdb_close(reader);
        test_store_close(&s);
    }
}

static void a_failure_of_select_is_reported_in_its_place(void **state) {
    (void)state;
    static const char *const data[] = {"1", "\"x\"", "3", "{}", "5"};
    struct test_store s;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    for (size_t i = 0; i < COUNT(data); i++)
        test_append(&s, "a", data[i]);
    for (unsigned n = 0; n < 4; n++) {
        struct esdb_query q = query_of(BY_STREAM);
        bool ignores = n & 1;
        q.flags |= n & 2 ? ESDB_UPCAST : 0;
        q.select = test_text(".data + 1 > 0");
        esdb_cursor *c = resume(s.db, &q, NULL, ignores ? ESDB_IGNORE_FAILED_SELECT : 0);
        for (uint64_t position = 0; position < COUNT(data); position++) {
            struct esdb_error err = {0};
            struct esdb_event e;
            if (position % 2 == 0) {
                assert_next(c, position);
            } else if (!ignores) {
                assert_code(esdb_cursor_next(c, &e, &err), ESDB_ESELECT, &err);
                assert_int_equal(err.offset, position);
                assert_int_equal(esdb_cursor_position(c), position + 1);
            }
        }
        assert_report(c, ESDB_END);
        esdb_cursor_close(c);
    }
    test_store_close(&s);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_bookmark_of_a_cursor_is_that_of_its_position),
        cmocka_unit_test(what_is_no_bookmark_is_refused),
        cmocka_unit_test(another_store_refuses_a_bookmark),
        cmocka_unit_test(a_gap_is_reported_once_and_never_to_a_new_reader),
        cmocka_unit_test(a_cursor_that_is_overtaken_says_so_and_continues),
        cmocka_unit_test(what_is_erased_during_a_read_is_withheld),
        cmocka_unit_test(a_failure_of_select_is_reported_in_its_place),
    };
    test_seed();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
