/* A handle stays open while a sealed segment goes missing and comes back, as when a node heals it. Each answer must be right, or
 * report the damage. */
#include "tests/unit/store_fixture.h"

#include "libcore/index/sealed_index.h"
#include "libcore/index/segment_view.h"

enum { SEGMENTS = 5 };

struct world {
    struct test_store store;
    uint64_t names[SEGMENTS + 1];
    char file[TEST_PATH], elsewhere[TEST_PATH];
    bool truncates;
};

static int append_rare(struct world *w, const char *stream, const char *id, unsigned flags, struct esdb_receipt *out) {
    esdb_batch_clear(w->store.batch);
    test_add(w->store.batch, stream, "Rare", id, NULL);
    return esdb_append(w->store.db, w->store.batch, flags, out, NULL);
}

/* The segment `lost` gets the last event of "rare", and perhaps the truncation of "cut". */
static void fill(struct world *w, size_t lost) {
    struct esdb_receipt receipt;
    uint64_t names[SEGMENTS + 1];
    test_store_open(&w->store, TEST_SMALL_SEGMENT);
    assert_int_equal(append_rare(w, "rare", "first", 0, &receipt), 0);
    test_append(&w->store, "cut", NULL);
    for (size_t i = 0; i < SEGMENTS; i++) {
        if (i == lost)
            assert_int_equal(append_rare(w, "rare", "second", 0, &receipt), 0);
        if (i == lost && w->truncates)
            assert_int_equal(esdb_stream_truncate(w->store.db, test_text("cut"), 1, &receipt, NULL), 0);
        while (test_segments(&w->store, names, SEGMENTS + 1) == i + 1)
            test_append(&w->store, "filler", test_data(8000));
    }
    test_append(&w->store, "recent", NULL);
    test_segments(&w->store, w->names, SEGMENTS + 1);
    test_segment_file(w->file, &w->store, w->names[lost], "log");
    test_path(w->elsewhere, &w->store, "elsewhere");
    test_store_reopen(&w->store);
}

static void list_segments(struct world *w) {
    struct es_directory *d;
    assert_int_equal(es_directory_get(w->store.db, w->names[SEGMENTS], &d, NULL), 0);
}

/* The handle has seen the segments before and after the lost one while the log was whole. */
static void lose_after_use(struct world *w, size_t lost) {
    struct es_view view;
    fill(w, lost);
    for (size_t i = 0; i < SEGMENTS; i++)
        assert_int_equal(es_view_open(w->store.db, w->names[i], UINT64_MAX, &view, NULL), 0);
    es_segment_drop(w->store.db, w->names[lost]);
    assert_int_equal(rename(w->file, w->elsewhere), 0);
}

/* The handle has listed the segments while one was missing, and has opened none before it was back. */
static void lose_during_listing(struct world *w, size_t lost) {
    fill(w, lost);
    assert_int_equal(rename(w->file, w->elsewhere), 0);
    list_segments(w);
    assert_int_equal(rename(w->elsewhere, w->file), 0);
}

/* The handle's stream directory has the segment, which it has yet to open. */
static void lose_after_listing(struct world *w, size_t lost) {
    struct es_view view;
    fill(w, lost);
    list_segments(w);
    if (lost > 0)
        assert_int_equal(es_view_open(w->store.db, w->names[lost - 1], UINT64_MAX, &view, NULL), 0);
    assert_int_equal(rename(w->file, w->elsewhere), 0);
}

static void check_count(struct world *w, const struct esdb_query *q, size_t expected) {
    int rc;
    const size_t count = test_count(w->store.db, q, &rc);
    if (rc == ESDB_ECORRUPT)
        return;
    assert_int_equal(rc, ESDB_END);
    assert_int_equal(count, expected);
}

static void check_stream(struct world *w, const char *name, size_t expected) {
    struct esdb_query q;
    const struct esdb_text stream = test_text(name);
    esdb_query_init(&q);
    q.streams = &stream;
    q.stream_count = 1;
    check_count(w, &q, expected);
}

static void read_stream(struct world *w) {
    check_stream(w, "rare", 2);
}

static void read_truncated_stream(struct world *w) {
    check_stream(w, "cut", w->truncates ? 0 : 1);
}

static void read_by_id(struct world *w) {
    struct esdb_query q;
    const struct esdb_text id = test_text("second");
    esdb_query_init(&q);
    q.flags = ESDB_ALL;
    q.ids = &id;
    q.id_count = 1;
    check_count(w, &q, 1);
}

static void look_up_id(struct world *w) {
    esdb_lookup *l;
    struct esdb_chain chain;
    assert_int_equal(esdb_lookup_open(w->store.db, 0, &l, NULL), 0);
    const int rc = esdb_chain(l, test_text("second"), 10, &chain, NULL);
    assert_true(rc == 0 || !esdb_lookup_is_whole(l, NULL));
    if (rc == 0)
        esdb_chain_release(&chain);
    esdb_lookup_close(l);
}

static void append_next(struct world *w) {
    struct esdb_receipt receipt;
    const int rc = append_rare(w, "rare", "third", 0, &receipt);
    if (rc == ESDB_ECORRUPT)
        return;
    assert_int_equal(rc, 0);
    assert_int_equal(receipt.streams[0].last_version, 2);
}

/* To a stream of the active segment, whose version needs no sealed one. */
static void append_again(struct world *w) {
    struct esdb_receipt receipt;
    const int rc = append_rare(w, "recent", "second", ESDB_IDEMPOTENT_ANYWHERE, &receipt);
    if (rc == ESDB_ECORRUPT)
        return;
    assert_int_equal(rc, 0);
    assert_true(receipt.existed);
}

/* Without any truncation, nothing searches for tombstones, which would come upon the loss too. */
static void ask_after_each_loss(void (*ask)(struct world *)) {
    void (*const losses[])(struct world *, size_t) = {lose_after_use, lose_during_listing, lose_after_listing};
    const size_t places[] = {0, 2, SEGMENTS - 1};
    for (size_t i = 0; i < sizeof losses / sizeof *losses; i++)
        for (size_t k = 0; k < sizeof places / sizeof *places; k++)
            for (int truncates = 0; truncates <= 1; truncates++) {
                struct world w = {.truncates = truncates};
                losses[i](&w, places[k]);
                ask(&w);
                test_store_close(&w.store);
            }
}

static void an_append_gets_no_version_twice(void **state) {
    (void)state;
    ask_after_each_loss(append_next);
}

static void a_retry_stores_no_event_twice(void **state) {
    (void)state;
    ask_after_each_loss(append_again);
}

static void a_stream_lacks_no_event(void **state) {
    (void)state;
    ask_after_each_loss(read_stream);
}

static void a_truncation_is_not_overlooked(void **state) {
    (void)state;
    ask_after_each_loss(read_truncated_stream);
}

static void a_read_by_id_lacks_no_event(void **state) {
    (void)state;
    ask_after_each_loss(read_by_id);
}

static void a_lookup_lacks_no_event(void **state) {
    (void)state;
    ask_after_each_loss(look_up_id);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_append_gets_no_version_twice), cmocka_unit_test(a_retry_stores_no_event_twice),
        cmocka_unit_test(a_stream_lacks_no_event),         cmocka_unit_test(a_truncation_is_not_overlooked),
        cmocka_unit_test(a_read_by_id_lacks_no_event),     cmocka_unit_test(a_lookup_lacks_no_event),
    };
    test_seed();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
