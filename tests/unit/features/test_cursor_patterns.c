/* A pattern gives the same answers through the index of streams as by walking the log. Two cursors with handles of their own read
 * random stores in step, and one of them is denied the index. */
#include "tests/unit/store_fixture.h"

#include <inttypes.h>
#include <unistd.h>

#include "libcore/ops/scanning.h"
#include "libcore/query/cursor.h"

#define SEGMENT_SIZE (1u << 20)
#define SEGMENT_EVENTS 4000u /* roughly */
#define SEGMENTS_MAX 64
#define ORDERS 14
#define NAME_ROOM 32
#define HOUR_US UINT64_C(3600000000)

static struct test_store store;
static struct esdb_error err;
static uint32_t id_count;

/* Events that were found through an index, forwards and backwards. */
static struct found {
    uint64_t active, sealed, compressed;
} found[2];
static uint64_t removal_reports, damage_reports;

static bool one_in(uint32_t n) {
    return test_below(n) == 0;
}

/* ---- stores ---- */

static uint64_t end_position(void) {
    uint64_t end;
    assert_done(esdb_end_position(store.db, &end, &err), &err);
    return end;
}

static void append_batch(void) {
    struct esdb_receipt receipt;
    assert_done(esdb_append(store.db, store.batch, 0, &receipt, &err), &err);
    esdb_batch_clear(store.batch);
}

static void add_log(const char *stream, uint32_t count) {
    while (count-- > 0)
        test_add(store.batch, stream, "Request", NULL, test_data(100 + test_below(100)));
}

static void add_order(void) {
    static const char *const neighbours[] = {"order", "order-", "orders", "order,", "order-*", "order-é"};
    char stream[NAME_ROOM], id[NAME_ROOM];
    snprintf(stream, sizeof stream, "order-%u", test_below(ORDERS));
    snprintf(id, sizeof id, "id-%u", id_count++);
    const char *data = one_in(20) ? test_data(6000) : one_in(2) ? "{\"total\":1}" : "{\"total\":99}";
    test_add(store.batch, one_in(6) ? neighbours[test_below(6)] : stream, "Placed", id, data);
}

/* The store may refuse a change, such as the deletion of a stream that does not exist. */
static void hide_something(void) {
    char name[NAME_ROOM];
    struct esdb_receipt receipt;
    snprintf(name, sizeof name, "order-%u", test_below(ORDERS));
    switch (test_below(5)) {
    case 0:
        esdb_stream_delete(store.db, test_text(name), ESDB_ANY, false, &receipt, NULL);
        break;
    case 1:
        esdb_stream_undelete(store.db, test_text(name), &receipt, NULL);
        break;
    case 2:
        esdb_stream_truncate(store.db, test_text(name), 1 + test_below(4), &receipt, NULL);
        break;
    case 3:
        snprintf(name, sizeof name, "order-closed-%u", id_count++);
        add_log(name, 2);
        append_batch();
        assert_done(esdb_stream_delete(store.db, test_text(name), ESDB_ANY, true, &receipt, &err), &err);
        break;
    default:
        snprintf(name, sizeof name, "id-%u", test_below(id_count + 1));
        esdb_event_erase(store.db, test_text(name), test_text(""), NULL, NULL);
    }
}

/* Orders come in bursts, so that most compressed blocks have none. A long burst makes the index lose to the walk. */
static void grow(uint32_t events) {
    for (const uint64_t end = end_position() + events; end_position() < end;) {
        const bool has_orders = one_in(5);
        add_log("web", test_below(300));
        for (uint32_t n = one_in(25) ? 300 : 1 + test_below(15); n > 0; n--) {
            add_log(one_in(2) ? "web" : "audit", 1 + test_below(2));
            if (has_orders)
                add_order();
        }
        add_log("audit", test_below(2) * 100);
        append_batch();
        if (has_orders)
            hide_something();
    }
}

static void scavenge(const char *pattern, uint64_t keep, bool compresses) {
    const struct esdb_text streams = test_text(pattern);
    struct esdb_retention r;
    struct esdb_compaction done = {0};
    esdb_plan *plan;
    esdb_retention_init(&r);
    r.streams = &streams;
    r.stream_count = 1;
    r.keep = keep;
    r.without_snapshot = true;
    assert_done(esdb_plan_make(store.db, &r, &plan, &err), &err);
    assert_done(esdb_plan_apply(store.db, plan, &err), &err);
    esdb_plan_close(plan);
    assert_done((compresses ? esdb_compress : esdb_compact)(store.db, &done, &err), &err);
}

static int open_store(void **state) {
    const struct esdb_settings settings = {.segment_size = SEGMENT_SIZE, .durability = ESDB_NOT_DURABLE};
    (void)state;
    found[0] = found[1] = (struct found){0};
    removal_reports = damage_reports = id_count = 0;
    test_make_dir(store.path);
    assert_done(esdb_create(store.path, &settings, &err), &err);
    store.db = test_open(store.path, ESDB_APPEND);
    return esdb_batch_open(&store.batch);
}

static int close_store(void **state) {
    (void)state;
    test_store_close(&store);
    return 0;
}

/* ---- reading in both ways ---- */

struct reader {
    bool walks;
    bool awaits_change; /* so it makes no bookmark, which may open segments and keep their removed events readable */
    bool has_ended;     /* with a report of retention */
    esdb *db;
    esdb_cursor *cursor;
    struct esdb_audience audience;
    struct es_buffer answer; /* all that the last call has told */
};

static void note_warning(void *context, const char *text) {
    es_buffer_add_text(context, test_text(text));
}

static void open_reader(struct reader *r, const struct esdb_query *q, bool resumes) {
    r->db = test_open(store.path, ESDB_READ);
    assert_done(esdb_audience_init(&r->audience, NULL, false, note_warning, &r->answer, &err), &err);
    if (resumes)
        assert_done(esdb_cursor_resume(r->db, q, NULL, 0, &r->cursor, &err), &err);
    else
        assert_done(esdb_cursor_open(r->db, q, &r->cursor, &err), &err);
}

static void close_reader(struct reader *r) {
    esdb_cursor_close(r->cursor);
    esdb_close(r->db);
    es_buffer_release(&r->answer);
}

static void count_found(const struct es_matches *m) {
    if (!m->is_open)
        return;
    found[m->reverse].active += m->view.live;
    found[m->reverse].sealed += !m->view.live;
    found[m->reverse].compressed += m->view.seg->is_compressed;
}

static int read_next(struct reader *r) {
    esdb_cursor *c = r->cursor;
    struct esdb_error why = {0};
    struct esdb_bookmark mark = {0};
    struct esdb_event e;
    char line[1024];
    int rc;
    if (r->walks) /* each time, because a cursor plans again after removed events */
        c->scan.matches.streams = c->back.matches.streams = NULL;
    es_buffer_clear(&r->answer);
    struct esdb_audience *before = esdb_audience_swap(&r->audience);
    do
        rc = esdb_cursor_next(c, &e, &why);
    while (rc == ESDB_PAUSED);
    esdb_audience_swap(before);
    if (rc == 0) {
        count_found(c->flags & ESDB_REVERSE ? &c->back.matches : &c->scan.matches);
        es_buffer_add_text(&r->answer, e.stream_id);
        es_buffer_add_text(&r->answer, e.event_type);
        es_buffer_add_text(&r->answer, e.event_id);
        es_buffer_add_text(&r->answer, e.data);
    }
    r->has_ended |= rc == ESDB_EINCOMPLETE && c->state == DONE;
    if (!(c->flags & ESDB_REVERSE) && rc != ESDB_EINCOMPLETE && !r->has_ended && !r->awaits_change)
        esdb_cursor_bookmark(c, &mark);
    snprintf(line, sizeof line, " at %" PRIu64 ", status %d %s, checkpoint %" PRIu64 " %" PRIu64 " %s",
             rc == 0 ? e.position : 0, rc, why.text, mark.position, mark.checked, mark.history);
    es_buffer_add(&r->answer, line, strlen(line) + 1);
    return rc;
}

/* If a segment ends with removed events, the index passes them at once, but a walk only when it finds the next event. So the
 * checkpoints may differ if a report of retention comes first. */
static void assert_no_event_between(const esdb_cursor *walked, const esdb_cursor *indexed) {
    struct esdb_query q;
    int rc;
    esdb_query_init(&q);
    q.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    q.from_position = esdb_cursor_position(walked);
    if (walked->flags & ESDB_REVERSE || q.from_position == esdb_cursor_position(indexed))
        return;
    assert_true(q.from_position < esdb_cursor_position(indexed));
    q.to_position = esdb_cursor_position(indexed) - 1;
    assert_int_equal(test_count(store.db, &q, &rc), 0);
    assert_int_equal(rc, ESDB_END);
}

/* `meanwhile` changes the store after one of the first results; it may be NULL. */
static void compare(const struct esdb_query *q, void (*meanwhile)(void)) {
    struct reader indexed = {0}, walked = {.walks = true};
    const bool resumes = !(q->flags & ESDB_REVERSE) && one_in(2);
    open_reader(&indexed, q, resumes);
    open_reader(&walked, q, resumes);
    if (one_in(3)) {
        es_cursor_use_threads(indexed.cursor, 2, ES_SCAN_EVENTS, NULL);
        es_cursor_use_threads(walked.cursor, 2, ES_SCAN_EVENTS, NULL);
    }
    for (int ends = 0; ends < 2;) {
        indexed.awaits_change = walked.awaits_change = meanwhile != NULL;
        const int rc = read_next(&indexed);
        read_next(&walked);
        const char *ours = es_buffer_text(&indexed.answer).at, *theirs = es_buffer_text(&walked.answer).at;
        if (strcmp(ours, theirs) != 0)
            fail_msg("%s with flags %#x from %" PRIu64 " to %" PRIu64 "\nindex: %s\nwalk:  %s", q->streams[0].at,
                     q->flags, q->from_position, q->to_position, ours, theirs);
        assert_true(rc >= 0 || rc == ESDB_EINCOMPLETE || rc == ESDB_ECORRUPT || rc == ESDB_ESELECT);
        assert_no_event_between(walked.cursor, indexed.cursor);
        removal_reports += rc == ESDB_EINCOMPLETE;
        damage_reports += rc == ESDB_ECORRUPT;
        ends += rc == ESDB_END;
        if (meanwhile && (rc == ESDB_END || one_in(3))) {
            meanwhile();
            meanwhile = NULL;
        }
    }
    close_reader(&indexed);
    close_reader(&walked);
}

static struct esdb_query all_orders(unsigned flags) {
    static const struct esdb_text pattern = {"order-*", 7};
    struct esdb_query q;
    esdb_query_init(&q);
    q.flags = flags;
    q.streams = &pattern;
    q.stream_count = 1;
    return q;
}

static void compare_at_random(void (*meanwhile)(void)) {
    static const char *const patterns[] = {"order-*", "order*", "order-1*",   "order-?",
                                           "*-1?",    "o*r-2",  "order-\\**", "none-*"};
    struct esdb_text streams[3];
    const uint32_t end = (uint32_t)end_position();
    struct esdb_query q = all_orders((one_in(2) ? ESDB_REVERSE : 0) | (one_in(3) ? ESDB_WITH_ERASURES : 0));
    q.streams = streams;
    q.stream_count = 1 + test_below(3);
    for (size_t i = 0; i < q.stream_count; i++)
        streams[i] = test_text(i > 0 && one_in(4) ? "order-3" : patterns[test_below(8)]);
    if (one_in(10)) {
        q.flags |= ESDB_REGEX;
        q.stream_count = 1;
        streams[0] = test_text("r-[0-5]$");
    }
    if (!(q.flags & ESDB_WITH_ERASURES) && one_in(5))
        q.flags |= ESDB_WITH_SYSTEM;
    if (one_in(3))
        q.from_position = test_below(end);
    if (one_in(3))
        q.to_position = q.from_position + test_below(end);
    if (one_in(6))
        q.as_of = test_below(end);
    if (one_in(6))
        q.limit = 1 + test_below(30);
    if (one_in(4))
        q.step_max = 1 + test_below(100);
    if (one_in(10) && !meanwhile) /* jq makes a cursor read ahead, perhaps to the end before the change */
        q.select = test_text(".data.total > 90"); /* fails for the long events, with a warning */
    if (one_in(5)) {
        q.partitions = 3;
        q.partition = 1 + test_below(3);
    }
    compare(&q, meanwhile);
}

static void compare_many(unsigned count) {
    const struct esdb_query forwards = all_orders(0), backwards = all_orders(ESDB_REVERSE);
    compare(&forwards, NULL);
    compare(&backwards, NULL);
    while (count-- > 0)
        compare_at_random(NULL);
}

/* ---- tests ---- */

static void sealed_and_active_segments(void **state) {
    (void)state;
    for (int round = 0; round < 10; round++) {
        grow(SEGMENT_EVENTS / 2);
        compare_many(20);
    }
    assert_true(found[0].active > 0 && found[0].sealed > 0);
    assert_true(found[1].active > 0 && found[1].sealed > 0);
}

/* The postings of each order are in another block of the index, so reading them pushes the block of the names out of the cache. */
static void streams_that_are_far_apart_in_the_index(void **state) {
    const struct esdb_text pattern = test_text("order-?");
    struct esdb_query q = all_orders(0);
    char name[NAME_ROOM];
    (void)state;
    for (unsigned logs = 1; logs <= 6; logs++) {
        for (unsigned n = 0; n < logs + 2; n++) {
            snprintf(name, sizeof name, "order-%u", n);
            add_log(name, 1);
            snprintf(name, sizeof name, "order-%u-log", n);
            add_log(name, n < logs ? FMT_BLOCK_PAYLOAD / 8 : 0);
        }
        append_batch();
        test_add(store.batch, "audit", "Request", NULL, test_data(SEGMENT_SIZE - 4096)); /* fills a segment */
        append_batch();
    }
    q.streams = &pattern;
    compare(&q, NULL);
    q.flags = ESDB_REVERSE;
    compare(&q, NULL);
    assert_int_equal(found[0].sealed, 3 + 4 + 5 + 6 + 7 + 8);
    assert_int_equal(found[1].sealed, found[0].sealed);
}

static void compacted_compressed_and_merged_segments(void **state) {
    uint64_t names[SEGMENTS_MAX];
    (void)state;
    grow(12 * SEGMENT_EVENTS);
    const size_t before = test_segments(&store, names, SEGMENTS_MAX);
    scavenge("web", SEGMENT_EVENTS, false);
    compare_many(30);
    scavenge("audit", SEGMENT_EVENTS, false);
    assert_true(test_segments(&store, names, SEGMENTS_MAX) < before);
    compare_many(30);
    grow(4 * SEGMENT_EVENTS);
    scavenge("order-1*", 3, true);
    compare_many(30);
    assert_true(found[0].compressed > 0 && found[1].compressed > 0);
}

/* Compares while a file is missing, or has wrong bytes. */
static void compare_without(uint64_t segment, const char *suffix, bool is_missing) {
    char path[TEST_PATH];
    size_t len;
    test_segment_file(path, &store, segment, suffix);
    unsigned char *bytes = test_file_read(path, &len);
    assert_non_null(bytes);
    if (is_missing)
        assert_int_equal(unlink(path), 0);
    for (int n = 0; !is_missing && n < 8; n++)
        test_file_patch(path, test_below((uint32_t)len - 5), "wrong", 5);
    compare_many(6);
    test_file_write(path, bytes, len);
    free(bytes);
}

static void missing_and_damaged_files(void **state) {
    uint64_t names[SEGMENTS_MAX];
    (void)state;
    grow(9 * SEGMENT_EVENTS / 2);
    const size_t sealed = test_segments(&store, names, SEGMENTS_MAX) - 1;
    for (size_t i = 0; i < sealed; i++) {
        damage_reports = 0;
        compare_without(names[sealed], "live", i + 1 == sealed);
        compare_without(names[i], "idx", false);
        compare_without(names[i], "idx", true);
        assert_int_equal(damage_reports, 0);
        compare_without(names[i], "log", true);
        assert_true(damage_reports >= 2);
    }
}

static void damage_in_a_selected_event_is_reported(void **state) {
    const struct esdb_query forwards = all_orders(0), backwards = all_orders(ESDB_REVERSE);
    uint64_t names[SEGMENTS_MAX];
    (void)state;
    for (int n = 0; n < 16; n++) {
        test_add(store.batch, "order-1", "Placed", NULL, n % 2 ? "\"fragile\"" : "1");
        add_log("web", SEGMENT_EVENTS / 8);
        append_batch();
    }
    const size_t count = test_segments(&store, names, SEGMENTS_MAX);
    for (size_t i = 0; i < count; i++) {
        char path[TEST_PATH];
        size_t len;
        test_segment_file(path, &store, names[i], "log");
        unsigned char *bytes = test_file_read(path, &len);
        const unsigned char *at = memmem(bytes, len, "fragile", 7);
        assert_non_null(at);
        test_file_patch(path, (uint64_t)(at - bytes), "F", 1);
        free(bytes);
    }
    compare(&forwards, NULL);
    compare(&backwards, NULL);
    assert_int_equal(damage_reports, 2 * count);
}

static void expire_orders(void) {
    scavenge("order-2", 1, false);
}

static void change_store(void) {
    hide_something();
    grow(test_below(SEGMENT_EVENTS));
    if (one_in(2))
        scavenge(one_in(2) ? "order-1*" : "web", 2, one_in(4));
}

static void appends_and_scavenges_meanwhile(void **state) {
    (void)state;
    grow(4 * SEGMENT_EVENTS);
    for (int round = 0; round < 16; round++)
        compare_at_random(change_store);
}

static void a_removal_is_reported_although_its_segment_is_skipped(void **state) {
    const struct esdb_query q = all_orders(0);
    (void)state;
    add_log("order-1", 60);
    for (int n = 1; n <= 20; n++) {
        add_log("web", SEGMENT_EVENTS / 4);
        add_log("order-2", n % 10 == 0);
        append_batch();
    }
    compare(&q, expire_orders);
    assert_int_equal(removal_reports, 1);
}

static void append_until_two_hours_ahead(void) {
    struct esdb_new_event late = test_event("web", "Request", "1");
    late.epoch_us = es_clock_us() + 2 * HOUR_US;
    for (int n = 0; n < 12; n++) {
        add_log("web", SEGMENT_EVENTS / 4);
        if (n == 8)
            assert_done(esdb_batch_add(store.batch, &late, &err), &err);
        append_batch();
    }
}

static void a_later_event_of_any_stream_ends_a_range_of_time(void **state) {
    struct esdb_query q = all_orders(0);
    (void)state;
    q.until_us = es_clock_us() + HOUR_US;
    compare(&q, append_until_two_hours_ahead);
}

/* Appends 40 orders within a log, and returns how many events a pattern looks at to find them. */
static uint64_t count_examined(uint32_t log_per_order, unsigned flags) {
    struct esdb_query q = all_orders(flags);
    struct reader r = {0};
    struct esdb_explain explain;
    q.from_position = end_position();
    for (int n = 0; n < 40; n++) {
        add_log("order-1", 1);
        add_log("web", log_per_order);
        append_batch();
    }
    open_reader(&r, &q, false);
    while (read_next(&r) == 0)
        continue;
    esdb_cursor_explain(r.cursor, &explain);
    close_reader(&r);
    assert_int_equal(explain.events, 40);
    return explain.events_read;
}

static void a_larger_log_is_not_looked_at(void **state) {
    (void)state;
    const uint64_t small = count_examined(200, 0);
    assert_in_range(count_examined(2000, 0), 40, 2 * small);
    assert_in_range(count_examined(2000, ESDB_REVERSE), 40, 2 * small);
}

#define WITH_STORE(test) cmocka_unit_test_setup_teardown(test, open_store, close_store)

int main(void) {
    const struct CMUnitTest tests[] = {
        WITH_STORE(sealed_and_active_segments),
        WITH_STORE(streams_that_are_far_apart_in_the_index),
        WITH_STORE(compacted_compressed_and_merged_segments),
        WITH_STORE(missing_and_damaged_files),
        WITH_STORE(damage_in_a_selected_event_is_reported),
        WITH_STORE(appends_and_scavenges_meanwhile),
        WITH_STORE(a_removal_is_reported_although_its_segment_is_skipped),
        WITH_STORE(a_later_event_of_any_stream_ends_a_range_of_time),
        WITH_STORE(a_larger_log_is_not_looked_at),
    };
    test_seed();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
