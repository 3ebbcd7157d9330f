/* Erasing and compacting through the library reach archives, or say what is left. Reading merges them with the log. */
#include "tests/unit/store_fixture.h"

#include "libcore/files/handle.h"
#include "libcore/retention/heal_segment.h"
#include "libcore/retention/needs.h"

static const struct esdb_text stream = {"a", 1}, none = {NULL, 0};

struct scene {
    struct test_store s;
    char away[TEST_PATH];
    struct esdb_error err;
};

static esdb_archive *open_location(struct scene *x, const char *where, unsigned flags) {
    esdb_archive *a;
    assert_done(esdb_archive_open(x->s.db, where, flags, &a, &x->err), &x->err);
    return a;
}

static void archive_before(struct scene *x, const char *where, uint64_t version) {
    struct esdb_retention r;
    esdb_plan *p;
    esdb_archive *a = open_location(x, where, ESDB_APPEND);
    esdb_retention_init(&r);
    r.before_version = version;
    r.without_snapshot = true;
    assert_done(esdb_plan_make(x->s.db, &r, &p, &x->err), &x->err);
    esdb_plan_set_archive(p, a);
    assert_done(esdb_plan_apply(x->s.db, p, &x->err), &x->err);
    esdb_plan_close(p);
    esdb_archive_close(a);
}

/* The stream has the events e0 to e3. */
static void begin(struct scene *x) {
    static const char *const ids[] = {"e0", "e1", "e2", "e3"};
    struct esdb_receipt receipt;
    *x = (struct scene){0};
    test_store_open(&x->s, TEST_SMALL_SEGMENT);
    test_path(x->away, &x->s, "away");
    for (size_t i = 0; i < 4; i++)
        test_add(x->s.batch, "a", "A", ids[i], i == 1 ? "\"text\"" : "1");
    assert_done(esdb_append(x->s.db, x->s.batch, 0, &receipt, &x->err), &x->err);
}

static bool has_archive(struct scene *x, const char *where, const char *key) {
    esdb_archive *a = open_location(x, where, ESDB_READ);
    int rc = esdb_archive_exists(a, key, NULL);
    esdb_archive_close(a);
    return rc == 0;
}

static int compact(struct scene *x) {
    struct esdb_compaction done;
    x->err = (struct esdb_error){0};
    return esdb_compact(x->s.db, &done, &x->err);
}

static void erasing_reaches_the_own_archives(void **state) {
    struct scene x;
    uint64_t count;
    (void)state;
    begin(&x);
    archive_before(&x, NULL, 3);
    assert_done(esdb_event_erase(x.s.db, test_text("e0"), none, &count, &x.err), &x.err);
    assert_int_equal(count, 1);
    assert_false(has_archive(&x, NULL, "a/0-2.archive"));
    assert_done(compact(&x), &x.err);

    esdb_archive *held = open_location(&x, NULL, ESDB_APPEND); /* the caller's lock is no obstacle */
    assert_done(esdb_event_erase(x.s.db, test_text("e1"), none, &count, &x.err), &x.err);
    assert_done(compact(&x), &x.err);
    esdb_archive_close(held);
    assert_true(has_archive(&x, NULL, "a/2-2.archive"));

    assert_done(esdb_stream_delete(x.s.db, stream, ESDB_ANY, true, NULL, &x.err), &x.err);
    assert_done(compact(&x), &x.err);
    assert_false(has_archive(&x, NULL, "a/2-2.archive"));
    test_store_close(&x.s);
}

static void another_location_is_reported_until_it_is_examined(void **state) {
    struct scene x;
    (void)state;
    begin(&x);
    archive_before(&x, x.away, 3);
    assert_code(esdb_event_erase(x.s.db, test_text("e0"), none, NULL, &x.err), ESDB_EINCOMPLETE, &x.err);
    assert_non_null(strstr(x.err.text, "/away"));
    assert_code(compact(&x), ESDB_EINCOMPLETE, &x.err);
    assert_code(compact(&x), ESDB_EINCOMPLETE, &x.err);

    esdb_archive *a = open_location(&x, x.away, ESDB_APPEND);
    assert_done(compact(&x), &x.err);
    esdb_archive_close(a);
    assert_false(has_archive(&x, x.away, "a/0-2.archive"));
    assert_done(compact(&x), &x.err);
    test_store_close(&x.s);
}

static void assert_next(struct scene *x, esdb_archive_cursor *c, uint64_t version) {
    struct esdb_event e;
    assert_done(esdb_archive_cursor_next(c, &e, &x->err), &x->err);
    assert_int_equal(e.version, version);
}

static void a_merge_reports_what_it_cannot_show(void **state) {
    struct scene x;
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *stored;
    esdb_archive_cursor *c;
    (void)state;
    begin(&x);
    archive_before(&x, NULL, 2);
    archive_before(&x, x.away, 3);
    esdb_query_init(&q);
    q.flags = ESDB_ALL;
    q.select = test_text("(.data + 1) > 0");
    esdb_archive *a = open_location(&x, NULL, ESDB_READ);
    assert_done(esdb_cursor_resume(x.s.db, &q, NULL, 0, &stored, &x.err), &x.err);
    assert_done(esdb_archive_cursor_merge(a, &q, stored, &c, &x.err), &x.err);
    assert_next(&x, c, 0);
    assert_int_equal(esdb_archive_cursor_next(c, &e, NULL), ESDB_ESELECT);
    assert_next(&x, c, 3);
    assert_int_equal(esdb_archive_cursor_next(c, &e, NULL), ESDB_EINCOMPLETE);
    assert_int_equal(esdb_archive_cursor_next(c, &e, NULL), ESDB_END);
    esdb_archive_cursor_close(c);
    esdb_cursor_close(stored);
    esdb_archive_close(a);
    test_store_close(&x.s);
}

static void an_open_cursor_omits_what_is_erased_meanwhile(void **state) {
    struct scene x;
    struct esdb_query q;
    esdb_archive_cursor *c;
    (void)state;
    begin(&x);
    archive_before(&x, NULL, 3);
    esdb_query_init(&q);
    q.flags = ESDB_ALL;
    esdb_archive *a = open_location(&x, NULL, ESDB_READ);
    assert_done(esdb_archive_cursor_open(a, &q, &c, &x.err), &x.err);
    assert_next(&x, c, 0);
    assert_done(esdb_event_erase(x.s.db, test_text("e1"), none, NULL, &x.err), &x.err);
    assert_next(&x, c, 2);
    esdb_archive_cursor_close(c);
    esdb_archive_close(a);
    test_store_close(&x.s);
}

static int ignore_finding(void *context, const struct esdb_finding *f) {
    (void)context, (void)f;
    return 0;
}

/* Returns a handle that still has the file open to which it appended, although another writer has closed that segment. Two of the
 * segment's events are truncated. */
static esdb *open_overtaken_writer(struct test_store *s, uint64_t names[2]) {
    struct esdb_error err = {0};
    struct esdb_receipt receipt;
    test_store_open(s, TEST_SMALL_SEGMENT);
    for (int i = 0; i < 3; i++)
        test_append(s, "old", "1");
    assert_done(esdb_stream_truncate(s->db, test_text("old"), 2, &receipt, &err), &err);
    esdb *overtaken = s->db;
    s->db = test_open(s->path, ESDB_APPEND);
    while (test_segments(s, names, 2) < 2)
        test_append(s, "new", test_data(2000));
    overtaken->replaced.quiet_until_ms = UINT64_MAX; /* as if it had just looked for replaced files */
    return overtaken;
}

static void assert_indexes_match(struct test_store *s) {
    struct esdb_error err = {0};
    struct esdb_verify_result found;
    test_store_reopen(s);
    assert_done(esdb_verify(s->db, &(struct esdb_verify_options){.finding = ignore_finding}, &found, &err), &err);
    assert_int_equal(found.derived, 0);
}

static void compaction_renews_the_index_of_a_segment_that_another_writer_closed(void **state) {
    struct test_store s;
    struct esdb_error err = {0};
    struct esdb_compaction done;
    uint64_t names[2];
    (void)state;
    esdb *db = open_overtaken_writer(&s, names);
    assert_done(esdb_compact(db, &done, &err), &err);
    assert_int_equal(done.events, 2);
    esdb_close(db);
    assert_indexes_match(&s);
    test_store_close(&s);
}

static void healing_renews_the_index_of_a_segment_that_another_writer_closed(void **state) {
    struct test_store s;
    struct esdb_error err = {0};
    struct esdb_compaction done;
    char marker[TEST_PATH];
    uint64_t names[2];
    (void)state;
    esdb *db = open_overtaken_writer(&s, names);
    test_segment_file(marker, &s, names[0], "healed");
    test_file_write(marker, "1", 1); /* a marker that is not empty asks for a compaction of its segment */
    assert_done(es_heal_finish(db, &err), &err);
    esdb_close(db);
    assert_indexes_match(&s);
    assert_done(esdb_compact(s.db, &done, &err), &err);
    assert_int_equal(done.events, 0);
    test_store_close(&s);
}

static void run_projection(struct scene *x, const char *name) {
    struct esdb_query q;
    esdb_fold *f;
    esdb_query_init(&q);
    q.streams = &stream;
    q.stream_count = 1;
    const struct esdb_fold_options options = {.kind = ESDB_FOLD_TAGGED, .flags = ESDB_FOLD_SKIP_INVALID};
    assert_done(esdb_fold_open(&options, &f, &x->err), &x->err);
    assert_done(esdb_fold_continue(f, x->s.db, test_text(name), &q, false, 0, &x->err), &x->err);
    esdb_fold_close(f);
}

static void add_kind(void *kinds, const struct es_need *need) {
    *(unsigned *)kinds |= need->kind;
}

static unsigned needs_of_archive(struct scene *x, uint64_t from, uint64_t before) {
    const struct es_loss loss = {ES_LOSS_EXPIRY, stream, from, before, 0};
    struct es_needs needs = {.db = x->s.db};
    unsigned kinds = 0;
    assert_done(es_needs_find(&needs, &loss, ES_NEEDS_OF_STATES, add_kind, &kinds, &x->err), &x->err);
    es_needs_release(&needs);
    return kinds;
}

static void only_states_that_cannot_go_on_from_the_log_need_archives(void **state) {
    const struct esdb_new_snapshot snapshot = {.version = 1, .state = {"1", 1}, .json = true};
    struct scene x;
    (void)state;
    begin(&x);
    run_projection(&x, "p");
    assert_done(esdb_snapshot_save(x.s.db, stream, &snapshot, NULL, &x.err), &x.err);
    archive_before(&x, NULL, 2);
    assert_done(compact(&x), &x.err);
    assert_int_equal(needs_of_archive(&x, 0, 2), 0);
    archive_before(&x, NULL, 3);
    assert_int_equal(needs_of_archive(&x, 2, 3), ES_NEED_SNAPSHOT);
    assert_done(esdb_event_erase(x.s.db, test_text("e3"), none, NULL, &x.err), &x.err);
    assert_done(compact(&x), &x.err);
    assert_int_equal(needs_of_archive(&x, 0, 2), ES_NEED_REBUILD);
    assert_int_equal(needs_of_archive(&x, 2, 3), ES_NEED_SNAPSHOT | ES_NEED_REBUILD);
    test_store_close(&x.s);
}

static void searching_is_only_for_reading_without_a_location(void **state) {
    struct scene x;
    esdb_archive *a;
    (void)state;
    begin(&x);
    archive_before(&x, x.away, 2);
    assert_int_equal(esdb_archive_open(x.s.db, x.away, ESDB_SEARCH_ARCHIVES, &a, NULL), ESDB_EUSAGE);
    assert_int_equal(esdb_archive_open(x.s.db, NULL, ESDB_SEARCH_ARCHIVES | ESDB_APPEND, &a, NULL), ESDB_EUSAGE);
    esdb_archive_close(open_location(&x, NULL, ESDB_SEARCH_ARCHIVES));
    test_store_close(&x.s);
}

static void fail_for_archive(void *context, const char *key, const struct esdb_error *why) {
    (void)context;
    fail_msg("%s: %s", key, why->text);
}

static void erasing_in_one_location_removes_only_the_named_events(void **state) {
    const struct esdb_text ids[] = {test_text("unknown"), test_text("e0")};
    struct scene x;
    struct esdb_archive_info info;
    uint64_t counts[2];
    (void)state;
    begin(&x);
    archive_before(&x, x.away, 3);
    esdb_archive *a = open_location(&x, x.away, ESDB_APPEND);
    assert_done(esdb_archive_erase(a, test_text("e1"), test_text("asked"), counts, fail_for_archive, NULL, &x.err),
                &x.err);
    assert_int_equal(counts[0], 1);
    assert_done(esdb_archive_verify(a, "a/0-2.archive", &info, &x.err), &x.err);
    assert_int_equal(info.count, 2);

    assert_done(esdb_archive_erase_all(a, ids, 2, test_text("other"), none, counts, fail_for_archive, NULL, &x.err),
                &x.err);
    assert_int_equal(counts[1], 0);
    assert_done(esdb_archive_erase_all(a, ids, 2, none, none, counts, fail_for_archive, NULL, &x.err), &x.err);
    assert_int_equal(counts[0], 0);
    assert_int_equal(counts[1], 1);
    assert_done(esdb_archive_verify(a, "a/2-2.archive", &info, &x.err), &x.err);
    assert_int_equal(info.count, 1);
    esdb_archive_close(a);
    assert_false(has_archive(&x, x.away, "a/0-2.archive"));
    test_store_close(&x.s);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(erasing_reaches_the_own_archives),
        cmocka_unit_test(another_location_is_reported_until_it_is_examined),
        cmocka_unit_test(a_merge_reports_what_it_cannot_show),
        cmocka_unit_test(an_open_cursor_omits_what_is_erased_meanwhile),
        cmocka_unit_test(compaction_renews_the_index_of_a_segment_that_another_writer_closed),
        cmocka_unit_test(healing_renews_the_index_of_a_segment_that_another_writer_closed),
        cmocka_unit_test(only_states_that_cannot_go_on_from_the_log_need_archives),
        cmocka_unit_test(searching_is_only_for_reading_without_a_location),
        cmocka_unit_test(erasing_in_one_location_removes_only_the_named_events),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
