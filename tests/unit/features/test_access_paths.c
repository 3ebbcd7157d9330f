/* Forces each way of reading named streams on the same queries, which must give the same events and reports in the same
 * order. */
#include "tests/unit/store_fixture.h"

#include "libcore/esdb/compaction.h"
#include "libcore/query/cursor.h"

#define EVENTS 6000u
#define QUERIES 40u
#define STREAMS 5u

enum path { ONE_BY_ONE, BY_COST, BY_KEY, ONE_THREAD, THREADS, KEY_AND_THREADS, PATHS };

static const struct esdb_text streams[STREAMS] = {{"a", 1}, {"b", 1}, {"c", 1}, {"d", 1}, {"other", 5}};
static const struct esdb_text types[] = {{"Rare", 4}, {"Odd", 3}};
static const struct esdb_where hot = {{"correlation_id", 14}, {"hot", 3}};

/* How often each thing has happened, so that a test cannot pass without it. */
static struct {
    uint64_t by_key, by_threads, corrupt, incomplete;
} met;

/* ---- the store ---- */

/* Every 97th event has all the keys that queries ask for. */
static bool has_all_keys(unsigned n) {
    return n % 97 == 0;
}

static void fill(struct test_store *s, uint64_t segment_size) {
    struct esdb_error err = {0};
    struct esdb_receipt receipt;
    test_store_open(s, segment_size);
    for (unsigned n = 0, stream = 0; n < EVENTS; n++) {
        char id[16], data[2100];
        if (test_below(n / 1000 % 2 ? 60 : 2) == 0) /* short turns and long ones */
            stream = test_below(STREAMS);
        snprintf(id, sizeof id, "e%u", n);
        snprintf(data, sizeof data, "{\"mark\":\"<%u>\",\"n\":%u,\"pad\":\"%0*d\"}", n, test_below(20),
                 (int)test_below(test_below(20) ? 100 : 2000), 0);
        const char *type = has_all_keys(n) || test_below(30) == 0 ? "Rare" : test_below(5) ? "Usual" : "Odd";
        struct esdb_new_event e = test_event(streams[stream].at, type, data);
        e.event_id = test_text(id);
        e.metadata = test_text(has_all_keys(n) || test_below(50) == 0 ? "{\"correlation_id\":\"hot\"}" : NULL);
        assert_done(esdb_batch_add(s->batch, &e, &err), &err);
        if (test_below(40) == 0 || n + 1 == EVENTS) {
            assert_done(esdb_append(s->db, s->batch, 0, &receipt, &err), &err);
            esdb_batch_clear(s->batch);
        }
    }
}

static void compact(struct test_store *s, bool compresses) {
    struct esdb_error err = {0};
    struct esdb_compaction done;
    assert_done(compresses ? esdb_compress(s->db, &done, &err) : esdb_compact(s->db, &done, &err), &err);
}

static void truncate_stream(struct test_store *s, struct esdb_text stream, unsigned percent) {
    struct esdb_error err = {0};
    struct esdb_stream_info info;
    struct esdb_receipt receipt;
    assert_done(esdb_stream_info(s->db, stream, &info, &err), &err);
    assert_done(esdb_stream_truncate(s->db, stream, info.last_version * percent / 100, &receipt, &err), &err);
}

static void erase_some(struct test_store *s) {
    for (unsigned n = test_below(300); n < EVENTS; n += 1 + test_below(300)) {
        struct esdb_error err = {0};
        uint64_t count;
        char id[16];
        snprintf(id, sizeof id, "e%u", n);
        assert_done(esdb_event_erase(s->db, test_text(id), test_text("test"), &count, &err), &err);
    }
}

/* Changes a byte in the data of the event. The text that finds it is long, because a short one can occur in a random salt. */
static void damage(struct test_store *s, unsigned n) {
    uint64_t names[64];
    char mark[32], file[TEST_PATH];
    snprintf(mark, sizeof mark, "mark\":\"<%u>", n);
    for (size_t i = test_segments(s, names, 64), len; i-- > 0;) {
        test_segment_file(file, s, names[i], "log");
        unsigned char *bytes = test_file_read(file, &len);
        const unsigned char *at = memmem(bytes, len, mark, strlen(mark));
        if (at)
            test_file_patch(file, (uint64_t)(at - bytes), "!", 1);
        free(bytes);
    }
}

/* ---- reading ---- */

static struct esdb_query random_query(void) {
    struct esdb_query q;
    esdb_query_init(&q);
    size_t first = test_below(STREAMS - 1);
    q.streams = &streams[first];
    q.stream_count = 1 + test_below((uint32_t)(STREAMS - 1 - first));
    q.flags = test_below(2) ? ESDB_REVERSE : 0;
    q.types = types;
    q.type_count = test_below(3);
    q.where = &hot;
    q.where_count = test_below(4) == 0;
    q.match = test_text(test_below(3) == 0 ? "{\"data\":{\"n\":7}}" : NULL);
    if (test_below(3) == 0)
        q.from_position = test_below(EVENTS / 2);
    if (test_below(3) == 0)
        q.to_position = EVENTS / 2 + test_below(EVENTS / 2);
    if (test_below(5) == 0)
        q.from_version = test_below(500);
    if (test_below(5) == 0)
        q.to_version = 500 + test_below(500);
    if (test_below(5) == 0)
        q.limit = 1 + test_below(100);
    if (test_below(6) == 0)
        q.as_of = EVENTS - 1 - test_below(1000);
    else if (test_below(4) == 0 && !(q.flags & ESDB_REVERSE))
        q.flags |= ESDB_WITH_ERASURES;
    return q;
}

/* Each reader has a handle of its own, because a handle remembers damage and keeps replaced files open. */
struct reader {
    esdb *db;
    esdb_cursor *cursor;
};

static struct reader open_reader(const struct test_store *s, const struct esdb_query *q, enum path path) {
    struct esdb_error err = {0};
    struct reader r = {.db = test_open(s->path, ESDB_READ)};
    assert_done(esdb_cursor_open(r.db, q, &r.cursor, &err), &err);
    assert_int_equal(r.cursor->state, MERGE);
    struct es_merge_paths *p = &r.cursor->merge.paths;
    struct es_sieve sieve = {.filter = r.cursor->filter};
    if (path != BY_COST)
        p->few = path == ONE_BY_ONE ? UINT64_MAX : 0;
    if (path == BY_KEY)
        p->key_cost = 0;
    if (path == ONE_THREAD || path == THREADS)
        p->hash_count = 0;
    if (path >= ONE_THREAD) /* as if there were many streams, so that excerpts are short */
        p->ahead = es_stream_ahead_new(&sieve, path == ONE_THREAD ? 1 : 4, test_below(2) ? 128 : q->stream_count, 1);
    return r;
}

static void close_reader(struct reader r) {
    met.by_key += r.cursor->merge.paths.by_key;
    met.by_threads += r.cursor->merge.paths.by_threads;
    esdb_cursor_close(r.cursor);
    esdb_close(r.db);
}

/* Takes one step on all paths. Returns whether there is another one. */
static bool step_all(const struct reader r[PATHS]) {
    struct esdb_error expected_err = {0};
    struct esdb_event expected;
    int rc = esdb_cursor_next(r[ONE_BY_ONE].cursor, &expected, &expected_err);
    for (size_t i = ONE_BY_ONE + 1; i < PATHS; i++) {
        struct esdb_error err = {0};
        struct esdb_event e;
        assert_code(esdb_cursor_next(r[i].cursor, &e, &err), rc, &err);
        assert_string_equal(err.text, expected_err.text);
        if (rc != 0)
            continue;
        assert_int_equal(e.position, expected.position);
        assert_int_equal(e.version, expected.version);
        assert_true(fmt_text_equal(e.data, expected.data));
        assert_int_equal(esdb_cursor_position(r[i].cursor), esdb_cursor_position(r[ONE_BY_ONE].cursor));
    }
    met.corrupt += rc == ESDB_ECORRUPT;
    met.incomplete += rc == ESDB_EINCOMPLETE;
    assert_true(rc >= 0 || rc == ESDB_ECORRUPT || rc == ESDB_EINCOMPLETE);
    return rc == 0 || rc == ESDB_ECORRUPT;
}

/* meanwhile: happens after the first event; may be NULL. */
static void compare_paths(struct test_store *s, const struct esdb_query *q,
                          void (*meanwhile)(struct test_store *s, const struct esdb_query *q)) {
    struct reader r[PATHS];
    for (size_t i = 0; i < PATHS; i++)
        r[i] = open_reader(s, q, (enum path)i);
    bool goes_on = step_all(r);
    if (meanwhile)
        meanwhile(s, q);
    while (goes_on)
        goes_on = step_all(r);
    for (size_t i = 0; i < PATHS; i++)
        close_reader(r[i]);
}

static void compare_queries(struct test_store *s) {
    memset(&met, 0, sizeof met);
    for (unsigned i = 0; i < QUERIES; i++) {
        struct esdb_query q = random_query();
        compare_paths(s, &q, NULL);
    }
    assert_true(met.by_key > 0 && met.by_threads > 0);
}

/* ---- tests ---- */

static void paths_agree_across_erasures_and_retention(void **state) {
    struct test_store s;
    (void)state;
    fill(&s, 4 * TEST_SMALL_SEGMENT);
    compare_queries(&s);
    erase_some(&s);
    truncate_stream(&s, streams[1], 30);
    compare_queries(&s);
    compact(&s, false);
    compare_queries(&s);
    compact(&s, true);
    compare_queries(&s);
    test_store_close(&s);
}

static void overtake(struct test_store *s, const struct esdb_query *q) {
    truncate_stream(s, q->streams[0], 70);
    compact(s, false);
}

static void paths_agree_when_retention_overtakes_them(void **state) {
    struct test_store s;
    (void)state;
    fill(&s, TEST_SMALL_SEGMENT); /* so many that a reader does not open them all at first */
    memset(&met, 0, sizeof met);
    for (size_t i = 0; i < 4; i++) {
        struct esdb_query q;
        esdb_query_init(&q);
        q.streams = &streams[i];
        q.stream_count = 1;
        q.types = types;
        q.type_count = 1 + i / 2;
        q.flags = i % 2 ? ESDB_REVERSE : 0;
        compare_paths(&s, &q, overtake);
    }
    assert_true(met.incomplete > 0);
    test_store_close(&s);
}

static int damage_other_stream(struct test_store *s) {
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *c;
    unsigned positions[8];
    int count = 0;
    esdb_query_init(&q);
    q.streams = &streams[STREAMS - 1];
    q.stream_count = 1;
    q.to_position = EVENTS / 2; /* in sealed segments */
    assert_int_equal(esdb_cursor_open(s->db, &q, &c, NULL), 0);
    while (count < 8 && esdb_cursor_next(c, &e, NULL) == 0)
        if (e.version % 30 == 0)
            positions[count++] = (unsigned)e.position;
    esdb_cursor_close(c);
    for (int i = 0; i < count; i++)
        damage(s, positions[i]);
    return count;
}

/* An index of keys spares a reader the events that cannot match, and so their damage too. These events all may match. */
static void paths_agree_on_damage(void **state) {
    struct test_store s;
    (void)state;
    fill(&s, 4 * TEST_SMALL_SEGMENT);
    assert_true(damage_other_stream(&s) > 0);
    compare_queries(&s);
    assert_int_equal(met.corrupt, 0);
    for (unsigned n = 0; n < EVENTS; n++)
        if (has_all_keys(n) && test_below(3) == 0)
            damage(&s, n);
    compare_queries(&s);
    assert_true(met.corrupt > 0);
    test_store_close(&s);
}

static void a_rare_key_spares_the_rest_of_a_stream(void **state) {
    struct test_store s;
    struct esdb_query q;
    struct esdb_event e;
    struct esdb_explain x;
    (void)state;
    fill(&s, 4 * TEST_SMALL_SEGMENT);
    esdb_query_init(&q);
    q.streams = streams;
    q.stream_count = STREAMS;
    q.where = &(struct esdb_where){hot.key, FMT_TEXT("absent")};
    q.where_count = 1;
    struct reader r = open_reader(&s, &q, BY_COST);
    assert_int_equal(esdb_cursor_next(r.cursor, &e, NULL), ESDB_END);
    esdb_cursor_explain(r.cursor, &x);
    assert_string_equal(x.path, "keys");
    assert_string_equal(x.key, "correlation_id");
    assert_true(x.events_read < EVENTS / 4);
    close_reader(r);
    test_store_close(&s);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(paths_agree_across_erasures_and_retention),
        cmocka_unit_test(paths_agree_when_retention_overtakes_them),
        cmocka_unit_test(paths_agree_on_damage),
        cmocka_unit_test(a_rare_key_spares_the_rest_of_a_stream),
    };
    test_seed();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
