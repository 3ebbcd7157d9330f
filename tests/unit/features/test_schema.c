/* Schemas in the library: reading through an upcaster, and checking batches. */
#include "tests/unit/store_fixture.h"

static const struct esdb_text steps[] = {{"if .data == 13 then error(\"no\") else .data += 1000 end", 54},
                                         {".data *= 2", 10}};
static const struct esdb_text old_name = {"Old", 3};

struct reading {
    esdb_upcaster *u;
    esdb_cursor *c;
};

/* Type T, formerly Old; returns the position of the last record. */
static uint64_t register_version(struct test_store *s, uint32_t version) {
    struct esdb_schema def = {.event_type = test_text("T"),
                              .version = version,
                              .steps = steps,
                              .former_types = &old_name,
                              .former_type_count = 1,
                              .check = test_text(".data < 2000")};
    struct esdb_error err = {0};
    uint64_t end;
    bool changed;
    assert_done(esdb_schema_register(s->db, &def, false, &changed, &err), &err);
    assert_done(esdb_end_position(s->db, &end, &err), &err);
    return end - 1;
}

static void add(struct test_store *s, const char *type, unsigned version, unsigned n) {
    char data[16], metadata[40];
    snprintf(data, sizeof data, "%u", n);
    snprintf(metadata, sizeof metadata, "{\"schema_version\":%u}", version);
    struct esdb_new_event e = test_event("s", type, data);
    e.metadata = test_text(version > 1 ? metadata : NULL);
    assert_int_equal(esdb_batch_add(s->batch, &e, NULL), 0);
}

static void append(struct test_store *s) {
    struct esdb_receipt r;
    assert_int_equal(esdb_append(s->db, s->batch, 0, &r, NULL), 0);
    esdb_batch_clear(s->batch);
}

static struct esdb_query everything(void) {
    struct esdb_query q;
    esdb_query_init(&q);
    q.flags = ESDB_ALL;
    return q;
}

static struct reading begin(esdb *db, const struct esdb_query *q) {
    struct esdb_error err = {0};
    struct esdb_query stored;
    struct reading r;
    assert_done(esdb_upcaster_open(db, q, &stored, &r.u, &err), &err);
    assert_done(esdb_cursor_open(db, &stored, &r.c, &err), &err);
    return r;
}

static void expect(struct reading r, const char *type, unsigned n) {
    struct esdb_error err = {0};
    struct esdb_event e;
    char found[64], wanted[64];
    assert_done(esdb_upcaster_read(r.u, r.c, &e, &err), &err);
    snprintf(found, sizeof found, "%.*s %.*s", (int)e.event_type.len, e.event_type.at, (int)e.data.len, e.data.at);
    snprintf(wanted, sizeof wanted, "%s %u", type, n);
    assert_string_equal(found, wanted);
}

static void expect_code(struct reading r, int code) {
    struct esdb_event e;
    assert_int_equal(esdb_upcaster_read(r.u, r.c, &e, NULL), code);
}

static void finish(struct reading r) {
    expect_code(r, ESDB_END);
    esdb_cursor_close(r.c);
    esdb_upcaster_close(r.u);
}

static void events_keep_their_order_and_the_position_never_runs_ahead(void **state) {
    enum { COUNT = 3000 };
    unsigned char version[COUNT]; /* 0: a type without a schema */
    struct esdb_query q = everything();
    struct test_store s;
    (void)state;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    for (unsigned n = 0; n < COUNT; n++) {
        version[n] = n == 13 ? 1 : (unsigned char)test_below(4);
        add(&s, version[n] == 0 ? "U" : test_below(2) ? "T" : "Old", version[n], n);
        if (n % 100 == 99)
            append(&s);
    }
    register_version(&s, 3);
    struct reading r = begin(s.db, &q);
    for (unsigned n = 0; n < COUNT; n++) {
        if (n == 13)
            expect_code(r, ESDB_EINVALID);
        else
            expect(r, version[n] ? "T" : "U", version[n] == 1 ? (n + 1000) * 2 : version[n] == 2 ? n * 2 : n);
        assert_true(n == COUNT - 1 || esdb_upcaster_position(r.u, r.c) == n + 1);
    }
    finish(r);
    test_store_close(&s);
}

static void a_type_finds_its_former_name_and_filters_see_the_result(void **state) {
    static const char *const selects[] = {".data > 1001", ".data | trunc > 1001"}; /* native, and in jq */
    struct esdb_text type = test_text("T");
    struct test_store s;
    (void)state;
    test_store_open(&s, 0);
    for (unsigned n = 0; n < 6; n++)
        add(&s, n == 3 ? "U" : "Old", 1, n == 3 ? 5000 : n);
    append(&s);
    register_version(&s, 2);
    struct esdb_query q = everything();
    q.types = &type;
    q.type_count = 1;
    q.limit = 2;
    for (size_t i = 0; i < 2; i++) {
        q.select = test_text(selects[i]);
        struct reading r = begin(s.db, &q);
        expect(r, "T", 1002);
        expect(r, "T", 1004);
        finish(r);
    }
    q.flags |= ESDB_INVERT | ESDB_REVERSE;
    struct reading r = begin(s.db, &q);
    expect(r, "U", 5000);
    expect(r, "T", 1001);
    finish(r);
    test_store_close(&s);
}

static void a_follower_gets_new_schemas_and_the_past_keeps_its_own(void **state) {
    struct esdb_query q = everything();
    struct test_store s;
    (void)state;
    test_store_open(&s, 0);
    add(&s, "T", 1, 1);
    append(&s);
    uint64_t then = register_version(&s, 2);
    struct reading r = begin(s.db, &q);
    expect(r, "T", 1001);
    expect_code(r, ESDB_END);
    register_version(&s, 3);
    add(&s, "T", 2, 4);
    append(&s);
    expect(r, "T", 8);
    finish(r);
    q.as_of = then;
    r = begin(s.db, &q);
    expect(r, "T", 1001);
    finish(r);
    test_store_close(&s);
}

static void a_batch_is_checked_where_that_is_enforced_or_asked_for(void **state) {
    struct esdb_error err = {0};
    struct test_store s;
    esdb_schemas *schemas;
    (void)state;
    test_store_open(&s, 0);
    register_version(&s, 2);
    for (unsigned n = 0; n < 2100; n++)
        add(&s, n % 2 ? "U" : "Old", 2, n);
    assert_done(esdb_schemas_open(s.db, UINT64_MAX, &schemas, &err), &err);
    assert_done(esdb_schemas_check_batch(schemas, s.batch, false, &err), &err);
    assert_int_equal(esdb_schemas_check_batch(schemas, s.batch, true, NULL), ESDB_EINVALID);
    assert_done(esdb_schema_enforce(s.db, test_text("T"), true, &err), &err);
    assert_done(esdb_schemas_refresh(schemas, &err), &err);
    assert_code(esdb_schemas_check_batch(schemas, s.batch, false, &err), ESDB_EINVALID, &err);
    assert_int_equal(err.offset, 2000);
    assert_string_equal(err.text, "s: invalid T: the check yields false");
    esdb_schemas_close(schemas);
    test_store_close(&s);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(events_keep_their_order_and_the_position_never_runs_ahead),
        cmocka_unit_test(a_type_finds_its_former_name_and_filters_see_the_result),
        cmocka_unit_test(a_follower_gets_new_schemas_and_the_past_keeps_its_own),
        cmocka_unit_test(a_batch_is_checked_where_that_is_enforced_or_asked_for),
    };
    test_seed();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
